//! Cached readers for stored data: packs, segments, vector sets, vector indexes and live rows. Queries and
//! background jobs share them.

mod damage;
mod damaged_objects;
mod error;
mod evict;
mod inspect;
mod live;
mod live_codes;
mod memory;
mod namespace_routers;
mod pack_vectors;
mod packs;
mod parts;
mod pattern_vectors;
mod read_ahead;
mod segments;
mod vector_graphs;
mod vector_indexes;
mod vector_routers;
mod vector_sections;

pub use damage::DamagedIndexes;
pub use damaged_objects::{DamagedObjects, DamagedParts};
pub use error::ReadError;
pub use inspect::{NamespaceDamage, ObjectDamage, ReferencedObject};
pub use live::LiveRows;
pub use live_codes::LiveCodes;
pub use memory::MemoryCache;
pub use pack_vectors::{FieldVectors, field_vectors};
pub use packs::{ChunkVectors, CopiedChunk, PackCache, PackedChunk};
pub use parts::{PartReader, ReadSize};
pub use pattern_vectors::{VectorSet, VectorSetCache};
pub use segments::{PlanStateKey, SegmentCache};
pub use vector_graphs::GraphSlot;
pub use vector_indexes::{OpenedIndex, VectorIndexCache};

use crate::usage::{WorkContext, leave_worker};
use futures::FutureExt;
use std::pin::pin;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::task::unconstrained;

/// The cache is resized in steps of this many bytes.
pub(crate) const CACHE_STEP_BYTES: u64 = 1 << 20;

/// One reader per kind of stored data. Clones share the caches.
#[derive(Clone)]
pub struct Readers {
    pub live: Arc<LiveRows>,
    pub packs: Arc<PackCache>,
    pub segments: Arc<SegmentCache>,
    pub vector_sets: Arc<VectorSetCache>,
    pub indexes: Arc<VectorIndexCache>,
}

impl Readers {
    /// The damage that these readers have met.
    #[must_use]
    pub fn damaged(&self) -> &Arc<DamagedObjects> {
        &self.packs.reader.damaged
    }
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

/// Blocks until a read completes or the query is stopped. A read from memory does not [`leave_worker`].
pub fn wait<T>(runtime: &Handle, read: impl Future<Output = Result<T, ReadError>>) -> Result<T, ReadError> {
    let mut read = pin!(read);
    let attempt = {
        let _runtime = runtime.enter();
        unconstrained(read.as_mut()).now_or_never()
    };
    attempt.unwrap_or_else(|| {
        let query = WorkContext::current();
        leave_worker(|| {
            runtime.block_on(async {
                tokio::select! {
                    biased;
                    result = read => result,
                    reason = query.cancelled() => Err(reason.into()),
                }
            })
        })
    })
}
