//! Bounds the number of names that appear as the values of a metric's label.

use parking_lot::Mutex;
use rustc_hash::FxHashSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of names that get their own series.
pub(crate) const TARGETS_MAX: usize = 200;

pub(crate) const OTHER_TARGETS: &str = siltstone_metrics::OTHER_NAMES;

#[derive(Default)]
pub(crate) struct NameLabels {
    shown: Mutex<FxHashSet<String>>,
    are_hidden: AtomicBool,
}

impl NameLabels {
    /// Reports all names as one.
    pub(crate) fn hide(&self) {
        self.are_hidden.store(true, Ordering::Relaxed);
    }

    pub(crate) fn are_hidden(&self) -> bool {
        self.are_hidden.load(Ordering::Relaxed)
    }

    pub(crate) fn label<'a>(&self, name: &'a str) -> &'a str {
        if self.are_hidden() && !name.is_empty() {
            return OTHER_TARGETS;
        }
        let mut shown = self.shown.lock();
        let has_series = shown.contains(name) || shown.len() < TARGETS_MAX && shown.insert(name.to_owned());
        if has_series { name } else { OTHER_TARGETS }
    }
}
