//! Reads the entries that `siltstone export` writes, without detecting or mapping anything.

use crate::entry::SourceValue;
use serde::Deserialize;
use serde::de::value::MapDeserializer;
use serde_json::value::RawValue;
use siltstone_core::{Entry, EntryVector, Severity, Value};
use std::collections::BTreeMap;

/// The header of a CSV export.
pub(super) const CSV_COLUMNS: [&str; 8] =
    ["timestamp", "namespace", "deployment", "pod", "container", "severity", "body", "attributes"];

type RawMembers<'a> = BTreeMap<String, &'a RawValue>;

/// The members of an export that describe the query or the first ingestion.
const OTHER_MEMBERS: [&str; 10] = [
    "address",
    "distance",
    "fields",
    "pattern",
    "pattern_count",
    "score",
    "similarity",
    "timestamp_future",
    "timestamp_observed",
    "words",
];

/// An exported entry. An object with further members is an application's record, which must keep them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExportedEntry<'a> {
    namespace: String,
    timestamp: String,
    #[serde(default)]
    deployment: String,
    #[serde(default)]
    pod: String,
    #[serde(default)]
    container: String,
    severity: String,
    severity_number: Option<u8>,
    body: String,
    body_hex: Option<String>,
    #[serde(default, borrow)]
    attributes: RawMembers<'a>,
    #[serde(default, borrow)]
    vectors: RawMembers<'a>,
}

/// Returns `None` if the object is not an exported entry.
pub(super) fn entry_of_json(object: &str) -> Option<Entry> {
    // An export sorts its keys.
    object.trim_start().strip_prefix('{')?.trim_start().starts_with("\"address\"").then_some(())?;
    let mut members: RawMembers<'_> = serde_json::from_str(object).ok()?;
    members.get("score").or(members.get("distance"))?;
    members.retain(|name, _| !OTHER_MEMBERS.contains(&name.as_str()));
    let exported = ExportedEntry::deserialize(MapDeserializer::new(members.into_iter())).ok()?;
    // A field whose vector was not exported has the value `true`.
    let vector = |(field, values): (String, &RawValue)| {
        Some(EntryVector { field, values: serde_json::from_str(values.get()).ok()? })
    };
    let body = exported.body_hex.map_or(Some(exported.body.into_bytes()), |digits| bytes_of_hex(&digits))?;
    Some(Entry {
        namespace: exported.namespace.into(),
        deployment: exported.deployment.into(),
        pod: exported.pod.into(),
        container: exported.container.into(),
        timestamp_ns: Some(time_ns(&exported.timestamp)?),
        severity: exported
            .severity_number
            .map(Severity::from_number)
            .or(Severity::of_word(&exported.severity))?,
        body: body.into(),
        attributes: attributes_of(exported.attributes)?.into(),
        vectors: exported.vectors.into_iter().filter_map(vector).collect(),
    })
}

/// Returns `None` if the cells of a row under [`CSV_COLUMNS`] are not those of an exported entry.
pub(super) fn entry_of_csv(cells: &[impl AsRef<str>]) -> Option<Entry> {
    let cells = Vec::from_iter(cells.iter().map(|cell| unguarded(cell.as_ref())));
    let [timestamp, namespace, deployment, pod, container, severity, body, attributes] = cells[..] else {
        return None;
    };
    let members =
        if attributes.is_empty() { RawMembers::new() } else { serde_json::from_str(attributes).ok()? };
    Some(Entry {
        namespace: namespace.to_owned().into(),
        deployment: deployment.to_owned().into(),
        pod: pod.to_owned().into(),
        container: container.to_owned().into(),
        timestamp_ns: Some(time_ns(timestamp)?),
        severity: Severity::of_word(severity)?,
        body: body.as_bytes().into(),
        attributes: attributes_of(members)?.into(),
        vectors: Vec::new(),
    })
}

/// Removes the apostrophe that keeps a spreadsheet from evaluating a cell.
fn unguarded(cell: &str) -> &str {
    let is_formula =
        |text: &&str| text.trim_start_matches([' ', '\n']).starts_with(['=', '+', '-', '@', '\t', '\r']);
    cell.strip_prefix('\'').filter(is_formula).unwrap_or(cell)
}

fn time_ns(text: &str) -> Option<i64> {
    text.parse::<jiff::Timestamp>().ok()?.as_nanosecond().try_into().ok()
}

fn bytes_of_hex(digits: &str) -> Option<Vec<u8>> {
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok()).collect()
}

fn attributes_of(members: RawMembers<'_>) -> Option<Vec<(String, Value)>> {
    let value = |raw: &str| match raw.as_bytes().first()? {
        b'"' => serde_json::from_str(raw).ok().map(Value::Str),
        b'-' | b'0'..=b'9' => Some(SourceValue::Number(raw).to_value()),
        _ => raw.parse().ok().map(Value::Bool),
    };
    members.into_iter().map(|(name, raw)| Some((name, value(raw.get())?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const EXPORTED: &str = r#"{"address":"1:2","attributes":{"body":"b","level":1.0},"body":"a\ufffd",
        "body_hex":"61ff","namespace":"shop","score":0.0,"severity":"info","severity_number":10,
        "timestamp":"1970-01-01T00:00:00.000000007Z","vectors":{"kept":[0.5],"sealed":true}}"#;

    #[test]
    fn an_exported_entry_is_read_as_it_was_stored() {
        let attributes =
            vec![("body".to_owned(), Value::Str("b".to_owned())), ("level".to_owned(), Value::Float(1.0))];
        let expected = Entry {
            namespace: "shop".into(),
            timestamp_ns: Some(7),
            severity: Severity::from_number(10),
            body: b"a\xff".to_vec().into(),
            attributes: attributes.into(),
            vectors: vec![EntryVector { field: "kept".to_owned(), values: vec![0.5] }],
            ..Entry::default()
        };
        assert_eq!(entry_of_json(EXPORTED), Some(expected));
    }

    #[test]
    fn a_record_with_other_members_is_no_export() {
        assert_eq!(entry_of_json(&EXPORTED.replace("score", "rank")), None);
        assert_eq!(entry_of_json(&EXPORTED.replace(r#""score""#, r#""team":"a","score""#)), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_damaged_export_causes_no_panic(at in 0..EXPORTED.len(), text in r#"[é0-9a"{}\[\],:-]{0,3}"#) {
            let damaged = [&EXPORTED[..at], &text, &EXPORTED[at + 1..]].concat();
            prop_assert!(entry_of_json(&damaged).is_none_or(|entry| entry.timestamp_ns.is_some()));
        }
    }
}
