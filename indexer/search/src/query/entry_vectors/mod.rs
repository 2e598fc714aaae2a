//! Search and count by entry vectors.
//!
//! A search evaluates its filter (`selection`), searches the indexes of all its namespaces at once on the GPU
//! pool (`offload`) or on CPUs (`parts`, `local`), and scans the rows that no usable index covers. Every
//! returned distance is computed from the full vector by `target`, so it does not depend on where a row is
//! stored or how it was found (RK-1). A count compares every vector that passes the filter. Not handled here:
//! pattern vectors (`near`).

mod clustered;
mod cost_model;
mod explain;
mod indexes;
mod local;
mod neighbours;
mod offload;
mod parts;
mod request;
mod row_graph;
mod scan;
mod selection;
mod target;

pub use explain::explain_entry_vectors;
pub(crate) use offload::OffloadedSearch;
pub use parts::serve_vector_searches;
pub use request::{EntryVectorQuery, VectorSearchMode, VectorSource};

use super::search::Hit;
use super::{Counts, QueryError, RowFilter};
use crate::gpu::{Choice, GpuPool};
use crate::view::{FieldIndex, FieldIndexes, NamespaceView};
use cost_model::SearchCost;
use indexes::{SearchProgress, SearchScope};
use request::ResolvedVectorQuery;
use rustc_hash::FxHashSet;
use selection::{SelectedRows, Selection};
use siltstone_runtime::usage::{leave_worker, thread_cpu_time};
use std::cell::LazyCell;
use std::sync::Arc;

/// Scanning more rows than this, in all namespaces, is not a short query.
const SHORT_SCAN_ROWS_MAX: u64 = 16_384;

/// The result of a vector search.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EntryVectorRows {
    /// In order, each with its distance.
    pub rows: Vec<Hit>,
    /// Reasons why the search was slower than normal, such as damaged indexes or an unavailable GPU pool. The
    /// rows are still correct.
    pub degraded: Vec<String>,
    /// Whether the GPU pool took part.
    pub used_gpu: bool,
}

/// A search that may use the GPU pool, after its first step.
pub(crate) enum StartedSearch {
    Finished(EntryVectorRows),
    Offloaded(Box<OffloadedSearch>),
}

/// The `limit` nearest or farthest matching rows, found on CPUs.
pub fn search_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    query: &EntryVectorQuery,
    limit: usize,
) -> Result<EntryVectorRows, QueryError> {
    let search = PreparedSearch::new(views, filter, query, limit)?;
    search.map_or_else(|| Ok(EntryVectorRows::default()), |search| search.run(views))
}

/// Like [`search_entry_vectors`], but stops before the search of the indexes if the pool should do that.
pub(crate) fn start_entry_vector_search(
    views: &[NamespaceView],
    filter: &RowFilter,
    query: &EntryVectorQuery,
    limit: usize,
    pool: &GpuPool,
) -> Result<StartedSearch, QueryError> {
    let Some(mut search) = PreparedSearch::new(views, filter, query, limit)? else {
        return Ok(StartedSearch::Finished(EntryVectorRows::default()));
    };
    let scope = search.scope(views);
    let indexes = scope.matching(&search.all);
    let mut progress = scope.begin();
    let is_eligible = search.resolved.can_use_gpu() && !indexes.is_empty();
    let Some(budget) = pool.budget(&scope.context.manifest).filter(|_| is_eligible) else {
        return search.finish(views, indexes, progress).map(StartedSearch::Finished);
    };
    let cost = SearchCost::of(&scope, &indexes);
    let choice = pool.choose(&budget, cost.class, search.resolved.recall.is_none().then_some(cost.scan));
    let begun = thread_cpu_time();
    match choice {
        Choice::Easy | Choice::Cpu => {}
        Choice::Busy => progress.degraded.push("the GPU pool is busy".to_owned()),
        Choice::Pool(cpu) => match pool.admit(&budget, cost.class, cpu, cost.elements) {
            Ok(permit) => {
                // Workers have no labels.
                if search.selection.has_deployments() {
                    search.selection = leave_worker(|| Selection::of(views, filter, &search.resolved.field))?;
                }
                let offloaded = OffloadedSearch::new(search, views, pool, permit, cost, begun);
                return Ok(StartedSearch::Offloaded(Box::new(offloaded)));
            }
            Err(reason) => progress.degraded.push(reason),
        },
    }
    if choice != Choice::Easy {
        pool.count(false, offload::namespaces_of(&indexes));
    }
    let rows = search.finish(views, indexes, progress)?;
    pool.record(cost.class, false, thread_cpu_time().saturating_sub(begun));
    Ok(StartedSearch::Finished(rows))
}

/// A search of at least one namespace, with its filter evaluated. It does not borrow its view.
struct PreparedSearch {
    resolved: ResolvedVectorQuery,
    selection: Selection,
    all: Arc<FieldIndexes>,
    limit: usize,
}

impl PreparedSearch {
    fn new(
        views: &[NamespaceView],
        filter: &RowFilter,
        query: &EntryVectorQuery,
        limit: usize,
    ) -> Result<Option<Self>, QueryError> {
        let resolved = query.resolve(views)?;
        if views.is_empty() {
            return Ok(None);
        }
        let selection = match resolved.recall {
            Some(_) => Selection::without_deployments(views, filter, &resolved.field)?,
            None => Selection::of(views, filter, &resolved.field)?,
        };
        Ok(Some(Self { all: FieldIndexes::of(views, &resolved.field), resolved, selection, limit }))
    }

    fn scope<'a>(&'a self, views: &'a [NamespaceView]) -> SearchScope<'a> {
        let Self { resolved, selection, limit, .. } = self;
        SearchScope { views, context: &views[0].context, resolved, selection, limit: *limit }
    }

    fn run(&self, views: &[NamespaceView]) -> Result<EntryVectorRows, QueryError> {
        let scope = self.scope(views);
        self.finish(views, scope.matching(&self.all), scope.begin())
    }

    /// Searches those of the matching indexes that are not searched yet, and the rows outside them.
    fn finish(
        &self,
        views: &[NamespaceView],
        mut indexes: Vec<&FieldIndex>,
        mut progress: SearchProgress,
    ) -> Result<EntryVectorRows, QueryError> {
        let Self { resolved, selection, all, .. } = self;
        let scope = self.scope(views);
        let wanted = indexes.len();
        if progress.searched.len() < wanted {
            progress.searched.sort_unstable();
            indexes.retain(|index| progress.searched.binary_search(&index.id).is_err());
            let search = || parts::search(&scope, indexes, &mut progress);
            if selection.is_short() { search() } else { leave_worker(search) }?;
        }
        let SearchProgress { mut rows, searched, mut degraded } = progress;
        let is_searched = LazyCell::new(|| FxHashSet::from_iter(&searched));
        let mut scan_rest = || {
            for (at, view) in views.iter().enumerate() {
                if selection.namespaces[at] == SelectedRows::None
                    || (searched.len() == wanted && all.unindexed[at] == 0)
                {
                    continue;
                }
                // An index without a match was not searched, and leaves nothing to scan.
                let mut chunks = view.chunks_outside(&resolved.field, |record| {
                    searched.len() == wanted || is_searched.contains(&record.id)
                });
                chunks.retain(|(chunk, _)| !view.is_live(*chunk));
                scan::exactly(view, resolved, (selection, at), chunks, |row| rows.offer(row))?;
            }
            scan::live(&scope, &all.live, &mut rows)
        };
        let live_rows: u64 = all.live.iter().map(|chunk| u64::from(chunk.rows)).sum();
        if searched.len() == wanted && live_rows + all.unindexed.iter().sum::<u64>() <= SHORT_SCAN_ROWS_MAX {
            scan_rest()?;
        } else {
            leave_worker(scan_rest)?;
        }
        degraded.sort_unstable();
        degraded.dedup();
        let rows = rows
            .finish()
            .into_iter()
            .map(|row| Hit { distance: Some(row.distance), ..Hit::new(row.view, row.address, 0.0) })
            .collect();
        Ok(EntryVectorRows { rows, degraded, used_gpu: false })
    }
}

/// Counts the matching rows that have a vector within the requested distances. Equals the result size of an
/// unlimited exact [`search_entry_vectors`] (CT-1).
pub fn count_entry_vectors(
    views: &[NamespaceView],
    filter: &RowFilter,
    query: &EntryVectorQuery,
) -> Result<Counts, QueryError> {
    let resolved = query.resolve(views)?;
    let (selection, mut counts) = (Selection::of(views, filter, &resolved.field)?, Counts::default());
    for (at, view) in views.iter().enumerate() {
        let mut count = 0;
        scan::exactly(
            view,
            &resolved,
            (&selection, at),
            view.chunks_outside(&resolved.field, |_| false),
            |row| count += u64::from(resolved.distances.contains(row.distance)),
        )?;
        counts.by_namespace.push((view.name().to_owned(), count));
    }
    Ok(counts)
}
