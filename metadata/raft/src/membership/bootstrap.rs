//! Bootstraps a multi-member group. The group starts only after all members have seen each other with their
//! directory ids persisted.
//!
//! ```text
//! fresh ── all others are fresh or ready ──► id on disk ──► ready
//!   └── another member is already live ──► this directory was emptied: the process exits
//! ready ── all others are ready or live ──► first log entry ──► live
//! ```
//! Not handled here: a single-member group, which initializes at startup (`node::start`), and joining an
//! existing group (`change`).

use super::admission::BootstrapPhase;
use crate::error::FatalError;
use crate::error_text::ErrorText;
use crate::network::{Peer, PeerHello};
use crate::node::Inner;
use openraft::BasicNode;
use openraft::errors::{InitializeError, RaftError};
use std::collections::BTreeMap;
use std::time::Duration;

/// How often the members of a new group poll each other.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Inner {
    /// Bootstraps a new group with the other members; see the module diagram. Returns when this member's log
    /// has entries.
    pub(crate) async fn bootstrap(&self) {
        loop {
            let own = self.hello(0).await;
            let (own_id, phase) = (own.node_id, own.phase);
            if phase == BootstrapPhase::Lives {
                return;
            }
            let mut members = BTreeMap::from([(own_id, own)]);
            for (id, address) in self.config.members.iter().filter(|(id, _)| **id != own_id) {
                let peer = Peer { id: *id, address: address.clone(), directory: 0 };
                members.extend(self.send_hello(&peer).await.map(|hello| (*id, hello)));
            }
            if phase == BootstrapPhase::Fresh
                && members.values().any(|hello| hello.phase == BootstrapPhase::Lives)
            {
                self.fatal.report(&FatalError::Emptied { node_id: own_id });
                return;
            }
            if members.len() == self.config.members.len() {
                self.admission.founders.lock().clone_from(&members);
                let ended = if phase == BootstrapPhase::Fresh {
                    self.become_ready().await
                } else {
                    self.initialize(&members).await
                };
                if ended {
                    return;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn become_ready(&self) -> bool {
        let admission = self.admission.clone();
        let kept = self.blocking.run(move || admission.keep_id()).await.and_then(|kept| kept);
        if let Err(error) = &kept {
            self.fatal.report(&FatalError::Directory { reason: error.to_string() });
        }
        kept.is_err()
    }

    /// Writes the first log entry, which lists the same members everywhere, if all members have persisted
    /// their directory ids.
    async fn initialize(&self, members: &BTreeMap<u64, PeerHello>) -> bool {
        if members.values().any(|hello| hello.phase == BootstrapPhase::Fresh) {
            return false;
        }
        let nodes = members.iter().map(|(id, hello)| {
            let peer = Peer { id: *id, address: self.config.members[id].clone(), directory: hello.directory };
            (*id, BasicNode { addr: peer.to_text() })
        });
        match self.raft.initialize(nodes.collect::<BTreeMap<_, _>>()).await {
            // Another member may have contacted this one in the meantime.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(error) => {
                tracing::warn!(error = error.error_text(), "failed to bootstrap a new metadata group")
            }
        }
        false
    }
}
