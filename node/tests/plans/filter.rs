//! Random filters, and their brute-force evaluation.

use super::data::{Choices, NAMESPACES, Record};
use siltstone_search::native::QueryRequest;
use siltstone_testkit::Rng;
use siltstone_testkit_system::SECOND_NS;
use std::collections::BTreeSet;

pub(super) type Test = fn(&Record) -> bool;

fn has_phrase(record: &Record, phrase: &[&str]) -> bool {
    let words: Vec<_> = record
        .body()
        .split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    words.windows(phrase.len()).any(|window| window == phrase)
}

/// Terms and their meanings.
pub(super) const TERMS: &[(&str, Test)] = &[
    ("timeout", |record| has_phrase(record, &["timeout"])),
    ("refused", |record| has_phrase(record, &["refused"])),
    ("order", |record| has_phrase(record, &["order"])),
    ("absent", |_| false),
    ("\"connection refused\"", |record| has_phrase(record, &["connection", "refused"])),
    ("conn*", |record| record.body().contains("connection")),
    ("namespace:shop", |record| record.entry.namespace == "shop"),
    ("deployment:web", |record| record.entry.deployment == "web"),
    ("pod:web*", |record| record.entry.pod.starts_with("web")),
    ("pod:*", |record| !record.entry.pod.is_empty()),
    ("container:proxy", |record| record.entry.container == "proxy"),
    ("severity>=warn", |record| record.entry.severity.number() >= 13),
    ("status:200", |record| record.number("status") == Some(200.0)),
    ("status>=500", |record| record.number("status").is_some_and(|status| status >= 500.0)),
    ("status:*", |record| record.number("status").is_some()),
    ("user:u3", |record| record.value("user").is_some_and(|user| user.to_string() == "u3")),
    ("user:in(u1, u2)", |record| matches!(record.text("user").as_deref(), Some("u1" | "u2"))),
    ("status IN (404, 503)", |record| matches!(record.number("status"), Some(404.0 | 503.0))),
    ("pod NOT IN (web-1, pay-1)", |record| !["web-1", "pay-1"].contains(&record.entry.pod.as_str())),
    ("size<300000", |record| record.number("size").is_some_and(|size| size < 300_000.0)),
];

/// A boolean expression.
#[derive(Clone, Debug)]
pub(super) enum Formula<T> {
    Leaf(T),
    Not(Box<Self>),
    And(Vec<Self>),
    Or(Vec<Self>),
}

impl<T: Clone> Formula<T> {
    /// Combines parts. A short list of parts makes subexpressions repeat.
    pub(super) fn random(random: &mut Rng, parts: &[Self], depth: usize) -> Self {
        if depth == 0 {
            return random.pick(parts);
        }
        let kind = random.index(5);
        let mut part = || Self::random(random, parts, depth - 1);
        match kind {
            0 => Self::Not(Box::new(part())),
            1 | 2 => Self::And(vec![part(), part()]),
            _ => Self::Or(vec![part(), part()]),
        }
    }

    pub(super) fn text(&self, leaf_text: &impl Fn(&T) -> String) -> String {
        let joined = |parts: &[Self], operator| {
            format!("({})", parts.iter().map(|part| part.text(leaf_text)).collect::<Vec<_>>().join(operator))
        };
        match self {
            Self::Leaf(leaf) => leaf_text(leaf),
            Self::Not(part) => format!("(NOT {})", part.text(leaf_text)),
            Self::And(parts) => joined(parts, " AND "),
            Self::Or(parts) => joined(parts, " OR "),
        }
    }

    pub(super) fn holds(&self, leaf_holds: &impl Fn(&T) -> bool) -> bool {
        match self {
            Self::Leaf(leaf) => leaf_holds(leaf),
            Self::Not(part) => !part.holds(leaf_holds),
            Self::And(parts) => parts.iter().all(|part| part.holds(leaf_holds)),
            Self::Or(parts) => parts.iter().any(|part| part.holds(leaf_holds)),
        }
    }
}

/// Generates a request without stages, and returns it with its matches, oldest first.
pub(super) fn random_filter<'a>(random: &mut Rng, records: &'a [Record]) -> (QueryRequest, Vec<&'a Record>) {
    let mut parts: Vec<_> = random.several(TERMS, 4).into_iter().map(Formula::Leaf).collect();
    let shared = Formula::random(random, &parts, 1);
    parts.extend([shared.clone(), shared]);
    let depth = random.index(3);
    let formula = (!random.once_in(4)).then(|| Formula::random(random, &parts, depth));

    let namespaces = if random.once_in(2) { NAMESPACES.to_vec() } else { random.several(&NAMESPACES, 3) };
    let (one_ns, other_ns) = (random.time_ns(), random.time_ns());
    let start_ns = random.once_in(3).then_some(one_ns.min(other_ns));
    let end_ns = random.once_in(3).then_some(one_ns.max(other_ns) + SECOND_NS);

    let is_in_scope = |record: &&Record| {
        namespaces.contains(&record.entry.namespace.as_str())
            && (start_ns.unwrap_or(i64::MIN)..end_ns.unwrap_or(i64::MAX)).contains(&record.time_ns())
    };
    let mut matches: Vec<_> = records.iter().filter(is_in_scope).collect();
    matches.retain(|record| formula.as_ref().is_none_or(|formula| formula.holds(&|(_, test)| test(record))));
    matches.sort_by_key(|record| record.position());
    let mut query =
        formula.map_or_else(|| "*".to_owned(), |formula| formula.text(&|(text, _)| (*text).to_owned()));
    if random.once_in(6) {
        // `ms` has hundreds of values. `rare:*` leaves only some values of the other fields.
        let field = random.pick(&["user", "status", "pod", "ms", "ms"]);
        let (term, test) = random.pick(TERMS);
        let is_negated = random.once_in(3);
        let inner = records
            .iter()
            .filter(is_in_scope)
            .filter(|record| test(record) && (field == "ms" || record.value("rare").is_some()));
        let values: BTreeSet<_> = inner.filter_map(|record| record.text(field)).collect();
        matches.retain(|record| record.text(field).is_some_and(|text| values.contains(&text)) != is_negated);
        let sign = if is_negated { "-" } else { "" };
        let rare = if field == "ms" { "" } else { " rare:*" };
        query += &format!(" {sign}{field}:in({term}{rare} | fields {field})");
    }
    (
        QueryRequest {
            namespaces: namespaces.into_iter().map(str::to_owned).collect(),
            query,
            start_ns,
            end_ns,
            ..QueryRequest::default()
        },
        matches,
    )
}
