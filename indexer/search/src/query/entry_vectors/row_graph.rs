//! Search through the graph over an index's rows, for the layouts that have one.

use super::indexes::{FilteredIndex, SearchScope};
use super::neighbours::Neighbour;
use super::request::VectorSearchMode;
use futures::FutureExt;
use siltstone_runtime::read::{GraphSlot, ReadError};
use siltstone_runtime::usage::{StageTimer, leave_worker};
use std::sync::Arc;

/// A walk also visits the rows that a filter excludes, so it is planned only if at least 1/N of them pass.
const PASSING_SHARE: u32 = 2;

/// A search of one index through its graph.
pub(super) struct GraphPlan {
    slot: Arc<GraphSlot>,
    filter: Option<Vec<u64>>,
}

/// Returns `None` if the index's lists are searched instead. Only a request for the graph waits for it.
pub(super) fn plan(
    scope: &SearchScope<'_>,
    index: &FilteredIndex<'_>,
) -> Result<Option<GraphPlan>, ReadError> {
    let resolved = scope.resolved;
    let slot = || scope.views[index.view].row_graph(index.opened, &resolved.field, resolved.target.metric());
    let Some(slot) = resolved.is_nearest().then(slot).flatten() else { return Ok(None) };
    let is_requested = resolved.way == VectorSearchMode::Graph;
    if is_requested {
        scope.context.wait(slot.built().map(Ok))?;
    }
    if slot.get().is_none() {
        return Ok(None);
    }
    let filter = scope.exact_bitmap(index)?;
    let rows = index.opened.record.vectors;
    let passing = filter.as_ref().map_or(rows, |words| words.iter().map(|word| word.count_ones()).sum());
    Ok((is_requested || passing >= rows / PASSING_SHARE).then_some(GraphPlan { slot, filter }))
}

/// Returns rows that include the nearest ones of an index, or `None` if no graph search is planned.
pub(super) fn search(
    scope: &SearchScope<'_>,
    index: &FilteredIndex<'_>,
) -> Result<Option<Vec<Neighbour>>, ReadError> {
    let Some(GraphPlan { slot, filter }) = plan(scope, index)? else { return Ok(None) };
    let Some(graph) = slot.get() else { return Ok(None) };
    let timer = StageTimer::start("vector rows");
    let rows = leave_worker(|| graph.search(scope.resolved.target.values(), scope.limit, filter.as_deref()));
    let rows = rows.map_err(|source| index.opened.error(source))?;
    timer.finish(rows.len() as u64);
    match scope.score(rows.into_iter().map(|row| (index, row))) {
        // The search of the lists handles a damaged index.
        Err(ReadError::OtherIndex { .. }) => Ok(None),
        scored => scored.map(Some),
    }
}
