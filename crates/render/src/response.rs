//! Counts, patterns and changes as JSON.

use crate::suspects::{evidence_json, explanation, has_clear_cause, suspect_json, suspects_summary};
use crate::{change_message, row_json, severity_of, time_text};
use serde_json::{Map, Value, json};
use siltstone_proto::v1::{
    Change, ChangeKind, ChangesResponse, CostEstimate, CountByResponse, CountResponse, ExplainResponse,
    Pattern, Revision, Rollout, StageProfile,
};

/// Renders a count response.
#[must_use]
pub fn count_json(response: &CountResponse) -> Value {
    let by_namespace: Map<_, _> =
        response.by_namespace.iter().map(|part| (part.namespace.clone(), json!(part.count))).collect();
    let info = response.info.clone().unwrap_or_default();
    let mut object = json!({"count": response.count, "by_namespace": by_namespace, "view": info.view,
        "elapsed_ms": info.elapsed_ms});
    if !info.unknown_namespaces.is_empty() {
        object["unknown_namespaces"] = json!(info.unknown_namespaces);
    }
    object
}

/// Renders counts grouped by field value.
#[must_use]
pub fn values_json(response: &CountByResponse) -> Value {
    let values: Value =
        response.values.iter().map(|value| json!({"value": value.value, "count": value.count})).collect();
    json!({"count": response.count, "missing": response.missing, "values_total": response.values_total,
        "values": values})
}

/// Renders a pattern.
#[must_use]
pub fn pattern_json(pattern: &Pattern) -> Value {
    let mut object = json!({
        "id": pattern.id,
        "pattern": pattern.text,
        "count": pattern.count,
        "share": pattern.share,
        "similarity": pattern.similarity,
        "first_seen": time_text(pattern.first_seen_ns, 9),
        "last_seen": time_text(pattern.last_seen_ns, 9),
        "example": pattern.example.as_ref().map(row_json),
    });
    if let Some(bytes) = pattern.bytes {
        object["bytes"] = bytes.into();
    }
    if pattern.variants > 0 {
        (object["variants"], object["query"]) = (json!(pattern.variants), json!(pattern.query));
    }
    object
}

/// Renders the parsed query and its execution plan.
#[must_use]
pub fn explain_json(response: &ExplainResponse) -> Value {
    let estimate = response.cost.map(|CostEstimate { cost_micros, cpu_ns, get_requests, entries }| {
        json!({"cost_micros": cost_micros, "cpu_ns": cpu_ns, "get_requests": get_requests,
            "entries": entries})
    });
    let mut object = json!({"canonical": response.canonical, "plan": response.plan, "estimate": estimate});
    if !response.stages.is_empty() {
        object["stages"] = response.stages.iter().map(stage_json).collect();
    }
    object
}

fn stage_json(stage: &StageProfile) -> Value {
    let StageProfile { name, rounds, elapsed_ms, rows, read_bytes, cache_hits, cache_misses } = stage;
    json!({
        "name": name,
        "rounds": rounds,
        "elapsed_ms": elapsed_ms,
        "rows": rows,
        "read_bytes": read_bytes,
        "cache_hits": cache_hits,
        "cache_misses": cache_misses,
    })
}

/// Renders a changes response.
#[must_use]
pub fn changes_json(response: &ChangesResponse) -> Value {
    json!({
        "since": time_text(response.start_ns, 9),
        "new_since": time_text(response.new_since_ns, 9),
        "until": time_text(response.end_ns, 9),
        "summary": suspects_summary(response),
        "has_clear_cause": has_clear_cause(response),
        "explanation": explanation(response),
        "chain": response.chain.iter().map(evidence_json).collect::<Value>(),
        "suspects": response.suspects.iter().map(suspect_json).collect::<Value>(),
        "count": response.count,
        "changes_total": response.changes_total,
        "changes": response.changes.iter().map(change_json).collect::<Value>(),
        "shifts": response.shifts.iter().map(evidence_json).collect::<Value>(),
        "rollouts": response.rollouts.iter().map(rollout_json).collect::<Value>(),
    })
}

/// Returns the name of a change kind.
#[must_use]
pub const fn kind_name(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Unspecified => "steady",
        ChangeKind::New => "new",
        ChangeKind::Gone => "gone",
        ChangeKind::More => "more",
        ChangeKind::Fewer => "fewer",
    }
}

fn change_json(change: &Change) -> Value {
    let (example, rounded) = (change.example.as_ref(), |number: f64| (number * 100.0).round() / 100.0);
    json!({
        "change": kind_name(change.kind()),
        "score": rounded(change.score),
        "namespace": example.map(|row| &row.namespace),
        "deployment": example.map(|row| &row.deployment),
        "severity": example.map(|row| severity_of(row).name()),
        "pattern": change.text,
        "message": change_message(change),
        "variants": change.variants,
        "count": change.count,
        "baseline_count": change.baseline_count,
        "factor": change.factor.map(rounded),
        "at": time_text(change.at_ns, 9),
        "series": change.series,
        "query": change.query,
        "example": example.map(row_json),
    })
}

fn rollout_json(rollout: &Rollout) -> Value {
    let Rollout { namespace, deployment, at_ns, from, to, pods } = rollout;
    let [from, to] = [from, to].map(|side| {
        side.as_ref().map(|revision| json!({"template": revision.template, "version": revision.version}))
    });
    let (at, message) = (time_text(*at_ns, 9), rollout_text(rollout));
    json!({"namespace": namespace, "deployment": deployment, "at": at, "from": from, "to": to, "pods": pods,
        "message": message})
}

/// Describes a rollout by its versions if they differ, otherwise by its pod templates.
#[must_use]
pub fn rollout_text(rollout: &Rollout) -> String {
    let [from, to]: [Revision; 2] = [&rollout.from, &rollout.to].map(|side| side.clone().unwrap_or_default());
    if from.version == to.version || from.version.is_empty() || to.version.is_empty() {
        return format!("pod template {} → {}", from.template, to.template);
    }
    format!("version {} → {}", from.version, to.version)
}
