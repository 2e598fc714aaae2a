//! The observed state: a cluster's workloads, its volumes, and the status of its metadata members. All
//! decisions are based on this and on the desired state.
//!
//! Not handled here: collecting it ([`super::dereference`]).

use jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};

/// The observed state of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ObservedCluster {
    /// Members that have a workload or a volume, by ID.
    pub members: BTreeMap<u64, Member>,
    /// The group as seen by the best-informed member, or `None` if no member belongs to one.
    pub group: Option<ObservedGroup>,
    /// How members with an empty volume start.
    pub start: Option<BootstrapMode>,
    /// The indexers.
    pub indexer: Option<Pool>,
    /// The embedders.
    pub embedder: Option<Pool>,
    /// A running or finished restore.
    pub restore: Option<Restore>,
    /// The cluster's last known incarnation.
    pub incarnation: Option<String>,
    /// The backup that the cluster was last restored from.
    pub restored_from: Option<String>,
}

/// How members with an empty volume start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BootstrapMode {
    /// This member bootstraps a new group.
    Found(u64),
    /// They wait to be added to the group.
    Join,
}

/// A workload: a StatefulSet or a Deployment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Workload {
    /// Its spec digest.
    pub spec_digest: String,
    /// When it was last written, or the readiness of one of its pods last changed.
    pub changed_at: Option<Timestamp>,
    /// Whether all of its pods run the latest template and are ready.
    pub is_rolled: bool,
    /// Whether any pod is ready, on any template.
    pub is_available: bool,
    /// Why its pods are not starting.
    pub problem: Option<String>,
}

/// Indexers or embedders: any number of identical pods.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Pool {
    /// Its Deployment.
    pub workload: Workload,
    /// The Deployment's replica count.
    pub replicas: i32,
    /// The number of ready pods.
    pub ready: i32,
    /// Whether its pods can reach each other. Pods from an older operator's template cannot.
    pub has_peer_port: bool,
}

/// A current or former member of the metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Member {
    /// Its StatefulSet.
    pub workload: Option<Workload>,
    /// Its volume.
    pub volume: Volume,
    /// The state that its process reports.
    pub says: ReportedMemberState,
    /// Whether its pod is missing, fails to start or has been unready for a while. Being unreachable from the
    /// operator does not count.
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
    /// A backup is being restored into it. Its member has not run yet.
    Restoring,
    /// Its member was removed.
    Left,
    /// Kubernetes reports that the bound volume is gone.
    Lost,
}

/// The state that a member's process reports.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) enum ReportedMemberState {
    /// No response: the process is not running or is unreachable.
    #[default]
    Nothing,
    /// It does not belong to a group.
    Empty {
        /// Milliseconds since its process started.
        since_ms: u64,
    },
    /// It belongs to a group.
    Part {
        /// The group's incarnation.
        incarnation: u64,
        /// Why it is not ready, or empty if it is.
        not_ready: String,
        /// The last applied log position.
        applied: u64,
    },
}

/// The group, as one member sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ObservedGroup {
    /// The group's incarnation.
    pub incarnation: u64,
    /// The leader.
    pub leader: Option<u64>,
    /// Whether the leader reports that it has a quorum.
    pub is_live: bool,
    /// Why the group permanently rejects writes: another group owns the object store.
    pub rejection: Option<String>,
    /// Why the leader currently cannot use the object store.
    pub store_error: Option<String>,
    /// Whether this group is known to own the object store.
    pub owns_store: bool,
    /// Its members, and whether each is a voter.
    pub members: BTreeMap<u64, bool>,
    /// Whether a membership change is in progress.
    pub is_changing: bool,
    /// The IDs of removed members.
    pub removed: BTreeSet<u64>,
    /// The last log position.
    pub end: u64,
}

/// A pod that restores the group into the volume of a new member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Restore {
    /// The member.
    pub member: u64,
    /// The backup.
    pub backup: String,
    /// The digest of the restore spec.
    pub spec_digest: String,
    /// Its progress.
    pub phase: RestorePhase,
}

/// The progress of a restore.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RestorePhase {
    /// Pending or running.
    Running,
    /// Its pod does not start, for this reason.
    Stuck(String),
    /// The member's volume is ready.
    Done,
    /// Failed with this message. The pod keeps retrying.
    Failed(String),
}

/// The log entries by which a member may lag and still count as caught up. A busy group commits this many in
/// a moment.
const LAG_MAX: u64 = 1_000;

/// A process that has run for this long has loaded its directory, if it has any data.
const READ_MS: u64 = 15_000;

impl ObservedGroup {
    /// The voting members.
    pub(crate) fn voters(&self) -> impl Iterator<Item = u64> + '_ {
        self.members.iter().filter(|(_, votes)| **votes).map(|(number, _)| *number)
    }

    /// The number of voters that form a quorum.
    #[must_use]
    pub(crate) fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }
}

impl ObservedCluster {
    /// Whether a member is up and has caught up with the group.
    #[must_use]
    pub(crate) fn has_caught_up(&self, number: u64) -> bool {
        let (Some(group), Some(member)) = (&self.group, self.members.get(&number)) else { return false };
        match &member.says {
            ReportedMemberState::Part { incarnation, not_ready, applied } => {
                *incarnation == group.incarnation
                    && not_ready.is_empty()
                    && applied + LAG_MAX >= group.end
                    && group.members.contains_key(&number)
            }
            _ => false,
        }
    }

    /// Whether a member is unhealthy, so that restarting it cannot make things worse.
    #[must_use]
    pub(crate) fn is_sick(&self, number: u64) -> bool {
        !self.has_caught_up(number) && self.members.get(&number).is_some_and(|member| member.is_sick)
    }

    /// Whether the group still counts on a member whose data is gone. Only a group with a quorum can
    /// determine this.
    #[must_use]
    pub(crate) fn has_lost_data(&self, number: u64) -> bool {
        let Some(group) = self.group.as_ref().filter(|group| group.is_live) else { return false };
        let Some(votes) = group.members.get(&number) else { return false };
        let Some(member) = self.members.get(&number) else { return *votes };
        match &member.says {
            _ if member.volume == Volume::Lost => true,
            // A learner reports this until it receives the leader's first entries.
            ReportedMemberState::Empty { since_ms } => *votes && *since_ms >= READ_MS,
            ReportedMemberState::Part { incarnation, .. } => {
                *incarnation != group.incarnation && *incarnation != 0
            }
            // Its volume was deleted, and it has no workload.
            ReportedMemberState::Nothing => member.workload.is_none() && member.volume == Volume::None,
        }
    }

    /// Whether a member is running and found its directory empty, or its volume is gone.
    #[must_use]
    pub(crate) fn is_empty(&self, number: u64) -> bool {
        let Some(member) = self.members.get(&number) else { return true };
        member.volume == Volume::Lost
            || matches!(member.says, ReportedMemberState::Empty { since_ms } if since_ms >= READ_MS)
    }

    /// Returns an ID that no known member has ever had.
    #[must_use]
    pub(crate) fn next_number(&self) -> u64 {
        let of_group = self.group.iter().flat_map(|group| group.members.keys().chain(&group.removed));
        let restored = self.restore.iter().map(|restore| &restore.member);
        self.members.keys().chain(of_group).chain(restored).max().map_or(1, |highest| highest + 1)
    }
}
