//! Searches indexes in this process: on the GPU pool if that is worthwhile, and otherwise on the CPU.

use super::indexes::{FilteredIndex, SearchProgress, SearchScope};
use super::{clustered, routing, row_index};
use crate::gpu::GpuPool;
use crate::view::FieldIndex;
use siltstone_runtime::read::{IndexData, ReadError, stored_metric};
use siltstone_runtime::usage::leave_worker;

/// Searches those of the indexes that can serve the request. The caller scans the rows of the others.
pub(super) fn search(
    scope: &SearchScope<'_>,
    indexes: &[&FieldIndex],
    pool: &GpuPool,
    progress: &mut SearchProgress,
) -> Result<(), ReadError> {
    let Some(recall) = scope.resolved.recall else {
        return routing::search_exactly(scope, indexes, pool, progress);
    };
    let (mut clustered, mut over_rows) = by_layout(scope, scope.open(indexes, &mut progress.degraded)?);
    routing::search_approximately(scope, [&mut clustered, &mut over_rows], pool, progress)?;
    while !clustered.is_empty() {
        match clustered::search(scope, &clustered, recall) {
            Ok(None) => break,
            Ok(Some(rows)) => {
                rows.into_iter().for_each(|row| progress.rows.offer(row));
                progress.searched.extend(clustered.drain(..).map(|index| index.opened.record.id));
            }
            Err(error) => scope.give_up(&mut clustered, error, &mut progress.degraded)?,
        }
    }
    for of in over_rows {
        let IndexData::Rows(index) = &of.opened.data else { continue };
        match leave_worker(|| row_index::search(scope, &of, index.as_ref())) {
            Ok(rows) => {
                rows.into_iter().for_each(|row| progress.rows.offer(row));
                progress.searched.insert(of.opened.record.id);
            }
            Err(error) => {
                progress.degraded.push(scope.context.vector_indexes().give_up(&of.opened.record, error)?)
            }
        }
    }
    Ok(())
}

/// Returns the clustered indexes, and the indexes over rows that can serve the request.
pub(super) fn by_layout(
    scope: &SearchScope<'_>,
    mut indexes: Vec<FilteredIndex>,
) -> (Vec<FilteredIndex>, Vec<FilteredIndex>) {
    let mut over_rows: Vec<_> = indexes.extract_if(.., |index| index.opened.clustered().is_none()).collect();
    over_rows.retain(|index| scope.resolved.is_nearest_by(stored_metric(index.opened.record.role)));
    (indexes, over_rows)
}
