//! Log queries and field detection.

use super::context::LogQlContext;
use super::shard_filters::ShardQuery;
use super::{DetectedField, LogQlError};
use crate::plan::logql::LineProgram;
use crate::query::RowFilter;
use siltstone_logql::{
    Direction, ERROR_LABEL, Entry, Labels, LogLine, LogQuery, LogfmtOptions, Parser, Pipeline, Selector,
    Stage, json_label_paths, parse_bytes, parse_duration_ns,
};
use siltstone_query::TimeRange;
use siltstone_segment::TimeOrder;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of values retained per field.
const VALUES_MAX: usize = 1_000;
const JSON: &str = "json";

impl LogQlContext {
    pub(super) fn lines(
        &self,
        query: &LogQuery,
        range: TimeRange,
        limit: usize,
        direction: Direction,
    ) -> Result<Vec<LogLine>, LogQlError> {
        if let Some(shards) = ShardQuery::of(query, range)? {
            return self.shard_lines(&shards, range, limit, direction);
        }
        let narrowed = self.narrow(&query.needs())?;
        let (filter, stages) =
            (self.filter_of(&query.selector, &narrowed, range), self.line_program(query, &narrowed));
        self.first_lines(query, &filter, stages.as_ref(), limit, direction)
    }

    /// Returns the first `limit` lines that a query produces from the entries that pass `filter`.
    pub(super) fn first_lines(
        &self,
        query: &LogQuery,
        filter: &RowFilter,
        stages: Option<&LineProgram>,
        limit: usize,
        direction: Direction,
    ) -> Result<Vec<LogLine>, LogQlError> {
        let order = if direction == Direction::Forward { TimeOrder::Oldest } else { TimeOrder::Newest };
        let mut lines: Vec<LogLine> = Vec::new();
        if limit > 0 {
            self.for_each_entry(filter, stages, order, limit, |entry| {
                if lines.last().is_none_or(|last| {
                    last.timestamp_ns.abs_diff(entry.timestamp_ns) >= self.options.interval_ns
                }) {
                    lines.extend(query.line(&entry).inspect(|_| self.view.keep_part()));
                }
                Ok(lines.len() < limit)
            })?;
        }
        Ok(lines)
    }

    /// Detects the fields of the newest `lines_max` lines. There is no index over the fields of all lines.
    pub(super) fn fields(
        &self,
        query: &LogQuery,
        range: TimeRange,
        lines_max: usize,
    ) -> Result<Vec<DetectedField>, LogQlError> {
        let readers = LineParsers::new();
        let mut fields: BTreeMap<String, FieldStats> = BTreeMap::new();
        for line in self.lines(query, range, lines_max, Direction::Backward)? {
            let LogLine { stream, metadata, implied, line, .. } = line;
            for (name, value) in metadata.iter().filter(|(_, value)| !value.is_empty()) {
                fields.entry(name.to_owned()).or_default().add(value);
            }
            // With the labels of its stream, a field has the name that it has in a query, such as
            // `app_extracted`.
            let entry = Entry { labels: stream, metadata, implied, line, ..Entry::default() };
            let (parser, labels) = readers.read(&entry);
            let mut paths = None;
            for (name, value) in labels.iter().filter(|(_, value)| !value.is_empty()) {
                let field = fields.entry(name.to_owned()).or_default();
                field.add(value);
                if field.parsers.insert(parser) && parser == JSON {
                    let paths = paths.get_or_insert_with(|| json_label_paths(&entry.line));
                    field.json_path = paths
                        .get(name)
                        .or_else(|| paths.get(name.strip_suffix("_extracted")?))
                        .cloned()
                        .unwrap_or_default();
                }
            }
        }
        Ok(fields.into_iter().map(|(name, seen)| seen.into_field(name)).collect())
    }
}

/// The type and values observed for a field.
#[derive(Default)]
struct FieldStats {
    parsers: BTreeSet<&'static str>,
    json_path: Vec<String>,
    kind: Option<&'static str>,
    values: BTreeSet<String>,
}

impl FieldStats {
    fn add(&mut self, value: &str) {
        let kind = kind_of(value);
        self.kind = Some(match self.kind {
            None => kind,
            Some(known) if known == kind => known,
            Some("int" | "float") if matches!(kind, "int" | "float") => "float",
            Some(_) => "string",
        });
        if self.values.len() < VALUES_MAX && !self.values.contains(value) {
            self.values.insert(value.to_owned());
        }
    }

    fn into_field(self, name: String) -> DetectedField {
        let values: Vec<String> = self.values.into_iter().collect();
        DetectedField {
            name,
            kind: self.kind.unwrap_or("string"),
            cardinality: values.len() as u64,
            parsers: self.parsers.into_iter().collect(),
            json_path: self.json_path,
            values,
        }
    }
}

fn kind_of(value: &str) -> &'static str {
    if value.parse::<i64>().is_ok() {
        "int"
    } else if value.parse::<f64>().is_ok_and(f64::is_finite) {
        "float"
    } else if matches!(value, "true" | "false") {
        "boolean"
    } else if parse_duration_ns(value).is_some() {
        "duration"
    } else if parse_bytes(value).is_some() {
        "bytes"
    } else {
        "string"
    }
}

/// Parses lines as `| json` and `| logfmt` do.
struct LineParsers {
    json: LogQuery,
    logfmt: LogQuery,
}

impl LineParsers {
    fn new() -> Self {
        let reader = |parser| LogQuery {
            selector: Selector::default(),
            pipeline: Pipeline { stages: vec![Stage::Parse(parser)] },
        };
        Self {
            json: reader(Parser::Json(Vec::new())),
            logfmt: reader(Parser::Logfmt(LogfmtOptions::default())),
        }
    }

    /// Returns the name of the parser that accepts a line, and the line's fields.
    fn read(&self, entry: &Entry) -> (&'static str, Labels) {
        let parsed = |reader: &LogQuery| {
            reader.line(entry).map(|line| line.parsed).filter(|parsed| parsed.get(ERROR_LABEL).is_none())
        };
        match parsed(&self.json) {
            Some(labels) => (JSON, labels),
            None => ("logfmt", parsed(&self.logfmt).unwrap_or_default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_fields_have_detected_types() {
        let read = |line: &str| LineParsers::new().read(&Entry { line: line.to_owned(), ..Entry::default() });
        let (parser, labels) = read(r#"{"status":200,"http":{"took":"5ms"},"ok":true}"#);
        assert_eq!(
            (parser, labels.to_string().as_str()),
            ("json", r#"{http_took="5ms", ok="true", status="200"}"#)
        );
        assert_eq!(read("plain text"), ("logfmt", Labels::new()));
        for (value, kind) in [
            ("5", "int"),
            ("5.5", "float"),
            ("true", "boolean"),
            ("5ms", "duration"),
            ("5KB", "bytes"),
            ("x5", "string"),
        ] {
            assert_eq!(kind_of(value), kind, "{value}");
        }
        let mut seen = FieldStats::default();
        ["5", "5.5", "5"].into_iter().for_each(|value| seen.add(value));
        let field = seen.into_field("took".to_owned());
        assert_eq!((field.kind, field.cardinality), ("float", 2));
    }
}
