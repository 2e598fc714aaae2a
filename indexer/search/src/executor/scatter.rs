//! Runs tasks on the members that hold their data, with one request per member. A task runs on its first
//! holder, or else on the second, or else here.

use super::QueryError;
use crate::view::{Placement, ViewContext};
use futures::future::{BoxFuture, try_join_all};
use siltstone_core::Epoch;
use siltstone_runtime::cluster::Member;
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::{self, WorkContext};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;

/// Work that any member can do in part: a round of a plan on its leaves, or a vector search on its indexes.
pub(crate) trait ScatteredWork: Clone + Send + Sync + 'static {
    type Task: Clone + Send + Sync + 'static;
    /// The result of some tasks.
    type Part: Send + 'static;

    fn context(&self) -> &ViewContext;

    /// The time that a healthy peer may need. After that, the second holder is called too.
    fn expected_time(&self, tasks: &[Self::Task]) -> Duration;

    /// Returns `None` if the peer fails or its response is invalid. A lasting error occurs again when the
    /// tasks run here.
    fn call(
        &self,
        placement: &Placement,
        peer: &Member,
        tasks: &[Self::Task],
    ) -> impl Future<Output = Option<Self::Part>> + Send;

    /// Blocks. The result may be incomplete if `stop` was set.
    fn run_here(&self, tasks: &[Self::Task], stop: &AtomicBool) -> Result<Self::Part, QueryError>;
}

/// A task and the members that hold its data.
pub(crate) struct PlacedTask<T> {
    pub(crate) task: T,
    pub(crate) holders: Vec<Member>,
}

/// Running calls. Dropping it cancels them, also on the peers.
pub(crate) struct RemoteCalls<P>(JoinHandle<Result<Vec<P>, QueryError>>);

impl<P: Send + 'static> RemoteCalls<P> {
    /// Starts the calls. The caller must not be on a worker of the runtime while it does its own part.
    pub(crate) fn start<W: ScatteredWork<Part = P>>(
        work: W,
        placement: Arc<Placement>,
        tasks: Vec<PlacedTask<W::Task>>,
    ) -> Self {
        let runtime = work.context().runtime.clone();
        let calls = async move { call_copy(&work, &placement, tasks, 0).await };
        Self(runtime.spawn(WorkContext::current().scope(calls)))
    }

    pub(crate) fn wait(mut self, context: &ViewContext) -> Result<Vec<P>, QueryError> {
        context.wait(async { Ok((&mut self.0).await?) })?
    }
}

impl<P> Drop for RemoteCalls<P> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Runs tasks on their holders of rank `copy`.
fn call_copy<'a, W: ScatteredWork>(
    work: &'a W,
    placement: &'a Placement,
    tasks: Vec<PlacedTask<W::Task>>,
    copy: usize,
) -> BoxFuture<'a, Result<Vec<W::Part>, QueryError>> {
    let mut by_peer = BTreeMap::<Option<Epoch>, (Option<Member>, Vec<_>)>::new();
    for placed in tasks {
        let peer = placed.holders.get(copy).filter(|member| !placement.cluster.is_me(member));
        let id = peer.map(|peer| peer.id);
        by_peer.entry(id).or_insert_with(|| (peer.cloned(), Vec::new())).1.push(placed);
    }
    let calls =
        by_peer.into_values().map(move |(peer, tasks)| call_holder(work, placement, peer, tasks, copy));
    Box::pin(async { Ok(try_join_all(calls).await?.into_iter().flatten().collect()) })
}

async fn call_holder<W: ScatteredWork>(
    work: &W,
    placement: &Placement,
    peer: Option<Member>,
    placed: Vec<PlacedTask<W::Task>>,
    copy: usize,
) -> Result<Vec<W::Part>, QueryError> {
    let tasks: Vec<_> = placed.iter().map(|placed| placed.task.clone()).collect();
    let Some(peer) = peer else { return Ok(vec![run_on_query_thread(work.clone(), tasks).await?]) };
    let first = async {
        let part = work.call(placement, &peer, &tasks).await?;
        work.context().peer_stats.lock().peers.insert(peer.id);
        Some(vec![part])
    };
    let next = async {
        work.context().peer_stats.lock().retries += 1;
        call_copy(work, placement, placed, copy + 1).await
    };
    if copy == 0 {
        return placement.hedges.race(work.expected_time(&tasks), first, next).await;
    }
    // If both copies are slow, a third that must first be read is no faster.
    match first.await {
        Some(parts) => Ok(parts),
        None => next.await,
    }
}

/// Runs tasks here. Dropping the future sets their `stop` flag.
pub(super) async fn run_on_query_thread<W: ScatteredWork>(
    work: W,
    tasks: Vec<W::Task>,
) -> Result<W::Part, QueryError> {
    let guard = StopOnDrop(Arc::default());
    let stop = Arc::clone(&guard.0);
    usage::spawn_blocking(move || work.run_here(&tasks, &stop)).await.map_err(ReadError::from)?
}

struct StopOnDrop(Arc<AtomicBool>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
