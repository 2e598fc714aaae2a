//! Searches that the index only narrows to chunks, whose columns then decide.

use super::eval::within;
use super::{Evaluator, MatchSet, RowRestriction};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::FilterKey;
use crate::scan::prose::has_text;
use crate::source::Derived;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_format::pack::{SearchedColumns, StoredChunk};
use siltstone_query::Text;
use std::sync::Arc;

/// What the index shows about a text.
#[derive(Debug)]
pub(crate) struct Candidates {
    /// The patterns and rows that contain it.
    pub(super) found: MatchSet,
    /// The other rows that may.
    pub(super) open: MatchSet,
    /// The chunks of those rows, ascending.
    pub(super) chunks: Vec<u32>,
    /// An upper bound on the matching rows, which is exact without such chunks.
    pub(super) rows: u64,
}

fn unordered<E>(_: E) -> SegmentError {
    SegmentError::corrupt("chunks", "chunks are not in ascending order")
}

impl Evaluator<'_> {
    /// Caches the result of `find`, which returns the certain and the possible matches.
    pub(super) fn candidates(
        &self,
        key: Derived,
        key_bytes: usize,
        find: &dyn Fn() -> Result<(MatchSet, MatchSet), SegmentError>,
    ) -> Result<Arc<Candidates>, SegmentError> {
        self.reader.segment.file.cached(key, || {
            let (found, open) = find()?;
            let open = open.and_not(&found, self.reader)?;
            let all = 0..if open.is_empty() { 0 } else { self.reader.chunks().len() as u32 };
            let chunks = Vec::from_iter(all.filter(|chunk| self.is_wanted(*chunk, within(&open))));
            let open_rows = open.patterns.count_rows(&self.reader.pattern_rows) + open.rows.count();
            let rows = found.count(self.reader)? + open_rows;
            let row_bytes = found.rows.heap_bytes() + open.rows.heap_bytes();
            let bytes = key_bytes + found.patterns.universe() / 4 + row_bytes + 4 * chunks.len();
            Ok((Candidates { found, open, chunks, rows: rows.min(self.reader.row_count()) }, bytes))
        })
    }

    /// Returns the offsets that `search` finds in the wanted chunks. `key` returns each one's cache key and
    /// the key's size.
    pub(super) fn search_chunks(
        &self,
        ordinals: &[u32],
        limits: RowRestriction<'_>,
        key: &dyn Fn(u32) -> (Derived, usize),
        search: &dyn Fn(u32) -> Result<Block, SegmentError>,
    ) -> Result<RowSet, SegmentError> {
        let file = &self.reader.segment.file;
        let mut rows = RowSetBuilder::new();
        for ordinal in ordinals.iter().copied().filter(|chunk| self.is_wanted(*chunk, limits)) {
            file.check_cancelled()?;
            let (key, bytes) = key(ordinal);
            let offsets = file.cached(key, || Ok((search(ordinal)?, size_of::<Block>() + bytes)))?;
            rows.push_block(ordinal, &offsets).map_err(unordered)?;
        }
        Ok(rows.finish())
    }

    pub(super) fn searched_columns(&self, ordinal: u32) -> Option<Arc<SearchedColumns>> {
        self.reader.segment.file.get(Derived::SearchedColumns(ordinal))
    }

    /// Caches a chunk's decoded parts. Returns `false` if they are too large.
    pub(super) fn cache_searched_columns(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        earlier: Option<&SearchedColumns>,
    ) -> bool {
        let Some(columns) = SearchedColumns::copy_of(stored, earlier) else { return false };
        let bytes = columns.memory_bytes();
        self.reader.segment.file.replace(Derived::SearchedColumns(ordinal), Arc::new(columns), bytes);
        true
    }

    /// Returns the chunks that may have any of some keys, ascending.
    pub(super) fn chunks_with_any<'k>(
        &self,
        keys: impl Iterator<Item = FilterKey<'k>>,
    ) -> Result<Vec<u32>, SegmentError> {
        let mut ordinals = Vec::new();
        for key in keys {
            ordinals.extend(self.reader.segment.ordinals_with(key)?);
        }
        ordinals.sort_unstable();
        ordinals.dedup();
        Ok(ordinals)
    }

    pub(super) fn whole_chunks(&self, ordinals: &[u32]) -> Result<MatchSet, SegmentError> {
        let mut rows = RowSetBuilder::new();
        for ordinal in ordinals {
            rows.push_block(*ordinal, &self.reader.layout.chunks.block(*ordinal)).map_err(unordered)?;
        }
        Ok(MatchSet::of_rows(rows.finish(), self.reader))
    }

    pub(super) fn rows_in(&self, ordinals: &[u32]) -> u64 {
        ordinals.iter().map(|ordinal| u64::from(self.reader.layout.chunks.rows(*ordinal))).sum()
    }

    /// Returns the rows of a dictionary key.
    pub(super) fn rows_of_key(&self, key: &[u8]) -> Result<RowSet, SegmentError> {
        self.row_set(&self.reader.dictionary.get(key)?.unwrap_or_default().rows, RowRestriction::All)
    }

    /// Converts the indexes of rows to their offsets.
    pub(super) fn offsets_of(&self, ordinal: u32, ranks: &Block) -> Block {
        let offset = |rank: u16| self.reader.layout.chunks.offset_of_rank(ordinal, rank.into());
        if self.has_gaps(ordinal) { ranks.iter().map(offset).collect() } else { *ranks }
    }

    /// Converts the offsets of rows to their indexes.
    pub(super) fn ranks_of(&self, ordinal: u32, offsets: &Block) -> Block {
        let rank = |offset: u16| self.reader.layout.chunks.rank_of_offset(ordinal, offset) as u16;
        if self.has_gaps(ordinal) { offsets.iter().map(rank).collect() } else { *offsets }
    }

    /// Returns the rows whose lines have a text. Rows outside `limits` may be omitted.
    pub(super) fn verify(
        &self,
        rows: &RowSet,
        text: &Text,
        access: ChunkAccess,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let (mut scratch, mut tokens) = (String::new(), Vec::new());
        self.filter_rows(rows, limits, |ordinal, ranks| {
            let bodies = self.bodies(ordinal, ranks, access)?;
            Ok(bodies.iter().map(|body| has_text(body, text, &mut scratch, &mut tokens)).collect())
        })
    }
}
