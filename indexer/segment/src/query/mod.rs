//! Evaluates expressions on a segment in two steps: plan (look up keys, order by cardinality), then evaluate
//! (patterns first, rows only as needed).

mod alignment;
mod body;
mod candidates;
mod chunk_rows;
mod columns;
mod contained;
mod deleted;
mod eval;
mod expansion;
mod field;
mod hot_chunks;
mod ids;
mod masked_phrase;
mod match_set;
mod names;
mod pattern_ids;
mod pattern_set;
mod patterns;
mod phrase;
mod plan;
mod prose;
mod ranker;
mod restriction;
mod scan;
mod span;
mod time;
mod unescaped;

pub(crate) use deleted::SegmentDeletions;
pub(crate) use match_set::MatchSet;
pub(crate) use pattern_set::PatternSet;
pub(crate) use restriction::ChunkOffsets;
use time::RowRestriction;

use crate::error::SegmentError;
use crate::fetch::{ChunkAccess, ChunkFetcher, ChunkRows};
use crate::reader::SegmentReader;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_format::pack::StoredChunk;
use std::sync::Arc;

/// Evaluates expressions on one segment.
#[derive(Clone, Copy)]
pub(crate) struct Evaluator<'a> {
    pub(crate) reader: &'a SegmentReader,
    pub(crate) fetcher: &'a dyn ChunkFetcher,
    /// Counts, scans, ranking and patterns remove these rows from what a plan finds.
    pub(crate) deleted: Option<&'a SegmentDeletions>,
    /// If set, results are only valid for the chunks that are marked. Plans are built without it, because
    /// they fill caches.
    pub(crate) chunks: Option<&'a [bool]>,
    /// If set, every plan matches only these rows.
    pub(crate) within: Option<&'a Arc<MatchSet>>,
}

impl Evaluator<'_> {
    /// Whether the offsets of a chunk's rows differ from their indexes.
    fn has_gaps(&self, ordinal: u32) -> bool {
        let chunks = &self.reader.layout.chunks;
        chunks.span(ordinal) != chunks.rows(ordinal) as usize
    }

    /// Returns a chunk whose columns are decoded on request.
    fn stored(&self, ordinal: u32, access: ChunkAccess) -> Result<Arc<StoredChunk>, SegmentError> {
        let summary = self
            .reader
            .chunks()
            .get(ordinal as usize)
            .ok_or(SegmentError::corrupt("postings", "chunk out of range"))?;
        let stored = self.fetcher.stored(summary.id, access).map_err(|source| SegmentError::Fetch {
            what: "columns",
            chunk: summary.id,
            source,
        })?;
        if stored.entry().rows == summary.rows {
            Ok(stored)
        } else {
            Err(SegmentError::Mismatch { chunk: summary.id, what: "columns" })
        }
    }

    /// Returns the bodies of some rows of a chunk.
    fn bodies(
        &self,
        ordinal: u32,
        rows: &[usize],
        access: ChunkAccess,
    ) -> Result<Vec<Vec<u8>>, SegmentError> {
        let (stored, mut line) = (self.stored(ordinal, access)?, Vec::new());
        let body = |row: &usize| stored.bodies()?.read(*row, &mut line).map(|()| line.clone());
        rows.iter().map(body).collect::<Result<_, _>>().map_err(SegmentError::of_chunk(stored.entry().chunk))
    }

    /// Returns the rows that `accepts` accepts, given a chunk and their ranks in it. Rows outside `limits`
    /// may be omitted.
    fn filter_rows<F>(
        &self,
        rows: &RowSet,
        limits: RowRestriction<'_>,
        mut accepts: F,
    ) -> Result<RowSet, SegmentError>
    where
        F: FnMut(u32, &[usize]) -> Result<Vec<bool>, SegmentError>,
    {
        let mut found = RowSetBuilder::new();
        for (ordinal, offsets) in rows.chunks().filter(|(ordinal, _)| self.is_wanted(*ordinal, limits)) {
            self.reader.segment.file.check_cancelled()?;
            let ranks: Vec<usize> = offsets
                .iter()
                .map(|offset| self.reader.layout.chunks.rank_of_offset(ordinal, offset))
                .collect();
            let accepted: Block = offsets
                .iter()
                .zip(accepts(ordinal, &ranks)?)
                .filter_map(|(offset, is_kept)| is_kept.then_some(offset))
                .collect();
            found
                .push_block(ordinal, &accepted)
                .map_err(|_| SegmentError::corrupt("postings", "chunks are not in ascending order"))?;
        }
        Ok(found.finish())
    }

    /// All rows of a chunk.
    pub(crate) fn rows_of_chunk(&self, ordinal: u32) -> Result<ChunkRows, SegmentError> {
        let missing = SegmentError::corrupt("postings", "chunk out of range");
        let chunk = self.reader.chunks().get(ordinal as usize).copied().ok_or(missing)?;
        let rows = self.fetcher.rows(chunk.id).map_err(|source| SegmentError::Fetch {
            what: "rows",
            chunk: chunk.id,
            source,
        })?;
        if rows.rows.len() == chunk.rows as usize && rows.offsets.len() == rows.rows.len() {
            return Ok(rows);
        }
        Err(SegmentError::Mismatch { chunk: chunk.id, what: "rows" })
    }
}
