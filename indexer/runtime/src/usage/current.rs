//! The context that the running thread works for. A task sets it for the length of each poll.
//!
//! The thread's processor clock is read at every change, so each nanosecond goes to one context alone, however they are nested.

use super::{LimitError, Resource, WorkContext};
use cpu_time::ThreadTime;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::Manifest;
use std::cell::RefCell;
use std::time::Duration;
use tokio::task::JoinHandle;

thread_local! {
    /// The context, and the thread's processor time when it became the current one.
    static CURRENT: RefCell<(WorkContext, Duration)> = RefCell::default();
}

/// Gives the one that was current.
fn switch_to(context: WorkContext) -> WorkContext {
    let now = ThreadTime::try_now().map_or(Duration::ZERO, |time| time.as_duration());
    let (before, since) = CURRENT.replace((context, now));
    before.add(Resource::CpuNs, u64::try_from(now.saturating_sub(since).as_nanos()).unwrap_or(u64::MAX));
    before
}

/// Goes back to the outer context, after a panic too.
struct Entered(WorkContext);

impl Drop for Entered {
    fn drop(&mut self) {
        switch_to(std::mem::take(&mut self.0));
    }
}

impl WorkContext {
    /// That of the running task or thread.
    #[must_use]
    pub fn current() -> Self {
        CURRENT.with_borrow(|(context, _)| context.clone())
    }

    /// Works for this context on the calling thread.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let _entered = Entered(switch_to(self.clone()));
        work()
    }

    /// A future that works for this context, in whatever task.
    pub fn scope<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        let (context, mut future) = (self.clone(), Box::pin(future));
        std::future::poll_fn(move |task| context.enter(|| future.as_mut().poll(task)))
    }
}

/// Whether the current work is to go on.
pub fn check() -> Result<(), LimitError> {
    CURRENT.with_borrow(|(context, _)| context.check())
}

/// Runs a step of the current job at the cost of one namespace.
pub fn charge<F: Future>(namespace: &str, step: F) -> impl Future<Output = F::Output> + use<F> {
    let context = WorkContext::current().step();
    context.share_among([(namespace, 1)]);
    context.scope(step)
}

/// The context of a step of the current job that several namespaces pay for, each by its weight.
pub fn shared_step(manifest: &Manifest, shares: impl IntoIterator<Item = (NamespaceId, u64)>) -> WorkContext {
    let context = WorkContext::current().step();
    context.share_by_id(manifest, shares);
    context
}

/// As [`tokio::spawn`], for the current context.
pub fn spawn<F: Future<Output: Send> + Send + 'static>(future: F) -> JoinHandle<F::Output> {
    tokio::spawn(WorkContext::current().scope(future))
}

/// As [`tokio::task::spawn_blocking`], for the current context.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let context = WorkContext::current();
    tokio::task::spawn_blocking(move || context.enter(work))
}
