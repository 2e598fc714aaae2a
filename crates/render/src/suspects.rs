//! Suspects and their evidence as JSON.

use crate::time_text;
use serde_json::{Value, json};
use siltstone_proto::v1::{ChangesResponse, DistinguishingValue, Evidence, EvidenceKind, Suspect};

/// The first suspect is the most likely cause only if its score is this many times the second's.
const MARGIN: f64 = 1.25;

/// Returns the name of an evidence kind.
#[must_use]
pub const fn evidence_name(kind: EvidenceKind) -> &'static str {
    match kind {
        EvidenceKind::Unspecified => "other",
        EvidenceKind::NewErrors => "new_errors",
        EvidenceKind::Slowdown => "slowdown",
        EvidenceKind::MissingStep => "missing_step",
        EvidenceKind::NumberShift => "number_shift",
        EvidenceKind::Rollout => "rollout",
        EvidenceKind::EarliestOnset => "earliest_onset",
        EvidenceKind::DeepestCall => "deepest_call",
        EvidenceKind::Lifecycle => "lifecycle",
        EvidenceKind::Dependency => "dependency",
    }
}

/// States the conclusion in one line.
#[must_use]
pub fn suspects_summary(response: &ChangesResponse) -> String {
    let name = |suspect: &Suspect| match suspect.is_external {
        true => format!("{} (no logs)", suspect.deployment),
        false => format!("{}/{}", suspect.namespace, suspect.deployment).trim_end_matches('/').to_owned(),
    };
    match response.suspects.as_slice() {
        [first, second, ..] if !has_clear_cause(response) => {
            format!("{} is the first suspect, closely followed by {}", name(first), name(second))
        }
        [first, ..] => format!("{} is the most likely cause", name(first)),
        [] if !response.supports_suspects => "this server does not rank suspects: upgrade it".to_owned(),
        [] => "nothing stands out: no significant new errors, slowdowns or missing steps".to_owned(),
    }
}

pub(crate) fn has_clear_cause(response: &ChangesResponse) -> bool {
    match response.suspects.as_slice() {
        [first, second, ..] => first.score >= MARGIN * second.score,
        others => !others.is_empty(),
    }
}

/// Returns the conclusion and the chain from symptom to cause, as lines of plain text.
#[must_use]
pub fn explanation(response: &ChangesResponse) -> String {
    let mut text = suspects_summary(response);
    text.extend(response.suspects.first().map(|first| format!(", since {}", time_text(first.at_ns, 0))));
    for (index, Evidence { namespace, deployment, message, example, .. }) in response.chain.iter().enumerate()
    {
        let name = if deployment.is_empty() { namespace } else { deployment };
        text += &format!("\n{} {name}: {message}", if index == 0 { ' ' } else { '→' });
        text.extend((!example.is_empty()).then(|| format!("\n    {example}")));
    }
    text
}

fn rounded(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

pub(crate) fn suspect_json(suspect: &Suspect) -> Value {
    let fields = suspect.fields.iter().map(|DistinguishingValue { field, value, share, other_share, query }| {
        json!({"field": field, "value": value, "share": rounded(*share), "other_share": rounded(*other_share),
            "query": query})
    });
    json!({
        "namespace": suspect.namespace,
        "deployment": suspect.deployment,
        "is_symptom": suspect.is_symptom,
        "is_external": suspect.is_external,
        "score": rounded(suspect.score),
        "at": time_text(suspect.at_ns, 9),
        "query": suspect.evidence.first().map(|evidence| &evidence.query),
        "evidence": suspect.evidence.iter().map(evidence_json).collect::<Value>(),
        "fields": fields.collect::<Value>(),
    })
}

pub(crate) fn evidence_json(evidence: &Evidence) -> Value {
    json!({
        "kind": evidence_name(evidence.kind()),
        "namespace": evidence.namespace,
        "deployment": evidence.deployment,
        "message": evidence.message,
        "query": evidence.query,
        "at": time_text(evidence.at_ns, 9),
        "count": evidence.count,
        "caller": Some(&evidence.caller).filter(|caller| !caller.is_empty()),
        "before": evidence.before.map(rounded),
        "after": evidence.after.map(rounded),
        "unit": evidence.unit,
        "example": evidence.example,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_lead_is_most_likely() {
        let summary = |scores: [f64; 2]| {
            let suspects = scores.map(|score| Suspect { score, ..Suspect::default() }).into();
            suspects_summary(&ChangesResponse { suspects, ..ChangesResponse::default() })
        };
        assert!(
            summary([20.0, 10.0]).contains("most likely") && !summary([11.0, 10.0]).contains("most likely")
        );
    }

    #[test]
    fn an_old_server_is_not_reported_as_finding_nothing() {
        let summary = |supports_suspects| {
            suspects_summary(&ChangesResponse { supports_suspects, ..ChangesResponse::default() })
        };
        assert!(summary(true).starts_with("nothing stands out") && summary(false).contains("upgrade"));
    }
}
