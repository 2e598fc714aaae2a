//! The sealed chunks of one namespace, from which segments fetch the columns that they do not hold.

use super::chunk_places::ChunkPlaces;
use super::{NamespaceView, ViewContext};
use parking_lot::Mutex;
use rustc_hash::FxHashSet;
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, Entry, EntryFlags, EntryVector, NamespaceId, RowAddress};
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use siltstone_format::pack::{RowSlot, StoredChunk};
use siltstone_query::TimeRange;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::read::{ChunkVectors, PackCache, PackedChunk, ReadSize, wait};
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_segment::{ChunkAccess, ChunkFetcher, ChunkRows, FetchError, ScanSlice};
use std::sync::Arc;

/// The number of scored rows that a query keeps for its result, in each namespace.
const KEPT_SLOTS_MAX: usize = 128;
const KEPT_SLOTS_EXPECTED: usize = 24;

/// The sealed chunks of a namespace at one version. Synchronous reads may block.
pub(super) struct SealedChunks {
    packs: Arc<PackCache>,
    manifest: Arc<Manifest>,
    namespace: Arc<NamespaceManifest>,
    runtime: tokio::runtime::Handle,
    pub(super) places: Arc<ChunkPlaces>,
    slots: Mutex<Vec<(RowAddress, RowSlot)>>,
    /// The chunks whose rows were counted against the query's limit. Several stages may read one chunk.
    scanned: Mutex<FxHashSet<ChunkId>>,
}

impl SealedChunks {
    pub(super) fn new(context: &ViewContext, namespace: Arc<NamespaceManifest>) -> Self {
        let summary = context.views.inner.resolver.summaries.get(&namespace);
        Self {
            packs: Arc::clone(&context.views.inner.packs),
            manifest: Arc::clone(&context.manifest),
            namespace,
            runtime: context.runtime.clone(),
            places: summary.and_then(|summary| summary.places.clone()).unwrap_or_default(),
            slots: Mutex::default(),
            scanned: Mutex::default(),
        }
    }

    pub(super) fn namespace(&self) -> NamespaceId {
        self.namespace.id
    }

    fn place_of(&self, chunk: ChunkId) -> Result<PackedChunk<'_>, ReadError> {
        let pack = self.places.pack_of(&self.namespace, chunk).ok_or(ReadError::NoChunk { chunk })?;
        Ok(PackedChunk { namespace: self.namespace.id, pack, chunk })
    }

    /// Locates a chunk that the current query scans, and counts its rows against the query's limit once.
    fn place_to_scan(&self, chunk: ChunkId) -> Result<PackedChunk<'_>, ReadError> {
        let at = self.place_of(chunk)?;
        let uncounted = at.pack.chunks.get(chunk).filter(|_| self.scanned.lock().insert(chunk));
        WorkContext::current().read_rows(uncounted.map_or(0, |packed| packed.rows.into()))?;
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
        wait(&self.runtime, self.packs.chunk_rows(&self.manifest, at))
    }

    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, ReadError> {
        usage::check()?;
        let at = self.place_of(chunk)?;
        wait(&self.runtime, self.packs.chunk_timestamps(&self.manifest, at))
    }

    /// Returns the offsets of a chunk's rows that are within a time range, and perhaps some that have no row.
    pub(super) async fn offsets_within(&self, chunk: ChunkId, range: TimeRange) -> Result<Block, ReadError> {
        let at = self.place_of(chunk)?;
        let packed = at.pack.chunks.get(chunk).ok_or(ReadError::NoChunk { chunk })?;
        let bounds = (packed.timestamp_min_ns, packed.timestamp_max_ns);
        if packed.rows == 0 || !range.overlaps(bounds) {
            return Ok(Block::EMPTY);
        }
        if range.covers(bounds) {
            return Ok(Block::FULL);
        }
        let timestamps = self.packs.chunk_timestamps(&self.manifest, at).await?;
        // Without gaps, a row's number is its offset.
        if packed.rows == packed.end_offset {
            let mut rows = Block::EMPTY;
            for (word, times) in rows.0.iter_mut().zip(timestamps.chunks(64)) {
                *word =
                    times.iter().rfold(0, |word, time_ns| word << 1 | u64::from(range.contains(*time_ns)));
            }
            return Ok(rows);
        }
        let offsets = self.packs.chunk_offsets(&self.manifest, at).await?;
        let rows = offsets.iter().zip(timestamps.iter());
        Ok(rows.filter(|(_, time_ns)| range.contains(**time_ns)).map(|(offset, _)| *offset).collect())
    }

    /// Whether a chunk is among them.
    pub(super) fn has(&self, chunk: ChunkId) -> bool {
        self.place_of(chunk).is_ok()
    }

    /// The vectors of a chunk, and the offsets of its rows.
    pub(super) fn vectors(&self, chunk: ChunkId) -> Result<(ChunkVectors, Arc<[u16]>), ReadError> {
        usage::check()?;
        let at = self.place_of(chunk)?;
        wait(&self.runtime, async {
            let vectors = self.packs.chunk_vectors(&self.manifest, at).await?;
            Ok((vectors, self.packs.chunk_offsets(&self.manifest, at).await?))
        })
    }

    fn kept_slot(&self, address: RowAddress) -> Option<RowSlot> {
        self.slots.lock().iter().find(|(kept, _)| *kept == address).map(|(_, slot)| slot.clone())
    }

    /// Returns the slot of a row, or `None` if its chunk has none. The read that scores a row also serves the
    /// result.
    async fn row_slot(&self, address: RowAddress) -> Result<Option<RowSlot>, ReadError> {
        if let Some(slot) = self.kept_slot(address) {
            return Ok(Some(slot));
        }
        let slot =
            self.packs.row_slot(&self.manifest, self.place_of(address.chunk())?, address.offset()).await?;
        Ok(slot.inspect(|slot| self.keep_slot(address, slot.clone())))
    }

    fn keep_slot(&self, address: RowAddress, slot: RowSlot) {
        let mut slots = self.slots.lock();
        if slots.is_empty() {
            slots.reserve(KEPT_SLOTS_EXPECTED);
        }
        if slots.len() < KEPT_SLOTS_MAX {
            slots.push((address, slot));
        }
    }

    /// Decodes a row's vector if its slot can be read without blocking.
    pub(super) fn try_row_vector(
        &self,
        address: RowAddress,
        field: &str,
        values: &mut Vec<f32>,
    ) -> Option<()> {
        let mut decode = |slot: &RowSlot| slot.decode_values(values).ok().filter(|()| slot.field() == field);
        if let Some(slot) = self.kept_slot(address) {
            return decode(&slot);
        }
        let at = self.place_of(address.chunk()).ok()?;
        let slot = self.packs.try_row_slot(&self.manifest, at, address.offset())?;
        decode(&slot).map(|()| self.keep_slot(address, slot))
    }

    /// Reads the vectors of a row, or only that of one field.
    pub(super) async fn row_vectors(
        &self,
        address: RowAddress,
        field: Option<&str>,
    ) -> Result<Vec<EntryVector>, ReadError> {
        let chunk = address.chunk();
        let Some(slot) = self.row_slot(address).await? else {
            return Box::pin(self.packs.row_vectors(
                &self.manifest,
                self.place_of(chunk)?,
                address.offset(),
                field,
            ))
            .await;
        };
        let vector = slot.vector().map_err(|source| ReadError::Chunk { chunk, source })?;
        Ok(Vec::from_iter(field.is_none_or(|field| field == vector.field).then_some(vector)))
    }

    /// Reads an entry without its namespace from its slot or row page. Returns `None` if its chunk has
    /// neither.
    pub(super) fn single_entry(&self, address: RowAddress) -> Result<Option<(Entry, EntryFlags)>, ReadError> {
        let chunk = address.chunk();
        let slot = match self.kept_slot(address) {
            None => wait(&self.runtime, self.row_slot(address))?,
            kept => kept,
        };
        match slot {
            Some(slot) => slot.entry().map(Some).map_err(|source| ReadError::Chunk { chunk, source }),
            None => wait(
                &self.runtime,
                self.packs.paged_entry(&self.manifest, self.place_of(chunk)?, address.offset()),
            ),
        }
    }

    /// Returns a chunk's rows as scannable slices, one per contiguous run of offsets.
    pub(super) fn scan_slices(&self, chunk: ChunkId) -> Result<Vec<ScanSlice>, ReadError> {
        self.scan_slices_from(chunk, 0)
    }

    /// Like `scan_slices`, for the rows from `first_offset` on.
    pub(super) fn scan_slices_from(
        &self,
        chunk: ChunkId,
        first_offset: u16,
    ) -> Result<Vec<ScanSlice>, ReadError> {
        let ChunkRows { rows, offsets } = self.rows(chunk)?;
        let mut slices = Vec::new();
        let mut start = offsets.partition_point(|offset| *offset < first_offset);
        while start < offsets.len() {
            let end = (start + 1..offsets.len())
                .find(|at| offsets[*at] != offsets[at - 1] + 1)
                .unwrap_or(offsets.len());
            let rows = match end - start == rows.len() {
                true => rows.clone(),
                false => {
                    Arc::new(rows.select(start..end).map_err(|source| ReadError::Cut { chunk, source })?)
                }
            };
            slices.push(ScanSlice { chunk, first_offset: offsets[start], rows });
            start = end;
        }
        Ok(slices)
    }
}

impl NamespaceView {
    /// Starts fetching a sealed chunk whose rows will be read. Errors are ignored, because the actual read
    /// reports them.
    pub(crate) fn prefetch(&self, chunk: ChunkId) {
        let chunks = self.chunks().clone();
        if chunks.place_of(chunk).is_ok_and(|at| chunks.packs.is_worth_prefetching(at)) {
            let prefetch = async move { chunks.prefetch(chunk).await };
            self.chunks().runtime.spawn(WorkContext::current().detached().scope(prefetch));
        }
    }

    /// Like [`prefetch`](Self::prefetch), for a row that [`isolated_entry`](Self::isolated_entry) will read.
    pub(crate) fn prefetch_row(&self, address: RowAddress) {
        let chunks = self.chunks().clone();
        if chunks.packs.disk_cache().is_some()
            && !self.is_live(address.chunk())
            && chunks.kept_slot(address).is_none()
        {
            let prefetch = async move {
                if chunks.row_slot(address).await?.is_some() {
                    return Ok(());
                }
                chunks
                    .packs
                    .prefetch_row(&chunks.manifest, chunks.place_of(address.chunk())?, address.offset())
                    .await
            };
            self.chunks().runtime.spawn(WorkContext::current().detached().scope(prefetch));
        }
    }

    /// Starts reading the footers of the newest packs from a remote store, which saves round trips when their
    /// rows are read.
    pub(crate) fn prefetch_pack_footers(&self, packs_max: usize) {
        let chunks = self.chunks().clone();
        if chunks.packs.disk_cache().is_some() {
            let prefetch = async move {
                let packs = chunks.namespace.packs.values().rev().take(packs_max);
                let firsts = packs.filter_map(|pack| {
                    Some(PackedChunk {
                        namespace: chunks.namespace.id,
                        pack,
                        chunk: pack.chunks.iter().next()?.chunk,
                    })
                });
                futures::future::join_all(
                    firsts.map(|at| chunks.packs.warm(&chunks.manifest, at)).collect::<Vec<_>>(),
                )
                .await;
            };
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
