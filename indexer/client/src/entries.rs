//! Converts entries for write requests.

use siltstone_core::{Entry, Value};
use siltstone_proto::v1::{self, Attribute, LogEntry};

/// Converts entries, which get no ids.
#[must_use]
pub fn wire_entries(entries: Vec<Entry>) -> Vec<LogEntry> {
    entries.into_iter().map(wire_entry).collect()
}

fn wire_entry(entry: Entry) -> LogEntry {
    let attribute = |(name, value): (String, Value)| {
        use v1::value::Kind;
        let kind = match value {
            Value::Str(text) => Kind::StringValue(text),
            Value::Int(number) => Kind::IntValue(number),
            Value::Float(number) => Kind::DoubleValue(number),
            Value::Bool(truth) => Kind::BoolValue(truth),
        };
        Attribute { name, value: Some(v1::Value { kind: Some(kind) }) }
    };
    LogEntry {
        namespace: entry.namespace.into_owned(),
        deployment: entry.deployment.into_owned(),
        pod: entry.pod.into_owned(),
        container: entry.container.into_owned(),
        timestamp_ns: entry.timestamp_ns,
        severity_number: u32::from(entry.severity.number()),
        body: entry.body.into_owned().into(),
        attributes: entry.attributes.into_iter().map(attribute).collect(),
        vectors: entry
            .vectors
            .into_iter()
            .map(|vector| v1::Vector { field: vector.field, values: vector.values })
            .collect(),
        id: String::new(),
    }
}
