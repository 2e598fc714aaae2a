//! Search in vector indexes. The index supplies candidates, and their distances are recomputed from the stored vectors.

use super::request::{ResolvedVectorQuery, VectorSearchMode};
use super::{FilteredRows, Neighbour, matching};
use crate::query::QueryError;
use crate::view::NamespaceView;
use siltstone_core::RowAddress;
use siltstone_query::Expr;
use siltstone_runtime::read::{OpenedIndex, ReadError};
use siltstone_vector::plan::{PlanInput, effort, plan};
use siltstone_vector::{Filter, IndexKind, Metric, Strategy, VectorError, VectorIndexRequest, VectorPlan, run};
use std::sync::Arc;

/// Returns the indexes that a search uses and a message for each damaged one. None are used for an exact search or a metric other than cosine.
pub(super) fn indexes_of(view: &NamespaceView, asked: &ResolvedVectorQuery) -> Result<(Vec<Arc<OpenedIndex>>, Vec<String>), QueryError> {
    if asked.target.metric() != Metric::Cosine || asked.way == VectorSearchMode::Exact {
        return Ok((Vec::new(), Vec::new()));
    }
    Ok(view.open_vector_indexes(&asked.field)?)
}

/// The number of candidates to request. An index rounds differently, so extra candidates cover reordering near the limit.
const fn candidates(limit: usize) -> usize {
    limit + limit / 4 + 16
}

/// The maximum difference between a distance computed by an index and the exact one.
pub(super) const ROUNDING: f32 = 1e-4;

/// Returns the nearest rows of an index that pass the filter. A damaged index yields an error and no rows.
pub(super) fn search_index(
    view: &NamespaceView,
    opened: &OpenedIndex,
    asked: &ResolvedVectorQuery,
    rows: Option<&[RowAddress]>,
    limit: usize,
) -> Result<Vec<Neighbour>, ReadError> {
    let local = rows.map(|rows| local_rows(&opened.addresses, rows));
    let request = VectorIndexRequest {
        vector: asked.target.values(),
        filter: local.as_deref().map_or(Filter::All, Filter::Rows),
        limit: candidates(limit),
        within: asked.within.map(|within| within + ROUNDING),
        count: false,
        effort: None,
        strategy: forced(opened, asked.way, local.as_deref()),
    };
    let damaged = |source| view_error(opened, source);
    let mut search = opened.index.search(&request).map_err(damaged)?;
    let answer = run(search.as_mut(), |range| view.fetch_of_index(opened, range).map_err(StepError::View)).map_err(|error| match error {
        StepError::Vector(source) => view_error(opened, source),
        StepError::View(error) => error,
    })?;
    score_rows(view, opened, asked, answer.hits.iter().map(|hit| hit.row).collect())
}

/// Computes the distances of rows of an index from their stored vectors.
pub(super) fn score_rows(
    view: &NamespaceView,
    opened: &OpenedIndex,
    asked: &ResolvedVectorQuery,
    mut rows: Vec<u32>,
) -> Result<Vec<Neighbour>, ReadError> {
    // Sort so that each block is fetched once.
    rows.sort_unstable();
    let (mut found, mut block, mut fetched) = (Vec::with_capacity(rows.len()), None, None);
    for row in rows {
        let range = opened.index.vector_range(row);
        if range != block {
            siltstone_runtime::usage::check()?;
            fetched = range.as_ref().map(|range| view.fetch_of_index(opened, range)).transpose()?;
            block = range;
        }
        let distance = asked.target.distance(&opened.index.vector(row, fetched.as_ref()).map_err(|source| view_error(opened, source))?);
        if asked.within.is_none_or(|within| distance < within) {
            let address = *opened.addresses.get(row as usize).ok_or_else(|| other_index(opened))?;
            found.push(Neighbour { distance, address });
        }
    }
    Ok(found)
}

/// Returns the strategy for searching an index and the reason for it.
pub(super) fn explain_index(opened: &OpenedIndex, asked: &ResolvedVectorQuery, rows: Option<&[RowAddress]>, limit: usize) -> VectorPlan {
    let local = rows.map(|rows| local_rows(&opened.addresses, rows));
    let (all, limit) = (u64::from(opened.index.rows()), candidates(limit));
    let input = PlanInput {
        rows: all,
        selected: local.as_ref().map_or(all, |local| local.len() as u64),
        dimension: asked.target.values().len(),
        limit,
        effort: effort(limit, all),
        has_graph: opened.index.kind() == IndexKind::Hnsw,
        count: false,
    };
    let mut planned = plan(&input);
    if let Some(strategy) = forced(opened, asked.way, local.as_deref()) {
        planned = VectorPlan { strategy, reason: format!("requested; otherwise {}: {}", planned.strategy, planned.reason), ..planned };
    }
    planned
}

fn forced(opened: &OpenedIndex, way: VectorSearchMode, local: Option<&[u32]>) -> Option<Strategy> {
    let is_possible = way == VectorSearchMode::Graph && opened.index.kind() == IndexKind::Hnsw && local.is_none_or(|local| !local.is_empty());
    is_possible.then_some(if local.is_some() { Strategy::GraphUnderBitmap } else { Strategy::GraphThenCheck })
}

/// Maps row addresses to rows of an index. Both inputs must be sorted.
pub(super) fn local_rows(addresses: &[RowAddress], rows: &[RowAddress]) -> Vec<u32> {
    let mut local = Vec::new();
    let mut from = 0;
    for row in rows {
        // Galloping search, which is cheap both for nearby and for sparse rows.
        let mut step = 1;
        while from + step < addresses.len() && addresses[from + step] < *row {
            step *= 2;
        }
        let end = (from + step + 1).min(addresses.len());
        from += addresses[from..end].partition_point(|address| address < row);
        match addresses.get(from) {
            None => break,
            Some(address) if address == row => local.push(from as u32),
            Some(_) => {}
        }
    }
    local
}

/// Returns the rows that pass the filter in ascending order, or `None` for all rows.
pub(super) fn filtered(view: &NamespaceView, expr: &Expr) -> Result<FilteredRows, QueryError> {
    if *expr == Expr::All { Ok(None) } else { matching(view, expr).map(Some) }
}

enum StepError {
    Vector(VectorError),
    View(ReadError),
}

impl From<VectorError> for StepError {
    fn from(error: VectorError) -> Self {
        Self::Vector(error)
    }
}

/// The error for an index that returns a row for which it has no address.
fn other_index(opened: &OpenedIndex) -> ReadError {
    ReadError::OtherIndex { index: opened.record.id, key: opened.key.to_string() }
}

fn view_error(opened: &OpenedIndex, source: VectorError) -> ReadError {
    ReadError::VectorIndex { index: opened.record.id, key: opened.key.to_string(), source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn local_rows_are_those_of_both_lists(addresses in prop::collection::btree_set(0..3_000_u64, 0..300), rows in prop::collection::btree_set(0..3_000_u64, 0..300)) {
            let list = |numbers: &std::collections::BTreeSet<u64>| numbers.iter().map(|number| RowAddress::from_u64(*number)).collect::<Vec<_>>();
            let expected: Vec<u32> = (0..).zip(&addresses).filter(|(_, address)| rows.contains(address)).map(|(row, _)| row).collect();
            prop_assert_eq!(local_rows(&list(&addresses), &list(&rows)), expected);
        }
    }
}
