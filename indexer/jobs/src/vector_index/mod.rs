//! Indexes over entry vectors. They are built from packs, uploaded, and committed with a compare-and-swap.
//!
//! Vectors are searchable by exact scan as soon as they are committed; an index only speeds that up. An index
//! references rows by address, so packs and segments can be merged independently of it (RA-1). It is always
//! built from the stored vectors in chunk id order, so the same entries produce the same index regardless of
//! earlier merges. Not handled here: the index format (`siltstone-vector`) and search (`siltstone-search`).

mod build;
mod pause;
mod plan;

pub use plan::{IndexConfig, IndexPlan, IndexTarget};

use crate::commit::{CommitError, Committer};
use crate::job::JobSession;
use parking_lot::Mutex as SyncMutex;
use pause::PauseTracker;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, ErrorKind, NamespaceId, VectorIndexId};
use siltstone_format::addresses::encode_addresses;
use siltstone_format::command::NamespaceIndexChange;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ChunkList, Manifest, NamespaceManifest, VectorIndexRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, ReadError, VectorIndexCache};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use siltstone_vector::{IndexLayout, VectorError};
use std::collections::hash_map::Entry;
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
    /// The position of the target that a namespace tries first. Targets take turns, so that steady writes do
    /// not starve the later ones.
    next_targets: FxHashMap<NamespaceId, usize>,
    /// The layout of each default index, or `None` if its version is unreadable. Older records do not have
    /// it.
    layouts: FxHashMap<VectorIndexId, Option<IndexLayout>>,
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
        let damaged = self.indexes.damaged();
        damaged.retain_existing(&manifest);
        let (mut failed, mut next_due) = (Ok(()), None::<Instant>);
        for namespace in manifest.namespaces.values() {
            let targets = if namespace.vector_fields.is_empty() {
                Vec::new()
            } else {
                IndexTarget::all(&manifest, namespace, self.indexes.layout())
            };
            let is_assigned = !namespace.vector_fields.is_empty() && assignment.contains(namespace.id);
            if is_assigned {
                failed = failed.and(self.read_layouts(&manifest, namespace, &mut state).await);
            }
            let mut is_waiting = false;
            let first = state.next_targets.remove(&namespace.id).unwrap_or(0);
            for (at, target) in targets.iter().enumerate().cycle().skip(first).take(targets.len()) {
                let (field, layout) = (&target.field, target.layout);
                let is_barren =
                    |chunk| self.barren.lock().contains(&(namespace.id, field.name.clone(), chunk));
                // An index keeps its layout if the other one needs more memory than a build has.
                let vectors_max = self.config.vectors_in_memory(field.dimension, target.is_clustered())
                    + CHUNK_ROWS_MAX as u64;
                let fits = |index| {
                    namespace
                        .vector_indexes
                        .get(&index)
                        .is_some_and(|record| u64::from(record.vectors) <= vectors_max)
                };
                let has_other_layout = |index| {
                    state.layouts.get(&index).copied().flatten().is_some_and(|built| !layout.accepts(built))
                        && fits(index)
                };
                // The member that found a corrupt index rebuilds it, because the namespace's owner may never
                // read that index.
                let plan = IndexPlan::rebuilt(namespace, target, &|index| {
                    damaged.must_be_rebuilt(index) || (is_assigned && has_other_layout(index))
                });
                let plan = plan.or_else(|| {
                    is_assigned.then(|| IndexPlan::of(namespace, target, &is_barren, &self.config, all))?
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
                plan.replaced.iter().for_each(|index| _ = state.layouts.remove(&index.id));
                match usage::charge(&namespace.name, self.index(&manifest, namespace, plan)).await {
                    Ok(()) => {
                        // The later targets of the namespace stay due.
                        if at + 1 == targets.len() {
                            state.pauses.forget(namespace.id);
                        }
                        state.next_targets.insert(namespace.id, at + 1);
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

    async fn read_layouts(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        state: &mut RoundState,
    ) -> Result<(), IndexError> {
        for record in namespace.vector_indexes.values().filter(|record| record.role.declared().is_none()) {
            if let Entry::Vacant(unknown) = state.layouts.entry(record.id) {
                unknown.insert(match self.indexes.layout_of(manifest, record).await {
                    Ok(layout) => Some(layout),
                    // A query reports such an index.
                    Err(error) if matches!(error.kind(), ErrorKind::Corrupt | ErrorKind::Unsupported) => None,
                    Err(error) => return Err(error.into()),
                });
            }
        }
        Ok(())
    }

    /// Losing the compare-and-swap to a concurrent commit is not an error.
    async fn index(
        &self,
        manifest: &Manifest,
        namespace: &NamespaceManifest,
        plan: IndexPlan,
    ) -> Result<(), IndexError> {
        let chunk_bytes = CHUNK_ROWS_MAX as u64
            * plan::building_bytes(plan.target.field.dimension, plan.target.is_clustered());
        let memory_bytes = (plan.chunks.len() as u64 * chunk_bytes).min(self.config.bytes_max);
        let _memory = self.job.memory().reserve(MemoryUse::Jobs, memory_bytes).await;
        let Some((addresses, bytes)) = build::build(&self.packs, manifest, namespace.id, &plan).await? else {
            let chunks =
                plan.chunks.keys().map(|chunk| (namespace.id, plan.target.field.name.clone(), *chunk));
            self.barren.lock().extend(chunks);
            return Ok(());
        };
        let vectors = addresses.len() as u32;
        let mut object = self.committer.begin(1).await?;
        let stored_addresses = object.add(SectionKind::VectorIndex, &encode_addresses(&addresses));
        let stored_index = object.add(SectionKind::VectorIndex, &bytes);
        drop(bytes);
        let chunks: Vec<ChunkId> = plan.chunks.keys().copied().collect();
        let index = VectorIndexRecord {
            id: VectorIndexId(object.next_id()),
            object: object.id(),
            field: plan.target.field.name.clone(),
            dimension: plan.target.field.dimension,
            role: plan.target.role,
            vectors,
            addresses: stored_addresses,
            range: stored_index.range(),
            chunks: ChunkList::new(&chunks).map_err(|error| IndexError::Record(error.to_string()))?,
        };
        let replaced: Vec<VectorIndexId> = plan.replaced.iter().map(|index| index.id).collect();
        let part = NamespaceIndexChange {
            namespace: namespace.id,
            indexes_in: replaced.clone(),
            indexes_out: vec![index],
        };
        if self.committer.commit(manifest, object, vec![part]).await? {
            self.indexes.forget(&replaced);
        }
        Ok(())
    }
}
