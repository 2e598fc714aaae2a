//! Values that are computed from rows on first use.

use super::{Pattern, Rows};
use siltstone_core::bytes::prefetch;
use siltstone_core::pattern::PatternHash;
use siltstone_line::{mask, masked_ranges};
use std::any::Any;
use std::borrow::Cow;
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Holds a value once it is computed. Copies and comparisons ignore it.
#[derive(Debug, Default)]
pub struct DerivedValue<T>(pub(super) OnceLock<T>);

impl<T> Clone for DerivedValue<T> {
    fn clone(&self) -> Self {
        Self(OnceLock::new())
    }
}

impl<T> PartialEq for DerivedValue<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for DerivedValue<T> {}

/// The hash of a masked pattern, and the masked ranges.
pub(super) type PatternMask = (PatternHash, Option<Arc<[Range<usize>]>>);

impl Pattern {
    /// Starts loading the pattern and its masked ranges into the processor's cache.
    #[inline]
    pub fn prefetch(&self) {
        prefetch(&self.bytes);
        if let Some((_, Some(ranges))) = self.mask.0.get() {
            prefetch(ranges);
        }
    }

    pub(super) fn mask(&self) -> &PatternMask {
        self.mask.0.get_or_init(|| match masked_ranges(&self.bytes) {
            ranges if ranges.is_empty() => (self.hash, None),
            ranges => (PatternHash::of(&mask(&self.bytes, &ranges)), Some(ranges.into())),
        })
    }

    /// Returns the hash of the masked pattern, by which rows are listed and embedded.
    #[must_use]
    pub fn masked_hash(&self) -> PatternHash {
        self.mask().0
    }

    /// Returns the ranges that are masked.
    #[must_use]
    pub fn masked_ranges(&self) -> &[Range<usize>] {
        self.mask().1.as_deref().unwrap_or_default()
    }

    /// Returns the masked pattern.
    #[must_use]
    pub fn masked(&self) -> Cow<'_, [u8]> {
        mask(&self.bytes, self.masked_ranges())
    }
}

/// The key, the size and the value of each recently extracted column, newest first.
pub(super) type RecentColumns = Mutex<Vec<(Box<str>, usize, Arc<dyn Any + Send + Sync>)>>;

impl Rows {
    /// Prefetches the pattern of a row that a loop will soon reach, given its current row. The patterns of a
    /// chunk are separate allocations, and may not all fit into the processor's cache.
    #[inline]
    pub fn prefetch_after(&self, row: usize) {
        const DISTANCE: usize = 2;
        if let Some(id) = self.pattern_ids.get(row + DISTANCE) {
            self.patterns[*id as usize].prefetch();
        }
    }

    /// Room for the few columns of a dashboard.
    pub(super) fn recent_bytes_max(&self) -> usize {
        (256 * self.len()).min(4096) + 48 * self.len()
    }

    /// Returns the value of `build`, which also returns its size, or that of a recent call with this key.
    pub fn cached<T: Any + Send + Sync, E>(
        &self,
        key: &str,
        build: impl FnOnce() -> Result<(T, usize), E>,
    ) -> Result<Arc<T>, E> {
        let recent =
            || self.recent.0.get_or_init(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner);
        let known = recent()
            .iter()
            .filter(|(own, ..)| **own == *key)
            .find_map(|(.., value)| Arc::clone(value).downcast().ok());
        known.map_or_else(
            || {
                let (value, bytes) = build()?;
                let value = Arc::new(value);
                let mut recent = recent();
                recent.insert(0, (key.into(), key.len() + bytes, value.clone()));
                let mut room = self.recent_bytes_max();
                recent.retain(|(_, bytes, _)| room.checked_sub(*bytes).map(|rest| room = rest).is_some());
                Ok(value)
            },
            Ok,
        )
    }
}
