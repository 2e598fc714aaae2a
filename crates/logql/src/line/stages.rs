//! The implementation of each pipeline stage.

use super::color::without_colors;
use super::json::{JsonStep, for_each_field, walk_object};
use super::logfmt::each_pair;
use super::state::{Line, LineError};
use super::{ERROR_DETAILS_LABEL, ERROR_LABEL, JsonPath};
use crate::entry::{Entry, LogLine};
use crate::query::{
    LabelFilter, LabelFormat, LabelSource, LabelTest, LineFilter, LineTest, LogQuery, LogfmtOptions, Parser,
    Pipeline, Stage,
};
use siltstone_core::units::{parse_bytes, parse_duration_ns};
use siltstone_line::JsonToken;
use std::borrow::Cow;

/// The key under which senders pack the original line.
const PACKED_LINE: &str = "_entry";

impl LogQuery {
    /// Runs the query on an entry. Returns `None` if the entry is filtered out.
    #[must_use]
    pub fn line(&self, entry: &Entry) -> Option<LogLine> {
        self.run(entry).map(Line::into_log_line)
    }

    pub(crate) fn run<'e>(&self, entry: &'e Entry) -> Option<Line<'e>> {
        if !self.selector.matches(&entry.labels) {
            return None;
        }
        let mut line = Line::new(entry);
        self.pipeline.run(&mut line).then_some(line)
    }
}

impl Pipeline {
    /// Whether the line passes.
    fn run(&self, line: &mut Line<'_>) -> bool {
        self.stages.iter().all(|stage| stage.run(line))
    }
}

impl Stage {
    fn run(&self, line: &mut Line<'_>) -> bool {
        match self {
            Self::Line(filter) => return filter.passes(&line.text),
            Self::Labels(filter) => return filter.passes(line),
            Self::Near(_) | Self::ShardLike(_) => {}
            Self::Parse(parser) => {
                // Take the text out temporarily, so that labels can be set while it is parsed.
                let text = std::mem::take(&mut line.text);
                let unpacked = parser.run(&text, line);
                line.text = unpacked.map_or(text, Cow::Owned);
            }
            Self::LineFormat(template) => match template.render(line) {
                Ok(text) => line.text = Cow::Owned(text),
                Err(details) => line.fail(LineError::Template, details),
            },
            Self::LabelFormat(formats) => formats.iter().for_each(|format| format.run(line)),
            Self::Decolorize => {
                if let Cow::Owned(plain) = without_colors(&line.text) {
                    line.text = Cow::Owned(plain);
                }
            }
            Self::Drop(picks) => line.retain(|name, value| !picks.iter().any(|pick| pick.picks(name, value))),
            Self::Keep(picks) => {
                line.retain(|name, value| {
                    matches!(name, ERROR_LABEL | ERROR_DETAILS_LABEL)
                        || picks.iter().any(|pick| pick.picks(name, value))
                });
            }
        }
        true
    }
}

impl LineFilter {
    /// Whether a text passes.
    #[must_use]
    pub fn passes(&self, text: &str) -> bool {
        self.is_negated != self.any.iter().any(|test| test.holds(text))
    }
}

impl LineTest {
    /// Whether a text passes the test.
    #[must_use]
    pub fn holds(&self, text: &str) -> bool {
        match self {
            Self::Contains(wanted) => text.contains(wanted.as_str()),
            Self::Matches(regex) => regex.is_match(text),
            Self::Pattern(pattern) => pattern.matches(text),
            Self::Ip(range) => range.is_in(text),
        }
    }
}

impl LabelFilter {
    pub(crate) fn passes(&self, line: &mut Line<'_>) -> bool {
        match self {
            Self::And(all) => all.iter().all(|filter| filter.passes(line)),
            Self::Or(any) => any.iter().any(|filter| filter.passes(line)),
            Self::Test { name, test: LabelTest::Text(test) } => {
                test.holds(line.get(name).unwrap_or_default())
            }
            Self::Test { test: LabelTest::Ip { .. }, .. } if line.has_error() => true,
            Self::Test { name, test } => {
                let Some(value) = line.get(name) else { return false };
                if let Some(holds) = test.holds(value) {
                    return holds;
                }
                // An earlier error is usually the cause, so it is not replaced.
                if !line.has_error() {
                    let details = format!("the value {value:?} of {name} is not a valid {}", test.kind());
                    line.fail(LineError::Filter, details);
                }
                true
            }
        }
    }
}

impl LabelTest {
    /// Whether a value passes the test, or `None` if the value cannot be parsed.
    #[must_use]
    pub fn holds(&self, value: &str) -> Option<bool> {
        match self {
            Self::Text(test) => Some(test.holds(value)),
            Self::Number(comparison, number) => {
                value.parse().ok().map(|value: f64| comparison.holds(&value, number))
            }
            Self::Duration(comparison, ns) => {
                parse_duration_ns(value).map(|value| comparison.holds(&value, ns))
            }
            Self::Bytes(comparison, bytes) => parse_bytes(value).map(|value| comparison.holds(&value, bytes)),
            Self::Ip { is_negated, range } => {
                value.trim().parse().ok().map(|address| *is_negated != range.contains(address))
            }
        }
    }

    const fn kind(&self) -> &'static str {
        match self {
            Self::Text(_) => "text",
            Self::Number(..) => "number",
            Self::Duration(..) => "duration",
            Self::Bytes(..) => "size",
            Self::Ip { .. } => "IP address",
        }
    }
}

impl LabelFormat {
    fn run(&self, line: &mut Line<'_>) {
        match &self.source {
            LabelSource::Label(source) => {
                if let Some(value) = line.get(source).map(str::to_owned) {
                    line.remove(source);
                    line.set(&self.name, value);
                }
            }
            LabelSource::Template(template) => match template.render(line) {
                Ok(value) => line.set(&self.name, value),
                Err(details) => line.fail(LineError::Template, details),
            },
        }
    }
}

impl Parser {
    /// Whether it is `regexp` or `pattern`.
    pub(crate) const fn has_captures(&self) -> bool {
        matches!(self, Self::Regexp(_) | Self::Pattern(_))
    }

    /// Visits each named capture and its text.
    pub(crate) fn captures<'t>(&self, text: &'t str, mut each: impl FnMut(&str, &'t str)) {
        if let Self::Pattern(pattern) = self {
            pattern.captures(text, each);
        } else if let Self::Regexp(regex) = self
            && let Some(captures) = regex.captures(text)
        {
            for (name, value) in regex.compiled().capture_names().zip(captures.iter()) {
                name.zip(value).into_iter().for_each(|(name, value)| each(name, value.as_str()));
            }
        }
    }

    /// Extracts labels from a text. Returns the new line if the text contained a packed one.
    pub(crate) fn run(&self, text: &str, line: &mut Line<'_>) -> Option<String> {
        match self {
            Self::Json(fields) => read_json(fields, text, line),
            Self::Logfmt(options) => read_logfmt(options, text, line),
            Self::Regexp(_) | Self::Pattern(_) => {
                self.captures(text, |name, value| line.extract(name, value))
            }
            Self::Unpack => return unpack(text, line),
        }
        None
    }
}

fn read_json(fields: &[(String, JsonPath)], text: &str, line: &mut Line<'_>) {
    let parsed = if fields.is_empty() {
        for_each_field(text, |name, _, value| line.extract(name, value))
    } else {
        let mut searches = Vec::from_iter(fields.iter().map(|(_, path)| path.search()));
        let parsed = walk_object(text, |path, value| {
            searches.iter_mut().for_each(|search| search.visit(path, &value))
        });
        // Long lines are often truncated. That is not an error if all requested fields were found.
        let is_complete = searches.iter().all(|search| search.found.is_some());
        for ((name, _), search) in fields.iter().zip(searches) {
            search.into_text().inspect(|value| line.extract(name, value));
        }
        if is_complete { Ok(()) } else { parsed }
    };
    if let Err(error) = parsed {
        line.fail(LineError::Json, error.to_string());
    }
}

fn read_logfmt(options: &LogfmtOptions, text: &str, line: &mut Line<'_>) {
    let LogfmtOptions { is_strict, keeps_empty, fields } = options;
    let read = each_pair(text, *is_strict, *keeps_empty, |key, value| {
        if fields.is_empty() {
            line.extract(key, &value);
        }
        for (name, _) in fields.iter().filter(|(_, wanted)| wanted == key) {
            line.extract(name, &value);
        }
    });
    if let Err(details) = read {
        line.fail(LineError::Logfmt, details);
    }
}

fn unpack(text: &str, line: &mut Line<'_>) -> Option<String> {
    let mut members = Vec::new();
    let parsed = walk_object(text, |path, value| {
        if let ([JsonStep::Name(name)], JsonToken::Text) = (path, value.token) {
            members.push((name.clone(), value.text));
        }
    });
    if let Err(error) = parsed {
        line.fail(LineError::Json, error.to_string());
        return None;
    }
    let mut unpacked = None;
    for (name, value) in members {
        if name == PACKED_LINE { unpacked = Some(value.into_owned()) } else { line.extract(&name, &value) }
    }
    unpacked
}
