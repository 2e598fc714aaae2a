//! What peers call of each other, how bodies are encoded, and how a call fails.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use siltstone_core::ErrorKind;

/// Raised with any change of a body or of what it means, a new analyzer included. Peers of different versions do each other's work themselves.
pub(super) const VERSION: u32 = 1;

/// Bytes of a message at most: the largest request of a client, twice.
pub(super) const MESSAGE_BYTES_MAX: usize = 128 << 20;

/// What a peer is called for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Method {
    /// Whether it is there.
    Ping,
    /// To write entries.
    Forward,
    /// To keep slices of live rows.
    Slices,
    /// To give slices of live rows that it keeps.
    FetchSlices,
    /// To do now what it would do later.
    Settle,
    /// To give the usage that it holds in memory.
    Usage,
    /// To sum up the costs of a period. The operator asks this: it is no member, and may be of another version.
    CostSummary,
    /// To tell how many patterns wait for their vectors.
    EmbedProgress,
    /// To answer its part of a query.
    Part,
    /// To search a vector index, as a worker of the GPU pool.
    Scan,
}

impl Method {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Ping => "ping",
            Self::Forward => "forward",
            Self::Slices => "slices",
            Self::FetchSlices => "fetch_slices",
            Self::Settle => "settle",
            Self::Usage => "usage",
            Self::CostSummary => siltstone_cost::SUMMARY_METHOD,
            Self::EmbedProgress => "embed_progress",
            Self::Part => "part",
            Self::Scan => "scan",
        }
    }
}

/// Why a call of a peer has no answer.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PeerError {
    /// Nothing was done, for certain.
    #[error("call the indexer at {address}: {reason}")]
    NotSent {
        /// The peer.
        address: String,
        /// Why not.
        reason: String,
    },
    /// It may have been done.
    #[error("wait for the indexer at {address}: {reason}")]
    NoAnswer {
        /// The peer.
        address: String,
        /// What happened instead.
        reason: String,
    },
    /// The method failed.
    #[error("{message}")]
    Refused {
        /// What the caller should do about it.
        kind: ErrorKind,
        /// Why.
        message: String,
    },
}

impl PeerError {
    /// What the caller should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::NotSent { .. } => ErrorKind::Unavailable,
            Self::NoAnswer { .. } => ErrorKind::Unknown,
            Self::Refused { kind, .. } => *kind,
        }
    }
}

pub(super) fn kind_named(name: &str) -> ErrorKind {
    use ErrorKind::*;
    let kinds = [InvalidInput, PermissionDenied, NotFound, Conflict, Throttled, Exhausted, Unavailable, Unknown, Corrupt, Fenced, Unsupported];
    kinds.into_iter().find(|kind| kind.as_str() == name).unwrap_or(Internal)
}

/// The body of a request or an answer.
///
/// # Errors
/// [`PeerError::Refused`] for a type that postcard does not take.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, PeerError> {
    let failed = |error| PeerError::Refused { kind: ErrorKind::Internal, message: format!("encode a message for a peer: {error}") };
    postcard::to_stdvec(value).map(Bytes::from).map_err(failed)
}

/// What a body holds.
///
/// # Errors
/// [`PeerError::Refused`] where it holds something else.
pub fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, PeerError> {
    postcard::from_bytes(body).map_err(|error| PeerError::Refused { kind: ErrorKind::Internal, message: format!("decode a peer's message: {error}") })
}
