//! Converts suspects and their evidence to gRPC messages.

use siltstone_proto::v1;
use siltstone_search::changes::{DistinguishingValue, Evidence, EvidenceKind, NameSource, Suspect, Workload};

pub(crate) fn wire_suspect(suspect: Suspect) -> v1::Suspect {
    let Suspect {
        workload: Workload { namespace, deployment, source },
        score,
        at_ns,
        evidence,
        fields,
        is_symptom,
    } = suspect;
    let wire_value = |DistinguishingValue { field, value, share, other_share, query }| {
        v1::DistinguishingValue { field, value, share, other_share, query }
    };
    let (evidence, fields) =
        (evidence.into_iter().map(wire_evidence).collect(), fields.into_iter().map(wire_value).collect());
    v1::Suspect {
        namespace,
        deployment,
        score,
        at_ns,
        evidence,
        fields,
        is_symptom,
        is_external: source == NameSource::Callers,
    }
}

pub(crate) fn wire_evidence(evidence: Evidence) -> v1::Evidence {
    let Evidence {
        kind,
        workload: Workload { namespace, deployment, .. },
        message,
        query,
        at_ns,
        count,
        caller,
        values,
        example,
    } = evidence;
    let kind = match kind {
        EvidenceKind::NewErrors => v1::EvidenceKind::NewErrors,
        EvidenceKind::Slowdown => v1::EvidenceKind::Slowdown,
        EvidenceKind::MissingStep => v1::EvidenceKind::MissingStep,
        EvidenceKind::NumberShift => v1::EvidenceKind::NumberShift,
        EvidenceKind::Rollout => v1::EvidenceKind::Rollout,
        EvidenceKind::EarliestOnset => v1::EvidenceKind::EarliestOnset,
        EvidenceKind::DeepestCall => v1::EvidenceKind::DeepestCall,
        EvidenceKind::Lifecycle => v1::EvidenceKind::Lifecycle,
        EvidenceKind::Dependency => v1::EvidenceKind::Dependency,
    };
    let (before, after, unit) =
        values.map_or((None, None, ""), |(before, after, unit)| (Some(before), Some(after), unit));
    let caller = caller.unwrap_or_default();
    v1::Evidence {
        kind: kind.into(),
        namespace,
        deployment,
        message,
        query,
        at_ns,
        count,
        caller,
        before,
        after,
        unit: unit.to_owned(),
        example,
    }
}
