//! A token's rows in one chunk, and how often each has it. Ranking needs no slots, so this is cheaper than a
//! `TokenChunk`.

use super::slots::{LISTED, skip_code};
use crate::error::SegmentError;
use crate::wire::Cursor;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::bitmap::Block;

/// Reuses its buffers.
#[derive(Default, Debug)]
pub(crate) struct TokenFrequencies {
    rows: Block,
    is_exact: bool,
    /// By offset. Empty if each row counts once.
    frequencies: Vec<u32>,
    /// For each cell, the index in `listed` of its next row, and whether its rows have one each.
    cells: Vec<(u32, bool)>,
    listed: Vec<u32>,
}

impl TokenFrequencies {
    pub(crate) const fn rows(&self) -> &Block {
        &self.rows
    }

    /// Whether the frequencies were read.
    pub(crate) const fn is_exact(&self) -> bool {
        self.is_exact
    }

    #[inline]
    pub(crate) fn of(&self, offset: u16) -> u32 {
        u32::from(self.rows.contains(offset))
            * self.frequencies.get(usize::from(offset)).copied().unwrap_or(1)
    }

    pub(super) fn reset(&mut self, rows: Block, is_exact: bool) {
        (self.rows, self.is_exact) = (rows, is_exact);
        self.frequencies.clear();
    }

    pub(super) fn set(&mut self, offset: u16, frequency: u32) {
        if frequency > 1 {
            self.frequencies.resize(CHUNK_ROWS_MAX, 1);
            self.frequencies[usize::from(offset)] = frequency;
        }
    }

    /// Reads the code of each row of a flat posting.
    pub(super) fn read_flat<'a>(
        &mut self,
        codes: impl Iterator<Item = (u16, &'a [u8])>,
    ) -> Result<(), SegmentError> {
        self.is_exact = true;
        for (offset, code) in codes {
            self.set(offset, skip_code(&mut Cursor::new("slots", code))?);
        }
        Ok(())
    }

    /// Reads a chunk's codes. `column` maps each offset to its cell.
    pub(super) fn read_cells(
        &mut self,
        bytes: &[u8],
        column: &[u16],
        cells: usize,
    ) -> Result<(), SegmentError> {
        self.is_exact = true;
        // A code of several slots starts with the high bit.
        if bytes.is_ascii() {
            return Ok(());
        }
        let mut codes = Cursor::new("slots", bytes);
        if bytes.first() != Some(&LISTED) {
            let frequency = skip_code(&mut codes)?;
            if codes.is_empty() {
                self.frequencies.resize(CHUNK_ROWS_MAX, frequency);
                return Ok(());
            }
            codes = Cursor::new("slots", bytes);
        }
        self.cells.clear();
        self.cells.resize(cells, (0, false));
        for offset in &self.rows {
            let cell =
                column.get(usize::from(offset)).and_then(|cell| self.cells.get_mut(usize::from(*cell)));
            cell.ok_or_else(|| SegmentError::corrupt("postings", "row out of range"))?.0 += 1;
        }
        self.listed.clear();
        for cell in self.cells.iter_mut().filter(|(rows, _)| *rows > 0) {
            let (rows, is_listed) = (cell.0, codes.rest().first() == Some(&LISTED));
            codes.take(usize::from(is_listed))?;
            *cell = (self.listed.len() as u32, is_listed);
            for _ in 0..if is_listed { rows } else { 1 } {
                self.listed.push(skip_code(&mut codes)?);
            }
        }
        self.frequencies.resize(CHUNK_ROWS_MAX, 0);
        for offset in self.rows.iter().map(usize::from) {
            let (next, is_listed) = &mut self.cells[usize::from(column[offset])];
            self.frequencies[offset] = self.listed[*next as usize];
            *next += u32::from(*is_listed);
        }
        codes.finish()
    }
}
