//! LogQL, Grafana Loki's query language.
//!
//! [`parse()`] turns text into a [`Query`], whose `Display` prints it in canonical form. The evaluator scans
//! entries in time order: [`LogQuery::lines`] and [`streams`] for log queries, [`MetricEvaluator`] for metric
//! queries. That is correct for every query but slow for most, so an engine first checks what it can push
//! down. [`LogQuery::needs`] returns conditions that every result line satisfies,
//! [`RangeAggregation::as_count`] detects a plain count, and a [`ColumnPlan`] covers what can be evaluated
//! from a few fields of each line.
//!
//! This crate uses LogQL's terms: a line is the body of an entry, and labels and structured metadata are its
//! other named values.
//!
//! Not handled here: storage, indexes, clocks and HTTP. Only an engine can evaluate `near="…"`; the evaluator
//! passes all lines.

mod engine;
mod entry;
mod labels;
mod line;
mod metric;
mod parse;
mod query;
mod regex;
mod template;

#[cfg(test)]
#[path = "generate_test.rs"]
mod generate;

pub use engine::{
    ColumnFilter, ColumnPlan, ColumnStep, Count, CountBy, FILTER_ERROR, LabelOrigin, LabelPushdown,
    PushdownFilters, SAMPLE_ERROR, SlotParser, SlotTemplate, WantedLabels,
};
pub use entry::{Direction, Entry, LogLine, Stream, StreamForm, StreamLine, streams};
pub use labels::Labels;
pub use line::{ERROR_DETAILS_LABEL, ERROR_LABEL, IpRange, JsonPath, LinePattern, json_label_paths};
pub use metric::{
    EvalError, MetricEvaluator, MetricLimits, MetricResult, Sample, Series, SeriesReduction, Steps, evaluate,
    write_number,
};
pub use parse::{ParseError, TEXT_BYTES_MAX, is_logql, parse, parse_at, parse_selector};
pub use query::{
    Binary, BinaryOp, Comparison, Conversion, Grouping, LabelFilter, LabelFormat, LabelPick, LabelReplace,
    LabelSource, LabelTest, LineFilter, LineTest, LogQuery, LogfmtOptions, Matcher, Matching, Metric, Parser,
    Pipeline, Query, RangeAggregation, RangeOp, Selector, Side, Stage, TextTest, UnselectiveSelector, Unwrap,
    VectorAggregation, VectorOp,
};
pub use regex::{LiteralAlternatives, Regex, RequiredLiteral};
pub use siltstone_core::units::{parse_bytes, parse_duration_ns};
pub use template::Template;
