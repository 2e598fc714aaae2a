//! The postings of numbers, which version 4 does not store and a search builds.

use super::{Impact, Impacts};
use siltstone_core::bitmap::Block;
use std::sync::Arc;

/// A number's rows in one chunk.
#[derive(Default)]
pub(crate) struct NumberRows {
    pub(crate) rows: Block,
    /// The frequencies above one, with their offsets.
    pub(super) repeated: Vec<(u16, u32)>,
    pub(super) impacts: Impacts,
}

impl NumberRows {
    /// Collects offsets with their frequencies. `length` returns a lower bound on the length of a row.
    pub(crate) fn new(counts: impl Iterator<Item = (u16, u32)>, length: impl Fn(u16) -> u32) -> Self {
        let mut found = Self::default();
        for (offset, frequency) in counts {
            found.rows.insert(offset);
            found.repeated.extend((frequency > 1).then_some((offset, frequency)));
            found.impacts.insert(Impact { length: length(offset), frequency });
        }
        found.repeated.shrink_to_fit();
        found
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + 8 * (self.repeated.capacity() + self.impacts.as_slice().len()) + 64
    }
}

/// A number's rows in the chunks that have it, by ascending ordinal.
#[derive(Default)]
pub(crate) struct NumberPosting(pub(crate) Vec<(u32, Arc<NumberRows>)>);

impl NumberPosting {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.0.iter().map(|(_, found)| found.memory_bytes()).sum()
    }

    pub(crate) fn of_chunk(&self, ordinal: u32) -> Option<&Arc<NumberRows>> {
        self.0.binary_search_by_key(&ordinal, |(other, _)| *other).ok().map(|at| &self.0[at].1)
    }
}
