//! Search and count by entry vectors.
//!
//! Every returned distance is computed from the full vector by [`VectorTarget`], so it does not depend on where a row is stored or how it was found
//! (RK-1). A search uses the indexes and scans the rows that are not indexed or whose index is damaged. Ties go to the higher address. A count
//! compares every vector that passes the filter. Not handled here: pattern vectors (`near`).

mod cost_model;
mod explain;
mod indexed;
mod request;
mod routing;
mod target;

pub use explain::explain_entry_vectors;
use request::ResolvedVectorQuery;
pub use request::{EntryVectorQuery, VectorSearchMode, VectorSource};
use routing::GpuRouting;
use target::VectorTarget;

use super::prefetch::open_segments;
use super::search::Hit;
use super::{Counts, QueryError, RowFilter};
use crate::executor::execute;
use crate::gpu::GpuPool;
use crate::plan::{Addresses, Plan};
use crate::view::NamespaceView;
use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_query::Expr;
use siltstone_runtime::read::OpenedIndex;
use std::sync::Arc;

/// A row and its distance.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Neighbour {
    distance: f32,
    address: RowAddress,
}

impl Neighbour {
    fn nearest_first(&self, other: &Self) -> std::cmp::Ordering {
        self.distance.total_cmp(&other.distance).then(other.address.cmp(&self.address))
    }
}

/// The rows that pass a filter in ascending order, or `None` for all rows.
type FilteredRows = Option<Vec<RowAddress>>;

/// Collects the nearest rows.
struct NeighbourCollector {
    limit: usize,
    rows: Vec<Neighbour>,
    /// Rows farther than this cannot be among the nearest.
    bound: f32,
}

impl NeighbourCollector {
    fn new(limit: usize) -> Self {
        Self { limit, rows: Vec::new(), bound: f32::INFINITY }
    }

    fn offer(&mut self, neighbour: Neighbour) {
        if self.limit == 0 || neighbour.distance > self.bound {
            return;
        }
        self.rows.push(neighbour);
        // Trim at twice the limit, which keeps the total cost linear.
        if self.rows.len() >= 2 * self.limit.max(64) {
            self.cut();
        }
    }

    fn cut(&mut self) {
        self.rows.sort_unstable_by(Neighbour::nearest_first);
        self.rows.truncate(self.limit);
        if self.rows.len() == self.limit {
            self.bound = self.rows.last().map_or(self.bound, |last| last.distance);
        }
    }

    fn finish(mut self) -> Vec<Neighbour> {
        self.cut();
        self.rows
    }
}

/// The result of a vector search.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EntryVectorRows {
    /// The nearest first, each with its distance.
    pub rows: Vec<Hit>,
    /// Reasons why the search was slower than normal, such as damaged indexes or an unavailable GPU pool. The rows are still correct.
    pub degraded: Vec<String>,
    /// Whether the GPU pool took part.
    pub used_gpu: bool,
}

/// The `limit` nearest matching rows.
pub fn search_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    ask: &EntryVectorQuery,
    limit: usize,
    pool: &GpuPool,
) -> Result<EntryVectorRows, QueryError> {
    let asked = ask.resolve(views)?;
    if filter.expr != Expr::All {
        open_segments(views, filter)?;
    }
    let mut found: Vec<(usize, Neighbour)> = Vec::new();
    let mut answer = EntryVectorRows::default();
    for (at, view) in views.iter().enumerate() {
        let mut nearest = NeighbourCollector::new(limit);
        if let Some(rows) = rows_of(view, filter, &asked)? {
            let used = search_indexes(&GpuRouting { pool, view, asked: &asked, rows: rows.as_deref(), limit }, &mut nearest, &mut answer)?;
            scan_rows(view, &asked, rows.as_deref(), &used, |neighbour| nearest.offer(neighbour))?;
        }
        found.extend(nearest.finish().into_iter().map(|neighbour| (at, neighbour)));
    }
    found.sort_unstable_by(|(_, left), (_, right)| left.nearest_first(right));
    found.truncate(limit);
    let rows = found.into_iter().map(|(at, neighbour)| Hit { distance: Some(neighbour.distance), ..Hit::new(at, neighbour.address, 0.0) }).collect();
    answer.degraded.sort_unstable();
    answer.degraded.dedup();
    Ok(EntryVectorRows { rows, ..answer })
}

/// Counts the matching rows that have a vector, within the requested distance if any. Equals the result size of an unlimited
/// [`search_entry_vectors`] (CT-1).
pub fn count_entry_vectors(views: &[NamespaceView], filter: &RowFilter, ask: &EntryVectorQuery) -> Result<Counts, QueryError> {
    let asked = ask.resolve(views)?;
    let mut counts = Counts::default();
    for view in views {
        let mut count = 0;
        scan(view, filter, &asked, |_| count += 1)?;
        counts.by_namespace.push((view.name().to_owned(), count));
    }
    Ok(counts)
}

/// Returns the rows that pass the filter, or `None` if the namespace cannot match.
fn rows_of(view: &NamespaceView, filter: &RowFilter, asked: &ResolvedVectorQuery) -> Result<Option<FilteredRows>, QueryError> {
    let expr = filter.for_namespace(view.name());
    if expr == Expr::Nothing || view.vector_dimension(&asked.field).is_none() {
        return Ok(None);
    }
    indexed::filtered(view, &expr).map(Some)
}

/// Searches the indexes on the GPU pool or locally. Returns those that succeeded, whose rows need no scan.
fn search_indexes(
    routing: &GpuRouting<'_>,
    nearest: &mut NeighbourCollector,
    answer: &mut EntryVectorRows,
) -> Result<Vec<Arc<OpenedIndex>>, QueryError> {
    let GpuRouting { view, asked, rows, limit, .. } = *routing;
    let mut used = routing.search(nearest, answer)?;
    let (mut indexes, damaged) = indexed::indexes_of(view, asked)?;
    answer.degraded.extend(damaged);
    indexes.retain(|index| used.iter().all(|done| done.record.id != index.record.id));
    for index in indexes {
        match indexed::search_index(view, &index, asked, rows, limit) {
            Ok(found) => {
                found.into_iter().for_each(|neighbour| nearest.offer(neighbour));
                used.push(index);
            }
            Err(error) => answer.degraded.push(view.give_up_index(&index.record, error)?),
        }
    }
    Ok(used)
}

/// Compares every vector of the field that passes the filter.
fn scan<F>(view: &NamespaceView, filter: &RowFilter, asked: &ResolvedVectorQuery, visit: F) -> Result<(), QueryError>
where
    F: FnMut(Neighbour),
{
    match rows_of(view, filter, asked)? {
        None => Ok(()),
        Some(rows) => scan_rows(view, asked, rows.as_deref(), &[], visit),
    }
}

/// Compares the vectors of `rows`, or of all rows, that these indexes do not cover.
fn scan_rows<F>(
    view: &NamespaceView,
    asked: &ResolvedVectorQuery,
    rows: Option<&[RowAddress]>,
    indexes: &[Arc<OpenedIndex>],
    mut visit: F,
) -> Result<(), QueryError>
where
    F: FnMut(Neighbour),
{
    let covered: FxHashSet<ChunkId> = indexes.iter().flat_map(|index| index.record.chunks.iter()).collect();
    view.scan_entry_vectors(&asked.field, asked.target.values().len(), rows, &|chunk| covered.contains(&chunk), |address, vector| {
        let distance = asked.target.distance(vector);
        if asked.within.is_none_or(|within| distance < within) {
            visit(Neighbour { distance, address });
        }
    })?;
    Ok(())
}

/// Returns the rows that pass the filter in ascending order.
fn matching(view: &NamespaceView, expr: &Expr) -> Result<Vec<RowAddress>, QueryError> {
    let mut rows = execute(std::slice::from_ref(view), Plan { filter: expr.clone().into(), collector: Addresses })?;
    rows.sort_unstable();
    Ok(rows)
}
