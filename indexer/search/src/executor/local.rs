//! Searches leaves in this process, on several threads if there is enough work.

use super::erased::State;
use super::{LeafTask, QueryError, Round};
use crate::plan::LeafInput;
use parking_lot::Mutex;
use rustc_hash::FxHashSet;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::{LeafPart, TimeOrder};
use std::cmp::Reverse;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Large leaves are divided until each thread has about this many parts. Every part plans the filter again,
/// so more would cost more than they save.
const PARTS_PER_THREAD: u64 = 3;

/// The number of threads if segments must be read, because they then mostly wait for the object store.
const COLD_THREADS: usize = 8;

/// Work that seems small gets further threads only after this long, because starting one costs CPU time.
const SINGLE_THREAD_TIME: Duration = Duration::from_millis(10);

/// What the threads of a round share.
struct Progress<'a> {
    /// The times that no thread has excluded yet.
    open: Mutex<TimeRange>,
    is_caching: AtomicBool,
    stop: &'a AtomicBool,
}

impl Round {
    /// Searches leaves and merges their states. The state is incomplete if `stop` was set.
    pub(super) fn search_leaves(&self, tasks: &[LeafTask], stop: &AtomicBool) -> Result<State, QueryError> {
        let (context, config) = (&self.context, self.context.views.config());
        let rows: u64 = tasks.iter().map(|task| task.leaf.rows).sum();
        let threads = if rows >= config.split_rows { config.threads } else { 1 };
        let mut units = self.divide(tasks, rows, threads);
        let cached = self.take_cached(&mut units);
        let remaining: FxHashSet<_> = units.iter().map(|(task, _)| std::ptr::from_ref(*task)).collect();
        let tasks = tasks.iter().filter(|task| remaining.contains(&std::ptr::from_ref(*task)));
        let lookup = self.plan.lookup();
        let leaves: Vec<_> =
            tasks.map(|task| (&task.leaf, lookup.as_ref().unwrap_or(&task.namespace.expr))).collect();
        let cold =
            leaves.iter().filter(|(leaf, _)| context.has_disk_cache() && !context.is_open(leaf)).count();
        context.wait(context.prefetch(&leaves, self.plan.pack_reads(), stop))?;
        let (next, results) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let progress = Progress { open: Mutex::new(self.range), is_caching: AtomicBool::new(true), stop };
        let search_until = |deadline: Option<Instant>| {
            let mut state = self.plan.empty_state();
            let is_running =
                || !stop.load(Ordering::Relaxed) && deadline.is_none_or(|deadline| Instant::now() < deadline);
            let mut mine = std::iter::from_fn(|| {
                is_running().then(|| units.get(next.fetch_add(1, Ordering::Relaxed)))?
            });
            let outcome = mine.try_for_each(|(task, part)| self.search(task, *part, &mut state, &progress));
            stop.fetch_or(outcome.is_err(), Ordering::Relaxed);
            results.lock().push(outcome.map(|()| state));
        };
        if threads > 1 && cold == 0 && self.estimated_rows(&units) < config.split_rows {
            search_until(Some(Instant::now() + SINGLE_THREAD_TIME));
        }
        let waiting = units.len().saturating_sub(next.load(Ordering::Relaxed));
        if waiting > 0 && !stop.load(Ordering::Relaxed) {
            let helpers = context.views.helper_threads(threads.max(cold.min(COLD_THREADS)).min(waiting) - 1);
            let helper_count = helpers.as_ref().map_or(0, |permit| permit.num_permits());
            usage::on_threads(1 + helper_count, &|| search_until(None));
        }
        let mut states = results.into_inner().into_iter().collect::<Result<Vec<_>, _>>()?;
        usage::check()?;
        let mut merged = states.pop().unwrap_or_else(|| self.plan.empty_state());
        states.into_iter().chain(cached).for_each(|state| self.plan.merge(&mut merged, state, &self.memory));
        Ok(merged)
    }

    /// Returns the rows in the time range, if those of each leaf are spread evenly.
    fn estimated_rows(&self, units: &[(&LeafTask, LeafPart)]) -> u64 {
        let rows = |(LeafTask { namespace, leaf }, part): &(&LeafTask, LeafPart)| {
            let (range, (first_ns, last_ns)) = (namespace.range.intersect(&self.range), leaf.bounds_ns);
            let within_ns = range.end_ns.min(last_ns).saturating_sub(range.start_ns.max(first_ns)).max(0);
            let share = (within_ns as f64 + 1.0) / (last_ns.abs_diff(first_ns) as f64 + 1.0);
            (leaf.rows as f64 * share) as u64 / part.count as u64
        };
        if self.plan.describes_leaves() { 0 } else { units.iter().map(rows).sum() }
    }

    /// Returns the units of work in the order in which threads take them.
    fn divide<'t>(&self, tasks: &'t [LeafTask], rows: u64, threads: usize) -> Vec<(&'t LeafTask, LeafPart)> {
        let part_rows =
            (rows / (threads as u64 * PARTS_PER_THREAD)).max(self.context.views.config().split_rows).max(1);
        let mut units = Vec::with_capacity(tasks.len());
        for task in tasks {
            let is_divided =
                threads > 1 && task.leaf.rows > part_rows && self.plan.is_divisible(&task.namespace.expr);
            let count = if is_divided { task.leaf.rows.div_ceil(part_rows) as usize } else { 1 };
            // Chunks are nearly in time order.
            let is_reversed = self.plan.order() == Some(TimeOrder::Newest);
            units.extend((0..count).map(|index| {
                (task, LeafPart { index: if is_reversed { count - 1 - index } else { index }, count })
            }));
        }
        if threads > 1 && self.plan.order().is_none() {
            sort_largest_first(&mut units);
        }
        units
    }

    fn search(
        &self,
        task @ LeafTask { namespace, leaf }: &LeafTask,
        part: LeafPart,
        state: &mut State,
        Progress { open, is_caching, stop }: &Progress<'_>,
    ) -> Result<(), QueryError> {
        usage::check()?;
        let Some(remaining) = self.plan.remaining(state) else {
            stop.store(true, Ordering::Relaxed);
            return Ok(());
        };
        let range = {
            let mut open = open.lock();
            *open = open.intersect(&remaining);
            namespace.range.intersect(&open)
        };
        if !range.overlaps(leaf.bounds_ns) {
            return Ok(());
        }
        if range.covers(leaf.bounds_ns) {
            let collect = |state: &mut State| self.collect(task, &namespace.expr, part, state);
            return self.collect_and_cache(task, part, state, is_caching, collect);
        }
        self.collect(
            task,
            &Expr::And(vec![Expr::Time(range), namespace.expr.clone()]).simplify(),
            part,
            state,
        )
    }

    fn collect(
        &self,
        LeafTask { namespace, leaf }: &LeafTask,
        expr: &Expr,
        part: LeafPart,
        state: &mut State,
    ) -> Result<(), QueryError> {
        let opened = self.context.wait(self.context.open(leaf))?;
        let input = LeafInput {
            leaf: &*opened.leaf,
            namespace: namespace.id,
            namespace_name: &namespace.name,
            expr,
            part,
            memory: &self.memory,
        };
        self.plan
            .collect(&input, state)
            .map_err(|source| QueryError::Source { namespace: namespace.name.to_string(), source })
    }
}

/// The largest go first, so that threads finish together. A substring's candidates are found once per leaf,
/// and the leaf's other parts wait for them.
fn sort_largest_first(units: &mut [(&LeafTask, LeafPart)]) {
    units.sort_by_key(|(task, part)| {
        (part.index > 0 && has_substring(&task.namespace.expr), Reverse(task.leaf.rows / part.count as u64))
    });
}

fn has_substring(expr: &Expr) -> bool {
    matches!(expr, Expr::Contains(_) | Expr::Regex(_)) || expr.parts().iter().any(has_substring)
}
