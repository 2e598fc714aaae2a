//! One namespace: its chunks, packs, segments, producers and totals.

use super::{
    ChunkRecord, ChunkState, DeletedRows, IndexCoverage, Map, PackChunk, PackRecord, ProducerKey,
    ProducerState, RowChanges, SegmentRecord, SmallMap, VectorFieldRecord, VectorIndexRecord,
    VectorSetRecord,
};
use serde::{Deserialize, Serialize};
use siltstone_core::{ChunkId, NamespaceId, PackId, SegmentId, VectorIndexId, VectorSetId};
use std::sync::Arc;

/// Maximum length of a namespace name in bytes.
pub const NAMESPACE_NAME_LEN_MAX: usize = 253;

/// All records of one namespace (NS-1). Cheap to clone, because the maps are persistent.
#[derive(Clone, PartialEq, Debug)]
pub struct NamespaceManifest {
    /// Its id. Never reused, even if a namespace with the same name is recreated.
    pub id: NamespaceId,
    /// Its name, prefixed with the source cluster and '/' if there is one.
    pub name: Arc<str>,
    /// State time of its creation.
    pub created_at_ms: i64,
    /// Chunks that are open, or closed and not yet sealed.
    pub chunks: Map<ChunkId, Arc<ChunkRecord>>,
    /// Packs, with the sealed chunks.
    pub packs: SmallMap<PackId, Arc<PackRecord>>,
    /// Segments.
    pub segments: SmallMap<SegmentId, Arc<SegmentRecord>>,
    /// The segments of named indexes, by the segment that they belong to.
    pub index_coverage: Map<SegmentId, Arc<IndexCoverage>>,
    /// Sets of pattern vectors.
    pub vectors: SmallMap<VectorSetId, Arc<VectorSetRecord>>,
    /// Entry vector fields, by name.
    pub vector_fields: Map<Arc<str>, Arc<VectorFieldRecord>>,
    /// Indexes over those vectors.
    pub vector_indexes: Map<VectorIndexId, Arc<VectorIndexRecord>>,
    /// Deduplication state of keyed producers.
    pub producers: Map<ProducerKey, ProducerState>,
    /// Rows of its chunks that are deleted and not yet purged.
    pub deleted: DeletedRows,
    /// The state that orders updates, deletes and purges.
    pub row_changes: RowChanges,
    /// Totals over the above, including deleted rows.
    pub totals: ManifestTotals,
}

impl NamespaceManifest {
    /// An empty namespace.
    #[must_use]
    pub fn new(id: NamespaceId, name: Arc<str>, created_at_ms: i64) -> Self {
        Self {
            id,
            name,
            created_at_ms,
            chunks: Map::new_sync(),
            packs: SmallMap::default(),
            segments: SmallMap::default(),
            index_coverage: Map::new_sync(),
            vectors: SmallMap::default(),
            vector_fields: Map::new_sync(),
            vector_indexes: Map::new_sync(),
            producers: Map::new_sync(),
            deleted: DeletedRows::default(),
            row_changes: RowChanges::default(),
            totals: ManifestTotals::default(),
        }
    }

    /// The number of rows that queries can find.
    #[must_use]
    pub const fn visible_rows(&self) -> u64 {
        self.totals.rows.saturating_sub(self.deleted.rows())
    }

    /// An upper bound on the visible rows that are older than a timestamp: those of every chunk that has one.
    #[must_use]
    pub fn rows_before_max(&self, before_ns: i64) -> u64 {
        let unsealed = self.chunks.iter().map(|(&id, chunk)| chunk.sealed(id));
        let chunks = unsealed.chain(self.sealed_chunks().map(|(_, chunk)| chunk));
        let rows =
            chunks.filter(|chunk| chunk.timestamp_min_ns < before_ns).map(|chunk| u64::from(chunk.rows));
        rows.sum::<u64>().min(self.visible_rows())
    }

    /// Chunks that can be sealed now.
    pub fn closed_chunks(&self) -> impl Iterator<Item = (ChunkId, &Arc<ChunkRecord>)> {
        self.chunks
            .iter()
            .filter(|(_, chunk)| chunk.state == ChunkState::Closed)
            .map(|(&id, chunk)| (id, chunk))
    }

    /// Chunks that accept rows.
    pub fn open_chunks(&self) -> impl Iterator<Item = (ChunkId, &Arc<ChunkRecord>)> {
        self.chunks
            .iter()
            .filter(|(_, chunk)| chunk.state == ChunkState::Open)
            .map(|(&id, chunk)| (id, chunk))
    }

    /// Sealed chunks, pack by pack.
    pub fn sealed_chunks(&self) -> impl Iterator<Item = (PackId, PackChunk)> + '_ {
        self.packs.iter().flat_map(|(&id, pack)| pack.chunks.iter().map(move |chunk| (id, chunk)))
    }

    /// The bytes that the namespace occupies in the object store.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        let totals = &self.totals;
        totals.pack_bytes
            + totals.segment_bytes
            + totals.slice_bytes
            + totals.vector_bytes
            + self.vector_index_bytes()
            + self.named_index_bytes()
    }

    /// The bytes of the segments of named indexes.
    #[must_use]
    pub fn named_index_bytes(&self) -> u64 {
        self.index_segments().map(|built| u64::from(built.segment.range.len)).sum()
    }

    /// The bytes of its vector indexes, including their row addresses.
    #[must_use]
    pub fn vector_index_bytes(&self) -> u64 {
        self.vector_indexes.values().map(|index| index.bytes()).sum()
    }

    /// Recomputes the totals from the records. The result must equal `totals`.
    #[must_use]
    pub fn count_totals(&self) -> ManifestTotals {
        let mut totals = ManifestTotals::default();
        self.chunks.values().for_each(|chunk| totals.add_chunk(chunk));
        self.packs.values().for_each(|pack| totals.add_pack(pack));
        self.segments.values().for_each(|segment| totals.add_segment(segment));
        self.vectors.values().for_each(|set| totals.add_vectors(set));
        totals
    }
}

/// Totals for one namespace or for all. Arithmetic wraps, so subtraction exactly undoes addition for any
/// values that a command supplied.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ManifestTotals {
    /// Accepted rows, in batches and packs.
    pub rows: u64,
    /// Bytes of their bodies.
    pub body_bytes: u64,
    /// Chunks that accept rows.
    pub chunks_open: u64,
    /// Chunks waiting to be sealed.
    pub chunks_closed: u64,
    /// Chunks in packs.
    pub chunks_sealed: u64,
    /// Slices in batches that are still referenced.
    pub slices: u64,
    /// Bytes of those slices in their batches.
    pub slice_bytes: u64,
    /// Packs.
    pub packs: u64,
    /// Bytes of packs.
    pub pack_bytes: u64,
    /// Segments.
    pub segments: u64,
    /// Bytes of segments.
    pub segment_bytes: u64,
    /// Sets of pattern vectors.
    pub vector_sets: u64,
    /// Pattern vectors in them.
    pub vectors: u64,
    /// Bytes of the sets.
    pub vector_bytes: u64,
}

macro_rules! change {
    ($name:ident, $op:ident, $doc:literal) => {
        #[doc = $doc]
        pub fn $name(&mut self, other: &Self) {
            self.rows = self.rows.$op(other.rows);
            self.body_bytes = self.body_bytes.$op(other.body_bytes);
            self.chunks_open = self.chunks_open.$op(other.chunks_open);
            self.chunks_closed = self.chunks_closed.$op(other.chunks_closed);
            self.chunks_sealed = self.chunks_sealed.$op(other.chunks_sealed);
            self.slices = self.slices.$op(other.slices);
            self.slice_bytes = self.slice_bytes.$op(other.slice_bytes);
            self.packs = self.packs.$op(other.packs);
            self.pack_bytes = self.pack_bytes.$op(other.pack_bytes);
            self.segments = self.segments.$op(other.segments);
            self.segment_bytes = self.segment_bytes.$op(other.segment_bytes);
            self.vector_sets = self.vector_sets.$op(other.vector_sets);
            self.vectors = self.vectors.$op(other.vectors);
            self.vector_bytes = self.vector_bytes.$op(other.vector_bytes);
        }
    };
}

impl ManifestTotals {
    change!(add, wrapping_add, "Adds other totals.");
    change!(subtract, wrapping_sub, "Subtracts other totals.");

    /// Adds a chunk that is not sealed.
    pub fn add_chunk(&mut self, chunk: &ChunkRecord) {
        self.add(&Self::of_chunk(chunk));
    }

    /// The totals of an unsealed chunk.
    #[must_use]
    pub fn of_chunk(chunk: &ChunkRecord) -> Self {
        let open = u64::from(chunk.state == ChunkState::Open);
        Self {
            rows: u64::from(chunk.rows),
            body_bytes: chunk.body_bytes,
            chunks_open: open,
            chunks_closed: 1 - open,
            slices: chunk.slices.len() as u64,
            slice_bytes: chunk.slices.iter().map(|slice| u64::from(slice.range.len)).sum(),
            ..Self::default()
        }
    }

    /// Adds a pack and its chunks.
    pub fn add_pack(&mut self, pack: &PackRecord) {
        self.add(&Self::of_pack(pack));
    }

    /// The totals of a pack and its chunks.
    #[must_use]
    pub fn of_pack(pack: &PackRecord) -> Self {
        let mut totals = Self { packs: 1, pack_bytes: u64::from(pack.range.len), ..Self::default() };
        for chunk in pack.chunks.iter() {
            totals.chunks_sealed += 1;
            totals.rows += u64::from(chunk.rows);
            totals.body_bytes = totals.body_bytes.wrapping_add(chunk.body_bytes);
        }
        totals
    }

    /// Adds a segment.
    pub fn add_segment(&mut self, segment: &SegmentRecord) {
        self.add(&Self::of_segment(segment));
    }

    /// The totals of a segment.
    #[must_use]
    pub fn of_segment(segment: &SegmentRecord) -> Self {
        Self { segments: 1, segment_bytes: u64::from(segment.range.len), ..Self::default() }
    }

    /// Adds a set of pattern vectors.
    pub fn add_vectors(&mut self, set: &VectorSetRecord) {
        self.add(&Self::of_vectors(set));
    }

    /// The totals of a set of pattern vectors.
    #[must_use]
    pub fn of_vectors(set: &VectorSetRecord) -> Self {
        Self {
            vector_sets: 1,
            vectors: u64::from(set.patterns),
            vector_bytes: u64::from(set.range.len),
            ..Self::default()
        }
    }
}

/// Whether `name` is a valid namespace name: 1 to 253 bytes of a Kubernetes-like name (lower-case ASCII
/// letters, digits, '-', '.' and '_', alphanumeric at both ends), optionally prefixed with one source cluster
/// of the same form and '/'.
#[must_use]
pub fn is_namespace_name(name: &str) -> bool {
    let part_is_right = |part: &str| {
        let bytes = part.as_bytes();
        let is_edge = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        bytes.first().is_some_and(is_edge)
            && bytes.last().is_some_and(is_edge)
            && bytes.iter().all(|byte| is_edge(byte) || b"-._".contains(byte))
    };
    let (cluster, name_within) = match name.split_once('/') {
        Some((cluster, rest)) => (Some(cluster), rest),
        None => (None, name),
    };
    name.len() <= NAMESPACE_NAME_LEN_MAX && cluster.is_none_or(part_is_right) && part_is_right(name_within)
}
