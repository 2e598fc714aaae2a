//! `| dedup`: an aggregation finds the newest entry of each group, and their addresses become the filter.

use super::{QueryError, RowFilter, extent, for_each_partition};
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets, KeyColumn};
use crate::plan::cell::Cell;
use crate::view::NamespaceView;
use siltstone_core::RowAddress;
use siltstone_query::{Dedup, EntryField, Expr, Function, StagedCondition, TimeRange};

/// Their addresses take 8 MB, and are sent to every peer.
const ROWS_MAX: usize = 1_000_000;

/// A search for the newest entries first tries these fractions of the time range.
const WINDOW_DIVISORS: [u64; 2] = [64, 8];

/// Returns the filter of the entries that remain, or of at least the `newest` of them.
pub(crate) fn dedup(
    views: &[NamespaceView],
    filter: RowFilter,
    stage: &Dedup,
    newest: Option<usize>,
) -> Result<RowFilter, QueryError> {
    let range = filter.range.intersect(&filter.expr.time_bounds());
    let remaining = |addresses: Vec<RowAddress>, earlier: Expr, range: TimeRange| {
        let rows = Expr::Staged(StagedCondition::Rows(addresses.into()));
        RowFilter { expr: Expr::And(vec![rows, earlier, stage.later_filter.clone()]).simplify(), range }
    };
    // Whether an entry remains depends only on newer ones.
    if let Some(wanted) = newest.filter(|_| stage.later_filter == Expr::All)
        && let Some((first_ns, last_ns)) = extent(views)
    {
        let end_ns = last_ns.min(range.end_ns);
        let span_ns = end_ns.abs_diff(first_ns.max(range.start_ns));
        for divisor in WINDOW_DIVISORS {
            let start_ns = end_ns.saturating_sub_unsigned(span_ns / divisor).max(range.start_ns);
            let window = TimeRange { start_ns, ..range };
            let addresses = newest_of_groups(views, RowFilter { range: window, ..filter.clone() }, stage)?;
            if addresses.len() >= wanted {
                return Ok(remaining(addresses, Expr::All, window));
            }
        }
    }
    let addresses = newest_of_groups(views, filter.clone(), stage)?;
    // The hint for an empty result needs the original conditions.
    let earlier = if addresses.is_empty() { filter.expr } else { Expr::Time(filter.expr.time_bounds()) };
    Ok(remaining(addresses, earlier, filter.range))
}

/// Returns the sorted addresses of the newest entry of each group.
fn newest_of_groups(
    views: &[NamespaceView],
    filter: RowFilter,
    stage: &Dedup,
) -> Result<Vec<RowAddress>, QueryError> {
    let mut collector =
        Aggregate::count_by(stage.keys.iter().cloned().map(KeyColumn::Field).collect(), Buckets::All);
    collector.functions.push(Function::NewestRow);
    // A function sees only the entries that have its field.
    collector.input.values.push(EntryField::Namespace);
    let mut addresses = Vec::new();
    for_each_partition(views, Plan { filter, collector }, "values of dedup", |groups| {
        if addresses.len() + groups.len() > ROWS_MAX {
            return Err(QueryError::StageLimit { what: "dedup keeps", most: ROWS_MAX, items: "entries" });
        }
        for group in 0..groups.len() as u32 {
            if let (Cell::Int(address), _) = groups.finish(0, Function::NewestRow, &[group]) {
                addresses.push(RowAddress::from_u64(address.cast_unsigned()));
            }
        }
        Ok(true)
    })?;
    addresses.sort_unstable();
    Ok(addresses)
}
