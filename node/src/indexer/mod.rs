//! A running indexer: starts the configured roles on one object store and one metadata group.

mod config;
mod deletes;
mod error;
mod gauges;
mod row_finder;
mod settle;

pub use config::{IndexerConfig, LiveConfig};
pub use error::IndexerError;

use async_trait::async_trait;
use futures::future::BoxFuture;
use gauges::{index_families, memory_families, row_families};
use row_finder::ViewRowFinder;
use settle::Settler;
use siltstone_api::{Backend, BackgroundJobs, CallMetrics, RequestConfig};
use siltstone_core::{Clock, CommitToken, ErrorKind, ModelId, NamespaceId};
use siltstone_ingest::{Ingest, IngestMetrics, receive_slices};
use siltstone_jobs::embed::{EmbedJob, EmbedProgress};
use siltstone_jobs::gc::GarbageCollector;
use siltstone_jobs::purge::PurgeConfig;
use siltstone_jobs::{BuildJobs, JobMetrics};
use siltstone_metadata_client::{EpochKeeper, MetadataClient};
use siltstone_metrics::{MetricFamilies, MetricFamily};
use siltstone_runtime::Runtime;
use siltstone_runtime::cluster::{Cluster, PeerPort, StorageUpgrade};
use siltstone_runtime::costs::CostTracker;
use siltstone_runtime::damage_monitor;
use siltstone_runtime::duplicate_writers::DuplicateWriterDetector;
use siltstone_runtime::metrics::PREFIX;
use siltstone_runtime::models::ModelCache;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::LiveRows;
use siltstone_runtime::roles::{Role, RoleError, Roles};
use siltstone_runtime::storage::{CacheDirectory, DiskCache, ReadStore, StorageHealth, StoreProber};
use siltstone_runtime::usage::{UsageTracker, WorkKind};
use siltstone_search::gpu::{GpuBatcher, GpuPool, GpuWorker};
use siltstone_search::view::Views;
use siltstone_store::ObjectStore;
use siltstone_store::paths::ObjectPath;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// A running indexer. Cheap to clone. Its tasks stop when the last clone is dropped.
#[derive(Clone)]
pub struct Indexer {
    inner: Arc<Inner>,
}

struct Inner {
    roles: Roles,
    requests: RequestConfig,
    purge_deadline_ms: i64,
    runtime: Runtime,
    views: Views,
    models: Arc<ModelCache>,
    call_metrics: Arc<CallMetrics>,
    ingest_metrics: Arc<IngestMetrics>,
    job_metrics: JobMetrics,
    ingest: Option<Ingest>,
    build: Option<Arc<BuildJobs>>,
    settler: Arc<Settler>,
    costs: CostTracker,
    embedder: Option<Arc<EmbedJob>>,
    gpu_pool: GpuPool,
    gpu_worker: Option<GpuWorker>,
    /// Dropped last: dropping it ends the background tasks.
    _tasks: JoinSet<()>,
}

impl Indexer {
    /// Starts the given roles. Each registers a new epoch, which fences an earlier standalone process. Views
    /// are available with any roles.
    pub fn start(
        roles: Roles,
        config: IndexerConfig,
        store: Arc<dyn ObjectStore>,
        metadata: Arc<dyn MetadataClient>,
        clock: Arc<dyn Clock>,
    ) -> BoxFuture<'static, Result<Self, IndexerError>> {
        Self::start_with_peers(None, None, roles, config, store, metadata, clock)
    }

    /// Like `start`, but joins a cluster if `peers` is set and uses a disk cache if `cache` is set.
    pub fn start_with_peers(
        peers: Option<PeerPort>,
        cache: Option<CacheDirectory>,
        roles: Roles,
        config: IndexerConfig,
        store: Arc<dyn ObjectStore>,
        metadata: Arc<dyn MetadataClient>,
        clock: Arc<dyn Clock>,
    ) -> BoxFuture<'static, Result<Self, IndexerError>> {
        // Boxed so that it is compiled once. An `async fn` is compiled again in every crate that awaits it,
        // and this one includes all roles.
        Box::pin(Self::start_here(peers, cache, roles, config, store, metadata, clock))
    }

    async fn start_here(
        peers: Option<PeerPort>,
        cache: Option<CacheDirectory>,
        roles: Roles,
        config: IndexerConfig,
        store: Arc<dyn ObjectStore>,
        metadata: Arc<dyn MetadataClient>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, IndexerError> {
        let (purge_deadline_ms, deadline_ms_min) =
            (config.purge.deadline_ms(&config.gc), PurgeConfig::deadline_ms_min(&config.gc));
        if purge_deadline_ms < deadline_ms_min {
            return Err(IndexerError::PurgeDeadline { minutes_min: deadline_ms_min / 60_000 });
        }
        let usage = UsageTracker::new(config.usage);
        let store = usage.metered(store);
        let live = Arc::new(LiveRows::new(config.live.bytes_max));
        let storage = StorageHealth::new(config.storage);
        let reads = Arc::new(ReadStore::new(store.clone(), storage.clone()));
        let keeper = Arc::new(EpochKeeper::start(metadata.clone()));
        let mut tasks = JoinSet::new();
        let cache = match cache {
            // Opened even if the cache is disabled, to remove the files of an earlier process.
            Some(directory) => {
                let cache =
                    DiskCache::open(config.cache, directory, reads.clone(), metadata.manifest()).await;
                (config.cache.bytes_max > 0).then_some(cache)
            }
            None => None,
        };
        if let Some(cache) = cache.clone() {
            tasks.spawn(cache.sweep(metadata.clone(), Duration::from_millis(config.gc.round_ms)));
        }
        // Start before joining the cluster, so that a worker without a device never receives work.
        let batcher = match roles.has(Role::Gpu) {
            true => Some(GpuBatcher::start(config.gpu.backend, config.gpu.table_bytes_max).await?),
            false => None,
        };
        let cluster = match peers {
            Some(port) => {
                Cluster::join(port, roles, metadata.clone(), keeper.clone(), config.retry_policy, &mut tasks)
                    .await?
            }
            None => Cluster::default(),
        };
        // Before any job starts, so that new data is not first written in an older format.
        StorageUpgrade::start(config.upgrade, cluster.id(), metadata.clone(), keeper.clone(), &mut tasks)
            .await;
        let views =
            Views::with_cache(config.view, config.memory, metadata.clone(), reads, cache, live.clone());
        let (models, problems, retry_policy) =
            (Arc::<ModelCache>::default(), BackgroundErrors::default(), config.retry_policy);
        let (call_metrics, ingest_metrics, job_metrics) =
            (Arc::default(), Arc::default(), JobMetrics::default());
        let duplicate_writers = DuplicateWriterDetector::new(problems.clone());
        let runtime = Runtime {
            store,
            storage,
            readers: views.readers(),
            memory: views.memory().clone(),
            metadata,
            keeper,
            cluster,
            problems,
            duplicate_writers,
            usage,
            retry_policy,
            clock,
        };
        if runtime.cluster.id().is_some() {
            receive_slices(&runtime.cluster, &live);
            tasks.spawn(live.sweep(runtime.metadata.watch()));
        }
        siltstone_search::executor::join(&views, &runtime.cluster, &runtime.usage);
        let costs = CostTracker::start(config.costs, &runtime);
        let gpu_worker = batcher.map(|batcher| GpuWorker::start(batcher, config.gpu, &runtime, &mut tasks));
        let gpu_pool = if roles.has(Role::Search) && runtime.cluster.id().is_some() {
            GpuPool::start(&runtime, &mut tasks)
        } else {
            GpuPool::default()
        };
        if roles.has(Role::Search) {
            siltstone_search::query::serve_vector_searches(&views, &runtime.cluster);
        }
        let mut ingest = None;
        if roles.has(Role::Ingest) {
            let retired_kept = Duration::from_millis(u64::try_from(config.gc.keep_ms).unwrap_or(0));
            ingest = Some(
                Ingest::start(
                    config.ingest,
                    retired_kept,
                    &runtime,
                    &ingest_metrics,
                    Arc::new(ViewRowFinder(views.clone())),
                )
                .await?,
            );
        }
        let questions = StoreProber {
            store: runtime.store.clone(),
            head: ObjectPath::Owner { incarnation: runtime.metadata.incarnation() }.key(),
            put: ingest.as_ref().map(|ingest| ingest.spare_key().clone()),
        };
        let storage = runtime.storage.clone();
        tasks.spawn(async move { match storage.follow(questions).await {} });
        let mut build = None;
        if roles.has(Role::Build) {
            build =
                Some(Arc::new(BuildJobs::start(config.build(), &runtime, &job_metrics, &mut tasks).await?));
        }
        let mut embedder = None;
        if roles.has(Role::Embed) {
            embedder = Some(
                EmbedJob::start(config.embed, &runtime, models.clone(), &job_metrics, &mut tasks).await?,
            );
        }
        tasks.spawn(runtime.usage.background(WorkKind::Merge).scope(damage_monitor::monitor(&runtime)));
        tasks.spawn(deletes::follow(&runtime, ingest.clone()));
        let settler = Settler::start(&runtime, ingest.clone(), build.clone(), embedder.clone());
        Ok(Self {
            inner: Arc::new(Inner {
                roles,
                requests: config.requests,
                purge_deadline_ms,
                runtime,
                views,
                models,
                call_metrics,
                ingest_metrics,
                job_metrics,
                ingest,
                build,
                settler,
                costs,
                embedder,
                gpu_pool,
                gpu_worker,
                _tasks: tasks,
            }),
        })
    }

    /// What `siltstone-api` serves. It keeps this indexer running.
    #[must_use]
    pub fn backend(&self) -> Backend {
        let inner = self.inner.as_ref();
        Backend {
            roles: inner.roles,
            requests: inner.requests,
            purge_deadline_ms: inner.purge_deadline_ms,
            views: inner.views.clone(),
            cluster: inner.runtime.cluster.clone(),
            usage: inner.runtime.usage.clone(),
            models: inner.models.clone(),
            costs: inner.costs.clone(),
            gpu_pool: inner.gpu_pool.clone(),
            call_metrics: inner.call_metrics.clone(),
            ingest: self.ingest().cloned(),
            jobs: Arc::new(self.clone()),
        }
    }

    /// The roles of this process.
    #[must_use]
    pub fn roles(&self) -> Roles {
        self.inner.roles
    }

    /// The ingest role.
    ///
    /// # Errors
    /// [`RoleError::Absent`] if this process does not have the role.
    pub fn ingest(&self) -> Result<&Ingest, RoleError> {
        self.inner.ingest.as_ref().ok_or(self.absent(Role::Ingest))
    }

    /// The cluster that this indexer belongs to.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.inner.runtime.cluster
    }

    /// The `gpu` role, if this process has it.
    #[must_use]
    pub fn gpu_worker(&self) -> Option<&GpuWorker> {
        self.inner.gpu_worker.as_ref()
    }

    /// The pool that expensive vector searches are offloaded to.
    #[must_use]
    pub fn gpu_pool(&self) -> &GpuPool {
        &self.inner.gpu_pool
    }

    /// Views, for queries.
    #[must_use]
    pub fn views(&self) -> &Views {
        &self.inner.views
    }

    /// Loaded models.
    #[must_use]
    pub fn models(&self) -> &Arc<ModelCache> {
        &self.inner.models
    }

    /// The garbage collector.
    ///
    /// # Errors
    /// [`RoleError::Absent`] if this process does not have the build role.
    pub fn collector(&self) -> Result<&GarbageCollector, RoleError> {
        self.inner.build.as_ref().map(|build| build.collector.as_ref()).ok_or(self.absent(Role::Build))
    }

    /// Returns the Prometheus metrics of this indexer.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricFamily> {
        let Inner { runtime, views, embedder, call_metrics, ingest_metrics, job_metrics, .. } =
            self.inner.as_ref();
        let mut families = MetricFamilies::new(PREFIX);
        row_families(&mut families, &runtime.metadata.manifest(), runtime.clock.now_ms());
        index_families(&mut families, &runtime.metadata.manifest());
        self.gpu_pool().add_metrics(&mut families);
        GpuWorker::add_metrics(self.gpu_worker(), &mut families);
        memory_families(&mut families, &views.held());
        if let Some(cache) = runtime.readers.packs.disk_cache() {
            cache.families(&mut families);
        }
        families.gauge(
            "problems",
            "Unresolved background errors. Run siltstone status to list them.",
            runtime.problems.latest().len() as f64,
        );
        if let Some(embedder) = embedder {
            families.gauge(
                "patterns_waiting",
                "Patterns not yet embedded by at least one model.",
                embedder.patterns_waiting() as f64,
            );
        }
        let mut all = [
            families.into_vec(),
            call_metrics.collect(),
            ingest_metrics.collect(&runtime.metadata.manifest()),
            job_metrics.collect(),
            runtime.usage.metrics(),
            self.costs().metrics(),
        ]
        .concat();
        if runtime.usage.metric_namespaces_max() == 0 {
            // The name of an index includes that of its namespace.
            all.iter_mut().for_each(|family| siltstone_metrics::hide_label(family, "index"));
        }
        all
    }

    /// Query limits and usage accounting.
    #[must_use]
    pub fn usage(&self) -> &UsageTracker {
        &self.inner.runtime.usage
    }

    /// The meter of this process, and cost reports.
    #[must_use]
    pub fn costs(&self) -> &CostTracker {
        &self.inner.costs
    }

    /// The time from a delete until its bytes should be gone.
    #[must_use]
    pub fn purge_deadline_ms(&self) -> i64 {
        self.inner.purge_deadline_ms
    }

    /// Recent background errors.
    #[must_use]
    pub fn problems(&self) -> &BackgroundErrors {
        &self.inner.runtime.problems
    }

    /// Returns the current object store error, if any, followed by recent background errors.
    #[must_use]
    pub fn current_problems(&self) -> Vec<String> {
        let present = self.inner.runtime.storage.outage().map(|outage| outage.cause);
        present.into_iter().chain(self.problems().latest()).collect()
    }

    /// Flushes, seals, merges, indexes and embeds all unexpired data, as far as the roles of the members
    /// allow.
    pub async fn settle(&self) -> Result<CommitToken, IndexerError> {
        self.inner.settler.settle().await
    }

    fn absent(&self, role: Role) -> RoleError {
        RoleError::Absent { role, roles: self.inner.roles }
    }
}

#[async_trait]
impl BackgroundJobs for Indexer {
    async fn settle(&self) -> Result<CommitToken, (ErrorKind, Box<dyn std::error::Error + Send + Sync>)> {
        Self::settle(self).await.map_err(|error| (error.kind(), error.into()))
    }

    async fn embed_progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress {
        EmbedProgress::gather(self.cluster(), self.inner.embedder.as_deref(), model, namespaces).await
    }

    fn current_problems(&self) -> Vec<String> {
        Self::current_problems(self)
    }
}
