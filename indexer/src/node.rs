//! An indexer: views over one store and one metadata group, and the roles that work on them. Each runs with the others or without.
//!
//! What is deliberately not here: the metadata group, the store, and listening (`serve`).

use crate::build::Build;
use crate::cluster::{Cluster, PeerError, PeerPort};
use crate::costs::{CostConfig, Costs};
use crate::embed::{EmbedConfig, EmbedJob, EmbedJobError, EmbedProgress, EmbedSources, Models};
use crate::expire::ExpireConfig;
use crate::gc::{GarbageCollector, GcConfig};
use crate::gpu::{BackendKind, Batcher, GpuError, GpuPool, Worker};
use crate::index::{IndexConfig, IndexError};
use crate::ingest::{Ingest, IngestConfig, IngestError, receive_slices};
use crate::job::JobLife;
use crate::merge::MergeConfig;
use crate::metrics::{Counters, PREFIX, memory_families, row_families};
use crate::patience::Patience;
use crate::problems::Problems;
use crate::rivals::Rivals;
use crate::roles::{Role, RoleError, Roles};
use crate::seal::{SealConfig, SealError};
use crate::settle::Settler;
use crate::storage::{CacheConfig, CacheDirectory, DiskCache, Questions, ReadStore, StorageConfig, StorageHealth};
use crate::usage::{Usage, UsageConfig, WorkKind};
use crate::view::{LiveRows, ViewConfig, Views};
use futures::future::BoxFuture;
use siltstone_core::{Clock, CommitToken, ErrorKind, ModelId, NamespaceId};
use siltstone_metadata_client::{ClientError, EpochKeeper, MetadataClient};
use siltstone_metrics::{Families, MetricFamily};
use siltstone_store::ObjectStore;
use siltstone_store::paths::ObjectPath;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// How an indexer works.
#[derive(Clone, Copy, Debug, Default)]
pub struct IndexerConfig {
    /// Reading requests.
    pub requests: RequestConfig,
    /// Taking entries in.
    pub ingest: IngestConfig,
    /// Sealing.
    pub seal: SealConfig,
    /// Merging.
    pub merge: MergeConfig,
    /// Indexes over vectors of entries.
    pub index: IndexConfig,
    /// Vectors of patterns.
    pub embed: EmbedConfig,
    /// Removing what is older than the retention.
    pub expire: ExpireConfig,
    /// Limits of queries, and how work is counted.
    pub usage: UsageConfig,
    /// How usage is kept for cost reports.
    pub costs: CostConfig,
    /// What the role `gpu` searches with.
    pub gpu_backend: BackendKind,
    /// Garbage.
    pub gc: GcConfig,
    /// Reading.
    pub view: ViewConfig,
    /// Whether the object store is there.
    pub storage: StorageConfig,
    /// The disk cache, where there is a directory for one.
    pub cache: CacheConfig,
    /// Bytes of live rows in memory; what passes them is read back from batches.
    pub live: LiveConfig,
    /// How long background jobs try. The writer has its own.
    pub patience: Patience,
}

/// How much memory requests may take until they are answered.
#[derive(Clone, Copy, Debug)]
pub struct RequestConfig {
    /// Bytes of all of them, and of what is made of them. While there is no room, senders wait; then they are refused, and should try again.
    pub bytes_max: usize,
    /// Bytes of one message, unpacked: a client batch of 1 MiB of bodies, or an OTLP export of the collector's default size, many times over.
    pub message_bytes_max: usize,
}

impl Default for RequestConfig {
    fn default() -> Self {
        Self { bytes_max: 1 << 30, message_bytes_max: 64 << 20 }
    }
}

/// How much memory the live tier may take.
#[derive(Clone, Copy, Debug)]
pub struct LiveConfig {
    /// Bytes.
    pub bytes_max: u64,
}

impl Default for LiveConfig {
    fn default() -> Self {
        Self { bytes_max: 512 << 20 }
    }
}

/// Why an indexer does not start or settle.
#[derive(Debug, thiserror::Error)]
pub enum IndexerError {
    /// The metadata group.
    #[error("start or settle the indexer: {0}")]
    Metadata(#[from] ClientError),
    /// The ingest role.
    #[error(transparent)]
    Ingest(#[from] IngestError),
    /// Sealing or merging.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// Indexing vectors.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// Embedding.
    #[error(transparent)]
    Embed(#[from] EmbedJobError),
    /// The role `gpu` has no device.
    #[error(transparent)]
    Gpu(#[from] GpuError),
    /// Another member did not do its part.
    #[error("settle: {0}")]
    Peer(#[from] PeerError),
}

impl IndexerError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Metadata(error) => error.kind(),
            Self::Ingest(error) => error.kind(),
            Self::Seal(error) => error.kind(),
            Self::Index(error) => error.kind(),
            Self::Gpu(error) => error.kind(),
            Self::Peer(error) => error.kind(),
            Self::Embed(error) => error.kind(),
        }
    }
}

/// A running indexer. Cheap to clone; its work ends when the last clone is dropped.
#[derive(Clone)]
pub struct Indexer {
    inner: Arc<Inner>,
}

struct Inner {
    roles: Roles,
    requests: RequestConfig,
    shared: Shared,
    ingest: Option<Ingest>,
    build: Option<Arc<Build>>,
    settler: Arc<Settler>,
    costs: Costs,
    embedder: Option<Arc<EmbedJob>>,
    gpu_pool: GpuPool,
    /// Dropped last: dropping it ends the background tasks.
    _tasks: JoinSet<()>,
}

/// What all roles of a process share.
pub(crate) struct Shared {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) storage: StorageHealth,
    pub(crate) metadata: Arc<dyn MetadataClient>,
    pub(crate) keeper: Arc<EpochKeeper>,
    pub(crate) cluster: Cluster,
    pub(crate) live: Arc<LiveRows>,
    pub(crate) views: Views,
    pub(crate) models: Arc<Models>,
    pub(crate) problems: Problems,
    pub(crate) rivals: Rivals,
    pub(crate) counters: Arc<Counters>,
    pub(crate) usage: Usage,
    pub(crate) patience: Patience,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Shared {
    /// Registers a new life of a job.
    ///
    /// # Errors
    /// [`ClientError`]
    pub(crate) async fn job(&self, role: Role, name: &str) -> Result<Arc<JobLife>, ClientError> {
        Ok(Arc::new(JobLife::begin(self, role, name).await?))
    }

    async fn embed(&self, config: EmbedConfig, tasks: &mut JoinSet<()>) -> Result<Arc<EmbedJob>, IndexerError> {
        let (views, live) = (&self.views, self.live.clone());
        let sources =
            EmbedSources { packs: views.packs().clone(), segments: views.segments().clone(), vector_sets: views.vector_sets().clone(), live };
        let embedder = Arc::new(EmbedJob::new(config, self.job(Role::Embed, "embed").await?, self.store.clone(), sources, self.models.clone()));
        tasks.spawn(self.usage.background(WorkKind::Embed).scope(embedder.clone().run(self.problems.clone())));
        EmbedProgress::serve(&self.cluster, &embedder);
        Ok(embedder)
    }
}

impl Indexer {
    /// Starts some roles: each registers a new life, which fences an earlier process that worked alone. Views are there in any case.
    ///
    /// # Errors
    /// [`IndexerError`]
    pub fn start(
        roles: Roles,
        config: IndexerConfig,
        store: Arc<dyn ObjectStore>,
        metadata: Arc<dyn MetadataClient>,
        clock: Arc<dyn Clock>,
    ) -> BoxFuture<'static, Result<Self, IndexerError>> {
        Self::start_with_peers(None, None, roles, config, store, metadata, clock)
    }

    /// The same, as one of a cluster's indexers where there is a port for them, and with a disk cache where there is a directory for it.
    ///
    /// # Errors
    /// [`IndexerError`]
    pub fn start_with_peers(
        peers: Option<PeerPort>,
        cache: Option<CacheDirectory>,
        roles: Roles,
        config: IndexerConfig,
        store: Arc<dyn ObjectStore>,
        metadata: Arc<dyn MetadataClient>,
        clock: Arc<dyn Clock>,
    ) -> BoxFuture<'static, Result<Self, IndexerError>> {
        // Boxed, so that it is compiled here once: an `async fn` is compiled anew in every crate that awaits it, and this one with all of its roles.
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
        let usage = Usage::new(config.usage);
        let store = usage.metered(store);
        let live = Arc::new(LiveRows::new(config.live.bytes_max));
        let storage = StorageHealth::new(config.storage);
        let reads = Arc::new(ReadStore::new(store.clone(), storage.clone()));
        let keeper = Arc::new(EpochKeeper::start(metadata.clone()));
        let mut tasks = JoinSet::new();
        let cache = match cache {
            // Opened even where it is turned off: that removes what an earlier process left.
            Some(directory) => Some(DiskCache::open(config.cache, directory, reads.clone()).await).filter(|_| config.cache.bytes_max > 0),
            None => None,
        };
        if let Some(cache) = cache.clone() {
            tasks.spawn(cache.sweep(metadata.clone(), Duration::from_millis(config.gc.round_ms)));
        }
        // Before it joins: a worker without a device must not be sent anything.
        let batcher = if roles.has(Role::Gpu) { Some(Batcher::start(config.gpu_backend).await?) } else { None };
        let cluster = match peers {
            Some(port) => Cluster::join(port, roles, metadata.clone(), keeper.clone(), config.patience, &mut tasks).await?,
            None => Cluster::default(),
        };
        let views = Views::with_cache(config.view, metadata.clone(), reads, cache, live.clone());
        let (models, problems, counters, patience) = (Arc::default(), Problems::default(), Arc::default(), config.patience);
        let rivals = Rivals::new(problems.clone());
        let shared = Shared { store, storage, metadata, keeper, cluster, live, views, models, problems, rivals, counters, usage, patience, clock };
        if shared.cluster.id().is_some() {
            receive_slices(&shared.cluster, &shared.live);
            tasks.spawn(shared.live.clone().sweep(shared.metadata.watch()));
        }
        shared.views.join(&shared.cluster, &shared.usage);
        let costs = Costs::start(config.costs, &shared);
        if let Some(batcher) = batcher {
            Worker::start(batcher, &shared, &mut tasks);
        }
        let gpu_pool =
            if roles.has(Role::Search) && shared.cluster.id().is_some() { GpuPool::start(&shared, &mut tasks) } else { GpuPool::default() };
        let mut ingest = None;
        if roles.has(Role::Ingest) {
            ingest = Some(Ingest::start(config.ingest, &config.gc, &shared).await?);
        }
        let questions = Questions {
            store: shared.store.clone(),
            head: ObjectPath::Owner { incarnation: shared.metadata.incarnation() }.key(),
            put: ingest.as_ref().map(|ingest| ingest.spare_key().clone()),
        };
        let storage = shared.storage.clone();
        tasks.spawn(async move { match storage.follow(questions).await {} });
        let mut build = None;
        if roles.has(Role::Build) {
            build = Some(Arc::new(Build::start(&config, &shared, &mut tasks).await?));
        }
        let mut embedder = None;
        if roles.has(Role::Embed) {
            embedder = Some(shared.embed(config.embed, &mut tasks).await?);
        }
        let settler = Settler::start(&shared, ingest.clone(), build.clone(), embedder.clone());
        Ok(Self {
            inner: Arc::new(Inner { roles, requests: config.requests, shared, ingest, build, settler, costs, embedder, gpu_pool, _tasks: tasks }),
        })
    }

    /// The roles that run here.
    #[must_use]
    pub fn roles(&self) -> Roles {
        self.inner.roles
    }

    /// The ingest role.
    ///
    /// # Errors
    /// [`RoleError::Absent`] where it does not run.
    pub fn ingest(&self) -> Result<&Ingest, RoleError> {
        self.inner.ingest.as_ref().ok_or(self.absent(Role::Ingest))
    }

    /// The indexers that this one works with.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.inner.shared.cluster
    }

    /// Where its hard searches go.
    #[must_use]
    pub fn gpu_pool(&self) -> &GpuPool {
        &self.inner.gpu_pool
    }

    /// Views, for queries.
    #[must_use]
    pub fn views(&self) -> &Views {
        &self.inner.shared.views
    }

    /// How far a model's vectors of some namespaces are, as those know it who embed them.
    pub async fn embed_progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress {
        EmbedProgress::gather(self.cluster(), self.inner.embedder.as_deref(), model, namespaces).await
    }

    /// Loaded models.
    #[must_use]
    pub fn models(&self) -> &Arc<Models> {
        &self.inner.shared.models
    }

    /// The garbage collector.
    ///
    /// # Errors
    /// [`RoleError::Absent`] where the build role does not run.
    pub fn collector(&self) -> Result<&GarbageCollector, RoleError> {
        self.inner.build.as_ref().map(|build| build.collector.as_ref()).ok_or(self.absent(Role::Build))
    }

    /// What Prometheus is told of this indexer.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricFamily> {
        let Inner { shared, embedder, .. } = self.inner.as_ref();
        let mut families = Families::new(PREFIX);
        row_families(&mut families, &shared.metadata.manifest(), shared.clock.now_ms());
        self.gpu_pool().add_metrics(&mut families);
        memory_families(&mut families, &shared.views.held());
        if let Some(cache) = shared.views.packs().disk_cache() {
            cache.families(&mut families);
        }
        families.gauge(
            "problems",
            "Problems in the background that are not over; siltstone status names them.",
            shared.problems.latest().len() as f64,
        );
        if let Some(embedder) = embedder {
            families.gauge("patterns_waiting", "Patterns that have no vector of some model yet.", embedder.patterns_waiting() as f64);
        }
        [families.into_vec(), shared.counters.collect(), shared.usage.metrics(), self.costs().metrics()].concat()
    }

    /// The limits of queries, and what all work has cost.
    #[must_use]
    pub fn usage(&self) -> &Usage {
        &self.inner.shared.usage
    }

    /// The meter of this process, and cost reports.
    #[must_use]
    pub fn costs(&self) -> &Costs {
        &self.inner.costs
    }

    pub(crate) fn counters(&self) -> &Arc<Counters> {
        &self.inner.shared.counters
    }

    pub(crate) fn requests(&self) -> RequestConfig {
        self.inner.requests
    }

    /// What went wrong in the background lately.
    #[must_use]
    pub fn problems(&self) -> &Problems {
        &self.inner.shared.problems
    }

    /// What is wrong: with the object store at present, and in the background lately.
    #[must_use]
    pub fn troubles(&self) -> Vec<String> {
        let present = self.inner.shared.storage.trouble().map(|trouble| trouble.cause);
        present.into_iter().chain(self.problems().latest()).collect()
    }

    /// Flushes, seals, merges, indexes and embeds all that is there and not too old: what of that the roles of the members do.
    ///
    /// # Errors
    /// [`IndexerError`]
    pub async fn settle(&self) -> Result<CommitToken, IndexerError> {
        self.inner.settler.settle().await
    }

    fn absent(&self, role: Role) -> RoleError {
        RoleError::Absent { role, roles: self.inner.roles }
    }
}
