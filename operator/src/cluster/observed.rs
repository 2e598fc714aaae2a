//! What is there: the workloads of a cluster, its volumes, and what its metadata members say. All decisions are made from this and from what is
//! wanted.
//!
//! What is deliberately not here: where it comes from ([`super::dereference`]).

use jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};

/// All that decisions look at.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Observed {
    /// Members that have a workload or a volume, by number.
    pub members: BTreeMap<u64, Member>,
    /// The group, as the member that knows most sees it; none where no member belongs to one.
    pub group: Option<Group>,
    /// What members with an empty volume do.
    pub start: Option<Start>,
    /// The indexers.
    pub indexer: Option<Pool>,
    /// The embedders.
    pub embedder: Option<Pool>,
    /// A restore that is under way, or has ended.
    pub restore: Option<Restore>,
    /// The life of the group that the cluster had last.
    pub incarnation: Option<String>,
    /// The backup that it was restored from last.
    pub restored_from: Option<String>,
}

/// What members with an empty volume do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Start {
    /// This one founds a group.
    Found(u64),
    /// They wait to be taken in.
    Join,
}

/// A workload: a StatefulSet or a Deployment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Workload {
    /// What was asked of it.
    pub asked: String,
    /// When it was written last.
    pub changed_at: Option<Timestamp>,
    /// Its pods are what was asked for, and ready.
    pub is_rolled: bool,
    /// A pod is ready, whatever was asked for.
    pub is_available: bool,
    /// What keeps its pods from starting.
    pub trouble: Option<String>,
}

/// Indexers or embedders: any number of equal pods.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Pool {
    /// Its Deployment.
    pub workload: Workload,
    /// How many pods that asks for.
    pub replicas: i32,
    /// How many are ready.
    pub ready: i32,
    /// Whether its pods can reach each other. Those of an earlier operator's template can't.
    pub has_peer_port: bool,
}

/// A member of the metadata group, or what is left of it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Member {
    /// Its StatefulSet.
    pub workload: Option<Workload>,
    /// Its volume.
    pub volume: Volume,
    /// What its process says.
    pub says: Says,
    /// Kubernetes says that its pod does not start, or has not been ready for a while. That the operator does not reach it is no sign of sickness.
    pub is_sick: bool,
}

/// The volume of a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Volume {
    /// There is none yet.
    #[default]
    None,
    /// It belongs to the member.
    Used,
    /// A backup is restored into it. Its member has not run yet.
    Restoring,
    /// Its member is no more.
    Left,
    /// Kubernetes says that what it was bound to is gone.
    Lost,
}

/// What a member's process says.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) enum Says {
    /// Nothing: it does not run, or is not reached.
    #[default]
    Nothing,
    /// It belongs to no group. `since_ms` says how long its process has run.
    Empty {
        /// Milliseconds since its process started.
        since_ms: u64,
    },
    /// It belongs to a group of this life.
    Part {
        /// The life.
        incarnation: u64,
        /// Why it is not ready; empty when it is.
        not_ready: String,
        /// The last place that it has applied.
        applied: u64,
    },
}

/// The group, as one member sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Group {
    /// Its life.
    pub incarnation: u64,
    /// Who leads.
    pub leader: Option<u64>,
    /// The leader says that a quorum answers it.
    pub is_live: bool,
    /// Why it takes in nothing for good: the object store is another group's.
    pub refusal: Option<String>,
    /// Why the leader can't use the object store now.
    pub store_trouble: Option<String>,
    /// The object store is certainly this group's.
    pub owns_store: bool,
    /// Its members, and whether each has a vote.
    pub members: BTreeMap<u64, bool>,
    /// A change of the members is under way.
    pub is_changing: bool,
    /// The numbers of former members.
    pub removed: BTreeSet<u64>,
    /// The end of the log.
    pub end: u64,
}

/// A pod that restores the group into the volume of a new member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Restore {
    /// The member.
    pub member: u64,
    /// The backup.
    pub backup: String,
    /// All that the spec said of it.
    pub asked: String,
    /// How far it is.
    pub phase: RestorePhase,
}

/// How far a restore is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RestorePhase {
    /// It waits or runs.
    Running,
    /// The member's volume is made.
    Done,
    /// What it said when it failed last. It tries again.
    Failed(String),
}

/// Places of the log that a member may be behind and still count as one that has caught up: what a busy group decides in a moment.
const LAG_MAX: u64 = 1_000;

/// A process that has run for so long has read its directory, if there is anything in it.
const READ_MS: u64 = 15_000;

impl Group {
    /// Members with a vote.
    pub(crate) fn voters(&self) -> impl Iterator<Item = u64> + '_ {
        self.members.iter().filter(|(_, votes)| **votes).map(|(number, _)| *number)
    }

    /// How many of the voters make a decision.
    #[must_use]
    pub(crate) fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }
}

impl Observed {
    /// Whether this member is up, and has what the others have.
    #[must_use]
    pub(crate) fn has_caught_up(&self, number: u64) -> bool {
        let (Some(group), Some(member)) = (&self.group, self.members.get(&number)) else { return false };
        match &member.says {
            Says::Part { incarnation, not_ready, applied } => {
                *incarnation == group.incarnation && not_ready.is_empty() && applied + LAG_MAX >= group.end && group.members.contains_key(&number)
            }
            _ => false,
        }
    }

    /// Whether a member does no good as it is, so that a restart can't make it worse.
    #[must_use]
    pub(crate) fn is_sick(&self, number: u64) -> bool {
        !self.has_caught_up(number) && self.members.get(&number).is_some_and(|member| member.is_sick)
    }

    /// Whether the group counts on a member whose data is gone. Only a group that lives can say so.
    #[must_use]
    pub(crate) fn has_lost_data(&self, number: u64) -> bool {
        let Some(group) = self.group.as_ref().filter(|group| group.is_live) else { return false };
        let Some(votes) = group.members.get(&number) else { return false };
        let Some(member) = self.members.get(&number) else { return *votes };
        match &member.says {
            _ if member.volume == Volume::Lost => true,
            // A learner says so until the leader's first entries have come.
            Says::Empty { since_ms } => *votes && *since_ms >= READ_MS,
            Says::Part { incarnation, .. } => *incarnation != group.incarnation && *incarnation != 0,
            // Its volume was deleted, and nothing runs there.
            Says::Nothing => member.workload.is_none() && member.volume == Volume::None,
        }
    }

    /// Whether a member runs that has read its directory and found nothing, or whose volume is gone.
    #[must_use]
    pub(crate) fn is_empty(&self, number: u64) -> bool {
        let Some(member) = self.members.get(&number) else { return true };
        member.volume == Volume::Lost || matches!(member.says, Says::Empty { since_ms } if since_ms >= READ_MS)
    }

    /// A number that no member ever had, as far as anybody knows.
    #[must_use]
    pub(crate) fn next_number(&self) -> u64 {
        let of_group = self.group.iter().flat_map(|group| group.members.keys().chain(&group.removed));
        let restored = self.restore.iter().map(|restore| &restore.member);
        self.members.keys().chain(of_group).chain(restored).max().map_or(1, |highest| highest + 1)
    }
}
