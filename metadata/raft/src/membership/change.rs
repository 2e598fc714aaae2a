//! Membership changes: members join as learners, are promoted to voters once caught up, and are removed.
//! Stopping a member changes nothing here.
//!
//! Not handled here: deciding on changes (the operator or an administrator), and starting processes.

use super::error::MembershipError;
use crate::error_text::ErrorText;
use crate::network::Peer;
use crate::node::{Inner, MetadataNode};
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError};
use openraft::rt::WatchReceiver;
use openraft::{BasicNode, ChangeMembers, ServerState};
use siltstone_core::Incarnation;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

/// The maximum lag of a learner at promotion. This is one second of entries in a busy group, so commits do
/// not wait for it to catch up.
const LAG_ENTRIES_MAX: u64 = 1_000;

const QUORUM_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl MetadataNode {
    /// Adds a learner. It must be reachable, so that the group can record its directory id. Idempotent.
    pub async fn add_learner(&self, id: u64, address: &str) -> Result<(), MembershipError> {
        self.inner.check_leads()?;
        if let Some(known) = self.inner.member(id) {
            return self.inner.check_is_member(&known, address).await;
        }
        // These locks block removals, and command version raises after the version check below.
        let change = self.inner.begin_change()?;
        let versions = self
            .inner
            .versions
            .lock(self.inner.config.propose_timeout())
            .await
            .ok_or(MembershipError::NoQuorum)?;
        // The previous leader may have removed members.
        self.inner.catch_up().await.map_err(|_| MembershipError::NoQuorum)?;
        if self.inner.removed.borrow().contains(&id) {
            return Err(MembershipError::Removed { id, address: address.to_owned() });
        }
        let peer = Peer { id, address: address.to_owned(), directory: 0 };
        let hello = self
            .inner
            .send_hello(&peer)
            .await
            .ok_or_else(|| MembershipError::Silent { id, address: address.to_owned() })?;
        let (version, needed) = (hello.command_version, self.inner.versions.needed());
        if version < needed {
            return Err(MembershipError::OldProgram { id, address: address.to_owned(), version, needed });
        }
        let own = self.inner.manifests.borrow().incarnation;
        if hello.incarnation != Incarnation(0) && hello.incarnation != own {
            return Err(MembershipError::OtherGroup {
                id,
                address: address.to_owned(),
                other: hello.incarnation,
            });
        }
        let peer = Peer { directory: hello.directory, ..peer };
        let nodes = BTreeMap::from([(id, BasicNode { addr: peer.to_text() })]);
        self.inner.change_under((change, versions), ChangeMembers::AddNodes(nodes)).await
    }

    /// Changes a member's address. It must respond at the new address with the same directory id.
    pub async fn move_member(&self, id: u64, address: &str) -> Result<(), MembershipError> {
        let inner = &self.inner;
        inner.check_leads()?;
        // Block removals, because this change would add the member back.
        let change = inner.begin_change()?;
        let known = inner.member(id).ok_or_else(|| inner.no_member(id))?;
        if known.address == address {
            return Ok(());
        }
        let peer = Peer { id, address: address.to_owned(), directory: 0 };
        let hello = inner
            .send_hello(&peer)
            .await
            .ok_or_else(|| MembershipError::NotThere { id, address: address.to_owned() })?;
        if known.directory != 0 && known.directory != hello.directory {
            return Err(MembershipError::OtherDirectory { id, address: address.to_owned() });
        }
        let nodes =
            BTreeMap::from([(id, BasicNode { addr: Peer { directory: hello.directory, ..peer }.to_text() })]);
        // openraft appends nothing without a recent response from a quorum, which may need this member.
        let redirect = inner.contacts.redirect(id, address);
        let deadline = Instant::now() + inner.config.election_timeout_max();
        while !inner.has_quorum() && Instant::now() < deadline {
            tokio::time::sleep(QUORUM_POLL_INTERVAL).await;
        }
        inner.change_under((change, redirect), ChangeMembers::SetNodes(nodes)).await
    }

    /// Sets the voters to exactly these members. Promoted learners must have caught up. Other members remain
    /// learners until they are removed.
    pub async fn change_voters(&self, voters: &BTreeSet<u64>) -> Result<(), MembershipError> {
        let inner = &self.inner;
        inner.check_leads()?;
        if voters.is_empty() {
            return Err(MembershipError::NoVoters);
        }
        let metrics = inner.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let present: BTreeSet<u64> = membership.voter_ids().collect();
        for id in voters {
            if membership.get_node(id).is_none() {
                return Err(inner.no_member(*id));
            }
            if present.contains(id) {
                continue;
            }
            let matched = metrics
                .replication
                .as_ref()
                .and_then(|all| all.get(id).copied().flatten())
                .map(|log_id| log_id.index + 1);
            let lag = metrics.last_log_index.map_or(0, |last| last + 1).saturating_sub(matched.unwrap_or(0));
            if matched.is_none() || lag > LAG_ENTRIES_MAX {
                return Err(MembershipError::Behind { id: *id, lag });
            }
        }
        inner.change(ChangeMembers::ReplaceAllVoters(voters.clone())).await
    }

    /// Removes a learner permanently.
    pub async fn remove_member(&self, id: u64) -> Result<(), MembershipError> {
        let inner = &self.inner;
        inner.check_leads()?;
        if inner.member(id).is_none() {
            return Err(inner.no_member(id));
        }
        if inner
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .voter_ids()
            .any(|voter| voter == id)
        {
            return Err(MembershipError::HasVote { id });
        }
        if id == inner.config.node_id {
            return Err(MembershipError::Leads { id });
        }
        inner.change(ChangeMembers::RemoveNodes(BTreeSet::from([id]))).await
    }

    /// Triggers a snapshot without waiting for it. Its log index appears in the status.
    pub async fn take_snapshot(&self) {
        // An error means that Raft has stopped, which the supervisor reports.
        let _ = self.inner.raft.trigger().snapshot().await;
    }
}

impl Inner {
    /// Completes a joint-consensus change that another leader started, or that this one started before it was
    /// interrupted.
    pub(crate) fn finish_change(self: &Arc<Self>) {
        let is_halfway = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            let membership = &metrics.membership_config;
            // The joint configuration must be committed, because it could otherwise still be rolled back.
            membership.membership().get_joint_config().len() > 1
                && metrics.last_applied >= *membership.log_id()
        };
        if !is_halfway || self.check_leads().is_err() {
            return;
        }
        // If the lock is taken, the task that started the change finishes it.
        let Ok(gate) = self.begin_change() else { return };
        let inner = self.clone();
        drop(tokio::spawn(async move {
            let _gate = gate;
            // An empty change just leaves the joint configuration. A failure is retried soon.
            let finishing = inner.raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true);
            if inner.while_leading(finishing).await.is_some_and(|finished| finished.is_ok()) {
                tracing::info!("completed an interrupted membership change of the metadata group");
            }
        }));
    }

    fn check_leads(&self) -> Result<(), MembershipError> {
        match self.is_leader() {
            false => Err(MembershipError::NotLeader { leader: self.other_leader() }),
            true if self.contacts.is_silent() => Err(MembershipError::NoQuorum),
            true => Ok(()),
        }
    }

    /// Checks that an existing member that is added again matches its registered address and directory.
    async fn check_is_member(&self, known: &Peer, address: &str) -> Result<(), MembershipError> {
        let (id, address) = (known.id, address.to_owned());
        if known.address != address {
            return Err(MembershipError::Taken { id, address, known: known.address.clone() });
        }
        // An unreachable member may come back unchanged.
        match self.send_hello(known).await {
            Some(hello) if known.directory != 0 && hello.directory != known.directory => {
                Err(MembershipError::Emptied { id, address })
            }
            _ => Ok(()),
        }
    }

    /// Returns the error for an unknown or removed member.
    fn no_member(&self, id: u64) -> MembershipError {
        if self.removed.borrow().contains(&id) {
            MembershipError::Gone { id }
        } else {
            MembershipError::Unknown { id }
        }
    }

    fn member(&self, id: u64) -> Option<Peer> {
        self.raft
            .metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .get_node(&id)
            .map(|node| Peer::from_text(id, &node.addr))
    }

    /// Waits for a change while this member is leader in the current term, plus a grace period for openraft
    /// to report the outcome. A former leader that is partitioned would otherwise keep the change lock.
    async fn while_leading<F>(&self, change: F) -> Option<F::Output>
    where
        F: Future,
    {
        let mut metrics = self.raft.metrics();
        let term = metrics.borrow_watched().current_term;
        let has_ended = async {
            // An error means that Raft has stopped.
            let _ = metrics
                .wait_until(|metrics| metrics.state != ServerState::Leader || metrics.current_term != term)
                .await;
            tokio::time::sleep(self.config.election_timeout_max()).await;
        };
        tokio::select! {
            biased;
            outcome = change => Some(outcome),
            () = has_ended => None,
        }
    }

    /// Changes the membership, by joint consensus (Ongaro's thesis, section 4.3) unless all old and new
    /// quorums intersect. Demoted voters remain learners. The change runs to completion even if the caller
    /// stops waiting, because the joint configuration needs a quorum of both voter sets.
    async fn change(self: &Arc<Self>, change: ChangeMembers<u64, BasicNode>) -> Result<(), MembershipError> {
        self.change_under(self.begin_change()?, change).await
    }

    /// Takes the lock that allows one change at a time.
    fn begin_change(&self) -> Result<OwnedMutexGuard<()>, MembershipError> {
        self.change_gate.clone().try_lock_owned().map_err(|_| MembershipError::Busy)
    }

    /// Like [`Inner::change`], but the caller passes the change lock in `held`, which is released only when
    /// the change has ended.
    async fn change_under<H>(
        self: &Arc<Self>,
        held: H,
        change: ChangeMembers<u64, BasicNode>,
    ) -> Result<(), MembershipError>
    where
        H: Send + 'static,
    {
        let unknowable = |reason: String| MembershipError::Unknowable { reason };
        let inner = self.clone();
        let changing = tokio::spawn(async move {
            let _held = held;
            inner.while_leading(inner.raft.change_membership(change, true)).await
        });
        let changed = tokio::time::timeout(self.config.propose_timeout(), changing).await;
        let changed = changed
            .map_err(|_| unknowable(format!("no outcome within {} ms", self.config.propose_ms_max)))?;
        let changed = changed.map_err(|error| unknowable(error.to_string()))?;
        match changed.ok_or_else(|| unknowable("the member is no longer the leader".to_owned()))? {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error))) => Err(match error {
                ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
                    MembershipError::Busy
                }
                ChangeMembershipError::EmptyMembership(_) => MembershipError::NoVoters,
                ChangeMembershipError::LearnerNotFound(missing) => {
                    MembershipError::Unknown { id: missing.node_id }
                }
                other => unknowable(other.to_string()),
            }),
            // A retry is safe: at most the joint configuration of the same change was appended.
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(error)))
                if error.reason == ForwardReason::LeaseExpired =>
            {
                Err(MembershipError::NoQuorum)
            }
            // As with any proposal, the entry may already have been appended.
            Err(error) => Err(unknowable(error.error_text())),
        }
    }
}
