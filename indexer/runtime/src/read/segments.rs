//! Opens segments by reading their footers, and provides their pages to searches. Segments before version 3
//! are read whole.

use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::packs::other_namespace;
use super::{MemoryUsage, PartReader, ReadError, ReadSize};
use crate::{keys, usage};
use bytes::Bytes;
use futures::future::try_join_all;
use siltstone_core::{ChunkId, NamespaceId, SegmentId};
use siltstone_format::manifest::{ByteRange, Manifest, SegmentRecord};
use siltstone_query::Expr;
use siltstone_segment::{
    CachedValue, FetchError, PageRequest, Segment, SegmentError, SegmentFooter, SegmentKey, SegmentReader,
    SegmentSource,
};
use siltstone_store::ObjectKey;
use std::ops::Range;
use std::sync::Arc;
use tokio::runtime::Handle;

/// The maximum number of pages that are prefetched for the keys of one filter.
const PREFETCHED_PAGES_MAX: usize = 8;

/// A larger footer is decoded on a blocking thread.
const INLINE_FOOTER_BYTES_MAX: usize = 64 << 10;

/// The location of a segment.
#[derive(Clone)]
struct SegmentPlace {
    id: SegmentId,
    key: Arc<ObjectKey>,
    range: ByteRange,
}

struct OpenedSegment {
    place: SegmentPlace,
    footer: Arc<SegmentFooter>,
}

/// Opens and caches segments.
pub struct SegmentCache {
    reader: PartReader,
    memory: Arc<MemoryCache>,
}

/// Identifies the result of a plan on a segment.
pub struct PlanStateKey(CacheKey);

impl PlanStateKey {
    /// Keeps only a hash of the plan, which may be long or have the text of a delete (DL-2).
    #[must_use]
    pub fn new(segment: SegmentId, plan: &[u8]) -> Self {
        Self(CacheKey::PlanState(segment, blake3::hash(plan).into()))
    }
}

impl SegmentCache {
    pub const fn new(reader: PartReader, memory: Arc<MemoryCache>) -> Self {
        Self { reader, memory }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        let [own, indexes] =
            [CacheKind::Segments, CacheKind::TokenIndexes].map(|kind| self.memory.held(kind));
        MemoryUsage { bytes: own.bytes + indexes.bytes, ..own }
    }

    /// Opens a segment that the manifest records for a namespace. Searching it blocks, and must run on a
    /// query thread.
    pub async fn open(
        self: &Arc<Self>,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
    ) -> Result<Segment, ReadError> {
        let opened = self.open_footer(manifest, namespace, record, ReadSize::Exact).await?;
        let source = StoredSegment {
            segments: Arc::clone(self),
            place: opened.place.clone(),
            runtime: Handle::current(),
        };
        Ok(Segment::new(Arc::clone(&opened.footer), Arc::new(source)))
    }

    /// Reads and verifies a whole segment for a job, without adding to the memory cache. Returns it with its
    /// bytes.
    pub async fn read_whole(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
    ) -> Result<(SegmentReader, Bytes), ReadError> {
        self.read_all(manifest, namespace, record, ReadSize::Blocks).await
    }

    async fn read_all(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
        size: ReadSize,
    ) -> Result<(SegmentReader, Bytes), ReadError> {
        let place = place_of(manifest, record);
        let bytes = self.read(&place, 0..u64::from(record.range.len), size).await?;
        let opened =
            usage::spawn_blocking(move || SegmentReader::open(bytes.clone()).map(|reader| (reader, bytes)))
                .await?;
        let (reader, bytes) = opened.map_err(|source| self.corrupt(&place, source))?;
        check(&place, namespace, reader.namespace()).map(|()| (reader, bytes))
    }

    /// Like [`read_whole`](Self::read_whole), for a job that visits every segment and must not displace the
    /// disk cache.
    pub async fn open_once(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
    ) -> Result<Arc<SegmentReader>, ReadError> {
        Ok(Arc::new(self.read_all(manifest, namespace, record, ReadSize::Uncached).await?.0))
    }

    /// Starts fetching small segments that are about to be opened.
    pub fn fetch_small<'a>(&self, manifest: &Manifest, records: impl Iterator<Item = &'a SegmentRecord>) {
        if let Some(cache) = &self.reader.disk_cache {
            cache.fetch_small_parts(records.filter(|record| !self.is_open(record.id)).map(|record| {
                (keys::of_named_object(manifest, record.object), record.range.offset..record.range.end())
            }));
        }
    }

    /// Opens a segment and reads the pages that a filter needs first into the disk cache. For a filter that
    /// requires an id, returns the chunks that may have it, unless the id's page was already in memory.
    pub async fn prefetch(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
        expr: &Expr,
    ) -> Result<Vec<ChunkId>, ReadError> {
        let id = siltstone_segment::required_id(expr);
        // Most segments lack a given id. For other filters, the last block has the tables and, if the segment
        // is small, everything else.
        let opened = self
            .open_footer(
                manifest,
                namespace,
                record,
                if id.is_some() { ReadSize::Exact } else { ReadSize::Blocks },
            )
            .await?;
        let (OpenedSegment { place, footer }, mut requests, mut chunks) = (&*opened, Vec::new(), Vec::new());
        if self.reader.disk_cache.is_none() {
            return Ok(chunks);
        }
        let is_missing = |request: &PageRequest| {
            !self.memory.contains(&CacheKey::OfSegment(record.id, request.key.clone()))
        };
        footer.first_requests(expr, &mut requests);
        requests.dedup_by(|one, previous| one.key == previous.key);
        requests.retain(is_missing);
        requests.truncate(PREFETCHED_PAGES_MAX);
        let pages = try_join_all(
            requests.iter().map(|request| self.read(place, request.range.clone(), ReadSize::Exact)),
        )
        .await?;
        if let Some((id, wanted)) = id.and_then(|id| Some((id, footer.id_request(id)?)))
            && let Some(page) = requests.iter().position(|request| request.key == wanted.key)
        {
            chunks = footer.chunks_with_id(id, &pages[page]).map_err(|source| self.corrupt(place, source))?;
        }
        Ok(chunks)
    }

    /// Reads the tables of an open segment into the disk cache, unless they are in memory. If a search needs
    /// the patterns of rows, this includes the first forward pages.
    pub async fn prefetch_tables(&self, segment: SegmentId, needs_patterns: bool) -> Result<(), ReadError> {
        let Some(opened) = self.memory.get::<OpenedSegment>(&CacheKey::Footer(segment)) else {
            return Ok(());
        };
        let requests = opened.footer.tables_request().into_iter().chain(
            opened.footer.forward_requests().take(if needs_patterns { PREFETCHED_PAGES_MAX } else { 0 }),
        );
        let missing: Vec<_> = requests
            .filter(|request| !self.memory.contains(&CacheKey::OfSegment(segment, request.key.clone())))
            .collect();
        try_join_all(
            missing.into_iter().map(|request| self.read(&opened.place, request.range, ReadSize::Exact)),
        )
        .await
        .map(drop)
    }

    /// Returns the cached result of a plan on a segment.
    #[must_use]
    pub fn plan_state(&self, key: &PlanStateKey) -> Option<Arc<Vec<u8>>> {
        self.memory.get(&key.0)
    }

    pub fn keep_plan_state(&self, key: PlanStateKey, state: &[u8]) {
        self.memory.get_or_load(&key.0, &mut || Some((Arc::new(state.to_vec()), state.len())));
    }

    /// Whether a segment's footer is cached.
    pub fn is_open(&self, segment: SegmentId) -> bool {
        self.memory.contains(&CacheKey::Footer(segment))
    }

    /// The memory that a search of a segment may hold: the pages that it decompresses and, if it is read
    /// whole, its bytes.
    pub fn memory_bytes(record: &SegmentRecord) -> u64 {
        u64::from(record.range.len) + u64::from(record.footer.len)
    }

    async fn open_footer(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        record: &SegmentRecord,
        size: ReadSize,
    ) -> Result<Arc<OpenedSegment>, ReadError> {
        let read = async {
            let (place, start) =
                (place_of(manifest, record), record.footer.offset.saturating_sub(record.range.offset));
            let bytes = self
                .read(
                    &place,
                    start..start + u64::from(record.footer.len),
                    if start == 0 { ReadSize::Blocks } else { size },
                )
                .await?;
            let footer = match bytes.len() {
                ..=INLINE_FOOTER_BYTES_MAX => SegmentFooter::open(bytes),
                _ => usage::spawn_blocking(move || SegmentFooter::open(bytes)).await?,
            };
            let footer = Arc::new(footer.map_err(|source| self.corrupt(&place, source))?);
            let bytes = footer.memory_bytes();
            Ok::<_, ReadError>((OpenedSegment { place, footer }, bytes))
        };
        let opened = self.memory.get_or_read(CacheKey::Footer(record.id), read).await?;
        check(&opened.place, namespace, opened.footer.namespace()).map(|()| opened)
    }

    async fn read(
        &self,
        place: &SegmentPlace,
        range: Range<u64>,
        size: ReadSize,
    ) -> Result<Bytes, ReadError> {
        // A corrupt footer must not lead to another namespace's bytes (NS-1).
        if range.end > u64::from(place.range.len) {
            return Err(self.corrupt(
                place,
                SegmentError::Corrupt { block: "footer", reason: "a page is outside the segment" },
            ));
        }
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let read = self
            .reader
            .read(
                &place.key,
                place.range,
                place.range.offset + range.start..place.range.offset + range.end,
                size,
            )
            .await;
        read.map_err(|source| ReadError::Store { what: format!("segment {}", place.id), source })
    }

    fn corrupt(&self, place: &SegmentPlace, source: SegmentError) -> ReadError {
        self.reader.forget(place.key.as_str());
        ReadError::Segment { segment: place.id, key: place.key.to_string(), source }
    }
}

fn place_of(manifest: &Manifest, record: &SegmentRecord) -> SegmentPlace {
    SegmentPlace {
        id: record.id,
        key: Arc::new(keys::of_named_object(manifest, record.object)),
        range: record.range,
    }
}

/// NS-1: rejects a segment that belongs to another namespace, regardless of the manifest.
fn check(place: &SegmentPlace, namespace: NamespaceId, found: NamespaceId) -> Result<(), ReadError> {
    if found == namespace {
        Ok(())
    } else {
        Err(other_namespace(&place.key, format!("segment {}", place.id), namespace, found))
    }
}

/// The pages of one segment.
struct StoredSegment {
    segments: Arc<SegmentCache>,
    place: SegmentPlace,
    runtime: Handle,
}

impl SegmentSource for StoredSegment {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        Ok(super::wait(&self.runtime, self.segments.read(&self.place, range, ReadSize::Exact))?)
    }

    fn get(&self, key: &SegmentKey) -> Option<CachedValue> {
        self.segments.memory.get_any(&CacheKey::OfSegment(self.place.id, key.clone()))
    }

    fn get_or_load(
        &self,
        key: SegmentKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        self.segments.memory.get_or_load(&CacheKey::OfSegment(self.place.id, key), load)
    }

    fn replace(&self, key: SegmentKey, value: CachedValue, bytes: usize) {
        self.segments.memory.replace(CacheKey::OfSegment(self.place.id, key), value, bytes);
    }

    fn has_room_for_index(&self) -> bool {
        self.segments.memory.has_room_for_token_index()
    }

    fn check_cancelled(&self) -> Result<(), FetchError> {
        Ok(crate::usage::check().map_err(ReadError::from)?)
    }

    fn corrupt(&self, error: SegmentError) -> SegmentError {
        let _runtime = self.runtime.enter();
        SegmentError::Read { source: self.segments.corrupt(&self.place, error).into() }
    }
}
