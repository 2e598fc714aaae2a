//! One search across all clustered indexes of a query.

use super::indexes::{FilteredIndex, SearchScope};
use super::neighbours::Neighbour;
use crate::view::ViewContext;
use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::{self, StageTimer, leave_worker};
use siltstone_vector::clustered::{
    ClusteredRequest, ClusteredSearch, SearchEstimate, SearchedIndex, Section, SectionSource,
};
use siltstone_vector::{ByteRange, VectorError};
use std::cell::Cell;

/// The number of ranges that are read concurrently.
const CONCURRENT_READS: usize = 512;

/// A search that reads more ranges than this is not short, even if all are in the page cache.
const SHORT_READS_MAX: usize = 512;

/// A search with a lower bound on the distance asks for this many times as many rows until enough are beyond
/// it, up to a limit.
const DEPTH_FACTOR: usize = 8;
const DEPTH_MAX: usize = 16_384;

/// Returns rows that include the nearest ones, or `None` if too many rows are nearer than the lower bound.
pub(super) fn search(
    scope: &SearchScope<'_>,
    indexes: &[FilteredIndex<'_>],
    recall: f32,
) -> Result<Option<Vec<Neighbour>>, ReadError> {
    let mut depth = scope.limit;
    loop {
        let timer = StageTimer::start("vector lists");
        let (candidates, work) = prepared(scope, indexes, recall, depth, |search| {
            search.run(&IndexSections { scope, indexes, reads: Cell::new(0) })
        })??;
        timer.finish(work.rows_scanned);
        let rows =
            scope.score(candidates.iter().map(|candidate| (&indexes[candidate.index], candidate.row)))?;
        let too_near = rows
            .iter()
            .filter(|row| scope.resolved.distances.beyond.is_some_and(|beyond| row.distance <= beyond))
            .count();
        if rows.len() < depth || too_near + scope.limit <= depth {
            return Ok(Some(rows));
        }
        depth *= DEPTH_FACTOR;
        if depth > DEPTH_MAX.max(2 * DEPTH_FACTOR * scope.limit) {
            return Ok(None);
        }
    }
}

/// Predicts the work of [`search`].
pub(super) fn estimate(
    scope: &SearchScope<'_>,
    indexes: &[FilteredIndex<'_>],
    recall: f32,
) -> Result<SearchEstimate, ReadError> {
    prepared(scope, indexes, recall, scope.limit, |search| search.estimate())
}

fn prepared<T>(
    scope: &SearchScope<'_>,
    indexes: &[FilteredIndex<'_>],
    recall: f32,
    limit: usize,
    with: impl FnOnce(&ClusteredSearch<'_>) -> T,
) -> Result<T, ReadError> {
    let mut searched = Vec::with_capacity(indexes.len());
    let times = scope.selection.times();
    for FilteredIndex { shared, opened, summary, filter, labels, is_timed, .. } in indexes {
        searched.push(SearchedIndex {
            id: shared.id.0,
            index: &opened.index,
            summary: **summary,
            filter: filter.as_deref(),
            labels: labels.as_deref(),
            times: is_timed.then_some(&times),
        });
    }
    let opened: Vec<_> = indexes.iter().map(|index| index.opened).collect();
    let is_partial = scope.selection.has_bitmaps() || indexes.iter().any(|index| index.is_timed);
    let router = scope.context.vector_indexes().shared_router(&opened, is_partial);
    let target = &scope.resolved.target;
    let request = ClusteredRequest {
        vector: target.values(),
        metric: target.metric(),
        limit,
        within: scope.resolved.index_within(),
        recall,
    };
    Ok(with(
        &ClusteredSearch::new(&searched, router.as_deref(), &request)
            .map_err(|error| indexes[0].opened.error(error))?,
    ))
}

/// Supplies a search from the memory cache, or else from the store.
struct IndexSections<'a> {
    scope: &'a SearchScope<'a>,
    indexes: &'a [FilteredIndex<'a>],
    reads: Cell<usize>,
}

impl SectionSource for IndexSections<'_> {
    type Error = ReadError;

    fn resident(&self, index: usize, section: Section) -> Option<&[u8]> {
        let FilteredIndex { shared, opened, .. } = &self.indexes[index];
        let held = &shared.sections[section as usize];
        if held.get().is_none() {
            let ViewContext { runtime, manifest, .. } = self.scope.context;
            _ = held.set(self.scope.context.vector_indexes().section(runtime, manifest, opened, section)?);
        }
        held.get().map(AsRef::as_ref)
    }

    fn fetch(&self, ranges: &[(usize, ByteRange)]) -> Result<Vec<Bytes>, ReadError> {
        let Self { scope: SearchScope { context, .. }, indexes, .. } = *self;
        let reads = ranges.iter().map(|(index, range)| {
            context.vector_indexes().fetch(&context.manifest, indexes[*index].opened, range.clone())
        });
        let read = || context.wait(stream::iter(reads).buffered(CONCURRENT_READS).try_collect());
        self.reads.update(|count| count + ranges.len());
        if self.reads.get() <= SHORT_READS_MAX { read() } else { leave_worker(read) }
    }

    fn is_remote(&self) -> bool {
        self.scope.context.has_disk_cache()
    }

    fn is_deleted(&self, index: usize, row: u32) -> bool {
        let FilteredIndex { view, shared, opened, filter, .. } = &self.indexes[index];
        let deleted = self.scope.selection.deleted(*view).filter(|_| filter.is_none());
        deleted.is_some_and(|deleted| {
            let words = shared.visible.get_or_init(|| opened.visible_rows(deleted));
            words.get(row as usize / 64).is_some_and(|word| word >> (row % 64) & 1 == 0)
        })
    }

    fn is_within_times(&self, index: usize, row: u32) -> Result<bool, ReadError> {
        let FilteredIndex { view, opened, .. } = &self.indexes[index];
        let address = opened.addresses.get(row).ok_or_else(|| opened.mismatch())?;
        let offsets = self.scope.views[*view].offsets_within(address.chunk(), self.scope.selection.range)?;
        Ok(offsets.contains(address.offset() as u16))
    }

    fn run_long<T>(&self, step: impl FnOnce() -> T) -> T {
        leave_worker(step)
    }

    fn check(&self) -> Result<(), ReadError> {
        Ok(usage::check()?)
    }

    fn corrupt(&self, index: usize, error: VectorError) -> ReadError {
        self.indexes[index].opened.error(error)
    }
}
