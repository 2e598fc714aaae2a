//! Replies of the state machine.

use serde::{Deserialize, Serialize};
use siltstone_core::{
    BatchId, ChunkId, CommitIndex, Epoch, ErrorKind, Incarnation, ModelId, NamespaceId, ObjectId, PackId,
    SegmentId, VectorIndexId, VectorSetId,
};

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The group is initialized.
    Founded {
        /// The current incarnation, which an earlier command may have set.
        incarnation: Incarnation,
    },
    /// A writer or job started a new epoch.
    Registered {
        /// Its epoch.
        epoch: Epoch,
    },
    /// Chunk ids `first..first + count`.
    ChunkIds {
        /// The first id.
        first: ChunkId,
        /// Number of ids.
        count: u32,
    },
    /// Ids `first..first + count` for batches, objects, packs, segments and vector sets.
    Ids {
        /// The first id.
        first: u64,
        /// Number of ids.
        count: u32,
    },
    /// The namespace of that name.
    Namespace {
        /// Its id.
        id: NamespaceId,
        /// Whether this command created it.
        created: bool,
    },
    /// The batch is committed.
    BatchCommitted {
        /// One outcome per slice, in command order.
        outcomes: Vec<SliceOutcome>,
    },
    /// The requested state is in effect.
    Done,
    /// The command changed nothing.
    Rejected(Rejection),
    /// The vector field is declared.
    VectorField {
        /// The field's dimension, which an earlier command may have set.
        dimension: u16,
    },
    /// The setting was set or removed.
    Setting {
        /// The log position of this change; 0 if the setting does not exist.
        changed_at: CommitIndex,
    },
}

/// The outcome of committing a slice.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum SliceOutcome {
    /// Its rows were committed.
    Accepted,
    /// Its client batch was already accepted (AK-2). Its offsets are burned and its rows are discarded.
    Duplicate,
}

/// The reason a command was rejected without effect.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The group has no incarnation yet.
    #[error("command rejected: the metadata group is not initialized")]
    NotFounded,
    /// The epoch has ended (EP-1).
    #[error("command rejected: epoch {epoch} is fenced; register again")]
    FencedEpoch {
        /// The epoch.
        epoch: Epoch,
    },
    /// The epoch was never assigned.
    #[error("command rejected: epoch {epoch} was never assigned")]
    UnknownEpoch {
        /// The epoch.
        epoch: Epoch,
    },
    /// No such namespace; it may have been dropped.
    #[error("command rejected: there is no namespace {namespace}")]
    UnknownNamespace {
        /// Its id.
        namespace: NamespaceId,
    },
    /// The namespace name is invalid.
    #[error(
        "invalid namespace name {name:?}: expected 1 to 253 characters from [a-z0-9-._], alphanumeric at \
         both ends, with an optional CLUSTER/ prefix"
    )]
    NamespaceName {
        /// The invalid name, truncated to 256 bytes.
        name: String,
    },
    /// The chunk belongs to a different namespace (NS-1).
    #[error("failed to commit a slice: chunk {chunk} does not belong to namespace {namespace}")]
    WrongNamespace {
        /// The chunk.
        chunk: ChunkId,
        /// The namespace specified by the slice.
        namespace: NamespaceId,
    },
    /// The chunk is closed, sealed or owned by another epoch, or its id was not allocated to this epoch.
    #[error("failed to commit a slice: chunk {chunk} is not open for this epoch")]
    ChunkNotOpen {
        /// The chunk.
        chunk: ChunkId,
    },
    /// The slice does not begin where the chunk ends.
    #[error("failed to commit a slice: chunk {chunk} continues at offset {next_offset}, not {first_offset}")]
    OffsetMismatch {
        /// The chunk.
        chunk: ChunkId,
        /// The chunk's next offset.
        next_offset: u16,
        /// The slice's first offset.
        first_offset: u16,
    },
    /// Compare-and-swap failure: the chunk is missing, is not closed, or has a different length.
    #[error("failed to seal: chunk {chunk} is not closed at the specified offset")]
    ChunkConflict {
        /// The chunk.
        chunk: ChunkId,
    },
    /// Compare-and-swap failure: the pack no longer exists.
    #[error("failed to merge: pack {pack} no longer exists")]
    PackConflict {
        /// The pack.
        pack: PackId,
    },
    /// Compare-and-swap failure: the segment no longer exists.
    #[error("failed to merge: segment {segment} no longer exists")]
    SegmentConflict {
        /// The segment.
        segment: SegmentId,
    },
    /// A chunk is covered twice, or is not sealed.
    #[error("failed to merge: chunk {chunk} is covered by another segment or is not in any pack")]
    CoverConflict {
        /// The chunk.
        chunk: ChunkId,
    },
    /// An id was not allocated to this epoch, or is already in use.
    #[error("command rejected: id {id} was not allocated to this epoch or is already in use")]
    IdNotAllocated {
        /// The id.
        id: u64,
    },
    /// The batch's id was used for another batch.
    #[error("failed to commit batch {batch}: another batch has this id")]
    BatchConflict {
        /// The batch.
        batch: BatchId,
    },
    /// The object's id was used for another object.
    #[error("failed to commit object {object}: another object has this id")]
    ObjectConflict {
        /// The object.
        object: ObjectId,
    },
    /// The batch or object is still referenced (MF-1).
    #[error("failed to drop retired records: {id} is still referenced")]
    StillNamed {
        /// The id of a batch or object.
        id: u64,
    },
    /// The command is inconsistent or exceeds a limit. This is a bug in the proposer.
    #[error("invalid command: {detail}")]
    Invalid {
        /// A description of the problem.
        detail: String,
    },
    /// No such model.
    #[error("command rejected: unknown model {model}; add it first")]
    UnknownModel {
        /// Its id.
        model: ModelId,
    },
    /// Compare-and-swap failure: the vector set no longer exists.
    #[error("failed to merge vectors: set {set} no longer exists")]
    VectorConflict {
        /// The set.
        set: VectorSetId,
    },
    /// Compare-and-swap failure: the vector index no longer exists.
    #[error("failed to merge vector indexes: index {index} no longer exists")]
    IndexConflict {
        /// The index.
        index: VectorIndexId,
    },
    /// Compare-and-swap failure: the setting was changed concurrently.
    #[error(
        "failed to change setting {key:?}: it was last changed at log position {changed_at}, not \
         {expected}; read it again"
    )]
    SettingConflict {
        /// Its key.
        key: String,
        /// The expected log position.
        expected: CommitIndex,
        /// The log position of its last change; 0 if it does not exist.
        changed_at: CommitIndex,
    },
    /// This incarnation has exhausted its id range. The following ids belong to another incarnation (RA-1).
    #[error(
        "incarnation {life} of the metadata group has run out of {what}; restore the group from a backup to \
         start a new incarnation"
    )]
    LifeUsedUp {
        /// The kind of id that is exhausted.
        what: String,
        /// The incarnation's sequence number.
        life: u32,
    },
    /// The command requires a newer storage version (SV-1).
    #[error(
        "deletes, updates and named indexes require storage version 2; upgrade all metadata members and \
         indexers, which raises it"
    )]
    StorageVersionTooOld,
    /// Compare-and-swap failure: another batch with entry ids was committed.
    #[error(
        "failed to commit updates: namespace {namespace} was updated concurrently; look up the replaced \
         entries again"
    )]
    UpdateConflict {
        /// The namespace.
        namespace: NamespaceId,
    },
    /// Compare-and-swap failure: rows were purged after the version on which the command was planned.
    #[error(
        "command rejected: rows of namespace {namespace} were purged concurrently; retry on a newer view"
    )]
    StaleView {
        /// The namespace.
        namespace: NamespaceId,
    },
    /// Too many delete requests are not purged yet.
    #[error(
        "the cluster has 10,000 deletes that are not purged yet, which is the limit; siltstone delete status \
         shows their deadlines"
    )]
    TooManyDeletes,
    /// Compare-and-swap failure: the named index was created, changed or dropped concurrently.
    #[error("failed to change index {name:?}: it was changed concurrently; retry")]
    DefinitionConflict {
        /// Its name.
        name: String,
    },
    /// The cluster or the owning namespace has too many named indexes.
    #[error("failed to create an index: the limit of {limit} indexes is reached; drop one first")]
    TooManyIndexes {
        /// The limit.
        limit: u32,
    },
}

impl Rejection {
    /// The kind of error, which determines how the proposer handles it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::NotFounded => ErrorKind::Unavailable,
            Self::FencedEpoch { .. } | Self::UnknownEpoch { .. } => ErrorKind::Fenced,
            Self::UnknownNamespace { .. } | Self::UnknownModel { .. } => ErrorKind::NotFound,
            Self::ChunkNotOpen { .. }
            | Self::OffsetMismatch { .. }
            | Self::ChunkConflict { .. }
            | Self::PackConflict { .. }
            | Self::SegmentConflict { .. }
            | Self::CoverConflict { .. }
            | Self::BatchConflict { .. }
            | Self::ObjectConflict { .. }
            | Self::VectorConflict { .. }
            | Self::IndexConflict { .. }
            | Self::SettingConflict { .. }
            | Self::UpdateConflict { .. }
            | Self::StaleView { .. }
            | Self::DefinitionConflict { .. }
            | Self::StillNamed { .. } => ErrorKind::Conflict,
            Self::LifeUsedUp { .. } | Self::TooManyDeletes | Self::TooManyIndexes { .. } => {
                ErrorKind::Exhausted
            }
            Self::StorageVersionTooOld => ErrorKind::Unsupported,
            Self::NamespaceName { .. }
            | Self::WrongNamespace { .. }
            | Self::IdNotAllocated { .. }
            | Self::Invalid { .. } => ErrorKind::InvalidInput,
        }
    }
}
