//! The running roles that the API serves. `siltstone-node` starts them.

use crate::CallMetrics;
use async_trait::async_trait;
use siltstone_core::{CommitToken, ErrorKind, ModelId, NamespaceId};
use siltstone_ingest::Ingest;
use siltstone_jobs::embed::EmbedProgress;
use siltstone_runtime::cluster::Cluster;
use siltstone_runtime::costs::CostTracker;
use siltstone_runtime::models::ModelCache;
use siltstone_runtime::roles::{RoleError, Roles};
use siltstone_runtime::usage::UsageTracker;
use siltstone_search::gpu::GpuPool;
use siltstone_search::view::Views;
use std::sync::Arc;

/// Handles to the parts of an indexer. Cheap to clone.
#[derive(Clone)]
pub struct Backend {
    pub roles: Roles,
    pub requests: RequestConfig,
    /// The time from a delete until its bytes should be gone.
    pub purge_deadline_ms: i64,
    pub views: Views,
    pub cluster: Cluster,
    pub usage: UsageTracker,
    pub models: Arc<ModelCache>,
    pub costs: CostTracker,
    pub gpu_pool: GpuPool,
    pub call_metrics: Arc<CallMetrics>,
    /// An error if the process does not have the ingest role.
    pub ingest: Result<Ingest, RoleError>,
    pub jobs: Arc<dyn BackgroundJobs>,
}

/// The background work of an indexer and its peers.
#[async_trait]
pub trait BackgroundJobs: Send + Sync {
    /// Flushes, seals, merges, indexes and embeds all unexpired data, as far as the roles of the members
    /// allow.
    async fn settle(&self) -> Result<CommitToken, (ErrorKind, Box<dyn std::error::Error + Send + Sync>)>;

    /// Gathers a model's embedding progress for the given namespaces from the members that embed them.
    async fn embed_progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress;

    /// Returns the current object store error, if any, followed by recent background errors.
    fn current_problems(&self) -> Vec<String>;
}

/// Limits on requests.
#[derive(Clone, Copy, Debug)]
pub struct RequestConfig {
    /// Bytes of one decompressed message. The default is many times a 1 MiB client batch or an OTLP export of
    /// the collector's default size.
    pub message_bytes_max: usize,
}

impl Default for RequestConfig {
    fn default() -> Self {
        Self { message_bytes_max: 64 << 20 }
    }
}
