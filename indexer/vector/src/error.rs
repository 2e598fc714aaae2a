//! Errors from adding, storing, opening and searching vectors.

use siltstone_core::ErrorKind;

/// A vector index error.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum VectorError {
    /// An input vector is invalid.
    #[error("invalid vector {row}: {reason}")]
    Input {
        /// Its 0-based index in the input.
        row: u64,
        /// Why it is invalid.
        reason: InvalidVectorReason,
    },
    /// The query vector is invalid.
    #[error("invalid query vector: {reason}")]
    Query {
        /// Why it is invalid.
        reason: InvalidVectorReason,
    },
    /// The vector space is invalid.
    #[error("invalid vector space: {reason}")]
    Space {
        /// Why it is invalid.
        reason: &'static str,
    },
    /// There are more vectors than local row numbers.
    #[error("failed to add vector {row}: an index holds at most {limit} vectors")]
    TooMany {
        /// The first vector over the limit.
        row: u64,
        /// The limit.
        limit: u64,
    },
    /// The index data is corrupt.
    #[error("vector index block {block} is corrupt: {reason}")]
    Corrupt {
        /// The corrupt block.
        block: String,
        /// The inconsistency that was found.
        reason: &'static str,
    },
    /// The index has a newer format version.
    #[error("unsupported vector index version {version}: this binary supports versions up to {known}")]
    Version {
        /// The file's version.
        version: u32,
        /// The newest version that this binary supports.
        known: u32,
    },
    /// This index cannot serve the request.
    #[error("failed to search vectors: {reason}")]
    Request {
        /// The reason.
        reason: &'static str,
    },
    /// The layout setting is invalid.
    #[error("invalid vector layout: {reason}")]
    Layout {
        /// Why it is invalid.
        reason: &'static str,
    },
    /// The usearch library reported an error.
    #[error("usearch failed: {message}")]
    Usearch {
        /// Its message.
        message: String,
    },
    /// The CPU does not support the kernel level.
    #[error("cannot use the {level} kernels: this CPU lacks the required instructions")]
    LevelMissing {
        /// The requested level.
        level: &'static str,
    },
}

/// Why a vector is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidVectorReason {
    /// The dimension is wrong.
    #[error("it has {got} elements, but the index's vectors have {expected}")]
    Dimension {
        /// The actual dimension.
        got: usize,
        /// The expected dimension.
        expected: usize,
    },
    /// NaN or an infinity.
    #[error("element {element} is not a finite number")]
    NotFinite {
        /// The 0-based index of the first such element.
        element: usize,
    },
    /// All elements are zero, so it has no direction.
    #[error("it is a zero vector, for which cosine distance is undefined")]
    Zero,
    /// Its length is too large or too small for f32.
    #[error("its squared length is out of range for f32")]
    Length,
}

impl VectorError {
    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Input { .. }
            | Self::Query { .. }
            | Self::Space { .. }
            | Self::Request { .. }
            | Self::Layout { .. } => ErrorKind::InvalidInput,
            Self::Usearch { .. } => ErrorKind::Internal,
            Self::TooMany { .. } => ErrorKind::Exhausted,
            Self::Corrupt { .. } => ErrorKind::Corrupt,
            Self::Version { .. } | Self::LevelMissing { .. } => ErrorKind::Unsupported,
        }
    }

    pub(crate) fn corrupt<B>(block: B, reason: &'static str) -> Self
    where
        B: Into<String>,
    {
        Self::Corrupt { block: block.into(), reason }
    }
}
