//! The whole expression, step by step: what is over is answered and forgotten.

use super::aggregate::aggregate;
use super::binary::{Value, join};
use super::range::RangeState;
use super::simplify::simplified;
use super::{EvalError, Sample, SeriesValue, Steps};
use crate::entry::Entry;
use crate::labels::Labels;
use crate::query::{LabelReplace, Metric, RangeAggregation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What a query may take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// How many series an answer may have.
    pub series_max: usize,
    /// How many series and values all windows may hold at once: each takes some hundred bytes.
    pub held_max: usize,
}

impl Default for Limits {
    /// 500 series, more than anybody tells apart in a chart, and some 200 MB.
    fn default() -> Self {
        Self { series_max: 500, held_max: 1_000_000 }
    }
}

/// A series over time.
#[derive(Clone, PartialEq, Debug)]
pub struct Series {
    /// What tells it from others.
    pub labels: Arc<Labels>,
    /// Times in nanoseconds with numbers, in order. Steps without a number are left out.
    pub samples: Vec<(i64, f64)>,
}

/// The answer to a query for numbers.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// One number, for one time.
    Number(f64),
    /// Series at one time, in the order that the query asks for.
    Vector(Vec<Sample>),
    /// Series over time, in the order of their labels.
    Matrix(Vec<Series>),
}

/// Evaluates a query for numbers, whose range aggregations are fed one by one or all at once.
///
/// Each takes lines in the order of time ([`push`](Self::push), [`push_to`](Self::push_to)), or what an engine made of them: numbers
/// ([`push_values`](Self::push_values)) or counts ([`give_counts`](Self::give_counts)). Steps are answered as soon as all range aggregations are past
/// them, so it holds no more than the windows and the answer. Where several are fed one after another, the results of the first wait for the others.
pub struct MetricEvaluator {
    metric: Metric,
    ranges: Vec<RangeState>,
    steps: Steps,
    limits: Limits,
    /// The step that is answered next.
    next: usize,
    series: BTreeMap<Arc<Labels>, Vec<(i64, f64)>>,
    /// The answer for one time alone.
    instant: Option<Value>,
}

impl MetricEvaluator {
    /// An evaluator that has seen nothing.
    #[must_use]
    pub fn new(metric: &Metric, steps: Steps, limits: Limits) -> Self {
        Self::as_written(simplified(metric.clone()), steps, limits)
    }

    /// Without simplifying the query first.
    pub(super) fn as_written(metric: Metric, steps: Steps, limits: Limits) -> Self {
        let ranges = metric.ranges().into_iter().map(|range| RangeState::new(range.clone(), steps)).collect();
        Self { metric, ranges, steps, limits, next: 0, series: BTreeMap::new(), instant: None }
    }

    /// The range aggregations to feed, from left to right. They are simpler than the query's own where that makes no difference: `sum by (pod)` is
    /// done while lines are counted.
    pub fn ranges(&self) -> impl ExactSizeIterator<Item = &RangeAggregation> {
        self.ranges.iter().map(|range| &range.aggregation)
    }

    /// Shows a line to all range aggregations. Each takes those that it selects.
    ///
    /// # Errors
    /// [`EvalError`] where the query has no answer, or reaches a limit.
    pub fn push(&mut self, entry: &Entry) -> Result<(), EvalError> {
        self.ranges.iter_mut().try_for_each(|range| range.push(entry))?;
        self.advance()
    }

    /// Shows a line to one range aggregation, by its place in [`MetricEvaluator::ranges`].
    ///
    /// # Errors
    /// [`EvalError`] where the query has no answer, or reaches a limit.
    ///
    /// # Panics
    /// Where there is no such place.
    pub fn push_to(&mut self, range: usize, entry: &Entry) -> Result<(), EvalError> {
        self.ranges[range].push(entry)?;
        self.advance()
    }

    /// Gives one range aggregation the numbers of lines that an engine read by itself, in the order of time. No two of `series` are the same.
    ///
    /// # Errors
    /// [`EvalError`] where the query has no answer, or reaches a limit.
    ///
    /// # Panics
    /// Where there is no such place.
    pub fn push_values(&mut self, range: usize, series: &[Labels], mut values: &mut [SeriesValue]) -> Result<(), EvalError> {
        while !values.is_empty() {
            let taken = self.ranges[range].push_values(series, values);
            values = &mut values[taken..];
            self.advance()?;
        }
        Ok(())
    }

    /// Gives one range aggregation what an engine counted, in place of lines: for each series the number of lines, or of their bytes, in the window
    /// of each step ([`RangeAggregation::window_ns`]). Series without any line need not be there.
    ///
    /// # Errors
    /// [`EvalError`] where the query has no answer, or reaches a limit.
    ///
    /// # Panics
    /// Where there is no such place.
    pub fn give_counts(&mut self, range: usize, counts: Vec<(Labels, Vec<u64>)>) -> Result<(), EvalError> {
        self.ranges[range].give(counts);
        self.advance()
    }

    /// The answer, once all lines were shown.
    ///
    /// # Errors
    /// [`EvalError`] where the query has no answer, or reaches a limit.
    pub fn finish(mut self) -> Result<Answer, EvalError> {
        self.ranges.iter_mut().for_each(|range| range.end_windows(self.steps.len()));
        self.advance()?;
        Ok(match self.instant {
            Some(Value::Number(number)) => Answer::Number(number),
            Some(Value::Series(samples)) => Answer::Vector(samples),
            None => Answer::Matrix(self.series.into_iter().map(|(labels, samples)| Series { labels, samples }).collect()),
        })
    }

    /// Answers the steps that all range aggregations are past.
    fn advance(&mut self) -> Result<(), EvalError> {
        while self.next < self.steps.len() && self.ranges.iter().all(RangeState::is_ready) {
            let value = evaluate_step(&self.metric, &mut self.ranges.iter_mut().map(RangeState::take))?;
            self.note(value)?;
            self.next += 1;
        }
        let held: usize = self.ranges.iter().map(RangeState::held).sum();
        if held > self.limits.held_max { Err(EvalError::TooMuchHeld { max: self.limits.held_max }) } else { Ok(()) }
    }

    fn note(&mut self, value: Value) -> Result<(), EvalError> {
        let max = self.limits.series_max;
        if self.steps.is_instant() {
            let is_too_much = matches!(&value, Value::Series(samples) if samples.len() > max);
            self.instant = Some(value);
            return if is_too_much { Err(EvalError::TooManySeries { max }) } else { Ok(()) };
        }
        let time_ns = self.steps.time_ns(self.next);
        let samples = match value {
            Value::Number(value) => vec![Sample { labels: Arc::default(), value }],
            Value::Series(samples) => samples,
        };
        for sample in samples {
            self.series.entry(sample.labels).or_default().push((time_ns, sample.value));
        }
        if self.series.len() > max { Err(EvalError::TooManySeries { max }) } else { Ok(()) }
    }
}

/// The answer for lines in the order of time.
///
/// # Errors
/// [`EvalError`] where the query has no answer, or reaches a limit.
pub fn evaluate<'e>(metric: &Metric, steps: Steps, limits: Limits, entries: impl IntoIterator<Item = &'e Entry>) -> Result<Answer, EvalError> {
    let mut evaluator = MetricEvaluator::new(metric, steps, limits);
    entries.into_iter().try_for_each(|entry| evaluator.push(entry))?;
    evaluator.finish()
}

/// The value at one step; `ranges` has the series of the range aggregations, from left to right.
fn evaluate_step(metric: &Metric, ranges: &mut dyn Iterator<Item = Vec<Sample>>) -> Result<Value, EvalError> {
    Ok(match metric {
        Metric::Number(number) => Value::Number(*number),
        Metric::Vector(value) => Value::Series(vec![Sample { labels: Arc::default(), value: *value }]),
        Metric::Range(_) => Value::Series(ranges.next().unwrap_or_default()),
        Metric::Aggregation(aggregation) => Value::Series(aggregate(aggregation, series(&aggregation.of, ranges)?)),
        Metric::Binary(binary) => {
            let left = evaluate_step(&binary.left, ranges)?;
            let right = evaluate_step(&binary.right, ranges)?;
            join(binary, left, right)?
        }
        Metric::LabelReplace(replace) => Value::Series(replace_labels(replace, series(&replace.of, ranges)?)?),
    })
}

/// The parser lets only series stand where series are needed.
fn series(metric: &Metric, ranges: &mut dyn Iterator<Item = Vec<Sample>>) -> Result<Vec<Sample>, EvalError> {
    Ok(match evaluate_step(metric, ranges)? {
        Value::Series(samples) => samples,
        Value::Number(value) => vec![Sample { labels: Arc::default(), value }],
    })
}

fn replace_labels(replace: &LabelReplace, mut samples: Vec<Sample>) -> Result<Vec<Sample>, EvalError> {
    let mut seen = BTreeSet::new();
    for sample in &mut samples {
        if let Some(captures) = replace.regex.captures(sample.labels.get(&replace.source).unwrap_or_default()) {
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
