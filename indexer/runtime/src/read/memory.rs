//! The cache of everything that is decoded from immutable objects. All kinds share one budget, so memory goes
//! to whatever is being queried.
//!
//! The eviction policy is S3-FIFO: an item that is used only once, as by a scan, does not displace those that
//! are used repeatedly.

use super::MemoryUsage;
use crate::usage::count_lookup;
use parking_lot::{Mutex, RwLock};
use quick_cache::sync::{Cache, GuardResult};
use quick_cache::{DefaultHashBuilder, Lifecycle, OptionsBuilder, Weighter};
use rustc_hash::FxBuildHasher;
use siltstone_core::{ChunkId, NamespaceId, PackId, SegmentId, VectorIndexId, VectorSetId};
use siltstone_segment::{CachedValue, SegmentKey};
use siltstone_vector::clustered::Section;
use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The size of a chunk's column. It determines how many evicted keys are remembered, and a full cache only
/// keeps a column whose key it remembers from an earlier scan.
const ITEM_BYTES_EXPECTED: u64 = 4 << 10;

/// The key, the table entry and the allocations of an item.
const ITEM_OVERHEAD_BYTES: u64 = 320;

/// A linked item is looked up again after this long, so that the eviction policy sees it in use.
const LINK_AGE_MAX: Duration = Duration::from_secs(5);
const LINKS_MAX: usize = 1 << 15;
const BYTES_PER_LINK: u64 = 256 << 10;

/// A full cache keeps decoded chunks in at most 1/N of its size. One query looks up a chunk several times,
/// so the eviction policy would prefer it to the dozens of columns that fit into its place.
const STORED_CHUNKS_SHARE: u64 = 8;

/// The cache counts as full if less than 1/N is free. This must be more than the policy's queue of new items.
const FREE_SHARE: u64 = 20;

/// Identifies a cached value, and determines its type.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum CacheKey {
    /// A pinned item with the size of the budget that is used outside the cache. Changing the capacity
    /// instead would round down the number of remembered keys each time, until none are left.
    GivenUp,
    Footer(SegmentId),
    OfSegment(SegmentId, SegmentKey),
    /// The encoded result of a plan on a segment, by the hash of the plan.
    PlanState(SegmentId, [u8; 32]),
    Pack(PackId),
    /// Repacking moves chunks, and both locations stay valid. The namespace is included so that cached data
    /// was checked for it (NS-1).
    Chunk(NamespaceId, PackId, ChunkId, ChunkForm),
    /// By vector field. The value is replaced as the chunk grows.
    LiveCodes(NamespaceId, ChunkId, Box<str>),
    VectorSet(VectorSetId),
    VectorIndex(VectorIndexId),
    VectorSection(VectorIndexId, Section),
    /// The router over some indexes of one namespace.
    VectorRouter(Box<[VectorIndexId]>),
}

/// The ways in which a chunk is cached.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum ChunkForm {
    Stored,
    Rows,
    Timestamps,
    Vectors,
    VectorLayout,
}

/// The kinds whose memory use is reported.
#[derive(Clone, Copy)]
pub(super) enum CacheKind {
    Segments,
    /// Reported as a part of the segments.
    TokenIndexes,
    Chunks,
    VectorSets,
    VectorIndexes,
}

impl CacheKey {
    /// The vector indexes that the value is derived from.
    pub(super) fn vector_indexes(&self) -> &[VectorIndexId] {
        match self {
            Self::VectorIndex(id) | Self::VectorSection(id, _) => std::slice::from_ref(id),
            Self::VectorRouter(ids) => ids,
            _ => &[],
        }
    }

    const fn kind(&self) -> CacheKind {
        match self {
            Self::OfSegment(_, key) if key.is_index() => CacheKind::TokenIndexes,
            Self::GivenUp | Self::Footer(_) | Self::OfSegment(..) | Self::PlanState(..) => {
                CacheKind::Segments
            }
            Self::Pack(_) | Self::Chunk(..) | Self::LiveCodes(..) => CacheKind::Chunks,
            Self::VectorSet(_) => CacheKind::VectorSets,
            Self::VectorIndex(_) | Self::VectorSection(..) | Self::VectorRouter(_) => {
                CacheKind::VectorIndexes
            }
        }
    }
}

#[derive(Default)]
struct CacheKindUsage {
    bytes: AtomicU64,
    evictions: watch::Sender<()>,
}

/// Counts toward the usage of its kind until it is dropped.
struct CacheItem {
    value: CachedValue,
    bytes: u64,
    usage: Arc<CacheKindUsage>,
}

impl Drop for CacheItem {
    fn drop(&mut self) {
        self.usage.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        // This fails if nothing waits.
        let _ = self.usage.evictions.send(());
    }
}

/// The result of a recent lookup. Only the cache owns the item, so its eviction breaks the link.
struct ItemLink {
    key: CacheKey,
    item: Weak<CacheItem>,
    linked_at: Instant,
}

#[derive(Clone)]
struct ItemPolicy;

impl Weighter<CacheKey, Arc<CacheItem>> for ItemPolicy {
    fn weight(&self, _: &CacheKey, item: &Arc<CacheItem>) -> u64 {
        item.bytes
    }
}

impl Lifecycle<CacheKey, Arc<CacheItem>> for ItemPolicy {
    type RequestState = Vec<Arc<CacheItem>>;

    fn is_pinned(&self, key: &CacheKey, _: &Arc<CacheItem>) -> bool {
        matches!(key, CacheKey::GivenUp)
    }

    /// Items are freed after the cache's lock is released.
    fn on_evict(&self, evicted: &mut Self::RequestState, _: CacheKey, item: Arc<CacheItem>) {
        evicted.push(item);
    }
}

/// The decoded chunks that were added, oldest first, with their sizes. Some may be evicted already.
#[derive(Default)]
struct StoredChunks {
    added: VecDeque<(CacheKey, Weak<CacheItem>, u64)>,
    bytes: u64,
}

/// The memory cache of a process.
pub struct MemoryCache {
    items: Cache<CacheKey, Arc<CacheItem>, ItemPolicy, DefaultHashBuilder, ItemPolicy>,
    stored_chunks: Mutex<StoredChunks>,
    /// By the hash of their key.
    links: Box<[RwLock<Option<ItemLink>>]>,
    bytes_max: u64,
    /// The part of the budget that is used outside the cache.
    given_up: AtomicU64,
    /// Held while that changes.
    resizing: Mutex<()>,
    /// The part of that which cannot be evicted.
    set_aside: AtomicU64,
    /// By [`CacheKind`].
    usage: [Arc<CacheKindUsage>; 5],
}

impl MemoryCache {
    /// Creates an empty cache that holds at most `bytes_max` bytes.
    #[must_use]
    pub fn new(bytes_max: u64) -> Self {
        let items = (bytes_max / ITEM_BYTES_EXPECTED).clamp(256, 1 << 20) as usize;
        let links = (0..((bytes_max / BYTES_PER_LINK) as usize).clamp(32, LINKS_MAX))
            .map(|_| RwLock::default())
            .collect();
        // One shard, because an item that is larger than its shard would never be cached.
        let options = OptionsBuilder::new()
            .shards(1)
            .estimated_items_capacity(items)
            .weight_capacity(bytes_max)
            .build();
        let items = Cache::with_options(
            options.expect("both capacities are set"),
            ItemPolicy,
            Default::default(),
            ItemPolicy,
        );
        let cache = Self {
            items,
            stored_chunks: Mutex::default(),
            links,
            bytes_max,
            given_up: 0.into(),
            resizing: Mutex::default(),
            set_aside: 0.into(),
            usage: Default::default(),
        };
        // In an empty cache, the pinned item bypasses the small queue of new items.
        cache.give_up(0, 0);
        cache
    }

    /// Returns the usage of one kind. Its limit is the whole budget.
    pub(super) fn held(&self, kind: CacheKind) -> MemoryUsage {
        MemoryUsage::of(self.usage[kind as usize].bytes.load(Ordering::Relaxed), self.bytes_max)
    }

    /// Changes the part of the budget that a kind holds outside the cache, for data that is too expensive to
    /// rebuild after an eviction.
    pub(super) fn set_aside(&self, kind: CacheKind, before: u64, after: u64) {
        self.usage[kind as usize].bytes.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        self.set_aside.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        self.give_up(before, after);
    }

    pub(crate) fn set_aside_bytes(&self) -> u64 {
        self.set_aside.load(Ordering::Relaxed)
    }

    /// Changes a part of the budget that is used outside the cache, and evicts items to fit into the rest.
    pub(crate) fn give_up(&self, before: u64, after: u64) {
        let _resizing = self.resizing.lock();
        let given_up = self.given_up().bytes.saturating_sub(before).saturating_add(after);
        self.given_up.store(given_up, Ordering::Relaxed);
        let item =
            CacheItem { value: Arc::new(()), bytes: self.bytes_max.min(given_up), usage: Arc::default() };
        self.items.insert(CacheKey::GivenUp, Arc::new(item));
    }

    /// Returns the whole budget, and the part that is used outside the cache, which may be larger.
    pub(super) fn given_up(&self) -> MemoryUsage {
        MemoryUsage::of(self.given_up.load(Ordering::Relaxed), self.bytes_max)
    }

    pub(crate) fn capacity(&self) -> u64 {
        self.bytes_max.saturating_sub(self.given_up().bytes)
    }

    /// Token indexes only save time, so they get a quarter of the cache, or more while half of it is free.
    pub(super) fn has_room_for_token_index(&self) -> bool {
        self.held(CacheKind::TokenIndexes).bytes < self.capacity() / 4
            || self.items.weight() < self.bytes_max / 2
    }

    pub(super) fn contains(&self, key: &CacheKey) -> bool {
        self.items.contains_key(key)
    }

    pub(super) fn get_any(&self, key: &CacheKey) -> Option<CachedValue> {
        self.items.get(key).map(|item| Arc::clone(&item.value)).inspect(|_| count_lookup(true))
    }

    pub(super) fn get<T: Send + Sync + 'static>(&self, key: &CacheKey) -> Option<Arc<T>> {
        self.get_any(key)?.downcast().ok()
    }

    /// Like [`get`](Self::get), for items that most queries use. It seldom takes the lock of the whole cache.
    pub(super) fn get_linked<T: Send + Sync + 'static>(&self, key: &CacheKey) -> Option<Arc<T>> {
        let link = &self.links[FxBuildHasher.hash_one(key) as usize % self.links.len()];
        let is_current = |link: &&ItemLink| link.key == *key && link.linked_at.elapsed() < LINK_AGE_MAX;
        let linked = link.read().as_ref().filter(is_current).and_then(|link| link.item.upgrade());
        let item = linked.or_else(|| {
            let item = self.items.get(key)?;
            *link.write() =
                Some(ItemLink { key: key.clone(), item: Arc::downgrade(&item), linked_at: Instant::now() });
            Some(item)
        })?;
        count_lookup(true);
        Arc::clone(&item.value).downcast().ok()
    }

    /// Changes whenever an item of a kind is evicted.
    pub(super) fn evictions(&self, kind: CacheKind) -> watch::Receiver<()> {
        self.usage[kind as usize].evictions.subscribe()
    }

    /// Returns a cached value, or else that of `read`, which also returns its size. Concurrent callers share
    /// one read.
    pub(super) async fn get_or_read<T, E>(
        &self,
        key: CacheKey,
        read: impl Future<Output = Result<(T, usize), E>>,
    ) -> Result<Arc<T>, E>
    where
        T: Send + Sync + 'static,
    {
        let guard = match self.items.get_value_or_guard_async(&key).await {
            Ok(item) => match Arc::clone(&item.value).downcast() {
                Ok(value) => return Ok(value).inspect(|_| count_lookup(true)),
                Err(_) => None,
            },
            Err(guard) => Some(guard),
        };
        count_lookup(false);
        let (value, bytes) = read.await.map(|(value, bytes)| (Arc::new(value), bytes))?;
        // This fails only if the key was removed in the meantime.
        let _ = guard.and_then(|guard| Some(guard.insert(self.admit(&key, value.clone(), bytes)?)));
        Ok(value)
    }

    /// Like [`get_or_read`](Self::get_or_read), for query threads.
    pub(super) fn get_or_load(
        &self,
        key: &CacheKey,
        load: &mut dyn FnMut() -> Option<(CachedValue, usize)>,
    ) -> Option<CachedValue> {
        let guard = match self.items.get_value_or_guard(key, None) {
            GuardResult::Value(item) => return Some(Arc::clone(&item.value)).inspect(|_| count_lookup(true)),
            GuardResult::Guard(guard) => Some(guard),
            GuardResult::Timeout => None,
        };
        count_lookup(false);
        let (value, bytes) = load()?;
        let _ = guard.and_then(|guard| Some(guard.insert(self.admit(key, Arc::clone(&value), bytes)?)));
        Some(value)
    }

    pub(super) fn replace(&self, key: CacheKey, value: CachedValue, bytes: usize) {
        match self.admit(&key, value, bytes) {
            Some(item) => self.items.insert(key, item),
            None => drop(self.items.remove(&key)),
        }
    }

    /// Returns the item to insert, or `None` if it would empty the cache and still not fit.
    fn admit(&self, key: &CacheKey, value: CachedValue, bytes: usize) -> Option<Arc<CacheItem>> {
        let bytes = bytes as u64 + ITEM_OVERHEAD_BYTES;
        let capacity = self.capacity();
        if bytes > capacity {
            return None;
        }
        while let Some((key, chunk)) = self.excess_chunk(capacity, bytes) {
            self.items.remove_if(&key, |item| Arc::as_ptr(item) == chunk.as_ptr());
        }
        let usage = Arc::clone(&self.usage[key.kind() as usize]);
        usage.bytes.fetch_add(bytes, Ordering::Relaxed);
        let item = Arc::new(CacheItem { value, bytes, usage });
        if matches!(key, CacheKey::Chunk(.., ChunkForm::Stored)) {
            let mut chunks = self.stored_chunks.lock();
            chunks.added.push_back((key.clone(), Arc::downgrade(&item), bytes));
            chunks.bytes += bytes;
        }
        Some(item)
    }

    /// Returns the oldest decoded chunk if it must make room for an item of this size.
    fn excess_chunk(&self, capacity: u64, item_bytes: u64) -> Option<(CacheKey, Weak<CacheItem>)> {
        let mut chunks = self.stored_chunks.lock();
        if chunks.bytes <= capacity / STORED_CHUNKS_SHARE {
            return None;
        }
        // Counting evicted chunks bounds the length of the queue.
        let used_bytes = self.items.weight().max(chunks.bytes) + item_bytes;
        if used_bytes <= self.bytes_max - self.bytes_max / FREE_SHARE {
            return None;
        }
        let (key, chunk, bytes) = chunks.added.pop_front()?;
        chunks.bytes -= bytes;
        Some((key, chunk))
    }

    /// Evicts the items of replaced data. Running queries retain their references.
    pub(super) fn forget(&self, is_replaced: impl Fn(&CacheKey) -> bool) {
        // `retain` would hold the lock of the only shard throughout. The iterator takes it for each item.
        for (key, _item) in self.items.iter() {
            if key != CacheKey::GivenUp && is_replaced(&key) {
                self.items.remove(&key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(cache: &MemoryCache, key: CacheKey) {
        cache.get_or_load(&key, &mut || Some((Arc::new(()), 10_000)));
    }

    #[test]
    fn links_follow_their_key_through_collisions_evictions_and_reloads() {
        let cache = MemoryCache::new(1 << 20);
        let key = |id| CacheKey::Pack(PackId(id));
        let put = |id, value: u64| cache.get_or_load(&key(id), &mut || Some((Arc::new(value), 8)));
        for id in 0..4 * cache.links.len() as u64 {
            put(id, id);
            assert_eq!(cache.get_linked(&key(id)), Some(Arc::new(id)));
        }
        let _in_use = cache.get_linked::<u64>(&key(0)).unwrap();
        let [own, other] = [CacheKind::Chunks, CacheKind::Segments].map(|kind| cache.evictions(kind));
        cache.forget(|other| *other == key(0));
        assert!(own.has_changed().unwrap() && !other.has_changed().unwrap());
        assert_eq!(cache.get_linked::<u64>(&key(0)), None);
        put(0, 7);
        assert_eq!(cache.get_linked(&key(0)), Some(Arc::new(7_u64)));
    }

    #[test]
    fn lookups_proceed_while_replaced_items_are_evicted() {
        let cache = Arc::new(MemoryCache::new(1 << 20));
        let kept = || CacheKey::Footer(SegmentId(1));
        load(&cache, kept());
        (0..10).for_each(|id| load(&cache, CacheKey::Pack(PackId(id))));
        cache.forget(|key| {
            let (sender, found) = std::sync::mpsc::channel();
            let cache = Arc::clone(&cache);
            std::thread::spawn(move || sender.send(cache.get_any(&kept()).is_some()));
            assert_eq!(found.recv_timeout(Duration::from_secs(60)), Ok(true));
            *key != kept()
        });
        assert_eq!(cache.held(CacheKind::Chunks).bytes, 0);
    }

    #[test]
    fn repeated_scan_of_small_columns_displaces_unused_items() {
        let cache = MemoryCache::new(32 << 20);
        cache.give_up(0, 32 << 20);
        cache.give_up(32 << 20, 0);
        (0..4_000).for_each(|id| load(&cache, CacheKey::Pack(PackId(id))));
        let columns = || (0..2_000).map(|id| CacheKey::Footer(SegmentId(id)));
        columns().chain(columns()).for_each(|key| load(&cache, key));
        assert!(columns().filter(|key| cache.contains(key)).count() > 1_900);
    }

    #[test]
    fn given_up_memory_is_evicted_and_stays_unused() {
        let cache = MemoryCache::new(1 << 20);
        let fill = || (0..300).for_each(|id| load(&cache, CacheKey::Pack(PackId(id))));
        let held = || cache.held(CacheKind::Chunks).bytes;
        fill();
        cache.give_up(0, 1 << 19);
        assert!((400_000..=1 << 19).contains(&held()));
        cache.forget(|_| true);
        fill();
        (0..2).for_each(|_| cache.replace(CacheKey::Footer(SegmentId(1)), Arc::new(()), 600_000));
        assert!((400_000..=1 << 19).contains(&held()));
        cache.give_up(1 << 19, 2 << 20);
        assert_eq!(held(), 0);
    }

    #[test]
    fn decoded_chunks_use_free_memory_but_displace_no_columns() {
        let cache = MemoryCache::new(1 << 20);
        let chunk = |id| CacheKey::Chunk(NamespaceId(1), PackId(1), ChunkId(id), ChunkForm::Stored);
        (0..90).for_each(|id| load(&cache, chunk(id)));
        assert!(cache.contains(&chunk(0)));
        let columns = || (0..70).map(|id| CacheKey::Footer(SegmentId(id)));
        columns().for_each(|key| load(&cache, key));
        (100..1_000).flat_map(|id| [id; 3]).for_each(|id| load(&cache, chunk(id)));
        assert!(columns().chain((985..1_000).map(chunk)).all(|key| cache.contains(&key)));
    }

    #[test]
    fn scan_stays_within_budget_and_keeps_reused_entries() {
        let cache = MemoryCache::new(1 << 20);
        let footers = || (0..30).map(|id| CacheKey::Footer(SegmentId(id)));
        footers().chain(footers()).for_each(|key| load(&cache, key));
        (0..10_000).for_each(|id| load(&cache, CacheKey::Pack(PackId(id))));
        assert!(footers().all(|key| cache.contains(&key)));
        let (segments, chunks) = (cache.held(CacheKind::Segments).bytes, cache.held(CacheKind::Chunks).bytes);
        assert!(chunks > 1 << 19 && segments + chunks <= 1 << 20, "{segments} and {chunks}");
        cache.forget(|key| matches!(key, CacheKey::Pack(_)));
        assert_eq!(cache.held(CacheKind::Chunks).bytes, 0);
    }
}
