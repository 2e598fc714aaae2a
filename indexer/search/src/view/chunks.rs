//! The sealed chunks of one namespace, from which segments fetch the columns that they do not hold.

use super::NamespaceView;
use bytes::Bytes;
use rustc_hash::FxHashMap;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::manifest::{Manifest, NamespaceManifest, PackRecord, VectorIndexRecord};
use siltstone_format::pack::StoredChunk;
use siltstone_format::{EntryRef, Rows, RowsBuilder, RowsError};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::read::{ChunkVectors, PackCache, PackedChunk, ReadSize, wait};
use siltstone_runtime::read::{OpenedIndex, VectorIndexCache};
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_segment::{ChunkAccess, ChunkFetcher, ChunkRows, FetchError, ScanSlice};
use siltstone_vector::ByteRange;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The sealed chunks of a namespace at one version. Reads block and must run on query threads.
pub(super) struct SealedChunks {
    packs: Arc<PackCache>,
    indexes: Arc<VectorIndexCache>,
    manifest: Manifest,
    namespace: Arc<NamespaceManifest>,
    runtime: tokio::runtime::Handle,
    /// Built on first use, because many queries need only segments.
    places: OnceLock<FxHashMap<ChunkId, Arc<PackRecord>>>,
}

impl SealedChunks {
    pub(super) fn new(packs: Arc<PackCache>, indexes: Arc<VectorIndexCache>, manifest: Manifest, namespace: Arc<NamespaceManifest>) -> Self {
        Self { packs, indexes, manifest, namespace, runtime: tokio::runtime::Handle::current(), places: OnceLock::new() }
    }

    pub(super) fn namespace(&self) -> NamespaceId {
        self.namespace.id
    }

    fn place_of(&self, chunk: ChunkId) -> Result<PackedChunk<'_>, ReadError> {
        let places = self.places.get_or_init(|| {
            self.namespace.packs.values().flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack.clone()))).collect()
        });
        let pack = places.get(&chunk).ok_or(ReadError::NoChunk { chunk })?;
        Ok(PackedChunk { namespace: self.namespace.id, pack, chunk })
    }

    /// Locates a chunk that the current query scans, and counts its rows against the query's limit.
    fn place_to_scan(&self, chunk: ChunkId) -> Result<PackedChunk<'_>, ReadError> {
        let at = self.place_of(chunk)?;
        WorkContext::current().read_rows(at.pack.chunks.get(chunk).map_or(0, |packed| packed.rows.into()))?;
        Ok(at)
    }

    /// Starts reading the newest packs into the disk cache.
    pub(super) fn read_ahead(&self) {
        self.packs.read_ahead(&self.manifest, &self.namespace);
    }

    /// Starts reading a chunk into the disk cache.
    pub(super) async fn prefetch(&self, chunk: ChunkId) -> Result<(), ReadError> {
        self.packs.prefetch(&self.manifest, self.place_of(chunk)?).await
    }

    /// Reads a chunk into the memory cache.
    pub(super) async fn load(&self, chunk: ChunkId, size: ReadSize) -> Result<Arc<StoredChunk>, ReadError> {
        self.packs.chunk(&self.manifest, self.place_of(chunk)?, size).await
    }

    /// Returns a chunk for reading some of its rows. One that is read from start to end is not cached.
    pub(super) fn for_rows(&self, chunk: ChunkId, is_scan: bool) -> Result<Arc<StoredChunk>, ReadError> {
        match is_scan {
            true => wait(&self.runtime, self.packs.scan_chunk(&self.manifest, self.place_of(chunk)?)),
            false => wait(&self.runtime, self.load(chunk, ReadSize::Blocks)),
        }
    }

    /// All rows of a chunk.
    pub(super) fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, ReadError> {
        let at = self.place_of(chunk)?;
        self.runtime.block_on(self.packs.chunk_rows(&self.manifest, at))
    }

    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, ReadError> {
        usage::check()?;
        let at = self.place_of(chunk)?;
        self.runtime.block_on(self.packs.chunk_timestamps(&self.manifest, at))
    }

    /// Whether a chunk is among them.
    pub(super) fn has(&self, chunk: ChunkId) -> bool {
        self.place_of(chunk).is_ok()
    }

    /// The vectors of a chunk, and the offsets of its rows.
    pub(super) fn vectors(&self, chunk: ChunkId) -> Result<(ChunkVectors, Arc<[u16]>), ReadError> {
        usage::check()?;
        let at = self.place_of(chunk)?;
        self.runtime.block_on(async {
            let vectors = self.packs.chunk_vectors(&self.manifest, at).await?;
            Ok((vectors, self.packs.chunk_offsets(&self.manifest, at).await?))
        })
    }

    /// Opens a vector index.
    pub(super) fn vector_index(&self, record: &VectorIndexRecord) -> Result<Arc<OpenedIndex>, ReadError> {
        self.runtime.block_on(self.indexes.open(&self.manifest, record))
    }

    /// Returns the degradation message if the error means that the index is damaged, and the error otherwise.
    pub(super) fn give_up_index(&self, record: &VectorIndexRecord, error: ReadError) -> Result<String, ReadError> {
        self.indexes.give_up(record, error)
    }

    /// Fetches a range of an opened index.
    pub(super) fn fetch_of_index(&self, opened: &OpenedIndex, range: &ByteRange) -> Result<Bytes, ReadError> {
        usage::check()?;
        self.runtime.block_on(self.indexes.fetch(opened, range))
    }

    /// Returns a chunk's rows as scannable slices, one per contiguous run of offsets.
    pub(super) fn scan_slices(&self, chunk: ChunkId) -> Result<Vec<ScanSlice>, ReadError> {
        self.scan_slices_from(chunk, 0)
    }

    /// Like `scan_slices`, for the rows from `first_offset` on.
    pub(super) fn scan_slices_from(&self, chunk: ChunkId, first_offset: u16) -> Result<Vec<ScanSlice>, ReadError> {
        let ChunkRows { rows, offsets } = self.rows(chunk)?;
        let mut slices = Vec::new();
        let mut start = offsets.partition_point(|offset| *offset < first_offset);
        while start < offsets.len() {
            let end = (start + 1..offsets.len()).find(|at| offsets[*at] != offsets[at - 1] + 1).unwrap_or(offsets.len());
            let rows = match end - start == rows.len() {
                true => rows.clone(),
                false => Arc::new(part_of(&rows, start..end).map_err(|source| ReadError::Cut { chunk, source })?),
            };
            slices.push(ScanSlice { chunk, first_offset: offsets[start], rows });
            start = end;
        }
        Ok(slices)
    }
}

impl NamespaceView {
    /// Starts fetching a sealed chunk whose rows will be read. Errors are ignored, because the actual read reports them.
    pub(crate) fn prefetch(&self, chunk: ChunkId) {
        let chunks = self.chunks().clone();
        if chunks.place_of(chunk).is_ok_and(|at| chunks.packs.is_worth_prefetching(at)) {
            let prefetch = async move { chunks.prefetch(chunk).await };
            self.chunks().runtime.spawn(WorkContext::current().detached().scope(prefetch));
        }
    }
}

impl ChunkFetcher for SealedChunks {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        Ok(self.timestamps(chunk)?)
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        Ok(self.place_to_scan(chunk).and_then(|_| self.rows(chunk))?)
    }

    fn stored(&self, chunk: ChunkId, access: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        usage::check().map_err(ReadError::from)?;
        Ok(match access {
            ChunkAccess::Columns => self.for_rows(chunk, true),
            ChunkAccess::Lines => self.place_to_scan(chunk).and_then(|_| self.for_rows(chunk, true)),
            ChunkAccess::Lookup => wait(&self.runtime, self.load(chunk, ReadSize::Exact)),
        }?)
    }
}

/// Copies a range of rows into a new block. This is rare: it is needed only for chunks with burned offsets and for the unseen rows of a tail.
fn part_of(rows: &Rows, range: Range<usize>) -> Result<Rows, RowsError> {
    let mut builder = RowsBuilder::new(rows.namespace);
    for row in range {
        let entry = rows.entry(row, "");
        let parts = EntryRef {
            body: &entry.body,
            timestamp_ns: rows.timestamps_ns[row],
            severity: entry.severity,
            flags: rows.flags(row),
            deployment: &entry.deployment,
            pod: &entry.pod,
            container: &entry.container,
            attributes: &entry.attributes,
            vectors: &[],
        };
        builder.push(&parts)?;
    }
    Ok(builder.finish())
}
