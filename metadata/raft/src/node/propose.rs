//! Proposes commands, and implements [`MetadataClient`] for the member.
//!
//! Not handled here: finding the leader. A follower rejects the command, and the remote client tries the next
//! member.

use super::{Inner, MetadataNode};
use crate::error_text::ErrorText;
use crate::metrics::Outcome;
use crate::storage::ENTRY_OVERHEAD_BYTES;
use crate::types::{Applied, Proposal};
use async_trait::async_trait;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use siltstone_core::{CommitIndex, CommitToken, Epoch, Incarnation};
use siltstone_format::{
    command::{Command, CommandBody, Reply},
    manifest::Manifest,
};
use siltstone_metadata_client::{ClientError, LeaseRenewal, MetadataClient};
use std::sync::atomic::Ordering;
use tokio::sync::watch;

impl Inner {
    pub(crate) async fn propose(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        let in_flight = self.metrics.begin_proposal();
        let ended = self.propose_uncounted(body).await;
        let outcome = match &ended {
            Ok(_) => Outcome::Applied,
            Err(ClientError::UnknownOutcome { .. }) => Outcome::Unknown,
            Err(_) => Outcome::Unavailable,
        };
        in_flight.end(&outcome);
        ended
    }

    async fn propose_uncounted(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        self.admit_version(&body).await?;
        self.write(body).await
    }

    /// Checks that this member accepts commands. A command rejected here has no effect and never will.
    pub(crate) fn check_accepts_proposals(&self) -> Result<(), ClientError> {
        let unavailable = |reason: String| ClientError::Unavailable { reason };
        if let Some(reason) = self.end() {
            return Err(ClientError::Ended { reason });
        }
        if let Some(rejection) = self.rejection.get() {
            return Err(unavailable(rejection.reason.clone()));
        }
        if self.is_stalled.load(Ordering::Acquire) {
            return Err(unavailable("the leader's disk is stalled".to_owned()));
        }
        if self.is_transferring_lead.load(Ordering::Acquire) {
            return Err(unavailable("this member is transferring leadership".to_owned()));
        }
        // "Not the leader" is only a definite failure before the command is handed to Raft. Afterwards, the
        // command may already have been appended, and another member may still commit it.
        if !self.is_leader() {
            return Err(unavailable(self.other_leader().map_or_else(
                || "the group has no leader".to_owned(),
                |id| format!("member {id} is the leader"),
            )));
        }
        if self.contacts.is_silent() {
            return Err(unavailable("the leader cannot reach a quorum".to_owned()));
        }
        Ok(())
    }

    /// Submits a command to Raft without checking its version.
    pub(crate) async fn write(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        let unavailable = |reason: String| ClientError::Unavailable { reason };
        let unknown = |reason: String| ClientError::UnknownOutcome { reason };
        self.check_accepts_proposals()?;
        let name = body.name();
        let proposal = Proposal::new(Command { proposed_at_ms: self.clock.now_ms(), body })
            .map_err(|error| unavailable(error.to_string()))?;
        if proposal.encoded().len() + ENTRY_OVERHEAD_BYTES > self.config.command_bytes_max() {
            let (bytes, bytes_max) = (proposal.encoded().len(), self.config.command_bytes_max());
            return Err(ClientError::TooLong {
                reason: format!("{name} is {bytes} bytes, but the limit for a log entry is {bytes_max}"),
            });
        }
        match tokio::time::timeout(self.config.propose_timeout(), self.raft.client_write(proposal)).await {
            Ok(Ok(written)) => {
                let Applied(reply) = written.data;
                let reply = reply.ok_or_else(|| unknown(format!("Raft returned no reply to {name}")))?;
                let incarnation = self.manifests.borrow().incarnation;
                Ok((CommitToken { incarnation, index: CommitIndex(written.log_id.index) }, reply))
            }
            // openraft returns this only before it appends the entry.
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(error))))
                if error.reason == ForwardReason::LeaseExpired =>
            {
                Err(unavailable(error.error_text()))
            }
            Ok(Err(error)) => Err(unknown(format!("{name}: {}", error.error_text()))),
            Err(_) => Err(unknown(format!("{name}: no outcome within {} ms", self.config.propose_ms_max))),
        }
    }
}

#[async_trait]
impl MetadataClient for MetadataNode {
    async fn propose(&self, body: CommandBody) -> Result<(CommitToken, Reply), ClientError> {
        self.inner.propose(body).await
    }

    fn manifest(&self) -> Manifest {
        self.inner.manifests.borrow().clone()
    }

    fn watch(&self) -> watch::Receiver<Manifest> {
        self.inner.manifests.clone()
    }

    async fn read_index(&self) -> Result<CommitIndex, ClientError> {
        self.inner.read_index_within(self.inner.config.propose_timeout()).await
    }

    async fn renew(&self, epochs: &[Epoch]) -> Result<LeaseRenewal, ClientError> {
        self.inner.renew(epochs)
    }

    fn incarnation(&self) -> Incarnation {
        self.inner.manifests.borrow().incarnation
    }
}
