//! Truncates oversized entries instead of rejecting them, because an error with a long stack trace is still
//! useful without its last lines.
//!
//! The attribute [`CUT`] lists what was truncated. Excess attributes are moved into [`OVERFLOW`] as JSON
//! text. Not handled here: the size limit of a whole message (`siltstone-api`).

use siltstone_core::{Entry, SharedSort, Value};
use std::fmt::Write;

/// The maximum body size. An entry must fit into a client batch and a gRPC message (4 MiB by default), and
/// remain readable.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The maximum number of attributes. OpenTelemetry's default limit is 128; twice that leaves room for those
/// that shippers add.
const ATTRIBUTES_MAX: usize = 256;

/// The maximum length of an attribute name.
const NAME_BYTES_MAX: usize = 512;

/// The maximum length of a string attribute.
const VALUE_BYTES_MAX: usize = 32 << 10;

/// The maximum total size of an entry's attribute names and values, equal to the body limit.
const ATTRIBUTES_BYTES_MAX: usize = 1 << 20;

/// The maximum length of a deployment, pod or container name. Kubernetes allows 253 bytes, and a cluster name
/// may be prefixed.
const TAG_BYTES_MAX: usize = 512;

/// The attribute that lists the truncated fields, separated by commas.
const CUT: &str = "siltstone.cut";

/// The attribute that holds excess attributes as a JSON object, which is itself truncated if too long.
const OVERFLOW: &str = "siltstone.overflow";

/// Truncates an entry to the size limits.
pub(super) fn fit(entry: &mut Entry) {
    let mut cut = Vec::new();
    if entry.body.len() > BODY_BYTES_MAX {
        let end = char_boundary_before(&entry.body, BODY_BYTES_MAX);
        entry.body.to_mut().truncate(end);
        cut.push("body".to_owned());
    }
    for (name, tag) in
        [("deployment", &mut entry.deployment), ("pod", &mut entry.pod), ("container", &mut entry.container)]
    {
        if tag.len() > TAG_BYTES_MAX {
            cut_text(tag.to_mut(), TAG_BYTES_MAX);
            cut.push(name.to_owned());
        }
    }
    let (mut bytes, mut has_long_name) = (0, false);
    for index in 0..entry.attributes.len() {
        // Shared attributes are copied only if they change.
        if bytes_of(&entry.attributes[index]) > VALUE_BYTES_MAX
            && let (name, Value::Str(text)) = &mut entry.attributes[index]
            && cut_text(text, VALUE_BYTES_MAX)
        {
            cut.push(name.clone());
        }
        let attribute = &entry.attributes[index];
        bytes += bytes_of(attribute);
        has_long_name |= attribute.0.len() > NAME_BYTES_MAX;
    }
    if entry.attributes.len() > ATTRIBUTES_MAX || bytes > ATTRIBUTES_BYTES_MAX || has_long_name {
        let mut overflow = json_of(&take_overflow(&mut entry.attributes));
        cut.push("attributes".to_owned());
        if cut_text(&mut overflow, VALUE_BYTES_MAX) {
            cut.push(OVERFLOW.to_owned());
        }
        entry.attributes.push((OVERFLOW.to_owned(), Value::Str(overflow)));
    }
    if !cut.is_empty() {
        let mut names = cut.join(", ");
        cut_text(&mut names, VALUE_BYTES_MAX);
        entry.attributes.push((CUT.to_owned(), Value::Str(names)));
    }
}

/// Truncates a text and returns whether it was too long.
fn cut_text(text: &mut String, bytes_max: usize) -> bool {
    let is_long = text.len() > bytes_max;
    text.truncate(text.floor_char_boundary(bytes_max));
    is_long
}

/// Returns the last UTF-8 character boundary at or before `end`. Invalid UTF-8 is cut at `end`.
fn char_boundary_before(bytes: &[u8], end: usize) -> usize {
    let is_start = |at: &usize| bytes[*at] & 0b1100_0000 != 0b1000_0000;
    (end.saturating_sub(3)..=end).rev().find(is_start).unwrap_or(end)
}

fn bytes_of((name, value): &(String, Value)) -> usize {
    name.len() + if let Value::Str(text) = value { text.len() } else { 8 }
}

/// Removes the excess attributes. Names with fewer dots are retained: `verb` is queried more often than
/// `responseObject.spec.template.metadata.name`.
fn take_overflow(attributes: &mut Vec<(String, Value)>) -> Vec<(String, Value)> {
    let mut places: Vec<usize> = (0..attributes.len()).collect();
    places.shared_sort_by_key(|place| attributes[*place].0.bytes().filter(|byte| *byte == b'.').count());
    let (mut count, mut bytes) = (0, 0);
    let mut stays = vec![false; attributes.len()];
    for place in places {
        let size = bytes_of(&attributes[place]);
        if attributes[place].0.len() <= NAME_BYTES_MAX
            && count < ATTRIBUTES_MAX
            && bytes + size <= ATTRIBUTES_BYTES_MAX
        {
            (stays[place], count, bytes) = (true, count + 1, bytes + size);
        }
    }
    let mut stays = stays.into_iter();
    attributes.extract_if(.., |_| !stays.next().unwrap_or_default()).collect()
}

fn json_of(attributes: &[(String, Value)]) -> String {
    let mut text = String::from("{");
    for (name, value) in attributes {
        // The rest would be truncated anyway.
        if text.len() > VALUE_BYTES_MAX {
            break;
        }
        let value = match value {
            Value::Str(text) => text.as_str().into(),
            Value::Int(number) => (*number).into(),
            // JSON has no NaN and no infinities.
            Value::Float(number) if !number.is_finite() => number.to_string().into(),
            Value::Float(number) => (*number).into(),
            Value::Bool(truth) => serde_json::Value::from(*truth),
        };
        let comma = if text.len() > 1 { ", " } else { "" };
        // The spaces keep the text readable and its words searchable. Writing to a string never fails.
        let _ = write!(text, "{comma}{}: {value}", serde_json::Value::from(name.as_str()));
    }
    text.push('}');
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use siltstone_core::analyze::AttributeTextPolicy;

    fn fitted(mut entry: Entry) -> Entry {
        fit(&mut entry);
        entry
    }

    fn text(entry: &Entry, name: &str) -> String {
        let value =
            entry.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string());
        value.unwrap_or_else(|| {
            panic!("no {name} among {:?}", entry.attributes.iter().map(|(name, _)| name).collect::<Vec<_>>())
        })
    }

    #[test]
    fn entry_within_limits_is_unchanged() {
        let attributes: Vec<_> =
            (0..ATTRIBUTES_MAX).map(|number| (format!("a{number}"), Value::Str("x".repeat(4_000)))).collect();
        let entry = Entry {
            body: vec![b'x'; BODY_BYTES_MAX].into(),
            pod: "p".repeat(TAG_BYTES_MAX).into(),
            attributes: attributes.into(),
            ..Entry::default()
        };
        assert_eq!(fitted(entry.clone()), entry);
    }

    #[test]
    fn long_texts_are_truncated_at_character_boundary_and_listed() {
        let trace = format!("x{}", "é".repeat(20_000));
        let attributes = vec![
            ("exception.stacktrace".to_owned(), Value::Str(trace.clone())),
            ("retry".to_owned(), Value::Int(3)),
        ];
        let body = format!("x{}", "语".repeat(400_000)).into_bytes();
        let entry = fitted(Entry {
            body: body.clone().into(),
            container: "c".repeat(600).into(),
            attributes: attributes.into(),
            ..Entry::default()
        });
        assert_eq!(text(&entry, CUT), "body, container, exception.stacktrace");
        assert_eq!(
            (text(&entry, "exception.stacktrace").as_str(), text(&entry, "retry").as_str()),
            (&trace[..VALUE_BYTES_MAX - 1], "3")
        );
        assert!(
            body.starts_with(&entry.body)
                && entry.body.len() > BODY_BYTES_MAX - 3
                && std::str::from_utf8(&entry.body).is_ok()
        );
        assert_eq!(
            fitted(Entry { body: vec![0x80; BODY_BYTES_MAX + 1].into(), ..Entry::default() }).body.len(),
            BODY_BYTES_MAX,
            "no letters at all"
        );
    }

    #[test]
    fn deepest_excess_attributes_move_into_overflow_attribute() {
        let deep = (0..300).map(|number| (format!("object.spec.f{number}"), Value::Int(number)));
        let attributes: Vec<_> = deep.chain([("verb".to_owned(), Value::Str("update".to_owned()))]).collect();
        let entry = fitted(Entry { attributes: attributes.into(), ..Entry::default() });
        assert_eq!((entry.attributes.len(), text(&entry, "verb").as_str()), (ATTRIBUTES_MAX + 2, "update"));
        let overflow: serde_json::Value = serde_json::from_str(&text(&entry, OVERFLOW)).expect("JSON");
        assert_eq!(
            (overflow.as_object().map(serde_json::Map::len), &overflow["object.spec.f299"]),
            (Some(45), &299.into())
        );
        assert_eq!(text(&entry, CUT), "attributes", "they cannot be filtered by name");
        assert!(AttributeTextPolicy::of(OVERFLOW).has(&text(&entry, OVERFLOW)), "and its words are found");
    }

    #[test]
    fn long_names_and_excess_text_overflow() {
        let long = ("n".repeat(600), Value::Float(f64::NAN));
        let entry = fitted(Entry {
            attributes: vec![long, ("a".to_owned(), Value::Bool(true))].into(),
            ..Entry::default()
        });
        assert_eq!(text(&entry, OVERFLOW), format!("{{\"{}\": \"NaN\"}}", "n".repeat(600)));
        let attributes: Vec<_> = (0..40)
            .map(|number| (format!("a{number:02}"), Value::Str("x".repeat(VALUE_BYTES_MAX))))
            .collect();
        let entry = fitted(Entry { attributes: attributes.into(), ..Entry::default() });
        assert_eq!(
            (entry.attributes.len(), text(&entry, CUT).as_str()),
            (33, "attributes, siltstone.overflow")
        );
        assert!(text(&entry, OVERFLOW).starts_with("{\"a31\": \"xxx"));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn truncated_entries_always_fit_limits(
            body in prop::collection::vec(any::<u8>(), 0..9),
            times in 1..400_000_usize,
            names in prop::collection::vec("[a-c.é]{0,3}", 0..400),
            value in "\\PC{0,4}",
        ) {
            let attributes =
                names.into_iter().map(|name| (name, Value::Str(value.repeat(times / 150)))).collect();
            let entry = fitted(Entry {
                body: body.repeat(times).into(),
                deployment: value.repeat(times / 150).into(),
                attributes,
                ..Entry::default()
            });
            prop_assert!(entry.body.len() <= BODY_BYTES_MAX && entry.deployment.len() <= TAG_BYTES_MAX);
            prop_assert!(entry.attributes.len() <= ATTRIBUTES_MAX + 2);
            prop_assert!(
                entry.attributes.iter().map(bytes_of).sum::<usize>()
                    <= ATTRIBUTES_BYTES_MAX + 2 * (VALUE_BYTES_MAX + 20)
            );
        }
    }
}
