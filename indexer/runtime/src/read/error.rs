//! Errors from opening or reading a view.

use crate::task::TaskError;
use crate::usage::LimitError;
use siltstone_core::{
    BatchId, ChunkId, CommitToken, ErrorKind, ModelId, NamespaceId, PackId, RowAddress, SegmentId,
    VectorIndexId, VectorSetId,
};
use siltstone_format::vectors::PatternVectorsError;
use siltstone_format::{DecodeError, RowsError};
use siltstone_metadata_client::ClientError;
use siltstone_segment::{FetchError, SegmentError};
use siltstone_store::StoreError;
use siltstone_vector::VectorError;
use tokio::task::JoinError;

/// A failure to open or read a view.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A request to the metadata group failed.
    #[error("failed to open a view: {0}")]
    Metadata(#[from] ClientError),
    /// The requested commit has not reached this process yet.
    #[error(
        "failed to open a view that covers commit {token}: after {waited_ms} ms, this server has only \
         reached {newest}; try again"
    )]
    Behind {
        /// The requested commit.
        token: CommitToken,
        /// The newest commit known to this process.
        newest: CommitToken,
        /// The time waited.
        waited_ms: u64,
    },
    /// A segment in an old format, which is read whole, exceeds the memory for queries.
    #[error(
        "failed to open a segment: the query needs {} MiB of memory, and this process has {} MiB for queries; give it more memory \
         (--memory) until its old segments are rebuilt",
        bytes >> 20,
        bytes_max >> 20
    )]
    TooLarge {
        /// The memory needed.
        bytes: u64,
        /// The limit for all queries together.
        bytes_max: u64,
    },
    /// The entries of the result exceed the size limit.
    #[error("result too large: its entries exceed {} MiB; use a lower limit, or give the server more memory (--memory)", bytes_max >> 20)]
    ResultTooLarge {
        /// The limit.
        bytes_max: u64,
    },
    /// No queried namespace has the requested index.
    #[error("no index {name:?} covers the queried namespaces; run siltstone index list to see their indexes")]
    UnknownIndex {
        /// Its name.
        name: String,
    },
    /// The index ignores every word of the query.
    #[error(
        "the query has only stop words of index {index:?}; add another word, or search the default index"
    )]
    OnlyStopWords {
        /// Its name.
        index: String,
    },
    /// The query was stopped.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The results in progress exceed their combined memory limit.
    #[error(
        "large results are using all of the server's result memory (--memory); try again, or request fewer entries"
    )]
    TooManyResults,
    /// The open exports exceed their combined memory limit.
    #[error("too many exports are open for the server's memory (--memory); try again when one has ended")]
    TooManyExports,
    /// An object can't be read.
    #[error("failed to read {what}: {source}")]
    Store {
        /// The data being read.
        what: String,
        /// The cause.
        source: StoreError,
    },
    /// A stored block is corrupt.
    #[error("failed to read {what} of {key}: {source}")]
    Corrupt {
        /// The data being read.
        what: String,
        /// The object.
        key: String,
        /// The cause.
        source: DecodeError,
    },
    /// A column of a chunk is invalid although its checksum matches.
    #[error("failed to read rows of chunk {chunk}: {source}")]
    Chunk {
        /// The chunk.
        chunk: ChunkId,
        /// The cause.
        source: DecodeError,
    },
    /// The data belongs to a different namespace than the manifest records, so the manifest or the object is
    /// corrupt (NS-1).
    #[error(
        "NS-1: failed to read {what} of {key}: it belongs to namespace {found}, but the manifest records \
         {namespace}"
    )]
    OtherNamespace {
        /// The data being read.
        what: String,
        /// The object.
        key: String,
        /// The namespace in the manifest.
        namespace: NamespaceId,
        /// The namespace in the stored data.
        found: NamespaceId,
    },
    /// A slice's rows do not match its record, so the manifest or the object is corrupt (RA-1).
    #[error(
        "RA-1: failed to read {what} of {key}: it has {found} rows, but the manifest records {rows} from \
         offset {first_offset}"
    )]
    OtherRows {
        /// The data being read.
        what: String,
        /// The object.
        key: String,
        /// The first offset in the manifest.
        first_offset: u16,
        /// The row count in the manifest.
        rows: u16,
        /// The row count in the stored data.
        found: usize,
    },
    /// The rows of a chunk exceed the size of a block, so its columns are corrupt.
    #[error("failed to read rows of chunk {chunk}: {source}")]
    Cut {
        /// The chunk.
        chunk: ChunkId,
        /// The cause.
        source: RowsError,
    },
    /// A stored segment is corrupt.
    #[error("failed to open segment {segment} of {key}: {source}")]
    Segment {
        /// The segment.
        segment: SegmentId,
        /// The object.
        key: String,
        /// The cause.
        source: SegmentError,
    },
    /// A stored set of pattern vectors is corrupt.
    #[error("failed to open vector set {set} of {key}: {source}")]
    VectorSet {
        /// The vector set.
        set: VectorSetId,
        /// The object.
        key: String,
        /// The cause.
        source: Box<PatternVectorsError>,
    },
    /// A set belongs to a different model than the manifest records, due to a corrupt manifest or a bug
    /// (VE-1).
    #[error(
        "VE-1: failed to open vector set {set} of {key}: it belongs to model {found}, but the manifest \
         records {model}"
    )]
    OtherModel {
        /// The vector set.
        set: VectorSetId,
        /// The object.
        key: String,
        /// The model in the manifest.
        model: ModelId,
        /// The model of the set.
        found: ModelId,
    },
    /// A stored vector index is corrupt.
    #[error("failed to read vector index {index} of {key}: {source}")]
    VectorIndex {
        /// The index.
        index: VectorIndexId,
        /// The object.
        key: String,
        /// The cause.
        source: VectorError,
    },
    /// The stored addresses of an index are corrupt.
    #[error("failed to read the addresses of vector index {index} of {key}: {source}")]
    IndexAddresses {
        /// The index.
        index: VectorIndexId,
        /// The object.
        key: String,
        /// The cause.
        source: DecodeError,
    },
    /// An index does not match its record, due to a corrupt manifest or a bug.
    #[error(
        "failed to open vector index {index} of {key}: its namespace, field, dimension or rows do not match \
         the manifest"
    )]
    OtherIndex {
        /// The index.
        index: VectorIndexId,
        /// The object.
        key: String,
    },
    /// A vector index is already known to be damaged.
    #[error("{text}")]
    DamagedIndex {
        /// The original message.
        text: String,
    },
    /// Stored vectors have a different dimension than their field, due to a corrupt manifest or a bug.
    #[error(
        "failed to read the vectors {field:?} of chunk {chunk}: they do not match the field's declaration"
    )]
    VectorDimension {
        /// The chunk.
        chunk: ChunkId,
        /// The field.
        field: String,
    },
    /// A pack references an object that is not in the manifest. This is a bug.
    #[error("failed to read pack {pack}: its object is not in the manifest")]
    UnknownObject {
        /// The pack.
        pack: PackId,
    },
    /// A slice references a batch that is not in the manifest. This is a bug.
    #[error("failed to read a slice of batch {batch}: the batch is not in the manifest")]
    UnknownBatch {
        /// The batch.
        batch: BatchId,
    },
    /// No pack in this view contains the chunk, due to a corrupt manifest or a bug.
    #[error("failed to read chunk {chunk}: no pack in this view contains it")]
    NoChunk {
        /// The chunk.
        chunk: ChunkId,
    },
    /// No row has this address in this view.
    #[error("failed to read row {address}: it does not exist in this view")]
    NoRow {
        /// The address.
        address: RowAddress,
    },
    /// A task panicked or was cancelled.
    #[error(transparent)]
    Task(TaskError),
}

impl From<JoinError> for ReadError {
    fn from(error: JoinError) -> Self {
        Self::Task(error.into())
    }
}

impl ReadError {
    /// Whether stored bytes are missing or fail verification. A mismatch with the manifest does not count,
    /// because the object may be intact.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Store { source, .. } => super::damaged_objects::is_lost(source),
            Self::Corrupt { source, .. } => source.kind() == ErrorKind::Corrupt,
            Self::Segment { .. } | Self::VectorSet { .. } => self.kind() == ErrorKind::Corrupt,
            _ => false,
        }
    }

    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Metadata(error) => error.kind(),
            Self::Task(error) => error.kind(),
            Self::Behind { .. } => ErrorKind::Unavailable,
            Self::UnknownIndex { .. } => ErrorKind::NotFound,
            Self::OnlyStopWords { .. } => ErrorKind::InvalidInput,
            Self::TooLarge { .. } | Self::ResultTooLarge { .. } => ErrorKind::Exhausted,
            Self::Limit(error) => error.kind(),
            Self::TooManyResults | Self::TooManyExports => ErrorKind::Throttled,
            Self::Store { source, .. } => match source.kind() {
                // A missing object that the manifest references is corruption, not a client error.
                ErrorKind::NotFound | ErrorKind::InvalidInput => ErrorKind::Corrupt,
                kind => kind,
            },
            Self::Corrupt { .. }
            | Self::OtherNamespace { .. }
            | Self::OtherRows { .. }
            | Self::Chunk { .. }
            | Self::Cut { .. }
            | Self::OtherIndex { .. }
            | Self::IndexAddresses { .. }
            | Self::DamagedIndex { .. }
            | Self::OtherModel { .. }
            | Self::VectorDimension { .. } => ErrorKind::Corrupt,
            Self::VectorSet { source, .. } => source.kind(),
            Self::Segment { source, .. } => source.kind(),
            Self::VectorIndex { source, .. } => source.kind(),
            Self::UnknownObject { .. }
            | Self::UnknownBatch { .. }
            | Self::NoRow { .. }
            | Self::NoChunk { .. } => ErrorKind::Internal,
        }
    }
}

impl From<ReadError> for FetchError {
    fn from(error: ReadError) -> Self {
        Self { kind: error.kind(), source: Box::new(error) }
    }
}
