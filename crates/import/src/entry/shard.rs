//! Builds an entry from a row that describes a log shard. The shard's location, size and time range become
//! attributes and a human-readable body; all other columns become tags.
//!
//! The shards themselves are never opened.

use super::keys::KnownKey;
use super::parsed_entry::{ParseNotes, ParsedEntry};
use super::source_value::SourceValue;
use super::{RecordRejection, keep_last_of_each_name};
use crate::batch::LineRejectionReason;
use crate::mapping::{Field, MappedKey, Mapping};
use jiff::Timestamp;
use siltstone_core::{Entry, Value};
use siltstone_line::timestamp::ParsedTimestamp;
use std::collections::BTreeSet;

/// Common column names in object listings, in order of preference. Sources: Amazon S3 Inventory; Spark,
/// Iceberg and Delta manifests; and common names for time ranges.
pub(super) const KNOWN: [(Field, &[&str]); 8] = [
    (
        Field::Uri,
        &[
            "uri",
            "url",
            "shard.uri",
            "shard_uri",
            "shard_url",
            "s3_uri",
            "s3_url",
            "s3_path",
            "object_uri",
            "object_url",
            "log_uri",
            "file_uri",
            "location",
            "path",
            "object_path",
            "file_path",
            "s3_key",
            "object_key",
            "key",
            "object_name",
            "file_name",
            "file",
            "object",
        ],
    ),
    (
        Field::Bytes,
        &[
            "bytes",
            "size",
            "size_bytes",
            "size_in_bytes",
            "shard.bytes",
            "shard_bytes",
            "shard_size",
            "object_size",
            "file_size",
            "file_size_in_bytes",
            "byte_size",
            "total_bytes",
            "compressed_bytes",
            "compressed_size",
            "content_length",
            "length",
        ],
    ),
    (
        Field::Start,
        &[
            "start",
            "start_time",
            "start_timestamp",
            "start_ts",
            "shard.start",
            "shard_start",
            "min_timestamp",
            "min_time",
            "min_ts",
            "first_timestamp",
            "first_time",
            "first_ts",
            "first_seen",
            "begin",
            "begin_time",
            "started_at",
            "time_start",
            "time_min",
            "timestamp_start",
            "timestamp_min",
            "ts_start",
            "ts_min",
            "from",
            "from_time",
            "timestamp",
            "@timestamp",
            "time",
            "ts",
        ],
    ),
    (
        Field::End,
        &[
            "end",
            "end_time",
            "end_timestamp",
            "end_ts",
            "shard.end",
            "shard_end",
            "max_timestamp",
            "max_time",
            "max_ts",
            "last_timestamp",
            "last_time",
            "last_ts",
            "last_seen",
            "stop",
            "stop_time",
            "ended_at",
            "time_end",
            "time_max",
            "timestamp_end",
            "timestamp_max",
            "ts_end",
            "ts_max",
            "to",
            "to_time",
            "until",
        ],
    ),
    (Field::Namespace, &["tags.namespace"]),
    (Field::Deployment, &["tags.deployment", "labels.deployment"]),
    (Field::Pod, &["tags.pod"]),
    (Field::Container, &["tags.container"]),
];

/// Columns that hold the bucket for an object key in the same row.
const BUCKETS: [&str; 3] = ["bucket", "bucket_name", "s3_bucket"];

/// Prefixes of tag names when tags are nested in a dedicated column.
const TAGS: [&str; 4] = ["tags.", "labels.", "tag.", "label."];

/// Names that refer to fixed fields in queries.
const FIXED: [&str; 7] = ["namespace", "deployment", "pod", "container", "severity", "timestamp", "body"];

/// The attribute that lists which attributes are Grafana labels, as for a pushed stream: sorted,
/// comma-separated names.
const LABELS: &str = "loki.labels";

/// Returns all spellings of a known name: without underscores (which also matches `startTime`) and, for
/// times, with a unit suffix.
pub(super) fn spellings(mapping: &Mapping, field: Field, name: &str) -> Vec<MappedKey> {
    let units: &[&str] =
        if matches!(field, Field::Start | Field::End) { &["", "_s", "_ms", "_us", "_ns"] } else { &[""] };
    let mut keys = Vec::new();
    for unit in units {
        let key = mapping.key(field, &format!("{name}{unit}"));
        let joined = key.path.replace('_', "");
        if joined != key.path {
            keys.push(MappedKey { path: joined, ..key.clone() });
        }
        keys.push(key);
    }
    keys
}

/// The shard properties found in a row.
#[derive(Default)]
pub(super) struct ShardFields {
    uri: Option<String>,
    bytes: Option<i64>,
    start_ns: Option<i64>,
    end_ns: Option<i64>,
}

impl ShardFields {
    /// Stores the value if it is the first valid one for the key's field. Returns whether it was used.
    pub(super) fn take(
        &mut self,
        known: &KnownKey,
        value: &SourceValue<'_>,
        reference_ns: Option<i64>,
        notes: &mut ParseNotes,
    ) -> bool {
        let place = match known.key.field {
            Field::Uri => {
                let uri = Some(value)
                    .filter(|value| self.uri.is_none() && value.is_scalar())
                    .map(|value| value.clone().take_text());
                let uri = uri.filter(|uri| !uri.trim().is_empty());
                let is_taken = uri.is_some();
                self.uri = self.uri.take().or(uri);
                return is_taken;
            }
            Field::Bytes => {
                let bytes = if self.bytes.is_none() { size_of_value(value) } else { None };
                self.bytes = self.bytes.or(bytes);
                return bytes.is_some();
            }
            Field::Start => &mut self.start_ns,
            Field::End => &mut self.end_ns,
            _ => return false,
        };
        if place.is_some() {
            return false;
        }
        match known.timestamp(value, None, reference_ns) {
            Some(ParsedTimestamp::At(ns)) => {
                *place = Some(ns);
                true
            }
            Some(stamp) => {
                notes.timestamp_unreadable = true;
                notes.zone_unknown |= stamp == ParsedTimestamp::UnknownZone;
                false
            }
            None => false,
        }
    }

    /// Builds the shard's entry, with all other columns as tags.
    pub(super) fn into_entry(
        self,
        mut entry: Entry,
        columns: Vec<(String, Value)>,
        mut notes: ParseNotes,
    ) -> Result<ParsedEntry, RecordRejection> {
        let Self { uri, bytes, start_ns, end_ns } = self;
        let uri = uri.ok_or_else(|| RecordRejection::because(LineRejectionReason::UriMissing))?;
        let (mut attributes, labels) = tags_of(columns);
        let uri = with_bucket(uri, &attributes);
        entry.timestamp_ns = start_ns.or(end_ns);
        entry.body = line_of(&uri, bytes, start_ns, end_ns).into();
        attributes.push(("shard.uri".to_owned(), Value::Str(uri)));
        attributes.extend(bytes.map(|bytes| ("shard.bytes".to_owned(), Value::Int(bytes))));
        for (name, time_ns) in [("shard.start", start_ns), ("shard.end", end_ns)] {
            if let Some(time_ns) = time_ns {
                attributes.push((name.to_owned(), Value::Str(time_of(time_ns, "%Y-%m-%dT%H:%M:%S%.fZ"))));
                attributes.push((format!("{name}_ns"), Value::Int(time_ns)));
            }
        }
        if !labels.is_empty() {
            attributes.push((LABELS.to_owned(), Value::Str(labels)));
        }
        keep_last_of_each_name(&mut attributes);
        entry.attributes = attributes.into();
        notes.timestamp_unreadable &= entry.timestamp_ns.is_none();
        notes.zone_unknown &= notes.timestamp_unreadable;
        notes.is_alone = true;
        Ok(ParsedEntry::new(entry, notes))
    }
}

fn size_of_value(value: &SourceValue<'_>) -> Option<i64> {
    let size = match value.to_value() {
        Value::Int(size) => size,
        Value::Float(size) if size.fract() == 0.0 && size.abs() < 9e18 => size as i64,
        Value::Str(text) => text.trim().parse().ok()?,
        _ => return None,
    };
    (size >= 0).then_some(size)
}

/// Converts columns to tags, and also returns the label names. If tags have a dedicated column, only those
/// tags are labels.
fn tags_of(columns: Vec<(String, Value)>) -> (Vec<(String, Value)>, String) {
    let name_of_tag = |name: &str| {
        let tag = TAGS.iter().find_map(|before| name.strip_prefix(*before))?;
        (!tag.is_empty() && !FIXED.contains(&tag)).then(|| tag.to_owned())
    };
    let have_column = columns.iter().any(|(name, _)| name_of_tag(name).is_some());
    let (mut tags, mut labels) = (Vec::with_capacity(columns.len()), BTreeSet::new());
    for (name, value) in columns {
        let tag = name_of_tag(&name);
        let may_be_label = tag.is_some() || !have_column;
        let name = tag.unwrap_or(name);
        if may_be_label && is_label(&name, &value) {
            labels.insert(name.clone());
        }
        tags.push((name, value));
    }
    // With an explicit label list, the namespace is a label only if it is listed.
    if !labels.is_empty() {
        labels.insert("namespace".to_owned());
    }
    (tags, labels.into_iter().collect::<Vec<_>>().join(","))
}

/// Returns whether LogQL can express this as a label: a non-list string whose name has only letters, digits
/// and underscores.
fn is_label(name: &str, value: &Value) -> bool {
    let is_text = matches!(value, Value::Str(text) if !text.is_empty() && !text.starts_with(['[', '{']));
    let is_name = !name.starts_with(|first: char| first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_text && is_name && !name.is_empty()
}

/// Turns a bare object key into a URI if its bucket is known.
fn with_bucket(uri: String, tags: &[(String, Value)]) -> String {
    if uri.contains("://") || uri.starts_with('/') {
        return uri;
    }
    let bucket = tags.iter().find_map(|(name, value)| match value {
        Value::Str(bucket)
            if !bucket.is_empty() && BUCKETS.iter().any(|known| known.eq_ignore_ascii_case(name)) =>
        {
            Some(bucket)
        }
        _ => None,
    });
    bucket.map_or_else(|| uri.clone(), |bucket| format!("s3://{bucket}/{uri}"))
}

/// Formats the human-readable body: `s3://logs/web/07.log.zst (512.3 MB, 2026-03-02 04:00:00 to 05:00:00
/// UTC)`.
fn line_of(uri: &str, bytes: Option<i64>, start_ns: Option<i64>, end_ns: Option<i64>) -> String {
    let uri: String = uri.chars().map(|letter| if letter.is_control() { ' ' } else { letter }).collect();
    let day = |time_ns| time_of(time_ns, "%Y-%m-%d");
    let whole = |time_ns| time_of(time_ns, "%Y-%m-%d %H:%M:%S");
    let range = match (start_ns, end_ns) {
        (Some(start), Some(end)) if day(start) == day(end) => {
            Some(format!("{} to {} UTC", whole(start), time_of(end, "%H:%M:%S")))
        }
        (Some(start), Some(end)) => Some(format!("{} to {} UTC", whole(start), whole(end))),
        (Some(start), None) => Some(format!("from {} UTC", whole(start))),
        (None, Some(end)) => Some(format!("until {} UTC", whole(end))),
        (None, None) => None,
    };
    let details: Vec<String> = bytes.map(size_text).into_iter().chain(range).collect();
    if details.is_empty() { uri } else { format!("{uri} ({})", details.join(", ")) }
}

/// Formats a time in UTC.
fn time_of(time_ns: i64, format: &str) -> String {
    // 64-bit nanoseconds span 1677 to 2262, which is always within the range of a `Timestamp`.
    Timestamp::from_nanosecond(i128::from(time_ns))
        .map_or_else(|_| time_ns.to_string(), |time| time.strftime(format).to_string())
}

/// Formats a size in decimal units, for example `512.3 MB`.
fn size_text(bytes: i64) -> String {
    const UNITS: [&str; 5] = ["kB", "MB", "GB", "TB", "PB"];
    if bytes < 1_000 {
        return format!("{bytes} B");
    }
    let (mut size, mut unit) = (bytes as f64 / 1e3, 0);
    // A value that would round up to 1000.0 uses the next unit.
    while size >= 999.95 && unit + 1 < UNITS.len() {
        (size, unit) = (size / 1e3, unit + 1);
    }
    format!("{size:.1} {}", UNITS[unit])
}

#[cfg(test)]
#[path = "shard_test.rs"]
mod tests;
