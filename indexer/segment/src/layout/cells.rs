//! The patterns of each chunk and their row counts.

use super::ChunkTable;
use crate::error::SegmentError;
use crate::wire::{Cursor, compress, decompress, put_varint};

const BLOCK: &str = "cells";

/// The cells of every chunk. Within a chunk, cells are numbered in ascending pattern order.
#[derive(Debug, Default)]
pub(crate) struct Cells {
    /// The index of each chunk's first cell, followed by the total number of cells.
    starts: Vec<u32>,
    patterns: Vec<u32>,
    counts: Vec<u16>,
}

/// The cells of each pattern.
#[derive(Debug)]
pub(crate) struct CellsByPattern {
    starts: Vec<u32>,
    /// (chunk, cell number).
    places: Vec<(u32, u16)>,
}

impl CellsByPattern {
    /// The cells of a pattern: (chunk, cell number), starting with the chunk that has the newest row.
    pub(crate) fn of(&self, pattern: u32) -> &[(u32, u16)] {
        match self.starts.get(pattern as usize..pattern as usize + 2) {
            Some(&[start, end]) => &self.places[start as usize..end as usize],
            _ => &[],
        }
    }

    /// Returns the memory usage in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.starts.len() * 4 + self.places.len() * 8
    }
}

impl Cells {
    /// Adds the cells of the next chunk: (pattern, rows), ascending by pattern.
    pub(crate) fn push_chunk<I>(&mut self, cells: I)
    where
        I: IntoIterator<Item = (u32, u16)>,
    {
        if self.starts.is_empty() {
            self.starts.push(0);
        }
        for (pattern, count) in cells {
            self.patterns.push(pattern);
            self.counts.push(count);
        }
        self.starts.push(self.patterns.len() as u32);
    }

    fn range(&self, chunk: u32) -> std::ops::Range<usize> {
        let chunk = chunk as usize;
        if chunk + 1 < self.starts.len() {
            self.starts[chunk] as usize..self.starts[chunk + 1] as usize
        } else {
            0..0
        }
    }

    /// Returns the pattern of each cell of a chunk.
    pub(crate) fn patterns(&self, chunk: u32) -> &[u32] {
        &self.patterns[self.range(chunk)]
    }

    /// Returns the row count of each cell of a chunk.
    pub(crate) fn counts(&self, chunk: u32) -> &[u16] {
        &self.counts[self.range(chunk)]
    }

    /// Returns each pattern's row count across all chunks.
    pub(crate) fn pattern_rows(&self, patterns: usize) -> Vec<u32> {
        let mut rows = vec![0; patterns];
        for (pattern, count) in self.patterns.iter().zip(&self.counts) {
            rows[*pattern as usize] += u32::from(*count);
        }
        rows
    }

    /// Returns the memory usage in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.starts.len() * 4 + self.patterns.len() * 6
    }

    pub(crate) fn by_pattern(&self, newest_first: &[u32]) -> CellsByPattern {
        let patterns = self.patterns.iter().max().map_or(0, |max| *max as usize + 1);
        let mut starts = vec![0_u32; patterns + 1];
        for pattern in &self.patterns {
            starts[*pattern as usize + 1] += 1;
        }
        for index in 0..patterns {
            starts[index + 1] += starts[index];
        }
        let mut next = starts.clone();
        let mut places = vec![(0, 0); self.patterns.len()];
        for chunk in newest_first.iter().copied() {
            for (cell, pattern) in self.patterns(chunk).iter().enumerate() {
                let place = &mut next[*pattern as usize];
                places[*place as usize] = (chunk, cell as u16);
                *place += 1;
            }
        }
        CellsByPattern { starts, places }
    }

    /// Layout: per chunk its cell count; per cell its pattern as delta − 1 and its row count − 1. Compressed
    /// as one block.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for chunk in 0..self.starts.len().saturating_sub(1) as u32 {
            let patterns = self.patterns(chunk);
            put_varint(&mut out, patterns.len() as u64);
            let mut next = 0;
            for pattern in patterns {
                put_varint(&mut out, u64::from(pattern - next));
                next = pattern + 1;
            }
            for count in self.counts(chunk) {
                put_varint(&mut out, u64::from(count - 1));
            }
        }
        let mut block = Vec::new();
        put_varint(&mut block, out.len() as u64);
        block.extend_from_slice(&compress(&out));
        block
    }

    pub(crate) fn decode(bytes: &[u8], chunks: &ChunkTable, patterns: usize) -> Result<Self, SegmentError> {
        let mut cursor = Cursor::new(BLOCK, bytes);
        let raw_bytes = cursor.varint()?;
        let raw = decompress(BLOCK, cursor.rest(), raw_bytes)?;
        let mut cursor = Cursor::new(BLOCK, &raw);
        let mut numbers = Vec::new();
        let mut cells = Self::default();
        cells.patterns.reserve(raw.len() / 2);
        cells.counts.reserve(raw.len() / 2);
        for chunk in 0..chunks.len() as u32 {
            let rows = chunks.rows(chunk);
            let count = cursor.bounded(u64::from(rows), "chunk has more cells than rows")? as usize;
            cursor.u32s(count, &mut numbers)?;
            let mut next = 0_u64;
            cells.patterns.extend(numbers.iter().map(|gap| {
                next += u64::from(*gap) + 1;
                (next - 1) as u32
            }));
            if next > patterns as u64 {
                return Err(cursor.corrupt("pattern out of range"));
            }
            cursor.u32s(count, &mut numbers)?;
            if numbers.iter().map(|more| u64::from(*more) + 1).sum::<u64>() != u64::from(rows) {
                return Err(cursor.corrupt("cells do not have the rows of their chunk"));
            }
            cells.counts.extend(numbers.iter().map(|more| (more + 1) as u16));
            cells.push_chunk([]);
        }
        if cells.starts.is_empty() {
            cells.starts.push(0);
        }
        cursor.finish()?;
        cells.patterns.shrink_to_fit();
        cells.counts.shrink_to_fit();
        Ok(cells)
    }
}
