//! Errors of query execution.

use siltstone_core::{ErrorKind, with_causes};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::LimitError;
use siltstone_segment::SegmentError;

/// A failure during query execution.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// Searching a leaf failed.
    #[error("failed to search namespace {namespace:?}: {}", with_causes(.source))]
    Source {
        /// The namespace.
        namespace: String,
        /// The cause.
        source: SegmentError,
    },
    /// A vector search does not match the stored entry vectors.
    #[error("vector search failed: {reason}")]
    EntryVectors {
        /// The reason.
        reason: String,
    },
    /// Exact counts would use too much memory.
    #[error(
        "failed to count the {what}: there are more than {most}, or more than fit into the server's \
         --memory; narrow the query or its time range"
    )]
    TooManyGroups {
        /// The items being counted.
        what: String,
        /// The limit.
        most: usize,
    },
    /// An intermediate result of a stage is too large.
    #[error("{what} more than {most} {items}; narrow the query or its time range")]
    StageLimit {
        /// The stage and a verb.
        what: &'static str,
        /// The limit.
        most: usize,
        /// What is counted.
        items: &'static str,
    },
    /// Even a small part of an aggregation does not fit into memory.
    #[error(
        "failed to aggregate the {what}: there is not enough memory; narrow the query or its time range, or \
         raise the server's --memory"
    )]
    NoMemory {
        /// The items being aggregated.
        what: String,
    },
    /// A part of a delete's query has several possible meanings.
    #[error("cannot delete with an ambiguous query: {reason}")]
    Ambiguous {
        /// The part, and how to write it instead.
        reason: String,
    },
    /// A delete names a field that no entry has.
    #[error(
        "nothing was deleted: no entry has a field {name:?}; check the name, or put the term in double \
         quotes to delete by text"
    )]
    UnknownField {
        /// The field.
        name: String,
    },
    /// Comparing whole values would delete entries that a search for the same query excludes.
    #[error(
        "failed to delete: the query excludes an unquoted value, which some entries have only as words; write \
         -FIELD:\"WORDS\"~0 to keep them, or FIELD!=VALUE to delete them"
    )]
    NegatedWords,
    /// A result refers to a namespace that is not in the view. This is a bug.
    #[error(
        "NS-2: a row from another namespace was blocked from the result; this is a bug, please report it"
    )]
    OtherNamespace,
    /// Reading rows failed.
    #[error(transparent)]
    View(#[from] ReadError),
}

impl From<LimitError> for QueryError {
    fn from(error: LimitError) -> Self {
        Self::View(error.into())
    }
}

impl QueryError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Source { source, .. } => source.kind(),
            Self::View(error) => error.kind(),
            Self::OtherNamespace => ErrorKind::Internal,
            Self::EntryVectors { .. }
            | Self::Ambiguous { .. }
            | Self::UnknownField { .. }
            | Self::NegatedWords
            | Self::StageLimit { .. }
            | Self::TooManyGroups { .. }
            | Self::NoMemory { .. } => ErrorKind::InvalidInput,
        }
    }
}
