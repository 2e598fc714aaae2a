//! Indexes over entry vectors. They are built from packs, uploaded, and committed with a compare-and-swap.
//!
//! Vectors are searchable by exact scan as soon as they are committed; an index only speeds that up. An index
//! references rows by address, so packs and segments can be merged independently of it (RA-1). It is always
//! built from the stored vectors in chunk id order, so the same entries produce the same index regardless of
//! earlier merges. Not handled here: the index format (`siltstone-vector`) and search (`siltstone-search`).

mod build;
mod pause;
mod plan;

pub use plan::{IndexConfig, IndexPlan};

use crate::commit::{CommitError, Committer};
use crate::job::JobSession;
use build::BuiltIndex;
use parking_lot::Mutex as SyncMutex;
use pause::PauseTracker;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, ErrorKind, NamespaceId, VectorIndexId};
use siltstone_format::addresses::encode_addresses;
use siltstone_format::command::NamespaceIndexChange;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{
    ChunkList, Manifest, NamespaceManifest, StorageVersion, VectorIndexRecord, VectorIndexRole,
};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, ReadError, VectorIndexCache};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use siltstone_vector::VectorError;
use siltstone_vector::clustered::ClusteredBuilder;
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A failed indexing round.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// Vectors can't be read.
    #[error("failed to index vectors: {0}")]
    View(#[from] ReadError),
    /// The stored vectors are invalid, due to corruption or a bug.
    #[error("failed to index vectors: {0}")]
    Vector(#[from] VectorError),
    /// The records of the new index are inconsistent. This is a bug.
    #[error("failed to index vectors: {0}")]
    Record(String),
    /// The commit failed.
    #[error("failed to index vectors: {0}")]
    Commit(#[from] CommitError),
}

impl IndexError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::View(error) => error.kind(),
            Self::Vector(_) => ErrorKind::Corrupt,
            Self::Record(_) => ErrorKind::Internal,
            Self::Commit(error) => error.kind(),
        }
    }
}

/// The background job that builds vector indexes, one field at a time.
pub struct VectorIndexer {
    config: IndexConfig,
    job: Arc<JobSession>,
    committer: Committer,
    packs: Arc<PackCache>,
    indexes: Arc<VectorIndexCache>,
    /// Chunks known to have no vectors for a field, so that they are read only once.
    barren: SyncMutex<FxHashSet<(NamespaceId, String, ChunkId)>>,
    round: Mutex<RoundState>,
}

#[derive(Default)]
struct RoundState {
    pauses: PauseTracker,
    /// The position of the field that a namespace tries first. Fields take turns, so that steady writes do
    /// not starve the later ones.
    next_fields: FxHashMap<NamespaceId, usize>,
}

/// The outcome of a round.
enum IndexProgress {
    Built,
    /// Nothing is due, possibly until this time.
    Idle(Option<Instant>),
}

impl VectorIndexer {
    /// Creates a vector indexer.
    #[must_use]
    pub fn new(
        config: IndexConfig,
        job: Arc<JobSession>,
        store: Arc<dyn ObjectStore>,
        packs: Arc<PackCache>,
        indexes: Arc<VectorIndexCache>,
    ) -> Self {
        let committer = Committer::new(job.clone(), store);
        Self { config, job, committer, packs, indexes, barren: SyncMutex::default(), round: Mutex::default() }
    }

    /// Indexes chunks as they are sealed, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.mark_unchanged();
            self.indexes.damaged().news().into_iter().for_each(|text| problems.note(&text));
            let due = match self.index_one(self.job.assignment(), false).await {
                Ok(IndexProgress::Built) => continue,
                Ok(IndexProgress::Idle(due)) => due,
                Err(error) => {
                    problems.note(&error);
                    tokio::time::sleep(self.job.retry_policy().failure()).await;
                    if manifests.has_changed().is_err() {
                        return;
                    }
                    continue;
                }
            };
            tokio::select! {
                () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                () = self.indexes.damaged().noticed() => {}
            }
        }
    }

    /// Pauses indexing in this process while the guard is held. A purge would make the build fail.
    pub(crate) async fn pause(&self) -> impl Send {
        self.round.lock().await
    }

    /// Indexes all sealed vectors and merges the indexes of each field.
    pub(crate) async fn index_all(&self, assignment: &Assignment) -> Result<(), IndexError> {
        while matches!(self.index_one(assignment, true).await?, IndexProgress::Built) {}
        Ok(())
    }

    /// Executes the first plan for the newest manifest that is due and succeeds. Only one build runs at a
    /// time, on all cores, because it holds all its vectors in memory.
    async fn index_one(&self, assignment: &Assignment, all: bool) -> Result<IndexProgress, IndexError> {
        let mut state = self.round.lock().await;
        let manifest = self.job.metadata().manifest();
        // Indexers of storage version 1 cannot read clustered indexes (SV-1).
        if manifest.storage_version() < StorageVersion::V2 {
            return Ok(IndexProgress::Idle(None));
        }
        let damaged = self.indexes.damaged();
        damaged.retain_existing(&manifest);
        let (mut failed, mut next_due) = (Ok(()), None::<Instant>);
        for namespace in manifest.namespaces.values() {
            let fields: Vec<_> = namespace.vector_fields.values().collect();
            let is_assigned = !fields.is_empty() && assignment.contains(namespace.id);
            let mut is_waiting = false;
            let first = state.next_fields.remove(&namespace.id).unwrap_or(0);
            for (at, field) in fields.iter().enumerate().cycle().skip(first).take(fields.len()) {
                let is_barren =
                    |chunk| self.barren.lock().contains(&(namespace.id, field.name.clone(), chunk));
                let is_damaged = |index| damaged.must_be_rebuilt(index);
                let plan = IndexPlan::rebuilt(namespace, field, &is_damaged, is_assigned).filter(|plan| {
                    // Earlier versions reject an index that covers only a part of the replaced one.
                    manifest.storage_version() >= StorageVersion::V3
                        || self.config.built_vectors(plan) == plan.vectors
                });
                let plan = plan.or_else(|| {
                    is_assigned.then(|| IndexPlan::of(namespace, field, &is_barren, &self.config, all))?
                });
                let Some(plan) = plan else { continue };
                let due = state.pauses.due_at(
                    namespace.id,
                    namespace.totals.chunks_sealed,
                    &self.config,
                    Instant::now(),
                );
                if !all && !plan.is_full && Instant::now() < due {
                    (is_waiting, next_due) = (true, Some(next_due.map_or(due, |next| next.min(due))));
                    continue;
                }
                match usage::charge(&namespace.name, self.index(&manifest, namespace, plan)).await {
                    Ok(()) => {
                        // The later fields of the namespace stay due.
                        if at + 1 == fields.len() {
                            state.pauses.forget(namespace.id);
                        }
                        state.next_fields.insert(namespace.id, at + 1);
                        return Ok(IndexProgress::Built);
                    }
                    // Unreadable vectors must not block other fields.
                    Err(error) => failed = failed.and(Err(error)),
                }
            }
            if !is_waiting {
                state.pauses.forget(namespace.id);
            }
        }
        failed.map(|()| IndexProgress::Idle(next_due))
    }

    /// Losing the compare-and-swap to a concurrent commit is not an error.
    async fn index(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        plan: IndexPlan,
    ) -> Result<(), IndexError> {
        let chunk_bytes = (CHUNK_ROWS_MAX * ClusteredBuilder::row_bytes(plan.field.dimension.into())) as u64;
        let memory_bytes = (plan.chunks.len() as u64 * chunk_bytes).min(self.config.bytes_max);
        let _memory = self.job.memory().reserve(MemoryUse::Jobs, memory_bytes).await;
        let vectors_max = self.config.built_vectors(&plan) as usize;
        let built = build::build(&self.packs, manifest, namespace.id, &plan, vectors_max).await?;
        let Some(BuiltIndex { chunks, addresses, bytes }) = built else {
            let chunks = plan.chunks.keys().map(|chunk| (namespace.id, plan.field.name.clone(), *chunk));
            self.barren.lock().extend(chunks);
            return Ok(());
        };
        // A purge relies on each index having its own object (DL-2).
        let mut object = self.committer.begin(1).await?;
        let stored_addresses = object.add(SectionKind::VectorIndex, &encode_addresses(&addresses));
        let stored_index = object.add(SectionKind::VectorIndex, &bytes);
        let indexes_out = vec![VectorIndexRecord {
            id: VectorIndexId(object.next_id()),
            object: object.id(),
            field: plan.field.name.clone(),
            dimension: plan.field.dimension,
            role: VectorIndexRole::CLUSTERED,
            vectors: addresses.len() as u32,
            addresses: stored_addresses,
            range: stored_index.range(),
            chunks: ChunkList::new(&chunks).map_err(|error| IndexError::Record(error.to_string()))?,
        }];
        let replaced: Vec<VectorIndexId> = plan.replaced.iter().map(|index| index.id).collect();
        let part =
            NamespaceIndexChange { namespace: namespace.id, indexes_in: replaced.clone(), indexes_out };
        if self.committer.commit(manifest, object, vec![part]).await? {
            self.indexes.forget(&replaced);
        }
        Ok(())
    }
}
