//! Transport-independent query errors. Each has a kind, a code, the invalid request fields and a message.
//!
//! Messages put field names in backticks, so that a client can substitute its own names for them.

use super::request::LIMIT_MAX;
use crate::query::QueryError;
use siltstone_core::ids::ParseCommitTokenError;
use siltstone_core::model::ModelIdError;
use siltstone_core::{ErrorKind, ModelId, Principal, ScopeError};
use siltstone_cost::Micros;
use siltstone_query::ParseError;
use siltstone_runtime::models::ModelError;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::LimitError;

/// The maximum number of namespaces in one query.
pub const NAMESPACES_MAX: usize = 1_000;

/// A failed query.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The query specifies no namespace.
    #[error(
        "no namespace specified: a query needs at least one (`namespaces`); there is no default, and * \
         selects all that you can read"
    )]
    NoNamespace,
    /// The query specifies more namespaces than the limit.
    #[error("too many namespaces: a query can specify at most {NAMESPACES_MAX}")]
    TooManyNamespaces,
    /// A glob matches no readable namespace.
    #[error("no namespace that you can read matches {glob:?}")]
    NoMatch {
        /// The requested glob.
        glob: String,
    },
    /// The window does not follow its baseline.
    #[error(
        "invalid time range: `new_since_ns` must be after `start_ns`, where the baseline begins, and before \
         `end_ns`"
    )]
    NewSince,
    /// The caller has no permission to read the namespace.
    #[error(
        "permission denied: {principal} cannot read namespace {namespace:?}; contact an administrator of \
         that namespace"
    )]
    NotAllowed {
        /// The caller.
        principal: Principal,
        /// The requested namespace.
        namespace: String,
    },
    /// The query does not parse.
    #[error("{}", .0.render())]
    Query(Box<ParseError>),
    /// The time range ends before it starts.
    #[error("invalid time range: `start_ns` must be before `end_ns`")]
    Time,
    /// The commit token is invalid.
    #[error(transparent)]
    CommitToken(#[from] ParseCommitTokenError),
    /// The model id is invalid.
    #[error(transparent)]
    ModelId(#[from] ModelIdError),
    /// The limit is above the maximum.
    #[error(
        "invalid limit: {limit} exceeds the maximum of {LIMIT_MAX}; narrow the query or its time range \
         instead"
    )]
    Limit {
        /// The requested limit.
        limit: u32,
    },
    /// The estimated cost exceeds the caller's limit.
    #[error(
        "query too expensive: estimated at ${estimate}, but `max_cost_micros` allows ${max}; narrow its \
         time range or its namespaces"
    )]
    MaxCost {
        /// The estimated cost.
        estimate: Micros,
        /// The caller's limit.
        max: Micros,
    },
    /// The page token is invalid.
    #[error("invalid page token: `page` must be the token returned with the previous page")]
    Page,
    /// The entries have changed since the previous page, whose last row is no longer in the ranking.
    #[error(
        "the page token in `page` has expired, because entries were deleted or added; repeat the search from its first page"
    )]
    PageExpired,
    /// The reader of an export has stopped reading.
    #[error("the export was stopped, because its client read nothing for {} s; start it again", .0.as_secs())]
    Stalled(std::time::Duration),
    /// The step is negative.
    #[error("invalid step: expected a positive number of nanoseconds, or 0 to let the server choose")]
    Step,
    /// The target of a vector search is missing or specified twice.
    #[error("invalid vector search: {what}")]
    Like {
        /// How to fix the request.
        what: &'static str,
    },
    /// `near:` is combined with an explicit order.
    #[error("invalid order: near: already orders results by similarity; omit `order`")]
    NearAndOrder,
    /// `near:` is combined with a vector search.
    #[error(
        "invalid vector search: it cannot be combined with near:, which has its own order; omit one of the \
         two"
    )]
    NearAndEntryVectors,
    /// A vector search is combined with another order.
    #[error("invalid vector search: results are ordered by distance; omit `order` and `collapse_patterns`")]
    EntryVectorsAndOrder,
    /// Collapsing by pattern is requested without `near:`.
    #[error("showing one row per pattern requires near:; for other queries, list the patterns")]
    CollapseWithoutNear,
    /// `near:` is used in an operation whose result has no order.
    #[error(
        "cannot {what} with near:, which ranks entries but does not filter them; remove it, or filter by \
         pattern:ID"
    )]
    NearWithoutOrder {
        /// The requested operation.
        what: &'static str,
    },
    /// A vector is given for an operation that does not support one.
    #[error("cannot {what} with a vector: only search and count support entry vectors")]
    EntryVectorsHere {
        /// The requested operation.
        what: &'static str,
    },
    /// The query's stages do not fit the operation.
    #[error("cannot {what}: change the stages after |")]
    Stages {
        /// The requested operation.
        what: &'static str,
    },
    /// The model is not registered with the metadata group.
    #[error("semantic search failed: unknown model {model}")]
    UnknownModel {
        /// The model.
        model: ModelId,
    },
    /// No model has embedded all patterns yet.
    #[error("semantic search is unavailable: no model is serving yet; try again in a moment")]
    NoModel,
    /// A model failed to load or run.
    #[error(transparent)]
    Model(#[from] ModelError),
    /// A delete failed.
    #[error(transparent)]
    Delete(#[from] super::DeleteError),
    /// The query was cancelled or reached a server limit.
    #[error(transparent)]
    Stopped(#[from] LimitError),
    /// The view can't be opened.
    #[error(transparent)]
    View(Box<ReadError>),
    /// Query execution failed.
    #[error(transparent)]
    Engine(Box<QueryError>),
    /// A worker thread ended unexpectedly. This is a bug.
    #[error("failed to {what}: the worker thread ended unexpectedly; see the server log")]
    Thread {
        /// The operation that failed.
        what: &'static str,
    },
    /// A row from another namespace was blocked from the result. This is a bug.
    #[error(
        "NS-2: a row from another namespace was blocked from the result; this is a bug, please report it"
    )]
    OtherNamespace,
}

impl From<ParseError> for SearchError {
    fn from(error: ParseError) -> Self {
        Self::Query(Box::new(error))
    }
}

impl From<ReadError> for SearchError {
    fn from(error: ReadError) -> Self {
        Self::View(Box::new(error))
    }
}

impl From<QueryError> for SearchError {
    fn from(error: QueryError) -> Self {
        Self::Engine(Box::new(error))
    }
}

impl From<ScopeError> for SearchError {
    fn from(error: ScopeError) -> Self {
        match error {
            ScopeError::NoNamespace => Self::NoNamespace,
            ScopeError::Read { principal, namespace } => Self::NotAllowed { principal, namespace },
        }
    }
}

impl SearchError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotAllowed { .. } => ErrorKind::PermissionDenied,
            Self::UnknownModel { .. } => ErrorKind::NotFound,
            Self::NoModel | Self::Stalled(_) => ErrorKind::Unavailable,
            Self::Model(error) => error.kind(),
            Self::Delete(error) => error.kind(),
            Self::Stopped(error) => error.kind(),
            Self::View(error) => error.kind(),
            Self::Engine(error) => error.kind(),
            Self::Thread { .. } | Self::OtherNamespace => ErrorKind::Internal,
            _ => ErrorKind::InvalidInput,
        }
    }

    /// Returns the machine-readable error code, which is stable when the message changes.
    #[must_use]
    pub fn code(&self) -> &'static str {
        self.parts().0
    }

    /// Returns the wire names of the invalid request fields. Empty if the request is not at fault.
    #[must_use]
    pub fn fields(&self) -> &'static [&'static str] {
        self.parts().1
    }

    fn parts(&self) -> (&'static str, &'static [&'static str]) {
        match self {
            Self::NoNamespace => ("no_namespace", &["namespaces"]),
            Self::TooManyNamespaces => ("too_many_namespaces", &["namespaces"]),
            Self::NotAllowed { .. } => ("not_allowed", &["namespaces"]),
            Self::NoMatch { .. } => ("no_match", &["namespaces"]),
            Self::NewSince => ("time_range", &["new_since_ns", "start_ns", "end_ns"]),
            Self::Query(_) | Self::Stages { .. } => ("query", &["query"]),
            Self::Time => ("time_range", &["start_ns", "end_ns"]),
            Self::CommitToken(_) => ("commit_token", &["min_commit"]),
            Self::ModelId(_) => ("model_id", &["model"]),
            Self::Limit { .. } => ("limit", &["limit"]),
            Self::MaxCost { .. } => ("max_cost", &["max_cost_micros"]),
            Self::Page | Self::PageExpired => ("page", &["page"]),
            Self::Step => ("step", &["step_ns"]),
            Self::Like { .. } => ("like", &["vector"]),
            Self::NearAndOrder => ("near_and_order", &["order"]),
            Self::NearAndEntryVectors => ("near_and_vector", &["query", "vector"]),
            Self::EntryVectorsAndOrder => ("vector_and_order", &["order", "collapse_patterns"]),
            Self::CollapseWithoutNear => ("collapse_without_near", &["collapse_patterns"]),
            Self::NearWithoutOrder { .. } => ("near_without_order", &["query"]),
            Self::EntryVectorsHere { .. } => ("vector_not_here", &["vector"]),
            Self::UnknownModel { .. } => ("unknown_model", &["model"]),
            Self::Stopped(error) => (error.code(), &[]),
            Self::Delete(super::DeleteError::Query { .. }) => ("query", &["query"]),
            Self::Delete(super::DeleteError::Permission { .. }) => ("not_allowed", &["namespace"]),
            Self::NoModel => ("no_model", &[]),
            Self::View(error) if matches!(**error, ReadError::Behind { .. }) => ("behind", &["min_commit"]),
            Self::Engine(error) if matches!(**error, QueryError::EntryVectors { .. }) => {
                ("vector", &["vector"])
            }
            Self::Delete(_)
            | Self::Stalled(_)
            | Self::Model(_)
            | Self::View(_)
            | Self::Engine(_)
            | Self::Thread { .. }
            | Self::OtherNamespace => (self.kind().as_str(), &[]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_invalid_fields_not_cli_flags() {
        let what = "count";
        let errors = [
            SearchError::NoNamespace,
            SearchError::TooManyNamespaces,
            SearchError::Time,
            SearchError::Limit { limit: 20_000 },
            SearchError::Page,
            SearchError::Step,
            SearchError::NearAndOrder,
            SearchError::NearAndEntryVectors,
            SearchError::EntryVectorsAndOrder,
            SearchError::CollapseWithoutNear,
            SearchError::NearWithoutOrder { what },
            SearchError::EntryVectorsHere { what },
            SearchError::NoModel,
        ];
        for error in errors {
            let text = error.to_string();
            let named: Vec<&str> = text.split('`').skip(1).step_by(2).collect();
            assert!(named.iter().all(|name| error.fields().contains(name)), "{text}");
            assert!(!text.contains("--") && !text.contains("siltstone"), "{text}");
        }
    }
}
