//! Machine-readable rendering of an entry.

use serde_json::{Map, Value, json};
use siltstone_core::{RowAddress, Severity};
use siltstone_proto::v1::{Row, Vector, value::Kind};

/// Renders an entry as a JSON object. A body that is not UTF-8 also gets its exact bytes in `body_hex`.
#[must_use]
pub fn row_json(row: &Row) -> Value {
    let mut object = Map::new();
    object.insert("address".into(), json!(RowAddress::from_u64(row.address).to_string()));
    object.insert("namespace".into(), json!(row.namespace));
    object.insert("timestamp".into(), json!(time_text(row.timestamp_ns, 9)));
    for (name, value) in [("deployment", &row.deployment), ("pod", &row.pod), ("container", &row.container)] {
        if !value.is_empty() {
            object.insert(name.into(), json!(value));
        }
    }
    object.insert("severity".into(), json!(severity_of(row).name()));
    if let Some(number) = severity_number(severity_of(row)) {
        object.insert("severity_number".into(), json!(number));
    }
    object.insert("body".into(), json!(String::from_utf8_lossy(&row.body)));
    if std::str::from_utf8(&row.body).is_err() {
        object.insert(
            "body_hex".into(),
            json!(row.body.iter().map(|byte| format!("{byte:02x}")).collect::<String>()),
        );
    }
    if !row.attributes.is_empty() {
        let attributes: Map<String, Value> = row
            .attributes
            .iter()
            .map(|attribute| (attribute.name.clone(), json_of_attribute(attribute)))
            .collect();
        object.insert("attributes".into(), Value::Object(attributes));
    }
    if !row.vectors.is_empty() {
        let of_field = |vector: &Vector| {
            (vector.field.clone(), if vector.values.is_empty() { json!(true) } else { json!(vector.values) })
        };
        object.insert("vectors".into(), Value::Object(row.vectors.iter().map(of_field).collect()));
    }
    match row.distance {
        Some(distance) => object.insert("distance".into(), json!(distance)),
        None => object.insert("score".into(), json!(row.score)),
    };
    if let Some(ranks) = &row.ranks {
        object.insert("pattern".into(), json!(ranks.pattern));
        object.insert("pattern_count".into(), json!(ranks.pattern_count));
        object.insert("similarity".into(), json!(ranks.similarity));
        object.insert("words".into(), json!(ranks.words));
    }
    if row.timestamp_observed {
        object.insert("timestamp_observed".into(), json!(true));
    }
    if row.timestamp_future {
        object.insert("timestamp_future".into(), json!(true));
    }
    Value::Object(object)
}

fn json_of_attribute(attribute: &siltstone_proto::v1::Attribute) -> Value {
    match attribute.value.as_ref().and_then(|value| value.kind.as_ref()) {
        Some(Kind::StringValue(text)) => json!(text),
        Some(Kind::IntValue(number)) => json!(number),
        // JSON has no NaN and no infinities: they become text rather than null.
        Some(Kind::DoubleValue(number)) if !number.is_finite() => json!(number.to_string()),
        Some(Kind::DoubleValue(number)) => json!(number),
        Some(Kind::BoolValue(truth)) => json!(truth),
        None => Value::Null,
    }
}

/// Returns the severity of an entry.
#[must_use]
pub fn severity_of(row: &Row) -> Severity {
    Severity::from_number(u8::try_from(row.severity_number).unwrap_or(0))
}

/// Returns the number of a severity, unless its name implies it.
#[must_use]
pub const fn severity_number(severity: Severity) -> Option<u8> {
    // Each name has four numbers, starting with 1.
    if severity.number().saturating_sub(1).is_multiple_of(4) { None } else { Some(severity.number()) }
}

/// Formats a time as RFC 3339 in UTC, with `decimals` fractional digits: 3 for tables, 9 for JSON.
#[must_use]
pub fn time_text(time_ns: i64, decimals: i32) -> String {
    // i64 nanoseconds span 1677 to 2262, which is always within the range of a timestamp.
    jiff::Timestamp::from_nanosecond(i128::from(time_ns))
        .map_or_else(|_| time_ns.to_string(), |time| format!("{time:.*}", decimals as usize))
}
