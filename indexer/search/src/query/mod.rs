//! Query execution on one view. Each namespace is evaluated separately over its sources, and the results are combined.
//!
//! This code is synchronous and runs on query threads, where fetchers may block. Not handled here: opening a view, transport and parsing.

mod changes;
mod count;
mod count_by;
mod entry_vectors;
mod explain;
mod fields;
mod groups;
mod histogram;
mod near;
mod nearest;
mod patterns;
mod prefetch;
mod rollouts;
mod search;
mod step;

pub use changes::{Changes, FoundChange, changes};
pub use count::{Counts, count};
pub use count_by::{ValueCount, ValueCounts, count_by};
pub use entry_vectors::{
    EntryVectorQuery, EntryVectorRows, VectorSearchMode, VectorSource, count_entry_vectors, explain_entry_vectors, search_entry_vectors,
};
pub use explain::explain;
pub use fields::{field_names, has_field, missing_part, suggest_replacement};
pub(crate) use groups::{CountedGroups, count_groups};
pub use groups::{attribute_names, extent, hit_at, pattern_bytes, select};
pub use histogram::{Histogram, histogram};
pub use near::{Ranks, SemanticQuery, SemanticRows, search_near};
pub use nearest::nearest_patterns;
pub use patterns::{FoundPattern, Patterns, patterns};
pub use prefetch::prefetch;
pub use rollouts::{FoundRollout, Rollouts, rollouts};
pub use search::{FoundRow, Hit, Order, ResumePoint, find, load_entry_vectors, rows_of, search};
pub use step::choose_step_ns;

pub use siltstone_vector::Metric;

use crate::view::NamespaceView;
use siltstone_core::{ErrorKind, with_causes};
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::LimitError;
use siltstone_segment::SegmentError;

/// A failure during query execution.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// Searching a source failed.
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
        "failed to count the {what}: there are more than {most}, or more than fit into the server's --memory; narrow the query or its time range"
    )]
    TooManyGroups {
        /// The items being counted.
        what: String,
        /// The limit.
        most: usize,
    },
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
            Self::EntryVectors { .. } | Self::TooManyGroups { .. } => ErrorKind::InvalidInput,
        }
    }
}

/// The filter applied to every namespace of a view.
#[derive(Clone, Debug)]
pub struct RowFilter {
    /// The parsed expression.
    pub expr: Expr,
    /// The time range of the request.
    pub range: TimeRange,
}

impl RowFilter {
    /// Specializes the expression for one namespace: adds the time range, resolves conditions on the namespace name, and simplifies.
    #[must_use]
    pub fn for_namespace(&self, name: &str) -> Expr {
        let expr = self.expr.fold_namespace(name);
        if self.range == TimeRange::ALL { expr } else { Expr::And(vec![Expr::Time(self.range), expr]).simplify() }
    }
}

fn in_namespace(view: &NamespaceView) -> impl Fn(SegmentError) -> QueryError + '_ {
    |source| QueryError::Source { namespace: view.name().to_owned(), source }
}
