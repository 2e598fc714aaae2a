//! Caches the rows of a segment whose bodies contain a substring. Finding them scans all patterns and often all tokens, and dashboards request
//! the same substring repeatedly.

use crate::query::MatchSet;
use siltstone_query::Needle;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The size limit of a segment's cache. The most recently used result is always kept.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// The rows that contain a needle.
#[derive(Debug)]
pub(crate) struct NeedleMatches {
    pub(crate) needle: Needle,
    pub(crate) found: MatchSet,
    /// The number of matching rows.
    pub(crate) rows: u64,
}

impl NeedleMatches {
    fn memory_bytes(&self) -> usize {
        self.needle.text.len() + self.found.patterns.universe().div_ceil(8) + self.found.rows.heap_bytes()
    }
}

/// An LRU cache of needle results.
#[derive(Debug, Default)]
pub(crate) struct NeedleCache {
    /// Most recently used last.
    kept: Mutex<Vec<Arc<NeedleMatches>>>,
    searching: Mutex<Vec<(Needle, Weak<Mutex<()>>)>>,
}

impl NeedleCache {
    /// Returns the lock that all concurrent searches for a needle share.
    pub(crate) fn turn(&self, needle: &Needle) -> Arc<Mutex<()>> {
        let mut searching = self.searching.lock().unwrap_or_else(PoisonError::into_inner);
        searching.retain(|(_, turn)| turn.strong_count() > 0);
        searching.iter().filter(|(other, _)| other == needle).find_map(|(_, turn)| turn.upgrade()).unwrap_or_else(|| {
            let turn = Arc::default();
            searching.push((needle.clone(), Arc::downgrade(&turn)));
            turn
        })
    }

    pub(crate) fn get(&self, needle: &Needle) -> Option<Arc<NeedleMatches>> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let place = kept.iter().position(|text| text.needle == *needle)?;
        let text = kept.remove(place);
        kept.push(Arc::clone(&text));
        Some(text)
    }

    pub(crate) fn keep(&self, text: &Arc<NeedleMatches>) {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|other| other.needle != text.needle);
        kept.push(Arc::clone(text));
        while kept.len() > 1 && bytes_of(&kept) > KEPT_BYTES_MAX {
            kept.remove(0);
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        bytes_of(&self.kept.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn bytes_of(texts: &[Arc<NeedleMatches>]) -> usize {
    texts.iter().map(|text| text.memory_bytes()).sum()
}
