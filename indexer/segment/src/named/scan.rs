//! Evaluates a filter on rows for which a named index has no segment, by projecting one chunk at a time.

use super::condition::{Condition, DividedFilter, Side};
use super::mapping::IndexMapping;
use crate::column::{Column, difference, union};
use crate::error::SegmentError;
use crate::extract::{BodyExtractor, ExtractedColumns};
use crate::leaf::{Batch, Leaf, ScanRequest, StoredColumn};
use crate::scan::scan_among;
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_format::Rows;
use siltstone_query::Expr;
use std::sync::Arc;

/// The matches of one chunk.
pub(super) struct ProjectedBatch<'a> {
    batch: &'a dyn Batch,
    matches: Block,
    pub(super) stored: Arc<Rows>,
    pub(super) projected: Rows,
}

impl IndexMapping {
    /// Visits the matches of each chunk that has any, until `visit` returns `false`. The request's own filter
    /// is ignored.
    pub(super) fn scan(
        &self,
        leaf: &dyn Leaf,
        filter: &DividedFilter,
        request: &ScanRequest<'_>,
        mut visit: impl FnMut(&ProjectedBatch<'_>) -> Result<bool, SegmentError>,
    ) -> Result<(), SegmentError> {
        let expr = Expr::And(vec![self.membership().clone(), filter.on(Side::Stored)]).simplify();
        leaf.scan(&ScanRequest { expr: &expr, ..*request }, &mut |batch| {
            let stored = batch.all_rows()?;
            let (projected, _) = self.project(&stored, batch.matches())?;
            let mut found = ProjectedBatch {
                batch,
                matches: scan_among(&projected, &filter.projected, batch.matches())?,
                stored,
                projected,
            };
            found.matches =
                filter.mixed.iter().try_fold(found.matches, |among, part| found.matching(part, &among))?;
            if found.matches.is_empty() { Ok(true) } else { visit(&found) }
        })
    }
}

impl ProjectedBatch<'_> {
    fn matching(&self, condition: &Condition, among: &Block) -> Result<Block, SegmentError> {
        match condition {
            Condition::On(side, expr) => scan_among(self.rows(*side), expr, among),
            Condition::And(parts) => parts.iter().try_fold(*among, |among, part| self.matching(part, &among)),
            Condition::Or(parts) => parts
                .iter()
                .try_fold(Block::EMPTY, |found, part| Ok(union(&found, &self.matching(part, among)?))),
            Condition::Not(part) => Ok(difference(among, &self.matching(part, among)?)),
        }
    }

    pub(super) fn rows(&self, side: Side) -> &Rows {
        if side == Side::Stored { &self.stored } else { &self.projected }
    }
}

impl Batch for ProjectedBatch<'_> {
    fn chunk(&self) -> ChunkId {
        self.batch.chunk()
    }

    fn row_count(&self) -> usize {
        self.batch.row_count()
    }

    fn matches(&self) -> &Block {
        &self.matches
    }

    fn time_bounds_ns(&self) -> (i64, i64) {
        self.batch.time_bounds_ns()
    }

    fn address(&self, row: u16) -> RowAddress {
        self.batch.address(row)
    }

    fn timestamps(&self) -> Result<Arc<[i64]>, SegmentError> {
        self.batch.timestamps()
    }

    fn column(&self, column: &StoredColumn) -> Result<Arc<Column>, SegmentError> {
        self.batch.column(column)
    }

    fn column_of_chunk(&self, column: &StoredColumn, rows: &Block) -> Result<Arc<Column>, SegmentError> {
        self.batch.column_of_chunk(column, rows)
    }

    fn extract(
        &self,
        extractor: &dyn BodyExtractor,
        rows: Option<&Block>,
    ) -> Result<Arc<ExtractedColumns>, SegmentError> {
        self.batch.extract(extractor, rows)
    }

    fn bodies(&self, rows: &Block) -> Result<Vec<Vec<u8>>, SegmentError> {
        self.batch.bodies(rows)
    }

    fn all_rows(&self) -> Result<Arc<Rows>, SegmentError> {
        Ok(Arc::clone(&self.stored))
    }
}
