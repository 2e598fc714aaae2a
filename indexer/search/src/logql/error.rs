//! Why a query of LogQL has no answer. The text is what users read.

use crate::answer::AnswerError;
use crate::query::QueryError;
use siltstone_core::ErrorKind;
use siltstone_logql::EvalError;
use siltstone_runtime::usage::LimitError;

/// Why a query of LogQL has no answer.
#[derive(Debug, thiserror::Error)]
pub enum LogQlError {
    /// Nothing was found out: the view, the model, or a namespace that may not be read.
    #[error(transparent)]
    Answer(#[from] AnswerError),
    /// The query has no answer on these entries, or not within its limits.
    #[error(transparent)]
    Evaluate(#[from] EvalError),
    /// Lines have no place at one time.
    #[error("ask for lines at one time: a query for lines needs a range of time (query_range)")]
    LinesAtOneTime,
    /// More streams than an answer has room for.
    #[error("list streams: there are more than {max}; select fewer, or take a shorter time range")]
    TooManyStreams {
        /// The limit.
        max: usize,
    },
    /// `shard_like` names what is not there.
    #[error("find log shards like {uri:?}: these namespaces have none with this URI")]
    NoShard {
        /// What it names.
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
