//! The `gpu` role: searches the worker's table for other members.

use super::GpuBatcher;
use super::loader::{LoadedIndexes, Loader};
use super::message::{ScanRequest, ScanResponse, ScannedIndex, ScannedRow};
use bytes::Bytes;
use siltstone_core::ErrorKind;
use siltstone_core::bitmap::Block;
use siltstone_metrics::MetricFamilies;
use siltstone_runtime::Runtime;
use siltstone_runtime::cluster::{PeerError, PeerMethod, decode, encode};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_vector::gpu::{
    BackendKind, Candidate, GpuError, PartKey, SearchedPart, TableQuery, TableSearch,
};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::task::JoinSet;

/// The settings of the role.
#[derive(Clone, Copy, Debug)]
pub struct GpuWorkerConfig {
    pub backend: BackendKind,
    /// The main memory of the CPU backend's table.
    pub table_bytes_max: u64,
    /// The main memory of indexes on their way to the table.
    pub loading_bytes_max: u64,
}

impl Default for GpuWorkerConfig {
    fn default() -> Self {
        Self { backend: BackendKind::default(), table_bytes_max: u64::MAX, loading_bytes_max: 2 << 30 }
    }
}

/// A handle to a worker. Cheap to clone.
#[derive(Clone)]
pub struct GpuWorker {
    batcher: GpuBatcher,
    loaded: Arc<LoadedIndexes>,
}

impl GpuWorker {
    /// Starts loading indexes and serving searches.
    pub fn start(
        batcher: GpuBatcher,
        config: GpuWorkerConfig,
        runtime: &Runtime,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let worker = Self { batcher, loaded: Arc::default() };
        serve_with(&runtime.cluster, PeerMethod::Scan, &worker, Self::scan);
        tasks.spawn(Loader::new(runtime, &worker.batcher, &worker.loaded, config.loading_bytes_max).run());
        worker
    }

    /// Completes when the device can no longer be used.
    pub async fn failure(self) -> GpuError {
        self.batcher.failure().await
    }

    /// Adds the metrics of a process that may have this role.
    pub fn add_metrics(worker: Option<&Self>, families: &mut MetricFamilies) {
        let counters = worker.map(|Self { batcher, loaded }| {
            [&loaded.vectors, &loaded.vectors_waiting, &batcher.counters.passes, &batcher.counters.busy_ns]
                .map(|count| count.load(Relaxed) as f64)
        });
        let [loaded, waiting, passes, busy_ns] = counters.unwrap_or_default();
        families.gauges(
            "gpu_vectors",
            "Indexed vectors that are placed on this GPU worker, by whether it can search them.",
            "state",
            [("loaded", loaded), ("waiting", waiting)],
        );
        families.counter("gpu_passes_total", "Batches of searches that this GPU worker has run.", passes);
        families.counter("gpu_busy_seconds_total", "Time that those batches took.", busy_ns / 1e9);
    }

    async fn scan(self, request: Bytes) -> Result<Bytes, PeerError> {
        let failed = |error: GpuError| rejected(error.kind(), &error);
        let ScanRequest { scan, indexes } = decode(&request)?;
        let mut unloaded = Vec::new();
        let parts = (0..).zip(indexes).map(|(position, index)| {
            let key = PartKey { namespace: index.namespace, index: index.id };
            let filter = self.filter_of(key, &index).unwrap_or_else(|| {
                unloaded.push(position);
                Some(Vec::new())
            });
            SearchedPart { key, filter }
        });
        let search = Arc::new(TableSearch {
            query: TableQuery::new(&scan.vector).map_err(failed)?,
            limit: scan.limit,
            within: scan.within,
            times: scan.times_ns,
            version: scan.version,
            parts: parts.collect(),
        });
        let (shortlist, times) = self.batcher.search(search.clone()).await.map_err(failed)?;
        let locate = |Candidate { part, row, distance_min }| {
            let index = search.parts.iter().position(|searched| searched.key == part)? as u32;
            Some(ScannedRow { index, address: self.loaded.addresses(part)?.get(row)?, distance_min })
        };
        let removed = || rejected(ErrorKind::NotFound, &"an index was replaced during the search");
        let rows = shortlist.candidates.map(|rows| rows.into_iter().map(locate).collect::<Option<_>>());
        let rows = rows.map(|rows| rows.ok_or_else(removed)).transpose()?;
        let mut missing = [shortlist.missing, unloaded].concat();
        missing.sort_unstable();
        missing.dedup();
        encode(&ScanResponse { rows, missing, times })
    }

    /// Converts a filter to one bit for each row. Returns `None` if that needs an index that is not loaded.
    fn filter_of(&self, key: PartKey, index: &ScannedIndex) -> Option<Option<Vec<u64>>> {
        let Some(bitmaps) = &index.filter else { return Some(None) };
        let offsets_of = |chunk| {
            let at = bitmaps.binary_search_by_key(&chunk, |bitmap| bitmap.chunk).ok()?;
            Some(Block(bitmaps[at].words))
        };
        Some(Some(self.loaded.addresses(key)?.bitmap(&offsets_of)))
    }
}
