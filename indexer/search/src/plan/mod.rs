//! Query plans. Every front end compiles a request to one or more [`Plan`]s: a filter, and a collector that
//! summarizes the matches.
//!
//! A collector has one state and one merge, which are used alike across leaves, threads and peers, so a
//! result does not depend on how the rows are split. Not handled here: selecting, placing and running leaves
//! (`executor`), and turning states into responses (`query`).

pub(crate) mod aggregate;
mod captures;
pub(crate) mod cell;
mod computed;
pub(crate) mod count;
mod fetch;
pub(crate) mod fields;
pub(crate) mod logql;
pub(crate) mod patterns;
pub(crate) mod rank;
pub(crate) mod sample;
pub(crate) mod schema;
pub(crate) mod sort;
mod staged;
pub(crate) mod values;

pub(crate) use fetch::{Bitmaps, ChunkBitmap, Fetch};

use crate::view::{PackReads, StateReservation};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use siltstone_core::NamespaceId;
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::{Batch, BatchVisitor, Leaf, LeafPart, ScanRequest, SegmentError, TimeOrder};

/// A larger state of a segment is not cached.
pub(crate) const CACHED_STATE_BYTES_MAX: usize = 128 << 10;

/// The filter applied to every namespace of a view.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RowFilter {
    /// The parsed expression.
    pub expr: Expr,
    /// The time range of the request.
    pub range: TimeRange,
}

impl RowFilter {
    /// Specializes the expression for one namespace: adds the time range, resolves conditions on the
    /// namespace name, and simplifies.
    #[must_use]
    pub fn for_namespace(&self, name: &str) -> Expr {
        let expr = self.expr.fold_namespace(name);
        if self.range == TimeRange::ALL {
            expr
        } else {
            Expr::And(vec![Expr::Time(self.range), expr]).simplify()
        }
    }
}

impl From<Expr> for RowFilter {
    fn from(expr: Expr) -> Self {
        Self { expr, range: TimeRange::ALL }
    }
}

/// One round of a query. The namespaces are those of the view that it runs on.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Plan<C> {
    pub(crate) filter: RowFilter,
    pub(crate) collector: C,
}

/// A leaf, or a part of one, as a collector sees it.
pub(crate) struct LeafInput<'a> {
    pub(crate) leaf: &'a dyn Leaf,
    pub(crate) namespace: NamespaceId,
    pub(crate) namespace_name: &'a str,
    /// The plan's filter, specialized for this leaf.
    pub(crate) expr: &'a Expr,
    /// The whole leaf, unless the collector is divisible.
    pub(crate) part: LeafPart,
    pub(crate) memory: &'a StateMemory,
}

impl LeafInput<'_> {
    /// Visits the matches until `visit` returns `false` or the query is stopped, which the executor then
    /// reports.
    pub(crate) fn scan(
        &self,
        mut visit: impl FnMut(&dyn Batch) -> Result<bool, SegmentError>,
    ) -> Result<(), SegmentError> {
        self.scan_for(self.expr, None, &mut visit)
    }

    /// Like [`scan`](Self::scan), for a narrower filter and in an order.
    fn scan_for(
        &self,
        expr: &Expr,
        order: Option<TimeOrder>,
        visit: &mut BatchVisitor<'_>,
    ) -> Result<(), SegmentError> {
        let request = ScanRequest { expr, order, part: self.part };
        let visit: &mut BatchVisitor<'_> = &mut |batch| Ok(visit(batch)? && usage::check().is_ok());
        if expr.is_staged() { staged::scan(self, &request, visit) } else { self.leaf.scan(&request, visit) }
    }
}

/// The memory for the states of one plan.
pub(crate) struct StateMemory {
    pub(crate) reservation: StateReservation,
    /// The limit for one state.
    pub(crate) bytes_max: u64,
}

/// The parameters of a collector that affect one segment.
#[derive(Default)]
pub(crate) struct CollectorKey {
    pub(crate) parameters: Bytes,
    /// The number of the segment's first time bucket, if that depends on the query's time range.
    pub(crate) first_bucket: i64,
}

/// Summarizes the matches of a plan.
pub(crate) trait Collector: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Identifies the collector in peer requests and in profiles. A change to its parameters or its state
    /// needs a new name.
    const NAME: &'static str;

    /// Whether it needs all rows of a leaf that overlaps the plan's time range, if the plan has one.
    const DESCRIBES_LEAVES: bool = false;

    /// The summary of some leaves. The default is that of none.
    type State: Default + Serialize + DeserializeOwned + Send + 'static;

    /// Adds the matches of a leaf.
    fn collect(&self, input: &LeafInput<'_>, state: &mut Self::State) -> Result<(), SegmentError>;

    /// Adds the summary of other leaves. The result must not depend on the order of merges.
    fn merge(&self, state: &mut Self::State, other: Self::State, memory: &StateMemory);

    /// Returns the key under which the state of a segment that is entirely within the time range may be
    /// cached. The state must depend only on that and the [`LeafInput`].
    fn cache_key(&self, _rows: u64, _bounds_ns: (i64, i64)) -> Option<CollectorKey> {
        None
    }

    /// Whether the state of about this many rows is worth caching. If not, the round caches no further ones.
    fn is_cacheable(&self, _state: &Self::State, _rows: u64) -> bool {
        true
    }

    /// Adds to the bucket numbers of a decoded state.
    fn shift_buckets(_state: &mut Self::State, _by: i64) {}

    /// Whether threads should share the chunks of a large leaf for this filter.
    fn is_divisible(&self, _expr: &Expr) -> bool {
        false
    }

    /// Adds a leaf all of whose rows match, if its row count is enough. Returns `false` if the leaf must be
    /// opened.
    fn collect_whole(&self, _namespace: NamespaceId, _rows: u64, _state: &mut Self::State) -> bool {
        false
    }

    /// The order in which to visit leaves, for a collector that can finish early.
    fn order(&self) -> Option<TimeOrder> {
        None
    }

    /// The chunks that are worth reading while the segments are opened.
    fn pack_reads(&self) -> PackReads {
        self.order().map_or(PackReads::None, PackReads::First)
    }

    /// Returns what it looks up in each segment, if that is not the plan's filter. This only affects
    /// prefetching.
    fn lookup(&self) -> Option<Expr> {
        None
    }

    /// The times at which further matches can still change the result, or `None` if it is complete.
    fn remaining(&self, _state: &Self::State) -> Option<TimeRange> {
        Some(TimeRange::ALL)
    }

    /// Whether a state received from a peer is safe to merge.
    fn is_valid(&self, _state: &Self::State) -> bool {
        true
    }
}

/// Whether a filter may read the values of every row, instead of looking up keys.
fn reads_values(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::Field(Field::Attribute(_), _) | Expr::FieldOrWords(..) | Expr::Regex(_) | Expr::Staged(_)
    ) || expr.parts().iter().any(reads_values)
}

/// Keeps the first `limit` items of an order, sorted.
fn keep_first<T>(items: &mut Vec<T>, limit: usize, order: impl Fn(&T, &T) -> std::cmp::Ordering) {
    // The stable sort merges runs that are already sorted.
    items.sort_by(order);
    items.truncate(limit);
}
