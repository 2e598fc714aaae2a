//! LogQL, Grafana's language for logs.
//!
//! [`parse()`] makes a [`Query`] of a text; its `Display` gives it back in one way of writing. A query is answered line by line, by looking at
//! entries in the order of time: [`LogQuery::lines`] and [`streams`] for lines, [`MetricEvaluator`] for numbers over time. That is right for every
//! query, and slow for most of them. So an engine asks a query first what it can take over: [`LogQuery::needs`] says what all lines of the answer
//! have, [`RangeAggregation::as_count`] whether only a count is left, and a [`ColumnPlan`] what can be done with a few fields of each line.
//!
//! Words are those of LogQL here: a line is the body of an entry, labels and structured metadata are what else it has, by name.
//!
//! What is deliberately not here: storage, indexes, a clock, HTTP. What `near="…"` means only an engine knows: the evaluator lets all lines through.

mod engine;
mod entry;
mod labels;
mod line;
mod metric;
mod parse;
mod query;
mod regex;
mod template;
mod units;

#[cfg(test)]
#[path = "generate_test.rs"]
mod generate;

pub use engine::{
    ColumnPlan, ColumnRun, Count, CountBy, LabelNeed, LabelOrigin, Needs, RecordId, Records, SlotParser, SlotTemplate, Verdict, WantedLabels,
};
pub use entry::{Direction, Entry, LogLine, Stream, StreamForm, StreamLine, streams};
pub use labels::Labels;
pub use line::{ERROR_DETAILS_LABEL, ERROR_LABEL, IpRange, JsonPath, LinePattern};
pub use metric::{Answer, EvalError, Limits, MetricEvaluator, Sample, Series, SeriesValue, Steps, evaluate, write_number};
pub use parse::{ParseError, TEXT_BYTES_MAX, parse, parse_selector};
pub use query::{
    Binary, BinaryOp, Comparison, Conversion, Grouping, LabelFilter, LabelFormat, LabelPick, LabelReplace, LabelSource, LabelTest, LineFilter,
    LineTest, LogQuery, LogfmtOptions, Matcher, Matching, Metric, Parser, Pipeline, Query, RangeAggregation, RangeOp, Selector, Side, Stage,
    TextTest, Unselective, Unwrap, VectorAggregation, VectorOp,
};
pub use regex::{AnyText, NeededText, Regex};
pub use template::Template;
pub use units::{parse_bytes, parse_duration_ns};
