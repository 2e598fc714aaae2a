//! Applies the conditions of stages to the matches of a leaf, before a collector sees them.

use super::LeafInput;
use super::computed::FieldReader;
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_format::Rows;
use siltstone_query::StagedCondition;
use siltstone_runtime::usage;
use siltstone_segment::{
    Batch, BatchVisitor, BodyExtractor, Column, ExtractedColumns, ScanRequest, SegmentError, StoredColumn,
};
use std::sync::Arc;

pub(super) fn scan(
    input: &LeafInput<'_>,
    request: &ScanRequest<'_>,
    visit: &mut BatchVisitor<'_>,
) -> Result<(), SegmentError> {
    let input = LeafInput { expr: request.expr, ..*input };
    let mut reader = FieldReader::new(&input);
    input.leaf.scan(&ScanRequest { expr: &request.expr.without_staged(), ..*request }, &mut |batch| {
        let mut matches = *batch.matches();
        for condition in request.expr.staged() {
            matches = match condition {
                StagedCondition::Computed(scalar) => reader.of(batch, &matches).select(scalar)?,
                StagedCondition::Rows(addresses) => rows_at(batch, &matches, addresses),
            };
            if matches.is_empty() {
                return Ok(usage::check().is_ok());
            }
        }
        visit(&NarrowedBatch { batch, matches })
    })
}

/// Returns the rows of `among` that have one of some sorted addresses.
pub(super) fn rows_at(batch: &dyn Batch, among: &Block, addresses: &[RowAddress]) -> Block {
    let rest = &addresses[addresses.partition_point(|address| address.chunk() < batch.chunk())..];
    let wanted = &rest[..rest.partition_point(|address| address.chunk() == batch.chunk())];
    among
        .iter()
        .take_while(|_| !wanted.is_empty())
        .filter(|row| wanted.binary_search(&batch.address(*row)).is_ok())
        .collect()
}

/// A batch with fewer matches.
struct NarrowedBatch<'a> {
    batch: &'a dyn Batch,
    matches: Block,
}

impl Batch for NarrowedBatch<'_> {
    fn matches(&self) -> &Block {
        &self.matches
    }

    fn chunk(&self) -> ChunkId {
        self.batch.chunk()
    }

    fn row_count(&self) -> usize {
        self.batch.row_count()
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
        self.batch.all_rows()
    }
}
