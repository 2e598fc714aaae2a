//! Plans which sealed chunks are indexed for a vector field, and which existing indexes are merged in. Pure
//! functions.
//!
//! A new index absorbs those that are at most a few times its size. Each vector is therefore reindexed a
//! logarithmic number of times, and a namespace has few indexes. Fewer, larger indexes need less effort for
//! the same recall.

use siltstone_core::{ChunkId, SharedSort, VectorIndexId};
use siltstone_format::manifest::{
    Manifest, NamespaceManifest, PackRecord, StorageVersion, VectorFieldRecord, VectorIndexRecord,
    VectorIndexRole, VectorLayout, VectorVariant,
};
use siltstone_vector::IndexLayout;
use siltstone_vector::clustered::ClusteredBuilder;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Vector indexing configuration.
#[derive(Clone, Copy, Debug)]
pub struct IndexConfig {
    /// The minimum number of unindexed rows for an index over rows. Below this, a scan is as fast as a graph.
    pub rows_min: u64,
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
    pub(super) fn vectors_in_memory(&self, dimension: u16, is_clustered: bool) -> u64 {
        (self.bytes_max / building_bytes(dimension, is_clustered)).max(1)
    }
}

/// The memory of a build for each vector.
pub(super) fn building_bytes(dimension: u16, is_clustered: bool) -> u64 {
    let dimension = usize::from(dimension);
    // An index over rows holds codes and full vectors, and a serialized copy of both.
    (if is_clustered { ClusteredBuilder::row_bytes(dimension) } else { 10 * dimension + 1_024 }) as u64
}

impl Default for IndexConfig {
    fn default() -> Self {
        Self {
            rows_min: siltstone_vector::GRAPH_ROWS_MIN as u64,
            vectors_max: 1 << 20,
            bytes_max: 1_600 << 20,
            growth: 2,
            pause_ms: 1_000,
            wait_ms_max: 15_000,
        }
    }
}

/// A field, and what its indexes are built for.
#[derive(Clone, Debug)]
pub struct IndexTarget {
    /// The field.
    pub field: Arc<VectorFieldRecord>,
    /// The role of new indexes.
    pub role: VectorIndexRole,
    /// Their layout.
    pub layout: IndexLayout,
}

impl IndexTarget {
    /// Returns the fields of the default index, whose layout is `configured`, and then the declared variants.
    #[must_use]
    pub fn all(manifest: &Manifest, namespace: &NamespaceManifest, configured: IndexLayout) -> Vec<Self> {
        let (role, layout) = match configured {
            IndexLayout::Usearch if manifest.storage_version() < StorageVersion::V2 => {
                (VectorIndexRole::Unlabelled, configured)
            }
            _ if manifest.storage_version() < StorageVersion::V2 => {
                (VectorIndexRole::Unlabelled, IndexLayout::Graph)
            }
            IndexLayout::Clustered => (VectorIndexRole::Default(VectorLayout::Clustered), configured),
            IndexLayout::Graph => (VectorIndexRole::Default(VectorLayout::Graph), configured),
            IndexLayout::Usearch => (VectorIndexRole::Default(VectorLayout::Usearch), configured),
        };
        let declared =
            namespace.declared_variants(&manifest.indexes).into_iter().filter_map(|(field, variant)| {
                let will_be_shared = role.variant() == Some(variant)
                    && namespace.vector_indexes_of(field, None).next().is_none();
                Some(Self::declared(namespace.vector_fields.get(field).filter(|_| !will_be_shared)?, variant))
            });
        namespace
            .vector_fields
            .values()
            .map(|field| Self { field: field.clone(), role, layout })
            .chain(declared)
            .collect()
    }

    fn declared(field: &Arc<VectorFieldRecord>, variant: VectorVariant) -> Self {
        let layout = match variant.layout() {
            VectorLayout::Clustered => IndexLayout::Clustered,
            VectorLayout::Graph => IndexLayout::Graph,
            VectorLayout::Usearch => IndexLayout::Usearch,
        };
        Self { field: field.clone(), role: VectorIndexRole::Declared(variant), layout }
    }

    pub(super) fn is_clustered(&self) -> bool {
        self.layout == IndexLayout::Clustered
    }

    fn indexes<'a>(
        &'a self,
        namespace: &'a NamespaceManifest,
    ) -> impl Iterator<Item = &'a Arc<VectorIndexRecord>> {
        namespace.vector_indexes_of(&self.field.name, self.role.declared())
    }
}

/// The inputs of one index.
#[derive(Clone, Debug)]
pub struct IndexPlan {
    /// What it is built for.
    pub target: IndexTarget,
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
    /// Plans to rebuild an index that is corrupt or has another layout, from the same chunks.
    #[must_use]
    pub fn rebuilt(
        namespace: &NamespaceManifest,
        target: &IndexTarget,
        is_damaged: &dyn Fn(VectorIndexId) -> bool,
    ) -> Option<Self> {
        let index = target.indexes(namespace).find(|index| is_damaged(index.id))?;
        let chunks: BTreeSet<ChunkId> = index.chunks.iter().collect();
        let places = namespace
            .packs
            .values()
            .flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack.clone())));
        let chunks = places.filter(|(chunk, _)| chunks.contains(chunk)).collect();
        Some(Self {
            target: target.clone(),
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
        target: &IndexTarget,
        is_barren: &dyn Fn(ChunkId) -> bool,
        config: &IndexConfig,
        all: bool,
    ) -> Option<Self> {
        let vectors_max =
            config.vectors_max.min(config.vectors_in_memory(target.field.dimension, target.is_clustered()));
        let mut indexes: Vec<_> = target.indexes(namespace).collect();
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
        // The queue of a named index must become empty.
        let is_eager = target.is_clustered() || target.role.declared().is_some();
        let (rows_min, is_full) =
            (if is_eager || all { 1 } else { config.rows_min.min(vectors_max) }, rows >= vectors_max);
        if rows < rows_min && !(all && indexes.len() > 1) {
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
        is_gain.then(|| Self { target: target.clone(), chunks, replaced, vectors: rows, is_full })
    }
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;
