//! The disk cache: ranges of objects, which never change, in files on the local disk.
//!
//! A *part* is a range that the manifest names, such as a pack or a segment. It is cached in blocks that never reach beyond it: objects hold parts of
//! many namespaces, and the bytes of one that expires must be able to leave alone. Whatever goes wrong with the disk is a miss.
//!
//! What is deliberately not here: which packs are worth reading ahead (`view`), and keeping anything over a restart.

mod block;
mod files;
mod store;
mod sweep;

pub use files::CacheDirectory;

use crate::usage::WorkContext;
use block::Block;
use bytes::Bytes;
use files::BlockFiles;
use futures::future::{BoxFuture, FutureExt, Shared};
use futures::stream::{self, StreamExt, TryStreamExt};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_metrics::Families;
use siltstone_store::{Fault, ObjectKey, ObjectStore, Operation, StoreError};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// How much the disk cache may take.
#[derive(Clone, Copy, Debug)]
pub struct CacheConfig {
    /// Bytes of all files. With 0 there is no cache.
    pub bytes_max: u64,
    /// Files. Each takes some memory.
    pub files_max: usize,
    /// Bytes of a block. S3 sends 2 MiB in about the time that it takes to begin.
    pub block_bytes: u64,
    /// Bytes in memory on their way from the store to the disk. Reading ahead takes half of them at most.
    pub transfer_bytes_max: u64,
    /// Bytes of a namespace's newest packs that are read ahead.
    pub read_ahead_bytes_max: u64,
}

impl Default for CacheConfig {
    fn default() -> Self {
        Self { bytes_max: 1 << 30, files_max: 128 << 10, block_bytes: 2 << 20, transfer_bytes_max: 128 << 20, read_ahead_bytes_max: 64 << 20 }
    }
}

/// Transfers are counted in units of so many bytes, so that the bound on their bytes is one on connections too.
const TRANSFER_UNIT_BYTES: u64 = 256 << 10;

/// No single read pushes out more than one part in so many of the cache.
const READ_SHARE: u64 = 4;

/// Blocks of one read that are fetched at once.
const BLOCKS_AT_ONCE: usize = 32;

/// A block on its way from the store. `None` when the process is ending.
type Transfer = Shared<BoxFuture<'static, Option<Result<Bytes, StoreError>>>>;

/// A store whose ranges are kept on disk. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct DiskCache {
    inner: Arc<Inner>,
}

struct Inner {
    config: CacheConfig,
    store: Arc<dyn ObjectStore>,
    files: BlockFiles,
    /// A block stays here until its file is written, so that it is always found in one of the two.
    transfers: Mutex<FxHashMap<Block, Transfer>>,
    transfer_units: Semaphore,
    prefetch_units: Arc<Semaphore>,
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
    /// An empty cache before a store. Removes the files that an earlier process left.
    pub async fn open(config: CacheConfig, directory: CacheDirectory, store: Arc<dyn ObjectStore>) -> Self {
        let config = CacheConfig { block_bytes: config.block_bytes.max(1), ..config };
        // However little memory there is, one block is read ahead beside one that is waited for.
        let half = units_of((config.transfer_bytes_max / 2).max(config.block_bytes)) as usize;
        let inner = Inner {
            config,
            store,
            files: BlockFiles::new(directory, config.bytes_max, config.files_max),
            transfers: Mutex::default(),
            transfer_units: Semaphore::new(2 * half),
            prefetch_units: Arc::new(Semaphore::new(half)),
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
            prefetches: AtomicU64::new(0),
        };
        let cache = Self { inner: Arc::new(inner) };
        cache.on_disk(BlockFiles::find_leftovers).await;
        // Removing thousands of files takes many seconds, which a start must not wait for.
        let inner = cache.inner.clone();
        tokio::task::spawn_blocking(move || inner.files.remove_unused());
        cache
    }

    /// How many bytes of one namespace are worth reading ahead.
    pub(crate) fn read_ahead_bytes_max(&self) -> u64 {
        self.inner.config.read_ahead_bytes_max.min(self.inner.config.bytes_max / READ_SHARE)
    }

    /// The bytes of `wanted`, which lies in `part`.
    ///
    /// # Errors
    /// Those of the store, never of the disk.
    pub async fn read(&self, key: &ObjectKey, part: &Range<u64>, wanted: Range<u64>) -> Result<Bytes, StoreError> {
        match self.blocks(key, part, &wanted).as_slice() {
            [] => {
                self.inner.misses.fetch_add(1, Ordering::Relaxed);
                self.inner.store.get_range(key, wanted).await
            }
            [block] => self.read_block(block, &wanted).await,
            blocks => {
                let reads: Vec<_> = blocks.iter().map(|block| self.read_block(block, &wanted)).collect();
                let mut reads = stream::iter(reads).buffered(BLOCKS_AT_ONCE);
                let mut bytes = Vec::with_capacity((wanted.end - wanted.start) as usize);
                while let Some(read) = reads.try_next().await? {
                    bytes.extend_from_slice(&read);
                }
                Ok(bytes.into())
            }
        }
    }

    /// Begins to fetch `wanted` of `part`, from its end, and does not wait. False where there is no room for all of it at present.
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
            transfers.insert(block.clone(), self.transfer(block, permit));
        }
        true
    }

    /// Drops what is kept of an object in which damage was found: the store may have sent it wrongly, or get it back from a backup.
    pub fn forget(&self, key: &str) {
        let (cache, key) = (self.clone(), key.to_owned());
        tokio::spawn(async move {
            cache.on_disk(move |files| files.blocks().iter().filter(|block| block.key.as_str() == key).for_each(|block| files.remove(block))).await
        });
    }

    /// What Prometheus is told.
    pub fn families(&self, families: &mut Families) {
        let Inner { config, files, hits, misses, prefetches, .. } = self.inner.as_ref();
        let counts = files.counts();
        families.gauge("disk_cache_bytes", "Bytes of the files of the disk cache.", counts.bytes as f64);
        families.gauge("disk_cache_bytes_max", "How many that may be.", config.bytes_max as f64);
        let reads = [("hit", hits), ("miss", misses), ("prefetch", prefetches)].map(|(name, count)| (name, count.load(Ordering::Relaxed) as f64));
        families.counters("disk_cache_reads_total", "Blocks that were read; a miss or a prefetch asks the object store.", "result", reads);
        families.counter("disk_cache_evictions_total", "Blocks that were removed to make room.", counts.evictions as f64);
        families.counter("disk_cache_failures_total", "Files that were damaged or could not be read, written or removed.", counts.failures as f64);
    }

    /// The blocks that hold `wanted`; none where it is not to be cached.
    fn blocks(&self, key: &ObjectKey, part: &Range<u64>, wanted: &Range<u64>) -> Vec<Block> {
        let blocks = Block::covering(key, part, wanted, self.inner.config.block_bytes);
        if blocks.iter().map(Block::len).sum::<u64>() <= self.inner.config.bytes_max / READ_SHARE { blocks } else { Vec::new() }
    }

    /// What a block has of `wanted`.
    async fn read_block(&self, block: &Block, wanted: &Range<u64>) -> Result<Bytes, StoreError> {
        let wanted = wanted.start.max(block.range.start)..wanted.end.min(block.range.end);
        let within = (wanted.start - block.range.start) as usize..(wanted.end - block.range.start) as usize;
        let mut lookup = self.look_up(block);
        if matches!(lookup, Lookup::OnDisk) {
            let (on_disk, within) = (block.clone(), within.clone());
            if let Some(bytes) = self.on_disk(move |files| files.read(&on_disk, within)).await.flatten() {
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

    /// Where a block comes from. Begins its transfer where there is none and its file could be written.
    fn look_up(&self, block: &Block) -> Lookup {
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
        let transfer = self.transfer(block.clone(), None);
        transfers.insert(block.clone(), transfer.clone());
        Lookup::Transfer(transfer)
    }

    /// Fetches a block in a task of its own: whoever asked first may hang up while others wait. They have it before it is written.
    fn transfer(&self, block: Block, prefetch_permit: Option<OwnedSemaphorePermit>) -> Transfer {
        let (cache, (sender, receiver)) = (self.clone(), oneshot::channel());
        tokio::spawn(WorkContext::current().detached().scope(async move {
            let _permits = (prefetch_permit, cache.inner.transfer_units.acquire_many(units_of(block.len())).await);
            match cache.fetch(&block).await {
                Ok(bytes) => {
                    let _ = sender.send(Ok(bytes.clone()));
                    let written = block.clone();
                    cache.on_disk(move |files| files.write(written, &bytes)).await;
                    cache.inner.transfers.lock().remove(&block);
                }
                Err(error) => {
                    // Removed first, so that whoever tries again does not meet the same failure.
                    cache.inner.transfers.lock().remove(&block);
                    let _ = sender.send(Err(error));
                }
            }
        }));
        receiver.map(Result::ok).boxed().shared()
    }

    async fn fetch(&self, block: &Block) -> Result<Bytes, StoreError> {
        let bytes = self.inner.store.get_range(&block.key, block.range.clone()).await?;
        let (want, got) = (block.len(), bytes.len() as u64);
        if want == got { Ok(bytes) } else { Err(Fault::ShortRead { want, got }.at(Operation::GetRange, &block.key)) }
    }

    /// Works on the files, on a thread that may block. `None` when the process is ending.
    async fn on_disk<T: Send + 'static>(&self, work: impl FnOnce(&BlockFiles) -> T + Send + 'static) -> Option<T> {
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
