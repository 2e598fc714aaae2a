//! Search and counts by the vectors that came with entries.
//!
//! Every distance of an answer is that of the full vector by one definition ([`Target`]), so it does not depend on where a row lives or what found
//! it (RK-1). A search asks the indexes, and scans what none has yet, or what a damaged one has. Of equal distances the higher address comes first.
//! A count compares every vector that the filter leaves. What is deliberately not here: vectors of patterns (`near`).

mod ask;
mod cost_model;
mod explain;
mod indexed;
mod routing;
mod target;

use ask::Resolved;
pub use ask::{EntryVectorAsk, Like, Way};
pub use explain::explain_entry_vectors;
use routing::Routing;
use target::Target;

use super::search::Hit;
use super::{Counts, QueryError, RowFilter, in_namespace};
use crate::gpu::GpuPool;
use crate::view::NamespaceView;
use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, RowAddress};
use siltstone_query::Expr;
use siltstone_runtime::read::OpenedIndex;
use siltstone_runtime::usage;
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

/// The rows that a filter leaves, ascending; `None` for all.
type Filtered = Option<Vec<RowAddress>>;

/// The nearest rows that were offered.
struct Nearest {
    limit: usize,
    rows: Vec<Neighbour>,
    /// Nothing at or past it can be among the nearest.
    bound: f32,
}

impl Nearest {
    fn new(limit: usize) -> Self {
        Self { limit, rows: Vec::new(), bound: f32::INFINITY }
    }

    fn offer(&mut self, neighbour: Neighbour) {
        if self.limit == 0 || neighbour.distance > self.bound {
            return;
        }
        self.rows.push(neighbour);
        // Sorted out when there are twice as many: linear in what is offered.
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

/// Rows by their vectors.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EntryVectorRows {
    /// The nearest first, each with its distance.
    pub rows: Vec<Hit>,
    /// Why it took longer than it should, in words: damaged indexes, or a GPU pool that did not help. The rows are right all the same.
    pub degraded: Vec<String>,
    /// Whether the GPU pool took part.
    pub used_gpu: bool,
}

/// The `limit` nearest matching rows.
pub fn search_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    ask: &EntryVectorAsk,
    limit: usize,
    pool: &GpuPool,
) -> Result<EntryVectorRows, QueryError> {
    let asked = ask.resolve(views)?;
    let mut found: Vec<(usize, Neighbour)> = Vec::new();
    let mut answer = EntryVectorRows::default();
    for (at, view) in views.iter().enumerate() {
        let mut nearest = Nearest::new(limit);
        if let Some(rows) = rows_of(view, filter, &asked)? {
            let used = search_indexes(&Routing { pool, view, asked: &asked, rows: rows.as_deref(), limit }, &mut nearest, &mut answer)?;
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

/// Counts the matching rows whose vector is nearer than asked, or that have one: as many as [`search_entry_vectors`] without a limit gives (CT-1).
pub fn count_entry_vectors(views: &[NamespaceView], filter: &RowFilter, ask: &EntryVectorAsk) -> Result<Counts, QueryError> {
    let asked = ask.resolve(views)?;
    let mut counts = Counts::default();
    for view in views {
        let mut count = 0;
        scan(view, filter, &asked, |_| count += 1)?;
        counts.by_namespace.push((view.name().to_owned(), count));
    }
    Ok(counts)
}

/// The rows that the filter leaves; `None` where there is nothing to do.
fn rows_of(view: &NamespaceView, filter: &RowFilter, asked: &Resolved) -> Result<Option<Filtered>, QueryError> {
    let expr = filter.for_namespace(view.name());
    if expr == Expr::Nothing || view.vector_dimension(&asked.field).is_none() {
        return Ok(None);
    }
    indexed::filtered(view, &expr).map(Some)
}

/// Asks the indexes, on the GPU pool or here; those that answered. What they have need not be scanned.
fn search_indexes(routing: &Routing<'_>, nearest: &mut Nearest, answer: &mut EntryVectorRows) -> Result<Vec<Arc<OpenedIndex>>, QueryError> {
    let Routing { view, asked, rows, limit, .. } = *routing;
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

/// Compares every vector of the field that the filter leaves.
fn scan<F>(view: &NamespaceView, filter: &RowFilter, asked: &Resolved, visit: F) -> Result<(), QueryError>
where
    F: FnMut(Neighbour),
{
    match rows_of(view, filter, asked)? {
        None => Ok(()),
        Some(rows) => scan_rows(view, asked, rows.as_deref(), &[], visit),
    }
}

/// Compares those of `rows`, or all, that are not in these indexes.
fn scan_rows<F>(
    view: &NamespaceView,
    asked: &Resolved,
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

/// The rows that the filter leaves, ascending.
fn matching(view: &NamespaceView, expr: &Expr) -> Result<Vec<RowAddress>, QueryError> {
    let mut rows = Vec::new();
    for source in view.sources() {
        usage::check()?;
        rows.extend(source.rows(expr).map_err(in_namespace(view))?.iter());
    }
    rows.sort_unstable();
    Ok(rows)
}
