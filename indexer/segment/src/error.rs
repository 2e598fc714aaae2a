//! Errors from building, opening and querying segments.

use siltstone_core::{ChunkId, ErrorKind};
use siltstone_format::DecodeError;

/// A segment error.
#[derive(Debug, thiserror::Error)]
pub enum SegmentError {
    /// The segment data is corrupt.
    #[error("segment block {block:?} is corrupt: {reason}")]
    Corrupt {
        /// The corrupt block.
        block: &'static str,
        /// The inconsistency that was found.
        reason: &'static str,
    },
    /// The segment has a newer format version.
    #[error("unsupported segment version {version}: this binary supports versions up to {known}")]
    Version {
        /// The segment's version.
        version: u32,
        /// The newest version that this binary supports.
        known: u32,
    },
    /// The rows or timestamps of a chunk could not be fetched.
    #[error("failed to fetch {what} of chunk {chunk}")]
    Fetch {
        /// Rows or timestamps.
        what: &'static str,
        /// The chunk.
        chunk: ChunkId,
        /// The underlying error.
        source: FetchError,
    },
    /// A page of the segment could not be read.
    #[error("failed to read a page of a segment")]
    Read {
        /// The underlying error.
        source: FetchError,
    },
    /// The fetcher returned different data than the segment was built from (RA-1).
    #[error("the {what} of chunk {chunk} do not match the segment")]
    Mismatch {
        /// The chunk.
        chunk: ChunkId,
        /// Rows or timestamps.
        what: &'static str,
    },
    /// An invalid chunk was passed to a builder or a merge.
    #[error("failed to add chunk {chunk}: {reason}")]
    Input {
        /// The chunk.
        chunk: ChunkId,
        /// Why it is invalid.
        reason: &'static str,
    },
    /// The expression contains a node that must not reach the engine.
    #[error("cannot evaluate {part}: it must be folded before evaluation")]
    Unfolded {
        /// The node.
        part: &'static str,
    },
    /// The values that a query computes for one chunk would take too much memory.
    #[error("the group keys or computed fields are too large; use fewer or shorter ones")]
    ComputedTooLarge,
    /// The operation is not implemented.
    #[error("not implemented: {what}")]
    Unsupported {
        /// The requested operation.
        what: &'static str,
    },
    /// The segment would exceed a limit of the format.
    #[error("failed to build segment: {what} exceeds the limit of {limit}")]
    TooLarge {
        /// The quantity that is too large.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
}

/// A fetcher's error and its category, which is passed on unchanged.
#[derive(Debug, thiserror::Error)]
#[error("{source}")]
pub struct FetchError {
    /// The error category.
    pub kind: ErrorKind,
    /// The fetcher's error.
    pub source: Box<dyn std::error::Error + Send + Sync>,
}

impl SegmentError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Corrupt { .. } | Self::Mismatch { .. } => ErrorKind::Corrupt,
            Self::Version { .. } | Self::Unsupported { .. } => ErrorKind::Unsupported,
            Self::Fetch { source, .. } | Self::Read { source, .. } => source.kind,
            Self::Input { .. } | Self::Unfolded { .. } => ErrorKind::Internal,
            Self::ComputedTooLarge => ErrorKind::InvalidInput,
            Self::TooLarge { .. } => ErrorKind::Exhausted,
        }
    }

    /// Returns a function that converts an error in the stored columns of a chunk.
    pub(crate) fn of_chunk(chunk: ChunkId) -> impl Fn(DecodeError) -> Self + Copy {
        move |error| Self::Fetch {
            what: "columns",
            chunk,
            source: FetchError { kind: error.kind(), source: Box::new(error) },
        }
    }

    pub(crate) const fn corrupt(block: &'static str, reason: &'static str) -> Self {
        Self::Corrupt { block, reason }
    }
}
