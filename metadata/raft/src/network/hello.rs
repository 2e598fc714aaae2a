//! The hello exchange, in which members identify themselves. It is used at bootstrap, before a join,
//! leadership transfer or vote, and after a long time without a leader.
//!
//! Not handled here: acting on a response.

use super::transport::{Peer, PeerHello, PeerRequest, PeerResponse};
use crate::membership::BootstrapPhase;
use crate::node::Inner;
use openraft::rt::WatchReceiver;
use std::time::Duration;

/// The timeout of one hello request.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_millis(500);

impl Inner {
    /// Returns this member's hello response for the member `requester` (0 if unspecified).
    pub(crate) async fn hello(&self, requester: u64) -> PeerHello {
        // An error means that Raft has stopped, which counts as uninitialized.
        let lives = self.raft.is_initialized().await.unwrap_or(false);
        let phase = if lives { BootstrapPhase::Lives } else { *self.admission.phase.lock() };
        let Inner { config, admission, .. } = self;
        PeerHello {
            node_id: config.node_id,
            directory: admission.directory,
            phase,
            command_version: config.command_version_max,
            session: admission.session,
            incarnation: self.manifests.borrow().incarnation,
            is_disk_slow: self.stalls.is_any(),
            is_requester_removed: self.removed.borrow().contains(&requester),
            rejection: self.group_rejection(),
            is_unfit: self.is_unfit_to_lead(),
        }
    }

    /// Sends a hello request to a member.
    pub(crate) async fn send_hello(&self, peer: &Peer) -> Option<PeerHello> {
        match tokio::time::timeout(
            HELLO_TIMEOUT,
            self.transport.call(peer, PeerRequest::Hello { from: self.config.node_id }),
        )
        .await
        {
            Ok(Ok(PeerResponse::Hello(hello))) => self.admission.is_expected(peer, &hello).then_some(hello),
            _ => None,
        }
    }

    /// Sends a hello request to all other members. The response is `None` for unreachable ones.
    pub(crate) async fn hello_members(&self) -> Vec<(Peer, Option<PeerHello>)> {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let others = membership.membership().nodes().filter(|(id, _)| **id != self.config.node_id);
        let requests = others.map(|(id, node)| {
            let peer = Peer::from_text(*id, &node.addr);
            async move {
                let hello = self.send_hello(&peer).await;
                // A process with the right id but another directory is not the member.
                let hello = hello.filter(|hello| {
                    peer.directory == 0 || hello.directory == 0 || hello.directory == peer.directory
                });
                (peer, hello)
            }
        });
        futures::future::join_all(requests).await
    }
}
