//! Scans a segment: evaluates the filter for the requested chunks and yields their matches.

use super::Evaluator;
use super::columns::SegmentColumns;
use super::time::RowRestriction;
use crate::column::{Column, intersection};
use crate::error::SegmentError;
use crate::extract::{BodyExtractor, ExtractedColumns, cache_key};
use crate::fetch::ChunkAccess;
use crate::leaf::{Batch, BatchVisitor, ScanRequest, StoredColumn};
use crate::reader::ChunkSummary;
use crate::source::Derived;
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_format::Rows;
use std::sync::Arc;

/// An ordered scan usually ends early, so a filter that reads values is evaluated on a growing number of
/// chunks, starting with this many.
const FIRST_WINDOW_CHUNKS: usize = 8;
const WINDOW_FACTOR: usize = 4;

/// With at most this many chunks per window, the columns that the filter has read are still cached when the
/// matches are visited.
const WINDOW_CHUNKS_MAX: usize = 128;

impl Evaluator<'_> {
    /// Returns the ordinals of the chunks that a request covers, in its order.
    pub(crate) fn chunks_to_scan(&self, request: &ScanRequest<'_>) -> Vec<u32> {
        let (chunks, range) = (self.reader.chunks(), request.expr.time_bounds());
        let part = request.part.of(chunks.len());
        let is_wanted = |ordinal: &u32| {
            let chunk = &chunks[*ordinal as usize];
            part.contains(&(*ordinal as usize)) && range.overlaps((chunk.first_ns, chunk.last_ns))
        };
        match request.order {
            Some(order) => self.reader.chunks_by_time(order).iter().copied().filter(is_wanted).collect(),
            None => (0..chunks.len() as u32).filter(is_wanted).collect(),
        }
    }

    pub(crate) fn scan(
        &self,
        request: &ScanRequest<'_>,
        visit: &mut BatchVisitor<'_>,
    ) -> Result<(), SegmentError> {
        // Time is applied per chunk, which keeps whole patterns in the matches instead of expanding them to
        // rows.
        let (mut ordinals, (expr, range)) = (self.chunks_to_scan(request), request.expr.split_time());
        if ordinals.is_empty() && request.part.count > 1 {
            return Ok(());
        }
        let node = self.plan(&expr)?;
        // Conditions on body fields are applied per chunk too, so that one read serves them and the visitor.
        let (bodies, parts) = node.split_bodies();
        let columns = SegmentColumns::new(*self, ordinals.len());
        ordinals.retain(|ordinal| bodies.iter().all(|body| body.may_match(*ordinal)));
        let window_max = if node.reads_values() { WINDOW_CHUNKS_MAX } else { usize::MAX };
        let mut window =
            if request.order.is_some() && node.reads_values() { FIRST_WINDOW_CHUNKS } else { window_max };
        let (mut is_chosen, mut rest) = (Vec::new(), ordinals.as_slice());
        while node.rows > 0 && !rest.is_empty() {
            let (now, later) = rest.split_at(window.min(rest.len()));
            (rest, window) = (later, window.saturating_mul(WINDOW_FACTOR).min(window_max));
            let mut is_wanted = vec![false; self.reader.chunks().len()];
            now.iter().for_each(|ordinal| is_wanted[*ordinal as usize] = true);
            node.reset();
            let found = Evaluator { chunks: Some(&is_wanted), ..*self }
                .eval_and(parts.iter().copied(), RowRestriction::All)?;
            let is_all = found.patterns.len() == self.reader.patterns.len();
            for ordinal in now.iter().copied().filter(|_| !found.is_empty()) {
                let (chunk, all) =
                    (self.reader.chunks()[ordinal as usize], self.reader.layout.chunks.block(ordinal));
                let is_candidate =
                    is_all || bodies.is_empty() || self.is_wanted(ordinal, RowRestriction::Found(&found));
                let mut offsets = if is_candidate { all } else { Block::EMPTY };
                for body in &bodies {
                    if !offsets.is_empty() {
                        offsets = intersection(
                            &offsets,
                            &self.offsets_of(ordinal, &columns.matching_rows(body, ordinal)?),
                        );
                    }
                }
                if !is_all && !offsets.is_empty() {
                    let of_parts = self.block_of(&found, ordinal, &mut is_chosen)?;
                    offsets = of_parts.map_or(Block::EMPTY, |of_parts| intersection(&offsets, &of_parts));
                }
                if offsets.is_empty() {
                    continue;
                }
                let in_range = if range.covers((chunk.first_ns, chunk.last_ns)) {
                    all
                } else {
                    self.block_in(ordinal, &range)?
                };
                let mut matches = intersection(&offsets, &in_range);
                self.remove_deleted(ordinal, &mut matches);
                let matches = self.ranks_of(ordinal, &matches);
                if !matches.is_empty()
                    && !visit(&SegmentBatch { evaluator: *self, columns: &columns, ordinal, chunk, matches })?
                {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

struct SegmentBatch<'a, 's> {
    evaluator: Evaluator<'a>,
    columns: &'s SegmentColumns<'a>,
    ordinal: u32,
    chunk: ChunkSummary,
    matches: Block,
}

impl Batch for SegmentBatch<'_, '_> {
    fn chunk(&self) -> ChunkId {
        self.chunk.id
    }

    fn row_count(&self) -> usize {
        self.chunk.rows as usize
    }

    fn matches(&self) -> &Block {
        &self.matches
    }

    fn time_bounds_ns(&self) -> (i64, i64) {
        (self.chunk.first_ns, self.chunk.last_ns)
    }

    fn address(&self, row: u16) -> RowAddress {
        RowAddress::new(
            self.chunk.id,
            usize::from(self.evaluator.reader.layout.chunks.offset_of_rank(self.ordinal, usize::from(row))),
        )
    }

    fn timestamps(&self) -> Result<Arc<[i64]>, SegmentError> {
        self.evaluator.timestamps(self.ordinal)
    }

    fn column(&self, column: &StoredColumn) -> Result<Arc<Column>, SegmentError> {
        self.columns.get(column, self.ordinal, &self.matches)
    }

    fn column_of_chunk(&self, column: &StoredColumn, rows: &Block) -> Result<Arc<Column>, SegmentError> {
        match column {
            // These need the bodies.
            StoredColumn::InBody(_) | StoredColumn::Pattern | StoredColumn::LineLength => self.column(column),
            _ => self.columns.read(column, self.ordinal, rows),
        }
    }

    fn extract(
        &self,
        extractor: &dyn BodyExtractor,
        rows: Option<&Block>,
    ) -> Result<Arc<ExtractedColumns>, SegmentError> {
        let key = cache_key(extractor, rows);
        self.evaluator.reader.segment.file.cached(Derived::Extracted(self.ordinal, Arc::clone(&key)), || {
            let columns = self.columns.extract(extractor, self.ordinal, rows)?;
            let bytes = key.len() + columns.memory_bytes();
            Ok((columns, bytes))
        })
    }

    fn bodies(&self, rows: &Block) -> Result<Vec<Vec<u8>>, SegmentError> {
        self.evaluator.bodies(
            self.ordinal,
            &rows.iter().map(usize::from).collect::<Vec<_>>(),
            ChunkAccess::Lines,
        )
    }

    fn all_rows(&self) -> Result<Arc<Rows>, SegmentError> {
        Ok(self.evaluator.rows_of_chunk(self.ordinal)?.rows)
    }
}
