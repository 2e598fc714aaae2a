//! Pattern embedding. Each pattern is embedded once per namespace and model, and the vectors are uploaded and
//! committed.
//!
//! The job watches the manifest. For each changed namespace it scans new segments and slices and embeds the
//! patterns that have no vector. Its state is derived from the manifest's vector sets, so after a crash it
//! resumes from the last commit. Not handled here: the models (`siltstone-embedder`) and similarity search
//! (`siltstone-search`).

mod compute;
mod merge;
mod progress;
mod state;

pub use progress::EmbedProgress;

use crate::commit::{CommitError, Committer};
use crate::job::JobSession;
use crate::metrics::JobMetrics;
use futures::{StreamExt, TryStreamExt, stream};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{ErrorKind, ModelId, NamespaceId, SharedSort, VectorSetId};
use siltstone_embedder::{Embedder, StaticModel, TextFactorizer};
use siltstone_format::command::NamespaceVectorChange;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{
    Manifest, ModelRecord, ModelState, NamespaceManifest, StorageVersion, VectorSetRecord,
};
use siltstone_format::vectors::{PatternVectors, PatternVectorsError};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::models::{ModelCache, ModelError};
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{ReadError, Readers};
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage::{self, WorkKind};
use state::{CheckBudget, EmbedState, StateSize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The memory for computing and storing one pattern's dense row, and one pattern's token row.
const DENSE_ROW_BYTES: usize = 4 << 10;
const TOKEN_ROW_BYTES: usize = 512;

/// The memory limit of a commit, divided by that of pending patterns.
const PENDING_SHARE: usize = 4;

/// The pending patterns that a namespace may hold even if others use up the limit, so that it makes progress.
const PENDING_BYTES_MIN: usize = 64 << 10;

/// The number of sets that a merge reads concurrently.
const READS_MAX: usize = 8;

/// After a start, every segment is checked for patterns without a vector. So that the first queries do not
/// compete with that, a round checks for this long, and the job then pauses for a multiple of the time. The
/// pause is limited because it also delays new patterns.
const CHECK_TIME_PER_ROUND: Duration = Duration::from_millis(10);
const CHECK_PAUSE_FACTOR: u32 = 15;
const CHECK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long a request for the progress waits for that check, and how often it polls.
const CHECK_WAIT_MAX: Duration = Duration::from_secs(5);
const CHECK_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Embedding configuration.
#[derive(Clone, Copy, Debug)]
pub struct EmbedConfig {
    /// The number of patterns per model call.
    pub batch_patterns: usize,
    /// The maximum number of dense vectors per commit. The job's memory limits are proportional to it.
    pub commit_patterns_max: usize,
    /// The maximum time between commits, which limits the work of a slow model that is repeated after a
    /// crash.
    pub commit_ms_max: u64,
    /// The vector sets of a namespace and model are merged when this many have a similar size.
    pub sets_max: usize,
}

impl Default for EmbedConfig {
    fn default() -> Self {
        Self { batch_patterns: 256, commit_patterns_max: 16_384, commit_ms_max: 5_000, sets_max: 8 }
    }
}

impl EmbedConfig {
    /// The memory for the new sets of one commit, and for the inputs of one merge. Default: 64 MiB.
    fn commit_bytes_max(&self) -> usize {
        self.commit_patterns_max.max(1).saturating_mul(DENSE_ROW_BYTES)
    }

    /// The limits for the states of all namespaces together. A key takes 10 to 20 bytes. Default: 4 million
    /// keys and 16 MiB.
    fn state_size_max(&self) -> StateSize {
        StateSize {
            keys: self.commit_bytes_max() / 16,
            pending_bytes: self.commit_bytes_max() / PENDING_SHARE,
        }
    }
}

/// A failed embedding round.
#[derive(Debug, thiserror::Error)]
pub enum EmbedJobError {
    /// Patterns or vectors can't be read.
    #[error("failed to embed patterns: {0}")]
    View(#[from] ReadError),
    /// The model failed to load or run.
    #[error("failed to embed patterns: {0}")]
    Model(#[from] ModelError),
    /// The model's vectors are invalid.
    #[error("failed to embed patterns: {0}")]
    Vectors(#[from] PatternVectorsError),
    /// The commit failed.
    #[error("failed to embed patterns: {0}")]
    Commit(#[from] CommitError),
    /// Registering the built-in model with the metadata group failed.
    #[error("failed to embed patterns: {0}")]
    Metadata(#[from] ClientError),
}

impl EmbedJobError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::View(error) => error.kind(),
            Self::Model(error) => error.kind(),
            Self::Vectors(error) => error.kind(),
            Self::Commit(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
        }
    }
}

/// The background job that embeds new patterns.
pub struct EmbedJob {
    config: EmbedConfig,
    job: Arc<JobSession>,
    committer: Committer,
    sources: Readers,
    models: Arc<ModelCache>,
    known: Mutex<EmbedStates>,
    /// The number of patterns without a vector, for each namespace and model scanned so far.
    waiting: parking_lot::Mutex<BTreeMap<(NamespaceId, ModelId), u64>>,
    /// Ends a pause, because a request waits for the progress.
    progress_wanted: Notify,
}

type EmbedStates = BTreeMap<(NamespaceId, ModelId), EmbedState>;

/// An encoded vector set to be committed.
struct NewSet {
    namespace: NamespaceId,
    model: Arc<ModelRecord>,
    patterns: usize,
    bytes: Vec<u8>,
    /// The patterns that get their vector from this set. Empty for a merge.
    embedded: Vec<PatternHash>,
    replaces: Vec<VectorSetId>,
}

/// The sets of one round, and its remaining budget.
struct Round {
    embedded: Vec<NewSet>,
    merged: Vec<NewSet>,
    room_bytes: usize,
    deadline: Instant,
    check: CheckBudget,
}

/// The result of a round that committed something or has more to check.
struct RoundWork {
    patterns: usize,
    /// Whether a limit ended the round or left patterns pending.
    has_backlog: bool,
    /// The time spent on segments that had nothing to embed.
    check_time: Duration,
}

impl EmbedJob {
    /// Registers a new epoch for the job and starts it.
    pub async fn start(
        config: EmbedConfig,
        runtime: &Runtime,
        models: Arc<ModelCache>,
        metrics: &JobMetrics,
        tasks: &mut JoinSet<()>,
    ) -> Result<Arc<Self>, ClientError> {
        let job = JobSession::begin(runtime, metrics, Role::Embed, "embed").await?;
        let (committer, sources) =
            (Committer::new(job.clone(), runtime.store.clone()), runtime.readers.clone());
        let (known, waiting, progress_wanted) = Default::default();
        let embedder =
            Arc::new(Self { config, job, committer, sources, models, known, waiting, progress_wanted });
        tasks.spawn(
            runtime.usage.background(WorkKind::Embed).scope(embedder.clone().run(runtime.problems.clone())),
        );
        EmbedProgress::serve(&runtime.cluster, &embedder);
        Ok(embedder)
    }

    /// Embeds patterns as they arrive, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.borrow_and_update();
            match self.embed_paced().await {
                Ok(()) => tokio::select! {
                    changed = manifests.changed() => if changed.is_err() { return },
                    () = reassignments.next() => {}
                },
                Err(error) => {
                    problems.note(&error);
                    tokio::time::sleep(self.job.retry_policy().failure()).await;
                    if manifests.has_changed().is_err() {
                        return;
                    }
                }
            }
        }
    }

    /// Returns a model's progress in the given namespaces. If nothing is known to be pending but some are
    /// unchecked, as after a start or a merge, this waits briefly for the check. A complete model would
    /// otherwise be reported as incomplete.
    pub async fn progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress {
        let deadline = Instant::now() + CHECK_WAIT_MAX;
        loop {
            let progress = self.known_progress(model, namespaces);
            if progress.is_complete || progress.patterns_waiting > 0 || Instant::now() >= deadline {
                return progress;
            }
            self.progress_wanted.notify_one();
            tokio::time::sleep(CHECK_POLL_INTERVAL).await;
        }
    }

    fn known_progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress {
        let waiting = self.waiting.lock();
        let of_namespaces: Vec<_> =
            namespaces.iter().map(|namespace| waiting.get(&(*namespace, model.clone())).copied()).collect();
        EmbedProgress {
            patterns_waiting: of_namespaces.iter().flatten().sum(),
            is_complete: of_namespaces.iter().all(|waiting| *waiting == Some(0)),
        }
    }

    /// The number of patterns known to lack a vector, summed over all models.
    pub fn patterns_waiting(&self) -> u64 {
        self.waiting.lock().values().sum()
    }

    /// Embeds until every pattern in the assigned namespaces has a vector for each model.
    pub async fn embed_all(&self, assignment: &Assignment) -> Result<(), EmbedJobError> {
        self.ensure_built_in().await?;
        while self.round(assignment, Duration::MAX).await?.is_some() {}
        Ok(())
    }

    /// Like [`embed_all`](Self::embed_all), but pauses for a millisecond per embedded pattern unless there is
    /// a backlog. A high rate of new patterns then produces few large sets, and a low rate adds almost no
    /// delay.
    async fn embed_paced(&self) -> Result<(), EmbedJobError> {
        self.ensure_built_in().await?;
        while let Some(work) = self.round(self.job.assignment(), CHECK_TIME_PER_ROUND).await? {
            if !work.has_backlog {
                let pause = Duration::from_millis(self.config.commit_ms_max.min(work.patterns as u64));
                let pause = pause.max(CHECK_PAUSE_MAX.min(work.check_time * CHECK_PAUSE_FACTOR));
                let _ = tokio::time::timeout(pause, self.progress_wanted.notified()).await;
            }
        }
        Ok(())
    }

    /// Registers the built-in model and makes it the serving model if there is none.
    async fn ensure_built_in(&self) -> Result<(), EmbedJobError> {
        let metadata = self.job.metadata();
        let manifest = metadata.manifest();
        let serves = manifest.serving_model().is_some();
        if serves {
            return Ok(());
        }
        let model = usage::spawn_blocking(|| {
            (ModelCache::built_in().id().clone(), ModelCache::built_in().dimension())
        });
        let (id, dimension) = model.await.map_err(ReadError::from)?;
        metadata.add_model(&id, u16::try_from(dimension).unwrap_or(u16::MAX), "").await?;
        metadata.use_model(&id).await?;
        Ok(())
    }

    /// Embeds at most one commit's worth of patterns and returns `None` if there was no work. A failure in
    /// one namespace or model does not block the others, which are committed first.
    async fn round(
        &self,
        assignment: &Assignment,
        check_time_max: Duration,
    ) -> Result<Option<RoundWork>, EmbedJobError> {
        let mut known = self.known.lock().await;
        // Read under the lock. An older manifest would lack the previous round's commit, and that work would
        // be repeated.
        let manifest = self.job.metadata().manifest();
        // Drop the state of namespaces that moved to another member, because it would become stale.
        let namespaces: BTreeMap<_, _> =
            assignment.of(&manifest).map(|namespace| (namespace.id, namespace)).collect();
        self.waiting.lock().retain(|(namespace, model), _| {
            namespaces.contains_key(namespace) && manifest.models.contains_key(model)
        });
        known.retain(|(namespace, model), _| {
            namespaces.contains_key(namespace) && manifest.models.contains_key(model)
        });
        self.models.retain(|model| manifest.models.contains_key(model));
        // The serving model goes first because queries wait for it.
        let mut models: Vec<_> = manifest.models.values().collect();
        models.shared_sort_by_key(|model| model.state != ModelState::Serving);
        let deadline = Instant::now() + Duration::from_millis(self.config.commit_ms_max);
        let check = CheckBudget { spent: Duration::ZERO, limit: check_time_max };
        let mut round = Round {
            embedded: Vec::new(),
            merged: Vec::new(),
            room_bytes: self.config.commit_bytes_max(),
            deadline,
            check,
        };
        let (size_max, mut size) = (self.config.state_size_max(), total_size(&known));
        let (mut failed, mut has_backlog) = (None, false);
        'all: for model in models {
            for namespace in namespaces.values() {
                let state = known.entry((namespace.id, model.id.clone())).or_default();
                if state.is_up_to_date(namespace) {
                    continue;
                }
                let before = state.size();
                let others = StateSize {
                    keys: size.keys - before.keys,
                    pending_bytes: size.pending_bytes - before.pending_bytes,
                };
                let limit = StateSize {
                    pending_bytes: size_max
                        .pending_bytes
                        .saturating_sub(others.pending_bytes)
                        .max(PENDING_BYTES_MIN),
                    ..size_max
                };
                if let Err(error) = usage::charge(
                    &namespace.name,
                    self.step(&manifest, namespace, model, state, limit, &mut round),
                )
                .await
                {
                    failed = Some(error);
                }
                let after = state.size();
                has_backlog |= after.pending_bytes >= limit.pending_bytes;
                size = StateSize {
                    keys: others.keys + after.keys,
                    pending_bytes: others.pending_bytes + after.pending_bytes,
                };
                while size.keys > size_max.keys
                    && let Some(largest) = known.values_mut().max_by_key(|state| state.size().keys)
                {
                    size.keys -= largest.size().keys;
                    largest.evict_keys();
                }
                let has_sets = !round.embedded.is_empty() || !round.merged.is_empty();
                if has_sets && (round.room_bytes == 0 || Instant::now() >= deadline) {
                    has_backlog = true;
                    break 'all;
                }
            }
        }
        if round.embedded.is_empty() && round.merged.is_empty() && !round.check.is_spent() {
            return failed.map_or(Ok(None), Err);
        }
        let patterns = round.embedded.iter().map(|set| set.patterns).sum();
        // Separate objects, because new sets are replaced soon, and an object is only deleted with its last
        // set.
        for sets in [round.embedded, round.merged] {
            if !sets.is_empty() {
                let context = usage::shared_step(
                    &manifest,
                    sets.iter().map(|set| (set.namespace, set.patterns as u64)),
                );
                context.scope(self.commit(&manifest, sets, &mut known)).await?;
            }
        }
        Ok(Some(RoundWork { patterns, has_backlog, check_time: round.check.spent }))
    }

    /// Embeds the patterns of a namespace that have no vector, up to the limits of the round, and merges its
    /// small sets.
    async fn step(
        &self,
        manifest: &Manifest,
        namespace: &Arc<NamespaceManifest>,
        model: &Arc<ModelRecord>,
        state: &mut EmbedState,
        limit: StateSize,
        round: &mut Round,
    ) -> Result<(), EmbedJobError> {
        let is_scanned =
            state.scan(&self.sources, manifest, namespace, &model.id, limit, &mut round.check).await?;
        let (key, waiting) = ((namespace.id, model.id.clone()), state.pending_count());
        if !is_scanned && waiting == 0 {
            self.waiting.lock().remove(&key);
            return Ok(());
        }
        self.waiting.lock().insert(key, waiting as u64);
        if waiting > 0 {
            let set = self.embed(manifest.storage_version(), namespace.id, model, state, round).await?;
            round.embedded.push(set);
        }
        let sets = namespace.vectors.values().filter(|set| set.model == model.id).cloned().collect();
        let inputs = merge::plan(sets, self.config.sets_max, self.config.commit_bytes_max() as u64);
        if !inputs.is_empty() {
            round.merged.push(self.merge(manifest, namespace.id, model, &inputs).await?);
            round.room_bytes = round
                .room_bytes
                .saturating_sub(inputs.iter().map(|set| merge::memory_bytes(set) as usize).sum());
        } else if waiting == 0 {
            state.note_up_to_date(namespace);
        }
        Ok(())
    }

    /// Embeds at least one pending pattern.
    async fn embed(
        &self,
        version: StorageVersion,
        namespace: NamespaceId,
        model: &Arc<ModelRecord>,
        state: &EmbedState,
        round: &mut Round,
    ) -> Result<NewSet, EmbedJobError> {
        let has_tokens = version >= StorageVersion::V2 && model.source.is_empty();
        let row_bytes = if has_tokens { TOKEN_ROW_BYTES } else { DENSE_ROW_BYTES };
        let patterns = state.pending(round.room_bytes.div_ceil(row_bytes).max(1));
        // The round also ends at the limit for pending patterns, because only a commit releases them.
        let pending_bytes = state.size().pending_bytes;
        let (models, model, batch_patterns) =
            (self.models.clone(), model.clone(), self.config.batch_patterns);
        let deadline = std::time::Instant::now() + round.deadline.saturating_duration_since(Instant::now());
        let work = usage::spawn_blocking(move || {
            let embedder = models.get(&model)?;
            let vectors = match StaticModel::built_in_with_id(&model.id)
                .filter(|_| has_tokens)
                .and_then(TextFactorizer::new)
            {
                Some(factorizer) => compute::token_rows(embedder.as_ref(), factorizer, &patterns)?,
                None => compute::dense_rows(embedder.as_ref(), &patterns, batch_patterns, deadline)?,
            };
            let (bytes, embedded) = (vectors.encode(version)?, vectors.hashes().to_vec());
            Ok::<_, EmbedJobError>(NewSet {
                namespace,
                model,
                patterns: embedded.len(),
                bytes,
                embedded,
                replaces: Vec::new(),
            })
        });
        let set = work.await.map_err(ReadError::from)??;
        round.room_bytes =
            round.room_bytes.saturating_sub((set.patterns * row_bytes).max(pending_bytes * PENDING_SHARE));
        Ok(set)
    }

    /// Merges sets of any version into one of the newest version that may be written.
    async fn merge(
        &self,
        manifest: &Manifest,
        namespace: NamespaceId,
        model: &Arc<ModelRecord>,
        inputs: &[Arc<VectorSetRecord>],
    ) -> Result<NewSet, EmbedJobError> {
        let reads: Vec<_> =
            inputs.iter().map(|set| self.sources.vector_sets.open_once(manifest, set)).collect();
        let sets: Vec<Arc<PatternVectors>> = stream::iter(reads).buffered(READS_MAX).try_collect().await?;
        let (version, model, replaces) =
            (manifest.storage_version(), model.clone(), inputs.iter().map(|set| set.id).collect());
        let work = usage::spawn_blocking(move || {
            let joined = PatternVectors::join(&sets.iter().map(Arc::as_ref).collect::<Vec<_>>())?;
            Ok(NewSet {
                namespace,
                model,
                patterns: joined.hashes().len(),
                bytes: joined.encode(version)?,
                embedded: Vec::new(),
                replaces,
            })
        });
        work.await.map_err(ReadError::from)?
    }

    async fn commit(
        &self,
        manifest: &Manifest,
        mut sets: Vec<NewSet>,
        known: &mut EmbedStates,
    ) -> Result<(), EmbedJobError> {
        let mut object = self.committer.begin(sets.len()).await?;
        let (mut parts, mut ids) = (BTreeMap::<NamespaceId, NamespaceVectorChange>::new(), Vec::new());
        for set in &mut sets {
            let (id, range) = (
                VectorSetId(object.next_id()),
                object.add(SectionKind::Vectors, &std::mem::take(&mut set.bytes)),
            );
            let part = parts.entry(set.namespace);
            let part = part.or_insert_with(|| NamespaceVectorChange {
                namespace: set.namespace,
                sets_in: Vec::new(),
                sets_out: Vec::new(),
            });
            let (model, patterns) = (set.model.id.clone(), u32::try_from(set.patterns).unwrap_or(u32::MAX));
            part.sets_in.extend(&set.replaces);
            part.sets_out.push(VectorSetRecord {
                id,
                object: object.id(),
                model,
                dimension: set.model.dimension,
                patterns,
                range,
            });
            ids.push(id);
        }
        let gone: Vec<VectorSetId> = parts.values().flat_map(|part| part.sets_in.iter().copied()).collect();
        if self.committer.commit(manifest, object, parts.into_values().collect()).await? {
            self.sources.vector_sets.forget(&gone);
            for (set, id) in sets.iter().zip(ids) {
                if let Some(state) = known.get_mut(&(set.namespace, set.model.id.clone())) {
                    state.note_committed(id, &set.replaces, &set.embedded);
                }
            }
        }
        Ok(())
    }
}

fn total_size(states: &EmbedStates) -> StateSize {
    let add = |sum: StateSize, size: StateSize| StateSize {
        keys: sum.keys + size.keys,
        pending_bytes: sum.pending_bytes + size.pending_bytes,
    };
    states.values().map(EmbedState::size).fold(StateSize::default(), add)
}
