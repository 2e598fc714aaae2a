//! The source and the requested fields of an entry, for table output.

use crate::similar::similar;
use siltstone_proto::v1::{Attribute, Row, value::Kind};
use siltstone_render::{quoted, time_text};
use std::collections::BTreeSet;

/// Returns the deployment of an entry, or its pod if the deployment is unknown.
pub(super) fn workload(row: &Row) -> &str {
    if row.deployment.is_empty() { &row.pod } else { &row.deployment }
}

/// Formats the fields shown next to the message: tags, attributes and fields of the line. A missing field is
/// shown as a dash.
pub(super) fn fields_of(row: &Row, names: &[String]) -> String {
    let shown = |name: &String| format!("{name}={}", field(row, name).map_or_else(|| "-".to_owned(), quoted));
    names.iter().map(shown).collect::<Vec<_>>().join(" ")
}

pub(super) fn field(row: &Row, name: &str) -> Option<String> {
    let tag = match name {
        "namespace" => &row.namespace,
        "deployment" => &row.deployment,
        "pod" => &row.pod,
        "container" => &row.container,
        "timestamp" => return Some(time_text(row.timestamp_ns, 9)),
        _ => {
            return row
                .attributes
                .iter()
                .find(|attribute| attribute.name == name)
                .map(text_of)
                .or_else(|| in_line(row, name));
        }
    };
    (!tag.is_empty()).then(|| tag.clone())
}

fn in_line(row: &Row, name: &str) -> Option<String> {
    siltstone_line::field(&row.body, name).map(|value| value.to_string())
}

/// Returns a hint for each field that none of the entries has.
pub(crate) fn unknown_fields(names: &[String], rows: &[Row]) -> Vec<String> {
    let unknown =
        names.iter().filter(|name| !rows.is_empty() && rows.iter().all(|row| field(row, name).is_none()));
    let mut known = BTreeSet::new();
    for row in rows {
        known.extend(row.attributes.iter().map(|attribute| attribute.name.clone()));
        known.extend(siltstone_line::fields(&row.body).into_iter().map(|(name, _)| name));
    }
    let meant = |name| {
        similar(name, known.iter().map(String::as_str))
            .map_or_else(String::new, |name| format!(": did you mean {name}?"))
    };
    unknown.map(|name| format!("hint: none of these entries has the field {name:?}{}", meant(name))).collect()
}

fn text_of(attribute: &Attribute) -> String {
    match attribute.value.as_ref().and_then(|value| value.kind.as_ref()) {
        Some(Kind::StringValue(text)) => text.clone(),
        Some(Kind::IntValue(number)) => number.to_string(),
        Some(Kind::DoubleValue(number)) => number.to_string(),
        Some(Kind::BoolValue(truth)) => truth.to_string(),
        None => String::new(),
    }
}
