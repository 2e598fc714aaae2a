//! Messages between members, and the transport trait.
//!
//! Not handled here: when messages are sent (`raft_network`, `hello`, `election`), request handling
//! (`handler`), and the wire form (`wire`).

use crate::membership::BootstrapPhase;
use crate::types::{LogId, RaftTypes, SnapshotBytes, SnapshotMeta, Vote};
use async_trait::async_trait;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, VoteRequest, VoteResponse};
use siltstone_core::Incarnation;

/// A transport to the other members.
///
/// An implementation must deliver each request unchanged and at most once, and match each response to its own
/// request. It may lose, delay and reorder both. A dropped call may still be delivered. It applies no timeout
/// of its own; callers drop calls instead.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Sends a request to a member and waits for the response.
    ///
    /// # Errors
    /// After a [`TransportError`], it is unknown whether the request was delivered.
    async fn call(&self, to: &Peer, request: PeerRequest) -> Result<PeerResponse, TransportError>;
}

/// The identity and address of a member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Peer {
    /// Its member id.
    pub id: u64,
    /// Its address in the membership.
    pub address: String,
    /// Its directory id in the membership, or 0 if none is recorded.
    pub directory: u64,
}

impl Peer {
    /// Parses a membership entry: the address, optionally followed by `#` and the directory id in
    /// hexadecimal.
    #[must_use]
    pub fn from_text(id: u64, text: &str) -> Self {
        let parts = text
            .rsplit_once('#')
            .and_then(|(address, directory)| Some((address, u64::from_str_radix(directory, 16).ok()?)));
        let (address, directory) = parts.unwrap_or((text, 0));
        Self { id, address: address.to_owned(), directory }
    }

    /// Formats the membership entry.
    #[must_use]
    pub fn to_text(&self) -> String {
        if self.directory == 0 {
            self.address.clone()
        } else {
            format!("{}#{:016x}", self.address, self.directory)
        }
    }
}

/// A member's description of itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerHello {
    /// Its member id.
    pub node_id: u64,
    /// Its directory id.
    pub directory: u64,
    /// Its bootstrap phase.
    pub phase: BootstrapPhase,
    /// The newest command version that it supports.
    pub command_version: u16,
    /// A random id drawn at each process start. Older versions send 0.
    pub session: u64,
    /// Its group's incarnation. 0 if it is not known yet, or from older versions.
    pub incarnation: Incarnation,
    /// Its disk stalled recently, which makes it a poor leader.
    pub is_disk_slow: bool,
    /// It knows that the requesting member was removed from this group.
    pub is_requester_removed: bool,
    /// The reason why it rejects proposals, if its group was superseded.
    pub rejection: Option<String>,
    /// It would reject proposals as leader, because its object store belongs to another group.
    pub is_unfit: bool,
}

/// A request from one member to another.
#[derive(Clone, Debug)]
pub enum PeerRequest {
    /// Log entries or a heartbeat from the leader.
    Append(AppendEntriesRequest<RaftTypes>),
    /// A vote request from a candidate.
    Vote(VoteRequest<RaftTypes>),
    /// A pre-vote request. It changes no state.
    PreVote(PreVote),
    /// Asks the successor in a leadership transfer to start an election (`TimeoutNow` in Raft).
    Campaign,
    /// A snapshot, for a member that is too far behind to catch up from the log.
    Snapshot(SnapshotRequest),
    /// Requests the member's identity. Sent at bootstrap, before a join or leadership transfer, and after a
    /// long time without a leader.
    Hello {
        /// The sender's member id. Older versions send 0.
        from: u64,
    },
}

/// A pre-vote request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PreVote {
    /// The candidate's last log id.
    pub last_log_id: Option<LogId>,
    /// The candidate's identity.
    pub candidate: Candidate,
}

/// A candidate's identity. Voters call its address to check that it is the legitimate member and not a copy
/// of its directory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Candidate {
    /// Its member id.
    pub id: u64,
    /// Its address, according to its own log.
    pub address: String,
    /// Its directory id.
    pub directory: u64,
    /// Its session id. Older versions send 0 and are not verified.
    pub session: u64,
}

/// A request to install a snapshot.
#[derive(Clone, Debug)]
pub struct SnapshotRequest {
    /// The leader's vote.
    pub vote: Vote,
    /// The snapshot's Raft metadata.
    pub meta: SnapshotMeta,
    /// The snapshot's payload.
    pub machine: SnapshotBytes,
}

/// Responses, in the same order as the requests.
#[derive(PartialEq, Eq, Debug)]
pub enum PeerResponse {
    /// The response to an append.
    Append(AppendResponse),
    /// The response to a vote request.
    Vote(VoteResponse<RaftTypes>),
    /// The response to a pre-vote request.
    PreVote {
        /// The member would grant its vote.
        is_granted: bool,
        /// Another process is running at the candidate's address on a copy of its directory.
        is_copy: bool,
    },
    /// The member will start an election.
    Campaign,
    /// The response to a snapshot. It is durable and installed unless the returned vote differs.
    Snapshot(SnapshotResponse<RaftTypes>),
    /// The member's identity.
    Hello(PeerHello),
}

/// A follower's response to an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendResponse {
    /// All entries are durable.
    Success,
    /// The entries up to this one are durable.
    PartialSuccess(Option<LogId>),
    /// The follower has seen a higher vote.
    HigherVote(Vote),
    /// The follower's log does not match the previous log id.
    Conflict,
}

/// An error calling a member.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TransportError {
    /// The member is down or unreachable.
    #[error("failed to reach metadata member {to} at {address}: {reason}")]
    Unreachable {
        /// Its member id.
        to: u64,
        /// The address that was tried.
        address: String,
        /// The cause, as far as it is known.
        reason: String,
    },
    /// The member was reached but rejected the request.
    #[error("metadata member {to} rejected the request: {reason}")]
    Rejected {
        /// Its member id.
        to: u64,
        /// The reason it gave.
        reason: String,
    },
}

/// The transport of a single-member group.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPeers;

#[async_trait]
impl Transport for NoPeers {
    async fn call(&self, to: &Peer, _: PeerRequest) -> Result<PeerResponse, TransportError> {
        let (to, address) = (to.id, to.address.clone());
        Err(TransportError::Unreachable {
            to,
            address,
            reason: "this process runs a single-member group".to_owned(),
        })
    }
}
