//! Metric queries. The executor computes each range aggregation, and the evaluator of `siltstone_logql`
//! combines their series.

use super::LogQlError;
use super::context::{LogQlContext, PAGE_ROWS_MAX};
use super::groups::{GroupBy, GroupCountRequest};
use super::narrow::IndexFilter;
use super::series::RangeRequest;
use super::windows::{Windows, span_of};
use crate::query::QueryError;
use crate::view::StateReservation;
use siltstone_logql::{
    Count, CountBy, Labels, LogQuery, Metric, MetricEvaluator, MetricLimits, MetricResult, Pipeline,
    RangeAggregation, Stage, Steps,
};
use siltstone_segment::TimeOrder;

/// For each series, the number of lines in the window of each step.
type SeriesCounts = Vec<(Labels, Vec<u64>)>;

impl LogQlContext {
    pub(super) fn metric(&self, metric: &Metric, steps: Steps) -> Result<MetricResult, LogQlError> {
        let limits = MetricLimits {
            series_max: self.options.series_max,
            truncates: self.options.truncates,
            ..MetricLimits::default()
        };
        let mut evaluator = MetricEvaluator::new(metric, steps, limits);
        let ranges: Vec<RangeAggregation> = evaluator.ranges().cloned().collect();
        let memory = self.view.reservation();
        for (index, range) in ranges.iter().enumerate() {
            let narrowed = self.narrow(&range.log.needs())?;
            if let Some(counts) = self.counts(range, &narrowed, &steps)? {
                evaluator.give_counts(index, counts)?;
            } else if let Some(samples) = self.samples(
                &RangeRequest {
                    metric,
                    index,
                    range,
                    narrowed: &narrowed,
                    reduction: evaluator.reduction(index),
                    series_max: evaluator.series_max(),
                },
                &steps,
            )? {
                evaluator.give_samples(index, samples)?;
            } else {
                let filter = self.filter_of(&range.log.selector, &narrowed, span_of(range, &steps));
                self.for_each_entry(
                    &filter,
                    self.line_program(&range.log, &narrowed).as_ref(),
                    TimeOrder::Oldest,
                    PAGE_ROWS_MAX,
                    |entry| {
                        evaluator.push_to(index, &entry)?;
                        reserve(&memory, &evaluator).map(|()| true)
                    },
                )?;
            }
        }
        self.is_truncated.set(evaluator.end_input()?);
        Ok(evaluator.finish()?)
    }

    /// Returns the equivalent count if it depends only on stored labels.
    pub(super) fn count_of<'q>(
        &self,
        range: &'q RangeAggregation,
        narrowed: &IndexFilter,
    ) -> Option<Count<'q>> {
        range.as_count().filter(|count| !self.is_plain && narrowed.is_exact && !count.is_bytes)
    }

    /// Counts lines by series and step, or returns `None` if that needs more than stored labels.
    fn counts(
        &self,
        range: &RangeAggregation,
        narrowed: &IndexFilter,
        steps: &Steps,
    ) -> Result<Option<SeriesCounts>, LogQlError> {
        let Some(count) = self.count_of(range, narrowed) else { return Ok(None) };
        let windows = Windows::new(range, steps);
        let request = GroupCountRequest {
            selector: &range.log.selector,
            expr: narrowed.expr.clone(),
            names: names_of(&count),
            by_pattern: false,
            cuts_ns: windows.cuts_ns.clone(),
        };
        let Some(groups) = self.groups(&request)? else { return Ok(None) };
        // The query's own stages decide whether a group's labels pass.
        let is_of_labels =
            |stage: &&Stage| matches!(stage, Stage::Labels(_) | Stage::Drop(_) | Stage::Keep(_));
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

fn reserve(memory: &StateReservation, evaluator: &MetricEvaluator) -> Result<(), LogQlError> {
    let fits = memory.try_reserve_total(evaluator.memory_bytes() as u64);
    if fits { Ok(()) } else { Err(QueryError::NoMemory { what: "series".to_owned() }.into()) }
}

/// Returns the labels that a count depends on.
fn names_of(count: &Count<'_>) -> GroupBy {
    let CountBy::Only(by) = &count.by else { return GroupBy::All };
    let of_selector = count.needs.matchers.iter().map(|matcher| matcher.name.as_str());
    let of_filters = count.needs.labels.iter().flat_map(|need| need.filter.tests()).map(|(name, _)| name);
    GroupBy::these(of_selector.chain(of_filters).chain(by.iter().map(String::as_str)))
}
