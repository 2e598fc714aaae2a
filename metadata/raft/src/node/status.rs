//! The status of a member and its group, for status output and metrics.

use super::{Inner, MetadataNode};
use crate::network::Peer;
use openraft::ServerState;
use openraft::rt::WatchReceiver;
use siltstone_core::Incarnation;
use std::time::Duration;

/// The status of a member and its group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupStatus {
    /// This member's id.
    pub node_id: u64,
    /// The group's incarnation.
    pub incarnation: Incarnation,
    /// The newest term that this member knows.
    pub term: u64,
    /// The leader, if this member knows it.
    pub leader: Option<u64>,
    /// This member's role.
    pub role: RaftRole,
    /// Its last log index.
    pub last_index: Option<u64>,
    /// Its last applied index.
    pub applied_index: Option<u64>,
    /// The last index in its newest snapshot.
    pub snapshot_index: Option<u64>,
    /// The last index purged from its log.
    pub purged_index: Option<u64>,
    /// All members, sorted by id.
    pub members: Vec<MemberStatus>,
    /// The ids of removed members, as of this member's applied index.
    pub removed: Vec<u64>,
    /// A joint-consensus membership change is in progress.
    pub is_changing: bool,
    /// The newest command version that the log may contain, as of this member's applied index.
    pub command_version: u16,
    /// The newest command version that this member supports.
    pub command_version_max: u16,
    /// The duration of the disk operation in flight.
    pub stall: Duration,
    /// The reason why the member is not ready, if any.
    pub not_ready: Option<String>,
}

/// A member's Raft role.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum RaftRole {
    /// The leader.
    Leader,
    /// A voting follower.
    Follower,
    /// A candidate in an election.
    Candidate,
    /// A non-voting member.
    Learner,
    /// The member has stopped.
    Ended,
}

/// A member of the group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberStatus {
    /// Its member id.
    pub id: u64,
    /// Its address.
    pub address: String,
    /// Whether it is a voter.
    pub is_voter: bool,
    /// On the leader: the member's match index, the last entry known to be replicated to it.
    pub matched_index: Option<u64>,
    /// On the leader: the time since the last contact with the member.
    pub heard: Option<Duration>,
}

impl RaftRole {
    /// Returns the name used in tables and metric labels.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
            Self::Ended => "ended",
        }
    }
}

impl MetadataNode {
    /// Returns the leader's address, if this member knows it.
    #[must_use]
    pub fn leader_address(&self) -> Option<String> {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let leader = metrics.current_leader?;
        metrics
            .membership_config
            .membership()
            .get_node(&leader)
            .map(|node| Peer::from_text(leader, &node.addr).address)
    }

    /// Returns the reason why this member is not ready, if any. For example, there is no leader, the log is
    /// still being applied, or it has stopped.
    pub async fn not_ready(&self) -> Option<String> {
        self.inner.not_ready().await
    }

    /// Returns the status of this member and its group.
    pub async fn status(&self) -> GroupStatus {
        let not_ready = self.inner.not_ready().await;
        self.inner.status(not_ready)
    }
}

impl Inner {
    fn status(&self, not_ready: Option<String>) -> GroupStatus {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let leads = metrics.state == ServerState::Leader;
        let members = membership.nodes().map(|(id, node)| MemberStatus {
            id: *id,
            address: Peer::from_text(*id, &node.addr).address,
            is_voter: membership.voter_ids().any(|voter| voter == *id),
            matched_index: metrics
                .replication
                .as_ref()
                .and_then(|all| all.get(id).copied().flatten())
                .map(|log_id| log_id.index),
            heard: leads.then(|| self.contacts.follower_silence(*id)).flatten(),
        });
        GroupStatus {
            node_id: self.config.node_id,
            incarnation: self.manifests.borrow().incarnation,
            term: metrics.current_term,
            leader: metrics.current_leader,
            role: match metrics.state {
                ServerState::Leader => RaftRole::Leader,
                ServerState::Follower => RaftRole::Follower,
                ServerState::Candidate => RaftRole::Candidate,
                ServerState::Learner => RaftRole::Learner,
                ServerState::Shutdown => RaftRole::Ended,
            },
            last_index: metrics.last_log_index,
            applied_index: metrics.last_applied.map(|log_id| log_id.index),
            snapshot_index: metrics.snapshot.map(|log_id| log_id.index),
            purged_index: metrics.purged.map(|log_id| log_id.index),
            members: members.collect(),
            removed: self.removed.borrow().iter().copied().collect(),
            is_changing: membership.get_joint_config().len() > 1,
            command_version: self.versions.group(),
            command_version_max: self.config.command_version_max,
            stall: self.wal.metrics().stall().unwrap_or_default(),
            not_ready,
        }
    }
}
