//! A scan yields the matches of a leaf one chunk at a time. Their columns are loaded on request.

use super::TimeOrder;
use crate::column::Column;
use crate::error::SegmentError;
use crate::extract::{BodyExtractor, ExtractedColumns, cache_key, extract_rows};
use crate::scan::column_of_rows;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_format::Rows;
use siltstone_query::Expr;
use std::ops::Range;
use std::sync::Arc;

/// A column that every leaf provides.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum StoredColumn {
    /// The workload. An empty tag counts as absent.
    Deployment,
    /// The pod.
    Pod,
    /// The container.
    Container,
    /// The severity number, as text.
    Severity,
    /// The attribute of this name, ignoring the body.
    Attribute(String),
    /// The field of this name in the body, ignoring attributes.
    InBody(String),
    /// The hash of the body's pattern.
    Pattern,
    /// The length of the body in bytes with invalid UTF-8 replaced, as a number without text.
    LineLength,
}

/// One of several equal parts of a leaf's chunks, so that threads can share a large leaf.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeafPart {
    /// Below `count`.
    pub index: usize,
    /// The number of parts.
    pub count: usize,
}

impl LeafPart {
    /// The whole leaf.
    pub const WHOLE: Self = Self { index: 0, count: 1 };

    /// Returns this part's share of `len` items.
    pub(crate) const fn of(self, len: usize) -> Range<usize> {
        len * self.index / self.count..len * (self.index + 1) / self.count
    }
}

/// The parameters of a scan.
#[derive(Clone, Copy, Debug)]
pub struct ScanRequest<'a> {
    /// The filter.
    pub expr: &'a Expr,
    /// If set, chunks are visited by the first of their timestamps in this order. Otherwise they are visited
    /// by address.
    pub order: Option<TimeOrder>,
    /// The chunks to scan.
    pub part: LeafPart,
}

impl<'a> ScanRequest<'a> {
    /// Creates a request for all matches, in address order.
    #[must_use]
    pub const fn of(expr: &'a Expr) -> Self {
        Self { expr, order: None, part: LeafPart::WHOLE }
    }
}

/// Receives the batches of a scan, and returns whether to continue.
pub type BatchVisitor<'a> = dyn FnMut(&dyn Batch) -> Result<bool, SegmentError> + 'a;

/// The rows of one chunk or live slice, numbered from 0 without gaps. Columns are only valid for the matching
/// rows.
pub trait Batch {
    /// Returns the chunk.
    fn chunk(&self) -> ChunkId;

    /// Returns the number of rows, matching or not.
    fn row_count(&self) -> usize;

    /// Returns the matching rows. There is at least one.
    fn matches(&self) -> &Block;

    /// Returns the first and the last timestamp of all rows.
    fn time_bounds_ns(&self) -> (i64, i64);

    /// Returns the address of a row.
    fn address(&self, row: u16) -> RowAddress;

    /// Returns the timestamp of each row.
    fn timestamps(&self) -> Result<Arc<[i64]>, SegmentError>;

    /// Returns a column, which is valid for the matches.
    fn column(&self, column: &StoredColumn) -> Result<Arc<Column>, SegmentError>;

    /// Returns a column that is only valid for `rows`. It is cheaper than [`column`](Self::column) for a scan
    /// that skips most batches, because it reads this chunk instead of the postings of all chunks.
    fn column_of_chunk(&self, column: &StoredColumn, _rows: &Block) -> Result<Arc<Column>, SegmentError> {
        self.column(column)
    }

    /// Returns the columns that an extractor finds in the bodies. With `rows`, they are only valid for those,
    /// and the chunk counts as a read of lines.
    fn extract(
        &self,
        extractor: &dyn BodyExtractor,
        rows: Option<&Block>,
    ) -> Result<Arc<ExtractedColumns>, SegmentError>;

    /// Returns the bodies of some rows, in row order.
    fn bodies(&self, rows: &Block) -> Result<Vec<Vec<u8>>, SegmentError>;

    /// Returns all columns of all rows. This is the most expensive way to read a chunk.
    fn all_rows(&self) -> Result<Arc<Rows>, SegmentError>;
}

/// A batch whose rows are in memory.
pub(super) struct RowsBatch<'a> {
    pub(super) chunk: ChunkId,
    pub(super) rows: &'a Arc<Rows>,
    pub(super) matches: Block,
    pub(super) bounds_ns: (i64, i64),
    pub(super) offset_of: &'a dyn Fn(u16) -> u16,
}

impl Batch for RowsBatch<'_> {
    fn chunk(&self) -> ChunkId {
        self.chunk
    }

    fn row_count(&self) -> usize {
        self.rows.len()
    }

    fn matches(&self) -> &Block {
        &self.matches
    }

    fn time_bounds_ns(&self) -> (i64, i64) {
        self.bounds_ns
    }

    fn address(&self, row: u16) -> RowAddress {
        RowAddress::new(self.chunk, usize::from((self.offset_of)(row)))
    }

    fn timestamps(&self) -> Result<Arc<[i64]>, SegmentError> {
        Ok(self.rows.timestamps_ns.as_slice().into())
    }

    fn column(&self, column: &StoredColumn) -> Result<Arc<Column>, SegmentError> {
        let StoredColumn::InBody(name) = column else {
            return Ok(Arc::new(column_of_rows(self.rows, &self.matches, column)));
        };
        self.rows.cached(name, || {
            let column = column_of_rows(self.rows, &crate::column::first_rows(self.rows.len()), column);
            let bytes = column.memory_bytes();
            Ok((column, bytes))
        })
    }

    fn extract(
        &self,
        extractor: &dyn BodyExtractor,
        rows: Option<&Block>,
    ) -> Result<Arc<ExtractedColumns>, SegmentError> {
        self.rows.cached(&cache_key(extractor, rows), || {
            let columns = extract_rows(self.rows, extractor, rows);
            let bytes = columns.memory_bytes();
            Ok((columns, bytes))
        })
    }

    fn bodies(&self, rows: &Block) -> Result<Vec<Vec<u8>>, SegmentError> {
        let body = |row: u16| {
            let mut body = Vec::new();
            self.rows.body(usize::from(row), &mut body);
            body
        };
        Ok(rows.iter().map(body).collect())
    }

    fn all_rows(&self) -> Result<Arc<Rows>, SegmentError> {
        Ok(Arc::clone(self.rows))
    }
}
