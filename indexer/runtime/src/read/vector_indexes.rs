//! A cache of opened entry vector indexes, keyed by id. Indexes are immutable.
//!
//! An index is opened with ranged reads of its graph and codes, and of its full vectors if they fit. Otherwise, full vectors are fetched only for
//! the rows that are scored.

use super::damage::DamagedIndexes;
use super::memory::{CacheKey, CacheKind, MemoryCache};
use super::{MemoryUsage, ReadError};
use crate::keys;
use bytes::Bytes;
use siltstone_core::{RowAddress, VectorIndexId};
use siltstone_format::addresses::decode_addresses;
use siltstone_format::manifest::{Manifest, VectorIndexRecord};
use siltstone_store::{ObjectKey, ObjectStore};
use siltstone_vector::{ByteRange, IndexOpener, OpenStep, Residency, VectorIndex};
use std::sync::Arc;

/// An index whose header has been read.
pub struct OpenedIndex {
    pub record: VectorIndexRecord,
    pub index: Box<dyn VectorIndex>,
    /// The address of each row, in ascending order.
    pub addresses: Vec<RowAddress>,
    pub key: ObjectKey,
}

/// Opens and caches vector indexes.
pub struct VectorIndexCache {
    store: Arc<dyn ObjectStore>,
    memory: Arc<MemoryCache>,
    damaged: DamagedIndexes,
}

/// An index is loaded entirely if it takes at most 1/N of the cache.
const WHOLE_PART: u64 = 4;

impl VectorIndexCache {
    pub fn new(store: Arc<dyn ObjectStore>, memory: Arc<MemoryCache>) -> Self {
        Self { store, memory, damaged: DamagedIndexes::default() }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        self.memory.held(CacheKind::VectorIndexes)
    }

    /// Opens an index from the manifest.
    pub async fn open(&self, manifest: &Manifest, record: &VectorIndexRecord) -> Result<Arc<OpenedIndex>, ReadError> {
        if let Some(text) = self.damaged.text_of(record.id) {
            return Err(ReadError::DamagedIndex { text });
        }
        let residence = if u64::from(record.range.len) <= self.held().bytes_max / WHOLE_PART { Residency::ALL } else { Residency::CODES };
        self.memory.get_or_read(CacheKey::VectorIndex(record.id), self.read(manifest, record, residence)).await
    }

    /// Opens an index without loading its full vectors.
    pub async fn open_codes(&self, manifest: &Manifest, record: &VectorIndexRecord) -> Result<Arc<OpenedIndex>, ReadError> {
        self.memory.get_or_read(CacheKey::VectorIndex(record.id), self.read(manifest, record, Residency::CODES)).await
    }

    /// Evicts replaced indexes. Running queries retain their references.
    pub fn forget(&self, replaced: &[VectorIndexId]) {
        self.memory.forget(|key| matches!(key, CacheKey::VectorIndex(id) if replaced.contains(id)));
        self.damaged.forget(replaced);
    }

    /// Marks an unreadable index as damaged, evicts it and returns the degradation message. Other errors are passed through.
    pub fn give_up(&self, record: &VectorIndexRecord, error: ReadError) -> Result<String, ReadError> {
        let text = self.damaged.note(record, error)?;
        self.memory.forget(|key| *key == CacheKey::VectorIndex(record.id));
        Ok(text)
    }

    /// The indexes known to be damaged.
    pub const fn damaged(&self) -> &DamagedIndexes {
        &self.damaged
    }

    /// Fetches a range of an opened index.
    pub async fn fetch(&self, opened: &OpenedIndex, range: &ByteRange) -> Result<Bytes, ReadError> {
        self.fetch_of(&opened.record, &opened.key, range).await
    }

    async fn fetch_of(&self, record: &VectorIndexRecord, key: &ObjectKey, range: &ByteRange) -> Result<Bytes, ReadError> {
        let (start, end) = (record.range.offset.saturating_add(range.start), record.range.offset.saturating_add(range.end));
        self.store.get_range(key, start..end).await.map_err(|source| ReadError::Store { what: format!("vector index {}", record.id), source })
    }

    async fn read(&self, manifest: &Manifest, record: &VectorIndexRecord, residence: Residency) -> Result<(OpenedIndex, usize), ReadError> {
        let epoch = manifest.objects.get(&record.object).map_or_else(Default::default, |object| object.record.epoch);
        let key = keys::of_object(manifest, epoch, record.object);
        let what = format!("the addresses of vector index {}", record.id);
        let at = record.addresses.range();
        let bytes = self.store.get_range(&key, at.offset..at.end()).await.map_err(|source| ReadError::Store { what, source })?;
        let addresses = decode_addresses(&bytes, &record.addresses).map_err(|source| ReadError::IndexAddresses {
            index: record.id,
            key: key.to_string(),
            source,
        })?;
        let mut open = IndexOpener::new(u64::from(record.range.len), residence);
        let damaged = |source| ReadError::VectorIndex { index: record.id, key: key.to_string(), source };
        let mut fetched = Vec::new();
        let index = loop {
            match open.advance(&fetched).map_err(damaged)? {
                OpenStep::Done(index) => break index,
                OpenStep::Fetch(ranges) => {
                    fetched.clear();
                    let reads: Vec<_> = ranges.iter().map(|range| self.fetch_of(record, &key, range)).collect();
                    fetched = futures::future::try_join_all(reads).await?;
                }
            }
        };
        // An index with a different field or rows means that the manifest is corrupt.
        let is_of_field = index.space().source() == record.field && index.space().dimension() == usize::from(record.dimension);
        if !is_of_field || index.rows() as usize != addresses.len() || index.rows() != record.vectors {
            return Err(ReadError::OtherIndex { index: record.id, key: key.to_string() });
        }
        let bytes = index.memory_bytes() + size_of_val(addresses.as_slice());
        Ok((OpenedIndex { record: record.clone(), index, addresses, key }, bytes))
    }
}
