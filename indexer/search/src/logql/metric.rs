//! Numbers over time. What only counts is counted by the engine, fields come from columns; for all else lines are read, in the order of time.

use super::LogQlError;
use super::columns::TimeSlice;
use super::context::{LogQlContext, PAGE_ROWS_MAX};
use super::groups::{GroupBy, GroupCountRequest};
use super::labels::StreamInterner;
use super::narrow::IndexFilter;
use crate::query::Order;
use siltstone_logql::{
    ColumnPlan, ColumnVerdict, Count, CountBy, Labels, LogQuery, Metric, MetricEvaluator, MetricLimits, MetricResult, Pipeline, RangeAggregation,
    SeriesValue, Stage, Steps,
};
use siltstone_query::TimeRange;

/// For each series the number of lines in the window of each step.
type SeriesCounts = Vec<(Labels, Vec<u64>)>;

impl LogQlContext {
    pub(super) fn metric(&self, metric: &Metric, steps: Steps) -> Result<MetricResult, LogQlError> {
        let mut evaluator = MetricEvaluator::new(metric, steps, MetricLimits::default());
        let ranges: Vec<RangeAggregation> = evaluator.ranges().cloned().collect();
        for (index, range) in ranges.iter().enumerate() {
            let narrowed = self.narrow(&range.log.needs())?;
            if let Some(counts) = self.counts(range, &narrowed, &steps)? {
                evaluator.give_counts(index, counts)?;
                continue;
            }
            let (after_ns, until_ns) = range.span_ns(&steps);
            let time = TimeRange { start_ns: after_ns.saturating_add(1), end_ns: until_ns.saturating_add(1) };
            let plan = column_plan_of(range, &narrowed);
            let push = |slice| self.push_slice(&mut evaluator, index, &slice).map(|()| true);
            let Some(rest) = self.for_each_slice(plan, &narrowed.expr, (time, Order::Oldest), push)? else { continue };
            self.for_each_entry(&range.log.selector, &narrowed, (rest, Order::Oldest), PAGE_ROWS_MAX, |entry| {
                evaluator.push_to(index, &entry)?;
                Ok(true)
            })?;
        }
        Ok(evaluator.finish()?)
    }

    /// Feeds a range aggregation with values, and in between with the lines whose columns do not tell theirs.
    fn push_slice(&self, evaluator: &mut MetricEvaluator, index: usize, slice: &TimeSlice) -> Result<(), LogQlError> {
        let (mut values, mut streams) = (Vec::with_capacity(slice.rows.len()), StreamInterner::default());
        for row in &slice.rows {
            if let ColumnVerdict::Sample(series, value) = row.verdict {
                values.push(SeriesValue { timestamp_ns: row.position.timestamp_ns, series, value });
                continue;
            }
            evaluator.push_values(index, &slice.series, &mut values)?;
            values.clear();
            evaluator.push_to(index, &self.read(row, &mut streams)?)?;
        }
        Ok(evaluator.push_values(index, &slice.series, &mut values)?)
    }

    /// The count that a range aggregation is, where the index can answer it. That knows no lengths of texts.
    pub(super) fn count_of<'q>(&self, range: &'q RangeAggregation, narrowed: &IndexFilter) -> Option<Count<'q>> {
        range.as_count().filter(|count| !self.is_plain && narrowed.is_exact && !count.is_bytes)
    }

    /// What a range aggregation counts, by series and step; `None` where lines must be looked at.
    fn counts(&self, range: &RangeAggregation, narrowed: &IndexFilter, steps: &Steps) -> Result<Option<SeriesCounts>, LogQlError> {
        let Some(count) = self.count_of(range, narrowed) else { return Ok(None) };
        let windows = Windows::new(range, steps);
        let ask = GroupCountRequest {
            selector: &range.log.selector,
            expr: narrowed.expr.clone(),
            names: names_of(&count),
            by_pattern: false,
            cuts_ns: windows.cuts_ns.clone(),
        };
        let Some(groups) = self.groups(&ask)? else { return Ok(None) };
        // Of each group's labels the query itself says whether they pass.
        let is_of_labels = |stage: &&Stage| matches!(stage, Stage::Labels(_) | Stage::Drop(_) | Stage::Keep(_));
        let stages = range.log.pipeline.stages.iter().filter(is_of_labels).cloned().collect();
        let of_labels = LogQuery { selector: range.log.selector.clone(), pipeline: Pipeline { stages } };
        let series = groups.iter().filter_map(|(group, counts)| {
            let labels = of_labels.line(&group.to_entry())?.labels();
            let labels = match &count.by {
                CountBy::Only(names) => labels.only(names),
                CountBy::AllBut(names) => labels.without(names),
            };
            Some((labels, windows.sums(counts)))
        });
        Ok(Some(series.collect()))
    }
}

/// What of a range aggregation runs on columns. They make samples only where the index has done all that is asked of texts.
pub(super) fn column_plan_of<'q>(range: &'q RangeAggregation, narrowed: &IndexFilter) -> Option<ColumnPlan<'q>> {
    range.column_plan().filter(|_| narrowed.is_exact).or_else(|| range.log.column_plan())
}

/// The labels that a count asks about.
fn names_of(count: &Count<'_>) -> GroupBy {
    let CountBy::Only(by) = &count.by else { return GroupBy::All };
    let of_selector = count.needs.matchers.iter().map(|matcher| matcher.name.as_str());
    let of_filters = count.needs.labels.iter().flat_map(|need| need.filter.tests()).map(|(name, _)| name);
    GroupBy::these(of_selector.chain(of_filters).chain(by.iter().map(String::as_str)))
}

/// The windows of a range aggregation, made of parts of time that do not overlap.
struct Windows {
    cuts_ns: Vec<i64>,
    /// Of each window: its first part, and the one behind its last.
    windows: Vec<(usize, usize)>,
}

impl Windows {
    fn new(range: &RangeAggregation, steps: &Steps) -> Self {
        let bounds = |step| {
            // A window ends with its last nanosecond, a part before its end.
            let (after_ns, until_ns) = range.window_ns(steps.time_ns(step));
            (after_ns.saturating_add(1), until_ns.saturating_add(1))
        };
        let bounds: Vec<(i64, i64)> = (0..steps.len()).map(bounds).collect();
        let mut cuts_ns: Vec<i64> = bounds.iter().flat_map(|(start_ns, end_ns)| [*start_ns, *end_ns]).collect();
        cuts_ns.sort_unstable();
        cuts_ns.dedup();
        let place = |time_ns: i64| cuts_ns.partition_point(|cut| *cut < time_ns);
        let windows = bounds.iter().map(|(start_ns, end_ns)| (place(*start_ns), place(*end_ns))).collect();
        Self { cuts_ns, windows }
    }

    /// The entries of each window, from those of the parts.
    fn sums(&self, counts: &[u64]) -> Vec<u64> {
        let mut before = vec![0];
        let mut sum = 0;
        for count in counts {
            sum += count;
            before.push(sum);
        }
        self.windows.iter().map(|(first, end)| before[*end] - before[*first]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_logql::{Query, parse};

    fn windows(text: &str, steps: &Steps) -> Windows {
        match parse(text) {
            Ok(Query::Metric(Metric::Range(range))) => Windows::new(&range, steps),
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn windows_are_made_of_parts_whether_they_overlap_or_not() {
        let steps = Steps::range(100, 120, 10).expect("three steps");
        let near = windows(r#"count_over_time({a="b"}[25ns])"#, &steps);
        assert_eq!(near.cuts_ns, [76, 86, 96, 101, 111, 121]);
        assert_eq!(near.sums(&[1, 10, 100, 1_000, 10_000]), [111, 1_110, 11_100]);
        let apart = windows(r#"count_over_time({a="b"}[4ns] offset 5ns)"#, &steps);
        assert_eq!(apart.cuts_ns, [92, 96, 102, 106, 112, 116]);
        assert_eq!(apart.sums(&[1, 10, 100, 1_000, 10_000]), [1, 100, 10_000]);
    }
}
