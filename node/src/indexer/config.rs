//! Indexer settings.

use siltstone_api::RequestConfig;
use siltstone_ingest::IngestConfig;
use siltstone_jobs::embed::EmbedConfig;
use siltstone_jobs::expire::ExpireConfig;
use siltstone_jobs::gc::GcConfig;
use siltstone_jobs::merge::MergeConfig;
use siltstone_jobs::purge::PurgeConfig;
use siltstone_jobs::seal::SealConfig;
use siltstone_jobs::vector_index::IndexConfig;
use siltstone_jobs::{BuildConfig, RewriteConfig};
use siltstone_runtime::cluster::UpgradeConfig;
use siltstone_runtime::costs::CostConfig;
use siltstone_runtime::memory::MemoryShares;
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::storage::{CacheConfig, StorageConfig};
use siltstone_runtime::usage::UsageConfig;
use siltstone_search::gpu::GpuWorkerConfig;
use siltstone_search::view::ViewConfig;

/// The settings of all roles.
#[derive(Clone, Copy, Debug, Default)]
pub struct IndexerConfig {
    /// The shares of the memory pool.
    pub memory: MemoryShares,
    pub requests: RequestConfig,
    pub ingest: IngestConfig,
    pub seal: SealConfig,
    pub merge: MergeConfig,
    /// The limits of one merge, expiry or purge.
    pub rewrite: RewriteConfig,
    /// Indexing of entry vectors.
    pub index: IndexConfig,
    /// Embedding of patterns.
    pub embed: EmbedConfig,
    /// Retention enforcement.
    pub expire: ExpireConfig,
    /// Removal of the bytes of deleted entries.
    pub purge: PurgeConfig,
    /// Query limits and usage accounting.
    pub usage: UsageConfig,
    /// Storage of usage records for cost reports.
    pub costs: CostConfig,
    /// The `gpu` role.
    pub gpu: GpuWorkerConfig,
    pub gc: GcConfig,
    /// Raising of the storage version.
    pub upgrade: UpgradeConfig,
    /// Memory limits of queries and caches.
    pub view: ViewConfig,
    /// Health checks of the object store.
    pub storage: StorageConfig,
    /// The disk cache, if it has a directory.
    pub cache: CacheConfig,
    pub live: LiveConfig,
    /// The retry policy of background jobs. The writer has its own.
    pub retry_policy: RetryPolicy,
}

impl IndexerConfig {
    pub(crate) const fn build(&self) -> BuildConfig {
        BuildConfig {
            seal: self.seal,
            merge: self.merge,
            rewrite: self.rewrite,
            index: self.index,
            expire: self.expire,
            purge: self.purge,
            gc: self.gc,
        }
    }
}

/// The memory limit of the live tier. Rows beyond it are read back from batches.
#[derive(Clone, Copy, Debug)]
pub struct LiveConfig {
    pub bytes_max: u64,
}

impl Default for LiveConfig {
    fn default() -> Self {
        // Each writer can have 512 MiB of open chunks, and small slices take more in memory.
        Self { bytes_max: 2 << 30 }
    }
}
