//! Errors that fail a whole write. Rejections of individual entries are not errors.

use crate::limits::LimitError;
use siltstone_core::ErrorKind;
use siltstone_metadata_client::ClientError;
use siltstone_runtime::storage::StoreUnavailable;
use siltstone_runtime::task::TaskError;
use siltstone_store::StoreError;

/// A failed write. None of the request's entries was acknowledged.
#[derive(Clone, Debug, thiserror::Error)]
pub enum IngestError {
    /// Uploading the batch failed.
    #[error("failed to write a batch to the object store: {0}")]
    Store(#[from] StoreError),
    /// The object store is unavailable.
    #[error("write failed: {0}; no entries were stored, so retry the request")]
    StoreUnavailable(#[from] StoreUnavailable),
    /// The object store is responding, but the upload timed out.
    #[error(
        "failed to write a batch to the object store: {bytes} bytes timed out after {waited_ms} ms; no \
         entries were stored, so retry the request"
    )]
    StoreLate {
        /// The size of the batch.
        bytes: usize,
        /// The time waited.
        waited_ms: u128,
    },
    /// The commit failed, or its response was lost.
    #[error("failed to commit a batch: {0}")]
    Metadata(#[from] ClientError),
    /// The writer is restarting in a new epoch and has discarded its uncommitted entries.
    #[error(
        "write failed: the writer is restarting ({cause}); retry the request (with the same key it is \
         stored only once)"
    )]
    Restarted {
        /// The cause of the restart.
        cause: String,
        /// The category of the cause.
        kind: ErrorKind,
    },
    /// The group is unavailable, so the outcome of a commit is unknown until it returns.
    #[error(
        "write outcome unknown: the entries may or may not be stored, which cannot be determined until the \
         metadata group is back ({cause}); retry the request (with the same key it is stored only once)"
    )]
    OutcomeUnknown {
        /// The underlying error.
        cause: String,
    },
    /// Entries without a key were forwarded to other members, and some were or may have been stored.
    #[error(
        "write outcome unknown: some entries may have been stored ({cause}); they have no key, so a retry \
         may create duplicates"
    )]
    MaybeWritten {
        /// The underlying error.
        cause: String,
    },
    /// Earlier requests have already waited longer than a typical sender's retry timeout.
    #[error(
        "write failed: earlier requests are taking too long; no entries were stored, so retry the request \
         in a moment"
    )]
    Slow,
    /// The writer thread panicked or never started; it does not exit while its queue is open. The kind is
    /// retryable although this is a bug, because senders drop entries after an internal error, and another
    /// indexer can still accept them.
    #[error(
        "internal error: the writer thread has failed; see the server log, restart this indexer and report \
         this as a bug"
    )]
    WriterFailed,
    /// A flush task panicked or was cancelled.
    #[error(transparent)]
    Task(#[from] TaskError),
    /// A write limit that several namespaces share rejected the request.
    #[error(transparent)]
    Limited(#[from] LimitError),
    /// The client key is invalid.
    #[error("invalid write request: {reason}")]
    Key {
        /// The reason.
        reason: &'static str,
    },
    /// The request's sequence is older than the deduplication window.
    #[error(
        "write failed: sequence {sequence} is 64 or more behind {newest}, the newest of this producer, so \
         it cannot be checked for duplicates; resend it with a new sequence if it was not sent before. A \
         sender that never runs this far ahead of its acknowledgements can set in_order"
    )]
    TooFarBehind {
        /// The request's sequence.
        sequence: u64,
        /// The producer's newest sequence.
        newest: u64,
    },
    /// The request exceeds the size limit.
    #[error("write failed: the request has {bytes} bytes, the limit is {bytes_max}; send smaller requests")]
    TooLarge {
        /// Bytes of bodies and attributes.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The decoded request would not fit into the memory for writes.
    #[error(
        "write failed: the decoded request needs about {} MiB of memory, the limit is {} MiB; send smaller \
         requests, or give the server more memory (--memory)",
        bytes.div_ceil(1 << 20),
        bytes_max >> 20
    )]
    TooMuchMemory {
        /// The estimated memory.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// Other requests hold the memory that this one needs.
    #[error(
        "request rejected: other requests are using all the request memory; retry in a moment, or give the \
         server more memory (--memory)"
    )]
    Busy,
    /// The request has entries for more namespaces than fit in one commit.
    #[error(
        "write failed: the request has entries for {namespaces} namespaces, more than fit in one commit; \
         split it into several requests"
    )]
    TooManyNamespaces {
        /// The number of namespaces.
        namespaces: usize,
    },
    /// The rows that a request replaces do not fit in one commit.
    #[error(
        "write failed: the request replaces entries in {chunks} chunks, the limit is {chunks_max}; send \
         fewer ids per request"
    )]
    TooManyReplaced {
        /// The number of chunks.
        chunks: usize,
        /// The limit.
        chunks_max: usize,
    },
    /// Storing the entries without their rules could store values that must be masked.
    #[error(
        "write failed: cannot use the ingest rules of namespace {namespace:?}: {cause}; upgrade this \
         indexer, or replace the rules"
    )]
    UnusableRules {
        /// The namespace.
        namespace: String,
        /// The underlying error.
        cause: String,
    },
    /// The entries with the same ids could not be found.
    #[error("write failed: cannot look up ids in namespace {namespace:?}: {cause}")]
    Lookup {
        /// The namespace.
        namespace: String,
        /// The underlying error.
        cause: String,
        /// Its category.
        kind: ErrorKind,
    },
}

impl IngestError {
    /// Whether entries whose flush failed with this error may be committed, now or later.
    pub(super) const fn is_in_doubt(&self) -> bool {
        // A batch that was not uploaded is never committed, and a definite rejection by the group is final.
        !matches!(
            self,
            Self::Store(_)
                | Self::StoreUnavailable(_)
                | Self::StoreLate { .. }
                | Self::Lookup { .. }
                | Self::Metadata(ClientError::Unavailable { .. } | ClientError::TooLong { .. })
        )
    }

    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => match error.kind() {
                // Even if the object was written, its entries are not committed. A throttling store is not a
                // write limit.
                kind if kind.is_retryable() => ErrorKind::Unavailable,
                kind => kind,
            },
            Self::StoreUnavailable(_) | Self::StoreLate { .. } => ErrorKind::Unavailable,
            Self::Metadata(error) => match error.kind() {
                // Epochs are internal to the writer. To the caller, the server is restarting.
                ErrorKind::Fenced | ErrorKind::Conflict => ErrorKind::Unavailable,
                kind => kind,
            },
            Self::Restarted { kind, .. } | Self::Lookup { kind, .. } => *kind,
            Self::OutcomeUnknown { .. } | Self::MaybeWritten { .. } => ErrorKind::Unknown,
            Self::Task(error) => error.kind(),
            Self::WriterFailed | Self::Slow | Self::Busy | Self::UnusableRules { .. } => {
                ErrorKind::Unavailable
            }
            Self::Limited(_) => ErrorKind::Throttled,
            Self::TooFarBehind { .. } => ErrorKind::Conflict,
            Self::Key { .. }
            | Self::TooLarge { .. }
            | Self::TooMuchMemory { .. }
            | Self::TooManyNamespaces { .. }
            | Self::TooManyReplaced { .. } => ErrorKind::InvalidInput,
        }
    }
}
