//! Plans which sealed chunks are indexed for a vector field, and which existing indexes are merged in. Pure
//! functions.
//!
//! A new index absorbs those that are at most a few times its size. Each vector is therefore reindexed a
//! logarithmic number of times, and a namespace has few indexes. Fewer, larger indexes need less effort for
//! the same recall.

use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, SharedSort, VectorIndexId};
use siltstone_format::manifest::{
    NamespaceManifest, PackRecord, VectorFieldRecord, VectorIndexRecord, VectorIndexRole,
};
use siltstone_vector::clustered::ClusteredBuilder;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Vector indexing configuration.
#[derive(Clone, Copy, Debug)]
pub struct IndexConfig {
    /// The maximum number of vectors per index.
    pub vectors_max: u64,
    /// The memory of a build. It also keeps an index well below the object size limit.
    pub bytes_max: u64,
    /// An existing index is merged with new vectors if it is at most this many times their number.
    pub growth: u64,
    /// New chunks are indexed once their namespace has sealed none for this long, so that a bulk import is
    /// not indexed many times over.
    pub pause_ms: u64,
    /// They do not wait longer than this.
    pub wait_ms_max: u64,
}

impl IndexConfig {
    /// The number of vectors that a build has memory for.
    fn vectors_in_memory(&self, dimension: u16) -> u64 {
        (self.bytes_max / ClusteredBuilder::row_bytes(dimension.into()) as u64).max(1)
    }

    /// The number of vectors after which a build stops. Only a rebuilt index can exceed the memory.
    pub(super) fn built_vectors(&self, plan: &IndexPlan) -> u64 {
        let fitting = self.vectors_in_memory(plan.field.dimension);
        if plan.vectors <= fitting + CHUNK_ROWS_MAX as u64 { plan.vectors } else { fitting }
    }
}

impl Default for IndexConfig {
    fn default() -> Self {
        Self { vectors_max: 1 << 20, bytes_max: 1_600 << 20, growth: 2, pause_ms: 1_000, wait_ms_max: 15_000 }
    }
}

/// The inputs of one index.
#[derive(Clone, Debug)]
pub struct IndexPlan {
    /// The field.
    pub field: Arc<VectorFieldRecord>,
    /// The chunks and the pack of each.
    pub chunks: BTreeMap<ChunkId, Arc<PackRecord>>,
    /// Indexes that it replaces.
    pub replaced: Vec<Arc<VectorIndexRecord>>,
    /// An upper bound on the number of vectors.
    pub vectors: u64,
    /// Whether the new chunks alone fill an index.
    pub is_full: bool,
}

impl IndexPlan {
    /// Plans to rebuild an index that is corrupt or not clustered, from the same chunks.
    #[must_use]
    pub fn rebuilt(
        namespace: &NamespaceManifest,
        field: &Arc<VectorFieldRecord>,
        is_damaged: &dyn Fn(VectorIndexId) -> bool,
        is_assigned: bool,
    ) -> Option<Self> {
        // The member that found a corrupt index rebuilds it, because the assigned one may never read it.
        let index = namespace.vector_indexes_of(&field.name).find(|index| {
            let is_outdated = index.role != VectorIndexRole::CLUSTERED;
            is_damaged(index.id) || (is_assigned && is_outdated)
        })?;
        let chunks: BTreeSet<ChunkId> = index.chunks.iter().collect();
        let places = namespace
            .packs
            .values()
            .flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack.clone())));
        let chunks = places.filter(|(chunk, _)| chunks.contains(chunk)).collect();
        Some(Self {
            field: field.clone(),
            chunks,
            replaced: vec![index.clone()],
            vectors: index.vectors.into(),
            is_full: true,
        })
    }

    /// Plans the next index for a field. `is_barren` identifies chunks known to have no vectors for it. With
    /// `all`, everything is merged into one index.
    #[must_use]
    pub fn of(
        namespace: &NamespaceManifest,
        field: &Arc<VectorFieldRecord>,
        is_barren: &dyn Fn(ChunkId) -> bool,
        config: &IndexConfig,
        all: bool,
    ) -> Option<Self> {
        let vectors_max = config.vectors_max.min(config.vectors_in_memory(field.dimension));
        let mut indexes: Vec<_> = namespace.vector_indexes_of(&field.name).collect();
        if !all
            && indexes.iter().map(|index| index.chunks.len() as u64).sum::<u64>()
                == namespace.totals.chunks_sealed
        {
            return None;
        }
        let covered: BTreeSet<ChunkId> = indexes.iter().flat_map(|index| index.chunks.iter()).collect();
        let mut places = BTreeMap::new();
        let mut chunks = BTreeMap::new();
        let mut rows = 0;
        for pack in namespace.packs.values() {
            for chunk in pack.chunks.iter() {
                if covered.contains(&chunk.chunk) {
                    places.insert(chunk.chunk, pack);
                } else if chunk.rows > 0 && rows < vectors_max && !is_barren(chunk.chunk) {
                    chunks.insert(chunk.chunk, pack.clone());
                    rows += u64::from(chunk.rows);
                }
            }
        }
        let is_full = rows >= vectors_max;
        if rows == 0 && !(all && indexes.len() > 1) {
            return None;
        }
        indexes.shared_sort_by_key(|index| (index.vectors, index.id));
        let mut replaced = Vec::new();
        for index in indexes {
            let vectors = u64::from(index.vectors);
            if rows + vectors > vectors_max || !(all || vectors <= rows.saturating_mul(config.growth)) {
                break;
            }
            rows += vectors;
            // An indexed chunk is sealed and stays sealed.
            chunks.extend(
                index.chunks.iter().filter_map(|chunk| Some((chunk, (*places.get(&chunk)?).clone()))),
            );
            replaced.push(index.clone());
        }
        // Replacing one index with itself gains nothing.
        let is_gain = replaced.len() > 1 || chunks.keys().any(|chunk| !covered.contains(chunk));
        is_gain.then(|| Self { field: field.clone(), chunks, replaced, vectors: rows, is_full })
    }
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;
