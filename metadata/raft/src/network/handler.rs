//! Handles requests from other members.

use super::transport::{AppendResponse, PeerRequest, PeerResponse, PreVote, SnapshotRequest};
use crate::error_text::ErrorText;
use crate::membership::CandidateIdentity;
use crate::node::Inner;
use crate::types::{RaftTypes, Snapshot};
use openraft::ServerState;
use openraft::raft::{AppendEntriesRequest, AppendError};
use openraft::rt::WatchReceiver;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

/// An error handling a peer's request.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PeerError {
    /// The member has stopped or is stopping.
    #[error("the metadata member has stopped: {reason}")]
    Ended {
        /// The cause, as far as it is known.
        reason: String,
    },
    /// The member's directory is not the one registered in the membership.
    #[error(
        "metadata member {node_id} is registered with another directory, which was emptied or replaced; \
         remove the member, and add one with a new id and an empty directory"
    )]
    OtherDirectory {
        /// The member id.
        node_id: u64,
    },
}

impl Inner {
    /// Handles a request meant for this directory id (0 if unspecified).
    pub(crate) async fn handle(&self, meant: u64, request: PeerRequest) -> Result<PeerResponse, PeerError> {
        if !matches!(request, PeerRequest::Hello { .. }) {
            self.check_directory(meant)?;
        }
        self.check_versions(&request)?;
        match request {
            PeerRequest::Hello { from } => Ok(PeerResponse::Hello(self.hello(from).await)),
            PeerRequest::Append(request) => self.append_entries(request).await.map(PeerResponse::Append),
            PeerRequest::Vote(mut request) => {
                let _gate = self.contacts.vote_gate().await;
                // A leader that a quorum follows denies votes, unless it has authorized the election.
                if self.is_handing_over.load(Ordering::Acquire) && self.is_leader() {
                    request.leadership_transfer_from = self.log_store.vote().map_err(ended)?;
                }
                let response = self.raft.vote(request).await.map_err(ended)?;
                if response.vote_granted {
                    self.contacts.heard_leader();
                }
                Ok(PeerResponse::Vote(response))
            }
            PeerRequest::PreVote(request) => {
                let (standing, would_vote) =
                    (self.identify_candidate(&request.candidate).await, self.would_vote(&request)?);
                Ok(PeerResponse::PreVote {
                    is_granted: would_vote && standing == CandidateIdentity::Member,
                    is_copy: standing == CandidateIdentity::Copy,
                })
            }
            PeerRequest::Campaign => {
                self.is_campaign_requested.store(true, Ordering::Release);
                Ok(PeerResponse::Campaign)
            }
            PeerRequest::Snapshot(SnapshotRequest { vote, meta, machine }) => {
                let response = self
                    .raft
                    .install_full_snapshot(vote, Snapshot { meta, snapshot: machine })
                    .await
                    .map_err(ended)?;
                if response.vote == vote {
                    self.contacts.heard_leader();
                }
                Ok(PeerResponse::Snapshot(response))
            }
        }
    }

    /// Rejects a request meant for another directory with this member id.
    pub(crate) fn check_directory(&self, meant: u64) -> Result<(), PeerError> {
        if self.admission.takes_part(meant) {
            return Ok(());
        }
        let node_id = self.config.node_id;
        let (meant, directory) = (format!("{meant:016x}"), format!("{:016x}", self.admission.directory));
        if let Some(lasts) = self.admission.rejections.lock().note((), &meant, Instant::now().into_std()) {
            let help = "this directory was emptied or replaced: remove the member, and start one with a new \
                        id and an empty directory";
            tracing::error!(
                node_id,
                meant,
                directory,
                lasts_s = lasts.as_secs(),
                help,
                "the group expects another directory"
            );
        }
        Err(PeerError::OtherDirectory { node_id })
    }

    async fn append_entries(
        &self,
        request: AppendEntriesRequest<RaftTypes>,
    ) -> Result<AppendResponse, PeerError> {
        let (vote, leader_commit) = (request.vote, request.leader_commit);
        let log_ids: Vec<_> = request.entries.iter().map(|entry| entry.log_id).collect();
        // The first request from a new leader makes this member persist a vote for it.
        let is_new = self.log_store.vote().map_err(ended)? != Some(vote);
        if !is_new {
            // The leader may cancel the request before a slow sync ends.
            self.contacts.heard_leader();
        }
        let _gate = if is_new { Some(self.contacts.vote_gate().await) } else { None };
        let whole = self.raft.append_entries(request);
        // While entries keep arriving and a sync outlasts the leader's timeout, each retry has more entries
        // and none completes. So the durable prefix is acknowledged in time, through a heartbeat after it.
        let part = async {
            tokio::time::sleep(self.config.part_timeout()).await;
            let durable = self.raft.watch_log_progress().get()?.last_log_id;
            let prev_log_id = durable.filter(|durable| log_ids.contains(durable))?.into();
            let heartbeat = AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit };
            self.raft.append_entries(heartbeat).await.ok()?.ok()
        };
        let response = tokio::select! {
            biased;
            result = whole => match result.map_err(ended)? {
                Ok(_) => AppendResponse::Success,
                Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
                Err(AppendError::HigherVote(higher)) => return Ok(AppendResponse::HigherVote(higher)),
            },
            Some(part) = part => AppendResponse::PartialSuccess(part),
        };
        self.contacts.heard_leader();
        Ok(response)
    }

    /// Returns whether this member would vote for the candidate, without changing any state.
    fn would_vote(&self, request: &PreVote) -> Result<bool, PeerError> {
        let leads =
            self.raft.metrics().borrow_watched().state == ServerState::Leader && !self.contacts.is_silent();
        let has_leader = self.contacts.leader_silence() < self.config.election_timeout_min()
            || (leads && self.has_quorum());
        let own = self.log_store.last_log_id().map_err(ended)?;
        // A vote only counts once it is durable, so a member with a stalled disk cannot vote. Granting the
        // pre-vote anyway would let a candidate that cannot win compete with one that can.
        let can_vote = !self.is_stalled.load(Ordering::Acquire);
        Ok(can_vote && !has_leader && request.last_log_id >= own)
    }
}

fn ended<E>(error: E) -> PeerError
where
    E: ErrorText,
{
    PeerError::Ended { reason: error.error_text() }
}
