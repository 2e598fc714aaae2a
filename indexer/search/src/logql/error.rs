//! LogQL query errors. Their messages are shown to users.

use crate::native::SearchError;
use crate::query::QueryError;
use siltstone_core::ErrorKind;
use siltstone_logql::{EvalError, ParseError};
use siltstone_runtime::usage::LimitError;

/// A failed LogQL query.
#[derive(Debug, thiserror::Error)]
pub enum LogQlError {
    /// The search failed because of the view, the model or missing permissions.
    #[error(transparent)]
    Search(#[from] SearchError),
    /// Evaluation failed on these entries or exceeded a limit.
    #[error(transparent)]
    Evaluate(#[from] EvalError),
    /// The query of a native search has the form of LogQL, but does not parse.
    #[error("invalid LogQL: {0}")]
    Parse(#[from] ParseError),
    /// A native search has an option that LogQL does not support.
    #[error("cannot use {what} with LogQL: remove the option, or write a native query")]
    NativeOnly {
        /// The option.
        what: &'static str,
    },
    /// A native search has a shard filter, whose result is not limited to the time range.
    #[error("log shard filters are supported only by the Loki API: send the query to query_range")]
    ShardFilterInSearch,
    /// A log query was sent as an instant query.
    #[error("a log query cannot run as an instant query: it needs a time range (query_range)")]
    LinesAtOneTime,
    /// A delete has a stage other than a line filter.
    #[error(
        "a delete supports only a stream selector and line filters; to delete by the value of a field, use \
         `siltstone delete`"
    )]
    DeleteStage,
    /// A delete names an index.
    #[error(
        "cannot delete with __index__, because an index can change while the delete runs; select the \
         entries by their labels instead"
    )]
    DeleteIndex,
    /// The selectors of a query name different indexes.
    #[error(
        "all selectors of a query must have the same __index__, which must be the requested index, if any"
    )]
    MixedIndexes,
    /// The result has more streams than the limit.
    #[error("too many streams: there are more than {max}; narrow the selector or the time range")]
    TooManyStreams {
        /// The limit.
        max: usize,
    },
    /// `shard_like` or `__shard_neighbors__` refers to a log shard that does not exist.
    #[error("failed to find log shards like {uri:?}: no log shard in these namespaces has this URI")]
    NoShard {
        /// The requested URI.
        uri: String,
    },
    /// The value of `__shard_overlaps__` is not a time.
    #[error(
        "invalid time {text:?}: expected a timestamp such as 2026-03-02T04:00:00Z, or an empty value for \
         the query's time range"
    )]
    ShardTime {
        /// The value.
        text: String,
    },
    /// A shard filter is used where it cannot be applied.
    #[error(
        "{name} can be used only once, with = and without or, in a log query; metric queries and explain do \
         not support it"
    )]
    ShardFilter {
        /// The label name of the filter.
        name: String,
    },
}

impl From<QueryError> for LogQlError {
    fn from(error: QueryError) -> Self {
        Self::Search(error.into())
    }
}

impl From<LimitError> for LogQlError {
    fn from(error: LimitError) -> Self {
        Self::Search(error.into())
    }
}

impl LogQlError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Search(error) => error.kind(),
            Self::Evaluate(error) => error.kind(),
            Self::LinesAtOneTime
            | Self::Parse(_)
            | Self::NativeOnly { .. }
            | Self::ShardFilterInSearch
            | Self::DeleteStage
            | Self::DeleteIndex
            | Self::MixedIndexes
            | Self::NoShard { .. }
            | Self::ShardTime { .. }
            | Self::ShardFilter { .. }
            | Self::TooManyStreams { .. } => ErrorKind::InvalidInput,
        }
    }
}
