//! Why a view can't be opened or read.

use crate::task::TaskError;
use crate::usage::LimitError;
use siltstone_core::{BatchId, ChunkId, CommitToken, ErrorKind, ModelId, NamespaceId, PackId, RowAddress, SegmentId, VectorIndexId, VectorSetId};
use siltstone_format::vectors::PatternVectorsError;
use siltstone_format::{DecodeError, RowsError};
use siltstone_metadata_client::ClientError;
use siltstone_segment::SegmentError;
use siltstone_store::StoreError;
use siltstone_vector::VectorError;
use tokio::task::JoinError;

/// Why a view can't be opened or read.
#[derive(Debug, thiserror::Error)]
pub enum ViewError {
    /// The metadata group does not answer as it should.
    #[error("open a view: {0}")]
    Metadata(#[from] ClientError),
    /// The commit that the query asks for is not here yet.
    #[error("open a view that covers commit {token}: after {waited_ms} ms the newest here is {newest}; try again")]
    Behind {
        /// What was asked for.
        token: CommitToken,
        /// What is here.
        newest: CommitToken,
        /// How long it was waited for.
        waited_ms: u64,
    },
    /// What the query asks about is more than this process may hold open.
    #[error(
        "open a view: the query needs {} MiB of memory, and this process has {} MiB for queries; ask about fewer namespaces, or give it more memory \
         (--memory)",
        bytes >> 20,
        bytes_max >> 20
    )]
    TooLarge {
        /// What it needs.
        bytes: u64,
        /// What there is for all queries together.
        bytes_max: u64,
    },
    /// The entries of the answer take too much.
    #[error("answer: its entries have more than {} MiB; ask for fewer (a lower limit), or give the server more memory (--memory)", bytes_max >> 20)]
    LongAnswer {
        /// What they may have.
        bytes_max: u64,
    },
    /// The query was stopped.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// Other queries hold the memory that this one needs.
    #[error("open a view: other queries take the {} MiB of memory that this one needs, for {waited_ms} ms now; try again", bytes >> 20)]
    Busy {
        /// What it needs.
        bytes: u64,
        /// How long it waited.
        waited_ms: u64,
    },
    /// The answers that are being made take too much together.
    #[error("answer: long answers take all of the {} MiB that the server has for them (--memory); try again, or ask for fewer entries", bytes_max >> 20)]
    ManyAnswers {
        /// What they may have.
        bytes_max: u64,
    },
    /// An object can't be read.
    #[error("read {what}: {source}")]
    Store {
        /// What was to be read.
        what: String,
        /// Why not.
        source: StoreError,
    },
    /// A stored block is damaged.
    #[error("read {what} of {key}: {source}; restore the object from a backup")]
    Corrupt {
        /// What was to be read.
        what: String,
        /// The object.
        key: String,
        /// Why not.
        source: DecodeError,
    },
    /// What the manifest names for a namespace is of another one: a damaged manifest or object (NS-1).
    #[error("NS-1: read {what} of {key}: it is of namespace {found}, the manifest says {namespace}")]
    OtherNamespace {
        /// What was to be read.
        what: String,
        /// The object.
        key: String,
        /// The namespace of the manifest.
        namespace: NamespaceId,
        /// The namespace of the bytes.
        found: NamespaceId,
    },
    /// A slice has other rows than its record says: a damaged manifest or object (RA-1).
    #[error("RA-1: read {what} of {key}: it has {found} rows, the manifest says {rows} from offset {first_offset} on")]
    OtherRows {
        /// What was to be read.
        what: String,
        /// The object.
        key: String,
        /// The first offset of the manifest.
        first_offset: u16,
        /// The number of rows of the manifest.
        rows: u16,
        /// The number of rows of the bytes.
        found: usize,
    },
    /// The rows of a chunk are more than a block may hold: damaged columns.
    #[error("read some rows of chunk {chunk}: {source}")]
    Cut {
        /// The chunk.
        chunk: ChunkId,
        /// Why not.
        source: RowsError,
    },
    /// A stored segment is damaged.
    #[error("open segment {segment} of {key}: {source}")]
    Segment {
        /// Which.
        segment: SegmentId,
        /// The object.
        key: String,
        /// Why not.
        source: SegmentError,
    },
    /// A stored set of pattern vectors is damaged.
    #[error("open vector set {set} of {key}: {source}")]
    VectorSet {
        /// Which.
        set: VectorSetId,
        /// The object.
        key: String,
        /// Why not.
        source: Box<PatternVectorsError>,
    },
    /// A set is of another model than the manifest says: a damaged manifest or a bug (VE-1).
    #[error("VE-1: open vector set {set} of {key}: it is of model {found}, the manifest says {model}")]
    OtherModel {
        /// Which.
        set: VectorSetId,
        /// The object.
        key: String,
        /// The model of the manifest.
        model: ModelId,
        /// The model of the set.
        found: ModelId,
    },
    /// A stored index over vectors is damaged.
    #[error("read vector index {index} of {key}: {source}")]
    VectorIndex {
        /// Which.
        index: VectorIndexId,
        /// The object.
        key: String,
        /// Why not.
        source: VectorError,
    },
    /// The stored addresses of an index are damaged.
    #[error("read the addresses of vector index {index} of {key}: {source}")]
    IndexAddresses {
        /// Which.
        index: VectorIndexId,
        /// The object.
        key: String,
        /// Why not.
        source: DecodeError,
    },
    /// An index is not as its record says: a damaged manifest or a bug.
    #[error("open vector index {index} of {key}: its namespace, field, dimension or rows are not those of the manifest")]
    OtherIndex {
        /// Which.
        index: VectorIndexId,
        /// The object.
        key: String,
    },
    /// A stored index over vectors was found damaged before.
    #[error("{text}")]
    DamagedIndex {
        /// What was said then.
        text: String,
    },
    /// Stored vectors have another dimension than their field: a damaged manifest or a bug.
    #[error("read the vectors {field:?} of chunk {chunk}: they are not as the field was declared")]
    VectorDimension {
        /// The chunk.
        chunk: ChunkId,
        /// The field.
        field: String,
    },
    /// The manifest names an object that it does not know: a bug.
    #[error("read pack {pack}: the manifest does not know its object")]
    UnknownObject {
        /// The pack.
        pack: PackId,
    },
    /// The manifest names a slice of a batch that it does not know: a bug.
    #[error("read a slice of batch {batch}: the manifest does not know the batch")]
    UnknownBatch {
        /// The batch.
        batch: BatchId,
    },
    /// No pack of this view has the chunk: a damaged manifest or a bug.
    #[error("read chunk {chunk}: no pack of this view has it")]
    NoChunk {
        /// The chunk.
        chunk: ChunkId,
    },
    /// No row has this address in this view.
    #[error("read row {address}: this view has none there")]
    NoRow {
        /// The address.
        address: RowAddress,
    },
    /// A task panicked or was cancelled.
    #[error(transparent)]
    Task(TaskError),
}

impl From<JoinError> for ViewError {
    fn from(error: JoinError) -> Self {
        Self::Task(error.into())
    }
}

impl ViewError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Metadata(error) => error.kind(),
            Self::Task(error) => error.kind(),
            Self::Behind { .. } => ErrorKind::Unavailable,
            Self::TooLarge { .. } | Self::LongAnswer { .. } => ErrorKind::Exhausted,
            Self::Limit(error) => error.kind(),
            Self::Busy { .. } | Self::ManyAnswers { .. } => ErrorKind::Throttled,
            Self::Store { source, .. } => match source.kind() {
                // An object that the manifest names is gone: that is damage, not a wrong question.
                ErrorKind::NotFound | ErrorKind::InvalidInput => ErrorKind::Corrupt,
                kind => kind,
            },
            Self::Corrupt { .. }
            | Self::OtherNamespace { .. }
            | Self::OtherRows { .. }
            | Self::Cut { .. }
            | Self::OtherIndex { .. }
            | Self::IndexAddresses { .. }
            | Self::DamagedIndex { .. }
            | Self::OtherModel { .. }
            | Self::VectorDimension { .. } => ErrorKind::Corrupt,
            Self::VectorSet { source, .. } => source.kind(),
            Self::Segment { source, .. } => source.kind(),
            Self::VectorIndex { source, .. } => source.kind(),
            Self::UnknownObject { .. } | Self::UnknownBatch { .. } | Self::NoRow { .. } | Self::NoChunk { .. } => ErrorKind::Internal,
        }
    }
}
