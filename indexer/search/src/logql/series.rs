//! Computes a range aggregation with the executor: samples are aggregated by series and time interval, and
//! each window merges its intervals.

use super::LogQlError;
use super::context::LogQlContext;
use super::narrow::IndexFilter;
use super::windows::{Windows, span_of};
use crate::executor::{execute, namespace_places};
use crate::plan::Plan;
use crate::plan::aggregate::{Aggregate, Buckets, Groups, Partition};
use crate::plan::logql::labels::StreamInterner;
use crate::plan::logql::{SampleProgram, key_names, series_labels};
use crate::query::{Hit, for_each_partition};
use crate::view::StateReservation;
use siltstone_logql::{
    EvalError, Labels, Metric, MetricLimits, RangeAggregation, RangeOp, Sample, SeriesReduction, Steps,
};
use siltstone_query::Function;
use std::sync::Arc;

/// One range aggregation of a metric query.
pub(super) struct RangeRequest<'a> {
    pub(super) metric: &'a Metric,
    pub(super) index: usize,
    pub(super) range: &'a RangeAggregation,
    pub(super) narrowed: &'a IndexFilter,
    pub(super) reduction: Option<SeriesReduction>,
    /// With more series than this, the query fails.
    pub(super) series_max: Option<usize>,
}

/// Returns the function behind an operation, which is `None` if it counts rows. Returns `Err` if it needs its
/// samples in time order.
pub(super) fn function_of(range: &RangeAggregation) -> Result<Option<Function>, ()> {
    Ok(Some(match range.op {
        RangeOp::Count | RangeOp::Absent => return Ok(None),
        RangeOp::Rate if range.unwrap.is_none() => return Ok(None),
        RangeOp::Rate | RangeOp::Bytes | RangeOp::BytesRate | RangeOp::Sum => Function::Sum,
        RangeOp::Avg => Function::Avg,
        RangeOp::Min => Function::Min,
        RangeOp::Max => Function::Max,
        RangeOp::First => Function::First,
        RangeOp::Last => Function::Last,
        RangeOp::Stdvar => Function::Variance,
        RangeOp::Stddev => Function::Stddev,
        RangeOp::Quantile => {
            Function::Percentile(range.quantile.filter(|quantile| (0.0..=1.0).contains(quantile)).ok_or(())?)
        }
        RangeOp::RateCounter => return Err(()),
    }))
}

impl LogQlContext {
    /// Returns the samples of each step, or `None` if the lines must be streamed through the evaluator
    /// instead. That is the case for a counter's rate, for samples that are not finite, and for more series
    /// than the evaluator can take at once.
    pub(super) fn samples(
        &self,
        request: &RangeRequest<'_>,
        steps: &Steps,
    ) -> Result<Option<Vec<Vec<Sample>>>, LogQlError> {
        let RangeRequest { metric, index, range, narrowed, reduction, series_max } = *request;
        let (false, Ok(function)) = (self.is_plain, function_of(range)) else { return Ok(None) };
        let (views, windows) = (self.view.namespaces(), Windows::new(range, steps));
        let filter = self.filter_of(&range.log.selector, narrowed, span_of(range, steps));
        let mut input = SampleProgram::new(
            metric,
            index,
            range,
            self.stage_options(SampleProgram::column_plan(range).as_ref(), narrowed),
        );
        input.series_max = series_max;
        let collector = Aggregate {
            input,
            buckets: Buckets::CutsWithGaps(windows.cuts_ns.clone(), windows.gaps()),
            functions: Vec::from_iter(function),
            partition: Partition::default(),
        };
        let plan = Plan { filter, collector };
        if reduction == Some(SeriesReduction::Count)
            && function.is_none()
            && key_names(range).is_some_and(|names| names.len() == 1)
            && !windows.overlap()
            && let Some(counts) = self.count_series(plan.clone(), &windows, steps)?
        {
            return Ok(Some(counts));
        }
        let (mut found, mut is_complete) =
            (StepSamples::new(steps.len(), reduction, series_max, self.view.reservation()), true);
        for_each_partition(views, plan, "series", |groups| {
            if let Some((position, namespace)) = groups.rejected {
                // The line evaluator reports the line's error, if it has one.
                let row =
                    self.view.read(&Hit::new(namespace_places(views)(namespace)?, position.address, 0.0))?;
                range.sample(&StreamInterner::new(self.aliases).entry_of(row.entry))?;
            }
            // Excess series are an error, unless so many have no sample that the others fit.
            is_complete = groups.rejected.is_none()
                && self.add_series(range, function, &windows, groups, &mut found)?
                && !groups.has_excess_series;
            Ok::<_, LogQlError>(is_complete)
        })?;
        Ok(is_complete.then(|| found.finish()))
    }

    /// Computes `count(sum by (label) (…))`, LogQL's distinct count, as one. Returns `None` unless that gives
    /// an exact result.
    fn count_series(
        &self,
        mut plan: Plan<Aggregate<SampleProgram>>,
        windows: &Windows,
        steps: &Steps,
    ) -> Result<Option<Vec<Vec<Sample>>>, LogQlError> {
        (plan.collector.input.is_key_value, plan.collector.functions) = (true, vec![Function::CountDistinct]);
        let (mut groups, mut samples) =
            (execute(self.view.namespaces(), plan)?, vec![Vec::new(); steps.len()]);
        let order = groups.by_series();
        let intervals: Vec<usize> = order.iter().map(|group| groups.bucket(*group) as usize).collect();
        for (step, within) in windows.covering(&intervals) {
            let (count, false) = groups.finish(0, Function::CountDistinct, &order[within]) else {
                return Ok(None);
            };
            samples[step].extend(count.as_float().map(|value| Sample { labels: Arc::default(), value }));
        }
        Ok((!groups.is_overflow && groups.rejected.is_none()).then_some(samples))
    }

    /// Returns `false` if there are too many samples, or one is not finite.
    fn add_series(
        &self,
        range: &RangeAggregation,
        function: Option<Function>,
        windows: &Windows,
        groups: &mut Groups,
        found: &mut StepSamples,
    ) -> Result<bool, LogQlError> {
        let divisor = if matches!(range.op, RangeOp::Rate | RangeOp::BytesRate) {
            range.range_ns as f64 / 1e9
        } else {
            1.0
        };
        let (order, mut intervals, mut before, mut start) = (groups.by_series(), Vec::new(), Vec::new(), 0);
        while let Some(first) = order.get(start).copied() {
            let of_series = &order[start
                ..start
                    + 1
                    + order[start + 1..]
                        .iter()
                        .take_while(|group| groups.is_same_series(first, **group))
                        .count()];
            start += of_series.len();
            intervals.clear();
            intervals.extend(of_series.iter().map(|group| groups.bucket(*group) as usize));
            before.clear();
            before.push(0);
            of_series.iter().for_each(|group| before.push(before[before.len() - 1] + groups.count(*group)));
            let mut labels = None;
            for (step, within) in windows.covering(&intervals) {
                let value = match function {
                    None => (before[within.end] - before[within.start]) as f64,
                    Some(function) => {
                        siltstone_runtime::usage::check()?;
                        let (cell, is_approximate) = groups.finish(0, function, &of_series[within]);
                        self.is_approximate.set(self.is_approximate.get() | is_approximate);
                        let Some(value) = cell.as_float() else { return Ok(false) };
                        value
                    }
                };
                // As in the evaluator, empty lines have no size.
                if value != 0.0 || !matches!(range.op, RangeOp::Bytes | RangeOp::BytesRate) {
                    found.offer(step, value / divisor, || {
                        Arc::clone(
                            labels
                                .get_or_insert_with(|| Arc::new(series_labels(range, groups.values(first)))),
                        )
                    });
                }
            }
            if !found.end_series(labels.as_deref())? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The samples of each step, reduced while they are added.
struct StepSamples {
    reduction: Option<SeriesReduction>,
    samples: Vec<Vec<Sample>>,
    /// For each step, the number of series.
    counts: Vec<u64>,
    /// For each step, the rank value that a sample must not exceed.
    bounds: Vec<f64>,
    held: usize,
    /// The series that have had samples, and the memory of their labels.
    series: usize,
    label_bytes: usize,
    series_max: Option<usize>,
    memory: StateReservation,
}

impl StepSamples {
    fn new(
        steps: usize,
        reduction: Option<SeriesReduction>,
        series_max: Option<usize>,
        memory: StateReservation,
    ) -> Self {
        Self {
            reduction,
            samples: vec![Vec::new(); steps],
            counts: vec![0; steps],
            bounds: vec![f64::INFINITY; steps],
            held: 0,
            series: 0,
            label_bytes: 0,
            series_max,
            memory,
        }
    }

    /// Accounts for a series, which has labels if any of its samples was kept. Returns `false` if the samples
    /// no longer fit into memory.
    fn end_series(&mut self, labels: Option<&Labels>) -> Result<bool, EvalError> {
        let Some(labels) = labels else { return Ok(true) };
        self.series += 1;
        self.label_bytes += labels.memory_bytes();
        if let Some(max) = self.series_max.filter(|max| self.series > *max) {
            return Err(EvalError::TooManySeries { max });
        }
        // A reduction drops samples, and with the last one the labels of a series.
        let label_bytes = self.label_bytes / self.series * self.series.min(self.held);
        let bytes = label_bytes + 2 * self.held * size_of::<Sample>();
        Ok(self.held <= MetricLimits::default().held_max && self.memory.try_reserve_total(bytes as u64))
    }

    fn offer(&mut self, step: usize, value: f64, labels: impl FnOnce() -> Arc<Labels>) {
        self.counts[step] += 1;
        let (limit, sign) = match self.reduction {
            Some(SeriesReduction::Count) => return,
            Some(SeriesReduction::Top(limit)) => (limit, -1.0),
            Some(SeriesReduction::Bottom(limit)) => (limit, 1.0),
            None => (usize::MAX, 1.0),
        };
        let samples = &mut self.samples[step];
        if sign * value <= self.bounds[step] {
            samples.push(Sample { labels: labels(), value });
            self.held += 1;
            if samples.len() > limit.saturating_mul(2) {
                samples.sort_by(|left, right| {
                    (sign * left.value)
                        .total_cmp(&(sign * right.value))
                        .then_with(|| left.labels.cmp(&right.labels))
                });
                self.held -= samples.drain(limit..).count();
                self.bounds[step] = samples.last().map_or(f64::NEG_INFINITY, |last| sign * last.value);
            }
        }
    }

    fn finish(self) -> Vec<Vec<Sample>> {
        if self.reduction != Some(SeriesReduction::Count) {
            return self.samples;
        }
        self.counts
            .into_iter()
            .map(|count| {
                Vec::from_iter((count > 0).then(|| Sample { labels: Arc::default(), value: count as f64 }))
            })
            .collect()
    }
}
