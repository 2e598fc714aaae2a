//! The current context of a thread. A task sets it for the duration of each poll.
//!
//! The thread's CPU clock is read at every switch, so each nanosecond is charged to exactly one context, even
//! when they are nested.

use super::{LimitError, Resource, WorkContext};
use cpu_time::ThreadTime;
use futures::TryFutureExt;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::Manifest;
use std::any::Any;
use std::cell::RefCell;
use std::time::Duration;
use tokio::task::{JoinError, JoinHandle};

thread_local! {
    /// The context, and the thread's CPU time when it became current.
    static CURRENT: RefCell<(WorkContext, Duration)> = RefCell::default();
}

/// Returns the CPU time that the calling thread has used.
#[must_use]
pub fn thread_cpu_time() -> Duration {
    ThreadTime::try_now().map_or(Duration::ZERO, |time| time.as_duration())
}

/// Makes a context current and returns the previous one.
fn switch_to(context: WorkContext) -> WorkContext {
    let now = thread_cpu_time();
    let (before, since) = CURRENT.replace((context, now));
    before.add(Resource::CpuNs, u64::try_from(now.saturating_sub(since).as_nanos()).unwrap_or(u64::MAX));
    before
}

/// Restores the outer context, including after a panic.
struct Entered(WorkContext);

impl Drop for Entered {
    fn drop(&mut self) {
        switch_to(std::mem::take(&mut self.0));
    }
}

impl WorkContext {
    /// Returns the context of the running task or thread.
    #[must_use]
    pub fn current() -> Self {
        CURRENT.with_borrow(|(context, _)| context.clone())
    }

    /// Runs `work` in this context on the calling thread.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let _entered = Entered(switch_to(self.clone()));
        work()
    }

    /// Wraps a future so that it runs in this context, whichever task polls it.
    pub fn scope<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        let (context, mut future) = (self.clone(), Box::pin(future));
        std::future::poll_fn(move |task| context.enter(|| future.as_mut().poll(task)))
    }
}

/// Checks whether the current work should continue.
pub fn check() -> Result<(), LimitError> {
    CURRENT.with_borrow(|(context, _)| context.check())
}

/// Attributes CPU time, which the current job charges to a namespace, to one of its named indexes in cost
/// reports.
pub fn attribute_to_index(namespace: &str, index: &str, cpu_ns: u64) {
    WorkContext::current().attribute_to_index(namespace, index, cpu_ns);
}

/// Runs a step of the current job and charges it to one namespace.
pub fn charge<F: Future>(namespace: &str, step: F) -> impl Future<Output = F::Output> + use<F> {
    let context = WorkContext::current().step();
    context.share_among([(namespace, 1)]);
    context.scope(step)
}

/// Creates the context for a step of the current job whose cost is shared among namespaces by weight.
pub fn shared_step(manifest: &Manifest, shares: impl IntoIterator<Item = (NamespaceId, u64)>) -> WorkContext {
    let context = WorkContext::current().step();
    context.share_by_id(manifest, shares);
    context
}

/// Like [`tokio::spawn`], but in the current context.
pub fn spawn<F: Future<Output: Send> + Send + 'static>(future: F) -> JoinHandle<F::Output> {
    tokio::spawn(WorkContext::current().scope(future))
}

/// Like [`tokio::task::spawn_blocking`], but in the current context.
pub fn spawn_blocking<T: Send + 'static, F: FnOnce() -> T + Send + 'static>(
    work: F,
) -> impl Future<Output = Result<T, JoinError>> + Send + Unpin + use<T, F> {
    let task = spawn_erased(Box::new(move || Box::new(work())));
    task.map_ok(|result| *result.downcast().expect("the task returns the result of `work`"))
}

/// Runs a step of a query that may block or take long. A short query may be on a worker of the runtime, whose
/// other tasks then move to another thread.
#[expect(
    clippy::disallowed_methods,
    reason = "a query's task has no other work, and checks its own deadline"
)]
pub fn leave_worker<T>(step: impl FnOnce() -> T) -> T {
    tokio::task::block_in_place(step)
}

type AnyResult = Box<dyn Any + Send>;

/// Not generic, so that tokio's task code is not compiled again for every caller.
fn spawn_erased(work: Box<dyn FnOnce() -> AnyResult + Send>) -> JoinHandle<AnyResult> {
    let context = WorkContext::current();
    tokio::task::spawn_blocking(move || context.enter(work))
}
