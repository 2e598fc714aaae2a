//! One search on the pool: its calls to the workers, and its charge.

use super::costs::SearchClass;
use super::message::{PassTimes, ScanRequest, ScanResponse, ScannedIndex, VectorScan};
use super::pool::Pool;
use futures::future::join_all;
use siltstone_cost::budget::Hold;
use siltstone_runtime::cluster::{Member, PeerError, PeerMethod, decode, encode};
use siltstone_runtime::usage::WorkContext;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// A search waits for a worker twice as long as it would take on the CPU, within these limits.
const TIMEOUT_MIN: Duration = Duration::from_millis(250);
const TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// With more searches on the pool than this, further ones keep their turn, so that the queue of queries
/// bounds them.
const WAITING_MAX: usize = 1_024;

/// A permit for one search on the pool. The time used is charged when it is dropped.
pub(crate) struct GpuPermit {
    pool: Arc<Pool>,
    class: SearchClass,
    /// At least one.
    workers: Vec<Member>,
    timeout: Duration,
    hold: Option<Hold>,
    used: Duration,
}

/// The outcome of one call.
pub(crate) struct WorkerResult {
    /// For each index of the request, its position in the search.
    pub(crate) indexes: Vec<usize>,
    pub(crate) response: Result<ScanResponse, PeerError>,
}

impl GpuPermit {
    pub(super) fn new(
        pool: Arc<Pool>,
        class: SearchClass,
        workers: Vec<Member>,
        hold: Hold,
        cpu: Duration,
    ) -> Self {
        pool.searches.fetch_add(1, Relaxed);
        let timeout = cpu.saturating_mul(2).clamp(TIMEOUT_MIN, TIMEOUT_MAX);
        Self { pool, class, workers, timeout, hold: Some(hold), used: Duration::ZERO }
    }

    /// Whether the search may let another query run while it waits.
    pub(crate) fn may_yield_turn(&self) -> bool {
        self.pool.searches.load(Relaxed) <= WAITING_MAX
    }

    /// Sends one request to each worker that has any of the indexes. Each index is placed on one worker, so
    /// that the workers' memory adds up.
    pub(crate) async fn search(mut self, scan: VectorScan, indexes: Vec<ScannedIndex>) -> Vec<WorkerResult> {
        let each = indexes.len() / self.workers.len();
        let empty = |worker| (worker, Vec::with_capacity(each), Vec::with_capacity(each));
        let mut shares = Vec::from_iter(self.workers.iter().map(empty));
        for (position, index) in indexes.into_iter().enumerate() {
            let (_, positions, own) = &mut shares[Member::first_for(&self.workers, index.id.0)];
            positions.push(position);
            own.push(index);
        }
        shares.retain(|(_, positions, _)| !positions.is_empty());
        let work = WorkContext::current();
        // Half of the query's remaining time is left for the CPU.
        let timeout = work.time_left().map_or(self.timeout, |left| self.timeout.min(left / 2));
        // A worker may do the work although the query is cancelled.
        self.used = Duration::MAX;
        let calls = shares.into_iter().map(|(worker, positions, indexes)| {
            let response = self.call(worker, ScanRequest { scan: scan.clone(), indexes }, timeout);
            async { WorkerResult { indexes: positions, response: response.await } }
        });
        let results = join_all(calls).await;
        let responses = results.iter().map(|result| &result.response);
        let busy = responses.clone().flatten().map(|response| response.times.busy.min(timeout)).sum();
        work.add_gpu_time(busy);
        if !responses.into_iter().any(|response| matches!(response, Err(PeerError::NoResponse { .. }))) {
            self.used = busy;
        }
        results
    }

    async fn call(
        &self,
        worker: &Member,
        request: ScanRequest,
        timeout: Duration,
    ) -> Result<ScanResponse, PeerError> {
        let record = |queued: Duration, pass: Duration| {
            let mut costs = self.pool.costs.lock();
            costs.record_pass(self.class, queued.min(timeout), pass.min(timeout), Instant::now());
        };
        let call = self.pool.cluster.call(worker, PeerMethod::Scan, encode(&request)?);
        let Ok(body) = tokio::time::timeout(timeout, call).await else {
            record(timeout, timeout);
            let reason = format!("timed out after {timeout:.1?}");
            return Err(PeerError::NoResponse { address: worker.address.to_string(), reason });
        };
        let response: ScanResponse = decode(&body?)?;
        let PassTimes { queued, pass, .. } = response.times;
        record(queued, pass);
        Ok(response)
    }
}

impl Drop for GpuPermit {
    fn drop(&mut self) {
        self.pool.searches.fetch_sub(1, Relaxed);
        if let Some(hold) = self.hold.take() {
            let charged = self.pool.funds.charge(hold, self.used);
            self.pool.charged_ns.fetch_add(charged.as_nanos() as u64, Relaxed);
        }
    }
}
