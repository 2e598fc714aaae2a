//! Determines whether a member is ready to serve, and the reason if it is not.
//!
//! Not handled here: the callers (probes, `status`), and metrics.

use super::Inner;
use openraft::rt::WatchReceiver;
use siltstone_core::Incarnation;
use siltstone_metadata_client::ClientError;
use std::sync::atomic::Ordering;

pub(crate) enum Readiness {
    Ready,
    NotYet { reason: String },
    Failed { reason: String },
}

impl Inner {
    /// Returns the reason why the member is not ready, if any.
    pub(crate) async fn not_ready(&self) -> Option<String> {
        match self.readiness().await {
            Readiness::Ready => None,
            Readiness::NotYet { reason } | Readiness::Failed { reason } => Some(reason),
        }
    }

    pub(crate) async fn readiness(&self) -> Readiness {
        let not_yet = |reason: &str| Readiness::NotYet { reason: reason.to_owned() };
        if let Some(reason) = self.end() {
            return Readiness::Failed { reason };
        }
        if let Some(rejection) = self.rejection.get() {
            return not_yet(&rejection.reason);
        }
        if self.raft.metrics().borrow_watched().current_leader.is_none() {
            return not_yet("the group has no leader");
        }
        if self.manifests.borrow().incarnation == Incarnation(0) {
            return not_yet("the group is not initialized");
        }
        if !self.is_leader() {
            return if self.is_in_touch() { Readiness::Ready } else { not_yet("no contact with a leader") };
        }
        if self.is_transferring_lead.load(Ordering::Acquire) {
            return not_yet("this member is transferring leadership");
        }
        // Use a short timeout, so that a status request reports a lost quorum quickly.
        match self.read_index_within(self.config.election_timeout_max()).await {
            Ok(index) if self.manifests.borrow().version >= index => Readiness::Ready,
            Ok(_) => not_yet("the log is being applied"),
            Err(ClientError::Unavailable { reason }) => Readiness::NotYet { reason },
            Err(error) => Readiness::NotYet { reason: error.to_string() },
        }
    }
}
