//! The disk cache. Stores ranges of immutable objects in files on the local disk.
//!
//! A *part* is a range that the manifest references, such as a pack or a segment. It is cached in blocks that
//! never extend beyond it, because an object holds parts of many namespaces and an expired part must be
//! removable on its own. Any disk error is treated as a miss.
//!
//! The files survive a restart. A process uses only those that came from its own store and that its manifest
//! references.
//!
//! Not handled here: choosing packs to read ahead (`siltstone-search`).

mod block;
mod files;
mod identity;
mod index;
mod layout;
mod store;
mod sweep;

pub use files::CacheDirectory;

use crate::usage::WorkContext;
use block::CacheBlock;
use bytes::Bytes;
use files::BlockFiles;
use futures::future::{BoxFuture, FutureExt, Shared};
use futures::stream::{self, StreamExt, TryStreamExt};
use identity::StoreIdentity;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_format::manifest::Manifest;
use siltstone_metrics::MetricFamilies;
use siltstone_store::{ObjectKey, ObjectStore, StoreError, StoreFault, StoreOperation};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::Instant;

/// Disk cache limits.
#[derive(Clone, Copy, Debug)]
pub struct CacheConfig {
    /// The maximum total size of the files. 0 disables the cache.
    pub bytes_max: u64,
    /// The maximum number of files. Each uses some memory.
    pub files_max: usize,
    /// The block size. S3 transfers 2 MiB in about its time to first byte.
    pub block_bytes: u64,
    /// The maximum bytes in memory in transit from the store to the disk. Read-ahead uses at most half.
    pub transfer_bytes_max: u64,
    /// Bytes of a namespace's newest packs that are read ahead.
    pub read_ahead_bytes_max: u64,
}

impl Default for CacheConfig {
    fn default() -> Self {
        Self {
            bytes_max: 1 << 30,
            files_max: 128 << 10,
            block_bytes: 2 << 20,
            transfer_bytes_max: 128 << 20,
            read_ahead_bytes_max: 64 << 20,
        }
    }
}

/// The memory of transfers is counted in units of this size.
const TRANSFER_UNIT_BYTES: u64 = 4 << 10;

/// The maximum number of concurrent store requests. Each needs a connection, and one cold query issues up
/// to 512.
const REQUESTS_MAX: usize = 1_024;

/// The maximum numbers of concurrent blocking reads and writes. Each occupies a thread of the pool that
/// queries also run on.
const DISK_READS_MAX: usize = 32;
const DISK_WRITES_MAX: usize = 8;

/// A single read may fill at most 1/N of the cache.
const READ_SHARE: u64 = 4;

/// A part of at most 1/N of a block is cheaper to fetch whole, with its neighbours, than page by page.
const SMALL_PART_SHARE: u64 = 2;

/// The number of blocks of one read that are fetched concurrently.
const CONCURRENT_BLOCK_READS: usize = 32;

/// A block being fetched from the store. Yields `None` if the process is shutting down.
type Transfer = Shared<BoxFuture<'static, Option<Result<Bytes, StoreError>>>>;

/// A store wrapper that caches ranges on disk. Cheap to clone; clones share state.
#[derive(Clone)]
pub struct DiskCache {
    inner: Arc<Inner>,
}

struct Inner {
    config: CacheConfig,
    store: Arc<dyn ObjectStore>,
    files: BlockFiles,
    /// A block stays here until its file is written, so that it is always in one of the two places.
    transfers: Mutex<FxHashMap<CacheBlock, Transfer>>,
    transfer_units: Semaphore,
    prefetch_units: Arc<Semaphore>,
    requests: Semaphore,
    disk_reads: Semaphore,
    disk_writes: Semaphore,
    hits: AtomicU64,
    misses: AtomicU64,
    prefetches: AtomicU64,
}

enum Lookup {
    OnDisk,
    Transfer(Transfer),
    Uncached,
}

impl DiskCache {
    /// Opens the cache in front of a store, with the files that an earlier process cached from that store.
    pub async fn open(
        config: CacheConfig,
        directory: CacheDirectory,
        store: Arc<dyn ObjectStore>,
        manifest: Manifest,
    ) -> Self {
        let identity = StoreIdentity::of(&*store, &manifest).await;
        // Do not wait for a sweep: if the store and its metadata were rolled back together, unreferenced keys
        // will be reused for other bytes.
        Self::load(config, directory, store, identity, move |blocks| sweep::referenced(blocks, &manifest))
            .await
    }

    async fn load(
        config: CacheConfig,
        directory: CacheDirectory,
        store: Arc<dyn ObjectStore>,
        identity: StoreIdentity,
        select: impl FnOnce(&[CacheBlock]) -> Vec<bool> + Send + 'static,
    ) -> Self {
        let config = CacheConfig { block_bytes: config.block_bytes.max(1), ..config };
        // Even with little memory, allow one read-ahead block in addition to one that a reader is waiting
        // for.
        let half = units_of((config.transfer_bytes_max / 2).max(config.block_bytes)) as usize;
        let inner = Inner {
            config,
            store,
            files: BlockFiles::new(directory, identity, config.bytes_max, config.files_max),
            transfers: Mutex::default(),
            transfer_units: Semaphore::new(2 * half),
            prefetch_units: Arc::new(Semaphore::new(half)),
            requests: Semaphore::new(REQUESTS_MAX),
            disk_reads: Semaphore::new(DISK_READS_MAX),
            disk_writes: Semaphore::new(DISK_WRITES_MAX),
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
            prefetches: AtomicU64::new(0),
        };
        let cache = Self { inner: Arc::new(inner) };
        cache.on_disk(|files| files.load(select)).await;
        // Removing thousands of files takes many seconds and must not delay startup.
        let inner = cache.inner.clone();
        tokio::task::spawn_blocking(move || inner.files.remove_unused());
        cache
    }

    /// The size limit of the cache.
    pub(crate) fn bytes_max(&self) -> u64 {
        self.inner.config.bytes_max
    }

    /// The maximum read-ahead per namespace, in bytes.
    pub(crate) fn read_ahead_bytes_max(&self) -> u64 {
        self.inner.config.read_ahead_bytes_max.min(self.inner.config.bytes_max / READ_SHARE)
    }

    /// Reads `wanted`, which must be within `part`.
    ///
    /// # Errors
    /// Only store errors. Disk errors are treated as misses.
    pub async fn read(
        &self,
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        match self.blocks(key, part, &wanted).as_slice() {
            [] => {
                self.inner.misses.fetch_add(1, Ordering::Relaxed);
                self.inner.store.get_range(key, wanted).await
            }
            [block] => self.read_block(block, &wanted).await,
            blocks => {
                let reads: Vec<_> = blocks.iter().map(|block| self.read_block(block, &wanted)).collect();
                let mut reads = stream::iter(reads).buffered(CONCURRENT_BLOCK_READS);
                let mut bytes = Vec::with_capacity((wanted.end - wanted.start) as usize);
                while let Some(read) = reads.try_next().await? {
                    bytes.extend_from_slice(&read);
                }
                Ok(bytes.into())
            }
        }
    }

    /// Reads `wanted` from the blocks of `part` if all that cover it are on disk or in flight. Otherwise,
    /// fetches and caches only `wanted`.
    ///
    /// The result does not keep a larger block in memory, so the caller may retain it.
    pub async fn read_exact_range(
        &self,
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        if !self.has_blocks(key, &wanted, &wanted) && self.has_blocks(key, part, &wanted) {
            return Ok(Bytes::copy_from_slice(&self.read(key, part, wanted).await?));
        }
        self.read(key, &wanted, wanted.clone()).await
    }

    /// Reads exactly `wanted` if one block of `part` on disk has it. The bytes may be corrupt, so the range
    /// must have its own checksum. If that fails, [`read`](Self::read) replaces the block.
    pub(crate) async fn read_unverified(
        &self,
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: &Range<u64>,
    ) -> Option<Bytes> {
        if let Some(bytes) = self.try_read_unverified(key, part, wanted) {
            return Some(bytes);
        }
        let (block, within) =
            self.only_block(key, part, wanted).filter(|(block, _)| self.inner.files.contains(block))?;
        let bytes = self.read_blocking(move |files| files.read_unverified(&block, &within)).await?;
        self.inner.hits.fetch_add(1, Ordering::Relaxed);
        Some(bytes)
    }

    /// Like `read_unverified`, but only from the page cache.
    pub(crate) fn try_read_unverified(
        &self,
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: &Range<u64>,
    ) -> Option<Bytes> {
        let (block, within) = self.only_block(key, part, wanted)?;
        let bytes = self.inner.files.try_read_unverified(&block, &within)?;
        self.inner.hits.fetch_add(1, Ordering::Relaxed);
        Some(bytes)
    }

    /// Returns the block that has all of `wanted`, and the range within it.
    fn only_block(
        &self,
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: &Range<u64>,
    ) -> Option<(CacheBlock, Range<u64>)> {
        let blocks = CacheBlock::covering(key, part, wanted, self.inner.config.block_bytes);
        let [block] = <[_; 1]>::try_from(blocks).ok()?;
        let within = wanted.start - block.range.start..wanted.end - block.range.start;
        Some((block, within))
    }

    /// Whether the blocks of `part` that cover `wanted` are all on disk or in flight.
    fn has_blocks(&self, key: &ObjectKey, part: &Range<u64>, wanted: &Range<u64>) -> bool {
        let blocks = self.blocks(key, part, wanted);
        let transfers = self.inner.transfers.lock();
        !blocks.is_empty()
            && blocks.iter().all(|block| transfers.contains_key(block) || self.inner.files.contains(block))
    }

    /// Starts fetching `wanted` from its end, without waiting. Returns false if there is currently no
    /// capacity for all of it.
    pub fn prefetch(&self, key: &ObjectKey, part: &Range<u64>, wanted: &Range<u64>) -> bool {
        let Inner { files, transfers, prefetch_units, prefetches, .. } = self.inner.as_ref();
        for block in self.blocks(key, part, wanted).into_iter().rev() {
            let mut transfers = transfers.lock();
            if transfers.contains_key(&block) || files.contains(&block) {
                continue;
            }
            let permit = prefetch_units.clone().try_acquire_many_owned(units_of(block.len())).ok();
            if permit.is_none() || !files.takes_writes() {
                return false;
            }
            prefetches.fetch_add(1, Ordering::Relaxed);
            self.transfer(vec![block], permit, &mut transfers);
        }
        true
    }

    /// Starts fetching small parts that are about to be read. Neighbours share a request.
    pub(crate) fn fetch_small_parts(&self, parts: impl Iterator<Item = (ObjectKey, Range<u64>)>) {
        let Inner { config, files, transfers, prefetches, .. } = self.inner.as_ref();
        let small = parts.filter(|(_, part)| part.end - part.start <= config.block_bytes / SMALL_PART_SHARE);
        let mut blocks: Vec<_> = small.flat_map(|(key, part)| self.blocks(&key, &part, &part)).collect();
        if blocks.is_empty() || !files.takes_writes() {
            return;
        }
        // The smallest save the most requests for their bytes.
        blocks.sort_by_key(CacheBlock::len);
        blocks.truncate(config.files_max / READ_SHARE as usize);
        let mut room = config.transfer_bytes_max.min(config.bytes_max / READ_SHARE);
        let mut transfers = transfers.lock();
        blocks.retain(|block| {
            room = room.saturating_sub(block.len());
            room > 0 && !transfers.contains_key(block) && !files.contains(block)
        });
        for run in CacheBlock::runs(blocks, config.block_bytes) {
            prefetches.fetch_add(run.len() as u64, Ordering::Relaxed);
            self.transfer(run, None, &mut transfers);
        }
    }

    /// Evicts the blocks of an object found to be corrupt. The store may have sent wrong bytes, or the object
    /// may be restored from a backup.
    pub fn forget(&self, key: &str) {
        let (cache, key) = (self.clone(), key.to_owned());
        tokio::spawn(async move {
            cache
                .on_disk(move |files| {
                    files
                        .blocks()
                        .iter()
                        .filter(|block| block.key.as_str() == key)
                        .for_each(|block| files.remove(block))
                })
                .await
        });
    }

    /// Adds the cache's Prometheus metrics.
    pub fn families(&self, families: &mut MetricFamilies) {
        let Inner { config, files, hits, misses, prefetches, .. } = self.inner.as_ref();
        let counts = files.counts();
        families.gauge("disk_cache_bytes", "Bytes in the disk cache.", counts.bytes as f64);
        families.gauge(
            "disk_cache_bytes_max",
            "Size limit of the disk cache in bytes.",
            config.bytes_max as f64,
        );
        let reads = [("hit", hits), ("miss", misses), ("prefetch", prefetches)]
            .map(|(name, count)| (name, count.load(Ordering::Relaxed) as f64));
        families.counters(
            "disk_cache_reads_total",
            "Block reads, by result. A miss or a prefetch reads from the object store.",
            "result",
            reads,
        );
        families.counter(
            "disk_cache_evictions_total",
            "Blocks evicted from the disk cache.",
            counts.evictions as f64,
        );
        families.counter(
            "disk_cache_failures_total",
            "Cache files that were corrupt or could not be read, written or removed.",
            counts.failures as f64,
        );
    }

    /// Returns the blocks that cover `wanted`, or none if the read should bypass the cache.
    fn blocks(&self, key: &ObjectKey, part: &Range<u64>, wanted: &Range<u64>) -> Vec<CacheBlock> {
        let blocks = CacheBlock::covering(key, part, wanted, self.inner.config.block_bytes);
        let fits =
            blocks.iter().map(CacheBlock::len).sum::<u64>() <= self.inner.config.bytes_max / READ_SHARE;
        if fits && key.as_str().len() <= layout::KEY_BYTES_MAX { blocks } else { Vec::new() }
    }

    /// Reads the part of `wanted` that is in a block.
    async fn read_block(&self, block: &CacheBlock, wanted: &Range<u64>) -> Result<Bytes, StoreError> {
        let wanted = wanted.start.max(block.range.start)..wanted.end.min(block.range.end);
        let within = (wanted.start - block.range.start) as usize..(wanted.end - block.range.start) as usize;
        let mut lookup = self.look_up(block);
        if matches!(lookup, Lookup::OnDisk) {
            if let Some(bytes) = self.read_file(block, &within).await {
                self.inner.hits.fetch_add(1, Ordering::Relaxed);
                return Ok(bytes);
            }
            lookup = self.look_up(block);
        }
        if let Lookup::Transfer(transfer) = lookup
            && let Some(bytes) = transfer.await
        {
            return Ok(bytes?.slice(within));
        }
        self.inner.misses.fetch_add(1, Ordering::Relaxed);
        self.inner.store.get_range(&block.key, wanted).await
    }

    async fn read_file(&self, block: &CacheBlock, within: &Range<usize>) -> Option<Bytes> {
        // Otherwise, a task whose reads all complete immediately would never yield.
        tokio::task::coop::consume_budget().await;
        if let Some(bytes) = self.inner.files.try_read(block, within) {
            return Some(bytes);
        }
        let (block, within) = (block.clone(), within.clone());
        self.read_blocking(move |files| files.read(&block, &within)).await
    }

    async fn read_blocking(
        &self,
        read: impl FnOnce(&BlockFiles) -> Option<Bytes> + Send + 'static,
    ) -> Option<Bytes> {
        // In its own task, so that a reader that is not being polled cannot hold a permit.
        let cache = self.clone();
        let read = tokio::spawn(WorkContext::current().scope(async move {
            let _permit = cache.inner.disk_reads.acquire().await;
            cache.on_disk(read).await.flatten()
        }));
        read.await.ok().flatten()
    }

    /// Locates a block. On a miss, starts a transfer if the cache currently accepts writes.
    fn look_up(&self, block: &CacheBlock) -> Lookup {
        let mut transfers = self.inner.transfers.lock();
        if let Some(transfer) = transfers.get(block) {
            self.inner.hits.fetch_add(1, Ordering::Relaxed);
            return Lookup::Transfer(transfer.clone());
        }
        if self.inner.files.contains(block) {
            return Lookup::OnDisk;
        }
        if !self.inner.files.takes_writes() {
            return Lookup::Uncached;
        }
        self.inner.misses.fetch_add(1, Ordering::Relaxed);
        self.transfer(vec![block.clone()], None, &mut transfers);
        transfers.get(block).cloned().map_or(Lookup::Uncached, Lookup::Transfer)
    }

    /// Fetches a run of blocks in its own task, because the first reader may cancel while others wait.
    /// Readers get the bytes before they are written to disk.
    fn transfer(
        &self,
        run: Vec<CacheBlock>,
        prefetch_permit: Option<OwnedSemaphorePermit>,
        transfers: &mut FxHashMap<CacheBlock, Transfer>,
    ) {
        let Some(mut span) = run.first().cloned() else { return };
        let mut senders = Vec::with_capacity(run.len());
        for block in &run {
            let (sender, receiver) = oneshot::channel();
            transfers.insert(block.clone(), receiver.map(Result::ok).boxed().shared());
            senders.push(sender);
            span.range.end = span.range.end.max(block.range.end);
        }
        let cache = self.clone();
        tokio::spawn(WorkContext::current().detached().scope(async move {
            let is_prefetch = prefetch_permit.is_some();
            let _permits =
                (prefetch_permit, cache.inner.transfer_units.acquire_many(units_of(span.len())).await);
            let finish = || run.iter().for_each(|block| _ = cache.inner.transfers.lock().remove(block));
            let fetched: Vec<_> = match cache.fetch(&span).await {
                Ok(bytes) => run.iter().map(|block| (block.clone(), block.cut_from(&span, &bytes))).collect(),
                Err(error) => {
                    // Remove the transfers first, so that a retry does not get the same failure.
                    finish();
                    return senders.into_iter().for_each(|sender| _ = sender.send(Err(error.clone())));
                }
            };
            for (sender, (_, bytes)) in senders.into_iter().zip(&fetched) {
                let _ = sender.send(Ok(bytes.clone()));
            }
            let first_read = (!is_prefetch).then(Instant::now);
            let _permit = cache.inner.disk_writes.acquire().await;
            let write = move |files: &BlockFiles| {
                for (block, bytes) in fetched {
                    files.write(block, &bytes, first_read);
                }
            };
            cache.on_disk(write).await;
            finish();
        }));
    }

    async fn fetch(&self, block: &CacheBlock) -> Result<Bytes, StoreError> {
        let _permit = self.inner.requests.acquire().await;
        let bytes = self.inner.store.get_range(&block.key, block.range.clone()).await?;
        let (want, got) = (block.len(), bytes.len() as u64);
        if want == got {
            Ok(bytes)
        } else {
            Err(StoreFault::ShortRead { want, got }.at(StoreOperation::GetRange, &block.key))
        }
    }

    /// Runs file operations on a blocking thread. Returns `None` if the process is shutting down.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&BlockFiles) -> T + Send + 'static,
    ) -> Option<T> {
        let inner = self.inner.clone();
        crate::usage::spawn_blocking(move || work(&inner.files)).await.ok()
    }
}

fn units_of(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(TRANSFER_UNIT_BYTES)).unwrap_or(u32::MAX)
}

#[cfg(test)]
#[path = "cache_test.rs"]
mod tests;
