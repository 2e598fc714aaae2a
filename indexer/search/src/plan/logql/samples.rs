//! The samples of a LogQL range aggregation, as the input of an aggregation: their series are its keys, and
//! their values its only column.

use super::extract::LabelExtractor;
use super::labels::StreamInterner;
use super::steps::{ColumnState, sample_of};
use super::{Compiled, INVALID_QUERY, StageFilter, StageOptions};
use crate::plan::LeafInput;
use crate::plan::aggregate::{AggregateInput, InputColumns, InputReader};
use crate::plan::fields::flatten;
use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_logql::{
    ColumnPlan, Conversion, Grouping, Labels, Metric, MetricEvaluator, MetricLimits, Query, RangeAggregation,
    RangeOp, Steps, parse,
};
use siltstone_segment::{
    Batch, Column, ColumnBuilder, RowPosition, SegmentError, StoredColumn, difference, union,
};
use std::fmt::Write;
use std::sync::{Arc, OnceLock};

/// One range aggregation of a metric query.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SampleProgram {
    /// The whole query, because a simplified range aggregation may have no spelling of its own.
    text: String,
    index: usize,
    options: StageOptions,
    /// Whether the only label of a series becomes the value, so that a function can count the series without
    /// a group for each.
    pub(crate) is_key_value: bool,
    /// With more series than this, the query fails.
    pub(crate) series_max: Option<usize>,
    /// A peer parses the text on first use.
    #[serde(skip)]
    compiled: Compiled<RangeAggregation>,
}

impl SampleProgram {
    /// `range` is at `index` in the [`MetricEvaluator`] of `metric`.
    pub(crate) fn new(
        metric: &Metric,
        index: usize,
        range: &RangeAggregation,
        options: StageOptions,
    ) -> Self {
        Self {
            text: metric.to_string(),
            index,
            options,
            is_key_value: false,
            series_max: None,
            compiled: Arc::new(OnceLock::from(Some(Self::compile(range.clone())))),
        }
    }

    /// Returns the part of a range aggregation that runs on columns.
    pub(crate) fn column_plan(range: &RangeAggregation) -> Option<ColumnPlan<'_>> {
        range.column_plan().or_else(|| range.log.column_plan())
    }

    fn compile(range: RangeAggregation) -> (RangeAggregation, Option<LabelExtractor>) {
        let extractor = Self::column_plan(&range).and_then(|plan| LabelExtractor::new(plan.wanted()));
        (range, extractor)
    }

    fn parse(&self) -> Option<(RangeAggregation, Option<LabelExtractor>)> {
        let Ok(Query::Metric(metric)) = parse(&self.text) else { return None };
        MetricEvaluator::new(&metric, Steps::instant(0), MetricLimits::default())
            .ranges()
            .nth(self.index)
            .cloned()
            .map(Self::compile)
    }
}

impl AggregateInput for SampleProgram {
    const NAME: &'static str = "aggregate limited samples";

    fn series_max(&self) -> usize {
        self.series_max.unwrap_or(usize::MAX)
    }

    fn reader<'a>(&'a self, input: &'a LeafInput<'a>) -> Result<InputReader<'a>, SegmentError> {
        let namespace = input.namespace_name;
        let (range, extractor) = self.compiled.get_or_init(|| self.parse()).as_ref().ok_or(INVALID_QUERY)?;
        let plan = Self::column_plan(range);
        let by = plan
            .as_ref()
            .filter(|_| self.options.stored.is_some())
            .and_then(|plan| plan.series_labels().map(<[usize]>::to_vec));
        // The line evaluator applies line filters itself.
        let mut filter = StageFilter::new(&range.log, plan, extractor.as_ref(), &self.options, namespace);
        filter.lines.retain(|_| by.is_some());
        let mut streams = StreamInterner::new(self.options.aliases);
        Ok(Box::new(move |batch, rows| {
            let state = filter.run(batch, rows)?;
            let (mut columns, undecided) = match &by {
                Some(by) => of_columns(state, by, batch.row_count()),
                None => (
                    InputColumns { rows: Block::EMPTY, keys: Vec::new(), values: Vec::new(), rejected: None },
                    union(&state.passed, &state.undecided),
                ),
            };
            if by.is_some() && matches!(range.op, RangeOp::Bytes | RangeOp::BytesRate) {
                columns.values = vec![match columns.rows.is_empty() {
                    true => Arc::new(Column::constant(None)),
                    false => batch.column(&StoredColumn::LineLength)?,
                }];
            }
            if !undecided.is_empty() {
                columns = combine(
                    columns,
                    of_lines(range, batch, &undecided, namespace, &mut streams)?,
                    batch.row_count(),
                );
            }
            if self.is_key_value {
                // Lines without the label are a series too.
                let layers = |key: Arc<Column>| {
                    [
                        (Arc::new(Column::constant(Some(""))), difference(&columns.rows, key.present())),
                        (key, columns.rows),
                    ]
                };
                columns.values = std::mem::take(&mut columns.keys)
                    .into_iter()
                    .map(|key| flatten(&layers(key), &columns.rows, batch.row_count()))
                    .collect();
            }
            Ok(columns)
        }))
    }
}

/// Returns the samples that columns determine, and the remaining rows.
fn of_columns(
    ColumnState { mut passed, mut undecided, labels, sample }: ColumnState,
    by: &[usize],
    row_count: usize,
) -> (InputColumns, Block) {
    let mut values = Vec::new();
    if let Some((label, conversion)) = sample {
        let mut column = label.values(&passed, row_count);
        if conversion != Conversion::Number || !column.is_numeric() {
            let mut builder = ColumnBuilder::new(row_count);
            for row in &passed {
                match sample_of(&column, column.code(row), conversion)
                    .filter(|sample| sample.is_finite())
                    .map(|sample| builder.add_number(sample))
                {
                    Some(code) => builder.set(row, code),
                    None => undecided.insert(row),
                }
            }
            (passed, column) = (difference(&passed, &undecided), Arc::new(builder.finish()));
        }
        values.push(column);
    }
    let keys = by.iter().map(|label| labels[*label].clone().column(&passed, row_count)).collect();
    (InputColumns { rows: passed, keys, values, rejected: None }, undecided)
}

/// Evaluates the whole pipeline on some rows.
fn of_lines(
    range: &RangeAggregation,
    batch: &dyn Batch,
    among: &Block,
    namespace: &str,
    streams: &mut StreamInterner,
) -> Result<InputColumns, SegmentError> {
    let (all, names) = (batch.all_rows()?, key_names(range));
    let mut keys: Vec<_> =
        (0..names.map_or(1, <[String]>::len)).map(|_| ColumnBuilder::new(all.len())).collect();
    let (mut values, mut rows, mut rejected) =
        (ColumnBuilder::new(all.len()), Block::EMPTY, None::<RowPosition>);
    for row in among {
        let entry = streams.entry_of(all.entry(usize::from(row), namespace));
        match range.sample(&entry) {
            Ok(None) => {}
            Ok(Some((labels, value))) if value.is_finite() => {
                for (index, key) in keys.iter_mut().enumerate() {
                    let code = match names {
                        Some(names) => labels.get(&names[index]).map_or(0, |value| key.add_text(value)),
                        None => key.add_text(&encode(&labels)),
                    };
                    key.set(row, code);
                }
                let code = values.add_number(value);
                values.set(row, code);
                rows.insert(row);
            }
            _ => {
                rejected = rejected
                    .into_iter()
                    .chain([RowPosition { timestamp_ns: entry.timestamp_ns, address: batch.address(row) }])
                    .min()
            }
        }
    }
    Ok(InputColumns {
        rows,
        keys: keys.into_iter().map(|key| Arc::new(key.finish())).collect(),
        values: vec![Arc::new(values.finish())],
        rejected,
    })
}

/// Combines the samples of disjoint rows.
fn combine(first: InputColumns, second: InputColumns, row_count: usize) -> InputColumns {
    if first.rows.is_empty() {
        return second;
    }
    let rows = union(&first.rows, &second.rows);
    let both = |left: Vec<Arc<Column>>, right: Vec<Arc<Column>>| {
        left.into_iter()
            .zip(right)
            .map(|(left, right)| flatten(&[(left, first.rows), (right, second.rows)], &rows, row_count))
            .collect()
    };
    InputColumns {
        rows,
        keys: both(first.keys, second.keys),
        values: both(first.values, second.values),
        rejected: second.rejected,
    }
}

/// Returns the labels that have a key column each, or `None` if one column holds all labels of a series.
pub(crate) fn key_names(range: &RangeAggregation) -> Option<&[String]> {
    match &range.grouping {
        _ if range.op == RangeOp::Absent => Some(&[]),
        Some(Grouping::By(names)) => Some(names),
        _ => None,
    }
}

/// Writes each name and value after its length.
fn encode(labels: &Labels) -> String {
    labels.iter().flat_map(<[&str; 2]>::from).fold(String::new(), |mut text, part| {
        write!(text, "{}:{part}", part.len()).expect("writing to a String cannot fail");
        text
    })
}

/// Returns the labels of a series, given the values of its key.
pub(crate) fn series_labels<'v>(
    range: &RangeAggregation,
    mut values: impl Iterator<Item = Option<&'v str>>,
) -> Labels {
    if let Some(names) = key_names(range) {
        return names.iter().zip(values).filter_map(|(name, value)| Some((name.as_str(), value?))).collect();
    }
    let mut rest = values.next().flatten().unwrap_or_default();
    let mut next = || {
        let (len, text) = rest.split_once(':')?;
        let (part, later) = text.split_at_checked(len.parse().ok()?)?;
        rest = later;
        Some(part)
    };
    std::iter::from_fn(|| Some((next()?, next()?))).collect()
}
