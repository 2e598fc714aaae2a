//! The commands that delete, replace and purge rows. All of them require storage version 2 (SV-1).

use super::{CommitBatch, CommitIndexes, CommitSeal, CommitVectors, NamespaceMerge};
use crate::manifest::{DeleteState, DeletedRows, ObjectRecord, VectorSetRecord};
use serde::{Deserialize, Serialize};
use siltstone_core::{ChunkId, CommitIndex, Epoch, NamespaceId, VectorSetId};

/// The maximum number of chunks whose rows one command lists. They take at most 2.2 MB, and the log accepts 4
/// MB.
pub const DELETE_CHUNKS_MAX: usize = 8_192;

/// Deletes rows or a namespace, and records the request. A large delete is several commands with one id.
/// Idempotent.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CommitDelete {
    /// The request's id.
    pub id: u64,
    /// The namespace.
    pub namespace: NamespaceId,
    /// The time allowed for the purge, from the request's first command.
    pub purge_within_ms: i64,
    /// What to delete.
    pub target: DeleteTarget,
}

/// The data that a [`CommitDelete`] deletes.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum DeleteTarget {
    /// Some rows. Those that were deleted, purged or removed by retention since `view` are ignored.
    Rows {
        /// A manifest version at which the rows existed.
        view: CommitIndex,
        /// The rows, of at most [`DELETE_CHUNKS_MAX`] chunks.
        rows: DeletedRows,
    },
    /// The namespace and all its data.
    Namespace,
    /// Slices that cannot be read. They are removed immediately, because their chunks could not be sealed
    /// otherwise. Requires storage version 4.
    Slices(Vec<LostSlices>),
}

/// Slices of one unsealed chunk. Those that no longer exist are ignored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LostSlices {
    /// The chunk.
    pub chunk: ChunkId,
    /// The first offset of each slice.
    pub first_offsets: Vec<u16>,
    /// The total size of their bodies.
    pub body_bytes: u64,
}

/// Commits a flush and deletes the rows that its entries replace, atomically. Idempotent, like
/// [`CommitBatch`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CommitUpdates {
    /// The flush.
    pub batch: CommitBatch,
    /// Chunks to seal in the same step, as in
    /// [`CommandBody::CommitSealedBatch`](super::CommandBody::CommitSealedBatch).
    pub seal: Option<CommitSeal>,
    /// One part for each namespace that has entries with ids in the batch.
    pub parts: Vec<NamespaceUpdate>,
}

/// The rows that a batch replaces in one namespace.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NamespaceUpdate {
    /// The namespace.
    pub namespace: NamespaceId,
    /// The expected value of [`RowChanges::update_batches`](crate::manifest::RowChanges::update_batches),
    /// which the command increments.
    pub update_batches: u64,
    /// A manifest version at which the replaced rows of earlier batches existed.
    pub view: CommitIndex,
    /// The index of a slice in the batch, and the rows that it replaces unless it is a duplicate. They may be
    /// rows of the same batch.
    pub replaced: Vec<(u32, DeletedRows)>,
}

/// Replaces packs, segments and pattern vectors with ones that lack deleted rows: a compare-and-swap. The
/// vector indexes over those rows are removed. Repeating the command changes nothing.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CommitPurge {
    /// The job's epoch.
    pub epoch: Epoch,
    /// The object that contains the new parts, or `None` if there are none.
    pub object: Option<ObjectRecord>,
    /// The changes.
    pub part: NamespacePurge,
}

/// The changes of a [`CommitPurge`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NamespacePurge {
    /// The packs and segments of every chunk in `rows`, and their replacements. Chunks without remaining rows
    /// are omitted from those.
    pub merge: NamespaceMerge,
    /// The deleted rows that the new packs and segments lack.
    pub rows: DeletedRows,
    /// Sets of pattern vectors to remove.
    pub sets_in: Vec<VectorSetId>,
    /// Sets of pattern vectors to add.
    pub sets_out: Vec<VectorSetRecord>,
}

/// A commit of data that was computed from rows, and whose own compare-and-swap would not detect that they
/// were purged since.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum DerivedCommit {
    /// Entry vector indexes.
    Indexes(CommitIndexes),
    /// Pattern vectors.
    Vectors(CommitVectors),
}

/// Moves delete requests to a later state. Requests that have changed in the meantime are skipped.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct AdvanceDeletes {
    /// The job's epoch.
    pub epoch: Epoch,
    /// The id of each request, and the expected log position of its last change.
    pub requests: Vec<(u64, CommitIndex)>,
    /// The new state.
    pub state: DeleteState,
}
