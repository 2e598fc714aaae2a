//! An index without a graph.

use super::VectorIndex;
use super::parts::VectorStorage;
use crate::error::VectorError;
use crate::format::IndexKind;
use crate::request::VectorIndexRequest;
use crate::search::{self, Search};

/// An index that is searched by scanning all vectors.
#[derive(Debug)]
pub struct ExactIndex {
    pub(super) parts: VectorStorage,
}

impl VectorIndex for ExactIndex {
    fn storage(&self) -> &VectorStorage {
        &self.parts
    }

    fn kind(&self) -> IndexKind {
        IndexKind::Exact
    }

    fn memory_bytes(&self) -> usize {
        self.parts.memory_bytes()
    }

    fn search<'a>(&'a self, request: &VectorIndexRequest<'_>) -> Result<Box<dyn Search + 'a>, VectorError> {
        search::begin(self.parts.view(), None, request)
    }

    fn into_storage(self: Box<Self>) -> VectorStorage {
        self.parts
    }
}
