//! A chunk whose rows are still in batches. Sealing replaces this record with a [`PackChunk`] in a pack.

use super::{CheckedRange, PackChunk};
use serde::{Deserialize, Serialize};
use siltstone_core::{BatchId, CHUNK_ROWS_MAX, ChunkId, Epoch, WriterId};
use std::sync::Arc;

/// Whether a chunk accepts rows.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ChunkState {
    /// Its writer may append.
    Open,
    /// No longer accepts rows and is waiting to be sealed. Never empty: a chunk whose offsets were all burned
    /// is removed when it is closed.
    Closed,
}

/// A chunk that is open, or closed and not yet sealed.
#[derive(Clone, PartialEq, Debug)]
pub struct ChunkRecord {
    /// The chunk's writer.
    pub writer: WriterId,
    /// The writer epoch that opened it.
    pub epoch: Epoch,
    /// Open or closed.
    pub state: ChunkState,
    /// The offset that the next slice must begin at; 0..=2,048. Burned offsets count (RA-1).
    pub next_offset: u16,
    /// Number of rows: `next_offset` minus the burned offsets.
    pub rows: u16,
    /// State time at which the first slice was committed.
    pub opened_at_ms: i64,
    /// Smallest timestamp of its rows, in nanoseconds; `i64::MAX` without rows.
    pub timestamp_min_ns: i64,
    /// Largest timestamp of its rows, in nanoseconds; `i64::MIN` without rows.
    pub timestamp_max_ns: i64,
    /// Total size of its rows' bodies in bytes.
    pub body_bytes: u64,
    /// The locations of its rows, in offset order.
    pub slices: SliceList,
}

impl ChunkRecord {
    /// Whether no further row fits.
    #[must_use]
    pub const fn is_full(&self) -> bool {
        self.next_offset as usize >= CHUNK_ROWS_MAX
    }

    /// The pack entry for this chunk. A seal must specify exactly these values.
    #[must_use]
    pub const fn sealed(&self, chunk: ChunkId) -> PackChunk {
        PackChunk {
            chunk,
            rows: self.rows,
            end_offset: self.next_offset,
            timestamp_min_ns: self.timestamp_min_ns,
            timestamp_max_ns: self.timestamp_max_ns,
            body_bytes: self.body_bytes,
        }
    }
}

/// The location of consecutive rows of a chunk in a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SliceRef {
    /// The batch.
    pub batch: BatchId,
    /// The slice's bytes in it.
    pub range: CheckedRange,
    /// The offset of the first row in the chunk.
    pub first_offset: u16,
    /// Number of rows, 1..=2,048.
    pub rows: u16,
    /// Smallest timestamp, in nanoseconds.
    pub timestamp_min_ns: i64,
    /// Largest timestamp, in nanoseconds.
    pub timestamp_max_ns: i64,
}

/// Slices per block of a [`SliceList`]. Appending copies at most this many and never copies full blocks.
const BLOCK_LEN: usize = 32;

/// An append-only list that is cheap to clone, because full blocks are shared.
#[derive(Clone, Default)]
pub struct SliceList {
    full: Vec<Arc<[SliceRef]>>,
    tail: Vec<SliceRef>,
}

impl SliceList {
    /// Appends a slice.
    pub fn push(&mut self, slice: SliceRef) {
        self.tail.push(slice);
        if self.tail.len() == BLOCK_LEN {
            self.full.push(std::mem::take(&mut self.tail).into());
        }
    }

    /// The number of slices.
    #[must_use]
    pub fn len(&self) -> usize {
        self.full.len() * BLOCK_LEN + self.tail.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the slice that has the row at an offset.
    #[must_use]
    pub fn at_offset(&self, offset: u16) -> Option<&SliceRef> {
        let is_before = |slice: &SliceRef| slice.first_offset.saturating_add(slice.rows) <= offset;
        let number = self.full.partition_point(|block| block.last().is_some_and(is_before));
        let block = self.full.get(number).map_or(&*self.tail, AsRef::as_ref);
        block.get(block.partition_point(is_before)).filter(|slice| slice.first_offset <= offset)
    }

    /// Iterates over the slices in offset order.
    pub fn iter(&self) -> impl Iterator<Item = &SliceRef> {
        self.full.iter().flat_map(|block| block.iter()).chain(&self.tail)
    }
}

impl FromIterator<SliceRef> for SliceList {
    fn from_iter<I>(slices: I) -> Self
    where
        I: IntoIterator<Item = SliceRef>,
    {
        let mut list = Self::default();
        slices.into_iter().for_each(|slice| list.push(slice));
        list
    }
}

impl PartialEq for SliceList {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl std::fmt::Debug for SliceList {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_offset_finds_slices_across_blocks_and_no_burned_offset() {
        let mut list = SliceList::default();
        for count in 0..=2 * BLOCK_LEN as u16 + 1 {
            for offset in 0..3 * count + 3 {
                let expected = (offset < 3 * count && offset % 3 < 2).then_some(offset / 3 * 3);
                assert_eq!(list.at_offset(offset).map(|slice| slice.first_offset), expected);
            }
            let (batch, range) = (BatchId(1), CheckedRange::default());
            list.push(SliceRef {
                batch,
                range,
                first_offset: 3 * count,
                rows: 2,
                timestamp_min_ns: 0,
                timestamp_max_ns: 0,
            });
        }
    }
}
