//! Errors when writing or reading the chunks of a pack.

use crate::wire::DecodeError;
use siltstone_core::{ChunkId, ErrorKind, NamespaceId};

/// Why a chunk was not added to a pack, or not found in it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PackError {
    /// NS-1: the rows belong to another namespace.
    #[error(
        "failed to add chunk {chunk} to a pack: NS-1: its rows belong to namespace {rows}, but the pack \
         belongs to {pack}"
    )]
    Namespace {
        /// The chunk.
        chunk: ChunkId,
        /// The rows' namespace.
        rows: NamespaceId,
        /// The pack's namespace.
        pack: NamespaceId,
    },
    /// Chunks must be added in ascending id order.
    #[error(
        "failed to add chunk {chunk} to a pack: ids must be ascending, but it already contains chunk \
         {before}"
    )]
    Order {
        /// The chunk.
        chunk: ChunkId,
        /// The previous chunk.
        before: ChunkId,
    },
    /// RA-1: there must be one offset per row, ascending and within the chunk.
    #[error(
        "failed to add chunk {chunk} to a pack: RA-1: its offsets are not ascending or do not match its row \
         count"
    )]
    Offsets {
        /// The chunk.
        chunk: ChunkId,
    },
    /// A stored chunk could not be copied.
    #[error("failed to copy chunk {chunk} to a pack: {source}")]
    Copy {
        /// The chunk.
        chunk: ChunkId,
        /// The cause.
        source: DecodeError,
    },
    /// The rows were decoded without their vectors.
    #[error("failed to add chunk {chunk} to a pack: the vectors of its rows were not read")]
    Vectors {
        /// The chunk.
        chunk: ChunkId,
    },
}

impl PackError {
    /// The kind of error, which determines how the caller handles it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        if let Self::Copy { source, .. } = self { source.kind() } else { ErrorKind::Internal }
    }
}

pub(super) const BLOCK: &str = "a pack's body block";

/// Returns the error for a damaged body block.
pub(super) const fn corrupt(what: &'static str) -> DecodeError {
    DecodeError::Corrupt { block: BLOCK, what }
}
