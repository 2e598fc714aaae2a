//! The live tier: rows of slices that lie in batches and not yet in packs, in memory.
//!
//! A cache and nothing more: what is not here is read back from the batch. So it is right whatever is in it. What is deliberately not here: which
//! slices a query reads; the manifest says that.

use super::Held;
use quick_cache::{Weighter, sync::Cache};
use rustc_hash::FxHashSet;
use siltstone_core::BatchId;
use siltstone_format::Rows;
use siltstone_format::manifest::Manifest;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A slice: its batch, and where its bytes begin in it.
type SliceId = (BatchId, u64);

#[derive(Clone)]
struct RowsWeight;

impl Weighter<SliceId, Arc<Rows>> for RowsWeight {
    fn weight(&self, _: &SliceId, rows: &Arc<Rows>) -> u64 {
        rows.memory_bytes() as u64 + 256
    }
}

/// Rows of live slices.
pub struct LiveRows {
    cache: Cache<SliceId, Arc<Rows>, RowsWeight>,
}

/// Slices that the cache's tables are made for: some 100 KB each in the bytes that it may hold.
const SLICES_EXPECTED: usize = 4_096;

/// The time between two looks for slices that nobody needs. A flush takes less from its push to its commit.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3);

impl LiveRows {
    /// An empty tier that holds so many bytes at most.
    #[must_use]
    pub fn new(bytes_max: u64) -> Self {
        Self { cache: Cache::with_weighter(SLICES_EXPECTED, bytes_max, RowsWeight) }
    }

    /// What is kept now.
    pub fn held(&self) -> Held {
        Held::of(self.cache.weight(), self.cache.capacity())
    }

    /// Keeps a slice's rows.
    pub fn insert(&self, batch: BatchId, offset: u64, rows: Arc<Rows>) {
        self.cache.insert((batch, offset), rows);
    }

    /// A slice's rows, if they are here.
    #[must_use]
    pub fn get(&self, batch: BatchId, offset: u64) -> Option<Arc<Rows>> {
        self.cache.get(&(batch, offset))
    }

    /// A slice's rows, read where they are not here: once for all who ask at the same time, as after a start, when nothing is here yet.
    ///
    /// # Errors
    /// That of `read`. Then the next who waits reads.
    pub(crate) async fn get_or_read<E, R>(&self, batch: BatchId, offset: u64, read: R) -> Result<Arc<Rows>, E>
    where
        R: Future<Output = Result<Arc<Rows>, E>>,
    {
        self.cache.get_or_insert_async(&(batch, offset), read).await
    }

    /// Drops a slice that no manifest names.
    pub fn remove(&self, batch: BatchId, offset: u64) {
        self.cache.remove(&(batch, offset));
    }

    /// Drops the slices of a batch that no manifest names.
    pub fn remove_batch(&self, batch: BatchId) {
        self.cache.retain(|(other, _), _| *other != batch);
    }

    /// Drops what other members have sealed, and what was pushed and never committed, until the group stops.
    pub async fn sweep(self: Arc<Self>, mut manifests: watch::Receiver<Manifest>) {
        let mut unnamed = FxHashSet::default();
        while !unnamed.is_empty() || manifests.changed().await.is_ok() {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            let (live, manifest) = (self.clone(), manifests.borrow_and_update().clone());
            unnamed = tokio::task::spawn_blocking(move || live.sweep_once(&manifest, &unnamed)).await.unwrap_or_default();
        }
    }

    /// Drops slices that are unnamed for the second time, and returns those that are for the first: their commit may be on its way.
    fn sweep_once(&self, manifest: &Manifest, unnamed_before: &FxHashSet<SliceId>) -> FxHashSet<SliceId> {
        let mut unnamed: FxHashSet<SliceId> = self.cache.iter().map(|(slice, _)| slice).collect();
        for slice in manifest.unsealed_namespaces().flat_map(|namespace| namespace.chunks.values()).flat_map(|chunk| chunk.slices.iter()) {
            unnamed.remove(&(slice.batch, slice.range.offset));
        }
        unnamed.intersection(unnamed_before).for_each(|(batch, offset)| self.remove(*batch, *offset));
        &unnamed - unnamed_before
    }
}
