//! An index without a graph.

use super::VectorIndex;
use super::parts::VectorStorage;
use crate::error::VectorError;
use crate::format::{ByteRange, IndexKind};
use crate::full::Precision;
use crate::request::VectorIndexRequest;
use crate::search::{self, CodeTable, Search};
use crate::space::VectorSpace;
use bytes::Bytes;

/// An index that is searched by scanning all vectors.
#[derive(Debug)]
pub struct ExactIndex {
    pub(super) parts: VectorStorage,
}

impl VectorIndex for ExactIndex {
    fn space(&self) -> &VectorSpace {
        &self.parts.space
    }

    fn rows(&self) -> u32 {
        self.parts.rows
    }

    fn kind(&self) -> IndexKind {
        IndexKind::Exact
    }

    fn precision(&self) -> Precision {
        self.parts.precision
    }

    fn memory_bytes(&self) -> usize {
        self.parts.memory_bytes()
    }

    fn code_table(&self) -> Option<CodeTable<'_>> {
        self.parts.codes.as_ref().map(CodeTable)
    }

    fn search<'a>(&'a self, request: &VectorIndexRequest<'_>) -> Result<Box<dyn Search + 'a>, VectorError> {
        search::begin(self.parts.view(), None, request)
    }

    fn vector_range(&self, row: u32) -> Option<ByteRange> {
        self.parts.vector_range(row)
    }

    fn vector(&self, row: u32, fetched: Option<&Bytes>) -> Result<Vec<f32>, VectorError> {
        self.parts.vector(row, fetched)
    }

    fn into_storage(self: Box<Self>) -> VectorStorage {
        self.parts
    }
}
