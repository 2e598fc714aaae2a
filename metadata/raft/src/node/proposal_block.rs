//! Permanent rejection of proposals. Once a member starts rejecting them, it does so until its process exits.
//!
//! There are two causes. First, a restored or recovered incarnation has superseded the group. That applies to
//! every member, so followers poll the leader for it; all members then report the same status, and the next
//! leader already knows. Second, only this member was configured with another group's object store. It then
//! transfers leadership and stops campaigning.
//!
//! Not handled here: the object store checks by which the leader detects this (`siltstone-metadata-publish`).

use super::ticker::Ticker;
use super::{Inner, MetadataNode};
use crate::network::Peer;
use openraft::rt::WatchReceiver;
use siltstone_core::Incarnation;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// How often a follower polls the leader. This matches the leader's own check interval.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The reason why a member permanently rejects proposals.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ProposalBlock {
    pub(crate) reason: String,
    /// The group was superseded, so this applies to every member.
    pub(crate) is_of_group: bool,
}

/// Polls the leader until the member has a reason to reject proposals, is dropped, or the task is aborted.
pub(crate) fn spawn(inner: &Arc<Inner>) -> JoinHandle<()> {
    let mut ticker = Ticker::every(POLL_INTERVAL, inner);
    tokio::spawn(async move {
        while let Some(inner) = ticker.next().await {
            if let Some(reason) = inner.fetch_leader_rejection().await {
                inner.reject(ProposalBlock { reason, is_of_group: true });
            }
            if inner.rejection.get().is_some() {
                return;
            }
        }
    })
}

impl Inner {
    async fn fetch_leader_rejection(&self) -> Option<String> {
        let leader = self.other_leader()?;
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let peer = Peer::from_text(leader, &membership.membership().get_node(&leader)?.addr);
        let own = self.manifests.borrow().incarnation;
        // Members of another incarnation may have the same ids and addresses.
        let hello =
            self.send_hello(&peer).await.filter(|hello| own != Incarnation(0) && hello.incarnation == own)?;
        hello.rejection
    }

    /// Returns whether only this member rejects proposals, so that the group could continue under another
    /// leader.
    pub(crate) fn is_unfit_to_lead(&self) -> bool {
        self.rejection.get().is_some_and(|rejection| !rejection.is_of_group)
    }

    fn reject(&self, rejection: ProposalBlock) {
        let reason = rejection.reason.clone();
        if self.rejection.set(rejection).is_ok() {
            tracing::error!(reason, "this metadata member no longer accepts proposals");
        }
    }

    /// Returns the group-wide reason, which is reported to other members.
    pub(crate) fn group_rejection(&self) -> Option<String> {
        self.rejection
            .get()
            .filter(|rejection| rejection.is_of_group)
            .map(|rejection| rejection.reason.clone())
    }
}

impl MetadataNode {
    /// Permanently rejects proposals with this reason, because this member's group does not own its object
    /// store. The log is left unchanged.
    pub fn reject_proposals(&self, reason: &str) {
        self.inner.reject(ProposalBlock { reason: reason.to_owned(), is_of_group: false });
    }

    /// Like [`MetadataNode::reject_proposals`], for a group superseded by a later incarnation. Followers
    /// learn the reason from this member.
    pub fn supersede(&self, reason: &str) {
        self.inner.reject(ProposalBlock { reason: reason.to_owned(), is_of_group: true });
    }

    /// Returns the reason why this member permanently rejects proposals, if any.
    #[must_use]
    pub fn rejection(&self) -> Option<String> {
        self.inner.rejection.get().map(|rejection| rejection.reason.clone())
    }
}
