//! Pattern embedding. Each pattern is embedded once per namespace and model, and the vectors are uploaded and committed.
//!
//! The job watches the manifest. For each changed namespace it scans new segments and slices and embeds the patterns that have no vector. Its
//! state is derived from the manifest's vector sets, so after a crash it resumes from the last commit. Not handled here: the models
//! (`siltstone-embedder`) and similarity search (`siltstone-search`).

mod progress;
mod state;

pub use progress::EmbedProgress;

use crate::commit::{CommitError, Committer};
use crate::job::JobSession;
use crate::metrics::JobMetrics;
use siltstone_core::{ErrorKind, ModelId, NamespaceId, ObjectId, VectorSetId};
use siltstone_embedder::{Embedder, pattern_text};
use siltstone_format::command::NamespaceVectorChange;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{CheckedRange, Manifest, ModelRecord, ModelState, NamespaceManifest, VectorSetRecord};
use siltstone_format::vectors::{PatternVectors, PatternVectorsError};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::models::{ModelCache, ModelError};
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{ReadError, Readers};
use siltstone_runtime::roles::Role;
use siltstone_runtime::usage::{self, WorkKind};
use state::{EmbedState, PendingPattern};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Embedding configuration.
#[derive(Clone, Copy, Debug)]
pub struct EmbedConfig {
    /// The number of patterns per model call.
    pub batch_patterns: usize,
    /// The maximum number of patterns per commit.
    pub commit_patterns_max: usize,
    /// The maximum time between commits, which limits the work of a slow model that is repeated after a crash.
    pub commit_ms_max: u64,
    /// The vector sets of a namespace and model are merged when there are this many.
    pub sets_max: usize,
}

impl Default for EmbedConfig {
    fn default() -> Self {
        Self { batch_patterns: 256, commit_patterns_max: 16_384, commit_ms_max: 5_000, sets_max: 8 }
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
    known: Mutex<BTreeMap<(NamespaceId, ModelId), EmbedState>>,
    /// The number of patterns without a vector, for each namespace and model scanned so far.
    waiting: parking_lot::Mutex<BTreeMap<(NamespaceId, ModelId), u64>>,
}

/// A vector set to be committed.
struct NewSet {
    namespace: NamespaceId,
    vectors: PatternVectors,
    replaces: Vec<VectorSetId>,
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
        let (committer, sources) = (Committer::new(job.clone(), runtime.store.clone()), runtime.readers.clone());
        let embedder = Arc::new(Self { config, job, committer, sources, models, known: Mutex::default(), waiting: parking_lot::Mutex::default() });
        tasks.spawn(runtime.usage.background(WorkKind::Embed).scope(embedder.clone().run(runtime.problems.clone())));
        EmbedProgress::serve(&runtime.cluster, &embedder);
        Ok(embedder)
    }

    /// Embeds patterns as they arrive, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) = (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.borrow_and_update();
            match self.embed_all(self.job.assignment()).await {
                Ok(()) => tokio::select! {
                    changed = manifests.changed() => if changed.is_err() { return },
                    () = reassignments.next() => {}
                },
                Err(error) => {
                    problems.note(&error);
                    tokio::time::sleep(self.job.patience().failure()).await;
                    if manifests.has_changed().is_err() {
                        return;
                    }
                }
            }
        }
    }

    /// Returns a model's progress in the given namespaces, as of the last scan of each.
    #[must_use]
    pub fn progress(&self, model: &ModelId, namespaces: &[NamespaceId]) -> EmbedProgress {
        let waiting = self.waiting.lock();
        let of_namespaces: Vec<_> = namespaces.iter().map(|namespace| waiting.get(&(*namespace, model.clone())).copied()).collect();
        EmbedProgress { patterns_waiting: of_namespaces.iter().flatten().sum(), is_complete: of_namespaces.iter().all(|waiting| *waiting == Some(0)) }
    }

    /// The number of patterns known to lack a vector, summed over all models.
    pub fn patterns_waiting(&self) -> u64 {
        self.waiting.lock().values().sum()
    }

    /// Embeds until every pattern in the assigned namespaces has a vector for each model.
    pub async fn embed_all(&self, assignment: &Assignment) -> Result<(), EmbedJobError> {
        self.ensure_built_in().await?;
        while self.round(assignment).await? {}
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
        let model = usage::spawn_blocking(|| (ModelCache::built_in().id().clone(), ModelCache::built_in().dimension()));
        let (id, dimension) = model.await.map_err(ReadError::from)?;
        metadata.add_model(&id, u16::try_from(dimension).unwrap_or(u16::MAX), "").await?;
        metadata.use_model(&id).await?;
        Ok(())
    }

    /// Embeds at most one commit's worth of patterns and returns whether there was any work. A failure in one namespace or model does not block
    /// the others, which are committed first.
    async fn round(&self, assignment: &Assignment) -> Result<bool, EmbedJobError> {
        let mut known = self.known.lock().await;
        // Read under the lock. An older manifest would lack the previous round's commit, and that work would be repeated.
        let manifest = self.job.metadata().manifest();
        // Drop the state of namespaces that moved to another member, because it would become stale.
        let namespaces: BTreeMap<_, _> = assignment.of(&manifest).map(|namespace| (namespace.id, namespace)).collect();
        self.waiting.lock().retain(|(namespace, model), _| namespaces.contains_key(namespace) && manifest.models.contains_key(model));
        known.retain(|(namespace, model), _| namespaces.contains_key(namespace) && manifest.models.contains_key(model));
        self.models.retain(|model| manifest.models.contains_key(model));
        // The serving model goes first because queries wait for it.
        let mut models: Vec<_> = manifest.models.values().collect();
        models.sort_by_key(|model| model.state != ModelState::Serving);
        let started = Instant::now();
        let (mut new, mut failed) = (Vec::new(), None);
        let mut room = self.config.commit_patterns_max;
        'all: for model in models {
            for namespace in namespaces.values() {
                let known = known.entry((namespace.id, model.id.clone())).or_default();
                if known.is_up_to_date(namespace) {
                    continue;
                }
                let sets_before = new.len();
                match usage::charge(&namespace.name, self.embed_namespace(&manifest, namespace, model, known, (started, &mut room), &mut new)).await {
                    Ok(true) if new.len() == sets_before => known.note_up_to_date(namespace),
                    Ok(_) => {}
                    Err(error) => failed = Some(error),
                }
                if room == 0 || started.elapsed() >= Duration::from_millis(self.config.commit_ms_max) {
                    break 'all;
                }
            }
        }
        match (new.is_empty(), failed) {
            (false, _) => {
                let context = usage::shared_step(&manifest, new.iter().map(|set| (set.namespace, set.vectors.hashes().len() as u64)));
                context.scope(self.commit(&manifest, new)).await.map(|()| true)
            }
            (true, Some(error)) => Err(error),
            (true, None) => Ok(false),
        }
    }

    /// Embeds the patterns of a namespace that have no vector, up to the size and time limits, and merges its sets if there are too many. Returns
    /// whether all patterns are done.
    async fn embed_namespace(
        &self,
        manifest: &Manifest,
        namespace: &Arc<NamespaceManifest>,
        model: &Arc<ModelRecord>,
        known: &mut EmbedState,
        (started, room): (Instant, &mut usize),
        new: &mut Vec<NewSet>,
    ) -> Result<bool, EmbedJobError> {
        known.learn_sets(&self.sources, manifest, namespace, &model.id).await?;
        let wanted = known.wanted(&self.sources, manifest, namespace).await?;
        self.waiting.lock().insert((namespace.id, model.id.clone()), wanted.len() as u64);
        let sets: Vec<_> = namespace.vectors.values().filter(|set| set.model == model.id).collect();
        if wanted.is_empty() {
            if sets.len() >= self.config.sets_max {
                let mut vectors = Vec::with_capacity(sets.len());
                for set in &sets {
                    vectors.push(self.sources.vector_sets.open_once(manifest, set).await?);
                }
                let joined = PatternVectors::join(&vectors.iter().map(Arc::as_ref).collect::<Vec<_>>())?;
                new.push(NewSet { namespace: namespace.id, vectors: joined, replaces: sets.iter().map(|set| set.id).collect() });
            }
            return Ok(true);
        }
        let models = self.models.clone();
        let record = model.clone();
        let embedder = usage::spawn_blocking(move || models.get(&record)).await.map_err(ReadError::from)??;
        let mut done: Vec<(siltstone_core::pattern::PatternHash, Vec<f32>)> = Vec::new();
        let mut is_done = true;
        for batch in wanted.chunks(self.config.batch_patterns.max(1)) {
            if *room == 0 || (!done.is_empty() && started.elapsed() >= Duration::from_millis(self.config.commit_ms_max)) {
                is_done = false;
                break;
            }
            let batch = &batch[..batch.len().min(*room)];
            done.extend(embed(embedder.clone(), batch).await?);
            *room -= batch.len();
        }
        is_done &= done.len() == wanted.len();
        if done.is_empty() {
            return Ok(is_done);
        }
        let vectors: Vec<_> = done.iter().map(|(hash, vector)| (*hash, vector.as_slice())).collect();
        new.push(NewSet {
            namespace: namespace.id,
            vectors: PatternVectors::new(&model.id, usize::from(model.dimension), &vectors)?,
            replaces: Vec::new(),
        });
        Ok(is_done)
    }

    async fn commit(&self, manifest: &Manifest, new: Vec<NewSet>) -> Result<(), EmbedJobError> {
        let mut object = self.committer.begin(new.len()).await?;
        let mut parts = BTreeMap::<NamespaceId, NamespaceVectorChange>::new();
        for set in new {
            let range = object.add(SectionKind::Vectors, &set.vectors.encode()?);
            let part = parts.entry(set.namespace);
            let part = part.or_insert_with(|| NamespaceVectorChange { namespace: set.namespace, sets_in: Vec::new(), sets_out: Vec::new() });
            part.sets_in.extend(set.replaces);
            part.sets_out.push(record_of(&set.vectors, VectorSetId(object.next_id()), object.id(), range));
        }
        let gone: Vec<VectorSetId> = parts.values().flat_map(|part| part.sets_in.iter().copied()).collect();
        if self.committer.commit(manifest, object, parts.into_values().collect()).await? {
            self.sources.vector_sets.forget(&gone);
        }
        Ok(())
    }
}

fn record_of(vectors: &PatternVectors, id: VectorSetId, object: ObjectId, range: CheckedRange) -> VectorSetRecord {
    VectorSetRecord {
        id,
        object,
        model: vectors.model().clone(),
        dimension: u16::try_from(vectors.dimension()).unwrap_or(u16::MAX),
        patterns: u32::try_from(vectors.hashes().len()).unwrap_or(u32::MAX),
        range,
    }
}

/// Embeds a batch on a blocking thread.
async fn embed(
    embedder: Arc<dyn Embedder>,
    batch: &[PendingPattern],
) -> Result<Vec<(siltstone_core::pattern::PatternHash, Vec<f32>)>, EmbedJobError> {
    let texts: Vec<String> = batch.iter().map(|(_, bytes)| pattern_text(bytes)).collect();
    let dimension = embedder.dimension();
    let work = usage::spawn_blocking(move || embedder.embed(&texts.iter().map(String::as_str).collect::<Vec<_>>()));
    let vectors = work.await.map_err(ReadError::from)?.map_err(ModelError::from)?;
    Ok(batch.iter().zip(vectors.chunks(dimension)).map(|((hash, _), vector)| (*hash, vector.to_vec())).collect())
}
