//! The JSON responses of the Loki API. Field order matters: Grafana must read `encodingFlags` before the
//! lines that it describes.

use axum::Json;
use serde::ser::{Serialize, Serializer};
use siltstone_logql::{Labels, MetricResult, StreamForm, StreamLine, streams, write_number};
use siltstone_search::logql::{DetectedField, LogPattern, LogQlEngine, LogQlReport, LogQlResult};
use std::sync::Arc;
use std::time::Duration;

/// The encoding flag for per-line labels, categorized by origin.
pub(super) const CATEGORIZE: &str = "categorize-labels";

const NS_PER_MS: i64 = 1_000_000;
const MS_PER_S: i64 = 1_000;

/// The envelope of most responses.
#[derive(serde::Serialize)]
pub(super) struct SuccessEnvelope<T> {
    status: &'static str,
    data: T,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// Wraps a result in the envelope.
pub(super) const fn success<T>(data: T) -> Json<SuccessEnvelope<T>> {
    Json(SuccessEnvelope { status: "success", data, warnings: Vec::new() })
}

/// Wraps a query result with the statistics and warnings of its engine. Grafana shows the warnings.
pub(super) fn query_response(mut data: QueryData, engine: &LogQlEngine) -> Json<SuccessEnvelope<QueryData>> {
    let LogQlReport { is_approximate, is_truncated, unindexed_entries, lines, bytes, discards } =
        engine.report();
    let mut warnings = discards;
    warnings.extend(siltstone_search::native::backfill_warning(unindexed_entries));
    if is_approximate {
        warnings.push(
            "quantiles are approximate (within 1 %), because their values do not fit into memory".to_owned(),
        );
    }
    if is_truncated {
        // Logs Drilldown recognizes a partial result by the words "maximum number of series".
        warnings.push(format!(
            "the result is partial: it exceeds the maximum number of series ({})",
            engine.options().series_max
        ));
    }
    let summary = &mut data.stats.summary;
    let per_second = |amount: u64| (amount as f64 / summary.exec_time.max(1e-6)) as u64;
    (summary.lines_processed_per_second, summary.bytes_processed_per_second) =
        (per_second(lines), per_second(bytes));
    (summary.total_lines_processed, summary.total_bytes_processed) = (lines, bytes);
    Json(SuccessEnvelope { status: "success", data, warnings })
}

/// A query result.
#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct QueryData {
    result_type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding_flags: Option<[&'static str; 1]>,
    result: QueryResultShape,
    stats: Stats,
}

#[derive(serde::Serialize)]
#[serde(untagged)]
enum QueryResultShape {
    Streams(Vec<StreamShape>),
    Matrix(Vec<MatrixSeries>),
    Vector(Vec<VectorSample>),
    Number(Sample),
}

#[derive(serde::Serialize)]
struct StreamShape {
    stream: LabelMap,
    values: Vec<LineShape>,
}

/// The timestamp is a string, because not all JSON parsers preserve that many digits.
#[derive(serde::Serialize)]
#[serde(untagged)]
enum LineShape {
    Plain(String, String),
    Categorized(String, String, LineLabels),
}

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct LineLabels {
    #[serde(skip_serializing_if = "LabelMap::is_empty")]
    structured_metadata: LabelMap,
    #[serde(skip_serializing_if = "LabelMap::is_empty")]
    parsed: LabelMap,
}

#[derive(serde::Serialize)]
struct MatrixSeries {
    metric: LabelMap,
    values: Vec<Sample>,
}

#[derive(serde::Serialize)]
struct VectorSample {
    metric: LabelMap,
    value: Sample,
}

/// The value is a string, because JSON has no infinity.
#[derive(serde::Serialize)]
struct Sample(Seconds, String);

/// Query statistics. Only known values are included, because Grafana displays every number.
#[derive(serde::Serialize)]
struct Stats {
    summary: Summary,
}

#[derive(Default, serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    exec_time: f64,
    total_entries_returned: usize,
    total_lines_processed: u64,
    total_bytes_processed: u64,
    lines_processed_per_second: u64,
    bytes_processed_per_second: u64,
}

/// Labels as an object.
pub(super) struct LabelMap(pub(super) Arc<Labels>);

impl LabelMap {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Serialize for LabelMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter())
    }
}

/// Nanoseconds, serialized as seconds with millisecond precision.
struct Seconds(i64);

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ms = self.0.div_euclid(NS_PER_MS);
        if ms % MS_PER_S == 0 {
            serializer.serialize_i64(ms / MS_PER_S)
        } else {
            serializer.serialize_f64(ms as f64 / MS_PER_S as f64)
        }
    }
}

impl QueryData {
    /// Formats a query result. `time_ns` is the timestamp of an instant result.
    pub(super) fn new(query_result: LogQlResult, form: StreamForm, time_ns: i64, took: Duration) -> Self {
        use LogQlResult::Metric;
        let (result_type, result, lines) = match query_result {
            LogQlResult::Lines(lines) => {
                let count = lines.len();
                (
                    "streams",
                    QueryResultShape::Streams(
                        streams(lines, form).into_iter().map(|stream| stream_shape(stream, form)).collect(),
                    ),
                    count,
                )
            }
            Metric(MetricResult::Number(value)) => {
                ("scalar", QueryResultShape::Number(sample(time_ns, value)), 0)
            }
            Metric(MetricResult::Vector(samples)) => {
                let samples = samples.into_iter().map(|found| VectorSample {
                    metric: LabelMap(found.labels),
                    value: sample(time_ns, found.value),
                });
                ("vector", QueryResultShape::Vector(samples.collect()), 0)
            }
            Metric(MetricResult::Matrix(series)) => {
                let values = |samples: Vec<(i64, f64)>| {
                    samples.into_iter().map(|(time_ns, value)| sample(time_ns, value)).collect()
                };
                let series = series.into_iter().map(|series| MatrixSeries {
                    metric: LabelMap(series.labels),
                    values: values(series.samples),
                });
                ("matrix", QueryResultShape::Matrix(series.collect()), 0)
            }
        };
        let encoding_flags =
            (form == StreamForm::Categorized && result_type == "streams").then_some([CATEGORIZE]);
        let summary =
            Summary { exec_time: took.as_secs_f64(), total_entries_returned: lines, ..Summary::default() };
        Self { result_type, encoding_flags, result, stats: Stats { summary } }
    }

    /// Formats stream volumes as an instant vector.
    pub(super) fn of_volumes(volumes: Vec<(Labels, u64)>, time_ns: i64, took: Duration) -> Self {
        let sample = |(labels, bytes): (Labels, u64)| VectorSample {
            metric: LabelMap(Arc::new(labels)),
            value: Sample(Seconds(time_ns), bytes.to_string()),
        };
        let summary = Summary { exec_time: took.as_secs_f64(), ..Summary::default() };
        let result = QueryResultShape::Vector(volumes.into_iter().map(sample).collect());
        Self { result_type: "vector", encoding_flags: None, result, stats: Stats { summary } }
    }
}

fn sample(time_ns: i64, value: f64) -> Sample {
    Sample(Seconds(time_ns), write_number(value))
}

fn stream_shape(stream: siltstone_logql::Stream, form: StreamForm) -> StreamShape {
    let line = |line: StreamLine| {
        let time = line.timestamp_ns.to_string();
        match form {
            StreamForm::Merged => LineShape::Plain(time, line.line),
            StreamForm::Categorized => {
                let labels = LineLabels {
                    structured_metadata: LabelMap(Arc::new(line.metadata)),
                    parsed: LabelMap(Arc::new(line.parsed)),
                };
                LineShape::Categorized(time, line.line, labels)
            }
        }
    };
    StreamShape { stream: LabelMap(stream.labels), values: stream.lines.into_iter().map(line).collect() }
}

/// A live tail message.
#[derive(serde::Serialize)]
pub(super) struct TailShape {
    streams: Vec<StreamShape>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dropped_entries: Vec<DroppedShape>,
}

/// Dropped entries. Only their number is known.
#[derive(serde::Serialize)]
struct DroppedShape {
    timestamp: String,
    labels: LabelMap,
}

impl TailShape {
    /// New lines, oldest first, and how many were dropped before them.
    pub(super) fn new(lines: Vec<siltstone_logql::LogLine>, form: StreamForm, dropped: u64) -> Self {
        let timestamp = lines.first().map_or(0, |line| line.timestamp_ns).to_string();
        let labels = LabelMap(Arc::new(Labels::from_iter([("dropped", dropped.to_string())])));
        let dropped_entries = if dropped > 0 { vec![DroppedShape { timestamp, labels }] } else { Vec::new() };
        Self {
            streams: streams(lines, form).into_iter().map(|stream| stream_shape(stream, form)).collect(),
            dropped_entries,
        }
    }
}

/// A pattern over time.
#[derive(serde::Serialize)]
pub(super) struct PatternShape {
    pattern: String,
    level: String,
    samples: Vec<(Seconds, u64)>,
}

impl From<LogPattern> for PatternShape {
    fn from(LogPattern { pattern, level, samples }: LogPattern) -> Self {
        Self {
            pattern,
            level,
            samples: samples.into_iter().map(|(time_ns, count)| (Seconds(time_ns), count)).collect(),
        }
    }
}

/// A detected field.
#[derive(serde::Serialize)]
pub(super) struct FieldShape {
    label: String,
    #[serde(rename = "type")]
    kind: &'static str,
    cardinality: u64,
    /// `null` for structured metadata.
    parsers: Option<Vec<&'static str>>,
    #[serde(rename = "jsonPath", skip_serializing_if = "Vec::is_empty")]
    json_path: Vec<String>,
}

impl From<DetectedField> for FieldShape {
    fn from(field: DetectedField) -> Self {
        let DetectedField { name, kind, cardinality, parsers, json_path, .. } = field;
        Self { label: name, kind, cardinality, parsers: (!parsers.is_empty()).then_some(parsers), json_path }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_logql::{LogLine, Sample as MetricSample, Series};

    fn json(result: LogQlResult, form: StreamForm) -> String {
        let data = QueryData::new(result, form, 1_500_000_000, Duration::ZERO);
        serde_json::to_string(&success(data).0).expect("JSON")
    }

    fn labels(name: &str, value: &str) -> Labels {
        Labels::from_iter([(name, value)])
    }

    #[test]
    fn lines_have_string_timestamps_and_requested_label_layout() {
        let line = LogLine {
            timestamp_ns: 1_766_574_000_000_000_001,
            stream: Arc::new(labels("app", "shop")),
            metadata: labels("detected_level", "error"),
            parsed: Labels::new(),
            implied: Vec::new(),
            line: "no \"money\"".to_owned(),
        };
        let merged = json(LogQlResult::Lines(vec![line.clone()]), StreamForm::Merged);
        let expected = r#"{"status":"success","data":{"resultType":"streams","result":[{"stream":{"app":"shop","detected_level":"error"},"values":[["1766574000000000001","no \"money\""]]}],"stats":"#;
        assert!(merged.starts_with(expected), "{merged}");
        let apart = json(LogQlResult::Lines(vec![line.clone()]), StreamForm::Categorized);
        let expected = r#"{"status":"success","data":{"resultType":"streams","encodingFlags":["categorize-labels"],"result":[{"stream":{"app":"shop"},"values":[["1766574000000000001","no \"money\"",{"structuredMetadata":{"detected_level":"error"}}]]}],"stats":"#;
        assert!(apart.starts_with(expected), "{apart}");
        let tail = serde_json::to_string(&TailShape::new(vec![line], StreamForm::Merged, 7)).expect("JSON");
        assert!(
            tail.ends_with(
                r#""dropped_entries":[{"timestamp":"1766574000000000001","labels":{"dropped":"7"}}]}"#
            ),
            "{tail}"
        );
        assert!(json(LogQlResult::Lines(Vec::new()), StreamForm::Merged).contains(r#""result":[]"#));
    }

    #[test]
    fn samples_have_string_values_and_timestamps_in_seconds() {
        let result = |metric_result| {
            let json = json(LogQlResult::Metric(metric_result), StreamForm::Categorized);
            let data = json.split_once(r#""data":{"resultType":"#).expect("data").1;
            data.split_once(r#","stats""#).expect("stats").0.to_owned()
        };
        assert_eq!(result(MetricResult::Number(2.0)), r#""scalar","result":[1.5,"2"]"#);
        let vector = vec![MetricSample { labels: Arc::default(), value: f64::INFINITY }];
        assert_eq!(
            result(MetricResult::Vector(vector)),
            r#""vector","result":[{"metric":{},"value":[1.5,"+Inf"]}]"#
        );
        let matrix = vec![Series {
            labels: Arc::new(labels("pod", "a")),
            samples: vec![(15_000_000_000, 0.5), (30_000_000_000, f64::NAN)],
        }];
        assert_eq!(
            result(MetricResult::Matrix(matrix)),
            r#""matrix","result":[{"metric":{"pod":"a"},"values":[[15,"0.5"],[30,"NaN"]]}]"#
        );
    }

    #[test]
    fn fields_of_structured_metadata_have_no_parser() {
        let field = |parser: Option<_>| DetectedField {
            name: "took".to_owned(),
            kind: "duration",
            cardinality: 2,
            parsers: Vec::from_iter(parser),
            json_path: Vec::new(),
            values: Vec::new(),
        };
        let json = |parser| serde_json::to_string(&FieldShape::from(field(parser))).expect("JSON");
        assert_eq!(json(None), r#"{"label":"took","type":"duration","cardinality":2,"parsers":null}"#);
        assert!(json(Some("json")).ends_with(r#""parsers":["json"]}"#));
    }
}
