//! Streaming evaluation of a metric expression. Each step is evaluated and released as soon as its windows
//! close.

use super::aggregate::aggregate;
use super::binary::{Value, join};
use super::range::RangeState;
use super::reduction::{has_series_of_range, reducers, reduction_of};
use super::simplify::simplified;
use super::{EvalError, Sample, SeriesReduction, Steps};
use crate::entry::Entry;
use crate::labels::Labels;
use crate::query::{LabelReplace, Metric, RangeAggregation, RangeOp, VectorOp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Resource limits of a metric query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MetricLimits {
    /// Maximum number of series in a result.
    pub series_max: usize,
    /// Whether further series are omitted instead of failing the query.
    pub truncates: bool,
    /// Maximum number of series and values held by all open windows. Each takes a few hundred bytes.
    pub held_max: usize,
}

impl Default for MetricLimits {
    /// 500 series, which is more than a chart can usefully show, and about 200 MB.
    fn default() -> Self {
        Self { series_max: 500, truncates: false, held_max: 1_000_000 }
    }
}

/// A series over time.
#[derive(Clone, PartialEq, Debug)]
pub struct Series {
    /// The labels that identify the series.
    pub labels: Arc<Labels>,
    /// Timestamps in nanoseconds and values, in time order. Steps without a value are omitted.
    pub samples: Vec<(i64, f64)>,
}

/// The result of a metric query.
#[derive(Clone, PartialEq, Debug)]
pub enum MetricResult {
    /// A scalar at one instant.
    Number(f64),
    /// Series at one instant, in the order that the query specifies.
    Vector(Vec<Sample>),
    /// Series over time, sorted by labels.
    Matrix(Vec<Series>),
}

/// Evaluates a metric query. Its range aggregations can be fed individually or together.
///
/// Each takes lines in time order ([`push`](Self::push), [`push_to`](Self::push_to)), or an engine's
/// precomputed samples ([`give_samples`](Self::give_samples)) or counts ([`give_counts`](Self::give_counts)).
/// A step is evaluated as soon as all range aggregations have passed it, so only the open windows and the
/// result are held in memory. If several are fed sequentially, the results of the first are buffered until
/// the others catch up.
pub struct MetricEvaluator {
    metric: Metric,
    ranges: Vec<RangeState>,
    steps: Steps,
    limits: MetricLimits,
    /// The next step to evaluate.
    next: usize,
    series: BTreeMap<Arc<Labels>, Vec<(i64, f64)>>,
    /// The result of an instant query.
    instant: Option<Value>,
    is_truncated: bool,
}

impl MetricEvaluator {
    /// Creates an evaluator.
    #[must_use]
    pub fn new(metric: &Metric, steps: Steps, limits: MetricLimits) -> Self {
        Self::as_written(simplified(metric.clone()), steps, limits)
    }

    /// Creates an evaluator without simplifying the query.
    pub(super) fn as_written(metric: Metric, steps: Steps, limits: MetricLimits) -> Self {
        let ranges = metric.ranges().into_iter().map(|range| RangeState::new(range.clone(), steps)).collect();
        Self {
            metric,
            ranges,
            steps,
            limits,
            next: 0,
            series: BTreeMap::new(),
            instant: None,
            is_truncated: false,
        }
    }

    /// Returns the range aggregations to feed, from left to right. They may be simplified: for example,
    /// `sum by (pod)` is applied while lines are counted.
    pub fn ranges(&self) -> impl ExactSizeIterator<Item = &RangeAggregation> {
        self.ranges.iter().map(|range| &range.aggregation)
    }

    /// Feeds a line to all range aggregations. Each takes the lines that it selects.
    pub fn push(&mut self, entry: &Entry) -> Result<(), EvalError> {
        self.ranges.iter_mut().try_for_each(|range| range.push(entry))?;
        self.advance()
    }

    /// Feeds a line to one range aggregation, identified by its index in [`MetricEvaluator::ranges`].
    ///
    /// # Panics
    /// Panics if the index is out of range.
    pub fn push_to(&mut self, range: usize, entry: &Entry) -> Result<(), EvalError> {
        self.ranges[range].push(entry)?;
        self.advance()
    }

    /// The approximate memory of the open windows.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.ranges.iter().map(RangeState::memory_bytes).sum()
    }

    /// The number of series of the only range aggregation beyond which the query fails, if that is known.
    #[must_use]
    pub fn series_max(&self) -> Option<usize> {
        let has_own_series = self.ranges().all(|range| range.op != RangeOp::Absent);
        (has_own_series && has_series_of_range(&self.metric) && !self.limits.truncates)
            .then_some(self.limits.series_max)
    }

    /// Returns the reduction that an engine must apply to the samples that it gives to a range aggregation.
    pub fn reduction(&mut self, range: usize) -> Option<SeriesReduction> {
        // Absence is derived from the series, so they are not what the query reduces.
        let is_direct = self.ranges.get(range)?.aggregation.op != RangeOp::Absent;
        reduction_of(reducers(&mut self.metric).into_iter().nth(range).flatten().filter(|_| is_direct)?)
    }

    /// Feeds one range aggregation its results instead of lines: the samples of each step, reduced as
    /// [`reduction`](Self::reduction) specifies. A count of series is one sample without labels.
    ///
    /// # Panics
    /// Panics if the index is out of range.
    pub fn give_samples(&mut self, range: usize, steps: Vec<Vec<Sample>>) -> Result<(), EvalError> {
        if self.reduction(range) == Some(SeriesReduction::Count)
            && let Some(count) = reducers(&mut self.metric).swap_remove(range)
        {
            count.op = VectorOp::Sum;
        }
        for mut samples in steps {
            samples.sort_unstable_by(|left, right| left.labels.cmp(&right.labels));
            self.ranges[range].end_step(samples);
        }
        self.advance()
    }

    /// Feeds one range aggregation an engine's counts instead of lines: for each series, the number of lines
    /// or bytes in each step's window ([`RangeAggregation::window_ns`]). Series without lines may be omitted.
    ///
    /// # Panics
    /// Panics if the index is out of range.
    pub fn give_counts(&mut self, range: usize, counts: Vec<(Labels, Vec<u64>)>) -> Result<(), EvalError> {
        self.ranges[range].give(counts);
        self.advance()
    }

    /// Evaluates the remaining steps, after which no more lines can be fed. Returns whether series were
    /// omitted ([`MetricLimits::truncates`]).
    pub fn end_input(&mut self) -> Result<bool, EvalError> {
        self.ranges.iter_mut().for_each(|range| range.end_windows(self.steps.len()));
        self.advance()?;
        Ok(self.is_truncated)
    }

    /// Returns the result once all lines have been fed.
    pub fn finish(mut self) -> Result<MetricResult, EvalError> {
        self.end_input()?;
        Ok(match self.instant {
            Some(Value::Number(number)) => MetricResult::Number(number),
            Some(Value::Series(samples)) => MetricResult::Vector(samples),
            None => MetricResult::Matrix(
                self.series.into_iter().map(|(labels, samples)| Series { labels, samples }).collect(),
            ),
        })
    }

    /// Evaluates the steps that all range aggregations have passed.
    fn advance(&mut self) -> Result<(), EvalError> {
        while self.next < self.steps.len() && self.ranges.iter().all(RangeState::is_ready) {
            let value = evaluate_step(&self.metric, &mut self.ranges.iter_mut().map(RangeState::take))?;
            self.note(value)?;
            self.next += 1;
        }
        let held: usize = self.ranges.iter().map(RangeState::held).sum();
        if held > self.limits.held_max {
            Err(EvalError::TooMuchHeld { max: self.limits.held_max })
        } else {
            Ok(())
        }
    }

    fn note(&mut self, mut value: Value) -> Result<(), EvalError> {
        let max = self.limits.series_max;
        if self.steps.is_instant() {
            if let Value::Series(samples) = &mut value {
                self.is_truncated = samples.len() > max;
                samples.truncate(max);
            }
            self.instant = Some(value);
        } else {
            let time_ns = self.steps.time_ns(self.next);
            let samples = match value {
                Value::Number(value) => vec![Sample { labels: Arc::default(), value }],
                Value::Series(samples) => samples,
            };
            // The series that appear first are returned, each with all of its samples.
            for sample in samples {
                if self.series.len() < max || self.series.contains_key(&sample.labels) {
                    self.series.entry(sample.labels).or_default().push((time_ns, sample.value));
                } else {
                    self.is_truncated = true;
                }
            }
        }
        if self.is_truncated && !self.limits.truncates {
            Err(EvalError::TooManySeries { max })
        } else {
            Ok(())
        }
    }
}

/// Evaluates a metric query over lines in time order.
pub fn evaluate<'e>(
    metric: &Metric,
    steps: Steps,
    limits: MetricLimits,
    entries: impl IntoIterator<Item = &'e Entry>,
) -> Result<MetricResult, EvalError> {
    let mut evaluator = MetricEvaluator::new(metric, steps, limits);
    entries.into_iter().try_for_each(|entry| evaluator.push(entry))?;
    evaluator.finish()
}

/// Evaluates one step. `ranges` yields the series of the range aggregations, from left to right.
fn evaluate_step(metric: &Metric, ranges: &mut dyn Iterator<Item = Vec<Sample>>) -> Result<Value, EvalError> {
    Ok(match metric {
        Metric::Number(number) => Value::Number(*number),
        Metric::Vector(value) => Value::Series(vec![Sample { labels: Arc::default(), value: *value }]),
        Metric::Range(_) => Value::Series(ranges.next().unwrap_or_default()),
        Metric::Aggregation(aggregation) => {
            Value::Series(aggregate(aggregation, series(&aggregation.of, ranges)?))
        }
        Metric::Binary(binary) => {
            let left = evaluate_step(&binary.left, ranges)?;
            let right = evaluate_step(&binary.right, ranges)?;
            join(binary, left, right)?
        }
        Metric::LabelReplace(replace) => {
            Value::Series(replace_labels(replace, series(&replace.of, ranges)?)?)
        }
    })
}

/// Evaluates an operand that must be a vector, which the parser guarantees.
fn series(metric: &Metric, ranges: &mut dyn Iterator<Item = Vec<Sample>>) -> Result<Vec<Sample>, EvalError> {
    Ok(match evaluate_step(metric, ranges)? {
        Value::Series(samples) => samples,
        Value::Number(value) => vec![Sample { labels: Arc::default(), value }],
    })
}

fn replace_labels(replace: &LabelReplace, mut samples: Vec<Sample>) -> Result<Vec<Sample>, EvalError> {
    let mut seen = BTreeSet::new();
    for sample in &mut samples {
        if let Some(captures) = replace.regex.captures(sample.labels.get(&replace.source).unwrap_or_default())
        {
            let mut value = String::new();
            captures.expand(&replace.replacement, &mut value);
            let mut labels = Labels::clone(&sample.labels);
            labels.remove(&replace.destination);
            if !value.is_empty() {
                labels.set(replace.destination.as_str(), value);
            }
            sample.labels = Arc::new(labels);
        }
        if !seen.insert(Arc::clone(&sample.labels)) {
            return Err(EvalError::SameSeries { labels: sample.labels.to_string() });
        }
    }
    Ok(samples)
}
