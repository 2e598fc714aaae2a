//! A line and its labels, grouped by origin.

use super::{ERROR_DETAILS_LABEL, ERROR_LABEL};
use crate::entry::{Entry, LogLine};
use crate::labels::Labels;
use std::borrow::Cow;
use std::sync::Arc;

/// The suffix for a label whose name collides with a stream label or structured metadata.
const DUPLICATE_SUFFIX: &str = "_extracted";

/// A pipeline error on a line. The line stays in the result with an error label.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LineError {
    Json,
    Logfmt,
    Filter,
    Template,
    Sample,
}

impl LineError {
    /// Returns the name used in queries: `| __error__ != "JSONParserErr"`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Json => "JSONParserErr",
            Self::Logfmt => "LogfmtParserErr",
            Self::Filter => "LabelFilterErr",
            Self::Template => "TemplateFormatErr",
            Self::Sample => "SampleExtractionErr",
        }
    }
}

/// A line within a pipeline.
pub(crate) struct Line<'e> {
    pub(crate) timestamp_ns: i64,
    pub(crate) text: Cow<'e, str>,
    stream: Arc<Labels>,
    metadata: Cow<'e, Labels>,
    parsed: Labels,
    implied: &'e [&'static str],
    error: Option<&'static str>,
    error_details: String,
    /// If set, parsers add only these labels.
    pub(crate) wanted: Option<&'e [String]>,
}

impl<'e> Line<'e> {
    pub(crate) fn new(entry: &'e Entry) -> Self {
        let is_taken = |name: &str| entry.labels.get(name).is_some();
        let metadata = if entry.metadata.iter().any(|(name, _)| is_taken(name)) {
            let rename = |(name, value): (&str, &str)| {
                (
                    if is_taken(name) { format!("{name}{DUPLICATE_SUFFIX}") } else { name.to_owned() },
                    value.to_owned(),
                )
            };
            Cow::Owned(entry.metadata.iter().map(rename).collect())
        } else {
            Cow::Borrowed(&entry.metadata)
        };
        Self {
            timestamp_ns: entry.timestamp_ns,
            text: Cow::Borrowed(&entry.line),
            stream: Arc::clone(&entry.labels),
            metadata,
            parsed: Labels::new(),
            implied: &entry.implied,
            error: None,
            error_details: String::new(),
            wanted: None,
        }
    }

    /// Returns the value of a label of any origin.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        match name {
            ERROR_LABEL => self.error,
            ERROR_DETAILS_LABEL => Some(self.error_details.as_str()).filter(|details| !details.is_empty()),
            _ => self.parsed.get(name).or_else(|| self.metadata.get(name)).or_else(|| self.stream.get(name)),
        }
    }

    pub(crate) const fn has_error(&self) -> bool {
        self.error.is_some()
    }

    /// Whether the query created a label.
    pub(crate) fn is_parsed(&self, name: &str) -> bool {
        self.parsed.get(name).is_some()
    }

    pub(crate) fn fail(&mut self, error: LineError, details: impl Into<String>) {
        self.error = Some(error.name());
        self.error_details = details.into();
    }

    /// Adds a parsed field as a label, sanitizing its name. If a name is repeated, the first value wins.
    pub(crate) fn extract(&mut self, name: &str, value: &str) {
        if self.wanted.is_some_and(|wanted| !wanted.iter().any(|label| is_label_of(label, name))) {
            return;
        }
        let mut name = label_name(name);
        if name.is_empty() {
            return;
        }
        if self.stream.get(&name).is_some() || self.metadata.get(&name).is_some() {
            if self.implied.contains(&name.as_str()) {
                self.remove(&name);
            } else {
                name.push_str(DUPLICATE_SUFFIX);
            }
        }
        if self.parsed.get(&name).is_none() {
            self.parsed.set(name, value);
        }
    }

    /// Sets a label, replacing any label of any origin with that name.
    pub(crate) fn set(&mut self, name: &str, value: String) {
        self.remove(name);
        self.parsed.set(name, value);
    }

    /// Removes a label of any origin.
    pub(crate) fn remove(&mut self, name: &str) {
        self.retain(|other, _| other != name);
    }

    /// Retains the labels for which `is_kept` returns true. The error and its details count as labels.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&str, &str) -> bool) {
        self.parsed.retain(&is_kept);
        if self.metadata.iter().any(|(name, value)| !is_kept(name, value)) {
            self.metadata.to_mut().retain(&is_kept);
        }
        if self.stream.iter().any(|(name, value)| !is_kept(name, value)) {
            Arc::make_mut(&mut self.stream).retain(&is_kept);
        }
        self.error = self.error.filter(|error| is_kept(ERROR_LABEL, error));
        // The details are meaningless without the error.
        if self.error.is_none() || !is_kept(ERROR_DETAILS_LABEL, &self.error_details) {
            self.error_details.clear();
        }
    }

    /// Returns all labels as one set.
    pub(crate) fn labels(&self) -> Labels {
        let errors =
            [ERROR_LABEL, ERROR_DETAILS_LABEL].into_iter().filter_map(|name| Some((name, self.get(name)?)));
        self.stream.iter().chain(self.metadata.iter()).chain(self.parsed.iter()).chain(errors).collect()
    }

    pub(crate) fn into_log_line(mut self) -> LogLine {
        for name in [ERROR_LABEL, ERROR_DETAILS_LABEL] {
            if let Some(value) = self.get(name).map(str::to_owned) {
                self.parsed.set(name, value);
            }
        }
        LogLine {
            timestamp_ns: self.timestamp_ns,
            stream: self.stream,
            metadata: self.metadata.into_owned(),
            parsed: self.parsed,
            implied: self.implied.to_vec(),
            line: self.text.into_owned(),
        }
    }
}

/// Converts a field name to a label name: letters, digits and `_`, not starting with a digit.
pub(crate) fn label_name(field: &str) -> String {
    label_letters(field).collect()
}

pub(crate) fn is_label_of(label: &str, field: &str) -> bool {
    label.chars().eq(label_letters(field))
}

fn label_letters(field: &str) -> impl Iterator<Item = char> {
    let first = field.starts_with(|first: char| first.is_ascii_digit()).then_some('_');
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
    first.into_iter().chain(field.trim().chars().map(letter))
}
