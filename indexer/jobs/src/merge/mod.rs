//! Chooses segments and packs of similar size to merge. Query results do not change (RK-1). Segments of an
//! older index version, and damaged ones, are rebuilt (`rebuild`) instead of merged, and objects that are
//! partly replaced are compacted (`compact`).
//!
//! Not handled here: writing the outputs (`rewrite`) and deleting replaced objects (`gc`).

mod compact;
mod plan;
mod rebuild;

pub use plan::{MergeConfig, MergePlan};
pub(crate) use rebuild::Rebuilder;

use crate::backoff::Backoff;
use crate::job::JobSession;
use crate::named_index::is_covered;
use crate::rewrite::{Rewriter, Step};
use crate::seal::SealError;
use siltstone_core::{NamespaceId, SharedSort};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::sealing::definition_version;
use siltstone_runtime::usage;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Compaction waits for a pause of this length in the changes of the manifest, because merges would soon
/// replace much of what it moves.
const COMPACTION_PAUSE: Duration = Duration::from_secs(3);

/// It does not wait longer than this.
const COMPACTION_WAIT_MAX: Duration = Duration::from_secs(600);

/// Consolidation rewrites the same rows repeatedly, so it runs at most this often, and only to remove at
/// least this many segments.
const CONSOLIDATION_INTERVAL: Duration = Duration::from_secs(600);
const CONSOLIDATED_SEGMENTS_MIN: usize = 32;

/// The maximum number of namespaces per merge. Other rewrites wait for it.
const BATCH_NAMESPACES_MAX: usize = 64;

/// The background job that merges.
pub(crate) struct Merger {
    config: MergeConfig,
    job: Arc<JobSession>,
    rewriter: Arc<Rewriter>,
}

impl Merger {
    pub(crate) fn new(config: MergeConfig, rewriter: Arc<Rewriter>) -> Self {
        Self { config, job: rewriter.job.clone(), rewriter }
    }

    /// Merges segments as they arrive, until the metadata client shuts down.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let (mut manifests, mut reassignments) =
            (self.job.metadata().watch(), self.job.assignment().changes());
        // Since when the manifest has had changes that compaction has not examined, and whether it is due.
        let (mut changed_at, mut is_compacting) = (Some(Instant::now()), false);
        let mut namespaces_max = BATCH_NAMESPACES_MAX;
        let mut consolidate_at = Instant::now();
        let mut backoff = self.job.backoff();
        loop {
            manifests.mark_unchanged();
            let planned_at = Instant::now();
            is_compacting |= changed_at.is_some_and(|at| at.elapsed() >= COMPACTION_WAIT_MAX);
            let mut is_deferred = Instant::now() < consolidate_at;
            if is_compacting && !is_deferred && self.consolidate(&problems).await {
                consolidate_at = Instant::now() + CONSOLIDATION_INTERVAL;
                is_deferred = true;
            }
            match self.merge_one(self.job.assignment(), namespaces_max, is_compacting, &mut backoff).await {
                Ok(true) => continue,
                Ok(false) => namespaces_max = BATCH_NAMESPACES_MAX,
                Err(error) => {
                    // A corrupt input would also fail the other merges of its batch.
                    namespaces_max = 1;
                    problems.note(&format_args!("failed to merge: {error}"));
                    if error.is_caused_by_input() {
                        continue;
                    }
                    tokio::time::sleep(self.job.retry_policy().failure()).await;
                }
            }
            if std::mem::take(&mut is_compacting) {
                changed_at = None;
            }
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                () = backoff.next_retry(planned_at) => {}
                () = tokio::time::sleep_until(consolidate_at), if is_deferred => {}
                () = tokio::time::sleep(COMPACTION_PAUSE), if changed_at.is_some() => is_compacting = true,
            }
            changed_at.get_or_insert_with(Instant::now);
        }
    }

    /// Merges until no plan is left.
    pub(crate) async fn merge_all(&self, assignment: &Assignment) -> Result<(), SealError> {
        while self.merge_one(assignment, BATCH_NAMESPACES_MAX, true, &mut self.job.backoff()).await? {}
        Ok(())
    }

    /// Executes the first plans for the newest manifest and returns whether there were any.
    async fn merge_one(
        &self,
        assignment: &Assignment,
        namespaces_max: usize,
        may_compact: bool,
        backoff: &mut Backoff<u64>,
    ) -> Result<bool, SealError> {
        let _turn = self.rewriter.turn().await;
        let manifest = &self.job.metadata().manifest();
        let damaged = self.rewriter.readers.damaged().parts();
        let is_usable = |id| !damaged.contains(id) && !backoff.is_waiting(&id);
        let plan = |namespace: &NamespaceManifest| {
            let is_mergeable =
                |segment: &SegmentRecord| is_usable(segment.id.0) && is_current(manifest, namespace, segment);
            MergePlan::of(namespace, &self.config, &is_mergeable, &is_usable)
        };
        let planned = assignment.of(manifest).map(|namespace| (namespace.id, plan(namespace)));
        let planned = planned.filter(|(_, plan)| !plan.is_empty()).take(namespaces_max);
        let mut plans = plan::first_batch(planned, self.config.pack_bytes_max);
        if plans.is_empty() && may_compact {
            plans = compact::plan_compaction(
                manifest,
                &self.config,
                &|namespace| assignment.contains(namespace),
                &is_usable,
            );
        }
        if plans.is_empty() {
            return Ok(false);
        }
        // The namespaces of a failed batch are retried one by one instead.
        let is_divisible = namespaces_max > 1 && plans.len() > 1;
        let inputs = Vec::from_iter(plans.values().flatten().flat_map(MergePlan::ids));
        let outcome = self.execute(manifest, plans).await;
        if !is_divisible && outcome.as_ref().is_err_and(SealError::is_caused_by_input) {
            backoff.note(inputs);
        }
        outcome.map(|()| true)
    }

    /// Merges the small segments of each namespace, and returns whether there were enough of them.
    async fn consolidate(&self, problems: &BackgroundErrors) -> bool {
        let plan = |manifest: &Manifest, id: NamespaceId| {
            let namespace = manifest.namespace(id).filter(|_| self.job.assignment().contains(id))?;
            let damaged = self.rewriter.readers.damaged().parts();
            let plan = MergePlan::consolidation(namespace, &self.config, &|segment| {
                !damaged.contains(segment.id.0) && is_current(manifest, namespace, segment)
            });
            (!plan.is_empty()).then_some((id, plan))
        };
        let manifest = self.job.metadata().manifest();
        let mut waiting = Vec::from_iter(
            manifest.namespaces.values().filter_map(|namespace| plan(&manifest, namespace.id)),
        );
        if waiting.iter().map(|(_, plan)| plan.segments.len() - 1).sum::<usize>() < CONSOLIDATED_SEGMENTS_MIN
        {
            return false;
        }
        // Outputs that are small enough to be fetched whole then share objects.
        waiting.shared_sort_by_key(|(_, plan)| plan.bytes());
        let mut namespaces_max = BATCH_NAMESPACES_MAX;
        loop {
            // Other rewrites run between the batches, so each is planned again.
            let _turn = self.rewriter.turn().await;
            let manifest = self.job.metadata().manifest();
            let plans = waiting.iter().filter_map(|(id, _)| plan(&manifest, *id));
            let batch = plan::first_batch(plans.take(namespaces_max), self.rewriter.config.input_bytes_max());
            if batch.is_empty() {
                return true;
            }
            let ids = Vec::from_iter(batch.keys().copied());
            if let Err(error) = self.execute(&manifest, batch).await {
                problems.note(&format_args!("failed to merge: {error}"));
                if error.kind().is_retryable() {
                    return true;
                }
                if ids.len() > 1 {
                    namespaces_max = 1;
                    continue;
                }
            }
            waiting.retain(|(id, _)| !ids.contains(id));
        }
    }

    async fn execute(
        &self,
        manifest: &Manifest,
        plans: BTreeMap<NamespaceId, Vec<MergePlan>>,
    ) -> Result<(), SealError> {
        let step = usage::shared_step(
            manifest,
            plans.iter().map(|(namespace, plans)| (*namespace, plans.iter().map(MergePlan::bytes).sum())),
        );
        // Segments are merged again more often than packs. In one object, they would leave it partly
        // replaced.
        let (mut packs, mut segments) = (Vec::new(), Vec::new());
        for (namespace, plans) in plans {
            for plan in plans {
                packs.extend(
                    (!plan.packs.is_empty())
                        .then_some((namespace, Step::Packs { inputs: plan.packs, split_ns: None })),
                );
                segments
                    .extend((!plan.segments.is_empty()).then_some((namespace, Step::Merge(plan.segments))));
            }
        }
        for steps in [packs, segments] {
            step.scope(self.rewriter.rewrite(manifest, steps)).await?;
        }
        Ok(())
    }
}

/// Segments that wait for a rebuild or a backfill are not merged, because that would discard its work.
fn is_current(manifest: &Manifest, namespace: &NamespaceManifest, segment: &SegmentRecord) -> bool {
    segment.definition_version == definition_version(manifest.storage_version())
        && is_covered(manifest, namespace, segment.id)
}
