//! Fetches data that a segment does not store: the timestamps and variables of rows, which are read from their packs when a query needs them.

use crate::error::FetchError;
use crate::field_column::{ChunkField, FieldColumn};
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

    /// Returns a body field for a chunk's rows, as computed by [`ChunkField::column`]. Fetchers that can read single slots need not load whole rows.
    fn field(&self, chunk: ChunkId, field: &ChunkField<'_>) -> Result<Arc<FieldColumn>, FetchError> {
        Ok(Arc::new(field.column(&*self.rows(chunk)?.rows)))
    }
}
