//! Cost accounting. Each process meters its usage and saves it to the object store (`archive`). A `report`
//! reads those files and requests unsaved usage from the running processes.
//!
//! Not handled here: measuring work (`usage`), pricing (`siltstone-cost`) and authorization
//! (`siltstone-api`).

mod archive;
mod estimate;
mod metrics;
mod report;
pub mod settings;

pub use estimate::CostEstimate;

use crate::cluster::Cluster;
use crate::problems::BackgroundErrors;
use crate::runtime::Runtime;
use crate::usage::{Resource, UsageTracker, WorkKind};
use archive::UsageArchiveWriter;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use siltstone_core::{Clock, Epoch, ErrorKind};
use siltstone_cost::{DayFile, Kind, Meter, MeterSettings, PodGroup, WorkUsage};
use siltstone_format::manifest::{IndexStatus, Manifest};
use siltstone_metadata_client::MetadataClient;
use siltstone_store::{ObjectStore, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Stored bytes are sampled on every whole minute, which includes the end of each hour.
const SAMPLE_MS: i64 = 60_000;

/// The save interval while no work is done for any namespace.
const IDLE_SAVE_INTERVAL: Duration = Duration::from_secs(3_600);

/// The number of processes that record the cluster's pods and stored bytes, so that killing one loses none of
/// that data.
const RECORDERS: usize = 2;

/// How long a stopping process waits for the object store.
const LAST_SAVE_WAIT: Duration = Duration::from_secs(5);

/// Cost accounting configuration.
#[derive(Clone, Copy, Debug)]
pub struct CostConfig {
    /// The save interval while work is done for namespaces. A killed process loses at most this much usage.
    pub save_interval: Duration,
    /// The CPU that the process is charged for if no pods are declared for its pool, in millicores.
    pub cpu_millis: u64,
    /// The memory that the process is charged for in the same case.
    pub memory_bytes: u64,
}

impl Default for CostConfig {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u64;
        Self { save_interval: Duration::from_secs(600), cpu_millis: cores * 1_000, memory_bytes: 0 }
    }
}

/// A failure to save or read usage.
#[derive(Debug, thiserror::Error)]
pub enum CostError {
    /// Writing to the object store failed.
    #[error("failed to save usage records: {0}")]
    Save(#[source] StoreError),
    /// Reading from the object store failed.
    #[error("failed to read usage records: {0}")]
    Read(#[source] StoreError),
    /// The worker thread ended unexpectedly.
    #[error("failed to compute costs: {0}")]
    Thread(#[from] tokio::task::JoinError),
}

impl CostError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Save(error) | Self::Read(error) => error.kind(),
            Self::Thread(_) => ErrorKind::Internal,
        }
    }
}

/// Meters this process and builds cluster-wide cost reports. Cheap to clone.
#[derive(Clone)]
pub struct CostTracker(Arc<Inner>);

struct Inner {
    config: CostConfig,
    process: PodGroup,
    store: Arc<dyn ObjectStore>,
    metadata: Arc<dyn MetadataClient>,
    cluster: Cluster,
    usage: UsageTracker,
    problems: BackgroundErrors,
    clock: Arc<dyn Clock>,
    meter: Mutex<Meter>,
    has_unsaved_work: AtomicBool,
    writer: UsageArchiveWriter,
    /// Serializes reports, because each holds a day's files in memory.
    reporting: tokio::sync::Mutex<()>,
}

impl CostTracker {
    /// Starts metering and serving peers. Nothing is saved until [`run`](Self::run) or [`save`](Self::save)
    /// is called.
    pub fn start(config: CostConfig, runtime: &Runtime) -> Self {
        let Runtime { store, metadata, cluster, usage, problems, clock, .. } = runtime;
        let CostConfig { cpu_millis, memory_bytes, .. } = config;
        let process = PodGroup {
            pool: usage.pool().to_owned(),
            count: 1,
            cpu_millis,
            memory_bytes,
            ..PodGroup::default()
        };
        let costs = Self(Arc::new(Inner {
            meter: Mutex::new(Meter::new(
                process.clone(),
                terms(&metadata.manifest(), cluster),
                clock.now_ms(),
            )),
            writer: UsageArchiveWriter::new(clock.now_ns(), cluster.id()),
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

    /// Keeps the meter up to date and saves it. Runs until dropped.
    pub fn run(self) -> BoxFuture<'static, ()> {
        // Run concurrently, so that a hanging object store does not stop the meter.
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
                () = sleep(Duration::from_millis(
                    (SAMPLE_MS - self.0.clock.now_ms().rem_euclid(SAMPLE_MS)).unsigned_abs()
                )) => {}
                true = async {
                    manifests.wait_for(|manifest| settings::versions(manifest) != known).await.is_ok()
                } => {}
                Ok(()) = members.changed() => {}
            }
        }
    }

    async fn save_regularly(&self) {
        let mut saved_at = Instant::now();
        loop {
            sleep(self.0.config.save_interval).await;
            self.note(self.metered(|_| ()).await);
            if self.0.has_unsaved_work.swap(false, Ordering::Relaxed)
                || saved_at.elapsed() >= IDLE_SAVE_INTERVAL
            {
                saved_at = Instant::now();
                self.note(
                    self.save().await.inspect_err(|_| self.0.has_unsaved_work.store(true, Ordering::Relaxed)),
                );
            }
        }
    }

    /// Saves when a recorder is lost, because this process may then hold the only copy of the usage since the
    /// last save.
    async fn save_after_losses(&self) {
        let (mut members, mut before) = (self.0.cluster.changes(), reachable_members(&self.0.cluster));
        while members.changed().await.is_ok() {
            let now = reachable_members(&self.0.cluster);
            if before.iter().take(RECORDERS).any(|recorder| !now.contains(recorder)) {
                self.note(
                    self.save().await.inspect_err(|_| self.0.has_unsaved_work.store(true, Ordering::Relaxed)),
                );
            }
            before = now;
        }
    }

    /// Saves all usage so far.
    ///
    /// # Errors
    /// [`CostError`]. The next call saves the usage instead.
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

    /// Saves usage at shutdown. Waits at most a few seconds and logs a warning on failure.
    pub async fn save_last(&self) {
        match timeout(LAST_SAVE_WAIT, self.save()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%error, "failed to save usage; the latest usage is missing from cost reports")
            }
            Err(_) => tracing::warn!(
                "the latest usage is missing from cost reports: the object store is not responding"
            ),
        }
    }

    async fn files(&self) -> Result<BTreeMap<i64, DayFile>, CostError> {
        self.metered(Meter::files).await
    }

    /// Updates the meter and applies `read` to it. Runs on a blocking thread because it visits every
    /// namespace.
    async fn metered<T: Send + 'static>(&self, read: fn(&Meter) -> T) -> Result<T, CostError> {
        let inner = self.0.clone();
        let task = tokio::task::spawn_blocking(move || {
            let mut meter = inner.meter.lock();
            for (namespace, kind, cost) in inner.usage.take_unbilled() {
                inner.has_unsaved_work.fetch_or(!namespace.is_empty(), Ordering::Relaxed);
                let used = WorkUsage {
                    busy_ns: cost[Resource::CpuNs],
                    gets: cost[Resource::GetRequests],
                    puts: cost[Resource::PutRequests],
                };
                meter.add(
                    namespace.clone(),
                    Kind::Gpu,
                    WorkUsage { busy_ns: cost[Resource::GpuNs], ..WorkUsage::default() },
                );
                meter.add(namespace, kind_of(kind), used);
            }
            for ((namespace, index), cpu_ns) in inner.usage.take_index_cpu() {
                meter.attribute_to_index(namespace, index, cpu_ns);
            }
            let manifest = inner.metadata.manifest();
            meter.set_index_bytes(index_bytes(&manifest));
            meter.advance(inner.clock.now_ms(), &stored_bytes(&manifest), terms(&manifest, &inner.cluster));
            read(&meter)
        });
        Ok(task.await?)
    }

    fn note(&self, outcome: Result<(), CostError>) {
        if let Err(error) = outcome {
            self.0.problems.note(&error);
        }
    }

    /// The resources assumed for this process if no pods are declared for its pool.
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

fn terms(manifest: &Manifest, cluster: &Cluster) -> MeterSettings {
    MeterSettings {
        prices: settings::prices(manifest),
        pods: settings::pods(manifest),
        records_cluster: older_members(cluster) < RECORDERS,
    }
}

/// Returns the number of reachable members that joined before this process.
fn older_members(cluster: &Cluster) -> usize {
    reachable_members(cluster).into_iter().filter(|id| Some(*id) < cluster.id()).count()
}

/// Returns the ids of the reachable members, oldest first.
fn reachable_members(cluster: &Cluster) -> BTreeSet<Epoch> {
    cluster.roster().iter().filter(|(_, failure)| failure.is_none()).map(|(member, _)| member.id).collect()
}

/// Returns stored bytes by namespace. All other bytes in objects, such as uncollected garbage, are listed
/// under the empty name.
fn stored_bytes(manifest: &Manifest) -> Vec<(&str, u64)> {
    let mut stored: Vec<_> =
        manifest.namespaces.values().map(|namespace| (&*namespace.name, namespace.stored_bytes())).collect();
    let objects = manifest.objects.values().map(|object| object.record.len_bytes);
    let all = objects
        .chain(manifest.batches.values().map(|batch| batch.record.len_bytes))
        .fold(0, u64::saturating_add);
    stored.push(("", stored.iter().fold(all, |rest, (_, bytes)| rest.saturating_sub(*bytes))));
    stored
}

/// Returns the stored bytes of named indexes, by namespace and index.
fn index_bytes(manifest: &Manifest) -> Vec<(String, String, u64)> {
    let mut found = Vec::new();
    for index in manifest.indexes.iter() {
        for namespace in manifest.namespaces_of(index) {
            let mut status = IndexStatus::default();
            status.add(index, namespace);
            found.extend(
                (status.bytes > 0)
                    .then(|| (namespace.name.to_string(), index.name.to_string(), status.bytes)),
            );
        }
    }
    found
}
