//! Indexes over entry vectors. They are built from packs, uploaded, and committed with a compare-and-swap.
//!
//! Vectors are searchable by exact scan as soon as they are committed; an index only speeds that up. An index references rows by address, so
//! packs and segments can be merged independently of it (RA-1). It is always built from the stored vectors in chunk id order, so the same entries
//! produce the same index regardless of earlier merges. Not handled here: the index format (`siltstone-vector`) and search (`siltstone-search`).

mod plan;

pub use plan::{IndexConfig, IndexPlan};

use crate::commit::{CommitError, Committer};
use crate::job::JobSession;
use parking_lot::Mutex as SyncMutex;
use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, ErrorKind, NamespaceId, RowAddress, VectorIndexId};
use siltstone_format::addresses::encode_addresses;
use siltstone_format::command::NamespaceIndexChange;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ChunkList, Manifest, NamespaceManifest, VectorIndexRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, PackedChunk, ReadError, VectorIndexCache};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use siltstone_vector::{BuildOptions, Metric, VectorError, VectorSpace, Vectors};
use std::sync::Arc;
use tokio::sync::Mutex;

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
    threads: usize,
    /// Chunks known to have no vectors for a field, so that they are read only once.
    barren: SyncMutex<FxHashSet<(NamespaceId, String, ChunkId)>>,
    round: Mutex<()>,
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
        let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let committer = Committer::new(job.clone(), store);
        Self { config, job, committer, packs, indexes, threads, barren: SyncMutex::default(), round: Mutex::new(()) }
    }

    /// Indexes chunks as they are sealed, until the metadata client shuts down.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) = (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.mark_unchanged();
            self.indexes.damaged().news().into_iter().for_each(|text| problems.note(&text));
            match self.index_one(self.job.assignment(), false).await {
                Ok(true) => continue,
                Ok(false) => {}
                Err(error) => {
                    problems.note(&error);
                    tokio::time::sleep(self.job.patience().failure()).await;
                    if manifests.has_changed().is_err() {
                        return;
                    }
                    continue;
                }
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                () = self.indexes.damaged().noticed() => {}
            }
        }
    }

    /// Indexes all sealed vectors and merges the indexes of each field.
    pub(crate) async fn index_all(&self, assignment: &Assignment) -> Result<(), IndexError> {
        while self.index_one(assignment, true).await? {}
        Ok(())
    }

    /// Executes the first plan for the newest manifest that succeeds, and returns whether there was one. Only one build runs at a time, because
    /// it holds all its vectors in memory.
    async fn index_one(&self, assignment: &Assignment, all: bool) -> Result<bool, IndexError> {
        let _round = self.round.lock().await;
        let manifest = self.job.metadata().manifest();
        let damaged = self.indexes.damaged();
        damaged.retain_existing(&manifest);
        let mut failed = Ok(false);
        for namespace in manifest.namespaces.values() {
            for field in namespace.vector_fields.values() {
                let is_barren = |chunk| self.barren.lock().contains(&(namespace.id, field.name.clone(), chunk));
                // The member that found a corrupt index rebuilds it, because the namespace's owner may never read that index.
                let plan = IndexPlan::rebuilt(namespace, field, &|index| damaged.must_be_rebuilt(index));
                if plan.is_none() && !assignment.contains(namespace.id) {
                    continue;
                }
                let Some(plan) = plan.or_else(|| IndexPlan::of(namespace, field, &is_barren, &self.config, all)) else { continue };
                match usage::charge(&namespace.name, self.index(&manifest, namespace, plan)).await {
                    Ok(()) => return Ok(true),
                    // Unreadable vectors must not block other fields.
                    Err(error) => failed = failed.and(Err(error)),
                }
            }
        }
        failed
    }

    /// Losing the compare-and-swap to a concurrent commit is not an error.
    async fn index(&self, manifest: &Manifest, namespace: &NamespaceManifest, plan: IndexPlan) -> Result<(), IndexError> {
        let (addresses, set) = self.gather(manifest, namespace, &plan).await?;
        if set.is_empty() {
            let chunks = plan.chunks.keys().map(|chunk| (namespace.id, plan.field.name.clone(), *chunk));
            self.barren.lock().extend(chunks);
            return Ok(());
        }
        let options = BuildOptions { threads: self.threads, ..BuildOptions::default() };
        let (bytes, vectors) =
            usage::spawn_blocking(move || (siltstone_vector::write(&set, &options), set.len() as u32)).await.map_err(ReadError::from)?;
        let mut object = self.committer.begin(1).await?;
        let stored_addresses = object.add(SectionKind::VectorIndex, &encode_addresses(&addresses));
        let stored_index = object.add(SectionKind::VectorIndex, &bytes);
        drop(bytes);
        let chunks: Vec<ChunkId> = plan.chunks.keys().copied().collect();
        let index = VectorIndexRecord {
            id: VectorIndexId(object.next_id()),
            object: object.id(),
            field: plan.field.name.clone(),
            dimension: plan.field.dimension,
            vectors,
            addresses: stored_addresses,
            range: stored_index.range(),
            chunks: ChunkList::new(&chunks).map_err(|error| IndexError::Record(error.to_string()))?,
        };
        let replaced: Vec<VectorIndexId> = plan.replaced.iter().map(|index| index.id).collect();
        let part = NamespaceIndexChange { namespace: namespace.id, indexes_in: replaced.clone(), indexes_out: vec![index] };
        if self.committer.commit(manifest, object, vec![part]).await? {
            self.indexes.forget(&replaced);
        }
        Ok(())
    }

    /// Reads the vectors of a plan's chunks and the addresses of their rows.
    async fn gather(&self, manifest: &Manifest, namespace: &NamespaceManifest, plan: &IndexPlan) -> Result<(Vec<RowAddress>, Vectors), IndexError> {
        let dimension = usize::from(plan.field.dimension);
        let mut set = Vectors::new(VectorSpace::new(namespace.id, &plan.field.name, dimension, Metric::Cosine)?);
        let mut addresses = Vec::new();
        for (chunk, pack) in &plan.chunks {
            let at = PackedChunk { namespace: namespace.id, pack, chunk: *chunk };
            let columns = self.packs.chunk_vectors_once(manifest, at).await?;
            let Some(column) = columns.iter().find(|column| column.field == plan.field.name) else { continue };
            if column.dimension as usize != dimension {
                return Err(ReadError::VectorDimension { chunk: *chunk, field: column.field.clone() }.into());
            }
            let offsets = self.packs.chunk_offsets(manifest, at).await?;
            for (index, row) in column.rows.iter().enumerate() {
                let offset = offsets.get(*row as usize).ok_or(ReadError::NoChunk { chunk: *chunk })?;
                addresses.push(RowAddress::new(*chunk, usize::from(*offset)));
                set.push(column.vector(index))?;
            }
        }
        Ok((addresses, set))
    }
}
