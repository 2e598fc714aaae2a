//! Reads chunks of packs and slices of batches by range, and caches them decoded.
//!
//! Not handled here: locating a chunk (the manifest) and blocking access (`chunks`).

use super::read_ahead::ReadAhead;
use super::{LiveRows, MemoryUsage, ReadError};
use crate::keys;
use crate::storage::DiskCache;
use crate::usage::count_lookup;
use quick_cache::{Weighter, sync::Cache};
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, NamespaceId, PackId};
use siltstone_format::batch::decode_slice;
use siltstone_format::manifest::{ByteRange, CheckedRange, Manifest, NamespaceManifest, PackRecord, SliceRef};
use siltstone_format::pack::{ChunkEntry, PackColumn, PackPatterns, PackReader};
use siltstone_format::{DecodeError, Rows, VectorColumn};
use siltstone_segment::{ChunkField, ChunkRows, ExtractedColumns};
use siltstone_store::{ObjectKey, ObjectStore};
use std::ops::Range;
use std::sync::Arc;

/// A pack whose footer was read, with the patterns that its chunks share.
struct OpenedPack {
    key: ObjectKey,
    reader: PackReader,
    patterns: PackPatterns,
    bytes: u64,
}

#[derive(Clone)]
struct Weights;

impl Weighter<PackId, Arc<OpenedPack>> for Weights {
    fn weight(&self, _: &PackId, opened: &Arc<OpenedPack>) -> u64 {
        opened.bytes
    }
}

/// A chunk of a pack, with the namespace that the manifest records for it.
#[derive(Clone, Copy)]
pub struct PackedChunk<'a> {
    pub namespace: NamespaceId,
    pub pack: &'a PackRecord,
    pub chunk: ChunkId,
}

/// The cache key of a chunk. Repacking moves chunks, and both locations stay valid. The namespace is included so that cached data was checked for
/// it (NS-1).
type ChunkPlace = (NamespaceId, PackId, ChunkId);

impl PackedChunk<'_> {
    const fn place(&self) -> ChunkPlace {
        (self.namespace, self.pack.id, self.chunk)
    }
}

impl Weighter<ChunkPlace, ChunkRows> for Weights {
    fn weight(&self, _: &ChunkPlace, chunk: &ChunkRows) -> u64 {
        chunk.rows.memory_bytes() as u64 + 2 * chunk.offsets.len() as u64 + 64
    }
}

impl Weighter<ChunkPlace, Arc<[i64]>> for Weights {
    fn weight(&self, _: &ChunkPlace, times: &Arc<[i64]>) -> u64 {
        8 * times.len() as u64 + 64
    }
}

/// The cache key of a body field in a chunk.
type FieldPlace = (ChunkPlace, Arc<str>);

impl Weighter<FieldPlace, Arc<ExtractedColumns>> for Weights {
    fn weight(&self, _: &FieldPlace, column: &Arc<ExtractedColumns>) -> u64 {
        column.memory_bytes() as u64 + 64
    }
}

/// The vectors of a chunk, by field. Rows are numbered as in the pack, and [`PackCache::chunk_offsets`] maps them to offsets.
pub type ChunkVectors = Arc<[VectorColumn]>;

impl Weighter<ChunkPlace, ChunkVectors> for Weights {
    fn weight(&self, _: &ChunkPlace, vectors: &ChunkVectors) -> u64 {
        64 + vectors.iter().map(|column| 64 + 4 * (column.rows.len() + column.values.len()) as u64).sum::<u64>()
    }
}

/// Reads packs and batches.
pub struct PackCache {
    store: Arc<dyn ObjectStore>,
    disk_cache: Option<DiskCache>,
    read_ahead: ReadAhead,
    packs: Cache<PackId, Arc<OpenedPack>, Weights>,
    rows: Cache<ChunkPlace, ChunkRows, Weights>,
    times: Cache<ChunkPlace, Arc<[i64]>, Weights>,
    fields: Cache<FieldPlace, Arc<ExtractedColumns>, Weights>,
    vectors: Cache<ChunkPlace, ChunkVectors, Weights>,
}

/// The expected number of chunks, for sizing the caches' tables. A decoded chunk has about 0.5 MB.
const CHUNKS_EXPECTED: usize = 2_048;

/// Cached footers and shared patterns may use 1/N of the chunk memory.
const PACK_SHARE: u64 = 4;

/// Cached timestamps may use 1/N of the chunk memory. At 16 KB per chunk, that covers many chunks.
const TIMES_SHARE: u64 = 4;

/// Cached body fields may use 1/N of the chunk memory. They take 5 to 40 KB per field and chunk.
const FIELDS_SHARE: u64 = 1;

impl PackCache {
    pub fn new(store: Arc<dyn ObjectStore>, disk_cache: Option<DiskCache>, bytes_max: u64) -> Self {
        Self {
            store,
            disk_cache,
            read_ahead: ReadAhead::new(),
            packs: Cache::with_weighter(CHUNKS_EXPECTED, bytes_max / PACK_SHARE, Weights),
            rows: Cache::with_weighter(CHUNKS_EXPECTED, bytes_max, Weights),
            vectors: Cache::with_weighter(CHUNKS_EXPECTED, bytes_max, Weights),
            times: Cache::with_weighter(CHUNKS_EXPECTED * 8, bytes_max / TIMES_SHARE, Weights),
            fields: Cache::with_weighter(CHUNKS_EXPECTED * 8, bytes_max / FIELDS_SHARE, Weights),
        }
    }

    /// The current memory usage of all the caches.
    pub fn held(&self) -> MemoryUsage {
        let Self { packs, rows, times, fields, vectors, .. } = self;
        let bytes = packs.weight() + rows.weight() + times.weight() + fields.weight() + vectors.weight();
        MemoryUsage::of(bytes, packs.capacity() + rows.capacity() + times.capacity() + fields.capacity() + vectors.capacity())
    }

    pub const fn disk_cache(&self) -> Option<&DiskCache> {
        self.disk_cache.as_ref()
    }

    /// Starts reading a namespace's newest packs into the disk cache.
    pub fn read_ahead(&self, manifest: &Manifest, namespace: &NamespaceManifest) {
        if let Some(cache) = &self.disk_cache {
            self.read_ahead.begin(cache, manifest, namespace);
        }
    }

    /// Whether [`prefetch`](Self::prefetch) could be of use.
    pub fn is_worth_prefetching(&self, at: PackedChunk<'_>) -> bool {
        self.disk_cache.is_some() && !self.rows.contains_key(&at.place())
    }

    /// Starts reading a chunk into the disk cache. It is not decoded, because the chunks of a long result would evict each other from memory.
    pub async fn prefetch(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<(), ReadError> {
        let Some(cache) = &self.disk_cache else { return Ok(()) };
        let opened = self.open(manifest, at).await?;
        let (pack, chunk) = (at.pack.range, entry_of(&opened, at.chunk)?.range_without_vectors());
        cache.prefetch(&opened.key, &(pack.offset..pack.end()), &(chunk.offset..chunk.end()));
        Ok(())
    }

    /// Evicts an object from the disk cache if an error shows that it is corrupt.
    pub fn forget_damaged(&self, error: &ReadError) {
        if let Some(cache) = &self.disk_cache
            && let ReadError::Corrupt { key, .. } | ReadError::Segment { key, .. } | ReadError::VectorSet { key, .. } = error
        {
            cache.forget(key);
        }
    }

    /// Returns all rows of a chunk, with only the field names of their vectors.
    pub async fn chunk_rows(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkRows, ReadError> {
        count_lookup(self.rows.contains_key(&at.place()));
        self.rows.get_or_insert_async(&at.place(), self.read_chunk_rows(manifest, at, false)).await
    }

    /// Like [`chunk_rows`](Self::chunk_rows), but with vectors. Uses the cache without adding to it.
    pub async fn chunk_rows_once(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkRows, ReadError> {
        match self.rows.get(&at.place()) {
            Some(rows) if rows.rows.vectors.is_empty() => Ok(rows),
            _ => self.read_chunk_rows(manifest, at, true).await,
        }
    }

    /// Like [`chunk_rows`](Self::chunk_rows), but without adding to the cache.
    pub async fn chunk_texts_once(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkRows, ReadError> {
        match self.rows.get(&at.place()) {
            Some(rows) => Ok(rows),
            None => self.read_chunk_rows(manifest, at, false).await,
        }
    }

    async fn read_chunk_rows(&self, manifest: &Manifest, at: PackedChunk<'_>, with_vectors: bool) -> Result<ChunkRows, ReadError> {
        let opened = self.open(manifest, at).await?;
        let entry = entry_of(&opened, at.chunk)?;
        let range = if with_vectors { entry.range_of_all() } else { entry.range_without_vectors() };
        let bytes = self.read(&opened.key, at.pack.range, || format!("chunk {}", at.chunk), range.offset..range.end()).await?;
        let rows = match with_vectors {
            true => opened.reader.decode_rows(entry, &opened.patterns, &bytes),
            false => opened.reader.decode_rows_without_vectors(entry, &opened.patterns, &bytes),
        };
        let rows = rows.map_err(self.corrupt(&opened.key, || format!("chunk {}", at.chunk)))?;
        Ok(ChunkRows { offsets: offsets_of(entry, rows.len()), rows: Arc::new(rows) })
    }

    /// The vectors of a chunk of a pack.
    pub async fn chunk_vectors(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkVectors, ReadError> {
        self.vectors.get_or_insert_async(&at.place(), self.read_chunk_vectors(manifest, at)).await
    }

    /// Like [`chunk_vectors`](Self::chunk_vectors), but without adding to the cache.
    pub async fn chunk_vectors_once(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkVectors, ReadError> {
        match self.vectors.get(&at.place()) {
            Some(vectors) => Ok(vectors),
            None => self.read_chunk_vectors(manifest, at).await,
        }
    }

    async fn read_chunk_vectors(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<ChunkVectors, ReadError> {
        let opened = self.open(manifest, at).await?;
        let entry = entry_of(&opened, at.chunk)?;
        if !entry.has_vectors() {
            return Ok(Arc::new([]));
        }
        let what = || format!("vectors of chunk {}", at.chunk);
        let range = entry.range_of_vectors();
        let bytes = self.read(&opened.key, at.pack.range, what, range.offset..range.end()).await?;
        Ok(opened.reader.decode_vectors(entry, &bytes).map_err(self.corrupt(&opened.key, what))?.into())
    }

    /// The offsets of the rows of a chunk of a pack, row by row.
    pub async fn chunk_offsets(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<Arc<[u16]>, ReadError> {
        let opened = self.open(manifest, at).await?;
        let entry = entry_of(&opened, at.chunk)?;
        Ok(offsets_of(entry, entry.rows as usize))
    }

    /// Evicts the cached data of replaced packs.
    pub fn forget(&self, replaced: &[PackId]) {
        self.packs.retain(|pack, _| !replaced.contains(pack));
        self.rows.retain(|(_, pack, _), _| !replaced.contains(pack));
        self.times.retain(|(_, pack, _), _| !replaced.contains(pack));
        self.fields.retain(|((_, pack, _), _), _| !replaced.contains(pack));
        self.vectors.retain(|(_, pack, _), _| !replaced.contains(pack));
    }

    /// The timestamps of a chunk of a pack, row by row.
    pub async fn chunk_timestamps(&self, manifest: &Manifest, at: PackedChunk<'_>) -> Result<Arc<[i64]>, ReadError> {
        let read = async {
            let opened = self.open(manifest, at).await?;
            let entry = entry_of(&opened, at.chunk)?;
            let what = || format!("timestamps of chunk {}", at.chunk);
            let range = entry.range(PackColumn::Meta);
            let bytes = self.read(&opened.key, at.pack.range, what, bytes_of(range)).await?;
            let times = opened.reader.decode_timestamps(entry, &bytes).map_err(self.corrupt(&opened.key, what))?;
            Ok(times.into())
        };
        count_lookup(self.times.contains_key(&at.place()));
        self.times.get_or_insert_async(&at.place(), read).await
    }

    /// Returns the bodies of some rows of a chunk. Unless the chunk is cached, only the patterns of those rows are decoded.
    pub async fn chunk_bodies(&self, manifest: &Manifest, at: PackedChunk<'_>, rows: &[usize]) -> Result<Vec<Vec<u8>>, ReadError> {
        let cached = self.rows.get(&at.place());
        count_lookup(cached.is_some());
        if let Some(chunk) = cached {
            return Ok(chunk.bodies(rows));
        }
        let opened = self.open(manifest, at).await?;
        let entry = entry_of(&opened, at.chunk)?;
        let what = || format!("bodies of chunk {}", at.chunk);
        let bytes = self.read(&opened.key, at.pack.range, what, bytes_of(entry.range(PackColumn::Body))).await?;
        let bodies = opened.reader.decode_bodies(entry, &opened.patterns, &bytes, Some(rows)).map_err(self.corrupt(&opened.key, what))?;
        let body = |row: &usize| {
            let mut body = Vec::new();
            bodies.append(*row, &mut body).then_some(body)
        };
        Ok(rows.iter().filter_map(body).collect())
    }

    /// Returns the result of an earlier [`chunk_field`](Self::chunk_field) if it is cached.
    pub fn cached_field(&self, at: PackedChunk<'_>, name: &Arc<str>) -> Option<Arc<ExtractedColumns>> {
        self.fields.get(&(at.place(), Arc::clone(name))).inspect(|_| count_lookup(true))
    }

    /// Returns a body field of a chunk, decoding only the slots that contain it.
    pub async fn chunk_field(&self, manifest: &Manifest, at: PackedChunk<'_>, field: &ChunkField<'_>) -> Result<Arc<ExtractedColumns>, ReadError> {
        let read = async {
            let opened = self.open(manifest, at).await?;
            let entry = entry_of(&opened, at.chunk)?;
            let what = || format!("bodies of chunk {}", at.chunk);
            let range = entry.range(PackColumn::Body);
            let bytes = self.read(&opened.key, at.pack.range, what, bytes_of(range)).await?;
            let variables = opened.reader.decode_slots(entry, &opened.patterns, &bytes, &field.slots()).map_err(self.corrupt(&opened.key, what))?;
            Ok(Arc::new(field.columns(&variables)))
        };
        count_lookup(false);
        self.fields.get_or_insert_async(&(at.place(), Arc::clone(field.name())), read).await
    }

    /// Returns the rows of a slice from the live tier, or else from its batch.
    pub async fn slice_rows(&self, manifest: &Manifest, namespace: NamespaceId, live: &LiveRows, slice: &SliceRef) -> Result<Arc<Rows>, ReadError> {
        let key = || {
            let epoch = manifest.batches.get(&slice.batch).ok_or(ReadError::UnknownBatch { batch: slice.batch })?.record.epoch;
            Ok::<_, ReadError>(keys::of_batch(manifest, epoch, slice.batch))
        };
        let what = || format!("a slice of batch {}", slice.batch);
        let read = async {
            let key = key()?;
            let bytes = self.read(&key, slice.range.range(), what, bytes_of(slice.range)).await?;
            Ok::<_, ReadError>(Arc::new(decode_slice(&bytes, &slice.range).map_err(self.corrupt(&key, what))?))
        };
        let rows = live.get_or_read(slice.batch, slice.range.offset, read).await?;
        let (first_offset, found) = (slice.first_offset, rows.len());
        if rows.namespace != namespace {
            return Err(other_namespace(&key()?, what(), namespace, rows.namespace));
        }
        if found != usize::from(slice.rows) || usize::from(first_offset) + found > CHUNK_ROWS_MAX {
            return Err(ReadError::OtherRows { what: what(), key: key()?.to_string(), first_offset, rows: slice.rows, found });
        }
        Ok(rows)
    }

    async fn open(&self, manifest: &Manifest, PackedChunk { namespace, pack, .. }: PackedChunk<'_>) -> Result<Arc<OpenedPack>, ReadError> {
        let opened = self.packs.get_or_insert_async(&pack.id, self.read_pack(manifest, pack)).await?;
        match opened.reader.namespace() {
            found if found == namespace => Ok(opened),
            found => Err(other_namespace(&opened.key, format!("pack {}", pack.id), namespace, found)),
        }
    }

    async fn read_pack(&self, manifest: &Manifest, pack: &PackRecord) -> Result<Arc<OpenedPack>, ReadError> {
        let object = manifest.objects.get(&pack.object).ok_or(ReadError::UnknownObject { pack: pack.id })?;
        let key = keys::of_object(manifest, object.record.epoch, pack.object);
        let what = || format!("the footer of pack {}", pack.id);
        let bytes = self.read(&key, pack.range, what, bytes_of(pack.footer)).await?;
        let reader = PackReader::open(&bytes, &pack.footer, &pack.range).map_err(self.corrupt(&key, what))?;
        let what = || format!("the patterns of pack {}", pack.id);
        let at = reader.patterns_range();
        let patterns = self.read(&key, pack.range, what, bytes_of(at)).await?;
        let patterns = reader.decode_patterns(&patterns).map_err(self.corrupt(&key, what))?;
        // Patterns are cached decoded, at several times their compressed size.
        let bytes = bytes.len() as u64 * 4 + u64::from(at.len) * 8 + 256;
        Ok(Arc::new(OpenedPack { key, reader, patterns, bytes }))
    }

    /// Reads a range of `part`, which is a pack or a slice.
    async fn read<F>(&self, key: &ObjectKey, part: ByteRange, what: F, range: Range<u64>) -> Result<bytes::Bytes, ReadError>
    where
        F: FnOnce() -> String,
    {
        let bytes = match &self.disk_cache {
            Some(cache) => cache.read(key, &(part.offset..part.end()), range).await,
            None => self.store.get_range(key, range).await,
        };
        bytes.map_err(|source| ReadError::Store { what: what(), source })
    }

    fn corrupt<F>(&self, key: &ObjectKey, what: F) -> impl FnOnce(DecodeError) -> ReadError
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

/// The error for NS-1. Every read, by a query or a job, checks that the rows belong to the namespace that the manifest records.
pub(crate) fn other_namespace(key: &ObjectKey, what: String, namespace: NamespaceId, found: NamespaceId) -> ReadError {
    ReadError::OtherNamespace { what, key: key.to_string(), namespace, found }
}

fn bytes_of(range: CheckedRange) -> Range<u64> {
    range.offset..range.range().end()
}

fn entry_of(opened: &OpenedPack, chunk: ChunkId) -> Result<&ChunkEntry, ReadError> {
    opened.reader.chunk(chunk).ok_or(ReadError::NoChunk { chunk })
}

fn offsets_of(entry: &ChunkEntry, rows: usize) -> Arc<[u16]> {
    (0..rows).filter_map(|row| entry.offset_of(row)).filter_map(|offset| u16::try_from(offset).ok()).collect()
}
