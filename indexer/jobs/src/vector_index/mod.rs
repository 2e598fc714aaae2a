//! Indexes over the vectors that came with entries: built from packs, put on the object store, committed as a compare-and-swap.
//!
//! Vectors are searched exactly from the moment that they are committed; an index makes it faster. It names rows by address, so packs and segments
//! may be merged below it (RA-1), and it is always built from the stored vectors, chunk by chunk in the order of their ids: the same entries give
//! the same index, however often indexes were joined on the way. What is deliberately not here: the inside of an index (`siltstone-vector`), search
//! (`query`).

mod plan;

pub use plan::{IndexConfig, IndexPlan};

use crate::commit::{CommitError, Committer};
use crate::job::JobLife;
use parking_lot::Mutex as SyncMutex;
use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, ErrorKind, NamespaceId, RowAddress, VectorIndexId};
use siltstone_format::addresses::encode_addresses;
use siltstone_format::command::IndexPart;
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ChunkList, Manifest, NamespaceManifest, VectorIndexRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::Problems;
use siltstone_runtime::read::{PackedChunk, Packs, VectorIndexes, ViewError};
use siltstone_runtime::usage;
use siltstone_store::ObjectStore;
use siltstone_vector::{BuildOptions, Metric, VectorError, VectorSpace, Vectors};
use std::sync::Arc;
use tokio::sync::Mutex;

/// Why a round of indexing did nothing.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// Vectors can't be read.
    #[error("index vectors: {0}")]
    View(#[from] ViewError),
    /// Stored vectors are none: damage or a bug.
    #[error("index vectors: {0}")]
    Vector(#[from] VectorError),
    /// The records of what was built contradict themselves: a bug.
    #[error("index vectors: {0}")]
    Record(String),
    /// The object is not committed.
    #[error("index vectors: {0}")]
    Commit(#[from] CommitError),
}

impl IndexError {
    /// What the caller should do about it.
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

/// Builds what the plans say, field by field.
pub struct VectorIndexer {
    config: IndexConfig,
    job: Arc<JobLife>,
    committer: Committer,
    packs: Arc<Packs>,
    indexes: Arc<VectorIndexes>,
    threads: usize,
    /// Chunks that have no vector of a field: looked at once.
    barren: SyncMutex<FxHashSet<(NamespaceId, String, ChunkId)>>,
    round: Mutex<()>,
}

impl VectorIndexer {
    /// An indexer of vectors.
    #[must_use]
    pub fn new(config: IndexConfig, job: Arc<JobLife>, store: Arc<dyn ObjectStore>, packs: Arc<Packs>, indexes: Arc<VectorIndexes>) -> Self {
        let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let committer = Committer::new(job.clone(), store);
        Self { config, job, committer, packs, indexes, threads, barren: SyncMutex::default(), round: Mutex::new(()) }
    }

    /// Indexes as chunks are sealed, until the group stops.
    pub async fn run(self: Arc<Self>, problems: Problems) {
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

    /// Indexes every sealed vector, and joins the indexes of each field.
    pub(crate) async fn index_all(&self, assignment: &Assignment) -> Result<(), IndexError> {
        while self.index_one(assignment, true).await? {}
        Ok(())
    }

    /// Carries out the first plan of the newest manifest that can be carried out. Whether there was one. One at a time: a build holds all its vectors
    /// in memory.
    async fn index_one(&self, assignment: &Assignment, all: bool) -> Result<bool, IndexError> {
        let _round = self.round.lock().await;
        let manifest = self.job.metadata().manifest();
        let damaged = self.indexes.damaged();
        damaged.keep_named(&manifest);
        let mut failed = Ok(false);
        for namespace in manifest.namespaces.values() {
            for field in namespace.vector_fields.values() {
                let is_barren = |chunk| self.barren.lock().contains(&(namespace.id, field.name.clone(), chunk));
                // Damage is mended by whoever met it: the member that the namespace belongs to may never read that index.
                let plan = IndexPlan::rebuilt(namespace, field, &|index| damaged.must_be_rebuilt(index));
                if plan.is_none() && !assignment.contains(namespace.id) {
                    continue;
                }
                let Some(plan) = plan.or_else(|| IndexPlan::of(namespace, field, &is_barren, &self.config, all)) else { continue };
                match usage::charge(&namespace.name, self.index(&manifest, namespace, plan)).await {
                    Ok(()) => return Ok(true),
                    // Vectors that can't be read stop no other field.
                    Err(error) => failed = failed.and(Err(error)),
                }
            }
        }
        failed
    }

    /// A commit that loses its compare-and-swap is no error: somebody else was first.
    async fn index(&self, manifest: &Manifest, namespace: &NamespaceManifest, plan: IndexPlan) -> Result<(), IndexError> {
        let (addresses, set) = self.gather(manifest, namespace, &plan).await?;
        if set.is_empty() {
            let chunks = plan.chunks.keys().map(|chunk| (namespace.id, plan.field.name.clone(), *chunk));
            self.barren.lock().extend(chunks);
            return Ok(());
        }
        let options = BuildOptions { threads: self.threads, ..BuildOptions::default() };
        let (bytes, vectors) =
            usage::spawn_blocking(move || (siltstone_vector::write(&set, &options), set.len() as u32)).await.map_err(ViewError::from)?;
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
        let part = IndexPart { namespace: namespace.id, indexes_in: replaced.clone(), indexes_out: vec![index] };
        if self.committer.commit(manifest, object, vec![part]).await? {
            self.indexes.forget(&replaced);
        }
        Ok(())
    }

    /// The vectors of a plan's chunks, and their rows' addresses.
    async fn gather(&self, manifest: &Manifest, namespace: &NamespaceManifest, plan: &IndexPlan) -> Result<(Vec<RowAddress>, Vectors), IndexError> {
        let dimension = usize::from(plan.field.dimension);
        let mut set = Vectors::new(VectorSpace::new(namespace.id, &plan.field.name, dimension, Metric::Cosine)?);
        let mut addresses = Vec::new();
        for (chunk, pack) in &plan.chunks {
            let at = PackedChunk { namespace: namespace.id, pack, chunk: *chunk };
            let columns = self.packs.chunk_vectors_once(manifest, at).await?;
            let Some(column) = columns.iter().find(|column| column.field == plan.field.name) else { continue };
            if column.dimension as usize != dimension {
                return Err(ViewError::VectorDimension { chunk: *chunk, field: column.field.clone() }.into());
            }
            let offsets = self.packs.chunk_offsets(manifest, at).await?;
            for (index, row) in column.rows.iter().enumerate() {
                let offset = offsets.get(*row as usize).ok_or(ViewError::NoChunk { chunk: *chunk })?;
                addresses.push(RowAddress::new(*chunk, usize::from(*offset)));
                set.push(column.vector(index))?;
            }
        }
        Ok((addresses, set))
    }
}
