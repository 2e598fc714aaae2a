//! Plans which sealed chunks are indexed for a vector field, and which existing indexes are merged in. Pure functions.
//!
//! A new index absorbs those that are at most a few times its size. Each vector is therefore reindexed a logarithmic number of times, and a
//! namespace has few indexes. Fewer, larger graphs have better recall.

use siltstone_core::{ChunkId, VectorIndexId};
use siltstone_format::manifest::{NamespaceManifest, PackRecord, VectorFieldRecord, VectorIndexRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Vector indexing configuration.
#[derive(Clone, Copy, Debug)]
pub struct IndexConfig {
    /// The minimum number of unindexed rows for an index. Below this, a scan is as fast as a graph.
    pub rows_min: u64,
    /// The maximum number of vectors per index.
    pub vectors_max: u64,
    /// The maximum bytes of vectors per index. This bounds the builder's memory and is well below the object size limit.
    pub bytes_max: u64,
    /// An existing index is merged with new vectors if it is at most this many times their number.
    pub growth: u64,
}

impl Default for IndexConfig {
    fn default() -> Self {
        Self { rows_min: siltstone_vector::GRAPH_ROWS_MIN as u64, vectors_max: 1 << 20, bytes_max: 2 << 30, growth: 2 }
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
}

impl IndexPlan {
    /// Plans to rebuild a corrupt index from the same chunks, which reproduces its original bytes.
    #[must_use]
    pub fn rebuilt(namespace: &NamespaceManifest, field: &Arc<VectorFieldRecord>, is_damaged: &dyn Fn(VectorIndexId) -> bool) -> Option<Self> {
        let index = namespace.vector_indexes.values().find(|index| index.field == field.name && is_damaged(index.id))?;
        let chunks: BTreeSet<ChunkId> = index.chunks.iter().collect();
        let places = namespace.packs.values().flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack.clone())));
        let chunks = places.filter(|(chunk, _)| chunks.contains(chunk)).collect();
        Some(Self { field: field.clone(), chunks, replaced: vec![index.clone()] })
    }

    /// Plans the next index for a field. `is_barren` identifies chunks known to have no vectors for it. With `all`, everything is merged into one
    /// index.
    #[must_use]
    pub fn of(
        namespace: &NamespaceManifest,
        field: &Arc<VectorFieldRecord>,
        is_barren: &dyn Fn(ChunkId) -> bool,
        config: &IndexConfig,
        all: bool,
    ) -> Option<Self> {
        let vectors_max = config.vectors_max.min(config.bytes_max / (u64::from(field.dimension).max(1) * size_of::<f32>() as u64));
        let mut indexes: Vec<_> = namespace.vector_indexes.values().filter(|index| index.field == field.name).collect();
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
        if rows < config.rows_min && !(all && rows > 0) && !(all && indexes.len() > 1) {
            return None;
        }
        indexes.sort_by_key(|index| (index.vectors, index.id));
        let mut replaced = Vec::new();
        for index in indexes {
            let vectors = u64::from(index.vectors);
            if rows + vectors > vectors_max || !(all || vectors <= rows.saturating_mul(config.growth)) {
                break;
            }
            rows += vectors;
            // An indexed chunk is sealed and stays sealed.
            chunks.extend(index.chunks.iter().filter_map(|chunk| Some((chunk, (*places.get(&chunk)?).clone()))));
            replaced.push(index.clone());
        }
        // Replacing one index with itself gains nothing.
        let is_gain = replaced.len() > 1 || chunks.keys().any(|chunk| !covered.contains(chunk));
        is_gain.then(|| Self { field: field.clone(), chunks, replaced })
    }
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;
