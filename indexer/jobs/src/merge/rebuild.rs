//! Rebuilds damaged segments and those of an older index version from packs, after rewriting those packs if
//! they have no field columns. Also removes damaged pattern vectors, which the embedding job computes again.
//!
//! The job runs alongside sealing and merging and sleeps as long as it works, so it uses at most half a core.
//! Not handled here: merging, which skips outdated segments.

use crate::backoff::Backoff;
use crate::job::JobSession;
use crate::rewrite::{Rewriter, Step, chunks_of};
use crate::seal::SealError;
use rustc_hash::FxHashSet;
use siltstone_core::{SegmentId, SharedSort};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord, StorageVersion};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{DamagedParts, PackCache, PackedChunk};
use siltstone_runtime::sealing::definition_version;
use siltstone_runtime::usage;
use std::cmp::Reverse;
use std::sync::Arc;
use tokio::time::Instant;

/// Segments of one namespace that are rebuilt together.
#[derive(Clone, Debug)]
pub(super) struct RebuildPlan<'m> {
    pub(super) namespace: &'m NamespaceManifest,
    pub(super) segments: Vec<Arc<SegmentRecord>>,
}

impl<'m> RebuildPlan<'m> {
    /// Picks the newest segment of the oldest version, because most queries are for recent data. Adds others
    /// of the same namespace and version, up to `chunks_max` chunks in total. Returns `None` if every segment
    /// is current or waits for a retry. A segment that has failed is retried alone.
    pub(super) fn of(
        manifest: &'m Manifest,
        assignment: &Assignment,
        chunks_max: usize,
        backoff: &Backoff<SegmentId>,
    ) -> Option<Self> {
        let old = manifest
            .namespaces
            .values()
            .flat_map(|namespace| old_segments(manifest, namespace).map(move |segment| (namespace, segment)));
        let old = old.filter(|(namespace, segment)| {
            assignment.contains(namespace.id) && !backoff.is_waiting(&segment.id)
        });
        let (namespace, first) =
            old.min_by_key(|(_, segment)| (segment.definition_version, Reverse(segment.id)))?;
        let mut plan = Self { namespace, segments: vec![first.clone()] };
        let mut chunks = first.chunks.len();
        let is_like = |segment: &&Arc<SegmentRecord>| {
            segment.definition_version == first.definition_version && segment.id != first.id
        };
        let mut others: Vec<_> = old_segments(manifest, namespace)
            .filter(is_like)
            .filter(|segment| !backoff.has_failed(&segment.id) && !backoff.has_failed(&first.id))
            .collect();
        others.shared_sort_by_key(|segment| Reverse(segment.id));
        for segment in others {
            chunks += segment.chunks.len();
            if chunks > chunks_max {
                break;
            }
            plan.segments.push(segment.clone());
        }
        Some(plan)
    }

    /// Picks a damaged segment.
    fn of_damaged(
        manifest: &'m Manifest,
        assignment: &Assignment,
        damaged: &DamagedParts,
        backoff: &Backoff<SegmentId>,
    ) -> Option<Self> {
        let is_ready = |id: SegmentId| damaged.contains(id.0) && !backoff.is_waiting(&id);
        damaged.namespaces().iter().filter(|id| assignment.contains(**id)).find_map(|id| {
            let namespace = manifest.namespace(*id)?;
            let segment = namespace.segments.values().find(|segment| is_ready(segment.id))?;
            Some(Self { namespace, segments: vec![segment.clone()] })
        })
    }
}

fn old_segments<'a>(
    manifest: &Manifest,
    namespace: &'a NamespaceManifest,
) -> impl Iterator<Item = &'a Arc<SegmentRecord>> + use<'a> {
    let current = definition_version(manifest.storage_version());
    namespace.segments.values().filter(move |segment| segment.definition_version < current)
}

/// The background job that rebuilds damaged and outdated segments.
pub(crate) struct Rebuilder {
    /// Whether outdated segments are rebuilt. Damaged ones always are.
    is_enabled: bool,
    job: Arc<JobSession>,
    rewriter: Arc<Rewriter>,
    packs: Arc<PackCache>,
}

impl Rebuilder {
    pub(crate) fn new(is_enabled: bool, rewriter: Arc<Rewriter>, packs: Arc<PackCache>) -> Self {
        Self { is_enabled, job: rewriter.job.clone(), rewriter, packs }
    }

    /// Rebuilds outdated segments, including any that appear later, until the metadata client shuts down.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        let mut damage = self.rewriter.readers.damaged().watch();
        let mut backoff = self.job.backoff();
        loop {
            manifests.mark_unchanged();
            damage.mark_unchanged();
            let begun = Instant::now();
            match self.rebuild_one(self.job.assignment(), &mut backoff).await {
                Ok(true) => {
                    tokio::time::sleep(begun.elapsed()).await;
                    continue;
                }
                Ok(false) => {}
                Err(error) => {
                    problems.note(&format_args!("failed to rebuild segments: {error}"));
                    let pause = if error.is_caused_by_input() {
                        begun.elapsed()
                    } else {
                        self.job.retry_policy().failure()
                    };
                    tokio::time::sleep(pause).await;
                    if manifests.has_changed().is_ok() {
                        continue;
                    }
                }
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                _ = damage.changed() => {}
                () = backoff.next_retry(begun) => {}
            }
        }
    }

    /// Rebuilds until every segment has the current version.
    pub(crate) async fn rebuild_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.rebuild_one(assignment, &mut self.job.backoff()).await? {}
        Ok(())
    }

    /// Executes one plan and returns whether there was one.
    async fn rebuild_one(
        &self,
        assignment: &Assignment,
        backoff: &mut Backoff<SegmentId>,
    ) -> Result<bool, SealError> {
        let _turn = self.rewriter.turn().await;
        let manifest = &self.job.metadata().manifest();
        let damaged = self.rewriter.readers.damaged().parts();
        for &id in damaged.namespaces() {
            let Some(namespace) = manifest.namespace(id).filter(|_| assignment.contains(id)) else {
                continue;
            };
            let sets =
                Vec::from_iter(namespace.vectors.keys().copied().filter(|set| damaged.contains(set.0)));
            // Version 1 has no command that removes a set.
            if !sets.is_empty() && manifest.storage_version() >= StorageVersion::V2 {
                self.rewriter.remove_vector_sets(manifest, id, sets).await?;
                return Ok(true);
            }
        }
        let mut plan = RebuildPlan::of_damaged(manifest, assignment, &damaged, backoff);
        if plan.is_none() && self.is_enabled {
            plan = RebuildPlan::of(manifest, assignment, self.rewriter.config.chunks_max(), backoff);
        }
        let Some(plan) = plan else { return Ok(false) };
        let outcome = usage::charge(&plan.namespace.name, self.rebuild(manifest, &plan)).await;
        if outcome.as_ref().is_err_and(|error| !error.kind().is_retryable()) {
            backoff.note(plan.segments.iter().map(|segment| segment.id));
        }
        outcome.map(|()| true)
    }

    async fn rebuild(&self, manifest: &Manifest, plan: &RebuildPlan<'_>) -> Result<(), SealError> {
        let RebuildPlan { namespace, segments } = plan;
        let chunks = chunks_of(namespace, segments.iter().map(Arc::as_ref));
        let mut checked = FxHashSet::default();
        for (chunk, pack) in chunks
            .iter()
            .filter(|(_, pack)| manifest.storage_version() >= StorageVersion::V2 && checked.insert(pack.id))
        {
            if !self
                .packs
                .has_field_columns(
                    manifest,
                    PackedChunk { namespace: namespace.id, pack, chunk: chunk.chunk },
                )
                .await?
            {
                // The segments stay outdated, so the next round continues with them.
                let step = Step::Packs { inputs: vec![pack.clone()], split_ns: None };
                return self.rewriter.rewrite(manifest, vec![(namespace.id, step)]).await.map(drop);
            }
        }
        let step = Step::Rebuild { inputs: segments.clone(), split_ns: None };
        let is_outdated = segments[0].definition_version < definition_version(manifest.storage_version());
        if self.rewriter.rewrite(manifest, vec![(namespace.id, step)]).await? && is_outdated {
            let left = old_segments(manifest, namespace).count() - segments.len();
            tracing::info!(
                namespace = &*namespace.name,
                segments = segments.len(),
                left,
                "rebuilt outdated segments"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{ChunkId, NamespaceId, ObjectId};
    use siltstone_format::manifest::{ByteRange, CheckedRange, ChunkList};
    use std::time::Duration;

    /// A manifest with one namespace, whose segments have these versions and chunk counts, in id order.
    fn manifest(segments: &[(u32, u64)]) -> Manifest {
        let mut namespace = NamespaceManifest::new(NamespaceId(1), "shop".into(), 0);
        for (number, (definition_version, chunks)) in (0_u64..).zip(segments) {
            let ids: Vec<ChunkId> = (0..*chunks).map(|chunk| ChunkId(number * 1_000 + chunk)).collect();
            let record = SegmentRecord {
                id: SegmentId(number),
                object: ObjectId(8),
                range: ByteRange::default(),
                footer: CheckedRange::default(),
                definition_version: *definition_version,
                rows: 9 * chunks,
                chunks: ChunkList::new(&ids).unwrap(),
            };
            namespace.segments.insert_mut(record.id, record.into());
        }
        let mut manifest = Manifest::default();
        manifest.namespaces.insert_mut(namespace.id, namespace.into());
        manifest
    }

    fn planned(segments: &[(u32, u64)], chunks_max: usize, waiting: &[u64]) -> Vec<u64> {
        let mut backoff = Backoff::new(Duration::from_secs(3_600));
        backoff.note(waiting.iter().copied().map(SegmentId));
        planned_with(segments, chunks_max, &backoff)
    }

    fn planned_with(segments: &[(u32, u64)], chunks_max: usize, backoff: &Backoff<SegmentId>) -> Vec<u64> {
        let manifest = manifest(segments);
        let all = Assignment::Listed(manifest.namespaces.keys().copied().collect());
        let plan = RebuildPlan::of(&manifest, &all, chunks_max, backoff);
        plan.map_or_else(Vec::new, |plan| plan.segments.iter().map(|segment| segment.id.0).collect())
    }

    #[test]
    fn the_segments_of_a_failed_rebuild_are_retried_singly() {
        let mut backoff = Backoff::new(Duration::ZERO);
        backoff.note([0, 1].map(SegmentId));
        assert_eq!(planned_with(&[(1, 2); 2], 100, &backoff), [1]);
        assert_eq!(planned_with(&[(1, 2); 4], 100, &backoff), [3, 2]);
    }

    #[test]
    fn rebuild_batches_take_oldest_version_newest_first() {
        const NOW: u32 = definition_version(StorageVersion::V1);
        assert_eq!(planned(&[(1, 2), (1, 2), (NOW, 2), (1, 2)], 4, &[]), [3, 1]);
        assert_eq!(planned(&[(1, 2), (0, 2), (1, 2)], 100, &[]), [1], "versions do not mix");
        assert_eq!(planned(&[(1, 50)], 4, &[]), [0], "a large one goes alone");
        assert_eq!(planned(&[(1, 2), (1, 2)], 100, &[1]), [0], "what can't be read holds up no other");
        assert_eq!(planned(&[(NOW, 2)], 4, &[]), [0; 0]);
    }
}
