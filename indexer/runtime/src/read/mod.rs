//! Cached readers for stored data: packs, segments, vector sets, vector indexes and live rows. Queries and background jobs share them.

mod damage;
mod error;
mod live;
mod packs;
mod pattern_vectors;
mod read_ahead;
mod segments;
mod vector_indexes;

pub use damage::DamagedIndexes;
pub use error::ReadError;
pub use live::LiveRows;
pub use packs::{ChunkVectors, PackCache, PackedChunk};
pub use pattern_vectors::{VectorSet, VectorSetCache};
pub use segments::SegmentCache;
pub use vector_indexes::{OpenedIndex, VectorIndexCache};

use std::sync::Arc;

/// One reader per kind of stored data. Clones share the caches.
#[derive(Clone)]
pub struct Readers {
    pub live: Arc<LiveRows>,
    pub packs: Arc<PackCache>,
    pub segments: Arc<SegmentCache>,
    pub vector_sets: Arc<VectorSetCache>,
    pub indexes: Arc<VectorIndexCache>,
}

/// The current and maximum memory use of a cache.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemoryUsage {
    pub bytes: u64,
    pub bytes_max: u64,
}

impl MemoryUsage {
    #[must_use]
    pub const fn of(bytes: u64, bytes_max: u64) -> Self {
        Self { bytes, bytes_max }
    }
}
