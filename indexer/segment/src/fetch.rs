//! Fetches data that a segment does not store: the timestamps and variables of rows, which are read from their packs when a query needs them.

use crate::error::FetchError;
use crate::field_column::{ChunkField, ExtractedColumns};
use siltstone_core::ChunkId;
use siltstone_format::Rows;
use std::sync::Arc;

/// Rows of one chunk.
#[derive(Clone, Debug)]
pub struct ChunkRows {
    /// The columns.
    pub rows: Arc<Rows>,
    /// The offset of each row within the chunk, strictly ascending.
    pub offsets: Arc<[u16]>,
}

impl ChunkRows {
    /// Returns the bodies of some rows, omitting those that do not exist.
    #[must_use]
    pub fn bodies(&self, rows: &[usize]) -> Vec<Vec<u8>> {
        let body = |row: &usize| {
            let mut body = Vec::new();
            self.rows.body(*row, &mut body);
            body
        };
        rows.iter().filter(|row| **row < self.rows.len()).map(body).collect()
    }
}

/// Provides the columns of chunks. Called concurrently from query threads; an implementation may block and should cache.
///
/// Implementations must guarantee that:
/// - the rows of a chunk are exactly those that the segment was built from (RA-1), with the same count, offsets and order;
/// - the same call returns the same result for the lifetime of the view.
pub trait ChunkFetcher: Send + Sync {
    /// Returns the timestamps of a chunk's rows in offset order, in nanoseconds since the Unix epoch.
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError>;

    /// Returns all rows of a chunk.
    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError>;

    /// Returns the bodies of some rows of a chunk. Fetchers that can decode single rows need not load all of them.
    fn bodies(&self, chunk: ChunkId, rows: &[usize]) -> Result<Vec<Vec<u8>>, FetchError> {
        Ok(self.rows(chunk)?.bodies(rows))
    }

    /// Returns the columns that an earlier call of [`field`](Self::field) built under this name, if they are still cached.
    fn cached_field(&self, _chunk: ChunkId, _name: &Arc<str>) -> Option<Arc<ExtractedColumns>> {
        None
    }

    /// Returns the result of [`ChunkField::columns`] for a chunk. Fetchers that can read single slots need not load whole rows.
    fn field(&self, chunk: ChunkId, field: &ChunkField<'_>) -> Result<Arc<ExtractedColumns>, FetchError> {
        Ok(Arc::new(field.columns(&*self.rows(chunk)?.rows)))
    }
}
