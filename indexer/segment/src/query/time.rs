//! Time range filtering: first by chunk bounds, then by timestamp for only those chunks that overlap the
//! range partially.

use super::{Evaluator, MatchSet, PatternSet};
use crate::error::SegmentError;
use crate::reader::ChunkSummary;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_query::TimeRange;
use std::sync::Arc;

/// How a chunk's time bounds overlap a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Overlap {
    None,
    Part,
    All,
}

/// The rows that the caller is still interested in. A chunk with none of them needs no timestamps.
#[derive(Clone, Copy)]
pub(crate) enum RowRestriction<'a> {
    All,
    Rows(&'a RowSet),
    Patterns(&'a PatternSet),
    Found(&'a MatchSet),
}

pub(crate) fn overlap(chunk: &ChunkSummary, range: &TimeRange) -> Overlap {
    match (range.contains(chunk.first_ns), range.contains(chunk.last_ns)) {
        (true, true) => Overlap::All,
        (false, false)
            if chunk.last_ns < range.start_ns
                || range.end_ns <= chunk.first_ns
                || range.end_ns <= range.start_ns =>
        {
            Overlap::None
        }
        _ => Overlap::Part,
    }
}

impl Evaluator<'_> {
    /// Returns the row count of the chunks that overlap the range, and whether all those rows are within it.
    pub(super) fn count_time(&self, range: &TimeRange) -> (u64, bool) {
        let mut rows = 0;
        let mut is_exact = true;
        for chunk in self.reader.chunks() {
            match overlap(chunk, range) {
                Overlap::None => {}
                part => {
                    rows += u64::from(chunk.rows);
                    is_exact &= part == Overlap::All;
                }
            }
        }
        (rows, is_exact)
    }

    /// Returns the rows in the range. Rows outside `within` may be omitted.
    pub(super) fn eval_time(
        &self,
        range: &TimeRange,
        within: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let mut out = RowSetBuilder::new();
        for (ordinal, chunk) in (0_u32..).zip(self.reader.chunks()) {
            let overlap = overlap(chunk, range);
            if overlap == Overlap::None || !self.is_wanted(ordinal, within) {
                continue;
            }
            let block = if overlap == Overlap::All {
                self.reader.layout.chunks.block(ordinal)
            } else {
                self.block_in(ordinal, range)?
            };
            out.push_block(ordinal, &block)
                .map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
        }
        Ok(out.finish())
    }

    /// Whether a chunk may have rows in `within`.
    pub(super) fn is_wanted(&self, chunk: u32, within: RowRestriction<'_>) -> bool {
        match within {
            _ if self.chunks.is_some_and(|chunks| chunks.get(chunk as usize) != Some(&true)) => false,
            RowRestriction::All => true,
            RowRestriction::Rows(rows) => rows.offsets(chunk).is_some(),
            RowRestriction::Found(found) => {
                self.is_wanted(chunk, RowRestriction::Rows(&found.rows))
                    || self.is_wanted(chunk, RowRestriction::Patterns(&found.patterns))
            }
            RowRestriction::Patterns(patterns) => {
                self.reader.layout.cells.patterns(chunk).iter().any(|pattern| patterns.contains(*pattern))
            }
        }
    }

    pub(super) fn block_in(&self, chunk: u32, range: &TimeRange) -> Result<Block, SegmentError> {
        let block = Block::matching(&self.timestamps(chunk)?, |time_ns| range.contains(time_ns));
        Ok(self.offsets_of(chunk, &block))
    }

    /// The timestamps of a chunk's rows, in the order of their offsets.
    pub(crate) fn timestamps(&self, ordinal: u32) -> Result<Arc<[i64]>, SegmentError> {
        let missing = SegmentError::corrupt("postings", "chunk out of range");
        let chunk = self.reader.chunks().get(ordinal as usize).copied().ok_or(missing)?;
        let times = self.fetcher.timestamps(chunk.id).map_err(|source| SegmentError::Fetch {
            what: "timestamps",
            chunk: chunk.id,
            source,
        })?;
        if times.len() == chunk.rows as usize {
            return Ok(times);
        }
        Err(SegmentError::Mismatch { chunk: chunk.id, what: "timestamps" })
    }
}
