//! Reads chunks of packs and slices of batches by range, and caches them decoded.
//!
//! Not handled here: locating a chunk (the manifest) and blocking access (`chunks`).

use super::live::has_rows_of;
use super::memory::{CacheKey, CacheKind, ChunkForm, MemoryCache};
use super::read_ahead::ReadAhead;
use super::{LiveRows, MemoryUsage, PartReader, ReadError, ReadSize};
use crate::keys;
use crate::storage::DiskCache;
use crate::usage::count_lookup;
use bytes::Bytes;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::batch::decode_slice;
use siltstone_format::manifest::{ByteRange, Manifest, NamespaceManifest, PackRecord, SliceRef};
use siltstone_format::pack::{ChunkEntry, PackColumn, PackPatterns, PackReader, SlotLayout, StoredChunk};
use siltstone_format::{DecodeError, Rows, VectorColumn};
use siltstone_segment::ChunkRows;
use siltstone_store::ObjectKey;
use std::sync::Arc;

/// A scan keeps this many of the following bytes of its pack in transit.
const SCAN_AHEAD_BYTES: u64 = 4 << 20;

/// A pack whose footer was read, with the patterns that its chunks share.
pub(super) struct OpenedPack {
    pub(super) key: ObjectKey,
    pub(super) reader: PackReader,
    patterns: PackPatterns,
}

/// A chunk of a pack, with the namespace that the manifest records for it.
#[derive(Clone, Copy)]
pub struct PackedChunk<'a> {
    pub namespace: NamespaceId,
    pub pack: &'a PackRecord,
    pub chunk: ChunkId,
}

impl PackedChunk<'_> {
    pub(super) const fn key(&self, form: ChunkForm) -> CacheKey {
        CacheKey::Chunk(self.namespace, self.pack.id, self.chunk, form)
    }
}

/// The vectors of a chunk, by field. Rows are numbered as in the pack, and [`PackCache::chunk_offsets`] maps
/// them to offsets.
pub type ChunkVectors = Arc<[VectorColumn]>;

/// A chunk that is written to another pack.
pub enum CopiedChunk {
    /// Its entry and the bytes of all its blocks, which can be copied as they are.
    Encoded(ChunkEntry, Bytes),
    /// Its rows with their vectors, because its pack has a version before 3.
    Decoded(ChunkRows),
}

/// Reads packs and batches.
pub struct PackCache {
    pub(super) reader: PartReader,
    pub(super) memory: Arc<MemoryCache>,
    read_ahead: ReadAhead,
}

impl PackCache {
    pub fn new(reader: PartReader, memory: Arc<MemoryCache>) -> Self {
        Self { reader, memory, read_ahead: ReadAhead::new() }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        self.memory.held(CacheKind::Chunks)
    }

    pub const fn disk_cache(&self) -> Option<&DiskCache> {
        self.reader.disk_cache.as_ref()
    }

    /// Starts reading a namespace's newest packs into the disk cache.
    pub fn read_ahead(&self, manifest: &Manifest, namespace: &NamespaceManifest) {
        if let Some(cache) = &self.reader.disk_cache {
            self.read_ahead.begin(cache, manifest, namespace);
        }
    }

    /// Whether [`prefetch`](Self::prefetch) could be of use.
    pub fn is_worth_prefetching(&self, at: PackedChunk<'_>) -> bool {
        self.reader.disk_cache.is_some() && !self.memory.contains(&at.key(ChunkForm::Stored))
    }

    /// Starts reading a chunk into the disk cache. It is not decoded, because the chunks of a long result
    /// would evict each other from memory.
    pub async fn prefetch(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<(), ReadError> {
        let Some(cache) = self.disk_cache() else { return Ok(()) };
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        let (pack, chunk) = (at.pack.range, entry_of(&opened, at.chunk)?.range_without_vectors());
        cache.prefetch(&opened.key, &(pack.offset..pack.end()), &(chunk.offset..chunk.end()));
        Ok(())
    }

    /// Evicts an object from the disk cache if an error shows that it is corrupt.
    pub fn forget_damaged(&self, error: &ReadError) {
        if let ReadError::Corrupt { key, .. } | ReadError::VectorSet { key, .. } = error {
            self.reader.forget(key);
        }
    }

    /// Returns a chunk for reading some of its rows, and caches it.
    pub async fn chunk(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        size: ReadSize,
    ) -> Result<Arc<StoredChunk>, ReadError> {
        let read = async {
            let opened = self.open(manifest, at, size).await?;
            let chunk = self.read_chunk(&opened, at, size).await?;
            chunk.columns().map_err(self.corrupt(&opened.key, || format!("chunk {}", at.chunk)))?;
            let bytes = chunk.memory_bytes();
            Ok((chunk, bytes))
        };
        self.memory.get_or_read(at.key(ChunkForm::Stored), read).await
    }

    /// Returns a chunk for a scan, which reads on in its pack. Uses the cache without adding to it.
    pub async fn scan_chunk(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<Arc<StoredChunk>, ReadError> {
        if let Some(chunk) = self.memory.get(&at.key(ChunkForm::Stored)) {
            return Ok(chunk);
        }
        count_lookup(false);
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        if let Some(cache) = self.disk_cache() {
            let (pack, start) = (at.pack.range, entry_of(&opened, at.chunk)?.range_of_all().offset);
            cache.prefetch(
                &opened.key,
                &(pack.offset..pack.end()),
                &(start..pack.end().min(start + SCAN_AHEAD_BYTES)),
            );
        }
        self.read_chunk(&opened, at, ReadSize::Blocks).await.map(Arc::new)
    }

    async fn read_chunk(
        &self,
        opened: &OpenedPack,
        at: PackedChunk<'_>,
        size: ReadSize,
    ) -> Result<StoredChunk, ReadError> {
        let (entry, what) = (entry_of(opened, at.chunk)?, || format!("chunk {}", at.chunk));
        let bytes = self.read(&opened.key, at.pack.range, what, entry.range_without_vectors(), size).await?;
        // The disk cache may return a slice of a much larger block, which a cached chunk would keep in
        // memory.
        let bytes = if self.disk_cache().is_some() && size == ReadSize::Blocks {
            Bytes::copy_from_slice(&bytes)
        } else {
            bytes
        };
        let chunk = StoredChunk::new(at.namespace, entry, &opened.patterns, bytes);
        chunk.bodies().map_err(self.corrupt(&opened.key, what))?;
        Ok(chunk)
    }

    /// Returns all rows of a chunk, with only the field names of their vectors.
    pub async fn chunk_rows(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkRows, ReadError> {
        let read = async {
            self.chunk_texts_once(manifest, at)
                .await
                .map(|chunk| (chunk.clone(), chunk.rows.memory_bytes() + 2 * chunk.offsets.len()))
        };
        Ok((*self.memory.get_or_read(at.key(ChunkForm::Rows), read).await?).clone())
    }

    /// Like [`chunk_rows`](Self::chunk_rows), but without the cache.
    pub async fn chunk_texts_once(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<ChunkRows, ReadError> {
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        let chunk = self.read_chunk(&opened, at, ReadSize::Blocks).await?;
        let rows = chunk.rows().map_err(self.corrupt(&opened.key, || format!("chunk {}", at.chunk)))?;
        Ok(ChunkRows { offsets: offsets_of(chunk.entry()), rows: Arc::new(rows) })
    }

    /// Returns a chunk for writing it to another pack.
    pub async fn chunk_to_copy(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<CopiedChunk, ReadError> {
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        self.read_to_copy(&opened, at, ReadSize::Blocks).await
    }

    /// Reads and verifies all blocks of a chunk.
    pub(super) async fn read_to_copy(
        &self,
        opened: &OpenedPack,
        at: PackedChunk<'_>,
        size: ReadSize,
    ) -> Result<CopiedChunk, ReadError> {
        let (entry, what) = (entry_of(opened, at.chunk)?, || format!("chunk {}", at.chunk));
        let bytes = self.read(&opened.key, at.pack.range, what, entry.range_of_all(), size).await?;
        if entry.has_field_columns {
            entry.verify(&bytes).map_err(self.corrupt(&opened.key, what))?;
            return Ok(CopiedChunk::Encoded(entry.clone(), bytes));
        }
        let rows = opened
            .reader
            .decode_rows(entry, &opened.patterns, &bytes)
            .map_err(self.corrupt(&opened.key, what))?;
        Ok(CopiedChunk::Decoded(ChunkRows { offsets: offsets_of(entry), rows: Arc::new(rows) }))
    }

    /// Returns all rows of a chunk with their vectors, without adding to the cache.
    pub async fn chunk_with_vectors(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<ChunkRows, ReadError> {
        let (ChunkRows { rows, offsets }, vectors) =
            (self.chunk_texts_once(manifest, at).await?, self.chunk_vectors_once(manifest, at).await?);
        Ok(ChunkRows {
            offsets,
            rows: Arc::new(Rows { vectors: vectors.to_vec(), ..Arc::unwrap_or_clone(rows) }),
        })
    }

    /// Whether the pack of a chunk stores fields as columns, which packs before version 3 do not.
    pub async fn has_field_columns(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<bool, ReadError> {
        Ok(entry_of(&*self.open(manifest, at, ReadSize::Blocks).await?, at.chunk)?.has_field_columns)
    }

    /// The vectors of a chunk of a pack.
    pub async fn chunk_vectors(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<ChunkVectors, ReadError> {
        let bytes_of = |vectors: &ChunkVectors| {
            vectors.iter().map(|column| 64 + 4 * (column.rows.len() + column.values.len())).sum()
        };
        let read = async {
            self.read_chunk_vectors(manifest, at).await.map(|vectors| (vectors.clone(), bytes_of(&vectors)))
        };
        Ok((*self.memory.get_or_read(at.key(ChunkForm::Vectors), read).await?).clone())
    }

    /// Like [`chunk_vectors`](Self::chunk_vectors), but without adding to the cache.
    pub async fn chunk_vectors_once(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<ChunkVectors, ReadError> {
        match self.memory.get::<ChunkVectors>(&at.key(ChunkForm::Vectors)) {
            Some(vectors) => Ok((*vectors).clone()),
            None => self.read_chunk_vectors(manifest, at).await,
        }
    }

    async fn read_chunk_vectors(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<ChunkVectors, ReadError> {
        let opened = self.open(manifest, at, ReadSize::Blocks).await?;
        let entry = entry_of(&opened, at.chunk)?;
        if !entry.has_vectors() {
            return Ok(Arc::new([]));
        }
        let what = || format!("vectors of chunk {}", at.chunk);
        let bytes =
            self.read(&opened.key, at.pack.range, what, entry.range_of_vectors(), ReadSize::Blocks).await?;
        Ok(opened.reader.decode_vectors(entry, &bytes).map_err(self.corrupt(&opened.key, what))?.into())
    }

    /// The offsets of the rows of a chunk of a pack, row by row.
    pub async fn chunk_offsets(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<Arc<[u16]>, ReadError> {
        Ok(offsets_of(entry_of(&*self.open(manifest, at, ReadSize::Blocks).await?, at.chunk)?))
    }

    /// The timestamps of a chunk of a pack, row by row.
    pub async fn chunk_timestamps(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
    ) -> Result<Arc<[i64]>, ReadError> {
        let read = async {
            if let Some(chunk) = self.memory.get::<StoredChunk>(&at.key(ChunkForm::Stored))
                && let Ok(columns) = chunk.columns()
            {
                return Ok((Arc::from(columns.timestamps_ns.as_slice()), 8 * columns.len()));
            }
            let opened = self.open(manifest, at, ReadSize::Blocks).await?;
            let (entry, what) =
                (entry_of(&opened, at.chunk)?, || format!("timestamps of chunk {}", at.chunk));
            let bytes = self
                .read(
                    &opened.key,
                    at.pack.range,
                    what,
                    entry.range(PackColumn::Meta).range(),
                    ReadSize::Blocks,
                )
                .await?;
            let times =
                opened.reader.decode_timestamps(entry, &bytes).map_err(self.corrupt(&opened.key, what))?;
            Ok::<(Arc<[i64]>, _), ReadError>((times.into(), 8 * entry.rows as usize))
        };
        Ok((*self.memory.get_or_read(at.key(ChunkForm::Timestamps), read).await?).clone())
    }

    /// Returns the rows of a slice from the live tier, or else from its batch.
    pub async fn slice_rows(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        live: &LiveRows,
        slice: &SliceRef,
    ) -> Result<Arc<Rows>, ReadError> {
        let key = || {
            let epoch = manifest
                .batches
                .get(&slice.batch)
                .ok_or(ReadError::UnknownBatch { batch: slice.batch })?
                .record
                .epoch;
            Ok::<_, ReadError>(keys::of_batch(manifest, epoch, slice.batch))
        };
        let what = || format!("a slice of batch {}", slice.batch);
        let read = async {
            let key = key()?;
            let bytes =
                self.read(&key, slice.range.range(), what, slice.range.range(), ReadSize::Blocks).await?;
            Ok::<_, ReadError>(Arc::new(
                decode_slice(&bytes, &slice.range).map_err(self.corrupt(&key, what))?,
            ))
        };
        let rows = live.get_or_read(slice.batch, slice.range.offset, read).await?;
        let (first_offset, found) = (slice.first_offset, rows.len());
        if rows.namespace != namespace {
            return Err(other_namespace(&key()?, what(), namespace, rows.namespace));
        }
        if !has_rows_of(slice, &rows) {
            return Err(ReadError::OtherRows {
                what: what(),
                key: key()?.to_string(),
                first_offset,
                rows: slice.rows,
                found,
            });
        }
        Ok(rows)
    }

    pub(super) async fn open(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        size: ReadSize,
    ) -> Result<Arc<OpenedPack>, ReadError> {
        // Most calls find the pack, and the read is a large future.
        let key = CacheKey::Pack(at.pack.id);
        let opened: Arc<OpenedPack> = match self.memory.get(&key) {
            Some(opened) => opened,
            None => Box::pin(self.memory.get_or_read(key, self.read_pack(manifest, at.pack, size))).await?,
        };
        match opened.reader.namespace() {
            found if found == at.namespace => Ok(opened),
            found => Err(other_namespace(&opened.key, format!("pack {}", at.pack.id), at.namespace, found)),
        }
    }

    pub(super) async fn read_pack(
        &self,
        manifest: &Manifest,
        pack: &PackRecord,
        size: ReadSize,
    ) -> Result<(OpenedPack, usize), ReadError> {
        let object = manifest.objects.get(&pack.object).ok_or(ReadError::UnknownObject { pack: pack.id })?;
        let key = keys::of_object(manifest, object.record.epoch, pack.object);
        let what = || format!("the footer of pack {}", pack.id);
        let bytes = self.read(&key, pack.range, what, pack.footer.range(), size).await?;
        let reader = PackReader::open(&bytes, &pack.footer, &pack.range).map_err(self.corrupt(&key, what))?;
        let what = || format!("the patterns of pack {}", pack.id);
        let patterns = self.read(&key, pack.range, what, reader.patterns_range().range(), size).await?;
        let patterns = reader.decode_patterns(&patterns).map_err(self.corrupt(&key, what))?;
        let slots = reader.chunks().iter().filter_map(|entry| entry.slots.as_deref());
        let bytes = reader.chunks().len() * (size_of::<ChunkEntry>() + 24)
            + slots.map(SlotLayout::memory_bytes).sum::<usize>()
            + patterns.memory_bytes();
        Ok((OpenedPack { key, reader, patterns }, bytes))
    }

    /// Reads a range of `part`, which is a pack or a slice.
    pub(super) async fn read<F>(
        &self,
        key: &ObjectKey,
        part: ByteRange,
        what: F,
        range: ByteRange,
        size: ReadSize,
    ) -> Result<Bytes, ReadError>
    where
        F: FnOnce() -> String,
    {
        if range.len == 0 {
            return Ok(Bytes::new());
        }
        self.reader
            .read(key, part, range.offset..range.end(), size)
            .await
            .map_err(|source| ReadError::Store { what: what(), source })
    }

    pub(super) fn corrupt<F>(&self, key: &ObjectKey, what: F) -> impl FnOnce(DecodeError) -> ReadError
    where
        F: FnOnce() -> String,
    {
        move |source| {
            let error = ReadError::Corrupt { what: what(), key: key.to_string(), source };
            self.forget_damaged(&error);
            error
        }
    }
}

/// The error for NS-1. Every read, by a query or a job, checks that the rows belong to the namespace that the
/// manifest records.
pub(crate) fn other_namespace(
    key: &ObjectKey,
    what: String,
    namespace: NamespaceId,
    found: NamespaceId,
) -> ReadError {
    ReadError::OtherNamespace { what, key: key.to_string(), namespace, found }
}

pub(super) fn entry_of(opened: &OpenedPack, chunk: ChunkId) -> Result<&ChunkEntry, ReadError> {
    opened.reader.chunk(chunk).ok_or(ReadError::NoChunk { chunk })
}

fn offsets_of(entry: &ChunkEntry) -> Arc<[u16]> {
    entry.offsets().map(|offset| offset as u16).collect()
}
