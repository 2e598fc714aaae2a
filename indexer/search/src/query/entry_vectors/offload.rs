//! A search on the GPU pool. Workers compare the codes of all rows and return candidates, which are scored
//! here. No thread waits for them.

use super::cost_model::SearchCost;
use super::indexes::{SearchProgress, SearchScope};
use super::neighbours::NeighbourCollector;
use super::selection::SelectedRows;
use super::{EntryVectorRows, PreparedSearch};
use crate::gpu::{GpuPermit, GpuPool, ScanResponse, ScannedIndex, ScannedRow, VectorScan, WorkerResult};
use crate::query::QueryError;
use crate::view::{FieldIndex, NamespaceView};
use siltstone_core::RowAddress;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::{LimitError, WorkContext, leave_worker, thread_cpu_time};
use std::time::Duration;

/// A worker learns of deletes a second late, so it is asked for this many more rows.
const SPARE_ROWS: usize = 8;

/// The CPU time of a call that other threads of this process spend.
const CALL_TIME: Duration = Duration::from_micros(100);

/// Scoring more rows than this is not a short query. With so many beyond its limit, an approximate search is
/// faster on the CPU.
const SHORT_ROWS_MAX: usize = 512;

/// A search that is ready to be sent to the pool.
pub(crate) struct OffloadedSearch {
    permit: GpuPermit,
    scan: VectorScan,
    indexes: Vec<ScannedIndex>,
    rest: ScannedSearch,
}

/// A search with the responses of the workers.
pub(crate) struct ScannedSearch {
    search: PreparedSearch,
    pool: GpuPool,
    cost: SearchCost,
    /// The CPU time so far.
    cpu: Duration,
    results: Vec<WorkerResult>,
}

/// A row that a worker found.
struct Candidate {
    distance_min: f32,
    view: usize,
    address: RowAddress,
}

impl OffloadedSearch {
    /// The selection must have no deployments. `begun` is the thread's CPU time when the pool was chosen.
    pub(super) fn new(
        search: PreparedSearch,
        views: &[NamespaceView],
        pool: &GpuPool,
        permit: GpuPermit,
        cost: SearchCost,
        begun: Duration,
    ) -> Self {
        let scope = search.scope(views);
        let SearchScope { resolved, selection, .. } = scope;
        let scanned = |index: &FieldIndex| {
            let has_filter = selection.namespaces[index.view] == SelectedRows::Some;
            let filter = has_filter.then(|| selection.bitmaps_of(&index.record).cloned().collect());
            ScannedIndex { namespace: index.namespace, id: index.id, filter }
        };
        let indexes = scope.matching(&search.all).into_iter().map(scanned).collect();
        let scan = VectorScan {
            version: scope.context.manifest.version,
            vector: resolved.target.values().to_vec(),
            limit: (scope.limit + SPARE_ROWS) as u32,
            within: resolved.distances.within,
            times_ns: selection.times(),
        };
        let cpu = thread_cpu_time().saturating_sub(begun);
        Self {
            permit,
            scan,
            indexes,
            rest: ScannedSearch { search, pool: pool.clone(), cost, cpu, results: Vec::new() },
        }
    }

    /// Waits for the workers. Other queries may have this one's turn meanwhile, unless it holds bitmaps,
    /// whose memory only the number of turns bounds.
    pub(crate) async fn wait(self) -> Result<ScannedSearch, LimitError> {
        let work = WorkContext::current();
        let yields_turn = self.permit.may_yield_turn() && !self.rest.search.selection.has_bitmaps();
        if yields_turn {
            work.end_turn();
        }
        let results = self.permit.search(self.scan, self.indexes).await;
        if yields_turn {
            work.wait_for_turn().await?;
        }
        Ok(ScannedSearch { results, ..self.rest })
    }
}

impl ScannedSearch {
    /// Scores the candidates, and searches on the CPU whatever the workers did not.
    pub(crate) fn finish(self, views: &[NamespaceView]) -> Result<EntryVectorRows, QueryError> {
        let begun = thread_cpu_time();
        let scope = self.search.scope(views);
        let indexes = scope.matching(&self.search.all);
        let mut progress = scope.begin();
        let mut candidates = Vec::new();
        for WorkerResult { indexes: positions, response } in &self.results {
            let own = Vec::from_iter(positions.iter().map(|position| indexes[*position]));
            let response = response.as_ref().map_err(|error| format!("the GPU pool request failed: {error}"));
            match response.and_then(|response| accept(&scope, &own, response, &mut progress)) {
                Ok(more) => candidates.extend(more),
                Err(reason) => progress.degraded.push(reason),
            }
        }
        let used_gpu = !progress.searched.is_empty();
        let is_short = candidates.len() <= SHORT_ROWS_MAX;
        let score = || score(&scope, candidates, &mut progress.rows);
        if is_short { score() } else { leave_worker(score) }?;
        self.pool.count(used_gpu, namespaces_of(&indexes));
        let rows = self.search.finish(views, indexes, progress)?;
        let calls = CALL_TIME * self.results.len() as u32;
        self.pool.record(self.cost.class, true, self.cpu + calls + thread_cpu_time().saturating_sub(begun));
        Ok(EntryVectorRows { used_gpu, ..rows })
    }
}

pub(super) fn namespaces_of(indexes: &[&FieldIndex]) -> u64 {
    indexes.chunk_by(|left, right| left.view == right.view).count() as u64
}

/// Returns the candidates of a response and marks its indexes as searched, or returns why the CPU must search
/// them.
fn accept(
    scope: &SearchScope<'_>,
    indexes: &[&FieldIndex],
    response: &ScanResponse,
    progress: &mut SearchProgress,
) -> Result<Vec<Candidate>, String> {
    let is_usable =
        |rows: &&Vec<_>| scope.resolved.recall.is_none() || rows.len() <= scope.limit + SHORT_ROWS_MAX;
    let rows =
        response.rows.as_ref().filter(is_usable).ok_or("too many rows are equally near for the GPU pool")?;
    let is_searched = |position: u32| response.missing.binary_search(&position).is_err();
    let mut candidates = Vec::with_capacity(rows.len());
    for &ScannedRow { index, address, distance_min } in rows {
        // NS-2: a row must be in an index that was asked for.
        let index = indexes.get(index as usize).filter(|found| {
            is_searched(index) && found.record.chunks.iter().any(|chunk| chunk == address.chunk())
        });
        let view = index.ok_or("a GPU worker returned rows that are not in the index")?.view;
        let offsets = scope.selection.offsets(view, address.chunk());
        if offsets.is_some_and(|offsets| offsets.contains(address.offset() as u16)) {
            candidates.push(Candidate { distance_min, view, address });
        }
    }
    if rows.len() - candidates.len() > SPARE_ROWS {
        return Err("a GPU worker has not applied the latest deletes yet".to_owned());
    }
    if !response.missing.is_empty() {
        progress.degraded.push("a GPU worker has not loaded all indexes".to_owned());
    }
    let searched = (0..).zip(indexes).filter(|(position, _)| is_searched(*position));
    progress.searched.extend(searched.map(|(_, index)| index.id));
    Ok(candidates)
}

/// Scores candidates in rounds, until none of the rest can be among the nearest.
fn score(
    scope: &SearchScope<'_>,
    mut candidates: Vec<Candidate>,
    nearest: &mut NeighbourCollector,
) -> Result<(), ReadError> {
    candidates.sort_unstable_by(|left, right| left.distance_min.total_cmp(&right.distance_min));
    let (first, rest) = candidates.split_at(scope.limit.min(candidates.len()));
    for round in std::iter::once(first).chain(rest.chunks(SHORT_ROWS_MAX)) {
        let bound = nearest.bound();
        let round = &round[..round.partition_point(|candidate| candidate.distance_min <= bound)];
        if round.is_empty() {
            break;
        }
        let rows = Vec::from_iter(round.iter().map(|candidate| (candidate.view, candidate.address)));
        let scored = scope.score_addresses(&rows, &|at| ReadError::NoRow { address: rows[at].1 })?;
        scored.into_iter().for_each(|row| nearest.offer(row));
    }
    Ok(())
}
