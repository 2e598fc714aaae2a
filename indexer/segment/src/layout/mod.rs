//! The rows of a segment and the pattern of each row.
//!
//! A *cell* is the set of rows of one pattern in one chunk. The forward column maps each row to a cell of its
//! chunk. A pattern's rows therefore need no postings, and the row count of any set of patterns is a sum over
//! cells.

mod cells;
mod chunks;
mod forward;

pub(crate) use cells::{Cells, CellsByPattern};
pub use chunks::ChunkSummary;
pub(crate) use chunks::ChunkTable;
pub(crate) use forward::{BURNED, ForwardColumn};

use crate::error::SegmentError;
use siltstone_core::bitmap::Block;
use std::sync::Arc;

/// The maximum number of chunks per segment, so that row numbers (chunk ordinal << 11 | offset) and the row
/// count fit in 32 bits.
pub(crate) const CHUNKS_MAX: usize = (1 << 21) - 1;

/// Chunks, cells and the forward column.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) chunks: Arc<ChunkTable>,
    pub(crate) cells: Arc<Cells>,
    pub(crate) forward: ForwardColumn,
}

impl Layout {
    /// Returns the cell number, or [`BURNED`], for each offset of a chunk.
    pub(crate) fn cell_of_offset(&self, chunk: u32) -> Result<&[u16], SegmentError> {
        self.forward.chunk(chunk, &self.chunks, &self.cells)
    }

    /// Returns the pattern of a row, which must exist.
    pub(crate) fn pattern_of(&self, chunk: u32, offset: u16) -> Result<u32, SegmentError> {
        let cell = self.cell_of_offset(chunk)?.get(usize::from(offset)).copied().unwrap_or(BURNED);
        self.cells
            .patterns(chunk)
            .get(usize::from(cell))
            .copied()
            .ok_or_else(|| SegmentError::corrupt("postings", "row out of range"))
    }

    /// Like [`pattern_of`](Self::pattern_of), but returns `None` if no row has the offset.
    pub(crate) fn pattern_at(&self, chunk: u32, offset: u16) -> Result<Option<u32>, SegmentError> {
        match self.cell_of_offset(chunk)?.get(usize::from(offset)) {
            Some(cell) if *cell != BURNED => self.pattern_of(chunk, offset).map(Some),
            _ => Ok(None),
        }
    }

    /// Returns the rows of the selected cells of a chunk. `is_chosen` has one element per cell.
    pub(crate) fn rows_of_cells(&self, chunk: u32, is_chosen: &[bool]) -> Result<Block, SegmentError> {
        // There are at most 2,048 cells, so burned offsets match none.
        Ok(Block::matching(self.cell_of_offset(chunk)?, |cell| {
            is_chosen.get(usize::from(cell)).copied().unwrap_or(false)
        }))
    }

    /// The rows of one cell.
    pub(crate) fn rows_of_cell(&self, chunk: u32, cell: u16) -> Result<Block, SegmentError> {
        Ok(Block::matching(self.cell_of_offset(chunk)?, |other| other == cell))
    }
}
