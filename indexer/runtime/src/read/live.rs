//! The live tier: the rows of unsealed slices, in memory.
//!
//! It is only a cache. Missing rows are read back from their batch, so its contents never affect correctness.
//! The manifest determines which slices a query reads.

use super::{CACHE_STEP_BYTES, MemoryCache, MemoryUsage};
use parking_lot::Mutex;
use quick_cache::{OptionsBuilder, Weighter, sync::Cache};
use rustc_hash::FxHashSet;
use siltstone_core::bytes::prefetch;
use siltstone_core::{BatchId, CHUNK_ROWS_MAX, NamespaceId};
use siltstone_format::Rows;
use siltstone_format::manifest::{Manifest, SliceRef};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Identifies a slice by its batch and its byte offset in it.
type SliceId = (BatchId, u64);

#[derive(Clone)]
struct RowsWeight;

impl Weighter<SliceId, Arc<Rows>> for RowsWeight {
    fn weight(&self, _: &SliceId, rows: &Arc<Rows>) -> u64 {
        (rows.memory_bytes() + rows.words_bytes()) as u64 + 256
    }
}

/// Rows of live slices.
pub struct LiveRows {
    cache: Cache<SliceId, Arc<Rows>, RowsWeight>,
    bytes_max: u64,
    charged: Mutex<Option<Charge>>,
}

/// The live tier's use of the cache's budget.
struct Charge {
    memory: Arc<MemoryCache>,
    /// The bytes that the cache has given up for the rows.
    bytes: u64,
    /// The bytes by which the limit of the rows is lowered.
    deficit: u64,
}

/// Rows are evicted before the cache shrinks below 1/N of the budget.
const CACHE_SHARE_MIN: u64 = 10;

/// The expected number of slices, for sizing the cache's tables. Assumes about 100 KB per slice.
const SLICES_EXPECTED: usize = 4_096;

/// A slice that is larger than its shard is never cached.
const SHARD_BYTES_MIN: u64 = 64 << 20;
const SHARDS_MAX: u64 = 16;

/// The interval between sweeps for unreferenced slices. It is longer than a flush takes from push to commit.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3);

/// Whether there are as many rows as a slice records, and they fit into its chunk.
pub(super) fn has_rows_of(slice: &SliceRef, rows: &Rows) -> bool {
    rows.len() == usize::from(slice.rows) && usize::from(slice.first_offset) + rows.len() <= CHUNK_ROWS_MAX
}

impl LiveRows {
    /// Creates an empty tier that holds at most `bytes_max` bytes.
    #[must_use]
    pub fn new(bytes_max: u64) -> Self {
        let options = OptionsBuilder::new()
            .shards(1 << (bytes_max / SHARD_BYTES_MIN).clamp(1, SHARDS_MAX).ilog2())
            .estimated_items_capacity(SLICES_EXPECTED)
            .weight_capacity(bytes_max)
            .build();
        let options = options.expect("both capacities are set");
        Self {
            cache: Cache::with_options(options, RowsWeight, Default::default(), Default::default()),
            bytes_max,
            charged: Mutex::default(),
        }
    }

    /// Takes the memory of the rows from the budget of a cache.
    pub(crate) fn charge_to(&self, memory: Arc<MemoryCache>) {
        *self.charged.lock() = Some(Charge { memory, bytes: 0, deficit: 0 });
        self.update_charge();
    }

    /// Evicts rows if other uses have taken their memory, and gives the rest of the budget to the cache.
    pub(crate) fn update_charge(&self) {
        let Some(Charge { memory, bytes, deficit }) = &mut *self.charged.lock() else { return };
        let given_up = memory.given_up();
        let spare =
            (given_up.bytes_max - given_up.bytes_max / CACHE_SHARE_MIN).saturating_sub(self.bytes_max);
        let missing = given_up.bytes.saturating_sub(*bytes + spare);
        if std::mem::replace(deficit, missing) != missing {
            self.cache.set_capacity(self.bytes_max.saturating_sub(missing));
        }
        let held = self.cache.weight() / CACHE_STEP_BYTES * CACHE_STEP_BYTES;
        if held != *bytes {
            memory.give_up(std::mem::replace(bytes, held), held);
        }
    }

    /// The current memory usage.
    pub fn held(&self) -> MemoryUsage {
        MemoryUsage::of(self.cache.weight(), self.bytes_max)
    }

    /// Caches a slice's rows.
    pub fn insert(&self, batch: BatchId, offset: u64, rows: Arc<Rows>) {
        self.cache.insert((batch, offset), rows);
        self.update_charge();
    }

    /// Returns a slice's rows if they are cached.
    #[must_use]
    pub fn get(&self, batch: BatchId, offset: u64) -> Option<Arc<Rows>> {
        self.cache.get(&(batch, offset))
    }

    /// Like [`get`](Self::get), but only if the rows match the manifest (NS-1, RA-1).
    #[must_use]
    pub fn get_checked(&self, namespace: NamespaceId, slice: &SliceRef) -> Option<Arc<Rows>> {
        self.get(slice.batch, slice.range.offset)
            .filter(|rows| rows.namespace == namespace && has_rows_of(slice, rows))
    }

    /// Whether a slice is cached.
    #[must_use]
    pub fn contains(&self, slice: &SliceRef) -> bool {
        self.cache.contains_key(&(slice.batch, slice.range.offset))
    }

    /// Returns a slice's rows, reading them on a miss. Concurrent callers share one read, which matters after
    /// a restart.
    ///
    /// # Errors
    /// The error of `read`. The next waiting caller then does its own read.
    pub(crate) async fn get_or_read<E, R>(&self, batch: BatchId, offset: u64, read: R) -> Result<Arc<Rows>, E>
    where
        R: Future<Output = Result<Arc<Rows>, E>>,
    {
        if let Some(rows) = self.get(batch, offset) {
            return Ok(rows);
        }
        self.cache.get_or_insert_async(&(batch, offset), read).await.inspect(|_| self.update_charge())
    }

    /// Drops a slice that no manifest references.
    pub fn remove(&self, batch: BatchId, offset: u64) {
        if let Some((_, rows)) = self.cache.remove(&(batch, offset)) {
            // Otherwise each atomic decrement waits for its own cache miss.
            rows.patterns.iter().for_each(|pattern| prefetch(pattern.bytes.get(..1).unwrap_or_default()));
        }
        self.update_charge();
    }

    /// Drops the slices of a batch that no manifest references.
    pub fn remove_batch(&self, batch: BatchId) {
        self.cache.retain(|(other, _), _| *other != batch);
        self.update_charge();
    }

    /// Periodically drops slices that other members have sealed or that were pushed but never committed,
    /// until the metadata client shuts down.
    pub async fn sweep(self: Arc<Self>, mut manifests: watch::Receiver<Manifest>) {
        let mut unnamed = FxHashSet::default();
        while !unnamed.is_empty() || manifests.changed().await.is_ok() {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let (live, manifest) = (self.clone(), manifests.borrow_and_update().clone());
            unnamed = tokio::task::spawn_blocking(move || live.sweep_once(&manifest, &unnamed))
                .await
                .unwrap_or_default();
        }
    }

    /// Drops slices that are unreferenced for the second time. Returns the newly unreferenced ones, whose
    /// commit may still be in flight.
    pub(super) fn sweep_once(
        &self,
        manifest: &Manifest,
        unnamed_before: &FxHashSet<SliceId>,
    ) -> FxHashSet<SliceId> {
        let mut unnamed: FxHashSet<SliceId> = self.cache.iter().map(|(slice, _)| slice).collect();
        for slice in manifest
            .unsealed_namespaces()
            .flat_map(|namespace| namespace.chunks.values())
            .flat_map(|chunk| chunk.slices.iter())
        {
            unnamed.remove(&(slice.batch, slice.range.offset));
        }
        unnamed.intersection(unnamed_before).for_each(|(batch, offset)| self.remove(*batch, *offset));
        &unnamed - unnamed_before
    }
}
