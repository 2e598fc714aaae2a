//! A cache of the newest decoded log entries. Replication and the state machine read every entry soon after
//! it is appended.
//!
//! Cache misses are read from the log itself.

use crate::types::Entry;
use parking_lot::Mutex;
use std::collections::VecDeque;

/// The maximum number of cached entries. Healthy followers are a few hundred behind.
const ENTRIES_MAX: usize = 4_096;

/// The maximum encoded size of the cached entries. The log shares these bytes, so only the decoded form costs
/// extra memory.
const BYTES_MAX: usize = 16 << 20;

/// The newest entries, without gaps.
#[derive(Default)]
pub(crate) struct EntryCache(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    first: u64,
    /// Each entry with its encoded length.
    entries: VecDeque<(Entry, usize)>,
    bytes: usize,
}

impl EntryCache {
    /// Adds entries that have been appended to the log and are readable there.
    pub(crate) fn push(&self, appended: Vec<(Entry, usize)>) {
        let mut kept = self.0.lock();
        for (entry, bytes) in appended {
            if entry.log_id.index != kept.next() {
                *kept = Entries { first: entry.log_id.index, ..Entries::default() };
            }
            kept.bytes += bytes;
            kept.entries.push_back((entry, bytes));
        }
        while kept.entries.len() > ENTRIES_MAX || kept.bytes > BYTES_MAX {
            kept.pop_front();
        }
    }

    /// Drops the entries from `index` on, before the log is truncated.
    pub(crate) fn truncate(&self, index: u64) {
        let mut kept = self.0.lock();
        while kept.next() > index
            && let Some((_, bytes)) = kept.entries.pop_back()
        {
            kept.bytes -= bytes;
        }
    }

    /// Drops the entries up to and including `index`, before the log is purged.
    pub(crate) fn purge(&self, index: u64) {
        let mut kept = self.0.lock();
        while kept.first <= index && !kept.entries.is_empty() {
            kept.pop_front();
        }
    }

    /// Returns the entries `start..end`, limited to `bytes_max` but at least one. Returns `None` if any entry
    /// of the range is not cached.
    pub(crate) fn read(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        let kept = self.0.lock();
        if start < kept.first || end > kept.next() || start >= end {
            return None;
        }
        let range = usize::try_from(start - kept.first).ok()?..usize::try_from(end - kept.first).ok()?;
        let mut read = Vec::with_capacity(range.len());
        let mut bytes = 0_usize;
        for (entry, len) in kept.entries.range(range) {
            bytes = bytes.saturating_add(*len);
            if !read.is_empty() && bytes > bytes_max {
                break;
            }
            read.push(entry.clone());
        }
        Some(read)
    }
}

impl Entries {
    fn next(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    fn pop_front(&mut self) {
        if let Some((_, bytes)) = self.entries.pop_front() {
            self.bytes -= bytes;
            self.first += 1;
        }
    }
}

#[cfg(test)]
#[path = "entry_cache_test.rs"]
mod tests;
