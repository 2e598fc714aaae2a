//! Query limits and usage accounting.
//!
//! Every query, write and job step runs in a [`WorkContext`], carried by the running task or thread
//! (`current`). The context enforces a query's `limits`, holds its turn in the `queue`, and accumulates its
//! [`WorkCost`], which is recorded in the `ledger` when the work ends. Not handled here: prices, and the
//! memory that all work shares (`memory`).

mod context;
mod cost;
mod current;
mod ledger;
mod limits;
mod metrics;
mod parallel;
mod profile;
mod queue;
mod store;

pub use context::WorkContext;
pub use cost::{Resource, WorkCost, WorkKind};
pub use current::{
    attribute_to_index, charge, check, leave_worker, shared_step, spawn, spawn_blocking, thread_cpu_time,
};
pub use ledger::{NamespaceUsage, Shares, UsageReport};
pub use limits::{LimitError, QueryLimits};
pub use parallel::{join, on_threads};
pub use profile::{ReadCounts, StageProfile, StageTimer, count_lookup};

use ledger::Ledger;
use parking_lot::Mutex;
use queue::FairQueue;
use std::sync::Arc;
use tokio::time::Instant;

/// At most 1/N of the running queries may be multi-threaded. More would use more memory without finishing
/// sooner.
const PARALLEL_SHARE: usize = 8;

/// Configuration of limits and accounting.
#[derive(Clone, Copy, Debug)]
pub struct UsageConfig {
    /// Query limits.
    pub limits: QueryLimits,
    /// The pool of processes that this one belongs to.
    pub pool: &'static str,
    /// The maximum number of namespaces with their own metrics. With 0, no metric has the name of a tenant.
    pub metric_namespaces_max: usize,
}

impl Default for UsageConfig {
    fn default() -> Self {
        Self { limits: QueryLimits::default(), pool: "default", metric_namespaces_max: 0 }
    }
}

/// The limits and the accounts of one process. Cheap to clone.
#[derive(Clone)]
pub struct UsageTracker(Arc<Shared>);

struct Shared {
    config: UsageConfig,
    queue: Arc<FairQueue>,
    /// Multi-threaded queries pass through this queue first.
    parallel_queue: Arc<FairQueue>,
    ledger: Mutex<Ledger>,
}

impl Default for UsageTracker {
    fn default() -> Self {
        Self::new(UsageConfig::default())
    }
}

impl UsageTracker {
    /// Creates an empty ledger and queues.
    #[must_use]
    pub fn new(config: UsageConfig) -> Self {
        let queue = FairQueue::new(config.limits.running_max, config.limits.waiting_max);
        let parallel_queue =
            FairQueue::new(config.limits.running_max / PARALLEL_SHARE, config.limits.waiting_max);
        Self(Arc::new(Shared {
            config,
            queue,
            parallel_queue,
            ledger: Mutex::new(Ledger::new(Instant::now())),
        }))
    }

    /// Returns the limits on queries.
    #[must_use]
    pub fn limits(&self) -> &QueryLimits {
        &self.0.config.limits
    }

    /// Creates the context of a query whose timeout starts now.
    #[must_use]
    pub fn query(&self) -> WorkContext {
        WorkContext::of_query(self)
    }

    /// Runs a part of a peer's query. It is not queued, because the query already has its turn at the peer
    /// and two full queues could deadlock.
    pub async fn run_part<F: Future>(
        &self,
        shares: Vec<(String, u64)>,
        part: F,
    ) -> Result<F::Output, LimitError> {
        let context = WorkContext::of_query(self);
        context.share_among(shares);
        context.run(part).await
    }

    /// Returns the usage of all work completed since the process started.
    #[must_use]
    pub fn report(&self) -> UsageReport {
        self.0.ledger.lock().report(self.0.config.pool, Instant::now())
    }

    pub fn pool(&self) -> &'static str {
        self.0.config.pool
    }

    /// Takes the usage recorded since the last call, by namespace. Unassigned usage has the empty name.
    pub(crate) fn take_unbilled(&self) -> Vec<(String, WorkKind, WorkCost)> {
        self.0.ledger.lock().take_unbilled()
    }

    /// Takes the CPU time that was attributed to named indexes since the last call, by namespace and index.
    pub(crate) fn take_index_cpu(&self) -> std::collections::BTreeMap<(String, String), u64> {
        std::mem::take(&mut self.0.ledger.lock().index_cpu_ns)
    }

    /// Returns the number of running queries and the number waiting in either queue.
    fn load(&self) -> (usize, usize) {
        let (running, waiting) = self.0.queue.load();
        (running, waiting + self.0.parallel_queue.load().1)
    }

    fn book(&self, kind: WorkKind, shares: &Shares, cost: WorkCost) {
        self.0.ledger.lock().book_shared(kind, shares, cost, Instant::now());
    }
}

#[cfg(test)]
#[path = "usage_test.rs"]
mod tests;
