//! Runs short queries on the runtime's workers. Passing one to a query thread and back costs a quarter of its
//! time.
//!
//! Every step that may block or take long calls `leave_worker`, so a query that turns out to be slow gives
//! up its worker. It then still ends at its timeout, but not when its client disconnects.

use super::SearchError;
use super::service::on_query_thread;
use crate::query::QueryError;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::runtime::{Handle, RuntimeFlavor};

/// At least 1/N of the workers stay free for I/O, so that an overload still reaches the fair queue.
const FREE_SHARE: usize = 4;

/// Counts the queries that run on workers.
#[derive(Default)]
pub(super) struct ShortQueries(AtomicUsize);

impl ShortQueries {
    /// Runs work here if it is short and a worker can be spared, and otherwise on a query thread.
    pub(super) async fn run<T, F>(&self, is_short: bool, work: F) -> Result<T, SearchError>
    where
        T: Send + 'static,
        F: FnOnce() -> Result<T, QueryError> + Send + 'static,
    {
        if !(is_short && self.try_start()) {
            return on_query_thread(work).await;
        }
        let outcome = catch_unwind(AssertUnwindSafe(work));
        self.0.fetch_sub(1, Ordering::Relaxed);
        Ok(outcome.map_err(|_| SearchError::Thread { what: "run the query" })??)
    }

    fn try_start(&self) -> bool {
        let runtime = Handle::current();
        let workers = runtime.metrics().num_workers();
        let next = |running: usize| (running < workers - workers.div_ceil(FREE_SHARE)).then_some(running + 1);
        runtime.runtime_flavor() == RuntimeFlavor::MultiThread
            && self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread::current;

    async fn runs_here(queries: &ShortQueries, is_short: bool) -> bool {
        queries.run(is_short, || Ok(current().id())).await.unwrap() == current().id()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn short_queries_leave_a_worker_free_and_release_theirs_after_a_panic() {
        let queries = ShortQueries::default();
        assert!(runs_here(&queries, true).await && !runs_here(&queries, false).await);
        assert!(queries.try_start() && queries.try_start());
        assert!(queries.run::<(), _>(true, || panic!("a bug")).await.is_err());
        assert!(runs_here(&queries, true).await, "the third worker is free again");
        assert!(queries.try_start());
        assert!(!runs_here(&queries, true).await, "the last worker stays free");
    }
}
