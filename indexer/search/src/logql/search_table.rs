//! The result of a metric query as a native table. A search request has no step, so it is chosen here.

use super::LogQlError;
use super::context::LogQlContext;
use crate::native::{Cell, ColumnKind, Table, TableColumn};
use crate::query::{RowFilter, bounds_of, choose_step_ns};
use siltstone_core::SharedSort;
use siltstone_core::units::write_duration;
use siltstone_logql::{Metric, MetricResult, RangeOp, Series, Steps};
use siltstone_query::{Expr, TimeRange};
use std::collections::BTreeSet;

/// Enough for a week of 5-minute windows.
const STEPS_MAX: usize = 2_100;
const SECOND_NS: i64 = 1_000_000_000;

const TIME: &str = "time";
const VALUE: &str = "value";

/// The samples of a metric query.
pub(super) struct SampleTable {
    pub(super) table: Table,
    /// Whether the oldest samples were omitted.
    pub(super) is_truncated: bool,
    pub(super) hint: Option<String>,
}

/// Returns the time that the windows of evaluations within `range` can cover.
pub(super) fn read_range(metric: &Metric, range: TimeRange) -> TimeRange {
    metric.ranges().into_iter().fold(range, |all, one| TimeRange {
        start_ns: all.start_ns.min(one.window_ns(range.start_ns).0),
        end_ns: all.end_ns.max(one.window_ns(range.end_ns).1.saturating_add(1)),
    })
}

impl LogQlContext {
    /// Evaluates a query at the end of `range`, and at every step before it. The step is the shortest window,
    /// so that no entry falls between two windows.
    pub(super) fn table(
        &self,
        metric: &Metric,
        range: TimeRange,
        now_ns: i64,
        limit: usize,
    ) -> Result<SampleTable, LogQlError> {
        let window_ns = metric.ranges().iter().map(|range| range.range_ns).min().unwrap_or(SECOND_NS).max(1);
        let (start_ns, end_ns) = self.closed_range(metric, range, window_ns, now_ns)?;
        let span_ns = end_ns.abs_diff(start_ns);
        let step_ns = if span_ns / window_ns.unsigned_abs() <= STEPS_MAX as u64 {
            window_ns
        } else {
            i64::try_from(choose_step_ns(span_ns.into(), STEPS_MAX)).unwrap_or(i64::MAX)
        };
        let first_ns = start_ns.saturating_add_unsigned(span_ns % step_ns.unsigned_abs());
        let series = match self.metric(metric, Steps::range(first_ns, end_ns, step_ns)?)? {
            MetricResult::Matrix(series) => series,
            // Only instant queries return these.
            MetricResult::Number(_) | MetricResult::Vector(_) => Vec::new(),
        };
        let hint = (step_ns > window_ns).then(|| {
            let (window, step) = (write_duration(window_ns), write_duration(step_ns));
            format!(
                "the query is evaluated every {step}, so [{window}] skips entries; write [{step}], or narrow \
                 the time range"
            )
        });
        let is_truncated = series.iter().map(|series| series.samples.len()).sum::<usize>() > limit;
        Ok(SampleTable { table: self.newest_samples(&series, limit)?, is_truncated, hint })
    }

    /// Replaces the open ends of a range with the times of the first and the last entry.
    fn closed_range(
        &self,
        metric: &Metric,
        range: TimeRange,
        window_ns: i64,
        now_ns: i64,
    ) -> Result<(i64, i64), LogQlError> {
        let ranges = metric.ranges();
        let expr = Expr::Or(ranges.iter().map(|range| self.namespaces_of(&range.log.selector)).collect());
        let entries = bounds_of(self.view.namespaces(), &RowFilter { expr: expr.simplify(), range })?;
        // These have values after the last entry.
        let needs_now = ranges.iter().any(|range| range.op == RangeOp::Absent || range.offset_ns > 0);
        let now_ns = round_up(now_ns, SECOND_NS);
        let end_ns = match entries {
            _ if range.end_ns != TimeRange::ALL.end_ns => range.end_ns,
            // A window that ends in the future would show a falling rate.
            Some((_, last_ns)) if !needs_now => round_up(last_ns, window_ns).min(now_ns.max(last_ns)),
            _ => now_ns.max(range.start_ns),
        };
        let first_ns = entries.map_or(end_ns, |(first_ns, _)| first_ns.min(end_ns));
        Ok((if range.start_ns == TimeRange::ALL.start_ns { first_ns } else { range.start_ns }, end_ns))
    }

    /// Returns one row for each of the last `limit` samples, ordered by time and then by labels.
    fn newest_samples(&self, series: &[Series], limit: usize) -> Result<Table, LogQlError> {
        let names: BTreeSet<&str> =
            series.iter().flat_map(|series| series.labels.iter().map(|(name, _)| name)).collect();
        let mut samples = Vec::new();
        for (index, series) in series.iter().enumerate() {
            samples.extend(series.samples.iter().map(|(time_ns, value)| (*time_ns, index, *value)));
        }
        samples.shared_sort_by_key(|(time_ns, index, _)| (*time_ns, *index));
        let mut rows = Vec::new();
        for (time_ns, index, value) in &samples[samples.len().saturating_sub(limit)..] {
            let labels = &series[*index].labels;
            let text_bytes: usize = labels.iter().map(|(_, text)| text.len()).sum();
            self.view.add_bytes(text_bytes + names.len() * size_of::<Cell>())?;
            let groups = names
                .iter()
                .map(|name| labels.get(name).map_or(Cell::Null, |text| Cell::Text(text.to_owned())));
            rows.push(
                [Cell::Time(*time_ns)].into_iter().chain(groups).chain([number_cell(*value)]).collect(),
            );
        }
        let column = |name: &str, kind| TableColumn {
            unit: None,
            name: name.to_owned(),
            kind,
            is_approximate: kind == ColumnKind::Aggregate && self.is_approximate.get(),
        };
        let mut columns = vec![column(TIME, ColumnKind::Time)];
        // JSON rows are keyed by column name, and no label name has a dot.
        columns.extend(names.into_iter().map(|name| match name {
            TIME | VALUE => column(&format!("label.{name}"), ColumnKind::Group),
            _ => column(name, ColumnKind::Group),
        }));
        columns.push(column(VALUE, ColumnKind::Aggregate));
        Ok(Table { columns, rows })
    }
}

const fn round_up(time_ns: i64, step_ns: i64) -> i64 {
    time_ns.saturating_add((step_ns - time_ns.rem_euclid(step_ns)) % step_ns)
}

fn number_cell(value: f64) -> Cell {
    if !value.is_finite() {
        Cell::Null
    } else if value.fract() == 0.0 && value.abs() < i64::MAX as f64 {
        Cell::Int(value as i64)
    } else {
        Cell::Float(value)
    }
}
