//! A range aggregation over lines that arrive in time order.

use super::summary::Summary;
use super::{EvalError, Sample, Steps};
use crate::entry::Entry;
use crate::labels::Labels;
use crate::line::{ERROR_DETAILS_LABEL, ERROR_LABEL, Line, LineError};
use crate::query::{
    Conversion, Grouping, LabelFilter, LabelTest, RangeAggregation, RangeOp, Stage, TextTest, Unwrap,
};
use siltstone_core::units::{parse_bytes, parse_duration_ns};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Values that belong to the same windows.
struct Bucket {
    first_step: usize,
    last_step: usize,
    summary: Summary,
}

/// The state of a range aggregation: the contents of the open windows for each series.
pub(super) struct RangeState {
    pub(super) aggregation: RangeAggregation,
    steps: Steps,
    /// The step whose window ends next.
    next: usize,
    series: BTreeMap<Arc<Labels>, VecDeque<Bucket>>,
    /// The results of earlier steps that have not been consumed yet.
    ready: VecDeque<Vec<Sample>>,
    /// The number of buckets, values and samples held.
    held: usize,
    /// The memory of the series and their buckets.
    series_bytes: usize,
}

impl RangeState {
    pub(super) fn new(aggregation: RangeAggregation, steps: Steps) -> Self {
        Self {
            aggregation,
            steps,
            next: 0,
            series: BTreeMap::new(),
            ready: VecDeque::new(),
            held: 0,
            series_bytes: 0,
        }
    }

    pub(super) const fn held(&self) -> usize {
        self.held
    }

    pub(super) const fn memory_bytes(&self) -> usize {
        self.series_bytes + self.held * size_of::<Sample>()
    }

    /// Whether the result of the next step is available.
    pub(super) fn is_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Takes the series of the next step.
    pub(super) fn take(&mut self) -> Vec<Sample> {
        let samples = self.ready.pop_front().unwrap_or_default();
        self.held -= samples.len();
        samples
    }

    /// Processes a line. An out-of-order line counts only in windows that are still open.
    pub(super) fn push(&mut self, entry: &Entry) -> Result<(), EvalError> {
        let time_ns = i128::from(entry.timestamp_ns) + i128::from(self.aggregation.offset_ns);
        let Some((first_step, last_step)) = self.steps.windows_with(time_ns, self.aggregation.range_ns)
        else {
            return Ok(());
        };
        self.end_windows(first_step);
        let Some((labels, value)) = self.aggregation.sample(entry)? else { return Ok(()) };
        let (op, time_ns) =
            (self.aggregation.op, entry.timestamp_ns.saturating_add(self.aggregation.offset_ns));
        let buckets = self.series.entry(Arc::new(labels)).or_insert_with_key(|labels| {
            self.series_bytes += series_bytes(labels);
            VecDeque::new()
        });
        self.held += usize::from(op == RangeOp::Quantile);
        match buckets.back_mut() {
            Some(last) if last.first_step >= first_step && last.last_step >= last_step => {
                last.summary.push(time_ns, value, op)
            }
            _ => {
                buckets.push_back(Bucket {
                    first_step,
                    last_step,
                    summary: Summary::new(time_ns, value, op),
                });
                self.held += 1;
                self.series_bytes += size_of::<Bucket>();
            }
        }
        Ok(())
    }

    /// Accepts precomputed line or byte counts for each series and step.
    pub(super) fn give(&mut self, counts: Vec<(Labels, Vec<u64>)>) {
        let mut series: BTreeMap<Arc<Labels>, Vec<u64>> = BTreeMap::new();
        for (mut labels, counts) in counts {
            labels.retain(|_, value| !value.is_empty());
            let sums = series.entry(Arc::new(labels)).or_insert_with(|| vec![0; self.steps.len()]);
            sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
        }
        let divisor = match self.aggregation.op {
            RangeOp::Rate | RangeOp::BytesRate => self.aggregation.range_ns as f64 / 1e9,
            _ => 1.0,
        };
        for step in self.next..self.steps.len() {
            let there = series.iter().filter(|(_, counts)| counts[step] > 0);
            let samples = there
                .map(|(labels, counts)| Sample {
                    labels: Arc::clone(labels),
                    value: counts[step] as f64 / divisor,
                })
                .collect();
            self.end_step(samples);
        }
    }

    /// Closes the windows of all steps before `until`, which can receive no more lines.
    pub(super) fn end_windows(&mut self, until: usize) {
        while self.next < until.min(self.steps.len()) {
            let (step, op) = (self.next, self.aggregation.op);
            let (range_ns, quantile, end_ns) =
                (self.aggregation.range_ns, self.aggregation.quantile, self.steps.time_ns(step));
            let mut samples = Vec::new();
            let held = &mut self.held;
            self.series.retain(|labels, buckets| {
                while let Some(over) = buckets.pop_front_if(|bucket| bucket.last_step < step) {
                    *held -= 1 + over.summary.held();
                    self.series_bytes -= size_of::<Bucket>();
                }
                let mut summaries = buckets.iter().map(|bucket| &bucket.summary);
                if let Some(first) = summaries.next() {
                    let mut all = first.clone();
                    summaries.for_each(|later| all.join(later));
                    samples.extend(
                        all.value(op, quantile, end_ns, range_ns)
                            .map(|value| Sample { labels: Arc::clone(labels), value }),
                    );
                }
                if buckets.is_empty() {
                    self.series_bytes -= series_bytes(labels);
                }
                !buckets.is_empty()
            });
            self.end_step(samples);
        }
    }

    pub(super) fn end_step(&mut self, samples: Vec<Sample>) {
        let samples = match self.aggregation.op {
            RangeOp::Absent if samples.is_empty() => {
                vec![Sample { labels: Arc::new(absent_labels(&self.aggregation)), value: 1.0 }]
            }
            RangeOp::Absent => Vec::new(),
            _ => samples,
        };
        self.held += samples.len();
        self.ready.push_back(samples);
        self.next += 1;
    }
}

/// Returns the first names of an entry's structured metadata, or none if the server added all of them.
fn stored_keys(entry: &Entry) -> Vec<String> {
    const KEYS_MAX: usize = 10;
    let names = || entry.metadata.iter().map(|(name, _)| name);
    if names().all(|name| name == "detected_level") {
        return Vec::new();
    }
    names().take(KEYS_MAX).map(str::to_owned).collect()
}

/// A queue has room for at least four buckets.
fn series_bytes(labels: &Labels) -> usize {
    labels.memory_bytes() + 4 * size_of::<Bucket>()
}

impl RangeAggregation {
    /// Returns the series and the value that an entry contributes, or `None` if it is filtered out.
    ///
    /// # Errors
    /// [`EvalError::Line`] if the line still has an unexpected error at the end of the pipeline.
    pub fn sample(&self, entry: &Entry) -> Result<Option<(Labels, f64)>, EvalError> {
        let Some(mut line) = self.log.run(entry) else { return Ok(None) };
        let Some(value) = value(self, &mut line) else { return Ok(None) };
        if let Some(error) = line.get(ERROR_LABEL).filter(|error| !self.tolerates(error, &line)) {
            let details = line.get(ERROR_DETAILS_LABEL).unwrap_or_default().to_owned();
            let is_plain_text = error == LineError::Json.name() && !entry.line.trim_start().starts_with('{');
            return Err(EvalError::Line {
                error: error.to_owned(),
                details,
                labels: entry.labels.to_string(),
                stored_keys: if is_plain_text { stored_keys(entry) } else { Vec::new() },
            });
        }
        Ok(Some((series_labels(self, &line), value)))
    }

    /// Whether a line counts despite an error. As in Loki, that is so for a parser's error if the query
    /// refers to `__error__`, and for truncated JSON in which all labels that the query needs precede the
    /// cut.
    fn tolerates(&self, error: &str, line: &Line<'_>) -> bool {
        let stages = &self.log.pipeline.stages;
        let filters = stages
            .iter()
            .filter_map(|stage| if let Stage::Labels(filter) = stage { Some(filter) } else { None });
        let filters = filters.chain(self.unwrap.iter().flat_map(|unwrap| &unwrap.filters));
        let tests: Vec<(&str, &LabelTest)> = filters.flat_map(LabelFilter::tests).collect();
        let mut needed: Vec<&str> = tests.iter().map(|(name, _)| *name).collect();
        needed.extend(self.unwrap.as_ref().map(|unwrap| unwrap.label.as_str()));
        let by = if let Some(Grouping::By(names)) = &self.grouping { Some(names) } else { None };
        needed.extend(by.into_iter().flatten().map(String::as_str));
        if needed.contains(&ERROR_LABEL) {
            return [LineError::Json.name(), LineError::Logfmt.name()].contains(&error);
        }
        // A template may read any label.
        let has_templates =
            stages.iter().any(|stage| matches!(stage, Stage::LineFormat(_) | Stage::LabelFormat(_)));
        let is_complete = by.is_some()
            && !has_templates
            && !needed.is_empty()
            && needed.iter().all(|name| line.is_parsed(name));
        // An invalid value passes its filter, and any address passes after an error. Counting such a line
        // would hide that it did not match.
        let is_decided =
            tests.iter().all(|(name, test)| match line.get(name).and_then(|value| test.holds(value)) {
                Some(holds) => holds || !matches!(test, LabelTest::Ip { .. }),
                None => false,
            });
        error == LineError::Json.name() && is_complete && is_decided
    }
}

/// Returns the value of a line, or `None` if the unwrapped label is absent or empty.
fn value(aggregation: &RangeAggregation, line: &mut Line<'_>) -> Option<f64> {
    let Some(unwrap) = &aggregation.unwrap else {
        return Some(match aggregation.op {
            RangeOp::Bytes | RangeOp::BytesRate => line.text.len() as f64,
            _ => 1.0,
        });
    };
    let text = line.get(&unwrap.label).filter(|text| !text.is_empty())?;
    let value = unwrap.conversion.read(text);
    if value.is_none() {
        let details =
            format!("the value {text:?} of {} is not a valid {}", unwrap.label, unwrap.conversion.kind());
        line.fail(LineError::Sample, details);
    }
    unwrap.filters.iter().all(|filter| filter.passes(line)).then_some(value.unwrap_or(0.0))
}

impl Conversion {
    /// Converts the text of a label to a sample.
    #[must_use]
    pub fn read(self, text: &str) -> Option<f64> {
        match self {
            Self::Number => text.trim().parse().ok(),
            Self::Duration | Self::DurationSeconds => parse_duration_ns(text).map(|ns| ns as f64 / 1e9),
            Self::Bytes => parse_bytes(text).map(|bytes| bytes as f64),
        }
    }

    const fn kind(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::Duration | Self::DurationSeconds => "duration",
            Self::Bytes => "size",
        }
    }
}

/// Returns the labels of a line's series. An empty value is treated as absent, because charts cannot
/// distinguish the two.
fn series_labels(aggregation: &RangeAggregation, line: &Line<'_>) -> Labels {
    if aggregation.op == RangeOp::Absent {
        return Labels::new();
    }
    if let Some(Grouping::By(names)) = &aggregation.grouping {
        return names
            .iter()
            .filter_map(|name| Some((name.as_str(), line.get(name)?)))
            .filter(|(_, value)| !value.is_empty())
            .collect();
    }
    let is_unwrapped =
        |name: &str| aggregation.unwrap.as_ref().is_some_and(|Unwrap { label, .. }| label == name);
    let is_left_out = |name: &str| {
        matches!(&aggregation.grouping,
        Some(Grouping::Without(names)) if names.iter().any(|other| other == name))
    };
    let mut labels = line.labels();
    labels.retain(|name, value| !value.is_empty() && !is_unwrapped(name) && !is_left_out(name));
    labels
}

/// Returns the labels that the selector implies for missing lines.
fn absent_labels(aggregation: &RangeAggregation) -> Labels {
    let matchers = &aggregation.log.selector.matchers;
    let exact = matchers.iter().filter_map(|matcher| match &matcher.test {
        TextTest::Is(value) if !value.is_empty() => Some((matcher.name.as_str(), value.as_str())),
        _ => None,
    });
    exact.filter(|(name, _)| matchers.iter().filter(|matcher| matcher.name == *name).count() == 1).collect()
}
