//! Random searches, exports, counts and histograms.

use super::data::{Choices, Record};
use super::oracle::compare;
use super::scenario::Scenario;
use super::stages::random_entries;
use futures::StreamExt;
use siltstone_core::Value;
use siltstone_search::native::{
    Cell, CountByParams, ExportRequest, HistogramParams, QueryRequest, RowEncoder, RowsRequest,
};
use siltstone_search::query::{FoundRow, Order};
use siltstone_testkit::Rng;
use siltstone_testkit_system::{SECOND_NS, admin};
use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;
use std::sync::Arc;

const FIELDS: &[&str] = &[
    "timestamp",
    "namespace",
    "pod",
    "severity",
    "body",
    "took",
    "amount",
    "status",
    "user",
    "size",
    "rare",
    "nowhere",
    "wait",
    "x",
];

fn sort_value(record: &Record, field: &str) -> Option<Value> {
    if field == "severity" {
        Some(Value::Int(record.entry.severity.number().into()))
    } else {
        record.value(field)
    }
}

fn cell(record: &Record, field: &str) -> Cell {
    match record.value(field) {
        None => Cell::Null,
        Some(Value::Int(time_ns)) if field == "timestamp" => Cell::Time(time_ns),
        Some(Value::Int(number)) => Cell::Int(number),
        Some(Value::Float(number)) => Cell::Float(number),
        Some(Value::Bool(truth)) => Cell::Bool(truth),
        Some(Value::Str(text)) => Cell::Text(text),
    }
}

fn computed(row: &FoundRow) -> Option<Value> {
    row.entry.attributes.iter().find(|(name, _)| name == "x").map(|(_, value)| value.clone())
}

/// Checks a search with optional `sort`, `limit` and `fields` stages.
pub(super) async fn check_search(scenario: &Scenario, random: &mut Rng) {
    let (mut request, mut matches) = random_entries(random, &scenario.records);
    let keys = if random.once_in(4) { Vec::new() } else { random.several(FIELDS, 3) };
    let keys: Vec<_> = keys.into_iter().map(|field| (field, random.once_in(2))).collect();
    let order = if keys.is_empty() && random.once_in(2) { Order::Oldest } else { Order::Newest };
    // Sorting by ascending timestamp alone is the order `Oldest`, also for ties.
    if order == Order::Newest && keys != [("timestamp", false)] {
        matches.reverse();
    }
    if !keys.is_empty() {
        let mut keyed: Vec<(Vec<_>, _)> = matches
            .into_iter()
            .map(|record| (keys.iter().map(|key| sort_value(&record, key.0)).collect(), record))
            .collect();
        keyed.sort_by(|(left, _), (right, _)| {
            let mut orders = keys
                .iter()
                .enumerate()
                .map(|(index, key)| compare(left[index].as_ref(), right[index].as_ref(), key.1));
            orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        matches = keyed.into_iter().map(|(_, record)| record).collect();
        let keys: Vec<_> = keys
            .iter()
            .map(|(field, is_descending)| format!("{field} {}", if *is_descending { "desc" } else { "asc" }))
            .collect();
        request.query += &format!(" | sort {}", keys.join(", "));
    }
    let (limit, is_stage) = (random.pick(&[1, 7, 50, 1_000]), random.once_in(2));
    if is_stage {
        request.query += &format!(" | limit {limit}");
    }
    let fields = random.once_in(2).then(|| random.several(FIELDS, 4));
    if let Some(fields) = &fields {
        request.query += &format!(" | fields {}", fields.join(", "));
    }
    let is_truncated = !is_stage && matches.len() > limit as usize;
    matches.truncate(limit as usize);

    for target in &scenario.targets {
        let context = format!("{}, {order:?}, limit {limit}", target.describe(&request));
        let request =
            RowsRequest { order, limit: if is_stage { 0 } else { limit }, ..request.clone().into() };
        let info = if let Some(fields) = &fields {
            let response = target.engine.table(&admin(), request).await.expect(&context);
            assert_eq!(response.found.rows.len(), matches.len(), "{context}");
            for (found, record) in response.found.rows.iter().zip(&matches) {
                assert_eq!(
                    *found,
                    fields.iter().map(|field| cell(record, field)).collect::<Vec<_>>(),
                    "{context}: {record:?}"
                );
            }
            response.info
        } else {
            let response = target.engine.search(&admin(), request).await.expect(&context);
            assert_eq!(response.found.len(), matches.len(), "{context}");
            for (found, record) in response.found.iter().zip(&matches) {
                assert!(
                    found.address.as_u64() == record.address
                        && found.entry.body == record.entry.body
                        && computed(found) == record.value("x"),
                    "{context}: {found:?}, expected {record:?}"
                );
            }
            response.info
        };
        assert_eq!(info.is_truncated, is_truncated, "{context}");
    }
}

pub(super) async fn check_export(scenario: &Scenario, random: &mut Rng) {
    let (request, mut matches) = random_entries(random, &scenario.records);
    let (is_oldest_first, limit) = (random.once_in(2), random.pick(&[None, None, Some(1), Some(90)]));
    if !is_oldest_first {
        matches.reverse();
    }
    let is_truncated = limit.is_some_and(|limit| matches.len() as u64 > limit);
    matches.truncate(limit.map_or(usize::MAX, |limit| limit as usize));
    let encode: RowEncoder = Arc::new(|row: &FoundRow, data: &mut Vec<u8>| {
        data.extend(
            format!(
                "{} {:?} {}\n",
                row.address.as_u64(),
                computed(row),
                String::from_utf8_lossy(&row.entry.body)
            )
            .bytes(),
        );
    });
    for target in &scenario.targets {
        let context =
            format!("{}, oldest first: {is_oldest_first}, limit {limit:?}", target.describe(&request));
        let export = ExportRequest { request: request.clone(), is_oldest_first, limit };
        let mut parts = target.engine.export(&admin(), export, |_| encode.clone()).await.expect(&context);
        let (mut data, mut rows, mut info) = (Vec::new(), 0, None);
        while let Some(part) = parts.next().await {
            let part = part.expect(&context);
            data.extend(part.data);
            (rows, info) = (rows + part.rows, part.info);
        }
        let lines: Vec<_> = str::from_utf8(&data).unwrap().lines().collect();
        assert_eq!((lines.len(), rows), (matches.len(), matches.len() as u64), "{context}");
        for (line, record) in lines.into_iter().zip(&matches) {
            assert_eq!(
                line,
                format!("{} {:?} {}", record.address, record.value("x"), record.body()),
                "{context}"
            );
        }
        assert_eq!(info.map(|info| info.is_truncated), Some(is_truncated), "{context}");
    }
}

fn tally<K: Ord>(keys: impl Iterator<Item = K>) -> Vec<(K, u64)> {
    let mut counts = BTreeMap::new();
    keys.for_each(|key| *counts.entry(key).or_default() += 1);
    counts.into_iter().collect()
}

/// Checks a count, a histogram and the top values of a field.
pub(super) async fn check_counts(scenario: &Scenario, random: &mut Rng) {
    let (request, matches): (QueryRequest, _) = random_entries(random, &scenario.records);
    let (step_ns, limit) = (random.pick(&[1, 7, 60]) * SECOND_NS, random.pick(&[1, 5, 1_000]));
    let field = random.pick(&[
        "namespace",
        "pod",
        "severity",
        "status",
        "user",
        "amount",
        "rare",
        "nowhere",
        "took",
        "x",
    ]);
    let by_namespace = tally(matches.iter().map(|record| record.entry.namespace.to_string()));
    let buckets = tally(matches.iter().map(|record| record.time_ns() - record.time_ns() % step_ns));
    let mut values = tally(matches.iter().filter_map(|record| record.text(field)));
    let totals = (
        matches.len() as u64,
        values.len() as u64,
        matches.len() as u64 - values.iter().map(|(_, count)| count).sum::<u64>(),
    );
    values.sort_by_key(|(_, count)| Reverse(*count));
    values.truncate(limit as usize);

    for target in &scenario.targets {
        let (context, scope) = (target.describe(&request), admin());
        let mut found =
            target.engine.count(&scope, request.clone()).await.expect(&context).found.by_namespace;
        found.retain(|(_, count)| *count > 0);
        found.sort();
        assert_eq!(found, by_namespace, "{context}");

        let mut found = target
            .engine
            .histogram(&scope, HistogramParams { request: request.clone(), step_ns })
            .await
            .expect(&context)
            .found;
        found.buckets.retain(|(_, count)| *count > 0);
        assert_eq!((&found.buckets, found.total), (&buckets, totals.0), "{context}, step {step_ns}");

        let params =
            CountByParams { request: request.clone(), field: field.to_owned(), limit, step_ns: None };
        let found = target.engine.count_by(&scope, params).await.expect(&context).found;
        assert_eq!((found.rows_total, found.values_total, found.missing), totals, "{context}, by {field}");
        assert_eq!(
            found.values.iter().map(|value| (value.value.to_string(), value.count)).collect::<Vec<_>>(),
            values,
            "{context}, by {field}"
        );
    }
}
