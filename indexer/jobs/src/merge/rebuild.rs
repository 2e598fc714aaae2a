//! Rebuilds segments of an older index version from packs, after rewriting those packs if they have no field
//! columns.
//!
//! The job runs alongside sealing and merging and sleeps as long as it works, so it uses at most half a core.
//! Not handled here: merging, which skips outdated segments.

use crate::job::JobSession;
use crate::rewrite::{Rewriter, Step, chunks_of};
use crate::seal::SealError;
use parking_lot::Mutex;
use rustc_hash::FxHashSet;
use siltstone_core::{SegmentId, SharedSort};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord, StorageVersion};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{PackCache, PackedChunk};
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
    /// is current or excluded.
    pub(super) fn of(
        manifest: &'m Manifest,
        assignment: &Assignment,
        chunks_max: usize,
        is_left_out: &dyn Fn(SegmentId) -> bool,
    ) -> Option<Self> {
        let old = manifest
            .namespaces
            .values()
            .flat_map(|namespace| old_segments(manifest, namespace).map(move |segment| (namespace, segment)));
        let old =
            old.filter(|(namespace, segment)| assignment.contains(namespace.id) && !is_left_out(segment.id));
        let (namespace, first) =
            old.min_by_key(|(_, segment)| (segment.definition_version, Reverse(segment.id)))?;
        let mut plan = Self { namespace, segments: vec![first.clone()] };
        let mut chunks = first.chunks.len();
        let is_like = |segment: &&Arc<SegmentRecord>| {
            segment.definition_version == first.definition_version && segment.id != first.id
        };
        let mut others: Vec<_> = old_segments(manifest, namespace)
            .filter(is_like)
            .filter(|segment| !is_left_out(segment.id))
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
}

fn old_segments<'a>(
    manifest: &Manifest,
    namespace: &'a NamespaceManifest,
) -> impl Iterator<Item = &'a Arc<SegmentRecord>> + use<'a> {
    let current = definition_version(manifest.storage_version());
    namespace.segments.values().filter(move |segment| segment.definition_version < current)
}

/// The background job that rebuilds outdated segments.
pub(crate) struct Rebuilder {
    is_enabled: bool,
    job: Arc<JobSession>,
    rewriter: Arc<Rewriter>,
    packs: Arc<PackCache>,
    /// Unreadable segments, which are skipped so that they do not block others. They are retried after a
    /// restart.
    given_up: Mutex<FxHashSet<SegmentId>>,
}

impl Rebuilder {
    pub(crate) fn new(is_enabled: bool, rewriter: Arc<Rewriter>, packs: Arc<PackCache>) -> Self {
        Self { is_enabled, job: rewriter.job.clone(), rewriter, packs, given_up: Mutex::default() }
    }

    /// Rebuilds outdated segments, including any that appear later, until the metadata client shuts down.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        loop {
            manifests.mark_unchanged();
            let begun = Instant::now();
            match self.rebuild_one(self.job.assignment()).await {
                Ok(true) => {
                    tokio::time::sleep(begun.elapsed()).await;
                    continue;
                }
                Ok(false) => {}
                Err(error) => {
                    problems.note(&format_args!("failed to rebuild outdated segments: {error}"));
                    tokio::time::sleep(self.job.retry_policy().failure()).await;
                }
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
            }
        }
    }

    /// Rebuilds until every segment has the current version.
    pub(crate) async fn rebuild_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.rebuild_one(assignment).await? {}
        Ok(())
    }

    /// Executes one plan and returns whether there was one.
    async fn rebuild_one(&self, assignment: &Assignment) -> Result<bool, SealError> {
        let _turn = self.rewriter.turn().await;
        let manifest = &self.job.metadata().manifest();
        if !self.is_enabled {
            return Ok(false);
        }
        let Some(plan) =
            RebuildPlan::of(manifest, assignment, self.rewriter.config.chunks_max(), &|segment| {
                self.given_up.lock().contains(&segment)
            })
        else {
            return Ok(false);
        };
        let outcome = usage::charge(&plan.namespace.name, self.rebuild(manifest, &plan)).await;
        if outcome.as_ref().is_err_and(|error| !error.kind().is_retryable()) {
            self.given_up.lock().extend(plan.segments.iter().map(|segment| segment.id));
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
        if self.rewriter.rewrite(manifest, vec![(namespace.id, step)]).await? {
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

    fn planned(segments: &[(u32, u64)], chunks_max: usize, left_out: &[u64]) -> Vec<u64> {
        let manifest = manifest(segments);
        let all = Assignment::Listed(manifest.namespaces.keys().copied().collect());
        let plan = RebuildPlan::of(&manifest, &all, chunks_max, &|segment| left_out.contains(&segment.0));
        plan.map_or_else(Vec::new, |plan| plan.segments.iter().map(|segment| segment.id.0).collect())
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
