//! The one way to replace packs and segments: from inputs and rows to drop, within a memory grant.
//!
//! Row addresses never change (RA-1), and new segments get their named indexes in the same pass. Not handled
//! here: choosing the inputs (`merge`, `expire` and `purge`), and deleting replaced objects (`gc`).

mod copy;
mod owners;
mod pack;
mod plan;
mod segment;
mod vector_sets;

pub use plan::RewriteConfig;
pub(crate) use plan::{Step, chunks_of, empty_merge, runs};

use crate::commit::{Committer, NewObject};
use crate::job::JobSession;
use crate::named_index::{CoverageWriter, NewCoverage, merge_coverage};
use crate::seal::SealError;
use copy::SourceObject;
use plan::{Output, RewritePlan};
use siltstone_core::bitmap::Block;
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::command::{CoverageChange, NamespaceMerge, NamespacePurge};
use siltstone_format::manifest::{DeletedRows, Manifest};
use siltstone_runtime::Runtime;
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::read::{PackedChunk, ReadError, Readers};
use siltstone_store::ObjectStore;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Mutex, MutexGuard};

/// Executes rewrites under the epoch of one job.
pub(crate) struct Rewriter {
    pub(crate) config: RewriteConfig,
    pub(crate) job: Arc<JobSession>,
    committer: Committer,
    coverage: CoverageWriter,
    store: Arc<dyn ObjectStore>,
    pub(crate) readers: Readers,
    turn: Arc<Mutex<()>>,
}

impl Rewriter {
    /// All rewriters of a process share `turn`.
    pub(crate) fn new(
        config: RewriteConfig,
        job: Arc<JobSession>,
        runtime: &Runtime,
        turn: Arc<Mutex<()>>,
    ) -> Self {
        let (store, readers) = (runtime.store.clone(), runtime.readers.clone());
        let (coverage, committer) =
            (CoverageWriter::new(&job, &store), Committer::new(job.clone(), store.clone()));
        Self { config, job, committer, coverage, store, readers, turn }
    }

    /// Hold this from planning until the commit, so that two rewrites do not pick the same inputs.
    pub(crate) async fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().await
    }

    /// Executes steps as one object and one commit. Returns false if an input no longer exists.
    pub(crate) async fn rewrite(
        &self,
        manifest: &Manifest,
        steps: Vec<(NamespaceId, Step)>,
    ) -> Result<bool, SealError> {
        self.rewrite_without(manifest, steps, &DeletedRows::default()).await
    }

    /// Like [`rewrite`](Self::rewrite), and drops rows. The steps must then be of one namespace, and rewrite
    /// the pack and rebuild the segment of every chunk with such rows.
    pub(crate) async fn rewrite_without(
        &self,
        manifest: &Manifest,
        steps: Vec<(NamespaceId, Step)>,
        dropped: &DeletedRows,
    ) -> Result<bool, SealError> {
        if steps.is_empty() {
            return Ok(true);
        }
        let emptied = self.emptied_chunks(manifest, &steps, dropped).await?;
        let mut plan = RewritePlan::of(manifest, steps, &emptied, &self.config);
        let _memory = self.job.memory().reserve(MemoryUse::Jobs, plan.memory_bytes).await;
        let mut object = self.committer.begin(plan.outputs.len()).await?;
        let coverage = self.write(manifest, &mut plan, dropped, &mut object).await?;
        let parts: Vec<_> = plan.parts.into_values().collect();
        let segments: Vec<_> = parts.iter().flat_map(|part| part.segments_in.clone()).collect();
        let packs: Vec<_> = parts.iter().flat_map(|part| part.packs_in.clone()).collect();
        let is_done = match parts.first().filter(|_| !dropped.is_empty()) {
            None => self.committer.commit_covered(manifest, object, parts, coverage).await?,
            Some(merge) => {
                self.commit_purge(manifest, object, (merge.clone(), dropped.clone()), coverage).await?
            }
        };
        if is_done {
            self.readers.forget(&packs, &segments);
        }
        Ok(is_done)
    }

    /// Returns the chunks of which no row remains.
    async fn emptied_chunks(
        &self,
        manifest: &Manifest,
        steps: &[(NamespaceId, Step)],
        dropped: &DeletedRows,
    ) -> Result<BTreeSet<ChunkId>, SealError> {
        let mut emptied = BTreeSet::new();
        for (namespace, step) in steps {
            let Step::Packs { inputs, .. } = step else { continue };
            for pack in inputs {
                let chunks = pack.chunks.iter().filter_map(|chunk| {
                    let rows =
                        dropped.of_chunk(chunk.chunk).filter(|rows| rows.count() >= chunk.rows.into())?;
                    Some((chunk.chunk, rows))
                });
                for (chunk, rows) in chunks.collect::<Vec<_>>() {
                    let at = PackedChunk { namespace: *namespace, pack, chunk };
                    emptied.extend(self.is_emptied(manifest, at, rows).await?.then_some(chunk));
                }
            }
        }
        Ok(emptied)
    }

    /// Call only if as many rows are dropped as the chunk has. For a damaged chunk, whose offsets may be
    /// unknown, that is sufficient.
    async fn is_emptied(
        &self,
        manifest: &Manifest,
        at: PackedChunk<'_>,
        dropped: &Block,
    ) -> Result<bool, ReadError> {
        let offsets = self.readers.packs.chunk_offsets(manifest, at).await;
        if offsets.is_ok_and(|offsets| offsets.iter().all(|offset| dropped.contains(*offset))) {
            return Ok(true);
        }
        match self.readers.packs.chunk_to_copy(manifest, at).await {
            Err(error) if error.is_damage() => Ok(true),
            read => read.map(|_| false),
        }
    }

    /// Adds the outputs to the object and their records to the plan's parts. Returns their named indexes.
    async fn write(
        &self,
        manifest: &Manifest,
        plan: &mut RewritePlan,
        dropped: &DeletedRows,
        object: &mut NewObject,
    ) -> Result<Vec<CoverageChange>, SealError> {
        let (Readers { packs, segments, .. }, mut coverage) = (&self.readers, Vec::new());
        let mut source = SourceObject::default();
        for (namespace, output) in std::mem::take(&mut plan.outputs) {
            if let Some((id, _)) = output.copied().filter(|(id, _)| !source.is(*id)) {
                source.read(self, manifest, id, plan.copied[&id].clone()).await?;
            }
            let part = plan.parts.entry(namespace).or_insert_with(|| empty_merge(namespace));
            let covered: Option<NewCoverage> = match output {
                Output::Pack(chunks) => {
                    part.packs_out
                        .push(pack::write_pack(packs, manifest, namespace, (chunks, dropped), object).await?);
                    None
                }
                Output::CopiedPack(input) => {
                    part.packs_out.push(source.copy_pack(&input, object));
                    None
                }
                Output::BuiltSegment(chunks) => {
                    let (built, covered) =
                        segment::build_segment(packs, manifest, namespace, (&chunks, dropped), object)
                            .await?;
                    part.segments_out.push(built);
                    covered
                }
                Output::MergedSegment(inputs) => {
                    let merged = match &inputs[..] {
                        [only] => source.copy_segment(only, object),
                        _ => segment::merge_segments(segments, manifest, namespace, &inputs, object).await?,
                    };
                    let covered = merge_coverage(segments, manifest, namespace, &inputs, merged.id).await;
                    part.segments_out.push(merged);
                    match covered {
                        Err(error) if error.kind().is_retryable() => return Err(error),
                        // The backfill replaces a corrupt segment of a named index.
                        covered => covered.ok().flatten(),
                    }
                }
            };
            if let Some(covered) = covered {
                coverage.push(self.coverage.upload(manifest, covered).await?);
            }
        }
        Ok(coverage)
    }

    /// The purge command cannot carry named indexes, so they follow it. Queries scan in between.
    async fn commit_purge(
        &self,
        manifest: &Manifest,
        object: NewObject,
        (merge, rows): (NamespaceMerge, DeletedRows),
        coverage: Vec<CoverageChange>,
    ) -> Result<bool, SealError> {
        let part = NamespacePurge { merge, rows, sets_in: Vec::new(), sets_out: Vec::new() };
        let is_done = self.committer.commit_purge(manifest, object, part).await?;
        if is_done {
            for change in coverage {
                self.committer.commit_coverage(change).await?;
            }
        }
        Ok(is_done)
    }
}
