//! A segment that is read by range and cached, as an indexer reads it.

use bytes::Bytes;
use siltstone_segment::{
    CachedValue, FetchError, Segment, SegmentBytes, SegmentError, SegmentFooter, SegmentKey, SegmentSource,
};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

pub(crate) struct RangeSource {
    bytes: Bytes,
    footer_at: usize,
    indexes_max: usize,
    cache: Mutex<HashMap<SegmentKey, CachedValue>>,
    reads: Mutex<Vec<Range<u64>>>,
}

impl RangeSource {
    pub(crate) fn new(segment: SegmentBytes) -> Arc<Self> {
        Self::with_indexes(segment, 0)
    }

    pub(crate) fn indexes(&self) -> usize {
        self.cache.lock().unwrap().keys().filter(|key| key.is_index()).count()
    }

    pub(crate) fn evict_indexes(&self) {
        self.cache.lock().unwrap().retain(|key, _| !key.is_index());
    }

    /// Lets this many hot chunks have an index.
    pub(crate) fn with_indexes(segment: SegmentBytes, indexes_max: usize) -> Arc<Self> {
        Arc::new(Self {
            indexes_max,
            bytes: segment.bytes.into(),
            footer_at: segment.footer_at,
            cache: Mutex::default(),
            reads: Mutex::default(),
        })
    }

    /// Prepares a search. All searches share the cache.
    pub(crate) fn open(self: &Arc<Self>) -> Result<Segment, SegmentError> {
        let footer = SegmentFooter::open(self.bytes.slice(self.footer_at.min(self.bytes.len())..))?;
        Ok(Segment::new(Arc::new(footer), self.clone()))
    }

    /// Returns the ranges that were read since the last call, excluding the footer.
    pub(crate) fn take_reads(&self) -> Vec<Range<u64>> {
        std::mem::take(&mut self.reads.lock().unwrap())
    }
}

impl SegmentSource for RangeSource {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        self.reads.lock().unwrap().push(range.clone());
        self.bytes.read(range)
    }

    fn has_room_for_index(&self) -> bool {
        self.indexes() < self.indexes_max
    }

    fn get(&self, key: &SegmentKey) -> Option<CachedValue> {
        self.cache.lock().unwrap().get(key).cloned()
    }

    fn replace(&self, key: SegmentKey, value: CachedValue, _: usize) {
        self.cache.lock().unwrap().insert(key, value);
    }

    fn get_or_load(
        &self,
        key: SegmentKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        self.get(&key).or_else(|| {
            load().map(|(value, _)| Arc::clone(self.cache.lock().unwrap().entry(key).or_insert(value)))
        })
    }
}
