//! Conversions between protobuf messages and domain types.

use siltstone_core::pattern::{PatternPiece, pieces};
use siltstone_core::{Entry, EntryVector, Severity, Value};
use siltstone_proto::v1;
use siltstone_runtime::costs::CostEstimate;
use siltstone_runtime::usage::StageProfile;
use siltstone_search::changes::{BASELINE_PARTS, ChangeKind, Revision};
use siltstone_search::native::{Comparison, Explanation, Page, QueryResponse, ResponseInfo, TailFrame};
use siltstone_search::query::{
    FoundChange, FoundPattern, FoundRollout, FoundRow, Ranks, ValueCount, ValueCounts,
};
use siltstone_search::view::SearchStats;

pub(super) fn entry_of(entry: v1::LogEntry) -> Entry {
    Entry {
        namespace: entry.namespace.into(),
        deployment: entry.deployment.into(),
        pod: entry.pod.into(),
        container: entry.container.into(),
        timestamp_ns: entry.timestamp_ns,
        severity: u8::try_from(entry.severity_number).map_or(Severity::UNSPECIFIED, Severity::from_number),
        body: entry.body.into(),
        attributes: entry.attributes.into_iter().filter_map(attribute_of).collect(),
        vectors: entry
            .vectors
            .into_iter()
            .map(|vector| EntryVector { field: vector.field, values: vector.values })
            .collect(),
    }
}

/// An attribute without a value is dropped.
fn attribute_of(attribute: v1::Attribute) -> Option<(String, Value)> {
    use v1::value::Kind;
    let value = match attribute.value?.kind? {
        Kind::StringValue(text) => Value::Str(text),
        Kind::IntValue(number) => Value::Int(number),
        Kind::DoubleValue(number) => Value::Float(number),
        Kind::BoolValue(truth) => Value::Bool(truth),
    };
    Some((attribute.name, value))
}

fn wire_value(value: Value) -> v1::Value {
    use v1::value::Kind;
    let kind = match value {
        Value::Str(text) => Kind::StringValue(text),
        Value::Int(number) => Kind::IntValue(number),
        Value::Float(number) => Kind::DoubleValue(number),
        Value::Bool(truth) => Kind::BoolValue(truth),
    };
    v1::Value { kind: Some(kind) }
}

pub(super) fn wire_row(found: FoundRow) -> v1::Row {
    let FoundRow { address, entry, flags, score, ranks, distance, highlights } = found;
    v1::Row {
        address: address.as_u64(),
        namespace: entry.namespace.into_owned(),
        deployment: entry.deployment.into_owned(),
        pod: entry.pod.into_owned(),
        container: entry.container.into_owned(),
        timestamp_ns: entry.timestamp_ns.unwrap_or_default(),
        timestamp_observed: flags.is_timestamp_observed(),
        timestamp_future: flags.is_timestamp_future(),
        severity_number: u32::from(entry.severity.number()),
        body: entry.body.into_owned(),
        attributes: entry
            .attributes
            .into_iter()
            .map(|(name, value)| v1::Attribute { name, value: Some(wire_value(value)) })
            .collect(),
        score: f64::from(score),
        ranks: ranks.map(wire_ranks),
        distance,
        highlights: highlights
            .into_iter()
            .map(|range| v1::ByteRange { start: range.start as u32, end: range.end as u32 })
            .collect(),
        vectors: entry
            .vectors
            .into_iter()
            .map(|vector| v1::Vector { field: vector.field, values: vector.values })
            .collect(),
    }
}

pub(super) fn wire_page(response: QueryResponse<Page>) -> v1::SearchResponse {
    v1::SearchResponse {
        rows: response.found.rows.into_iter().map(wire_row).collect(),
        info: Some(wire_info(response.info)),
        next_page: response.found.next.map_or_else(String::new, |next| next.to_string()),
        ..v1::SearchResponse::default()
    }
}

/// An upper bound on the encoded size of a row.
pub(super) fn row_bytes(found: &FoundRow) -> usize {
    // The maximum size of the numbers, field tags and lengths.
    const FIXED: usize = 256;
    const EACH: usize = 32;
    let Entry { namespace, deployment, pod, container, body, attributes, vectors, .. } = &found.entry;
    let tags = namespace.len() + deployment.len() + pod.len() + container.len();
    let value = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
    let attributes: usize = attributes.iter().map(|(name, of)| EACH + name.len() + value(of)).sum();
    let vectors: usize =
        vectors.iter().map(|vector| EACH + vector.field.len() + size_of_val(vector.values.as_slice())).sum();
    FIXED + tags + body.len() + attributes + vectors + EACH * found.highlights.len()
}

fn wire_ranks(ranks: Ranks) -> v1::Ranks {
    v1::Ranks {
        pattern: ranks.pattern.to_string(),
        pattern_count: ranks.pattern_count,
        similarity: ranks.similarity.map(f64::from),
        words: f64::from(ranks.words),
    }
}

/// Converts a pattern of a result with `total` rows.
pub(super) fn wire_pattern(found: FoundPattern, total: u64) -> v1::Pattern {
    let FoundPattern { pattern, example, similarity, group, body_bytes } = found;
    let example = wire_row(example);
    v1::Pattern {
        id: pattern.hash.to_string(),
        text: group.as_ref().map_or_else(
            || pattern_text(&pattern.bytes),
            |group| siltstone_render::group_message(&example, &group.varying),
        ),
        count: pattern.count,
        share: if total == 0 { 0.0 } else { pattern.count as f64 / total as f64 },
        first_seen_ns: pattern.first_ns,
        last_seen_ns: pattern.last_ns,
        example: Some(example),
        similarity: similarity.map(f64::from),
        variants: group.as_ref().map_or(0, |group| group.variants),
        query: group.map(|group| group.query).unwrap_or_default(),
        bytes: body_bytes,
    }
}

pub(super) fn wire_values(result: QueryResponse<ValueCounts>) -> v1::CountByResponse {
    let ValueCounts { values, values_total, rows_total, missing, start_ns, step_ns } = result.found;
    let values = values
        .into_iter()
        .map(|ValueCount { value, count, series }| v1::ValueCount { value: value.to_string(), count, series })
        .collect();
    v1::CountByResponse {
        values,
        values_total,
        count: rows_total,
        missing,
        start_ns,
        step_ns,
        info: Some(wire_info(result.info)),
    }
}

pub(super) fn wire_changes(result: QueryResponse<Comparison>) -> v1::ChangesResponse {
    let Comparison { periods, changes, rollouts, diagnosis, is_complete } = result.found;
    v1::ChangesResponse {
        changes: changes.changes.into_iter().map(wire_change).collect(),
        changes_total: changes.changes_total,
        rollouts: rollouts.rollouts.into_iter().map(wire_rollout).collect(),
        start_ns: periods.baseline_ns,
        new_since_ns: periods.start_ns,
        end_ns: periods.end_ns,
        count: changes.rows_total,
        info: Some(wire_info(result.info)),
        suspects: diagnosis.suspects.into_iter().map(crate::suspects::wire_suspect).collect(),
        shifts: diagnosis.shifts.into_iter().map(crate::suspects::wire_evidence).collect(),
        supports_suspects: true,
        suspects_incomplete: !is_complete,
        chain: diagnosis.chain.into_iter().map(crate::suspects::wire_evidence).collect(),
    }
}

fn wire_change(found: FoundChange) -> v1::Change {
    let FoundChange { verdict, template, variants, series, at_ns, query, example } = found;
    let kind = match verdict.kind {
        ChangeKind::Steady => v1::ChangeKind::Unspecified,
        ChangeKind::New => v1::ChangeKind::New,
        ChangeKind::Gone => v1::ChangeKind::Gone,
        ChangeKind::More => v1::ChangeKind::More,
        ChangeKind::Fewer => v1::ChangeKind::Fewer,
    };
    let (baseline, window) = series.split_at(BASELINE_PARTS);
    v1::Change {
        kind: kind.into(),
        score: verdict.score,
        text: pattern_text(&template.0),
        variants: variants as u64,
        count: window.iter().sum(),
        baseline_count: baseline.iter().sum(),
        factor: verdict.factor,
        at_ns,
        series: window.to_vec(),
        query,
        example: Some(wire_row(example)),
    }
}

fn wire_rollout(found: FoundRollout) -> v1::Rollout {
    let FoundRollout { namespace, deployment, at_ns, rollout } = found;
    let [from, to] = [rollout.from, rollout.to]
        .map(|Revision { template, version }| Some(v1::Revision { template, version }));
    v1::Rollout { namespace, deployment, at_ns, from, to, pods: rollout.pods.len() as u32 }
}

pub(super) fn wire_frame(frame: TailFrame) -> v1::TailResponse {
    v1::TailResponse { rows: frame.rows.into_iter().map(wire_row).collect(), dropped: frame.dropped }
}

pub(super) fn wire_info(info: ResponseInfo) -> v1::AnswerInfo {
    let SearchStats { entries, live_entries, segments, indexers, retries } = info.searched;
    v1::AnswerInfo {
        view: info.view.to_string(),
        elapsed_ms: info.elapsed.as_secs_f64() * 1e3,
        hints: info.hints,
        unknown_namespaces: info.unknown_namespaces,
        patterns_waiting: info.patterns_waiting,
        model: info.model.map_or_else(String::new, |model| model.to_string()),
        degraded: info.degraded,
        view_age_ms: u64::try_from(info.view_age.as_millis()).unwrap_or(u64::MAX),
        searched: Some(v1::Searched { entries, live_entries, segments, indexers, retries }),
        ran_on: info.ran_on.unwrap_or_default().to_owned(),
        truncated: info.is_truncated,
        unindexed_entries: info.unindexed_entries,
    }
}

pub(super) fn wire_explanation(response: QueryResponse<Explanation>) -> v1::ExplainResponse {
    let Explanation { canonical, plan, estimate, stages } = response.found;
    let CostEstimate { cost, cpu_ns, get_requests, entries } = estimate;
    let cost = v1::CostEstimate { cost_micros: cost.0, cpu_ns, get_requests, entries };
    v1::ExplainResponse {
        canonical,
        plan,
        info: Some(wire_info(response.info)),
        cost: Some(cost),
        stages: stages.iter().map(wire_stage).collect(),
    }
}

fn wire_stage(stage: &StageProfile) -> v1::StageProfile {
    let StageProfile { name, rounds, elapsed, rows, read_bytes, cache_hits, cache_misses } = *stage;
    v1::StageProfile {
        name: name.to_owned(),
        rounds,
        elapsed_ms: elapsed.as_secs_f64() * 1e3,
        rows,
        read_bytes,
        cache_hits,
        cache_misses,
    }
}

/// Formats a pattern for display, with `<*>` for each variable.
fn pattern_text(pattern: &[u8]) -> String {
    let mut text = Vec::with_capacity(pattern.len() + 16);
    for piece in pieces(pattern) {
        match piece {
            PatternPiece::Slot => text.extend_from_slice(b"<*>"),
            PatternPiece::Literal(literal) => text.extend_from_slice(literal),
        }
    }
    String::from_utf8_lossy(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use prost::Message;
    use siltstone_core::pattern::PatternHash;
    use siltstone_core::{EntryFlags, RowAddress};

    fn value() -> impl Strategy<Value = Value> {
        prop_oneof![
            ".{0,300}".prop_map(Value::Str),
            any::<i64>().prop_map(Value::Int),
            any::<f64>().prop_map(Value::Float)
        ]
    }

    proptest! {
        #[test]
        fn row_size_estimate_is_an_upper_bound(
            tags in [".{0,200}", ".{0,200}", ".{0,9}", ".{0,200}"],
            body in prop::collection::vec(any::<u8>(), 0..20_000),
            attributes in prop::collection::vec((".{0,200}", value()), 0..20),
            vectors in prop::collection::vec((".{0,200}", prop::collection::vec(any::<f32>(), 0..200)), 0..3),
            timestamp_ns: i64,
        ) {
            let [namespace, deployment, pod, container] = tags;
            let vectors = vectors.into_iter().map(|(field, values)| EntryVector { field, values }).collect();
            let severity = Severity::from_number(24);
            let entry = Entry {
                namespace: namespace.into(),
                deployment: deployment.into(),
                pod: pod.into(),
                container: container.into(),
                timestamp_ns: Some(timestamp_ns),
                severity,
                body: body.into(),
                attributes: attributes.into(),
                vectors,
            };
            let ranks = Ranks {
                pattern: PatternHash(u128::MAX),
                pattern_count: u64::MAX,
                similarity: Some(0.1),
                words: 0.1,
            };
            let (flags, address) = (EntryFlags::default(), RowAddress::from_u64(u64::MAX));
            let found = FoundRow {
                address,
                entry,
                flags,
                score: 0.1,
                ranks: Some(ranks),
                distance: Some(0.1),
                highlights: vec![1 << 19..1 << 20; 64],
            };
            let bytes = row_bytes(&found);
            let message = v1::SearchResponse { rows: vec![wire_row(found)], ..v1::SearchResponse::default() };
            prop_assert!(message.encoded_len() <= bytes, "{} and {bytes}", message.encoded_len());
        }
    }
}
