//! Reusable per-search buffers.

/// A candidate in the search pool.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BeamCandidate {
    pub(crate) key: f32,
    pub(crate) slot: u32,
    pub(crate) is_expanded: bool,
}

/// Scratch space for a search.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scratch {
    /// One bit per slot, cleared between searches. Bits rather than four-byte marks keep it in the fastest
    /// caches.
    seen: Vec<u64>,
    /// The non-zero words of `seen`.
    touched: Vec<u32>,
    /// The best so far, best first.
    pub(crate) pool: Vec<BeamCandidate>,
    /// The neighbors to visit.
    pub(crate) fresh: Vec<u32>,
}

impl Scratch {
    pub(super) fn begin(&mut self, slots: usize) {
        for word in self.touched.drain(..) {
            self.seen[word as usize] = 0;
        }
        if self.seen.len() * 64 < slots {
            self.seen.resize(slots.div_ceil(64), 0);
        }
        self.pool.clear();
    }

    /// Marks the slot as seen and returns whether it was new.
    #[inline]
    pub(super) fn see(&mut self, slot: u32) -> bool {
        let word = &mut self.seen[slot as usize / 64];
        let bit = 1 << (slot % 64);
        let is_new = *word & bit == 0;
        if *word == 0 {
            self.touched.push(slot / 64);
        }
        *word |= bit;
        is_new
    }

    /// Inserts a row into the pool of the `limit` best. Returns its index if it was kept.
    #[inline]
    pub(super) fn keep(&mut self, key: f32, slot: u32, limit: usize) -> Option<usize> {
        if self.pool.len() >= limit {
            if self.pool.last().is_some_and(|worst| key >= worst.key) {
                return None;
            }
            self.pool.pop();
        }
        let at = self.pool.partition_point(|found| found.key <= key);
        self.pool.insert(at, BeamCandidate { key, slot, is_expanded: false });
        Some(at)
    }
}
