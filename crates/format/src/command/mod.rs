//! Commands and replies of the metadata group, and their stored form.
//!
//! A command records the proposer's request and its time; only the state machine decides the outcome.
//!
//! Group members may temporarily run different versions, so the encoding and meaning of a command never
//! change. New behaviour gets a new variant at the end, and each command is written with the version that
//! introduced its variant ([`CommandBody::since_version`]). A binary therefore reads everything that older
//! ones wrote. Older binaries read the commands they know and reject the others by version number. The leader
//! ensures that a new command is not proposed too early (`siltstone-raft`).
//!
//! Not handled here: applying commands (`siltstone-machine`).

mod batch;
mod delete;
mod expiry;
mod indexes;
mod named_indexes;
mod reply;
mod seal;
mod vectors;

pub use batch::{ClientKey, CommitBatch, SliceCommit};
pub use delete::{
    AdvanceDeletes, CommitDelete, CommitPurge, CommitUpdates, DELETE_CHUNKS_MAX, DeleteTarget, DerivedCommit,
    LostSlices, NamespacePurge, NamespaceUpdate,
};
pub use expiry::{CommitExpiry, EXPIRY_AGE_MS_MIN, NamespaceExpiry};
pub use indexes::{CommitIndexes, NamespaceIndexChange};
pub use named_indexes::{BaseCommit, CommitCoverage, CoverageChange};
pub use reply::{Rejection, Reply, SliceOutcome};
pub use seal::{ChunkEnd, CommitMerge, CommitSeal, NamespaceMerge, NamespaceSeal};
pub use vectors::{CommitVectors, NamespaceVectorChange};

use crate::envelope::{EnvelopeError, EnvelopeKind};
use crate::manifest::{IndexDefinition, IndexName};
use serde::{Deserialize, Serialize};
use siltstone_core::{
    BatchId, ChunkId, CommitIndex, Epoch, Incarnation, IndexId, ModelId, NamespaceId, ObjectId, WriterId,
};

/// The newest command version that this binary reads. 1: all up to `CommitIndexes`; 2: `PutSetting`,
/// `RaiseVersion`; 3: `CommitExpiry`; 4: storage version 2; 5 and 6: storage versions 3 and 4.
pub const COMMAND_VERSION: u16 = 6;

/// The newest command version that the leader enables without a request. Indexers also read the log, so each
/// later version belongs to a [`StorageVersion`](crate::manifest::StorageVersion), which an indexer requests
/// once all indexers support it.
pub const COMMAND_VERSION_BASE: u16 = 3;

const COMMAND: EnvelopeKind = EnvelopeKind { what: "command", magic: *b"SLcm", version: COMMAND_VERSION };
const BODY: EnvelopeKind = EnvelopeKind { what: "proposal", magic: *b"SLcb", version: COMMAND_VERSION };
const REPLY: EnvelopeKind = EnvelopeKind { what: "reply", magic: *b"SLrp", version: 1 };

/// Maximum length in bytes of a principal, producer or job name.
pub const NAME_LEN_MAX: usize = 1_024;

/// Maximum number of ids that one command allocates.
pub const ALLOCATION_MAX: u32 = 1 << 20;

/// One entry of the group's log.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The proposer's clock, in milliseconds since the Unix epoch. State time follows it, within bounds.
    pub proposed_at_ms: i64,
    /// The requested operation.
    pub body: CommandBody,
}

/// An operation proposed to the group.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum CommandBody {
    /// The first command of an incarnation. If repeated, it changes nothing and returns the current
    /// incarnation. → [`Reply::Founded`]
    FoundGroup {
        /// The new incarnation; not 0.
        incarnation: Incarnation,
    },
    /// Starts a new epoch for a writer. Fences the previous one and closes its open chunks at their committed
    /// length. → [`Reply::Registered`]
    RegisterWriter {
        /// The writer.
        writer: WriterId,
    },
    /// Starts a new epoch for a job and fences the previous one. → [`Reply::Registered`]
    RegisterJob {
        /// The job.
        name: String,
    },
    /// Ends an epoch and closes its open chunks at their committed length. → [`Reply::Done`], even if it has
    /// already ended
    FenceEpoch {
        /// The epoch.
        epoch: Epoch,
    },
    /// Allocates chunk ids for this epoch's exclusive use. → [`Reply::ChunkIds`]
    AllocateChunkIds {
        /// The proposer's epoch.
        epoch: Epoch,
        /// Number of ids, 1..=[`ALLOCATION_MAX`].
        count: u32,
    },
    /// Allocates ids for this epoch's exclusive use. Batches, objects, packs, segments, vector sets and
    /// vector indexes share one counter. → [`Reply::Ids`]
    AllocateIds {
        /// The proposer's epoch.
        epoch: Epoch,
        /// Number of ids, 1..=[`ALLOCATION_MAX`].
        count: u32,
    },
    /// Creates a namespace, or returns the existing one with this name. → [`Reply::Namespace`]
    CreateNamespace {
        /// Its name; see [`crate::manifest::is_namespace_name`].
        name: String,
    },
    /// Removes a namespace and all its data. Its id is never reused. → [`Reply::Done`], even if it does not
    /// exist
    DropNamespace {
        /// Its name.
        name: String,
    },
    /// Commits the slices of a flushed batch. → [`Reply::BatchCommitted`]
    CommitBatch(CommitBatch),
    /// Closes open chunks of this epoch. Closed or missing chunks are ignored. → [`Reply::Done`]
    CloseChunks {
        /// The proposer's epoch.
        epoch: Epoch,
        /// The chunks.
        chunks: Vec<ChunkId>,
    },
    /// Moves closed chunks from batches into packs and segments: a compare-and-swap. → [`Reply::Done`]
    CommitSeal(CommitSeal),
    /// Replaces segments and packs with new ones over the same chunks: a compare-and-swap. → [`Reply::Done`]
    CommitMerge(CommitMerge),
    /// Drops the records of retired batches and objects after they were deleted from the store. Unknown ids
    /// are ignored. → [`Reply::Done`]
    ForgetRetired {
        /// The proposer's epoch.
        epoch: Epoch,
        /// Batches.
        batches: Vec<BatchId>,
        /// Objects.
        objects: Vec<ObjectId>,
    },
    /// Adds pattern vectors: a compare-and-swap. → [`Reply::Done`]
    CommitVectors(CommitVectors),
    /// Registers a model so that its vectors are computed. → [`Reply::Done`], even if it is already
    /// registered with the same values
    AddModel {
        /// Its id.
        model: ModelId,
        /// The vector dimension; not 0.
        dimension: u16,
        /// The location of its files; empty for the built-in model.
        source: String,
    },
    /// Selects the registered model whose vectors queries use. → [`Reply::Done`]
    UseModel {
        /// Its id.
        model: ModelId,
    },
    /// Removes a model that is not serving, and all its vectors. → [`Reply::Done`], even if it does not exist
    RemoveModel {
        /// Its id.
        model: ModelId,
    },
    /// Declares a vector field in a namespace. The first declaration wins. → [`Reply::VectorField`]
    DeclareVectorField {
        /// The namespace.
        namespace: NamespaceId,
        /// The field's name, 1 to [`VECTOR_FIELD_LEN_MAX`](crate::manifest::VECTOR_FIELD_LEN_MAX) bytes.
        field: String,
        /// The vector dimension.
        dimension: u16,
    },
    /// Adds entry vector indexes: a compare-and-swap. → [`Reply::Done`]
    CommitIndexes(CommitIndexes),
    /// Sets or removes a setting. A compare-and-swap if an expected position is given. → [`Reply::Setting`]
    PutSetting {
        /// Its key, 1 to [`SETTING_KEY_LEN_MAX`](crate::manifest::SETTING_KEY_LEN_MAX) bytes.
        key: String,
        /// The value; `None` removes the setting.
        #[serde(with = "serde_bytes")]
        value: Option<Vec<u8>>,
        /// The expected log position of the last change, or 0 if the setting must not exist. `None` makes the
        /// write unconditional.
        expected: Option<CommitIndex>,
    },
    /// Records that all members can read commands of this version, so the log may contain them from here on.
    /// It is written with that same version, so a binary that cannot read the version stops here. Above
    /// [`COMMAND_VERSION_BASE`], it also raises the storage version. → [`Reply::Done`]
    RaiseVersion {
        /// The version.
        version: u16,
    },
    /// Removes data older than its namespace's retention: a compare-and-swap. → [`Reply::Done`]
    CommitExpiry(CommitExpiry),
    /// Commits a flush and seals some of its chunks in one step, so that their rows never need to be stored
    /// in the batch. Has no effect if one of their slices is a duplicate. Replies like [`CommitBatch`].
    CommitSealedBatch {
        /// The flush. The ranges of the sealed chunks' slices are never read.
        batch: CommitBatch,
        /// The seal, with the same epoch.
        seal: CommitSeal,
    },
    /// Deletes rows or a namespace. → [`Reply::Done`]
    CommitDelete(CommitDelete),
    /// Commits a flush and deletes the rows that it replaces: a compare-and-swap. → [`Reply::BatchCommitted`]
    CommitUpdates(CommitUpdates),
    /// Removes deleted rows from packs, segments and vectors: a compare-and-swap. → [`Reply::Done`]
    CommitPurge(CommitPurge),
    /// Applies a commit unless one of its namespaces had a purge after `view`. Without this wrapper, `view`
    /// is taken to be 0. → [`Reply::Done`]
    CommitDerived {
        /// The manifest version from which the data was computed.
        view: CommitIndex,
        /// The commit.
        commit: DerivedCommit,
    },
    /// Records the progress of purges. → [`Reply::Done`]
    AdvanceDeletes(AdvanceDeletes),
    /// Creates, changes or drops a named index. The segments of a changed or dropped index are removed. An
    /// equal definition changes nothing. → [`Reply::Done`]
    PutIndex {
        /// Its name.
        name: IndexName,
        /// Its definition; `None` drops it.
        definition: Option<IndexDefinition>,
        /// The id that the index must have, or 0 if it must not exist. The proposer's permission depends on
        /// the replaced definition.
        expected: IndexId,
    },
    /// Adds segments of named indexes: a compare-and-swap. → [`Reply::Done`]
    CommitCoverage(CommitCoverage),
    /// Renames a namespace, copies its retention, and removes its segments of named indexes. Changes nothing
    /// if `to` exists. → [`Reply::Namespace`] if `to` exists afterwards, otherwise [`Reply::Done`]
    RenameNamespace {
        /// Its name.
        name: String,
        /// Its new name.
        to: String,
        /// It is renamed only if it was created before this state time.
        created_before_ms: i64,
    },
}

impl CommandBody {
    /// The epoch that must be live for the command to take effect (EP-1); `None` if the command requires
    /// none.
    #[must_use]
    pub const fn epoch(&self) -> Option<Epoch> {
        match self {
            Self::AllocateChunkIds { epoch, .. }
            | Self::AllocateIds { epoch, .. }
            | Self::CloseChunks { epoch, .. }
            | Self::ForgetRetired { epoch, .. }
            | Self::CommitBatch(CommitBatch { epoch, .. })
            | Self::CommitSealedBatch { batch: CommitBatch { epoch, .. }, .. }
            | Self::CommitSeal(CommitSeal { epoch, .. })
            | Self::CommitMerge(CommitMerge { epoch, .. })
            | Self::CommitVectors(CommitVectors { epoch, .. })
            | Self::CommitIndexes(CommitIndexes { epoch, .. })
            | Self::CommitUpdates(CommitUpdates { batch: CommitBatch { epoch, .. }, .. })
            | Self::CommitPurge(CommitPurge { epoch, .. })
            | Self::CommitDerived {
                commit:
                    DerivedCommit::Indexes(CommitIndexes { epoch, .. })
                    | DerivedCommit::Vectors(CommitVectors { epoch, .. }),
                ..
            }
            | Self::AdvanceDeletes(AdvanceDeletes { epoch, .. })
            | Self::CommitCoverage(CommitCoverage { epoch, .. })
            | Self::CommitExpiry(CommitExpiry { epoch, .. }) => Some(*epoch),
            Self::FoundGroup { .. }
            | Self::RegisterWriter { .. }
            | Self::RegisterJob { .. }
            | Self::FenceEpoch { .. }
            | Self::CreateNamespace { .. }
            | Self::DropNamespace { .. }
            | Self::AddModel { .. }
            | Self::UseModel { .. }
            | Self::RemoveModel { .. }
            | Self::DeclareVectorField { .. }
            | Self::PutSetting { .. }
            | Self::CommitDelete(_)
            | Self::PutIndex { .. }
            | Self::RenameNamespace { .. }
            | Self::RaiseVersion { .. } => None,
        }
    }

    /// The command version that introduced this command. It is recorded in the encoded form, and any binary
    /// that reads this version or a newer one supports the command.
    #[must_use]
    pub const fn since_version(&self) -> u16 {
        match self {
            Self::FoundGroup { .. }
            | Self::RegisterWriter { .. }
            | Self::RegisterJob { .. }
            | Self::FenceEpoch { .. }
            | Self::AllocateChunkIds { .. }
            | Self::AllocateIds { .. }
            | Self::CreateNamespace { .. }
            | Self::DropNamespace { .. }
            | Self::CommitBatch(_)
            | Self::CloseChunks { .. }
            | Self::CommitSeal(_)
            | Self::CommitMerge(_)
            | Self::ForgetRetired { .. }
            | Self::CommitVectors(_)
            | Self::AddModel { .. }
            | Self::UseModel { .. }
            | Self::RemoveModel { .. }
            | Self::DeclareVectorField { .. }
            | Self::CommitIndexes(_) => 1,
            Self::PutSetting { .. } => 2,
            Self::CommitExpiry(_) => 3,
            Self::CommitDelete(CommitDelete { target: DeleteTarget::Slices(_), .. }) => 6,
            Self::CommitSealedBatch { .. }
            | Self::CommitDelete(_)
            | Self::CommitUpdates(_)
            | Self::CommitPurge(_)
            | Self::CommitDerived { .. }
            | Self::AdvanceDeletes(_)
            | Self::PutIndex { .. }
            | Self::RenameNamespace { .. }
            | Self::CommitCoverage(_) => 4,
            Self::RaiseVersion { version } => match *version {
                // The command itself was introduced in version 2.
                0..2 => 2,
                version => version,
            },
        }
    }

    /// A short name for logs and metric labels.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::FoundGroup { .. } => "found_group",
            Self::RegisterWriter { .. } => "register_writer",
            Self::RegisterJob { .. } => "register_job",
            Self::FenceEpoch { .. } => "fence_epoch",
            Self::AllocateChunkIds { .. } => "allocate_chunk_ids",
            Self::AllocateIds { .. } => "allocate_ids",
            Self::CreateNamespace { .. } => "create_namespace",
            Self::DropNamespace { .. } => "drop_namespace",
            Self::CommitBatch(_) => "commit_batch",
            Self::CloseChunks { .. } => "close_chunks",
            Self::CommitSeal(_)
            | Self::CommitCoverage(CommitCoverage { base: Some(BaseCommit::Seal(_)), .. }) => "commit_seal",
            Self::CommitMerge(_)
            | Self::CommitCoverage(CommitCoverage { base: Some(BaseCommit::Merge(_)), .. }) => "commit_merge",
            Self::ForgetRetired { .. } => "forget_retired",
            Self::CommitVectors(_) | Self::CommitDerived { commit: DerivedCommit::Vectors(_), .. } => {
                "commit_vectors"
            }
            Self::AddModel { .. } => "add_model",
            Self::UseModel { .. } => "use_model",
            Self::RemoveModel { .. } => "remove_model",
            Self::DeclareVectorField { .. } => "declare_vector_field",
            Self::CommitIndexes(_) | Self::CommitDerived { commit: DerivedCommit::Indexes(_), .. } => {
                "commit_indexes"
            }
            Self::PutSetting { .. } => "put_setting",
            Self::RaiseVersion { .. } => "raise_version",
            Self::CommitExpiry(_) => "commit_expiry",
            Self::CommitSealedBatch { .. } => "commit_sealed_batch",
            Self::CommitDelete(_) => "commit_delete",
            Self::CommitUpdates(_) => "commit_updates",
            Self::CommitPurge(_) => "commit_purge",
            Self::AdvanceDeletes(_) => "advance_deletes",
            Self::PutIndex { .. } => "put_index",
            Self::CommitCoverage(_) => "commit_coverage",
            Self::RenameNamespace { .. } => "rename_namespace",
        }
    }
}

impl CommandBody {
    /// Rejects a command that raises the version beyond what this binary reads, because this binary cannot
    /// have written it.
    const fn check(&self, kind: EnvelopeKind) -> Result<(), EnvelopeError> {
        let version = self.since_version();
        if version <= COMMAND_VERSION {
            Ok(())
        } else {
            Err(EnvelopeError::Version { what: kind.what, version, version_max: COMMAND_VERSION })
        }
    }

    /// Encodes the body for proposing through another member, which supplies the timestamp.
    ///
    /// # Errors
    /// [`EnvelopeError::TooLong`] above 4 GiB.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        EnvelopeKind { version: self.since_version(), ..BODY }.encode(self)
    }

    /// Decodes a body that spans all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        let body: Self = BODY.decode(bytes)?;
        body.check(BODY)?;
        Ok(body)
    }
}

impl Command {
    /// Encodes the command for storage.
    ///
    /// # Errors
    /// [`EnvelopeError::TooLong`] above 4 GiB.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        EnvelopeKind { version: self.body.since_version(), ..COMMAND }.encode(self)
    }

    /// Reads the version from an encoded command's header, or returns `None` if it is not a command. Checks
    /// nothing else.
    #[must_use]
    pub fn version_of(bytes: &[u8]) -> Option<u16> {
        COMMAND.version_of(bytes)
    }

    /// Decodes a command that spans all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        let command: Self = COMMAND.decode(bytes)?;
        command.body.check(COMMAND)?;
        Ok(command)
    }
}

impl Reply {
    /// Encodes the reply for transmission.
    ///
    /// # Errors
    /// [`EnvelopeError::TooLong`] above 4 GiB.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        REPLY.encode(self)
    }

    /// Decodes a reply that spans all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        REPLY.decode(bytes)
    }
}
