//! Runs plans. The executor alone selects the leaves of a view by time, places them on threads and peers, and
//! merges their states.
//!
//! A standalone process is a cluster of one: it takes the same path with no remote leaves. The code is
//! synchronous and runs on query threads. Not handled here: what a plan computes (`plan`), and authorization,
//! which is checked before a view is opened.

mod erased;
mod error;
mod local;
mod peer;
mod remote;
mod scatter;
mod state_cache;

pub use error::QueryError;
pub use peer::join;
pub(crate) use scatter::{PlacedTask, RemoteCalls, ScatteredWork};

use crate::plan::{Collector, Plan, StateMemory};
use crate::view::{LeafRef, NamespaceView, ViewContext};
use erased::{ErasedPlan, State};
use rustc_hash::FxHashMap;
use siltstone_core::NamespaceId;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::usage::{self, StageTimer};
use siltstone_segment::required_id;
use std::cmp::Reverse;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

/// A collector that can finish early visits leaves in rounds, each this many times larger than the previous
/// one.
const ROUND_FACTOR: usize = 4;

/// A round that must read segments takes further ones up to this many rows, because they cost less than
/// another round trip.
const COLD_ROUND_ROWS: u64 = 1 << 19;

/// The same with a remote store, once the limit is unlikely to be reached soon: after such a round, or for
/// an id.
const WIDE_ROUND_ROWS: u64 = 1 << 24;

/// Neither extends a round beyond this many leaves.
const COLD_ROUND_LEAVES: usize = 1024;

/// A plan's filter for one namespace.
struct NamespaceFilter {
    id: NamespaceId,
    name: Arc<str>,
    /// Without the time range, which most leaves are entirely within.
    expr: Expr,
    range: TimeRange,
    /// The hash of `expr` in the keys of cached states. After `dedup`, that has megabytes.
    digest: OnceLock<Option<u128>>,
}

/// A leaf that a plan must search.
#[derive(Clone)]
struct LeafTask {
    namespace: Arc<NamespaceFilter>,
    leaf: LeafRef,
}

/// One round of a plan on a view. Cheap to clone.
#[derive(Clone)]
struct Round {
    context: Arc<ViewContext>,
    plan: Arc<dyn ErasedPlan>,
    memory: Arc<StateMemory>,
    /// The times that earlier rounds left open.
    range: TimeRange,
}

/// Runs a plan on all leaves of some namespaces of a view.
pub(crate) fn execute<C: Collector>(views: &[NamespaceView], plan: Plan<C>) -> Result<C::State, QueryError> {
    execute_on(views, plan, &|_, _| true)
}

/// Runs a plan on the leaves that `select` accepts.
pub(crate) fn execute_on<C: Collector>(
    views: &[NamespaceView],
    plan: Plan<C>,
    select: &dyn Fn(&NamespaceView, &LeafRef) -> bool,
) -> Result<C::State, QueryError> {
    Ok(run_blocking(views, Arc::new(plan), select)?.0.into_typed::<C>())
}

/// Like [`execute`], for a state that may be large. Its memory stays reserved until the second value is
/// dropped.
pub(crate) fn execute_reserved<C: Collector>(
    views: &[NamespaceView],
    plan: Plan<C>,
) -> Result<(C::State, Option<Arc<StateMemory>>), QueryError> {
    let (state, memory) = run_blocking(views, Arc::new(plan), &|_, _| true)?;
    Ok((state.into_typed::<C>(), memory))
}

fn run_blocking(
    views: &[NamespaceView],
    plan: Arc<dyn ErasedPlan>,
    select: &dyn Fn(&NamespaceView, &LeafRef) -> bool,
) -> Result<(State, Option<Arc<StateMemory>>), QueryError> {
    usage::leave_worker(|| run(views, plan, select, None))
}

/// `bytes_for_peer` is set if the plan is part of a peer's query. All leaves are then searched here, and it
/// limits the state.
fn run(
    views: &[NamespaceView],
    plan: Arc<dyn ErasedPlan>,
    select: &dyn Fn(&NamespaceView, &LeafRef) -> bool,
    bytes_for_peer: Option<u64>,
) -> Result<(State, Option<Arc<StateMemory>>), QueryError> {
    let mut state = plan.empty_state();
    let Some(context) = views.first().map(|view| &view.context) else { return Ok((state, None)) };
    let memory = Arc::new(StateMemory {
        reservation: context.reservation(),
        bytes_max: context.views.config().state_bytes_max.min(bytes_for_peer.unwrap_or(u64::MAX)),
    });
    let mut waiting = tasks_of(views, &*plan, select);
    let (timer, leaves) = (StageTimer::start("manifest"), waiting.len());
    waiting.retain(|LeafTask { namespace, leaf }| {
        !(namespace.expr == Expr::All
            && leaf.is_whole()
            && namespace.range.covers(leaf.bounds_ns)
            && plan.collect_whole(namespace.id, leaf.rows, &mut state))
    });
    // While the state is empty, the first result replaces it, which saves merging a large one.
    let mut is_empty = waiting.len() == leaves;
    if !is_empty {
        timer.finish(0);
    }
    let mut round_size = usize::MAX;
    if let Some(order) = plan.order() {
        waiting.sort_by_key(|task| Reverse(order.turn_bounds(task.leaf.bounds_ns).1));
        // A further round costs little locally, but a round trip with peers.
        round_size = if context.placement().is_some() { ROUND_FACTOR } else { 1 };
    }
    let mut is_limit_distant =
        waiting.first().is_some_and(|task| required_id(&task.namespace.expr).is_some());
    while let Some(range) = plan.remaining(&state) {
        waiting.retain(|task| range.overlaps(task.leaf.bounds_ns));
        if waiting.is_empty() {
            break;
        }
        if !context.is_open(&waiting[0].leaf) {
            let rows_max =
                if is_limit_distant && context.has_disk_cache() { WIDE_ROUND_ROWS } else { COLD_ROUND_ROWS };
            is_limit_distant = true;
            let mut rows = 0;
            round_size = round_size.max(
                waiting
                    .iter()
                    .take(COLD_ROUND_LEAVES)
                    .take_while(|task| {
                        rows += task.leaf.rows;
                        rows <= rows_max
                    })
                    .count(),
            );
        }
        let tasks: Vec<LeafTask> = waiting.drain(..round_size.min(waiting.len())).collect();
        let (timer, rows) = (StageTimer::start(plan.name()), tasks.iter().map(|task| task.leaf.rows).sum());
        let round = Round {
            context: Arc::clone(context),
            plan: Arc::clone(&plan),
            memory: Arc::clone(&memory),
            range,
        };
        let (here, remote) =
            if bytes_for_peer.is_none() { round.send_to_peers(tasks) } else { (tasks, None) };
        let found = round.search_leaves(&here, &AtomicBool::new(false))?;
        if std::mem::take(&mut is_empty) {
            state = found
        } else {
            plan.merge(&mut state, found, &memory)
        }
        for found in remote.map(|remote| remote.wait(context)).transpose()?.into_iter().flatten() {
            plan.merge(&mut state, found, &memory);
        }
        timer.finish(rows);
        round_size = round_size.saturating_mul(ROUND_FACTOR);
    }
    usage::check()?;
    Ok((state, Some(memory)))
}

/// Returns the leaves that can have matches, by the manifest alone.
fn tasks_of(
    views: &[NamespaceView],
    plan: &dyn ErasedPlan,
    select: &dyn Fn(&NamespaceView, &LeafRef) -> bool,
) -> Vec<LeafTask> {
    let mut tasks = Vec::new();
    for view in views {
        let (expr, range) = plan.filter().for_namespace(view.name()).split_time();
        if expr != Expr::Nothing {
            let bounds = expr.time_bounds().intersect(&range);
            let namespace = Arc::new(NamespaceFilter {
                id: view.id(),
                name: Arc::clone(&view.manifest().name),
                expr,
                range,
                digest: OnceLock::new(),
            });
            let leaves =
                view.leaves().iter().filter(|leaf| bounds.overlaps(leaf.bounds_ns) && select(view, leaf));
            let wanted = if plan.describes_leaves() { TimeRange::ALL } else { bounds };
            let leaves = leaves.filter_map(|leaf| leaf.narrowed_to(wanted));
            tasks.extend(leaves.map(|leaf| LeafTask { namespace: Arc::clone(&namespace), leaf }));
        }
    }
    tasks
}

/// Maps the namespaces in a state back to the view. This is the executor's scope check (NS-2): any other
/// namespace is an error.
pub(crate) fn namespace_places(
    views: &[NamespaceView],
) -> impl Fn(NamespaceId) -> Result<usize, QueryError> + use<> {
    let places: FxHashMap<NamespaceId, usize> = views.iter().map(NamespaceView::id).zip(0..).collect();
    move |namespace| places.get(&namespace).copied().ok_or(QueryError::OtherNamespace)
}
