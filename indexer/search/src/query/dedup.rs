//! `| dedup`: an aggregation finds the newest entry of each group, and their addresses become the filter.

use super::{QueryError, RowFilter, for_each_partition};
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets, KeyColumn};
use crate::plan::cell::Cell;
use crate::view::NamespaceView;
use siltstone_core::RowAddress;
use siltstone_query::{Dedup, EntryField, Expr, Function, StagedCondition};

/// Their addresses take 8 MB, and are sent to every peer.
const ROWS_MAX: usize = 1_000_000;

/// Returns the filter of the entries that remain.
pub(crate) fn dedup(
    views: &[NamespaceView],
    filter: RowFilter,
    stage: &Dedup,
) -> Result<RowFilter, QueryError> {
    let mut collector =
        Aggregate::count_by(stage.keys.iter().cloned().map(KeyColumn::Field).collect(), Buckets::All);
    collector.functions.push(Function::NewestRow);
    // A function sees only the entries that have its field.
    collector.input.values.push(EntryField::Namespace);
    let mut addresses = Vec::new();
    for_each_partition(views, Plan { filter: filter.clone(), collector }, "values of dedup", |groups| {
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
    // The hint for an empty result needs the original conditions.
    let earlier = if addresses.is_empty() { filter.expr } else { Expr::Time(filter.expr.time_bounds()) };
    let parts =
        vec![Expr::Staged(StagedCondition::Rows(addresses.into())), earlier, stage.later_filter.clone()];
    Ok(RowFilter { expr: Expr::And(parts).simplify(), range: filter.range })
}
