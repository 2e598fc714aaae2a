//! Answers over one view: each namespace by itself, its sources added up, the namespaces' answers put together.
//!
//! Synchronous: it runs on query threads, where fetchers may block. What is deliberately not here: opening a view, transport, parsing.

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
pub use entry_vectors::{EntryVectorAsk, EntryVectorRows, Like, Way, count_entry_vectors, explain_entry_vectors, search_entry_vectors};
pub use explain::explain;
pub use fields::{field_names, has_field, meant_instead, missing_part};
pub(crate) use groups::{CountedGroups, count_groups};
pub use groups::{attribute_names, extent, hit_at, pattern_bytes, select};
pub use histogram::{Histogram, histogram};
pub use near::{Near, NearRows, Ranks, search_near};
pub use nearest::nearest_patterns;
pub use patterns::{FoundPattern, Patterns, patterns};
pub use prefetch::prefetch;
pub use rollouts::{FoundRollout, Rollouts, rollouts};
pub use search::{FoundRow, Given, Hit, Order, find, load_entry_vectors, rows_of, search};
pub use step::choose_step_ns;

pub use siltstone_vector::Metric;

use crate::view::NamespaceView;
use siltstone_core::{ErrorKind, with_causes};
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::read::ViewError;
use siltstone_runtime::usage::LimitError;
use siltstone_segment::SegmentError;

/// Why a query has no answer.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// A source could not answer.
    #[error("search namespace {namespace:?}: {}", with_causes(.source))]
    Source {
        /// Where.
        namespace: String,
        /// Why.
        source: SegmentError,
    },
    /// Vectors of entries are not there as they are asked for.
    #[error("search vectors: {reason}")]
    EntryVectors {
        /// Why.
        reason: String,
    },
    /// Exact counts would take too much memory.
    #[error("count the {what}: there are more than {most}, or more than fit into the server's --memory; narrow the query or its time")]
    TooManyGroups {
        /// What was counted.
        what: String,
        /// The limit.
        most: usize,
    },
    /// Rows could not be had.
    #[error(transparent)]
    View(#[from] ViewError),
}

impl From<LimitError> for QueryError {
    fn from(error: LimitError) -> Self {
        Self::View(error.into())
    }
}

impl QueryError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Source { source, .. } => source.kind(),
            Self::View(error) => error.kind(),
            Self::EntryVectors { .. } | Self::TooManyGroups { .. } => ErrorKind::InvalidInput,
        }
    }
}

/// What is asked of every namespace of a view.
#[derive(Clone, Debug)]
pub struct RowFilter {
    /// The query's expression, as it was parsed.
    pub expr: Expr,
    /// The time range that stands beside the query.
    pub range: TimeRange,
}

impl RowFilter {
    /// The expression as it is asked of one namespace: the time range in it, the namespace's name folded away, simplified.
    #[must_use]
    pub fn for_namespace(&self, name: &str) -> Expr {
        let expr = self.expr.fold_namespace(name);
        if self.range == TimeRange::ALL { expr } else { Expr::And(vec![Expr::Time(self.range), expr]).simplify() }
    }
}

fn in_namespace(view: &NamespaceView) -> impl Fn(SegmentError) -> QueryError + '_ {
    |source| QueryError::Source { namespace: view.name().to_owned(), source }
}
