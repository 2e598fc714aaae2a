//! Query plans by namespace.

use super::{QueryError, RowFilter};
use crate::executor::execute_on;
use crate::plan::Plan;
use crate::plan::schema::Explain;
use crate::view::{LeafRef, NamespaceView};
use rustc_hash::FxHashSet;
use siltstone_core::SharedSort;
use siltstone_query::Expr;
use std::cmp::Reverse;
use std::fmt::Write;

/// The number of leaves per namespace whose plans are printed; the others are only counted. The largest come
/// first because they dominate query time.
const PLANS_MAX: usize = 2;

/// Formats the plan with one line per node.
pub fn explain(views: &[NamespaceView], filter: &RowFilter) -> Result<String, QueryError> {
    let key = |view: &NamespaceView, leaf: &LeafRef| (view.id(), leaf.id());
    let in_range = |view: &NamespaceView| {
        let range = filter.for_namespace(view.name()).time_bounds();
        let mut leaves: Vec<_> = view
            .leaves()
            .iter()
            .filter(|leaf| range.overlaps(leaf.bounds_ns))
            .map(|leaf| (leaf.rows, key(view, leaf)))
            .collect();
        leaves.shared_sort_by_key(|(rows, _)| Reverse(*rows));
        leaves
    };
    let largest: FxHashSet<_> = views
        .iter()
        .flat_map(|view| in_range(view).into_iter().take(PLANS_MAX))
        .map(|(_, key)| key)
        .collect();
    let mut plans = execute_on(views, Plan { filter: filter.clone(), collector: Explain }, &|view, leaf| {
        largest.contains(&key(view, leaf))
    })?;
    plans.shared_sort_by(|left, right| right.1.cmp(&left.1).then_with(|| left.2.cmp(&right.2)));

    let mut text = String::new();
    let mut line = |line: String| writeln!(text, "{line}").expect("writing to a String cannot fail");
    filter
        .expr
        .repeated()
        .into_iter()
        .for_each(|(part, count)| line(format!("shared: {part} occurs {count} times and is evaluated once")));
    for view in views {
        let (totals, leaves, searched) = (&view.manifest().totals, view.leaves().len(), in_range(view).len());
        let (name, rows, segments, live) =
            (view.name(), view.manifest().visible_rows(), totals.segments, view.live_rows);
        line(format!(
            "namespace {name}: {rows} rows in {leaves} sources ({segments} segments; {live} live rows that \
             are scanned)"
        ));
        if filter.for_namespace(name) == Expr::Nothing {
            line("  ruled out by the query: no work".to_owned());
            continue;
        }
        for (_, rows, plan) in plans.iter().filter(|(namespace, ..)| *namespace == view.id()) {
            line(format!("  a source of {rows} rows"));
            plan.lines().for_each(|part| line(format!("    {part}")));
        }
        if searched > PLANS_MAX {
            line(format!("  and {} smaller sources", searched - PLANS_MAX));
        }
        if leaves > searched {
            line(format!("  {} sources are outside the time range and are not opened", leaves - searched));
        }
    }
    Ok(text)
}
