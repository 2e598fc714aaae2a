//! Peer methods, message encoding and errors.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use siltstone_core::ErrorKind;

/// Incremented on any change to a message or its meaning, including a new analyzer. A member does the work
/// locally if a peer's version differs, or if the peer does not serve a method. Renaming one method therefore
/// changes its messages without affecting the others.
pub(super) const VERSION: u32 = 1;

/// The maximum message size: twice the largest client request.
pub(super) const MESSAGE_BYTES_MAX: usize = 128 << 20;

/// A method of the peer service.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerMethod {
    /// Checks that the peer is alive.
    Ping,
    /// Writes entries.
    Forward,
    /// Stores slices of live rows.
    Slices,
    /// Returns stored slices of live rows.
    FetchSlices,
    /// Runs one step of a flush and compaction.
    Settle,
    /// Returns the usage held in memory.
    Usage,
    /// Summarizes the costs of a period. Called by the operator, which is not a member and may run another
    /// version.
    CostSummary,
    /// Defines a named index. Called by the operator.
    PutIndex,
    /// Drops a named index. Called by the operator.
    DropIndex,
    /// Stores an alert rule. Called by the operator.
    PutAlertRule,
    /// Deletes an alert rule. Called by the operator.
    DeleteAlertRule,
    /// Shortens a retention. Called by the operator.
    SetRetention,
    /// Succeeds if the peer evaluates alert rules.
    EvaluatesAlerts,
    /// Lists rejected writes. Called by members and by the operator.
    Rejections,
    /// Returns the number of patterns waiting to be embedded.
    EmbedProgress,
    /// Executes a query plan on some segments.
    Plan,
    /// Searches vector indexes as a worker of the GPU pool.
    Scan,
    /// Searches the vector indexes that are placed on the peer.
    VectorSearch,
    /// Returns when the peer has applied a commit.
    WaitForCommit,
    /// Counts a request against the write limits.
    AdmitWrite,
    /// Returns the counters of ingest rules.
    RuleCounts,
    /// Requests an inspection of an object that another member found damaged.
    SuspectObject,
}

impl PeerMethod {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Ping => "ping",
            Self::Forward => "forward",
            Self::Slices => "slices",
            Self::FetchSlices => "fetch_slices",
            Self::Settle => "settle",
            Self::Usage => "usage",
            Self::CostSummary => siltstone_cost::SUMMARY_METHOD,
            Self::PutIndex => siltstone_proto::peer::PUT_INDEX_METHOD,
            Self::DropIndex => siltstone_proto::peer::DROP_INDEX_METHOD,
            Self::PutAlertRule => siltstone_proto::peer::PUT_ALERT_RULE_METHOD,
            Self::DeleteAlertRule => siltstone_proto::peer::DELETE_ALERT_RULE_METHOD,
            Self::SetRetention => siltstone_proto::peer::SET_RETENTION_METHOD,
            Self::EvaluatesAlerts => "evaluates_alerts",
            Self::Rejections => siltstone_proto::peer::REJECTIONS_METHOD,
            Self::EmbedProgress => "embed_progress",
            Self::Plan => "plan_with_whole_values",
            Self::Scan => "scan_table",
            Self::VectorSearch => "vector_search_in_range",
            Self::WaitForCommit => "wait_for_commit",
            Self::AdmitWrite => "admit_write",
            Self::RuleCounts => "rule_counts",
            Self::SuspectObject => "suspect_object",
        }
    }
}

/// A failed peer call.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PeerError {
    /// The call was definitely not executed.
    #[error("failed to call the indexer at {address}: {reason}")]
    NotSent {
        /// The peer.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The call may have been executed.
    #[error("no response from the indexer at {address}: {reason}")]
    NoResponse {
        /// The peer.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The method failed.
    #[error("{message}")]
    Rejected {
        /// The error category.
        kind: ErrorKind,
        /// The error message.
        message: String,
    },
}

impl PeerError {
    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::NotSent { .. } => ErrorKind::Unavailable,
            Self::NoResponse { .. } => ErrorKind::Unknown,
            Self::Rejected { kind, .. } => *kind,
        }
    }
}

pub(super) fn kind_named(name: &str) -> ErrorKind {
    use ErrorKind::*;
    let kinds = [
        InvalidInput,
        PermissionDenied,
        NotFound,
        Conflict,
        Throttled,
        Exhausted,
        Unavailable,
        Unknown,
        Corrupt,
        Fenced,
        Unsupported,
    ];
    kinds.into_iter().find(|kind| kind.as_str() == name).unwrap_or(Internal)
}

/// Encodes the body of a request or response.
///
/// # Errors
/// [`PeerError::Rejected`] if postcard cannot serialize the type.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, PeerError> {
    let failed = |error| PeerError::Rejected {
        kind: ErrorKind::Internal,
        message: format!("failed to encode a peer message: {error}"),
    };
    postcard::to_stdvec(value).map(Bytes::from).map_err(failed)
}

/// Decodes the body of a request or response.
///
/// # Errors
/// [`PeerError::Rejected`] if the body is not a valid `T`.
pub fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, PeerError> {
    postcard::from_bytes(body).map_err(|error| PeerError::Rejected {
        kind: ErrorKind::Internal,
        message: format!("failed to decode a peer message: {error}"),
    })
}
