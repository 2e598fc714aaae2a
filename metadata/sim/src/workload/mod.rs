//! Simulated clients. Each sends one call at a time to the presumed leader, and records the call and its
//! response.

mod budget;
mod burst;
mod holder;
mod indexes;
mod settings;

use crate::checks::InvariantViolation;
use crate::event;
use crate::linear::{JobCall, JobReturn};
use crate::rng::{Rng, Stream};
use crate::sabotage::Sabotage;
use crate::world::World;
use settings::SettingSeen;
use siltstone_core::{CommitIndex, CommitToken, Epoch};
use siltstone_format::command::{Command, CommandBody, Rejection, Reply};
use siltstone_format::envelope::HEADER_LEN;
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::{ClientError, MetadataClient};
use std::sync::Arc;
use std::time::Duration;

/// The normal call timeout.
const CALL_TIMEOUT: Duration = Duration::from_secs(4);

/// Calls per thousand that the client cancels early.
const EARLY_CANCEL_PERMILLE: u64 = 30;

/// The time after which those calls are cancelled, in milliseconds.
const EARLY_CANCEL_MS: std::ops::RangeInclusive<u64> = 0..=60;

/// Ids per allocation.
const IDS: u32 = 3;

pub use budget::spend_budget;
pub use burst::burst;
pub use holder::Holder;
pub use indexes::change_indexes;

/// One client.
pub struct Client {
    world: Arc<World>,
    number: u64,
    rng: Rng,
    /// The member that it calls.
    target: u64,
    /// Makes its values unique.
    counter: u64,
    /// The epochs that it has seen for each job, newest last.
    epochs: Vec<Vec<u64>>,
    /// Its last view of each setting.
    settings: Vec<SettingSeen>,
}

/// The outcome of a call.
enum Outcome<T> {
    Completed(T),
    /// It had no effect and never will.
    Rejected,
    Unknown,
}

impl Client {
    /// A client of a run.
    #[must_use]
    pub fn new(world: &Arc<World>, number: u64) -> Self {
        let objects = usize::try_from(world.plan.objects).expect("a few");
        let mut rng = Rng::new(world.seed, Stream::Client, number);
        let target = 1 + rng.below(world.plan.members);
        Self {
            world: world.clone(),
            number,
            rng,
            target,
            counter: 0,
            epochs: vec![Vec::new(); objects],
            settings: vec![SettingSeen::default(); objects],
        }
    }

    /// Makes calls until the run ends.
    pub async fn run(mut self) {
        loop {
            let think_ms = self.rng.within(&self.world.plan.think_ms);
            tokio::time::sleep(Duration::from_millis(think_ms)).await;
            self.call_once().await;
        }
    }

    async fn call_once(&mut self) {
        let object = usize::try_from(self.rng.below(self.world.plan.objects)).expect("a few");
        // With lease expiry, epochs end without a call, which the job model cannot represent.
        let first = if self.world.plan.has_leases { 9 } else { 0 };
        match first + self.rng.below(20 - first) {
            0..=2 => self.call_job(object, JobCall::Register).await,
            3..=4 => self.call_job(object, JobCall::Read).await,
            kind @ 5..=8 => match self.epoch(object) {
                Some(epoch) => {
                    self.call_job(
                        object,
                        if kind == 5 { JobCall::Fence(epoch) } else { JobCall::Allocate(epoch) },
                    )
                    .await
                }
                None => self.call_job(object, JobCall::Register).await,
            },
            9..=12 => self.put_setting(object).await,
            13..=15 => self.swap_setting(object).await,
            16..=18 => self.read_setting(object).await,
            _ => self.create_namespace().await,
        }
    }

    /// Picks an epoch that this client has seen, usually the newest.
    fn epoch(&mut self, object: usize) -> Option<u64> {
        let known = &self.epochs[object];
        if known.is_empty() {
            return None;
        }
        Some(if self.rng.chance(700) { known[known.len() - 1] } else { *self.rng.pick(known) })
    }

    /// Reads all objects once more.
    pub async fn read_all(&mut self) {
        for object in 0..self.epochs.len() {
            if !self.world.plan.has_leases {
                self.call_job(object, JobCall::Read).await;
            }
            self.read_setting(object).await;
        }
    }

    /// Proposes a command to any member, and returns whether it was acknowledged.
    pub async fn probe(&mut self) -> bool {
        self.counter += 1;
        let body = CommandBody::CreateNamespace { name: format!("probe-{}-{}", self.number, self.counter) };
        matches!(self.propose(body).await, Outcome::Completed(_))
    }

    async fn call_job(&mut self, object: usize, call: JobCall) {
        let name = format!("job-{object}");
        let body = match call {
            JobCall::Register => CommandBody::RegisterJob { name: name.clone() },
            JobCall::Fence(epoch) => CommandBody::FenceEpoch { epoch: Epoch(epoch) },
            JobCall::Allocate(epoch) => CommandBody::AllocateIds { epoch: Epoch(epoch), count: IDS },
            JobCall::Read => return self.read_job(object, &name).await,
        };
        let id = self.world.history.lock().jobs.begin(self.number, &name, call.clone(), self.world.moment());
        let response = match self.propose(body).await {
            Outcome::Completed(reply) => self.job_response(&call, &reply),
            Outcome::Rejected => None,
            Outcome::Unknown => return,
        };
        let mut history = self.world.history.lock();
        match response {
            Some(response) => {
                if let JobReturn::Epoch(epoch) = response {
                    self.epochs[object].push(epoch);
                }
                history.jobs.end(&id, response, self.world.moment());
            }
            None => history.jobs.forget(&id),
        }
    }

    /// Converts a reply to a job response, or `None` if the call had no effect.
    fn job_response(&self, call: &JobCall, reply: &Reply) -> Option<JobReturn> {
        let world = &self.world;
        match (call, reply) {
            (JobCall::Register, Reply::Registered { epoch }) => {
                world.require(world.acknowledged.lock().given("epoch", epoch.0, 1));
                Some(JobReturn::Epoch(epoch.0))
            }
            (JobCall::Fence(_), Reply::Done) => Some(JobReturn::Ended),
            (JobCall::Allocate(_), Reply::Ids { first, count }) => {
                world.require(world.acknowledged.lock().given("id", *first, u64::from(*count)));
                Some(JobReturn::Given)
            }
            (JobCall::Allocate(_), Reply::Rejected(Rejection::FencedEpoch { .. })) => {
                Some(JobReturn::Rejected)
            }
            (_, Reply::Rejected(Rejection::NotFounded)) => None,
            _ => {
                world.fail(InvariantViolation::new("EP-1", format!("{call:?} was answered {reply:?}")));
                None
            }
        }
    }

    async fn read_job(&mut self, object: usize, name: &str) {
        let id = self.world.history.lock().jobs.begin(self.number, name, JobCall::Read, self.world.moment());
        let live = self.read(|manifest| manifest.jobs.get(name).map(|epoch| epoch.0)).await;
        let mut history = self.world.history.lock();
        let Outcome::Completed(live) = live else { return history.jobs.forget(&id) };
        if let Some(epoch) = live
            && self.epochs[object].last() != Some(&epoch)
        {
            self.epochs[object].push(epoch);
        }
        history.jobs.end(&id, JobReturn::Live(live), self.world.moment());
    }

    async fn create_namespace(&mut self) {
        self.counter += 1;
        let name = format!("space-{}-{}", self.number, self.counter);
        let outcome = self.propose(CommandBody::CreateNamespace { name: name.clone() }).await;
        if let Outcome::Completed(Reply::Namespace { id, created }) = outcome {
            let world = &self.world;
            if !created {
                world.fail(InvariantViolation::new(
                    "RA-1",
                    format!("namespace {name} existed before it was created"),
                ));
            }
            world.require(world.acknowledged.lock().given("namespace", u64::from(id.0), 1));
        }
    }

    /// Proposes a command to the presumed leader.
    async fn propose(&mut self, body: CommandBody) -> Outcome<Reply> {
        let Some((life, node)) = self.world.running(self.target) else {
            self.switch_target();
            return Outcome::Rejected;
        };
        let (text, mark) = (format!("{body:?}"), mark(&body));
        let timeout = if self.rng.chance(EARLY_CANCEL_PERMILLE) {
            Duration::from_millis(self.rng.within(&EARLY_CANCEL_MS))
        } else {
            CALL_TIMEOUT
        };
        event!(self.world.trace, "client {} asks {} {text}", self.number, self.target);
        let outcome = tokio::select! {
            biased;
            _ = life.over() => Err(ClientError::UnknownOutcome { reason: "the member crashed".to_owned() }),
            outcome = tokio::time::timeout(timeout, node.propose(body)) => {
                outcome.unwrap_or_else(|_| Err(ClientError::UnknownOutcome { reason: "timed out".to_owned() }))
            }
        };
        event!(self.world.trace, "client {} hears {}", self.number, OutcomeDisplay(&outcome));
        match outcome {
            Ok((CommitToken { index, .. }, reply)) => {
                self.world.require(self.world.acknowledged.lock().add(index.0, &text, &mark));
                Outcome::Completed(reply)
            }
            Err(ClientError::Unavailable { .. } | ClientError::Ended { .. }) => {
                self.switch_target();
                Outcome::Rejected
            }
            Err(_) => {
                self.switch_target();
                Outcome::Unknown
            }
        }
    }

    /// Performs a linearizable read of the manifest.
    async fn read<T>(&mut self, extract: impl FnOnce(&Manifest) -> T) -> Outcome<T> {
        let Some((life, node)) = self.world.running(self.target) else {
            self.switch_target();
            return Outcome::Rejected;
        };
        let is_stale = self.world.sabotage == Sabotage::StaleReads;
        let newest = async {
            let index = if is_stale { CommitIndex(0) } else { node.read_index().await? };
            node.wait_for(index).await
        };
        let outcome = tokio::select! {
            biased;
            _ = life.over() => None,
            outcome = tokio::time::timeout(CALL_TIMEOUT, newest) => outcome.ok(),
        };
        if let Some(Ok(manifest)) = outcome {
            event!(
                self.world.trace,
                "client {} reads position {} of {}",
                self.number,
                manifest.version,
                self.target
            );
            if is_stale {
                self.switch_target();
            }
            return Outcome::Completed(extract(&manifest));
        }
        self.switch_target();
        Outcome::Rejected
    }

    fn switch_target(&mut self) {
        let leader = self.world.leader().filter(|_| self.rng.chance(700));
        self.target = leader.unwrap_or_else(|| 1 + self.rng.below(self.world.plan.members));
    }
}

/// Returns the encoded command body, which follows the proposer's timestamp in the encoding.
fn mark(body: &CommandBody) -> Vec<u8> {
    let command = Command { proposed_at_ms: 0, body: body.clone() };
    // A time of 0 takes one byte.
    command.encode().map(|bytes| bytes[HEADER_LEN + 1..].to_vec()).unwrap_or_default()
}

struct OutcomeDisplay<'o>(&'o Result<(CommitToken, Reply), ClientError>);

impl std::fmt::Display for OutcomeDisplay<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Ok((token, reply)) => write!(f, "{reply:?} at {}", token.index),
            Err(error) => write!(f, "{error}"),
        }
    }
}
