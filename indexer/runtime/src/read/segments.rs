//! Opened segments, kept by their id: a segment never changes, so it is read once. One ranged read opens it.

use super::packs::other_namespace;
use super::{Held, ViewError};
use crate::keys;
use quick_cache::{Weighter, sync::Cache};
use siltstone_core::{NamespaceId, SegmentId};
use siltstone_format::manifest::{Manifest, SegmentRecord};
use siltstone_segment::SegmentReader;
use siltstone_store::ObjectStore;
use std::sync::Arc;

#[derive(Clone)]
struct Opened {
    reader: Arc<SegmentReader>,
    bytes: u64,
}

#[derive(Clone)]
struct OpenedWeight;

impl Weighter<SegmentId, Opened> for OpenedWeight {
    fn weight(&self, _: &SegmentId, opened: &Opened) -> u64 {
        opened.bytes
    }
}

/// Opens segments and keeps them.
pub struct Segments {
    store: Arc<dyn ObjectStore>,
    cache: Cache<SegmentId, Opened, OpenedWeight>,
}

/// Segments that the cache's tables are made for.
const SEGMENTS_EXPECTED: usize = 1_024;

/// A reader keeps the segment's bytes, and decoded patterns and indexes beside them: some as much again.
const MEMORY_FACTOR: u64 = 2;

impl Segments {
    pub fn new(store: Arc<dyn ObjectStore>, bytes_max: u64) -> Self {
        Self { store, cache: Cache::with_weighter(SEGMENTS_EXPECTED, bytes_max, OpenedWeight) }
    }

    /// What is kept now.
    pub fn held(&self) -> Held {
        Held::of(self.cache.weight(), self.cache.capacity())
    }

    /// The reader of a segment that the manifest names for a namespace.
    pub async fn open(&self, manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord) -> Result<Arc<SegmentReader>, ViewError> {
        let opened = self.cache.get_or_insert_async(&record.id, self.read(manifest, record)).await?;
        check(manifest, namespace, record, opened.reader)
    }

    /// As [`open`](Self::open), for one use: what queries keep is used, and nothing pushes it out.
    pub async fn open_once(&self, manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord) -> Result<Arc<SegmentReader>, ViewError> {
        let opened = match self.cache.get(&record.id) {
            Some(opened) => opened,
            None => self.read(manifest, record).await?,
        };
        check(manifest, namespace, record, opened.reader)
    }

    /// Whether a segment is kept now.
    pub fn is_open(&self, segment: SegmentId) -> bool {
        self.cache.contains_key(&segment)
    }

    /// What a segment takes in memory once it is open.
    pub fn memory_bytes(record: &SegmentRecord) -> u64 {
        u64::from(record.range.len) * MEMORY_FACTOR
    }

    /// Drops segments that were replaced. Views that are open keep theirs.
    pub fn forget(&self, replaced: &[SegmentId]) {
        self.cache.retain(|segment, _| !replaced.contains(segment));
    }

    async fn read(&self, manifest: &Manifest, record: &SegmentRecord) -> Result<Opened, ViewError> {
        let key = keys::of_named_object(manifest, record.object);
        let what = || format!("segment {}", record.id);
        let range = record.range.offset..record.range.end();
        let bytes = self.store.get_range(&key, range).await.map_err(|source| ViewError::Store { what: what(), source })?;
        let len = bytes.len() as u64;
        let opened = crate::usage::spawn_blocking(move || SegmentReader::open(bytes)).await.map_err(ViewError::from)?;
        let reader = opened.map_err(|source| ViewError::Segment { segment: record.id, key: key.to_string(), source })?;
        Ok(Opened { reader: Arc::new(reader), bytes: len * MEMORY_FACTOR })
    }
}

/// NS-1: a segment of another namespace is not read, whatever the manifest says.
fn check(manifest: &Manifest, namespace: NamespaceId, record: &SegmentRecord, reader: Arc<SegmentReader>) -> Result<Arc<SegmentReader>, ViewError> {
    match reader.namespace() {
        found if found == namespace => Ok(reader),
        found => Err(other_namespace(&keys::of_named_object(manifest, record.object), format!("segment {}", record.id), namespace, found)),
    }
}
