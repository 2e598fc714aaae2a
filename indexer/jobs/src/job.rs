//! The epoch of a background job and the ids allocated under it.
//!
//! Not handled here: the jobs themselves (`seal`, `merge`, `gc`) and committing objects (`commit`).

use crate::backoff::Backoff;
use crate::metrics::JobMetrics;
use crate::named_index::IndexMetrics;
use prometheus::IntCounter;
use siltstone_core::{Epoch, ErrorKind};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::EpochOwner;
use siltstone_metadata_client::{ClientError, EpochKeeper, HeldEpoch, MetadataClient, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::duplicate_writers::DuplicateWriterDetector;
use siltstone_runtime::memory::MemoryPool;
use siltstone_runtime::retry_policy::RetryPolicy;
use siltstone_runtime::roles::Role;
use std::ops::Range;
use std::sync::Arc;
use tokio::sync::{Mutex, MutexGuard};

/// The number of ids allocated per request.
const ID_BLOCK: u32 = 256;

/// A job and its current epoch. Jobs with the same name fence each other, so only the newest can change
/// anything (EP-1).
pub struct JobSession {
    metadata: Arc<dyn MetadataClient>,
    keeper: Arc<EpochKeeper>,
    /// Includes the member id if the process is in a cluster, so that members never fence each other's jobs.
    name: String,
    assignment: Assignment,
    memory: Arc<MemoryPool>,
    retry_policy: RetryPolicy,
    duplicate_writers: DuplicateWriterDetector,
    commits: IntCounter,
    index_metrics: IndexMetrics,
    state: Mutex<State>,
}

struct State {
    held: HeldEpoch,
    ids: Range<u64>,
    /// The response to a later registration was lost, so the newest epoch may be our own.
    is_in_doubt: bool,
}

impl JobSession {
    /// Registers a new epoch for a job of a role. The keeper renews its lease.
    pub async fn begin(
        runtime: &Runtime,
        metrics: &JobMetrics,
        role: Role,
        job: &str,
    ) -> Result<Arc<Self>, ClientError> {
        let (metadata, keeper, duplicate_writers, retry_policy) = (
            runtime.metadata.clone(),
            runtime.keeper.clone(),
            runtime.duplicate_writers.clone(),
            runtime.retry_policy,
        );
        let name =
            runtime.cluster.id().map_or_else(|| job.to_owned(), |member| format!("{job}@{}", member.0));
        let held = keeper.hold(retry_policy.repeat(|| metadata.register_job(&name)).await?);
        let state = Mutex::new(State { held, ids: 0..0, is_in_doubt: false });
        let assignment = Assignment::Placed(runtime.cluster.clone(), role);
        Ok(Arc::new(Self {
            metadata,
            keeper,
            name,
            assignment,
            memory: runtime.memory.clone(),
            retry_policy,
            duplicate_writers,
            commits: metrics.of_job(job),
            index_metrics: metrics.indexes.clone(),
            state,
        }))
    }

    /// The namespaces that the job processes in the background.
    pub const fn assignment(&self) -> &Assignment {
        &self.assignment
    }

    /// The memory pool of the process.
    pub const fn memory(&self) -> &Arc<MemoryPool> {
        &self.memory
    }

    /// Locks the state, first registering a new epoch if the current one is known to have ended, for example
    /// after a long process pause.
    async fn living(&self) -> Result<MutexGuard<'_, State>, ClientError> {
        let mut state = self.state.lock().await;
        if state.held.is_over() || self.metadata.manifest().is_fenced(state.held.epoch()) {
            self.renew(&mut state).await?;
        }
        Ok(state)
    }

    /// Registers a new epoch after the previous one has ended.
    async fn renew(&self, state: &mut State) -> Result<(), ClientError> {
        if !state.is_in_doubt {
            self.duplicate_writers.observe(
                &self.metadata.manifest(),
                &EpochOwner::Job(self.name.clone()),
                state.held.epoch(),
            );
        }
        let registered = self.metadata.register_job(&self.name).await;
        state.is_in_doubt |= matches!(registered, Err(ClientError::UnknownOutcome { .. }));
        *state = State { held: self.keeper.hold(registered?), ids: 0..0, is_in_doubt: false };
        Ok(())
    }

    /// The metadata group that issued the epoch.
    #[must_use]
    pub fn metadata(&self) -> &Arc<dyn MetadataClient> {
        &self.metadata
    }

    /// Counts an object that the job has committed.
    pub(crate) fn note_commit(&self) {
        self.commits.inc();
    }

    pub(crate) const fn index_metrics(&self) -> &IndexMetrics {
        &self.index_metrics
    }

    /// The retry policy of the job.
    #[must_use]
    pub fn retry_policy(&self) -> &RetryPolicy {
        &self.retry_policy
    }

    /// Returns an empty record of failed inputs.
    pub(crate) fn backoff<K: Eq + std::hash::Hash>(&self) -> Backoff<K> {
        Backoff::new(self.retry_policy.failure())
    }

    /// Returns the current epoch and `count` ids allocated under it.
    pub async fn ids(&self, count: usize) -> Result<(Epoch, Vec<u64>), ClientError> {
        let mut state = self.living().await?;
        let mut ids = Vec::with_capacity(count);
        while ids.len() < count {
            if state.ids.is_empty() {
                let block = ID_BLOCK.max(u32::try_from(count - ids.len()).unwrap_or(u32::MAX));
                let first = match self.metadata.allocate_ids(state.held.epoch(), block).await {
                    Err(error) if error.kind() == ErrorKind::Fenced => {
                        // Another process took over the job and has since lost it or exited. The last process
                        // to register wins.
                        self.renew(&mut state).await?;
                        ids.clear();
                        continue;
                    }
                    outcome => outcome?,
                };
                state.ids = first..first + u64::from(block);
            }
            ids.extend(state.ids.next());
        }
        Ok((state.held.epoch(), ids))
    }

    /// Returns the current epoch.
    pub async fn epoch(&self) -> Result<Epoch, ClientError> {
        Ok(self.living().await?.held.epoch())
    }

    /// Runs [`MetadataClientExt::advance_state_time`] with a command of the current epoch.
    pub async fn catch_up<F>(&self, idle: F) -> Result<(), ClientError>
    where
        F: Fn(Epoch) -> CommandBody + Send + Sync,
    {
        let outcome = self.metadata.advance_state_time(&idle(self.epoch().await?)).await;
        self.renew_if_fenced(&outcome).await?;
        outcome
    }

    /// Registers a new epoch if a command failed because the current one is fenced. The process that took
    /// over the job has either exited or is fenced in turn: the last process to register wins.
    pub async fn renew_if_fenced<T>(&self, outcome: &Result<T, ClientError>) -> Result<(), ClientError> {
        if outcome.as_ref().is_err_and(|error| error.kind() == ErrorKind::Fenced) {
            let mut state = self.state.lock().await;
            self.renew(&mut state).await?;
        }
        Ok(())
    }
}
