//! What a planner asks of anything that holds rows of one namespace: a segment, or live rows that are scanned.
//!
//! Both give the same answers to the same expression (the meanings stand at [`siltstone_query::Expr`]). What is not here: which sources a query
//! has, how their answers are put together over a view, and rows as people read them.

mod buckets;
mod groups;
mod matches;
mod memory;
mod outdated;
mod patterns;
mod results;
mod scan;
mod segment;
mod select;

pub use buckets::TimeBuckets;
pub use groups::{GroupColumn, GroupCounts, GroupValues};
pub(crate) use groups::{Grouper, Parts, text_of};
pub use matches::Matches;
pub use memory::MemoryBudget;
pub use outdated::OutdatedSegment;
pub use patterns::{PatternLookup, PatternRows, SourcePatterns};
pub use results::{PatternCount, RowPosition, ScoredRow, ScoringTerms, SourcePlan, TextStatistics, TimeOrder};
pub use scan::{ScanSlice, ScanSource};
pub use segment::SegmentSource;
pub(crate) use select::SelectedRowsCollector;
pub use select::{ColumnSelection, SelectedRow, SelectedRows};

use crate::error::SegmentError;
use siltstone_core::pattern::PatternHash;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_query::{Expr, TimeRange};
use std::collections::BTreeSet;

/// Rows of one namespace (NS-1) that answer queries.
///
/// Every method is synchronous and may block on a fetcher. An expression with [`Expr::Namespace`] in it is refused: the planner folds it away.
/// Sources of one view hold disjoint rows, so that answers add up.
pub trait RowSource: Send + Sync {
    /// The namespace of every row.
    fn namespace(&self) -> NamespaceId;

    /// How many rows there are.
    fn row_count(&self) -> u64;

    /// The first and the last timestamp, both included; `None` without rows.
    fn time_bounds_ns(&self) -> Option<(i64, i64)>;

    /// The rows that match.
    ///
    /// # Errors
    /// [`SegmentError`], as for every method.
    fn rows(&self, expr: &Expr) -> Result<Matches, SegmentError>;

    /// How many rows match: always as many as [`rows`](Self::rows) gives (CT-1).
    fn count(&self, expr: &Expr) -> Result<u64, SegmentError>;

    /// What BM25 needs to know of this source. The caller adds up over all sources of (namespace, index, view) before it scores (RK-1).
    fn statistics(&self, terms: &ScoringTerms) -> Result<TextStatistics, SegmentError>;

    /// The best `limit` rows by BM25, best first; equal scores newest first, then by higher address. `statistics` are those of the whole view.
    fn top_k(&self, expr: &Expr, terms: &ScoringTerms, statistics: &TextStatistics, limit: usize) -> Result<Vec<ScoredRow>, SegmentError>;

    /// The first `limit` matching rows of an order by time; with `after`, of those that stand behind it.
    fn by_time(&self, expr: &Expr, order: TimeOrder, limit: usize, after: Option<RowPosition>) -> Result<Vec<RowPosition>, SegmentError>;

    /// The patterns of the matching rows.
    fn patterns(&self, expr: &Expr) -> Result<SourcePatterns<'_>, SegmentError>;

    /// The pattern of a row; `None` where no row of this source has the address.
    fn pattern_of(&self, address: RowAddress) -> Result<Option<PatternHash>, SegmentError>;

    /// [`pattern_of`](Self::pattern_of) for each of some rows: one call where the source is in another process.
    fn patterns_of(&self, addresses: &[RowAddress]) -> Result<Vec<Option<PatternHash>>, SegmentError> {
        addresses.iter().map(|address| self.pattern_of(*address)).collect()
    }

    /// Counts the matching rows in their buckets.
    fn histogram(&self, expr: &Expr, buckets: &mut TimeBuckets) -> Result<(), SegmentError>;

    /// Counts the matching rows by what they have, and by time. It may stop where there are too many groups.
    fn count_groups(&self, expr: &Expr, counts: &mut GroupCounts) -> Result<(), SegmentError>;

    /// Some columns of the matching rows; `None` where they are too many, or can't be had but by reading each.
    fn select(&self, _expr: &Expr, _selection: &ColumnSelection) -> Result<Option<SelectedRows>, SegmentError> {
        Ok(None)
    }

    /// The names of all attributes; `None` where there are some thousand.
    fn attribute_names(&self) -> Result<Option<BTreeSet<String>>, SegmentError>;

    /// The names of attributes and of fields of bodies. Some thousand at most: some are missing where there are more, or very many patterns.
    fn field_names(&self) -> Result<BTreeSet<String>, SegmentError>;

    /// How the expression would be answered, with what each part costs.
    fn explain(&self, expr: &Expr) -> Result<SourcePlan, SegmentError>;

    /// Whether no row can lie in a time range, by what is known without looking at rows.
    fn is_outside(&self, range: &TimeRange) -> bool {
        self.time_bounds_ns().is_none_or(|(first, last)| range.is_after(last) || range.is_before(first))
    }
}

/// Where a closed interval of times lies relative to a range.
trait TimeRangeExt {
    /// The whole range lies after a time.
    fn is_after(&self, time_ns: i64) -> bool;
    /// The whole range lies before a time.
    fn is_before(&self, time_ns: i64) -> bool;
}

impl TimeRangeExt for TimeRange {
    fn is_after(&self, time_ns: i64) -> bool {
        self.start_ns > time_ns
    }

    fn is_before(&self, time_ns: i64) -> bool {
        self.end_ns != i64::MAX && self.end_ns <= time_ns
    }
}
