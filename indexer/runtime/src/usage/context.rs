//! The context of one unit of work: its cancellation state and its cost.

use super::profile::QueryProfile;
use super::queue::QueueTurn;
use super::{LimitError, Resource, Shares, UsageTracker, WorkCost, WorkKind};
use parking_lot::Mutex;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::Manifest;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The context of a query, a write or a job step. Cheap to clone. Its cost is recorded when the last clone is
/// dropped.
///
/// The default context has no limits and records nothing.
#[derive(Clone, Default)]
pub struct WorkContext(Option<Arc<Work>>);

struct Work {
    usage: UsageTracker,
    kind: WorkKind,
    span: Span,
    stopped: OnceLock<LimitError>,
    on_stop: Notify,
    cost: [AtomicU64; Resource::ALL.len()],
    shares: Mutex<Shares>,
    is_parallel: AtomicBool,
    /// Its turn in each queue that it has passed.
    turns: Mutex<Vec<QueueTurn>>,
    started: Instant,
    profile: Mutex<QueryProfile>,
}

#[derive(Clone, Copy)]
enum Span {
    /// Subject to the query limits. The deadline is `None` if it is too far ahead to represent.
    Query {
        deadline: Option<Instant>,
    },
    Step,
    /// Never ends, so its cost is recorded as it accrues.
    Background,
}

impl UsageTracker {
    /// Creates a context without limits.
    #[must_use]
    pub fn begin(&self, kind: WorkKind) -> WorkContext {
        WorkContext::new(self, kind, Span::Step)
    }

    /// Creates a context for a task that never ends. Work that it does not [`charge`](super::charge) to a
    /// namespace is unassigned.
    #[must_use]
    pub fn background(&self, kind: WorkKind) -> WorkContext {
        WorkContext::new(self, kind, Span::Background)
    }
}

impl WorkContext {
    fn new(usage: &UsageTracker, kind: WorkKind, span: Span) -> Self {
        let (stopped, on_stop, cost, shares, is_parallel, turns, profile) = Default::default();
        Self(Some(Arc::new(Work {
            usage: usage.clone(),
            kind,
            span,
            stopped,
            on_stop,
            cost,
            shares,
            is_parallel,
            turns,
            started: Instant::now(),
            profile,
        })))
    }

    pub(super) fn of_query(usage: &UsageTracker) -> Self {
        let deadline = Instant::now().checked_add(usage.0.config.limits.timeout);
        Self::new(usage, WorkKind::Query, Span::Query { deadline })
    }

    /// A new context for a step of the same kind of work.
    #[must_use]
    pub fn step(&self) -> Self {
        self.0.as_ref().map_or_else(Self::default, |work| work.usage.begin(work.kind))
    }

    /// Creates a context for work that this one starts without waiting, such as read-ahead. The same
    /// namespaces are charged, but no limit or turn applies.
    #[must_use]
    pub fn detached(&self) -> Self {
        let detached = self.step();
        if let Some(work) = &self.0 {
            detached.share(&work.shares.lock());
        }
        detached
    }

    /// Checks whether the work should continue.
    ///
    /// # Errors
    /// [`LimitError`] with the first reason for stopping.
    pub fn check(&self) -> Result<(), LimitError> {
        let Some(work) = &self.0 else { return Ok(()) };
        match work.stopped.get() {
            Some(reason) => Err(reason.clone()),
            None if self.time_left().is_some_and(|left| left.is_zero()) => {
                Err(work.stop(LimitError::Time { timeout: work.usage.0.config.limits.timeout }))
            }
            None => Ok(()),
        }
    }

    /// Waits until the work is stopped.
    pub async fn cancelled(&self) -> LimitError {
        let Some(work) = &self.0 else { return std::future::pending().await };
        loop {
            // Register before checking, so that a later stop wakes us.
            let stopped = work.on_stop.notified();
            if let Err(reason) = self.check() {
                return reason;
            }
            let _ = tokio::time::timeout(self.time_left().unwrap_or(Duration::MAX), stopped).await;
        }
    }

    /// The time left until the deadline, if there is one.
    #[must_use]
    pub fn time_left(&self) -> Option<Duration> {
        let Span::Query { deadline } = self.0.as_ref()?.span else { return None };
        Some(deadline?.saturating_duration_since(Instant::now()))
    }

    /// The cost so far.
    #[must_use]
    pub fn cost(&self) -> WorkCost {
        self.0.as_deref().map_or_else(WorkCost::default, Work::cost)
    }

    /// Runs a future in this context until it completes or is stopped. Dropping it earlier cancels the
    /// context for all its tasks and threads.
    ///
    /// # Errors
    /// [`LimitError`], which replaces any error returned by the stopped work.
    pub fn run<F: Future>(&self, future: F) -> impl Future<Output = Result<F::Output, LimitError>> + use<F> {
        let (context, future) = (self.clone(), self.scope(future));
        async move {
            let mut unfinished = CancelOnDrop(context.0.clone());
            context.check()?;
            let mut future = std::pin::pin!(future);
            // A short query ends in its first poll, and never takes the lock of the runtime's timers.
            let output = match futures::future::poll_immediate(&mut future).await {
                Some(output) => output,
                None => tokio::select! {
                    biased;
                    reason = context.cancelled() => return Err(reason),
                    output = future => output,
                },
            };
            unfinished.0.take().and_then(|work| work.stopped.get().cloned()).map_or(Ok(output), Err)
        }
    }

    /// Sets the namespaces that are charged, each with a weight.
    pub fn share_among<N: Into<String>>(&self, shares: impl IntoIterator<Item = (N, u64)>) {
        if let Some(work) = &self.0 {
            *work.shares.lock() = shares.into_iter().map(|(name, weight)| (name.into(), weight)).collect();
        }
    }

    pub(super) fn attribute_to_index(&self, namespace: &str, index: &str, cpu_ns: u64) {
        if let Some(work) = &self.0 {
            *work
                .usage
                .0
                .ledger
                .lock()
                .index_cpu_ns
                .entry((namespace.to_owned(), index.to_owned()))
                .or_default() += cpu_ns;
        }
    }

    /// Like `share_among`, with namespace ids.
    pub fn share_by_id(&self, manifest: &Manifest, shares: impl IntoIterator<Item = (NamespaceId, u64)>) {
        self.share_among(
            shares.into_iter().filter_map(|(id, weight)| Some((&*manifest.namespace(id)?.name, weight))),
        );
    }

    /// Like `share_among`, without copying the names.
    pub fn share(&self, shares: &Shares) {
        if let Some(work) = &self.0 {
            *work.shares.lock() = Arc::clone(shares);
        }
    }

    /// Marks a query as multi-threaded. Must be called before it queues.
    pub fn mark_parallel(&self) {
        if let Some(work) = self.query() {
            work.is_parallel.store(true, Ordering::Relaxed);
        }
    }

    /// Waits in the queue of the namespace with the largest share. A stopped query retains its turn until its
    /// threads have finished.
    pub async fn wait_for_turn(&self) -> Result<(), LimitError> {
        let Some(work) = self.query() else { return Ok(()) };
        self.end_turn();
        let namespace = work
            .shares
            .lock()
            .iter()
            .max_by_key(|(_, weight)| *weight)
            .map(|(name, _)| name.clone())
            .unwrap_or_default();
        let mut turns = Vec::new();
        let first = work.is_parallel.load(Ordering::Relaxed).then_some(&work.usage.0.parallel_queue);
        for queue in first.into_iter().chain([&work.usage.0.queue]) {
            turns.push(queue.turn(&namespace).await.map_err(|reason| work.stop(reason))?);
        }
        *work.turns.lock() = turns;
        Ok(())
    }

    /// Lets the next query run.
    pub fn end_turn(&self) {
        drop(self.query().map(|work| std::mem::take(&mut *work.turns.lock())));
    }

    /// Counts rows read by a query and checks whether it should continue.
    pub fn read_rows(&self, rows: u64) -> Result<(), LimitError> {
        let Some(work) = self.query() else { return Ok(()) };
        let rows_max = work.usage.0.config.limits.rows_max;
        if work.cost[Resource::Rows as usize].fetch_add(rows, Ordering::Relaxed).saturating_add(rows)
            > rows_max
        {
            work.stop(LimitError::Rows { rows_max });
        }
        self.check()
    }

    /// Counts time that workers of the GPU pool spent on this work.
    pub fn add_gpu_time(&self, busy: Duration) {
        self.add(Resource::GpuNs, u64::try_from(busy.as_nanos()).unwrap_or(u64::MAX));
    }

    /// Checks that a query may hold `bytes` in total.
    pub fn check_memory(&self, bytes: u64) -> Result<(), LimitError> {
        let Some(work) = self.query() else { return Ok(()) };
        let bytes_max = work.usage.0.config.limits.memory_bytes_max;
        if bytes > bytes_max { Err(work.stop(LimitError::Memory { bytes, bytes_max })) } else { Ok(()) }
    }

    /// The most memory that this query may hold.
    #[must_use]
    pub fn memory_bytes_max(&self) -> u64 {
        self.query().map_or(u64::MAX, |work| work.usage.0.config.limits.memory_bytes_max)
    }

    pub(super) fn with_profile<T>(&self, access: impl FnOnce(&mut QueryProfile) -> T) -> Option<T> {
        self.query().map(|work| access(&mut work.profile.lock()))
    }

    fn query(&self) -> Option<&Work> {
        self.0.as_deref().filter(|work| matches!(work.span, Span::Query { .. }))
    }

    pub(super) const fn is_counted(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn add(&self, resource: Resource, amount: u64) {
        let Some(work) = &self.0 else { return };
        if matches!(work.span, Span::Background) {
            work.usage.book(work.kind, &Shares::default(), WorkCost::of(resource, amount));
        } else {
            work.cost[resource as usize].fetch_add(amount, Ordering::Relaxed);
        }
    }
}

impl Work {
    fn cost(&self) -> WorkCost {
        WorkCost(self.cost.each_ref().map(|amount| amount.load(Ordering::Relaxed)))
    }

    fn log_if_slow(&mut self) {
        let (slow, elapsed, cost) = (self.usage.0.config.limits.slow, self.started.elapsed(), self.cost());
        let QueryProfile { text, stages, .. } = self.profile.get_mut();
        if text.is_empty() || slow.is_zero() || elapsed < slow {
            return;
        }
        let shares = self.shares.get_mut();
        let namespace = shares.iter().max_by_key(|(_, weight)| *weight).map_or("", |(name, _)| name);
        tracing::warn!(
            query = ?text,
            namespace,
            namespaces = shares.len(),
            elapsed_ms = elapsed.as_millis() as u64,
            cpu_ms = cost[Resource::CpuNs] / 1_000_000,
            outcome = self.stopped.get().map_or("finished", LimitError::code),
            stages = stages.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "),
            "slow query"
        );
    }

    /// Stops the work and returns the first reason recorded.
    fn stop(&self, reason: LimitError) -> LimitError {
        let first = self.stopped.get_or_init(|| {
            *self.usage.0.ledger.lock().stopped.entry(reason.code()).or_default() += 1;
            reason
        });
        self.on_stop.notify_waiters();
        first.clone()
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.log_if_slow();
        self.usage.book(self.kind, &self.shares.lock(), self.cost());
    }
}

struct CancelOnDrop(Option<Arc<Work>>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        if let Some(work) = &self.0 {
            work.stop(LimitError::Cancelled);
        }
    }
}
