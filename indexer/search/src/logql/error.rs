//! LogQL query errors. Their messages are shown to users.

use crate::native::SearchError;
use crate::query::QueryError;
use siltstone_core::ErrorKind;
use siltstone_logql::EvalError;
use siltstone_runtime::usage::LimitError;

/// A failed LogQL query.
#[derive(Debug, thiserror::Error)]
pub enum LogQlError {
    /// The search failed because of the view, the model or missing permissions.
    #[error(transparent)]
    Answer(#[from] SearchError),
    /// Evaluation failed on these entries or exceeded a limit.
    #[error(transparent)]
    Evaluate(#[from] EvalError),
    /// A log query was sent as an instant query.
    #[error("a log query cannot run as an instant query: it needs a time range (query_range)")]
    LinesAtOneTime,
    /// The result has more streams than the limit.
    #[error("too many streams: there are more than {max}; narrow the selector or the time range")]
    TooManyStreams {
        /// The limit.
        max: usize,
    },
    /// `shard_like` refers to a log shard that does not exist.
    #[error("failed to find log shards like {uri:?}: no log shard in these namespaces has this URI")]
    NoShard {
        /// The requested URI.
        uri: String,
    },
}

impl From<QueryError> for LogQlError {
    fn from(error: QueryError) -> Self {
        Self::Answer(error.into())
    }
}

impl From<LimitError> for LogQlError {
    fn from(error: LimitError) -> Self {
        Self::Answer(error.into())
    }
}

impl LogQlError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Answer(error) => error.kind(),
            Self::Evaluate(error) => error.kind(),
            Self::LinesAtOneTime | Self::NoShard { .. } | Self::TooManyStreams { .. } => ErrorKind::InvalidInput,
        }
    }
}
