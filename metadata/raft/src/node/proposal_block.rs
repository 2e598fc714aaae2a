//! Permanent rejection of proposals. Once a member starts rejecting them, it does so until its process exits.
//!
//! There are two causes. First, a restored or recovered incarnation has superseded the group. That applies to every member, so followers poll the
//! leader for it; all members then report the same status, and the next leader already knows. Second, only this member was configured with
//! another group's object store. It then transfers leadership and stops campaigning.
//!
//! Not handled here: the object store checks by which the leader detects this (`siltstone-metadata-publish`).

use super::ticker::Ticker;
use super::{Inner, MetadataNode};
use crate::network::Peer;
use siltstone_core::Incarnation;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// How often a follower polls the leader. This matches the leader's own check interval.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// The reason why a member permanently rejects proposals.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ProposalBlock {
    pub(crate) reason: String,
    /// The group was superseded, so this applies to every member.
    pub(crate) is_of_group: bool,
}

/// Polls the leader until the member has a reason to reject proposals, is dropped, or the task is aborted.
pub(crate) fn spawn(inner: &Arc<Inner>) -> JoinHandle<()> {
    let mut ticker = Ticker::every(ASK_EVERY, inner);
    tokio::spawn(async move {
        while let Some(inner) = ticker.next().await {
            if let Some(reason) = inner.ask_leader_for_refusal().await {
                inner.refuse(ProposalBlock { reason, is_of_group: true });
            }
            if inner.refusal.get().is_some() {
                return;
            }
        }
    })
}

impl Inner {
    async fn ask_leader_for_refusal(&self) -> Option<String> {
        let leader = self.other_leader()?;
        let membership = self.raft.metrics().borrow().membership_config.clone();
        let peer = Peer::from_text(leader, &membership.membership().get_node(&leader)?.addr);
        let own = self.manifests.borrow().incarnation;
        // Members of another incarnation may have the same ids and addresses.
        let hello = self.send_hello(&peer).await.filter(|hello| own != Incarnation(0) && hello.incarnation == own)?;
        hello.refusal
    }

    /// Returns whether only this member rejects proposals, so that the group could continue under another leader.
    pub(crate) fn is_unfit_to_lead(&self) -> bool {
        self.refusal.get().is_some_and(|refusal| !refusal.is_of_group)
    }

    fn refuse(&self, refusal: ProposalBlock) {
        let reason = refusal.reason.clone();
        if self.refusal.set(refusal).is_ok() {
            tracing::error!(reason, "this metadata member no longer accepts proposals");
        }
    }

    /// Returns the group-wide reason, which is reported to other members.
    pub(crate) fn refusal_of_group(&self) -> Option<String> {
        self.refusal.get().filter(|refusal| refusal.is_of_group).map(|refusal| refusal.reason.clone())
    }
}

impl MetadataNode {
    /// Permanently rejects proposals with this reason, because this member's group does not own its object store. The log is left unchanged.
    pub fn reject_proposals(&self, reason: &str) {
        self.inner.refuse(ProposalBlock { reason: reason.to_owned(), is_of_group: false });
    }

    /// Like [`MetadataNode::reject_proposals`], for a group superseded by a later incarnation. Followers learn the reason from this member.
    pub fn supersede(&self, reason: &str) {
        self.inner.refuse(ProposalBlock { reason: reason.to_owned(), is_of_group: true });
    }

    /// Returns the reason why this member permanently rejects proposals, if any.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        self.inner.refusal.get().map(|refusal| refusal.reason.clone())
    }
}
