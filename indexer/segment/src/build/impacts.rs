//! Computes the [impacts](Impact) of the tokens of a new segment.

use super::row_slots::RowSlots;
use crate::error::SegmentError;
use crate::irregular::IrregularRows;
use crate::layout::Layout;
use crate::postings::{Impact, Impacts, SlotsView};
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;

pub(super) struct ImpactEncoder<'a> {
    layout: &'a Layout,
    /// `SegmentReader::impact_length` for each row.
    lengths: Vec<u32>,
    /// Before version 4, impacts describe only patterns' lengths and variables' frequencies.
    is_masked: bool,
    /// The current token's frequency in each pattern.
    by_pattern: Vec<u32>,
}

impl<'a> ImpactEncoder<'a> {
    pub(super) fn new(
        layout: &'a Layout,
        pattern_lengths: &[u32],
        irregular: &IrregularRows,
        is_masked: bool,
    ) -> Result<Self, SegmentError> {
        let mut lengths = vec![0; layout.chunks.len() * CHUNK_ROWS_MAX];
        for (chunk, lengths) in (0..).zip(lengths.chunks_mut(CHUNK_ROWS_MAX)) {
            let patterns = layout.cells.patterns(chunk);
            for (length, cell) in lengths.iter_mut().zip(layout.cell_of_offset(chunk)?) {
                *length =
                    patterns.get(usize::from(*cell)).map_or(0, |pattern| pattern_lengths[*pattern as usize]);
            }
        }
        for (row, extra) in irregular.iter().filter(|_| is_masked) {
            lengths[*row as usize] = lengths[*row as usize].saturating_add_signed(*extra);
        }
        Ok(Self { layout, lengths, is_masked, by_pattern: vec![0; pattern_lengths.len()] })
    }

    /// Starts the slots entry of a token, given its rows and its (pattern, frequency) pairs.
    pub(super) fn encode(
        &mut self,
        rows: &[u32],
        slots: &RowSlots,
        words: &[(u32, u32)],
    ) -> Result<Vec<u8>, SegmentError> {
        let (words, by_pattern) = (if self.is_masked { words } else { &[] }, &mut self.by_pattern);
        words.iter().for_each(|(pattern, frequency)| by_pattern[*pattern as usize] = *frequency);
        let (mut encoded, mut impacts, mut frequencies) =
            (Vec::new(), Impacts::default(), slots.frequencies());
        let mut overlap = 0;
        for group in rows.chunk_by(|left, right| left >> CHUNK_ROWS_BITS == right >> CHUNK_ROWS_BITS) {
            let chunk = group[0] >> CHUNK_ROWS_BITS;
            let (column, patterns) = (self.layout.cell_of_offset(chunk)?, self.layout.cells.patterns(chunk));
            for (row, frequency) in group.iter().map(|row| *row as usize).zip(&mut frequencies) {
                let as_word = match words {
                    [] => 0,
                    _ => by_pattern[patterns[usize::from(column[row % CHUNK_ROWS_MAX])] as usize],
                };
                overlap += u64::from(as_word > 0);
                impacts.insert(Impact { length: self.lengths[row], frequency: frequency? + as_word });
            }
            impacts.flush(&mut encoded);
        }
        words.iter().for_each(|(pattern, _)| by_pattern[*pattern as usize] = 0);
        let mut entry = Vec::new();
        SlotsView::put_impacts(
            &mut entry,
            self.is_masked.then_some(overlap),
            [encoded.as_slice()].into_iter(),
        );
        Ok(entry)
    }
}
