//! Evaluates expressions on a segment in two steps: plan (look up keys, order by cardinality), then evaluate (patterns first, rows only as needed).

mod alignment;
mod body;
mod by_time;
mod chunk_rows;
mod contained;
mod eval;
mod field;
mod groups;
mod match_set;
mod names;
mod pattern_set;
mod patterns;
mod phrase;
mod plan;
mod prose;
mod ranker;
mod select;
mod time;
mod top_k;

pub(crate) use field::{equal_int, int_range};
pub(crate) use match_set::MatchSet;
pub(crate) use pattern_set::PatternSet;
use time::RowRestriction;
pub(crate) use time::{Overlap, overlap};

use crate::error::SegmentError;
use crate::fetch::{ChunkFetcher, ChunkRows};
use crate::reader::SegmentReader;

/// Evaluates expressions on one segment.
#[derive(Clone, Copy)]
pub(crate) struct Evaluator<'a> {
    pub(crate) reader: &'a SegmentReader,
    pub(crate) fetcher: &'a dyn ChunkFetcher,
}

impl Evaluator<'_> {
    /// All rows of a chunk.
    pub(crate) fn rows_of_chunk(&self, ordinal: u32) -> Result<ChunkRows, SegmentError> {
        let missing = SegmentError::corrupt("postings", "chunk out of range");
        let chunk = self.reader.chunks().get(ordinal as usize).copied().ok_or(missing)?;
        let rows = self.fetcher.rows(chunk.id).map_err(|source| SegmentError::Fetch { what: "rows", chunk: chunk.id, source })?;
        if rows.rows.len() == chunk.rows as usize && rows.offsets.len() == rows.rows.len() {
            return Ok(rows);
        }
        Err(SegmentError::Mismatch { chunk: chunk.id, what: "rows" })
    }
}
