//! Peer messages as plain values and encoded bytes, for use by a network transport.
//!
//! Entries and snapshot metadata are sent in their on-disk encoding, which has checksums. Not handled here:
//! the protocol that carries them.

use super::transport::{
    AppendResponse, Candidate, PeerHello, PeerRequest, PeerResponse, PreVote, SnapshotRequest,
};
use crate::storage::{decode_entry, decode_snapshot_file, encode_entry, encode_snapshot_file};
use crate::types::{LogId, SnapshotBytes, Vote};
use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::vote::leader_id_adv::LeaderId;
use siltstone_format::envelope::EnvelopeError;

/// A log id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WireLogId {
    /// The leader's term.
    pub term: u64,
    /// The leader's id.
    pub leader: u64,
    /// The log index.
    pub index: u64,
}

/// A vote for a leader, or for a candidate if it is not committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WireVote {
    /// The term.
    pub term: u64,
    /// The member that is voted for.
    pub node: u64,
    /// A quorum has granted it.
    pub committed: bool,
}

/// A [`PeerRequest`] on the wire.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WireRequest {
    /// Log entries from the leader.
    Append {
        /// The leader's vote.
        vote: WireVote,
        /// The log id before the first entry.
        previous: Option<WireLogId>,
        /// The leader's commit index, as a log id.
        committed: Option<WireLogId>,
        /// The encoded entries.
        entries: Vec<Bytes>,
    },
    /// A vote request.
    Vote {
        /// The candidate's vote.
        vote: WireVote,
        /// The candidate's last log id.
        last: Option<WireLogId>,
    },
    /// A pre-vote request.
    PreVote {
        /// The candidate's last log id.
        last: Option<WireLogId>,
        /// The candidate's identity.
        candidate: Candidate,
    },
    /// A request to start an election.
    Campaign,
    /// A snapshot.
    Snapshot {
        /// The leader's vote.
        vote: WireVote,
        /// The encoded snapshot metadata.
        meta: Bytes,
        /// The encoded state machine.
        machine: Bytes,
    },
    /// A request for the member's identity.
    Hello {
        /// The sender's member id.
        from: u64,
    },
}

/// A [`PeerResponse`] on the wire.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WireResponse {
    /// All entries are durable.
    Appended,
    /// The entries up to this one are durable.
    AppendedPartly(Option<WireLogId>),
    /// The follower has seen a higher vote.
    AppendHigherVote(WireVote),
    /// The follower's log does not match the previous log id.
    AppendConflict,
    /// The response to a vote request.
    Vote {
        /// The voter's current vote.
        vote: WireVote,
        /// The vote was granted.
        is_granted: bool,
        /// The voter's last log id.
        last: Option<WireLogId>,
    },
    /// The response to a pre-vote request.
    PreVote {
        /// The vote would be granted.
        is_granted: bool,
        /// The candidate runs on a copy of the member's directory.
        is_copy: bool,
    },
    /// The member will start an election.
    Campaign,
    /// The response to a snapshot.
    Snapshot {
        /// The follower's current vote.
        vote: WireVote,
    },
    /// The member's identity.
    Hello(PeerHello),
}

impl PeerRequest {
    /// Converts the request to its wire form.
    ///
    /// # Errors
    /// [`EnvelopeError::TooLong`] if an encoding exceeds 4 GiB.
    pub fn to_wire(&self) -> Result<WireRequest, EnvelopeError> {
        Ok(match self {
            Self::Append(request) => WireRequest::Append {
                vote: request.vote.into(),
                previous: request.prev_log_id.map(Into::into),
                committed: request.leader_commit.map(Into::into),
                entries: request.entries.iter().map(encode_entry).collect::<Result<_, _>>()?,
            },
            Self::Vote(request) => {
                WireRequest::Vote { vote: request.vote.into(), last: request.last_log_id.map(Into::into) }
            }
            Self::PreVote(request) => WireRequest::PreVote {
                last: request.last_log_id.map(Into::into),
                candidate: request.candidate.clone(),
            },
            Self::Campaign => WireRequest::Campaign,
            Self::Hello { from } => WireRequest::Hello { from: *from },
            Self::Snapshot(request) => {
                let machine = request.machine.machine.clone();
                let meta = encode_snapshot_file(
                    &request.meta,
                    &SnapshotBytes { machine: Bytes::new(), ..request.machine.clone() },
                )?
                .into();
                WireRequest::Snapshot { vote: request.vote.into(), meta, machine }
            }
        })
    }
}

impl TryFrom<WireRequest> for PeerRequest {
    type Error = EnvelopeError;

    fn try_from(wire: WireRequest) -> Result<Self, EnvelopeError> {
        Ok(match wire {
            WireRequest::Append { vote, previous, committed, entries } => {
                Self::Append(AppendEntriesRequest {
                    vote: vote.into(),
                    prev_log_id: previous.map(Into::into),
                    leader_commit: committed.map(Into::into),
                    entries: entries.iter().map(decode_entry).collect::<Result<_, _>>()?,
                })
            }
            WireRequest::Vote { vote, last } => {
                Self::Vote(VoteRequest::new(vote.into(), last.map(Into::into)))
            }
            WireRequest::PreVote { last, candidate } => {
                Self::PreVote(PreVote { last_log_id: last.map(Into::into), candidate })
            }
            WireRequest::Campaign => Self::Campaign,
            WireRequest::Hello { from } => Self::Hello { from },
            WireRequest::Snapshot { vote, meta, machine } => {
                let (meta, known) = decode_snapshot_file(&meta)?;
                Self::Snapshot(SnapshotRequest {
                    vote: vote.into(),
                    meta,
                    machine: SnapshotBytes { machine, ..known },
                })
            }
        })
    }
}

impl From<PeerResponse> for WireResponse {
    fn from(response: PeerResponse) -> Self {
        match response {
            PeerResponse::Append(AppendResponse::Success) => Self::Appended,
            PeerResponse::Append(AppendResponse::PartialSuccess(matching)) => {
                Self::AppendedPartly(matching.map(Into::into))
            }
            PeerResponse::Append(AppendResponse::HigherVote(vote)) => Self::AppendHigherVote(vote.into()),
            PeerResponse::Append(AppendResponse::Conflict) => Self::AppendConflict,
            PeerResponse::Vote(inner) => Self::Vote {
                vote: inner.vote.into(),
                is_granted: inner.vote_granted,
                last: inner.last_log_id.map(Into::into),
            },
            PeerResponse::PreVote { is_granted, is_copy } => Self::PreVote { is_granted, is_copy },
            PeerResponse::Campaign => Self::Campaign,
            PeerResponse::Hello(hello) => Self::Hello(hello),
            PeerResponse::Snapshot(inner) => Self::Snapshot { vote: inner.vote.into() },
        }
    }
}

impl From<WireResponse> for PeerResponse {
    fn from(wire: WireResponse) -> Self {
        match wire {
            WireResponse::Appended => Self::Append(AppendResponse::Success),
            WireResponse::AppendedPartly(matching) => {
                Self::Append(AppendResponse::PartialSuccess(matching.map(Into::into)))
            }
            WireResponse::AppendHigherVote(vote) => Self::Append(AppendResponse::HigherVote(vote.into())),
            WireResponse::AppendConflict => Self::Append(AppendResponse::Conflict),
            WireResponse::Vote { vote, is_granted, last } => {
                Self::Vote(VoteResponse::new(Vote::from(vote), last.map(Into::into), is_granted))
            }
            WireResponse::PreVote { is_granted, is_copy } => Self::PreVote { is_granted, is_copy },
            WireResponse::Campaign => Self::Campaign,
            WireResponse::Hello(hello) => Self::Hello(hello),
            WireResponse::Snapshot { vote } => Self::Snapshot(SnapshotResponse::new(vote.into())),
        }
    }
}

impl From<LogId> for WireLogId {
    fn from(log_id: LogId) -> Self {
        Self { term: log_id.leader_id.term, leader: log_id.leader_id.node_id, index: log_id.index }
    }
}

impl From<WireLogId> for LogId {
    fn from(wire: WireLogId) -> Self {
        Self::new(LeaderId { term: wire.term, node_id: wire.leader }, wire.index)
    }
}

impl From<Vote> for WireVote {
    fn from(vote: Vote) -> Self {
        Self { term: vote.leader_id.term, node: vote.leader_id.node_id, committed: vote.committed }
    }
}

impl From<WireVote> for Vote {
    fn from(wire: WireVote) -> Self {
        let vote = if wire.committed { Self::new_committed } else { Self::new };
        vote(wire.term, wire.node)
    }
}
