//! Random entries. Each one records the fields in its body, so that the oracle does not depend on the line
//! parser.

use super::oracle::{QUANTITIES, number_of, text_of};
use siltstone_core::{Entry, Severity, Value};
use siltstone_testkit::Rng;
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS};
use std::collections::BTreeMap;

pub(super) const NAMESPACES: [&str; 3] = ["shop", "bank", "shop-test"];
pub(super) const PODS: [&str; 4] = ["web-1", "web-2", "pay-1", ""];
pub(super) const MESSAGES: [&str; 5] =
    ["connection refused", "timeout after retry", "order paid", "refused connection timeout", "order placed"];

/// The time span of the entries. It is short, so that many entries share a timestamp.
pub(super) const SPAN_S: i64 = 400;
pub(super) const NOW_NS: i64 = MONDAY_NS + 2 * SPAN_S * SECOND_NS;

/// Random choices of this test.
pub(super) trait Choices {
    fn pick<T: Clone>(&mut self, items: &[T]) -> T;

    /// From one to `count_max` different items.
    fn several<T: Clone>(&mut self, items: &[T], count_max: usize) -> Vec<T>;

    fn time_ns(&mut self) -> i64;
}

impl Choices for Rng {
    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        self.choose(items).clone()
    }

    fn several<T: Clone>(&mut self, items: &[T], count_max: usize) -> Vec<T> {
        let mut rest = items.to_vec();
        (0..=self.index(count_max.min(items.len())))
            .map(|_| rest.swap_remove(self.index(rest.len())))
            .collect()
    }

    fn time_ns(&mut self) -> i64 {
        MONDAY_NS + self.below(SPAN_S as u64) as i64 * SECOND_NS
    }
}

/// An entry and what the oracle knows about it.
#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) entry: Entry,
    body_fields: Vec<(&'static str, Value)>,
    /// Set by stages. These hide the stored fields.
    pub(super) computed: BTreeMap<&'static str, Option<Value>>,
    /// Set after the entry is written.
    pub(super) address: u64,
}

impl Record {
    /// With `is_skewed`, most entries belong to the first namespace.
    pub(super) fn random(random: &mut Rng, id: usize, is_skewed: bool) -> Self {
        let (mut attributes, mut body_fields) = (vec![("id", Value::Int(id as i64))], Vec::new());
        // Filters use these, so an entry has each in at most one place.
        for (name, value) in [
            ("status", Value::Int(random.pick(&[200, 200, 404, 500, 503]))),
            ("user", Value::Str(format!("u{}", random.index(12)))),
            (
                "wait",
                if random.once_in(3) {
                    mixed_value(random)
                } else {
                    Value::Str(random.pick(QUANTITIES).0.to_owned())
                },
            ),
            (
                "tags",
                Value::Str(random.pick(&["[]", r#"["a","b"]"#, r#"["b","c","b"]"#, "[7]", "a"]).to_owned()),
            ),
        ] {
            match random.index(5) {
                0 => {}
                1 => attributes.push((name, value)),
                _ => body_fields.push((name, value)),
            }
        }
        // These can be in both places.
        for (name, generate) in
            [("took", mixed_value as fn(&mut Rng) -> Value), ("amount", cancelling_number)]
        {
            if random.once_in(3) {
                attributes.push((name, generate(random)));
            }
            if !random.once_in(4) {
                body_fields.push((name, generate(random)));
            }
        }
        if !random.once_in(8) {
            attributes.push(("size", Value::Int(1 + random.index(1_000_000) as i64)));
        }
        if random.once_in(40) {
            attributes.push((
                "rare",
                random.pick(&[
                    Value::Float(-0.0),
                    Value::Int(0),
                    Value::Float(2.0),
                    Value::Int(2),
                    Value::Bool(true),
                ]),
            ));
        }
        body_fields.push(("ms", Value::Float(1.5 + random.index(900) as f64)));
        let body = body(random, &mut body_fields);
        let entry = Entry {
            namespace: (if is_skewed && !random.once_in(4) {
                NAMESPACES[0]
            } else {
                random.pick(&NAMESPACES)
            })
            .into(),
            deployment: random.pick(&["web", "pay", ""]).into(),
            pod: random.pick(&PODS).into(),
            container: random.pick(&["app", "app", "proxy"]).into(),
            severity: Severity::from_number(random.pick(&[0, 5, 9, 10, 13, 17, 18])),
            timestamp_ns: Some(random.time_ns() + random.pick(&[0, 0, 0, 1, SECOND_NS - 1])),
            body: body.into(),
            attributes: attributes.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            ..Entry::default()
        };
        Self { entry, body_fields, computed: BTreeMap::new(), address: 0 }
    }

    pub(super) fn time_ns(&self) -> i64 {
        self.entry.timestamp_ns.unwrap()
    }

    /// The sort key of the order "oldest first".
    pub(super) fn position(&self) -> (i64, u64) {
        (self.time_ns(), self.address)
    }

    pub(super) fn body(&self) -> &str {
        str::from_utf8(&self.entry.body).unwrap()
    }

    pub(super) fn text(&self, field: &str) -> Option<String> {
        self.value(field).as_ref().map(text_of)
    }

    pub(super) fn number(&self, field: &str) -> Option<f64> {
        number_of(&self.value(field)?)
    }

    pub(super) fn value(&self, field: &str) -> Option<Value> {
        if let Some(value) = self.computed.get(field) {
            return value.clone();
        }
        let entry = &self.entry;
        let text = match field {
            "timestamp" => return Some(Value::Int(self.time_ns())),
            "len(body)" => return Some(Value::Int(self.body().len() as i64)),
            "namespace" => entry.namespace.as_str(),
            "deployment" => &entry.deployment,
            "pod" => &entry.pod,
            "container" => &entry.container,
            "severity" => entry.severity.name(),
            "body" => self.body(),
            _ => {
                let attribute =
                    entry.attributes.iter().find(|(name, _)| name == field).map(|(_, value)| value);
                return attribute
                    .or_else(|| {
                        self.body_fields.iter().find(|(name, _)| *name == field).map(|(_, value)| value)
                    })
                    .cloned();
            }
        };
        (!text.is_empty()).then(|| Value::Str(text.to_owned()))
    }
}

/// Values of every type. Some are equal as numbers and differ as text.
fn mixed_value(random: &mut Rng) -> Value {
    match random.index(10) {
        0..4 => Value::Int(random.index(100) as i64 - 5),
        4..7 => Value::Float(random.index(100) as f64 + random.pick(&[0.1, 0.25, 0.7])),
        7 => Value::Str(random.pick(&["70", "70.0", "-3", "0.10", "9", "100"]).to_owned()),
        8 => Value::Str(random.pick(&["slow", "Slow", "5x", "n/a"]).to_owned()),
        _ => Value::Bool(random.once_in(2)),
    }
}

/// Numbers whose naive floating-point sum depends on their order.
fn cancelling_number(random: &mut Rng) -> Value {
    Value::Float(random.pick(&[1e16, -1e16, 0.1, 0.3, -0.7, 1.5, 123_456.789, 3e9 + 0.1]))
}

/// Formats a JSON, logfmt or plain body, and updates `fields` to the values that it contains.
fn body(random: &mut Rng, fields: &mut Vec<(&'static str, Value)>) -> String {
    let message = random.pick(&MESSAGES);
    match random.index(7) {
        0 => {
            fields.clear();
            format!("{message} on try {}", random.index(30))
        }
        1..4 => {
            fields.retain(|(name, _)| *name != "tags");
            let pairs = fields.iter_mut().map(|(name, value)| {
                *value = Value::Str(value.to_string());
                format!(" {name}={value}")
            });
            format!("msg=\"{message}\"{}", pairs.collect::<String>())
        }
        _ => {
            let members = fields.iter_mut().map(|(name, value)| match value {
                Value::Str(text) if !text.starts_with('[') => format!(",\"{name}\":\"{text}\""),
                // A whole number is printed without a fraction, so it is read as an integer.
                Value::Float(number) if number.fract() == 0.0 => {
                    *value = Value::Int(*number as i64);
                    format!(",\"{name}\":{value}")
                }
                _ => format!(",\"{name}\":{value}"),
            });
            format!("{{\"msg\":\"{message}\"{}}}", members.collect::<String>())
        }
    }
}
