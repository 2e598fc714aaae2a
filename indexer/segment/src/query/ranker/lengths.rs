//! The lengths of rows in tokens. A row has its pattern's, unless it is irregular.

use crate::error::SegmentError;
use crate::irregular::IrregularRows;
use crate::patterns::PatternSizes;
use crate::reader::SegmentReader;
use crate::source::Derived;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use std::sync::Arc;

pub(super) struct RowLengths<'a> {
    sizes: &'a PatternSizes,
    irregular: &'a IrregularRows,
    shortest: Arc<ShortestRows>,
}

struct ShortestRows {
    of_pattern: Vec<u32>,
    /// For each pattern, whether it has irregular rows.
    is_irregular: Vec<bool>,
    /// For each chunk, the most tokens that a row has fewer than its pattern.
    shortfall: Vec<u32>,
}

impl<'a> RowLengths<'a> {
    pub(super) fn of(reader: &'a SegmentReader) -> Result<Self, SegmentError> {
        let (sizes, irregular) = (reader.patterns.sizes()?, &reader.irregular()?.0);
        let shortest = reader.segment.file.cached(Derived::ShortestRows, || {
            let mut shortest = ShortestRows {
                of_pattern: vec![u32::MAX; reader.patterns.len()],
                is_irregular: vec![false; reader.patterns.len()],
                shortfall: vec![0; reader.chunks().len()],
            };
            let mut regular_rows = reader.pattern_rows.to_vec();
            for (row, extra) in irregular.iter() {
                let chunk = row >> CHUNK_ROWS_BITS;
                let pattern = reader.layout.pattern_of(chunk, (row % CHUNK_ROWS_MAX as u32) as u16)?;
                let (length, shortfall) =
                    (&mut shortest.of_pattern[pattern as usize], &mut shortest.shortfall[chunk as usize]);
                *length = sizes.tokens(pattern).saturating_add_signed(*extra).min(*length);
                *shortfall = (*extra).min(0).unsigned_abs().max(*shortfall);
                shortest.is_irregular[pattern as usize] = true;
                regular_rows[pattern as usize] = regular_rows[pattern as usize].saturating_sub(1);
            }
            for ((pattern, length), _) in
                (0..).zip(&mut shortest.of_pattern).zip(regular_rows).filter(|(_, rows)| *rows > 0)
            {
                *length = sizes.tokens(pattern).min(*length);
            }
            Ok((shortest, 5 * reader.patterns.len() + 4 * reader.chunks().len()))
        })?;
        Ok(Self { sizes, irregular, shortest })
    }

    /// Returns the length of a pattern's regular rows. Impacts refer to it, even for irregular rows.
    #[inline]
    pub(super) fn regular(&self, pattern: u32) -> u32 {
        self.sizes.tokens(pattern)
    }

    #[inline]
    pub(super) fn shortest(&self, pattern: u32) -> u32 {
        self.shortest.of_pattern[pattern as usize]
    }

    /// Returns a lower bound on the length of a chunk's rows whose pattern has this length.
    #[inline]
    pub(super) fn shortest_in(&self, chunk: u32, regular: u32) -> u32 {
        regular.saturating_sub(self.shortest.shortfall[chunk as usize])
    }

    /// Whether all rows of a pattern are regular.
    #[inline]
    pub(super) fn is_uniform(&self, pattern: u32) -> bool {
        !self.shortest.is_irregular[pattern as usize]
    }

    #[inline]
    pub(super) fn of_row(&self, chunk: u32, offset: u16, pattern: u32) -> u32 {
        if self.is_uniform(pattern) {
            return self.regular(pattern);
        }
        let place = self.irregular.rows.binary_search(&(chunk << CHUNK_ROWS_BITS | u32::from(offset)));
        self.regular(pattern)
            .saturating_add_signed(place.map_or(0, |place| self.irregular.extra_tokens[place]))
    }
}
