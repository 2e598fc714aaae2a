//! Random stages on entries, and their brute-force evaluation.

use super::data::{Choices, Record};
use super::filter::{Formula, TERMS, Test, random_filter};
use super::oracle::{Kind, quantity_of};
use siltstone_core::Value;
use siltstone_search::native::QueryRequest;
use siltstone_testkit::Rng;
use std::collections::BTreeSet;

type Compute = fn(&Record) -> Option<Value>;

fn text(text: &str) -> Option<Value> {
    Some(Value::Str(text.to_owned()))
}

fn between(record: &Record, before: &str, after: &str) -> Option<Value> {
    text(record.body().split_once(before)?.1.split_once(after)?.0)
}

/// Stages that set the field `NAME`.
const COMPUTATIONS: &[(&str, Compute)] = &[
    (r#"extract "on try <NAME>""#, |record| text(record.body().split_once("on try ")?.1)),
    (r#"extract " status=<NAME> ""#, |record| between(record, " status=", " ")),
    (r#"extract "us\":<NAME>0""#, |record| between(record, "us\":", "0")),
    (r#"extract "order <NAME>d""#, |record| between(record, "order ", "d")),
    (r#"extract "<_>-<NAME>" from pod"#, |record| text(record.entry.pod.split_once('-')?.1)),
    (r#"regexp "user=(?<NAME>\w+)""#, |record| between(record, "user=", " ")),
    (r#"regexp "^u(?<NAME>\d)" from user"#, |record| text(record.text("user")?.strip_prefix('u')?.get(..1)?)),
    ("eval NAME = size % 7 * 2 + 1", |record| Some(Value::Int(record.number("size")? as i64 % 7 * 2 + 1))),
    ("eval NAME = (status + 0.5) / 4", |record| Some(Value::Float((record.number("status")? + 0.5) / 4.0))),
    (r#"eval NAME = if(took > 50, "high", "low")"#, |record| {
        text(if record.number("took") > Some(50.0) { "high" } else { "low" })
    }),
    ("eval NAME = coalesce(user, pod)", |record| record.value("user").or_else(|| record.value("pod"))),
    (r#"eval part = upper(pod), NAME = concat(part, "/", container)"#, |record| {
        text(&format!("{}/{}", record.entry.pod.to_uppercase(), record.entry.container))
    }),
    ("rename status as NAME", |record| record.value("status")),
];

/// Conditions that no index can decide.
const CONDITIONS: &[(&str, Test)] = &[
    ("x > 5", |record| record.number("x") > Some(5.0)),
    ("x != 1", |record| record.number("x") != Some(1.0)),
    ("x:*", |record| record.value("x").is_some()),
    ("x in (u1, low, 200)", |record| matches!(record.text("x").as_deref(), Some("u1" | "low" | "200"))),
    ("len(body) > 80", |record| record.body().len() > 80),
    ("ms * 1000 > size", |record| {
        record.number("ms").zip(record.number("size")).is_some_and(|(ms, size)| ms * 1_000.0 > size)
    }),
    ("wait * 2 > 3s", |record| {
        let wait = record.value("wait").as_ref().and_then(quantity_of);
        wait.is_some_and(|(kind, seconds)| kind == Kind::Duration && seconds > 1.5)
    }),
];

fn add_computation(random: &mut Rng, name: &'static str, entries: &mut [Record]) -> String {
    let (stage, compute) = random.pick(COMPUTATIONS);
    for record in entries {
        let value = compute(record);
        record.computed.insert(name, value);
    }
    stage.replace("NAME", name)
}

fn add_where(random: &mut Rng, entries: &mut Vec<Record>) -> String {
    let parts = [random.pick(CONDITIONS), random.pick(CONDITIONS), random.pick(TERMS)].map(Formula::Leaf);
    let depth = random.index(3);
    let formula = Formula::random(random, &parts, depth);
    entries.retain(|record| formula.holds(&|(_, test)| test(record)));
    format!("where {}", formula.text(&|(text, _)| (*text).to_owned()))
}

fn add_dedup(random: &mut Rng, entries: &mut Vec<Record>) -> String {
    let keys = random.several(&["x", "user", "pod", "status", "namespace", "severity", "nowhere"], 2);
    let mut seen = BTreeSet::new();
    entries.reverse();
    entries.retain(|record| seen.insert(keys.iter().map(|key| record.text(key)).collect::<Vec<_>>()));
    entries.reverse();
    format!("dedup {}", keys.join(", "))
}

/// Generates a request, and returns it with its entries, oldest first. Half of the requests have stages,
/// which compute the field `x` and can replace `user`.
pub(super) fn random_entries(random: &mut Rng, records: &[Record]) -> (QueryRequest, Vec<Record>) {
    let (request, matches) = random_filter(random, records);
    let mut entries: Vec<_> = matches.into_iter().cloned().collect();
    let mut parts = vec![request.query.clone()];
    if random.once_in(2) {
        parts.push(add_computation(random, "x", &mut entries));
        parts.extend(random.once_in(3).then(|| add_where(random, &mut entries)));
        parts.extend(random.once_in(3).then(|| add_dedup(random, &mut entries)));
        parts.extend(random.once_in(3).then(|| add_computation(random, "user", &mut entries)));
        parts.extend(random.once_in(4).then(|| add_where(random, &mut entries)));
    }
    (QueryRequest { query: parts.join(" | "), ..request }, entries)
}
