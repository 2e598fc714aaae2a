//! Decoded variables: an arena of cells, and columns that point into it.

use super::streams::StreamReaders;
use crate::rows::ROWS_BYTES_MAX;
use crate::wire::{DecodeError, WireReader};
use std::sync::Arc;

/// An arena of concatenated values.
#[derive(Debug, Default)]
pub(super) struct CellArena {
    bytes: Vec<u8>,
    ends: Vec<u32>,
}

impl CellArena {
    /// The number of the next cell.
    pub(super) fn next(&self) -> u32 {
        self.ends.len() as u32
    }

    pub(super) fn get(&self, cell: u32) -> &[u8] {
        let start = if cell == 0 { 0 } else { self.ends[cell as usize - 1] as usize };
        &self.bytes[start..self.ends[cell as usize] as usize]
    }

    /// Appends a cell consisting of the prefix, the output of `write`, and the suffix. Fails if the arena exceeds the limit for a block of rows.
    pub(super) fn push<F>(&mut self, affixes: &Affixes<'_>, reader: &WireReader<'_>, write: F) -> Result<(), DecodeError>
    where
        F: FnOnce(&mut Vec<u8>),
    {
        self.bytes.extend_from_slice(affixes.prefix);
        write(&mut self.bytes);
        self.bytes.extend_from_slice(affixes.suffix);
        if self.bytes.len() > ROWS_BYTES_MAX || self.ends.len() >= ROWS_BYTES_MAX {
            return Err(reader.corrupt("too many variables for a block of rows"));
        }
        self.ends.push(self.bytes.len() as u32);
        Ok(())
    }

    /// Appends the next value of the text stream, using the next length.
    pub(super) fn push_text(&mut self, affixes: &Affixes<'_>, readers: &mut StreamReaders<'_>) -> Result<(), DecodeError> {
        let length = readers.lengths.varint_max(ROWS_BYTES_MAX)?;
        let text = readers.text.bytes(length)?;
        self.push(affixes, &readers.text, |bytes| bytes.extend_from_slice(text))
    }
}

/// The prefix and suffix common to all values of a column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Affixes<'a> {
    pub(super) prefix: &'a [u8],
    pub(super) suffix: &'a [u8],
}

/// The values of one slot of one pattern, by the row's index among the pattern's rows.
#[derive(Clone, Debug)]
pub(super) struct CellColumn {
    first: u32,
    /// Cell stride between rows; 0 if all rows share one cell.
    step: u32,
    /// Per-row cell offsets from `first`, for a dictionary column.
    ids: Option<Arc<[u32]>>,
}

impl CellColumn {
    pub(super) const fn constant(first: u32) -> Self {
        Self { first, step: 0, ids: None }
    }

    pub(super) const fn every(first: u32, step: u32) -> Self {
        Self { first, step, ids: None }
    }

    pub(super) const fn dictionary(first: u32, ids: Arc<[u32]>) -> Self {
        Self { first, step: 0, ids: Some(ids) }
    }

    pub(super) fn cell(&self, index: usize) -> u32 {
        match &self.ids {
            Some(ids) => self.first + ids[index],
            None => self.first + self.step * index as u32,
        }
    }
}
