//! A parsed entry and its parse diagnostics.

use super::{RecordRejection, SourceValue};
use crate::batch::LineRejectionReason;
use crate::kind::LineKind;
use siltstone_core::{Entry, EntryVector, Value, VectorFault};

/// A parsed entry and its parse diagnostics.
#[derive(Debug)]
pub(crate) struct ParsedEntry {
    pub(crate) entry: Entry,
    pub(crate) bytes: usize,
    pub(crate) notes: ParseNotes,
    /// The format of the line, and of the container log that wraps it.
    pub(crate) kinds: [Option<LineKind>; 2],
}

/// Diagnostics about an entry's timestamp and severity.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "each flag is counted separately")]
pub(crate) struct ParseNotes {
    /// The source has a timestamp that could not be parsed.
    pub(crate) timestamp_unreadable: bool,
    /// That timestamp has an unknown time zone.
    pub(crate) zone_unknown: bool,
    /// The entry had no timestamp and inherited a neighbor's.
    pub(crate) timestamp_taken: bool,
    /// The source has a severity.
    pub(crate) has_severity: bool,
    /// The body is an application's entire log line, which may contain its own timestamp and severity.
    pub(crate) is_raw: bool,
    /// The source has an unrecognized severity.
    pub(crate) severity_unreadable: bool,
    /// The entry is standalone and must not inherit a neighbor's timestamp.
    pub(crate) is_alone: bool,
    /// The number of lines that were appended to the first.
    pub(crate) lines_joined: u32,
}

/// Metadata from the envelope that the file's writer put around a line.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct LineEnvelope {
    /// When the line was written.
    pub(crate) timestamp_ns: Option<i64>,
    pub(crate) attributes: Vec<(String, Value)>,
    pub(crate) pod: String,
    pub(crate) container: String,
    /// The format of the envelope.
    pub(crate) kind: Option<LineKind>,
}

impl ParsedEntry {
    pub(super) fn new(entry: Entry, notes: ParseNotes) -> Self {
        Self { bytes: entry_bytes(&entry), entry, notes, kinds: [None; 2] }
    }

    /// Records the line format and applies the envelope metadata.
    pub(crate) fn apply_envelope(&mut self, outer: &mut LineEnvelope, kind: LineKind) {
        self.kinds = [Some(kind), outer.kind];
        if self.entry.timestamp_ns.is_none() {
            self.entry.timestamp_ns = outer.timestamp_ns;
            self.notes.timestamp_unreadable &= outer.timestamp_ns.is_none();
        }
        for (place, name) in
            [(&mut self.entry.pod, &mut outer.pod), (&mut self.entry.container, &mut outer.container)]
        {
            if place.is_empty() && !name.is_empty() {
                self.bytes += name.len();
                *place = std::mem::take(name).into();
            }
        }
        if !outer.attributes.is_empty() {
            self.bytes += outer.attributes.iter().map(attribute_bytes).sum::<usize>();
            self.entry.attributes.append(&mut outer.attributes);
        }
    }

    /// Inherits a neighbor's timestamp if the entry has none. An unparsable timestamp stays missing and is
    /// reported.
    pub(crate) fn take_time(&mut self, timestamp_ns: Option<i64>) {
        if self.entry.timestamp_ns.is_none() && !self.notes.timestamp_unreadable && !self.notes.is_alone {
            self.entry.timestamp_ns = timestamp_ns;
            self.notes.timestamp_taken = timestamp_ns.is_some();
        }
    }

    /// Adds a line to the body.
    pub(crate) fn add_line(&mut self, line: &[u8]) {
        self.entry.body.to_mut().push(b'\n');
        self.entry.body.to_mut().extend_from_slice(line);
        self.bytes += 1 + line.len();
        self.notes.lines_joined += 1;
    }

    /// Adds a vector to the entry.
    pub(crate) fn add_vector(&mut self, field: &str, values: Vec<f32>) -> Result<(), RecordRejection> {
        let vector = vector_of(field, values)?;
        self.bytes += vector_bytes(&vector);
        self.entry.vectors.push(vector);
        Ok(())
    }
}

/// Parses a list of numbers: JSON, or text as NumPy, pandas and pgvector print it.
pub(super) fn vector_in(field: &str, value: &SourceValue<'_>) -> Result<Vec<f32>, RecordRejection> {
    let text = match value {
        SourceValue::Text(text) | SourceValue::Json(text) => Some(text.as_ref()),
        SourceValue::Bytes(bytes) => str::from_utf8(bytes).ok(),
        _ => None,
    };
    let list = text.and_then(|text| text.trim().strip_prefix(['[', '{', '('])?.strip_suffix([']', '}', ')']));
    let numbers =
        list.map(|list| list.split([',', ' ', '\t', '\r', '\n']).filter(|number| !number.is_empty()));
    let values = numbers.and_then(|numbers| numbers.map(|number| number.parse().ok()).collect());
    values.ok_or_else(|| RecordRejection {
        reason: LineRejectionReason::InvalidVector,
        detail: format!("{field}: not a list of numbers"),
    })
}

/// Validates a vector, or returns the reason for rejecting the entry.
pub(super) fn vector_of(field: &str, values: Vec<f32>) -> Result<EntryVector, RecordRejection> {
    match VectorFault::of(&values) {
        None => Ok(EntryVector { field: field.to_owned(), values }),
        Some(fault) => Err(RecordRejection {
            reason: LineRejectionReason::InvalidVector,
            detail: format!("{field}: {fault}"),
        }),
    }
}

/// Returns the size of an entry's content, without encoding overhead.
fn entry_bytes(entry: &Entry) -> usize {
    let attributes: usize = entry.attributes.iter().map(attribute_bytes).sum();
    let vectors: usize = entry.vectors.iter().map(vector_bytes).sum();
    attributes
        + vectors
        + entry.body.len()
        + entry.namespace.len()
        + entry.deployment.len()
        + entry.pod.len()
        + entry.container.len()
}

fn attribute_bytes((name, value): &(String, Value)) -> usize {
    let value_bytes = match value {
        Value::Str(text) => text.len(),
        Value::Int(_) | Value::Float(_) | Value::Bool(_) => 8,
    };
    name.len() + value_bytes
}

fn vector_bytes(vector: &EntryVector) -> usize {
    vector.field.len() + vector.values.len() * size_of::<f32>()
}
