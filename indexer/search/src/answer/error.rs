//! Why there is no answer, in terms that every transport can carry: a kind, a code, the fields of the request that are wrong, and a message.
//!
//! A message names such a field in backticks, so that whoever knows it under another name can put that there.

use super::request::LIMIT_MAX;
use crate::query::QueryError;
use siltstone_core::ids::ParseCommitTokenError;
use siltstone_core::model::ModelIdError;
use siltstone_core::{ErrorKind, ModelId, Principal, ScopeError};
use siltstone_cost::Micros;
use siltstone_query::ParseError;
use siltstone_runtime::models::ModelError;
use siltstone_runtime::read::ViewError;
use siltstone_runtime::usage::LimitError;

/// Namespaces that one query may name.
pub const NAMESPACES_MAX: usize = 1_000;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum AnswerError {
    /// A query must say where it looks.
    #[error("choose namespaces: a query names at least one (`namespaces`); there is no default, and * stands for all that you may read")]
    NoNamespace,
    /// More namespaces than a view is opened for.
    #[error("choose namespaces: a query names at most {NAMESPACES_MAX}")]
    TooManyNamespaces,
    /// A glob stands for nothing.
    #[error("choose namespaces: none that you may read matches {glob:?}")]
    NoMatch {
        /// What was asked for.
        glob: String,
    },
    /// The window does not follow its baseline.
    #[error("choose a time: `new_since_ns` must lie after `start_ns`, where the baseline begins, and before `end_ns`")]
    NewSince,
    /// Not this caller's namespace.
    #[error("read namespace {namespace:?}: {principal} is not allowed to; ask an administrator of that namespace")]
    NotAllowed {
        /// Who calls.
        principal: Principal,
        /// What was asked for.
        namespace: String,
    },
    /// The query is none.
    #[error("{}", .0.render())]
    Query(Box<ParseError>),
    /// The time range ends before it starts.
    #[error("choose a time: `start_ns` must lie before `end_ns`")]
    Time,
    /// What the answer must cover is no commit.
    #[error(transparent)]
    CommitToken(#[from] ParseCommitTokenError),
    /// The model's name is none.
    #[error(transparent)]
    ModelId(#[from] ModelIdError),
    /// Too much for one answer.
    #[error("choose a limit: {limit} is above {LIMIT_MAX}; narrow the query or its time instead")]
    Limit {
        /// What was asked for.
        limit: u32,
    },
    /// It is expected to cost more than the caller allows.
    #[error("answer a query: it is estimated at ${estimate}, and `max_cost_micros` allows ${max}; narrow its time range or its namespaces")]
    MaxCost {
        /// What it would cost.
        estimate: Micros,
        /// What it may.
        max: Micros,
    },
    /// Nothing to go on from.
    #[error("go on with an answer: `page` is what the answer before gave for the next one, and nothing else")]
    Page,
    /// The step goes backwards.
    #[error("choose a step: it is a number of nanoseconds, 1 or more; 0 lets the server choose")]
    Step,
    /// What entries are to be like is not said, or said twice.
    #[error("search vectors: {what}")]
    Like {
        /// What to do.
        what: &'static str,
    },
    /// `near:` and an order.
    #[error("choose an order: near: is an order of its own; leave out `order`")]
    NearAndOrder,
    /// `near:` and vectors of entries.
    #[error("search vectors: near: is an order of its own; leave out one of the two")]
    NearAndEntryVectors,
    /// Vectors of entries and another order.
    #[error("search vectors: the nearest come first; leave out `order` and `collapse_patterns`")]
    EntryVectorsAndOrder,
    /// One row a pattern, where nothing ranks patterns.
    #[error("show one row a pattern: that goes with near:; ask for the patterns of other queries")]
    CollapseWithoutNear,
    /// `near:` where there is no order.
    #[error("{what}: near: ranks and lets everything through, so it means nothing here; leave it out, or narrow by pattern:ID")]
    NearWithoutOrder {
        /// What was to be done.
        what: &'static str,
    },
    /// Vectors of entries where they mean nothing.
    #[error("{what}: vectors of entries are for search and count")]
    EntryVectorsHere {
        /// What was to be done.
        what: &'static str,
    },
    /// The group does not know the model.
    #[error("rank by model {model}: it is not known")]
    UnknownModel {
        /// The model.
        model: ModelId,
    },
    /// No model has vectors of all patterns yet.
    #[error("rank by meaning: no model serves yet; try again in a moment")]
    NoModel,
    /// A model does not run.
    #[error(transparent)]
    Model(#[from] ModelError),
    /// The query was cancelled, or met a limit of the server.
    #[error(transparent)]
    Stopped(#[from] LimitError),
    /// The view can't be opened.
    #[error(transparent)]
    View(Box<ViewError>),
    /// The view has no answer.
    #[error(transparent)]
    Engine(Box<QueryError>),
    /// A thread ended before its time: a bug.
    #[error("{what}: its thread ended; the server's log says why")]
    Thread {
        /// What was to be done.
        what: &'static str,
    },
    /// A row of another namespace was held back: a bug.
    #[error("NS-2: a row of another namespace was held back; this is a bug, please report it")]
    OtherNamespace,
}

impl From<ParseError> for AnswerError {
    fn from(error: ParseError) -> Self {
        Self::Query(Box::new(error))
    }
}

impl From<ViewError> for AnswerError {
    fn from(error: ViewError) -> Self {
        Self::View(Box::new(error))
    }
}

impl From<QueryError> for AnswerError {
    fn from(error: QueryError) -> Self {
        Self::Engine(Box::new(error))
    }
}

impl From<ScopeError> for AnswerError {
    fn from(error: ScopeError) -> Self {
        match error {
            ScopeError::NoNamespace => Self::NoNamespace,
            ScopeError::Read { principal, namespace } => Self::NotAllowed { principal, namespace },
        }
    }
}

impl AnswerError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotAllowed { .. } => ErrorKind::PermissionDenied,
            Self::UnknownModel { .. } => ErrorKind::NotFound,
            Self::NoModel => ErrorKind::Unavailable,
            Self::Model(error) => error.kind(),
            Self::Stopped(error) => error.kind(),
            Self::View(error) => error.kind(),
            Self::Engine(error) => error.kind(),
            Self::Thread { .. } | Self::OtherNamespace => ErrorKind::Internal,
            _ => ErrorKind::InvalidInput,
        }
    }

    /// What is wrong, for programs: it stays the same when the message is put better.
    #[must_use]
    pub fn code(&self) -> &'static str {
        self.parts().0
    }

    /// The fields of the request that are wrong, by their names on the wire; none where it is not the request.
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
            Self::Query(_) => ("query", &["query"]),
            Self::Time => ("time_range", &["start_ns", "end_ns"]),
            Self::CommitToken(_) => ("commit_token", &["min_commit"]),
            Self::ModelId(_) => ("model_id", &["model"]),
            Self::Limit { .. } => ("limit", &["limit"]),
            Self::MaxCost { .. } => ("max_cost", &["max_cost_micros"]),
            Self::Page => ("page", &["page"]),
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
            Self::NoModel => ("no_model", &[]),
            Self::View(error) if matches!(**error, ViewError::Behind { .. }) => ("behind", &["min_commit"]),
            Self::Engine(error) if matches!(**error, QueryError::EntryVectors { .. }) => ("vector", &["vector"]),
            Self::Model(_) | Self::View(_) | Self::Engine(_) | Self::Thread { .. } | Self::OtherNamespace => (self.kind().as_str(), &[]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_speak_of_the_fields_that_are_wrong_and_of_no_command_line() {
        let what = "count";
        let errors = [
            AnswerError::NoNamespace,
            AnswerError::TooManyNamespaces,
            AnswerError::Time,
            AnswerError::Limit { limit: 20_000 },
            AnswerError::Page,
            AnswerError::Step,
            AnswerError::NearAndOrder,
            AnswerError::NearAndEntryVectors,
            AnswerError::EntryVectorsAndOrder,
            AnswerError::CollapseWithoutNear,
            AnswerError::NearWithoutOrder { what },
            AnswerError::EntryVectorsHere { what },
            AnswerError::NoModel,
        ];
        for error in errors {
            let text = error.to_string();
            let named: Vec<&str> = text.split('`').skip(1).step_by(2).collect();
            assert!(named.iter().all(|name| error.fields().contains(name)), "{text}");
            assert!(!text.contains("--") && !text.contains("siltstone"), "{text}");
        }
    }
}
