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
    bounds: Arc<LengthBounds>,
}

struct LengthBounds {
    shortest: Vec<u32>,
    /// For each pattern, an upper bound on the length of its rows.
    longest: Vec<u32>,
    /// For each chunk, the most tokens that a row has fewer than its pattern.
    shortfall: Vec<u32>,
}

impl<'a> RowLengths<'a> {
    pub(super) fn of(reader: &'a SegmentReader) -> Result<Self, SegmentError> {
        let (sizes, irregular) = (reader.patterns.sizes()?, &reader.irregular()?.0);
        let bounds = reader.segment.file.cached(Derived::LengthBounds, || {
            let mut bounds = LengthBounds {
                shortest: vec![u32::MAX; reader.patterns.len()],
                longest: (0..reader.patterns.len() as u32).map(|pattern| sizes.tokens(pattern)).collect(),
                shortfall: vec![0; reader.chunks().len()],
            };
            let mut regular_rows = reader.pattern_rows.to_vec();
            for (row, extra) in irregular.iter() {
                let chunk = row >> CHUNK_ROWS_BITS;
                let pattern = reader.layout.pattern_of(chunk, (row % CHUNK_ROWS_MAX as u32) as u16)?;
                let (length, shortfall) =
                    (&mut bounds.shortest[pattern as usize], &mut bounds.shortfall[chunk as usize]);
                let own = sizes.tokens(pattern).saturating_add_signed(*extra);
                *length = own.min(*length);
                *shortfall = (*extra).min(0).unsigned_abs().max(*shortfall);
                bounds.longest[pattern as usize] = own.max(bounds.longest[pattern as usize]);
                regular_rows[pattern as usize] = regular_rows[pattern as usize].saturating_sub(1);
            }
            for ((pattern, length), _) in
                (0..).zip(&mut bounds.shortest).zip(regular_rows).filter(|(_, rows)| *rows > 0)
            {
                *length = sizes.tokens(pattern).min(*length);
            }
            Ok((bounds, 8 * reader.patterns.len() + 4 * reader.chunks().len()))
        })?;
        Ok(Self { sizes, irregular, bounds })
    }

    #[inline]
    pub(super) fn longest(&self, pattern: u32) -> u32 {
        self.bounds.longest[pattern as usize]
    }

    #[inline]
    pub(super) fn shortest(&self, pattern: u32) -> u32 {
        self.bounds.shortest[pattern as usize]
    }

    /// Returns a lower bound on the length of a chunk's rows whose pattern has this length.
    #[inline]
    pub(super) fn shortest_in(&self, chunk: u32, regular: u32) -> u32 {
        regular.saturating_sub(self.bounds.shortfall[chunk as usize])
    }

    /// Whether all rows of a pattern are known to have the same length.
    #[inline]
    pub(super) fn is_uniform(&self, pattern: u32) -> bool {
        self.shortest(pattern) == self.longest(pattern)
    }

    #[inline]
    pub(super) fn of_row(&self, chunk: u32, offset: u16, pattern: u32) -> u32 {
        self.irregular.length_of(chunk, offset, self.sizes.tokens(pattern))
    }
}
