//! Pipelines on columns: what parsers make of lines comes from the slots of patterns, and only the lines that are left are read.
//!
//! Time is gone through in slices, whose width follows how many rows they turn out to have. So memory is bounded, and a short answer ends early.

use super::LogQlError;
use super::context::{LogQlContext, may_mean};
use super::groups::{GroupBy, stored_of};
use super::labels::{LEVEL_FIELDS, StreamInterner};
use crate::query::{self, Order, RowFilter};
use siltstone_logql::{ColumnPlan, ColumnVerdict, Entry, Labels};
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::{ColumnSelection, GroupColumn, RowPosition, SelectedRows};
use std::sync::Arc;

/// Rows that a slice is meant to have: few in the first one, since many answers are short.
const FIRST_SLICE_ROWS: u64 = 512;
const SLICE_ROWS: usize = 1 << 16;

/// A slice with more rows is cut again. They take some 30 MB.
const SLICE_ROWS_MAX: usize = 4 * SLICE_ROWS;

/// How many times wider or narrower a slice is than the one before, at most.
const WIDTH_FACTOR_MAX: usize = 8;

/// The rows of a slice of time that a plan does not hold back.
pub(super) struct TimeSlice {
    /// In the order that was asked for.
    pub(super) rows: Vec<TimeSliceRow>,
    pub(super) series: Vec<Labels>,
}

/// One of them.
#[derive(Clone, Copy)]
pub(super) struct TimeSliceRow {
    pub(super) position: RowPosition,
    pub(super) verdict: ColumnVerdict,
    /// Its place in the view.
    namespace: usize,
}

/// What one source gave.
struct SourceRows {
    namespace: usize,
    selected: SelectedRows,
    /// Each group as an entry without a text.
    groups: Vec<Entry>,
}

impl LogQlContext {
    /// Calls `each` with slice after slice, until it says that it is enough. Gives the time that is left to be read row by row, if any: columns do
    /// not hold thousands of attributes, nor too many rows of one nanosecond.
    pub(super) fn for_each_slice<F>(
        &self,
        plan: Option<ColumnPlan<'_>>,
        expr: &Expr,
        (range, order): (TimeRange, Order),
        mut each: F,
    ) -> Result<Option<TimeRange>, LogQlError>
    where
        F: FnMut(TimeSlice) -> Result<bool, LogQlError>,
    {
        let Some(plan) = plan.filter(|_| !self.is_plain) else { return Ok(Some(range)) };
        let Some(mut columns) = self.columns_of(&GroupBy::these(plan.stored_names()), &Default::default()) else { return Ok(Some(range)) };
        if columns.contains(&GroupColumn::Severity) {
            columns.extend(LEVEL_FIELDS.map(|name| GroupColumn::InBody(name.to_owned())));
        }
        let mut selection = ColumnSelection { columns, labels: plan.wanted().clone(), rows_max: 0 };
        let views = self.view.namespaces().iter().filter(|view| may_mean(plan.selector(), view.name()));
        let Some((bounds, row_count)) = query::extent(views, &range) else { return Ok(None) };
        let mut width_ns = bounds.end_ns.abs_diff(bounds.start_ns) / row_count.div_ceil(FIRST_SLICE_ROWS).max(1) + 1;
        let mut rest = range.intersect(&bounds);
        loop {
            siltstone_runtime::usage::check()?;
            let (range, behind) = cut(rest, width_ns, order);
            let Some(parts) = self.select(&plan, &RowFilter { expr: expr.clone(), range }, &mut selection)? else {
                width_ns = range.end_ns.abs_diff(range.start_ns) / WIDTH_FACTOR_MAX as u64;
                if width_ns == 0 {
                    return Ok(Some(rest));
                }
                continue;
            };
            let wants_more = each(slice_of(&plan, &parts, order))?;
            let Some(behind) = behind.filter(|_| wants_more) else { return Ok(None) };
            let rows: usize = parts.iter().map(|part| part.selected.rows.len()).sum();
            width_ns = width_ns.saturating_mul((SLICE_ROWS / rows.max(1)).clamp(1, WIDTH_FACTOR_MAX) as u64);
            rest = behind;
        }
    }

    /// Reads a row of a slice.
    pub(super) fn read(&self, row: &TimeSliceRow, streams: &mut StreamInterner) -> Result<Entry, LogQlError> {
        siltstone_runtime::usage::check()?;
        self.view.begin_part();
        Ok(streams.entry_of(self.view.read(&query::hit_at(row.namespace, row.position.address))?))
    }

    /// `None` where there are too many rows.
    fn select(&self, plan: &ColumnPlan<'_>, filter: &RowFilter, selection: &mut ColumnSelection) -> Result<Option<Vec<SourceRows>>, LogQlError> {
        let mut parts = Vec::new();
        selection.rows_max = SLICE_ROWS_MAX;
        for (namespace, view) in self.view.namespaces().iter().enumerate().filter(|(_, view)| may_mean(plan.selector(), view.name())) {
            let Some(found) = query::select(view, filter, selection)? else { return Ok(None) };
            for selected in found {
                let groups = selected.groups.iter().map(|values| stored_of(view.name(), &selection.columns, values).0.labels());
                let groups = groups.map(|(labels, metadata)| Entry { labels: Arc::new(labels), metadata, ..Entry::default() }).collect();
                parts.push(SourceRows { namespace, selected, groups });
            }
        }
        Ok(Some(parts))
    }
}

fn slice_of(plan: &ColumnPlan<'_>, parts: &[SourceRows], order: Order) -> TimeSlice {
    let (mut run, mut rows) = (plan.run(), Vec::new());
    for SourceRows { namespace, selected, groups } in parts {
        let stored: Vec<_> = groups.iter().map(|group| plan.stored(group)).collect();
        for row in &selected.rows {
            let verdict = match (stored.get(row.group as usize), row.record) {
                (Some(None), _) => ColumnVerdict::Skip,
                (Some(Some(stored)), Some(record)) => run.verdict(stored, &selected.records, record),
                _ => ColumnVerdict::Read,
            };
            if !matches!(verdict, ColumnVerdict::Skip) {
                rows.push(TimeSliceRow { position: row.position, verdict, namespace: *namespace });
            }
        }
    }
    // The stable sort merges runs that are in order already, as those of a source mostly are.
    rows.sort_by_key(|row| row.position);
    if order == Order::Newest {
        rows.reverse();
    }
    TimeSlice { rows, series: run.into_series() }
}

/// The first slice of a range in an order, and what is behind it.
fn cut(range: TimeRange, width_ns: u64, order: Order) -> (TimeRange, Option<TimeRange>) {
    let at_ns = match order {
        Order::Newest => range.end_ns.saturating_sub_unsigned(width_ns),
        _ => range.start_ns.saturating_add_unsigned(width_ns),
    };
    let (earlier, later) = (TimeRange { end_ns: at_ns, ..range }, TimeRange { start_ns: at_ns, ..range });
    match order {
        _ if at_ns <= range.start_ns || range.end_ns <= at_ns => (range, None),
        Order::Newest => (later, Some(earlier)),
        _ => (earlier, Some(later)),
    }
}
