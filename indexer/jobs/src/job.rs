//! The life of a background job: its epoch, and the ids that it may use under it.
//!
//! What is deliberately not here: what jobs do (`seal`, `merge`, `gc`), and how they commit objects (`commit`).

use crate::metrics::JobMetrics;
use prometheus::IntCounter;
use siltstone_core::{Epoch, ErrorKind};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::EpochOwner;
use siltstone_metadata_client::{ClientError, EpochKeeper, HeldEpoch, MetadataClient, MetadataClientExt};
use siltstone_runtime::Runtime;
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::patience::Patience;
use siltstone_runtime::rivals::Rivals;
use siltstone_runtime::roles::Role;
use std::ops::Range;
use std::sync::Arc;
use tokio::sync::{Mutex, MutexGuard};

/// Ids are fetched in blocks of this many.
const ID_BLOCK: u32 = 256;

/// A job under its present epoch. Jobs of one name fence each other: only the newest changes anything (EP-1).
pub struct JobLife {
    metadata: Arc<dyn MetadataClient>,
    keeper: Arc<EpochKeeper>,
    /// With the identity of its process, where that is a member of a cluster: members never fence each other's jobs.
    name: String,
    assignment: Assignment,
    patience: Patience,
    rivals: Rivals,
    commits: IntCounter,
    state: Mutex<State>,
}

struct State {
    held: HeldEpoch,
    ids: Range<u64>,
    /// The answer to a later registration was lost: the newest epoch may be our own.
    is_in_doubt: bool,
}

impl JobLife {
    /// Registers a new life of a role's job, whose lease the keeper renews.
    pub async fn begin(runtime: &Runtime, metrics: &JobMetrics, role: Role, job: &str) -> Result<Arc<Self>, ClientError> {
        let (metadata, keeper, rivals, patience) = (runtime.metadata.clone(), runtime.keeper.clone(), runtime.rivals.clone(), runtime.patience);
        let name = runtime.cluster.id().map_or_else(|| job.to_owned(), |member| format!("{job}@{}", member.0));
        let held = keeper.hold(patience.repeat(|| metadata.register_job(&name)).await?);
        let state = Mutex::new(State { held, ids: 0..0, is_in_doubt: false });
        let assignment = Assignment::Placed(runtime.cluster.clone(), role);
        Ok(Arc::new(Self { metadata, keeper, name, assignment, patience, rivals, commits: metrics.of_job(job), state }))
    }

    /// The namespaces that the job works on by itself.
    pub const fn assignment(&self) -> &Assignment {
        &self.assignment
    }

    /// The state, under a new epoch where the last is known to be over, as after a long pause of the process.
    async fn living(&self) -> Result<MutexGuard<'_, State>, ClientError> {
        let mut state = self.state.lock().await;
        if state.held.is_over() || self.metadata.manifest().is_fenced(state.held.epoch()) {
            self.renew(&mut state).await?;
        }
        Ok(state)
    }

    /// Begins a new life after one that is over.
    async fn renew(&self, state: &mut State) -> Result<(), ClientError> {
        if !state.is_in_doubt {
            self.rivals.look(&self.metadata.manifest(), &EpochOwner::Job(self.name.clone()), state.held.epoch());
        }
        let registered = self.metadata.register_job(&self.name).await;
        state.is_in_doubt |= matches!(registered, Err(ClientError::UnknownOutcome { .. }));
        *state = State { held: self.keeper.hold(registered?), ids: 0..0, is_in_doubt: false };
        Ok(())
    }

    /// The metadata group that gave the epoch.
    #[must_use]
    pub fn metadata(&self) -> &Arc<dyn MetadataClient> {
        &self.metadata
    }

    /// An object of the job exists now.
    pub(crate) fn note_commit(&self) {
        self.commits.inc();
    }

    /// How long the job tries.
    #[must_use]
    pub fn patience(&self) -> &Patience {
        &self.patience
    }

    /// The present epoch and `count` ids that it may use.
    pub async fn ids(&self, count: usize) -> Result<(Epoch, Vec<u64>), ClientError> {
        let mut state = self.living().await?;
        let mut ids = Vec::with_capacity(count);
        while ids.len() < count {
            if state.ids.is_empty() {
                let block = ID_BLOCK.max(u32::try_from(count - ids.len()).unwrap_or(u32::MAX));
                let first = match self.metadata.allocate_ids(state.held.epoch(), block).await {
                    Err(error) if error.kind() == ErrorKind::Fenced => {
                        // Another process took the job over, and lost it or is gone: whoever asks last works.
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

    /// The present epoch.
    pub async fn epoch(&self) -> Result<Epoch, ClientError> {
        Ok(self.living().await?.held.epoch())
    }

    /// Ages are told by state time, which no wrong clock of one process can move far. It follows the group's commands, and stands still where nobody
    /// writes: `idle`, a command that changes nothing, brings it to the clock of the group's leader, by an hour each time at most.
    pub async fn catch_up<F>(&self, idle: F) -> Result<(), ClientError>
    where
        F: Fn(Epoch) -> CommandBody + Send + Sync,
    {
        const MOVED_MS_MAX: i64 = 3_600_000;
        loop {
            let before_ms = self.metadata.manifest().state_time_ms;
            let outcome = self.metadata.apply(idle(self.epoch().await?)).await;
            self.renew_if_fenced(&outcome).await?;
            outcome?;
            if self.metadata.manifest().state_time_ms - before_ms < MOVED_MS_MAX {
                return Ok(());
            }
        }
    }

    /// Begins anew where a command's outcome says that the epoch is fenced: another process took the job over, and is gone or will be fenced by this.
    /// Whoever asks last works.
    pub async fn renew_if_fenced<T>(&self, outcome: &Result<T, ClientError>) -> Result<(), ClientError> {
        if outcome.as_ref().is_err_and(|error| error.kind() == ErrorKind::Fenced) {
            let mut state = self.state.lock().await;
            self.renew(&mut state).await?;
        }
        Ok(())
    }
}
