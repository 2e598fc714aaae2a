//! Searches indexes on the CPU of this process.

use super::indexes::{SearchProgress, SearchScope};
use super::{clustered, row_graph};
use crate::view::FieldIndex;
use siltstone_runtime::read::ReadError;

/// Searches those of the indexes that can serve the request. The caller scans the rows of the others.
pub(super) fn search(
    scope: &SearchScope<'_>,
    indexes: &[&FieldIndex],
    progress: &mut SearchProgress,
) -> Result<(), ReadError> {
    let Some(recall) = scope.resolved.recall else { return Ok(()) };
    let mut clustered = scope.open(indexes, &mut progress.degraded)?;
    let mut walked = Vec::new();
    for index in &clustered {
        if let Some(rows) = row_graph::search(scope, index)? {
            rows.into_iter().for_each(|row| progress.rows.offer(row));
            walked.push(index.shared.id);
        }
    }
    walked.sort_unstable();
    clustered.retain(|index| walked.binary_search(&index.shared.id).is_err());
    progress.searched.extend(walked);
    while !clustered.is_empty() {
        match clustered::search(scope, &clustered, recall) {
            Ok(None) => break,
            Ok(Some(rows)) => {
                rows.into_iter().for_each(|row| progress.rows.offer(row));
                progress.searched.extend(clustered.drain(..).map(|index| index.shared.id));
            }
            Err(error) => scope.give_up(&mut clustered, error, &mut progress.degraded)?,
        }
    }
    Ok(())
}
