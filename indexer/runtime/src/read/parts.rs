//! Reads ranges of packs, segments and slices, through the disk cache if there is one.

use super::DamagedObjects;
use crate::storage::DiskCache;
use bytes::Bytes;
use siltstone_format::manifest::ByteRange;
use siltstone_store::{ObjectKey, ObjectStore, StoreError};
use std::ops::Range;
use std::sync::Arc;

/// How much of a part is fetched on a miss.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadSize {
    /// Only the range.
    Exact,
    /// The blocks around the range, because its neighbours are likely to be read too.
    Blocks,
    /// Only the range, bypassing the disk cache.
    Uncached,
}

/// The object store, and the disk cache in front of it.
#[derive(Clone)]
pub struct PartReader {
    pub store: Arc<dyn ObjectStore>,
    pub disk_cache: Option<DiskCache>,
    pub damaged: Arc<DamagedObjects>,
}

impl PartReader {
    pub(super) async fn read(
        &self,
        key: &ObjectKey,
        part: ByteRange,
        range: Range<u64>,
        size: ReadSize,
    ) -> Result<Bytes, StoreError> {
        let read = match (&self.disk_cache, size) {
            (Some(cache), ReadSize::Exact) => {
                cache.read_exact_range(key, &(part.offset..part.end()), range).await
            }
            (Some(cache), ReadSize::Blocks) => cache.read(key, &(part.offset..part.end()), range).await,
            (None, _) | (_, ReadSize::Uncached) => self.store.get_range(key, range).await,
        };
        read.inspect_err(|error| self.damaged.note_failed_read(key, error))
    }

    /// How to read small scattered ranges of this much data. Whole blocks fill the disk cache with few
    /// requests, but only help if they stay there.
    pub(super) fn size_for_scattered(&self, total_bytes: u64) -> ReadSize {
        if self.disk_cache.as_ref().is_some_and(|cache| total_bytes <= cache.bytes_max()) {
            ReadSize::Blocks
        } else {
            ReadSize::Exact
        }
    }

    /// Reads exactly a range that has its own checksum from the disk cache, if it is there.
    pub(super) async fn read_unverified(
        &self,
        key: &ObjectKey,
        part: ByteRange,
        range: ByteRange,
        size: ReadSize,
    ) -> Option<Bytes> {
        let part = if size == ReadSize::Blocks { part } else { range };
        self.disk_cache
            .as_ref()?
            .read_unverified(key, &(part.offset..part.end()), &(range.offset..range.end()))
            .await
    }

    /// Reads exactly a range that has its own checksum, if it is in the page cache.
    pub(super) fn try_read_unverified(
        &self,
        key: &ObjectKey,
        part: ByteRange,
        range: ByteRange,
        size: ReadSize,
    ) -> Option<Bytes> {
        let part = if size == ReadSize::Blocks { part } else { range };
        let range = range.offset..range.end();
        match &self.disk_cache {
            Some(cache) => cache.try_read_unverified(key, &(part.offset..part.end()), &range),
            None => self.store.try_get_range(key, range),
        }
    }

    /// Starts reading a range into the disk cache, if there is one.
    pub(super) fn prefetch(&self, key: &ObjectKey, part: ByteRange, range: ByteRange, size: ReadSize) {
        let part = if size == ReadSize::Blocks { part } else { range };
        if let Some(cache) = &self.disk_cache {
            cache.prefetch(key, &(part.offset..part.end()), &(range.offset..range.end()));
        }
    }

    /// Evicts an object that was found to be corrupt from the disk cache, and requests its inspection.
    pub(super) fn forget(&self, key: &str) {
        self.damaged.suspect(key);
        if let Some(cache) = &self.disk_cache {
            cache.forget(key);
        }
    }
}
