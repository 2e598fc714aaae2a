//! What the cluster costs: each process meters its usage and keeps it on the object store (`archive`); a `report` reads that, and asks those that
//! run for what they have not stored yet.
//!
//! What is deliberately not here: counting work (`usage`), the arithmetic (`siltstone-cost`), and who may see what (`serve`).

mod archive;
mod estimate;
mod metrics;
mod report;
pub mod settings;

pub use estimate::CostEstimate;

use crate::cluster::Cluster;
use crate::problems::Problems;
use crate::runtime::Runtime;
use crate::usage::{Resource, Usage, WorkKind};
use archive::Writer;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use siltstone_core::{Clock, Epoch, ErrorKind};
use siltstone_cost::{DayFile, Kind, Meter, PodGroup, Terms, Used};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::MetadataClient;
use siltstone_store::{ObjectStore, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Stored bytes are sampled at each whole minute, so also at the end of an hour.
const SAMPLE_MS: i64 = 60_000;

/// Usage is stored this often while no namespace is worked for.
const IDLE_SAVE_INTERVAL: Duration = Duration::from_secs(3_600);

/// So many processes record the cluster's pods and bytes: one that is killed takes none of that with it.
const RECORDERS: usize = 2;

/// How long a process that stops waits for the object store.
const LAST_SAVE_WAIT: Duration = Duration::from_secs(5);

/// How usage is kept.
#[derive(Clone, Copy, Debug)]
pub struct CostConfig {
    /// Usage is stored this often while namespaces are worked for. A kill loses that much.
    pub save_interval: Duration,
    /// What the process is charged for, where no pods of its pool are declared: thousandths of a core.
    pub cpu_millis: u64,
    /// The same of memory.
    pub memory_bytes: u64,
}

impl Default for CostConfig {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u64;
        Self { save_interval: Duration::from_secs(600), cpu_millis: cores * 1_000, memory_bytes: 0 }
    }
}

/// Why usage was not stored or read.
#[derive(Debug, thiserror::Error)]
pub enum CostError {
    /// The object store does not take it.
    #[error("store usage records: {0}")]
    Save(#[source] StoreError),
    /// The object store does not give it.
    #[error("read usage records: {0}")]
    Read(#[source] StoreError),
    /// The thread that computed has ended.
    #[error("compute costs: {0}")]
    Thread(#[from] tokio::task::JoinError),
}

impl CostError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Save(error) | Self::Read(error) => error.kind(),
            Self::Thread(_) => ErrorKind::Internal,
        }
    }
}

/// The meter of one process, and reports about all. Cheap to clone.
#[derive(Clone)]
pub struct Costs(Arc<Inner>);

struct Inner {
    config: CostConfig,
    process: PodGroup,
    store: Arc<dyn ObjectStore>,
    metadata: Arc<dyn MetadataClient>,
    cluster: Cluster,
    usage: Usage,
    problems: Problems,
    clock: Arc<dyn Clock>,
    meter: Mutex<Meter>,
    has_unsaved_work: AtomicBool,
    writer: Writer,
    /// One report at a time: each holds a day's files.
    reporting: tokio::sync::Mutex<()>,
}

impl Costs {
    /// Begins to meter, and answers peers. Nothing is stored until [`run`](Self::run) or [`save`](Self::save).
    pub fn start(config: CostConfig, runtime: &Runtime) -> Self {
        let Runtime { store, metadata, cluster, usage, problems, clock, .. } = runtime;
        let CostConfig { cpu_millis, memory_bytes, .. } = config;
        let process = PodGroup { pool: usage.pool().to_owned(), count: 1, cpu_millis, memory_bytes, ..PodGroup::default() };
        let costs = Self(Arc::new(Inner {
            meter: Mutex::new(Meter::new(process.clone(), terms(&metadata.manifest(), cluster), clock.now_ms())),
            writer: Writer::new(clock.now_ns(), cluster.id()),
            config,
            process,
            store: store.clone(),
            metadata: metadata.clone(),
            cluster: cluster.clone(),
            usage: usage.clone(),
            problems: problems.clone(),
            clock: clock.clone(),
            has_unsaved_work: AtomicBool::new(false),
            reporting: tokio::sync::Mutex::default(),
        }));
        costs.serve_peers();
        costs
    }

    /// Keeps the meter up to date and stores it. Never ends by itself.
    #[must_use]
    pub fn run(self) -> BoxFuture<'static, ()> {
        // Side by side: an object store that hangs must not stop the meter.
        Box::pin(async move {
            tokio::join!(self.follow(), self.save_regularly(), self.save_after_losses());
        })
    }

    async fn follow(&self) {
        let (mut manifests, mut members) = (self.0.metadata.watch(), self.0.cluster.changes());
        loop {
            let known = settings::versions(&manifests.borrow());
            self.note(self.metered(|_| ()).await);
            tokio::select! {
                () = sleep(Duration::from_millis((SAMPLE_MS - self.0.clock.now_ms().rem_euclid(SAMPLE_MS)).unsigned_abs())) => {}
                true = async { manifests.wait_for(|manifest| settings::versions(manifest) != known).await.is_ok() } => {}
                Ok(()) = members.changed() => {}
            }
        }
    }

    async fn save_regularly(&self) {
        let mut saved_at = Instant::now();
        loop {
            sleep(self.0.config.save_interval).await;
            self.note(self.metered(|_| ()).await);
            if self.0.has_unsaved_work.swap(false, Ordering::Relaxed) || saved_at.elapsed() >= IDLE_SAVE_INTERVAL {
                saved_at = Instant::now();
                self.note(self.save().await.inspect_err(|_| self.0.has_unsaved_work.store(true, Ordering::Relaxed)));
            }
        }
    }

    /// A member that is lost may have been the other recorder. Then this process has the only copy of the time since the last save.
    async fn save_after_losses(&self) {
        let (mut members, mut before) = (self.0.cluster.changes(), reached_members(&self.0.cluster));
        while members.changed().await.is_ok() {
            let now = reached_members(&self.0.cluster);
            if before.iter().take(RECORDERS).any(|recorder| !now.contains(recorder)) {
                self.note(self.save().await.inspect_err(|_| self.0.has_unsaved_work.store(true, Ordering::Relaxed)));
            }
            before = now;
        }
    }

    /// Stores all that was used until now.
    ///
    /// # Errors
    /// [`CostError`]; the next call stores it then.
    pub async fn save(&self) -> Result<(), CostError> {
        let mut writer = self.0.writer.lock().await;
        for (day_ms, file) in self.files().await? {
            writer.replace(self.0.store.as_ref(), day_ms, &file).await.map_err(CostError::Save)?;
            if self.0.meter.lock().forget(day_ms, &file) {
                writer.finish(day_ms);
            }
        }
        Ok(())
    }

    /// The same for a process that stops: it waits a few seconds at most, and logs what is lost.
    pub async fn save_last(&self) {
        match timeout(LAST_SAVE_WAIT, self.save()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "the latest usage is missing from cost reports"),
            Err(_) => tracing::warn!("the latest usage is missing from cost reports: the object store does not answer"),
        }
    }

    async fn files(&self) -> Result<BTreeMap<i64, DayFile>, CostError> {
        self.metered(Meter::files).await
    }

    /// Brings the meter up to date and looks at it, on a thread that may take long: every namespace is visited.
    async fn metered<T: Send + 'static>(&self, look: fn(&Meter) -> T) -> Result<T, CostError> {
        let inner = self.0.clone();
        let looked = tokio::task::spawn_blocking(move || {
            let mut meter = inner.meter.lock();
            for (namespace, kind, cost) in inner.usage.take_unbilled() {
                inner.has_unsaved_work.fetch_or(!namespace.is_empty(), Ordering::Relaxed);
                let used = Used { busy_ns: cost[Resource::CpuNs], gets: cost[Resource::GetRequests], puts: cost[Resource::PutRequests] };
                meter.add(namespace.clone(), Kind::Gpu, Used { busy_ns: cost[Resource::GpuNs], ..Used::default() });
                meter.add(namespace, kind_of(kind), used);
            }
            let manifest = inner.metadata.manifest();
            meter.advance(inner.clock.now_ms(), &stored_bytes(&manifest), terms(&manifest, &inner.cluster));
            look(&meter)
        });
        Ok(looked.await?)
    }

    fn note(&self, outcome: Result<(), CostError>) {
        if let Err(error) = outcome {
            self.0.problems.note(&error);
        }
    }

    /// What this process is taken to be where no pods of its pool are declared.
    pub fn process(&self) -> &PodGroup {
        &self.0.process
    }
}

const fn kind_of(work: WorkKind) -> Kind {
    match work {
        WorkKind::Query => Kind::Queries,
        WorkKind::Ingest | WorkKind::Seal | WorkKind::Merge | WorkKind::Index => Kind::Ingest,
        WorkKind::Embed => Kind::Embedding,
        WorkKind::Expire | WorkKind::Gc => Kind::Storage,
        WorkKind::Other => Kind::Overhead,
    }
}

fn terms(manifest: &Manifest, cluster: &Cluster) -> Terms {
    Terms { prices: settings::prices(manifest), pods: settings::pods(manifest), records_cluster: older_members(cluster) < RECORDERS }
}

/// How many of the members that are reached have joined before this process.
fn older_members(cluster: &Cluster) -> usize {
    reached_members(cluster).into_iter().filter(|id| Some(*id) < cluster.id()).count()
}

/// The oldest first.
fn reached_members(cluster: &Cluster) -> BTreeSet<Epoch> {
    cluster.roster().iter().filter(|(_, trouble)| trouble.is_none()).map(|(member, _)| member.id).collect()
}

/// Bytes by namespace. What objects hold beyond that, such as garbage that waits to be collected, stands under the empty name.
fn stored_bytes(manifest: &Manifest) -> Vec<(&str, u64)> {
    let mut stored: Vec<_> = manifest.namespaces.values().map(|namespace| (&*namespace.name, namespace.stored_bytes())).collect();
    let objects = manifest.objects.values().map(|object| object.record.len_bytes);
    let all = objects.chain(manifest.batches.values().map(|batch| batch.record.len_bytes)).fold(0, u64::saturating_add);
    stored.push(("", stored.iter().fold(all, |rest, (_, bytes)| rest.saturating_sub(*bytes))));
    stored
}
