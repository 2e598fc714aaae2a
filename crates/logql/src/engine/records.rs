//! What parsers make of many lines, in one piece of memory.

use serde::{Deserialize, Serialize};

/// Bytes of values at most. Lines whose values have no room are left to the evaluator.
const TEXT_BYTES_MAX: usize = 16 << 20;

/// Marks the end of a cell without a value, which is not the same as an empty one.
const ABSENT: u32 = 1 << 31;

/// A table of texts, some of which are absent. A record is what [`SlotParser`](crate::SlotParser) makes of a line; lines may share one.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Records {
    /// Where each cell ends in `text`.
    ends: Vec<u32>,
    text: String,
}

/// The place of a record: that of its first cell.
pub type RecordId = u32;

impl Records {
    /// The value in a cell of a record.
    #[inline]
    #[must_use]
    pub fn get(&self, record: RecordId, cell: usize) -> Option<&str> {
        let place = record as usize + cell;
        let end = *self.ends.get(place).filter(|end| **end & ABSENT == 0)?;
        let start = place.checked_sub(1).map_or(0, |before| self.ends[before] & !ABSENT);
        self.text.get(start as usize..end as usize)
    }

    /// Takes over a record of `width` cells from another table; `None` where there is no room.
    #[inline]
    pub fn copy(&mut self, other: &Self, record: RecordId, width: usize) -> Option<RecordId> {
        let copy = self.begin()?;
        (0..width).for_each(|cell| self.push(other.get(record, cell)));
        Some(copy)
    }

    /// Takes over all records of another table, and tells by how much their places grow; `None` where there is no room.
    pub fn append(&mut self, other: &Self) -> Option<RecordId> {
        self.copy(other, 0, other.cell_count())
    }

    /// How many cells all records have together.
    #[must_use]
    pub const fn cell_count(&self) -> usize {
        self.ends.len()
    }

    /// Bytes in memory.
    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        self.ends.capacity() * size_of::<u32>() + self.text.capacity()
    }

    /// The place of the next record, if there is room for one.
    #[inline]
    pub(super) fn begin(&self) -> Option<RecordId> {
        (self.text.len() + self.ends.len() < TEXT_BYTES_MAX).then_some(self.ends.len() as RecordId)
    }

    /// Writes the beginning of the next cell's value.
    #[inline]
    pub(super) fn write(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Ends a cell with the rest of its value.
    #[inline]
    pub(super) fn push(&mut self, value: Option<&str>) {
        if let Some(value) = value {
            self.write(value);
        }
        self.ends.push(self.text.len() as u32 | if value.is_some() { 0 } else { ABSENT });
    }
}
