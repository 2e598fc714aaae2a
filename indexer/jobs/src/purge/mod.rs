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
mod unsealed;

pub use config::PurgeConfig;

use crate::BuildConfig;
use crate::backoff::Backoff;
use crate::commit::{CommitError, Committer};
use crate::gc::{GarbageCollector, GcError};
use crate::job::JobSession;
use crate::rewrite::Rewriter;
use crate::seal::SealError;
use crate::vector_index::VectorIndexer;
use rustc_hash::FxHashSet;
use siltstone_core::{Clock, CommitIndex, ErrorKind, NamespaceId};
use siltstone_format::command::{AdvanceDeletes, CommandBody};
use siltstone_format::manifest::{DeleteRequest, DeleteState};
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

    fn is_caused_by_input(&self) -> bool {
        match self {
            Self::Rewrite(error) => error.is_caused_by_input(),
            Self::Read(error) => !error.kind().is_retryable(),
            _ => false,
        }
    }
}

/// What one round leaves for the next.
struct PurgeState {
    owners: relocate::KnownOwners,
    /// The last change of the newest request for which each namespace was rewritten.
    rewritten: BTreeMap<NamespaceId, CommitIndex>,
    /// The namespaces whose rewrite failed, with the same position, or `None` without a request.
    backoff: Backoff<(NamespaceId, Option<CommitIndex>)>,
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
    /// Serializes rounds.
    round: Mutex<PurgeState>,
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
        let config = config.purge;
        let round = Mutex::new(PurgeState {
            owners: BTreeMap::new(),
            rewritten: BTreeMap::new(),
            backoff: job.backoff(),
        });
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

    /// Advances requests as far as [`DeleteState::Collecting`]. A failure blocks only the namespaces whose
    /// deleted rows may be in the affected objects.
    async fn rewrite_requested(&self, assignment: &Assignment, is_forced: bool) -> Result<(), PurgeError> {
        let mut round = self.round.lock().await;
        let mut waiting = self.requests(assignment, |state| state == DeleteState::Waiting);
        let due: BTreeSet<_> = waiting
            .iter()
            .filter(|request| is_forced || self.is_due(request))
            .map(|request| request.namespace)
            .collect();
        waiting.retain(|request| due.contains(&request.namespace));
        self.advance(&waiting, DeleteState::Rewriting).await?;

        let mut by_namespace = BTreeMap::<NamespaceId, Vec<_>>::new();
        for request in self.requests(assignment, |state| state == DeleteState::Rewriting) {
            by_namespace.entry(request.namespace).or_default().push(request);
        }
        round.rewritten.retain(|namespace, _| by_namespace.contains_key(namespace));
        let mut outcome = Ok(());
        for (namespace, requests) in by_namespace {
            outcome = outcome.and(self.rewrite_for(namespace, requests, &mut round, is_forced).await);
        }

        let mut compacting = self.requests(assignment, |state| state == DeleteState::Compacting);
        if !compacting.is_empty() {
            let mut namespaces = compacting.iter().map(|request| request.namespace).collect();
            outcome = outcome.and(self.retire_partly_replaced(&mut namespaces, &mut round.owners).await);
            compacting.retain(|request| namespaces.contains(&request.namespace));
            self.advance(&compacting, DeleteState::Collecting).await?;
        }
        outcome
    }

    /// Rewrites a namespace once its own chunks are sealed. Its requests advance once the batches that it
    /// shared with other namespaces are retired too.
    async fn rewrite_for(
        &self,
        namespace: NamespaceId,
        mut requests: Vec<Arc<DeleteRequest>>,
        round: &mut PurgeState,
        is_forced: bool,
    ) -> Result<(), PurgeError> {
        let is_before = |request: &DeleteRequest, since_ms: Option<i64>| {
            since_ms.is_none_or(|since_ms| request.state_since_ms < since_ms)
        };
        let own_since_ms = unsealed::oldest_own_ms(&self.job.metadata().manifest(), namespace);
        requests.retain(|request| is_before(request, own_since_ms));
        let Some(newest) = requests.iter().map(|request| request.changed_at).max() else { return Ok(()) };
        if round.rewritten.get(&namespace).is_none_or(|rewritten| *rewritten < newest) {
            let attempt = (namespace, Some(newest));
            if !is_forced && round.backoff.is_waiting(&attempt) {
                return Ok(());
            }
            let rewrite = async {
                self.rewrite_namespace(namespace).await?;
                self.remove_unused_patterns(namespace).await
            };
            let outcome = rewrite.await;
            round
                .backoff
                .note(outcome.as_ref().is_err_and(PurgeError::is_caused_by_input).then_some(attempt));
            outcome?;
            round.rewritten.insert(namespace, newest);
        }
        let shared_since_ms = unsealed::oldest_sharing_ms(&self.job.metadata().manifest());
        requests.retain(|request| is_before(request, shared_since_ms));
        self.advance(&requests, DeleteState::Compacting).await
    }

    /// A request waits for half of the time that its deadline exceeds the default, so that later requests can
    /// share its rewrite. In a damaged namespace it does not wait, because queries may fail until then.
    fn is_due(&self, request: &DeleteRequest) -> bool {
        let spare_ms = request
            .deadline_ms
            .saturating_sub(request.requested_at_ms)
            .saturating_sub(self.default_deadline_ms);
        spare_ms <= 0
            || self.readers.damaged().parts().namespaces().contains(&request.namespace)
            || self.clock.now_ms() >= request.requested_at_ms.saturating_add(spare_ms / 2)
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
