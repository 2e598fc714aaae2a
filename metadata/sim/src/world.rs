//! The state that a run's tasks share: members, network, observations, and the first failure.

use crate::checks::{Acknowledged, InvariantViolation, LogCheck, LogId};
use crate::clock::SimClock;
use crate::disk::DiskLatency;
use crate::event;
use crate::history::History;
use crate::net::Net;
use crate::plan::Plan;
use crate::rng::{Rng, Stream};
use crate::sabotage::Sabotage;
use crate::sim_process::SimProcess;
use crate::store::SimStore;
use crate::trace::Trace;
use openraft::rt::WatchReceiver;
use parking_lot::Mutex;
use siltstone_core::CommitIndex;
use siltstone_disk::LossyDisk;
use siltstone_format::command::COMMAND_VERSION;
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::MetadataClient;
use siltstone_raft::MetadataNode;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use tokio::sync::watch;
use tokio::time::Instant;

/// States are compared at every this many log indexes, because hashing one costs as much as a snapshot.
const STATE_STEP: u64 = 3;

/// The shared state of a run.
pub struct World {
    /// The seed.
    pub seed: u64,
    /// The injected bug.
    pub sabotage: Sabotage,
    /// The parameters of the run.
    pub plan: Plan,
    /// The event trace.
    pub trace: Trace,
    /// The network.
    pub net: Net,
    /// The observations of the log.
    pub log: Mutex<LogCheck>,
    /// The acknowledged commands.
    pub acknowledged: Mutex<Acknowledged>,
    /// The clients' call histories.
    pub history: Mutex<History>,
    /// The members, by id.
    pub members: BTreeMap<u64, Arc<Member>>,
    pub(crate) store: Arc<SimStore>,
    /// The log index of the newest root in the store.
    pub(crate) root: Mutex<Option<CommitIndex>>,
    moments: AtomicU64,
    failure: watch::Sender<Option<InvariantViolation>>,
}

/// A simulated member, across restarts.
pub struct Member {
    /// Its id.
    pub id: u64,
    /// Its wall clock.
    pub clock: Arc<SimClock>,
    /// Its disk's latency.
    pub pace: DiskLatency,
    pub(crate) state: Mutex<MemberState>,
    /// Whether it is started again after a crash.
    pub(crate) may_run: watch::Sender<bool>,
    /// The newest command version that its binary supports.
    pub(crate) version: AtomicU16,
}

/// A member's membership status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MembershipStatus {
    /// It may join later.
    Outside,
    /// It is a member, or is joining.
    Inside,
    /// It was removed permanently.
    Removed,
}

pub(crate) struct MemberState {
    pub(crate) standing: MembershipStatus,
    pub(crate) disk: LossyDisk,
    pub(crate) life: Option<Arc<SimProcess>>,
    pub(crate) lives: u64,
}

impl World {
    /// Creates the state of a new run. Must be called within its runtime.
    #[must_use]
    pub fn new(seed: u64, plan: Plan, sabotage: Sabotage, is_printed: bool) -> Arc<Self> {
        let start = Instant::now();
        let member = |id: u64, standing: MembershipStatus| {
            let pace = DiskLatency::new(Rng::new(seed, Stream::Disk, id), plan.disk_ms.clone());
            let state = MemberState { standing, disk: LossyDisk::new(), life: None, lives: 0 };
            Arc::new(Member {
                id,
                clock: Arc::new(SimClock::new(start)),
                pace,
                state: Mutex::new(state),
                may_run: watch::Sender::new(standing == MembershipStatus::Inside),
                version: AtomicU16::new(if plan.old_ids.contains(&id) { 1 } else { COMMAND_VERSION }),
            })
        };
        let first = plan.ids().into_iter().map(|id| (id, member(id, MembershipStatus::Inside)));
        let spare = plan.spare_ids().into_iter().map(|id| (id, member(id, MembershipStatus::Outside)));
        let members = first.chain(spare).collect();
        let log = Mutex::new(LogCheck::new(plan.ids()));
        Arc::new(Self {
            seed,
            sabotage,
            plan,
            trace: Trace::new(is_printed),
            net: Net::new(Rng::new(seed, Stream::Network, 0)),
            log,
            acknowledged: Mutex::default(),
            history: Mutex::default(),
            members,
            store: Arc::new(SimStore::new(Rng::new(seed, Stream::Archive, 0))),
            root: Mutex::default(),
            moments: AtomicU64::new(0),
            failure: watch::Sender::new(None),
        })
    }

    /// Returns a unique, increasing logical timestamp.
    pub fn moment(&self) -> u64 {
        self.moments.fetch_add(1, Ordering::Relaxed)
    }

    /// Records a failure. Only the first one is kept.
    pub fn fail(&self, failure: InvariantViolation) {
        self.failure.send_if_modified(|first| {
            if first.is_some() {
                return false;
            }
            event!(self.trace, "FAILURE {failure}");
            *first = Some(failure);
            true
        });
    }

    /// Records the result of a check if it is a failure.
    pub fn require(&self, outcome: Result<(), InvariantViolation>) {
        if let Err(failure) = outcome {
            self.fail(failure);
        }
    }

    /// The first failure, if there was one.
    pub fn failure(&self) -> Option<InvariantViolation> {
        self.failure.borrow().clone()
    }

    /// Waits for the first failure.
    pub async fn failed(&self) {
        let mut failure = self.failure.subscribe();
        if failure.wait_for(Option::is_some).await.is_err() {
            // The sender lives as long as this borrow.
            std::future::pending::<()>().await;
        }
    }

    /// Returns the ids of all current and joining members.
    pub fn ids(&self) -> Vec<u64> {
        self.members
            .values()
            .filter(|member| member.standing() == MembershipStatus::Inside)
            .map(|member| member.id)
            .collect()
    }

    /// Returns a member's process and handle, if it is running.
    pub fn running(&self, id: u64) -> Option<(Arc<SimProcess>, MetadataNode)> {
        let life = self.members.get(&id)?.state.lock().life.clone()?;
        let node = life.node()?;
        Some((life, node))
    }

    /// Returns all running members.
    pub fn all_running(&self) -> Vec<(Arc<SimProcess>, MetadataNode)> {
        self.members.keys().filter_map(|id| self.running(*id)).collect()
    }

    /// Returns the member that claims leadership in the highest term.
    pub fn leader(&self) -> Option<u64> {
        let leading = self.all_running().into_iter().filter(|(_, node)| node.is_leader());
        leading
            .max_by_key(|(_, node)| node.raft().metrics().borrow_watched().current_term)
            .map(|(life, _)| life.member)
    }

    /// Checks all members. Called after every event that may have changed one.
    pub fn observe(&self) {
        for (life, node) in self.all_running() {
            self.observe_one(&life, &node);
        }
    }

    /// Compares a state with the others at its log index.
    pub(crate) fn compare_state(&self, member: u64, manifest: &Manifest) {
        match siltstone_format::snapshot::encode_blob(manifest) {
            Ok(bytes) => {
                let mut hasher = DefaultHasher::new();
                hasher.write(&bytes);
                self.require(self.log.lock().state(member, manifest.version.0, hasher.finish()));
            }
            Err(error) => self.fail(InvariantViolation::new("CP-1", error.to_string())),
        }
    }

    fn observe_one(&self, life: &SimProcess, node: &MetadataNode) {
        let (leads, vote, applied) = {
            let metrics = node.raft().metrics();
            let metrics = metrics.borrow_watched();
            let applied = metrics.last_applied.map(|id| LogId {
                term: id.leader_id.term,
                leader: id.leader_id.node_id,
                index: id.index,
            });
            let vote = (metrics.vote.leader_id.term, metrics.vote.leader_id.node_id);
            (node.is_leader().then_some(metrics.vote.leader_id), vote, applied)
        };
        let end = node.raft_end();
        let mut seen = life.seen.lock();
        // Check only once after a start, because the metrics may lag later on.
        if !std::mem::replace(&mut seen.is_vote_checked, true) {
            self.require(self.log.lock().has_vote(life.member, vote));
        }
        if let Some(leader) = leads
            && leader.node_id == life.member
            && seen.term_led != leader.term
        {
            seen.term_led = leader.term;
            event!(self.trace, "{} leads term {}", life.member, leader.term);
            self.require(self.log.lock().leads(leader.term, life.member, life.number));
        }
        if let Some(applied) = applied
            && seen.applied_index != Some(applied.index)
        {
            seen.applied_index = Some(applied.index);
            event!(self.trace, "{} applied {applied}", life.member);
            self.require(self.log.lock().applied(life.member, applied));
        }
        let manifest = node.watch();
        let manifest = manifest.borrow();
        let version = manifest.version.0;
        if version < seen.version {
            self.fail(InvariantViolation::new(
                "CP-1",
                format!("member {} went back from position {} to {version}", life.member, seen.version),
            ));
        } else if version > seen.version {
            seen.version = version;
            if version.is_multiple_of(STATE_STEP) {
                self.compare_state(life.member, &manifest);
            }
        }
        if let Some(reason) = end
            && !life.is_over()
        {
            self.fail(InvariantViolation::new(
                "LV-1",
                format!("member {} stopped without a fault: {reason}", life.member),
            ));
        }
    }
}
