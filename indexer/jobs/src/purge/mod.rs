//! Removes the bytes of deleted rows (DL-2). Queries exclude those rows already, so no step changes a result.
//!
//! A delete request passes through the [`DeleteState`]s. Each step can be repeated after a crash, and a
//! request advances only when its step is complete. Rows that updates replaced have no request, and are
//! purged when they make up much of a segment. Not handled here: closing open chunks and evicting the caches
//! of other processes, which each indexer does when it sees a request advance (`siltstone-node`,
//! `deletes`).

mod config;
mod patterns;
mod relocate;
mod rows;

pub use config::PurgeConfig;

use crate::BuildConfig;
use crate::commit::{CommitError, Committer};
use crate::gc::{GarbageCollector, GcError};
use crate::job::JobSession;
use crate::rewrite::Rewriter;
use crate::seal::SealError;
use crate::vector_index::VectorIndexer;
use rustc_hash::FxHashSet;
use siltstone_core::{Clock, ErrorKind, NamespaceId};
use siltstone_format::command::{AdvanceDeletes, CommandBody};
use siltstone_format::manifest::{DeleteRequest, DeleteState, Manifest};
use siltstone_format::vectors::PatternVectorsError;
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_runtime::read::{ReadError, Readers};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The minimum time between rounds.
const ROUND_PAUSE: Duration = Duration::from_millis(250);

/// A failed purge step.
#[derive(Debug, thiserror::Error)]
pub enum PurgeError {
    /// Packs or segments cannot be rewritten.
    #[error("failed to purge deleted entries: {0}")]
    Rewrite(#[from] SealError),
    /// Stored data cannot be read.
    #[error("failed to purge deleted entries: {0}")]
    Read(#[from] ReadError),
    /// Pattern vectors cannot be rewritten.
    #[error("failed to purge deleted entries: {0}")]
    Vectors(#[from] PatternVectorsError),
    /// An upload or its commit failed.
    #[error("failed to purge deleted entries: {0}")]
    Commit(#[from] CommitError),
    /// A request to the metadata group failed.
    #[error("failed to purge deleted entries: {0}")]
    Metadata(#[from] ClientError),
    /// Uncommitted objects cannot be deleted.
    #[error("failed to purge deleted entries: {0}")]
    Collect(#[from] GcError),
}

impl PurgeError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Rewrite(error) => error.kind(),
            Self::Read(error) => error.kind(),
            Self::Vectors(error) => error.kind(),
            Self::Commit(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
            Self::Collect(error) => error.kind(),
        }
    }
}

/// The background job that purges deleted rows.
pub(crate) struct Purger {
    config: PurgeConfig,
    default_deadline_ms: i64,
    job: Arc<JobSession>,
    committer: Committer,
    readers: Readers,
    clock: Arc<dyn Clock>,
    rewriter: Arc<Rewriter>,
    vector_indexer: Arc<VectorIndexer>,
    collector: Arc<GarbageCollector>,
    /// Serializes rounds, and caches the owners of replaced parts.
    round: Mutex<relocate::KnownOwners>,
    /// The namespaces that may have vectors of unmasked patterns.
    unmasked: Mutex<FxHashSet<NamespaceId>>,
}

impl Purger {
    /// Creates a purger. It pauses `vector_indexer` while it rewrites its inputs.
    pub(crate) fn new(
        config: &BuildConfig,
        runtime: &Runtime,
        rewriter: Arc<Rewriter>,
        vector_indexer: Arc<VectorIndexer>,
        collector: Arc<GarbageCollector>,
    ) -> Self {
        let job = rewriter.job.clone();
        let (store, readers, clock) = (runtime.store.clone(), runtime.readers.clone(), runtime.clock.clone());
        let (committer, default_deadline_ms) =
            (Committer::new(job.clone(), store), config::default_deadline_ms(&config.gc));
        let (config, round) = (config.purge, Mutex::default());
        let unmasked = Mutex::new(patterns::unmasked_namespaces(&job.metadata().manifest()));
        Self {
            config,
            default_deadline_ms,
            job,
            committer,
            readers,
            clock,
            rewriter,
            vector_indexer,
            collector,
            round,
            unmasked,
        }
    }

    /// Purges rows as they are deleted, until the metadata client shuts down.
    pub(crate) async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let assignment = self.job.assignment();
        let (mut manifests, mut reassignments) = (self.job.metadata().watch(), assignment.changes());
        loop {
            manifests.mark_unchanged();
            let requested =
                self.rewrite_requested(assignment, false).await.and(self.finish(assignment).await);
            let begun = Instant::now();
            let unrequested =
                self.remove_unmasked_patterns().await.and(self.rewrite_unrequested(assignment).await);
            // Work without a deadline uses at most half a core.
            let pause = ROUND_PAUSE.max(begun.elapsed());
            let is_idle = requested
                .and(unrequested)
                .inspect_err(|error| problems.note(error))
                .is_ok_and(|has_rewritten| !has_rewritten);
            let unfinished = self.requests(assignment, |state| state != DeleteState::Purged);
            for request in
                unfinished.iter().filter(|request| request.deadline_ms < self.clock.now_ms()).take(1)
            {
                problems.note(&format_args!(
                    "delete request {} has missed its purge deadline and is still {}",
                    request.id,
                    request.state.as_str()
                ));
            }
            tokio::time::sleep(if is_idle { pause } else { pause.max(self.job.retry_policy().failure()) })
                .await;
            tokio::select! {
                changed = manifests.changed() => if changed.is_err() { return },
                () = reassignments.next() => {}
                () = tokio::time::sleep(self.job.retry_policy().failure()), if !unfinished.is_empty()
                || !is_idle => {}
            }
        }
    }

    /// Runs all steps that do not wait for garbage collection, including those that are not due yet.
    pub(crate) async fn rewrite_all(&self, assignment: &Assignment) -> Result<(), PurgeError> {
        self.rewrite_requested(assignment, true).await?;
        while self.rewrite_unrequested(assignment).await? {}
        Ok(())
    }

    /// Advances requests as far as [`DeleteState::Collecting`]. A failed rewrite does not block other
    /// namespaces, but a failed seal does.
    async fn rewrite_requested(&self, assignment: &Assignment, is_forced: bool) -> Result<(), PurgeError> {
        let mut known_owners = self.round.lock().await;
        let mut waiting = self.requests(assignment, |state| state == DeleteState::Waiting);
        let due: BTreeSet<_> = waiting
            .iter()
            .filter(|request| is_forced || self.is_due(request))
            .map(|request| request.namespace)
            .collect();
        waiting.retain(|request| due.contains(&request.namespace));
        self.advance(&waiting, DeleteState::Rewriting).await?;

        let mut by_namespace = BTreeMap::<NamespaceId, Vec<_>>::new();
        let rewriting = self.requests(assignment, |state| state == DeleteState::Rewriting);
        // Batches are shared between namespaces, and the manifest does not record which of them held rows
        // that are sealed by now.
        let unsealed_since_ms =
            (!rewriting.is_empty()).then(|| oldest_unsealed_ms(&self.job.metadata().manifest())).flatten();
        for request in rewriting
            .into_iter()
            .filter(|request| unsealed_since_ms.is_none_or(|since_ms| since_ms > request.state_since_ms))
        {
            by_namespace.entry(request.namespace).or_default().push(request);
        }
        let mut outcome = Ok(());
        for (namespace, requests) in by_namespace {
            let step = async {
                self.rewrite_namespace(namespace).await?;
                self.remove_unused_patterns(namespace).await?;
                self.advance(&requests, DeleteState::Compacting).await
            };
            outcome = outcome.and(step.await);
        }

        let compacting = self.requests(assignment, |state| state == DeleteState::Compacting);
        if !compacting.is_empty() {
            let namespaces = compacting.iter().map(|request| request.namespace).collect();
            self.retire_partly_replaced(&namespaces, &mut known_owners).await?;
            self.advance(&compacting, DeleteState::Collecting).await?;
        }
        outcome
    }

    /// A request waits for half of the time that its deadline exceeds the default, so that later requests can
    /// share its rewrite.
    fn is_due(&self, request: &DeleteRequest) -> bool {
        let spare_ms = request
            .deadline_ms
            .saturating_sub(request.requested_at_ms)
            .saturating_sub(self.default_deadline_ms);
        spare_ms <= 0 || self.clock.now_ms() >= request.requested_at_ms.saturating_add(spare_ms / 2)
    }

    /// Completes the requests whose retired batches and objects have been deleted, except for those that
    /// backups pin.
    async fn finish(&self, assignment: &Assignment) -> Result<(), PurgeError> {
        let mut collected = self.requests(assignment, |state| state == DeleteState::Collecting);
        if !collected.is_empty() {
            let manifest = self.job.metadata().manifest();
            let is_deleted = |before_ms| {
                manifest.objects_retired_before(before_ms).next().is_none()
                    && manifest.batches_retired_before(before_ms).next().is_none()
            };
            collected.retain(|request| is_deleted(request.state_since_ms.saturating_add(1)));
        }
        if !collected.is_empty() {
            self.collector.collect_all_orphans().await?;
            self.readers.evict_unreferenced(self.job.metadata()).await;
        }
        self.advance(&collected, DeleteState::Purged).await
    }

    fn requests(
        &self,
        assignment: &Assignment,
        is_wanted: fn(DeleteState) -> bool,
    ) -> Vec<Arc<DeleteRequest>> {
        let requests = self.job.metadata().manifest().delete_requests;
        requests
            .values()
            .filter(|request| is_wanted(request.state) && assignment.contains(request.namespace))
            .cloned()
            .collect()
    }

    async fn advance(&self, requests: &[Arc<DeleteRequest>], state: DeleteState) -> Result<(), PurgeError> {
        if !requests.is_empty() {
            let requests: Vec<_> = requests.iter().map(|request| (request.id, request.changed_at)).collect();
            tracing::info!(requests = requests.len(), state = state.as_str(), "advancing delete requests");
            let command = AdvanceDeletes { epoch: self.job.epoch().await?, requests, state };
            let outcome = self.job.metadata().apply(CommandBody::AdvanceDeletes(command)).await;
            self.job.renew_if_fenced(&outcome).await?;
            outcome?;
        }
        Ok(())
    }
}

/// The state time at which the oldest unsealed chunk was opened. Every batch that was committed earlier is
/// retired.
fn oldest_unsealed_ms(manifest: &Manifest) -> Option<i64> {
    manifest
        .unsealed_namespaces()
        .flat_map(|namespace| namespace.chunks.values())
        .map(|chunk| chunk.opened_at_ms)
        .min()
}
