//! A cache of opened segments, keyed by id. Segments are immutable, and one ranged read opens each.

use super::packs::other_namespace;
use super::{MemoryUsage, ReadError};
use crate::keys;
use quick_cache::{OptionsBuilder, Weighter, sync::Cache};
use siltstone_core::{NamespaceId, SegmentId};
use siltstone_format::manifest::{Manifest, SegmentRecord};
use siltstone_segment::SegmentReader;
use siltstone_store::ObjectStore;
use std::sync::Arc;

#[derive(Clone)]
struct OpenedSegment {
    reader: Arc<SegmentReader>,
    bytes: u64,
}

#[derive(Clone)]
struct OpenedWeight;

impl Weighter<SegmentId, OpenedSegment> for OpenedWeight {
    fn weight(&self, _: &SegmentId, opened: &OpenedSegment) -> u64 {
        opened.bytes
    }
}

/// Opens and caches segments.
pub struct SegmentCache {
    store: Arc<dyn ObjectStore>,
    cache: Cache<SegmentId, OpenedSegment, OpenedWeight>,
}

/// The expected number of segments, for sizing the cache's tables.
const SEGMENTS_EXPECTED: usize = 1_024;

/// A reader holds the segment's bytes, plus about as much again in decoded patterns and indexes.
const MEMORY_FACTOR: u64 = 2;

impl SegmentCache {
    pub fn new(store: Arc<dyn ObjectStore>, bytes_max: u64) -> Self {
        // One shard, because a segment that is larger than its shard would never be cached.
        let options = OptionsBuilder::new().shards(1).estimated_items_capacity(SEGMENTS_EXPECTED).weight_capacity(bytes_max).build();
        let options = options.expect("both capacities are set");
        Self { store, cache: Cache::with_options(options, OpenedWeight, Default::default(), Default::default()) }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        MemoryUsage::of(self.cache.weight(), self.cache.capacity())
    }

    /// Opens a segment that the manifest records for a namespace.
    pub async fn open(&self, manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord) -> Result<Arc<SegmentReader>, ReadError> {
        crate::usage::count_lookup(self.is_open(record.id));
        let opened = self.cache.get_or_insert_async(&record.id, self.read(manifest, record)).await?;
        check(manifest, namespace, record, opened.reader)
    }

    /// Like [`open`](Self::open), but uses the cache without adding to it.
    pub async fn open_once(&self, manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord) -> Result<Arc<SegmentReader>, ReadError> {
        let opened = match self.cache.get(&record.id) {
            Some(opened) => opened,
            None => self.read(manifest, record).await?,
        };
        check(manifest, namespace, record, opened.reader)
    }

    /// Whether a segment is cached.
    pub fn is_open(&self, segment: SegmentId) -> bool {
        self.cache.contains_key(&segment)
    }

    /// The memory that a segment uses once opened.
    pub fn memory_bytes(record: &SegmentRecord) -> u64 {
        u64::from(record.range.len) * MEMORY_FACTOR
    }

    /// Evicts replaced segments. Open views retain their references.
    pub fn forget(&self, replaced: &[SegmentId]) {
        self.cache.retain(|segment, _| !replaced.contains(segment));
    }

    async fn read(&self, manifest: &Manifest, record: &SegmentRecord) -> Result<OpenedSegment, ReadError> {
        let key = keys::of_named_object(manifest, record.object);
        let what = || format!("segment {}", record.id);
        let range = record.range.offset..record.range.end();
        let bytes = self.store.get_range(&key, range).await.map_err(|source| ReadError::Store { what: what(), source })?;
        let len = bytes.len() as u64;
        let opened = crate::usage::spawn_blocking(move || SegmentReader::open(bytes)).await.map_err(ReadError::from)?;
        let reader = opened.map_err(|source| ReadError::Segment { segment: record.id, key: key.to_string(), source })?;
        Ok(OpenedSegment { reader: Arc::new(reader), bytes: len * MEMORY_FACTOR })
    }
}

/// NS-1: rejects a segment that belongs to another namespace, regardless of the manifest.
fn check(manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord, reader: Arc<SegmentReader>) -> Result<Arc<SegmentReader>, ReadError> {
    match reader.namespace() {
        found if found == namespace => Ok(reader),
        found => Err(other_namespace(&keys::of_named_object(manifest, record.object), format!("segment {}", record.id), namespace, found)),
    }
}
