//! Leadership transfer: the leader asks another member to campaign immediately, so that the group does not
//! wait for an election timeout.
//!
//! A leader does this before shutting down, when its disk stalls repeatedly, and when it rejects proposals.
//! It accepts no proposals during the transfer, so that its successor can catch up.

use crate::network::{Peer, PeerHello, PeerRequest};
use crate::node::Inner;
use openraft::ServerState;
use openraft::rt::WatchReceiver;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the leader checks whether its successor has caught up, or has become leader.
const POLL: Duration = Duration::from_millis(5);

/// How often the request to campaign is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Resumes normal operation if a transfer is cancelled. Otherwise the member would remain leader but accept
/// no proposals.
struct TransferGuard<'a> {
    inner: &'a Inner,
    is_done: bool,
}

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        if !self.is_done {
            self.inner.resume_after_transfer();
        }
    }
}

impl Inner {
    pub(crate) async fn transfer_leadership(&self) -> bool {
        let _gate = self.transfer_gate.lock().await;
        // If the caller cancels this future, the member resumes its previous role.
        let mut guard = TransferGuard { inner: self, is_done: false };
        let has_left = self.try_transfer(|_| true).await;
        guard.is_done = true;
        has_left
    }

    /// Transfers leadership to a member without recent disk stalls. If there is none, this member remains
    /// leader: a slow leader is better than constant leader changes.
    pub(crate) async fn transfer_lead_for_disk(&self) {
        self.transfer_lead_to(|hello| !hello.is_disk_slow && !hello.is_unfit, "its disk stalls repeatedly")
            .await;
    }

    /// Transfers leadership to a member that accepts proposals. If there is none, this member remains leader
    /// and still serves reads.
    pub(crate) async fn transfer_lead_as_unfit(&self) {
        self.transfer_lead_to(|hello| !hello.is_unfit, "it rejects proposals").await;
    }

    async fn transfer_lead_to<F>(&self, is_better: F, why: &'static str)
    where
        F: Fn(&PeerHello) -> bool,
    {
        // If the lock is taken, a transfer is already in progress.
        let Ok(_gate) = self.transfer_gate.try_lock() else { return };
        if self.is_transferring_lead.load(Ordering::Acquire) {
            return;
        }
        let _stays = TransferGuard { inner: self, is_done: false };
        let voters: BTreeSet<u64> =
            self.raft.metrics().borrow_watched().membership_config.voter_ids().collect();
        let hellos = self.hello_members().await.into_iter();
        let fit: BTreeSet<u64> = hellos
            .filter(|(peer, hello)| voters.contains(&peer.id) && hello.as_ref().is_some_and(&is_better))
            .map(|(peer, _)| peer.id)
            .collect();
        if fit.is_empty() {
            tracing::warn!(why, "this member should not be the leader, but no better candidate is known");
            return;
        }
        let has_left = self.try_transfer(|id| fit.contains(&id)).await;
        tracing::warn!(why, has_left, "this member should not be the leader; transferring leadership");
    }

    /// Resumes accepting proposals and campaigning.
    pub(crate) fn resume_after_transfer(&self) {
        self.is_handing_over.store(false, Ordering::Release);
        self.is_transferring_lead.store(false, Ordering::Release);
    }

    async fn try_transfer<F>(&self, is_fit: F) -> bool
    where
        F: Fn(u64) -> bool,
    {
        // Stop accepting proposals, so that the successor can catch up.
        self.is_transferring_lead.store(true, Ordering::Release);
        let election_timeout = self.config.election_timeout_max();
        let Some(successor) = self.wait_for_successor(Instant::now() + election_timeout, is_fit).await else {
            return self.another_leads();
        };
        // Go silent only now, because the successor first needed the missing entries.
        self.is_handing_over.store(true, Ordering::Release);
        self.contacts.set_silent(true);
        let deadline = Instant::now() + election_timeout;
        // Repeat the request: it may be lost, and members deny votes for a while after hearing from any
        // leader, including this one.
        while Instant::now() < deadline && !self.another_leads() {
            let next = (Instant::now() + RETRY_INTERVAL).min(deadline);
            // If the successor is unreachable, the others will time out.
            let _ =
                tokio::time::timeout_at(next, self.transport.call(&successor, PeerRequest::Campaign)).await;
            while Instant::now() < next && !self.another_leads() {
                sleep(POLL).await;
            }
        }
        self.another_leads()
    }

    fn another_leads(&self) -> bool {
        self.raft
            .metrics()
            .borrow_watched()
            .current_leader
            .is_some_and(|leader| leader != self.config.node_id)
    }

    /// Waits for an eligible voter to have the whole log. At the deadline, returns the most up-to-date
    /// eligible voter, unless an ineligible one has a longer log and so would not vote for it.
    async fn wait_for_successor<F>(&self, deadline: Instant, is_fit: F) -> Option<Peer>
    where
        F: Fn(u64) -> bool,
    {
        loop {
            let metrics = self.raft.metrics().borrow_watched().clone();
            if metrics.state != ServerState::Leader {
                return None;
            }
            let membership = metrics.membership_config.membership();
            let voters = membership.voter_ids().filter(|id| *id != self.config.node_id);
            let replication = metrics.replication.as_ref()?;
            let matched: Vec<_> = voters.map(|id| (replication.get(&id).copied().flatten(), id)).collect();
            let most = matched.iter().map(|(matched, _)| *matched).max()?;
            let (matched, id) = matched.into_iter().filter(|(_, id)| is_fit(*id)).max()?;
            let has_all = matched.map(|log_id| log_id.index) >= metrics.last_log_index;
            let is_late = Instant::now() >= deadline;
            if has_all || (is_late && matched >= most) {
                return membership.get_node(&id).map(|node| Peer::from_text(id, &node.addr));
            }
            if is_late {
                return None;
            }
            sleep(POLL).await;
        }
    }
}
