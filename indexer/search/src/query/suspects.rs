//! Gathers the evidence from which `crate::changes` ranks suspects: row counts, a sample of entries, and the
//! first entry of each new error.

use super::groups::count_groups;
use super::search::first_in;
use super::{FoundRollout, QueryError, RowFilter, attribute_names, field_names};
use crate::changes::{
    BASELINE_PARTS, ComparisonPeriods, Diagnosis, Evidence, EvidenceKind, FieldRole, NumberUnit, PARTS,
    RisenErrors, Sample, SampleScope, Series, SteppedSample, Workload, diagnose, having,
};
use crate::executor::{execute, namespace_places};
use crate::plan::Plan;
use crate::plan::sample::SampleLines;
use crate::view::{NamespaceView, StateReservation};
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::TimeOrder;
use std::sync::Arc;

/// Each of these fields is a column that is decoded in every sampled chunk.
const TRACE_FIELDS_MAX: usize = 4;
const ATTRIBUTES_MAX: usize = 48;

/// The approximate memory for a sampled line, with its texts and its analysis.
const LINE_BYTES: u64 = 400;

/// Counts the matching rows by time bucket.
pub(crate) fn rows_by_time(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
) -> Result<Series, QueryError> {
    let counted =
        count_groups(views, expr, Vec::new(), (0..=PARTS).map(|part| periods.cut_ns(part)).collect(), 1)?;
    let mut counted = counted.ok_or_else(|| QueryError::NoMemory { what: "counts by time".to_owned() })?;
    Ok(counted.next().and_then(|(_, counts)| counts.try_into().ok()).unwrap_or([0; PARTS]))
}

/// Samples both periods. `rows` counts all entries. The flag is `false` if the sample is empty for lack of
/// memory.
fn sample(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
    rows: &Series,
    memory: &StateReservation,
) -> Result<(SteppedSample, bool), QueryError> {
    let matches = if *expr == Expr::All { *rows } else { rows_by_time(views, expr, periods)? };
    let scopes = [0..BASELINE_PARTS, BASELINE_PARTS..PARTS]
        .map(|parts| SampleScope::new(periods, parts, rows, &matches));
    let has_memory = memory.try_reserve(scopes.iter().map(|scope| scope.lines * LINE_BYTES).sum());
    let range = TimeRange { start_ns: periods.baseline_ns, end_ns: periods.end_ns };
    let names = field_names(views, range)?;
    let with_role = |role| names.iter().filter(move |name| FieldRole::of(name) == role).cloned();
    let trace_fields: Vec<_> =
        with_role(FieldRole::TraceId).chain(with_role(FieldRole::RequestId)).take(TRACE_FIELDS_MAX).collect();
    let mut attributes: Vec<_> =
        attribute_names(views, range)?.unwrap_or_else(|| names.clone()).into_iter().collect();
    attributes.retain(|name| {
        !matches!(FieldRole::of(name), FieldRole::TraceId | FieldRole::RequestId | FieldRole::Ignored)
    });
    attributes
        .sort_by_cached_key(|name| matches!(FieldRole::of(name), FieldRole::Number(NumberUnit::None, _)));
    attributes.truncate(ATTRIBUTES_MAX);
    let (mut sample, mut slices, place_of) = (Sample::default(), Vec::new(), namespace_places(views));
    for scope in scopes.into_iter().filter(|_| has_memory) {
        let Some((first, last)) = scope.slices.first().zip(scope.slices.last()) else { continue };
        let filter = RowFilter {
            expr: expr.clone(),
            range: TimeRange { start_ns: first.start_ns, end_ns: last.end_ns },
        };
        slices.extend_from_slice(&scope.slices);
        let collector =
            SampleLines { scope, trace_fields: trace_fields.clone(), attributes: attributes.clone() };
        let mut found = execute(views, Plan { filter, collector })?;
        found.lines.iter().try_for_each(|line| place_of(line.namespace).map(drop))?;
        found.trim();
        sample.append(found);
    }
    let names = views.iter().map(|view| (view.id(), Arc::clone(&view.manifest().name))).collect();
    Ok((SteppedSample::new(sample, &names, *periods, slices), has_memory))
}

/// Ranks the suspects. The flag is `false` if only errors and rollouts were examined, for lack of memory.
pub(crate) fn suspects(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
    rows: &Series,
    errors: Vec<RisenErrors>,
    rollouts: &[FoundRollout],
    limit: usize,
) -> Result<(Diagnosis, bool), QueryError> {
    let Some(memory) = views.first().map(|view| view.context.reservation()) else {
        return Ok((Diagnosis::default(), true));
    };
    let (sample, is_complete) = sample(views, expr, periods, rows, &memory)?;
    let findings = errors.into_iter().map(|errors| {
        let first_ns = if errors.is_new { first_ns(views, expr, periods, &errors)? } else { None };
        Ok(errors.into_finding(first_ns, &sample))
    });
    let findings = findings.collect::<Result<_, QueryError>>()?;
    usage::check()?;
    Ok((
        diagnose(&sample, findings, &rollouts.iter().map(rollout_evidence).collect::<Vec<_>>(), limit),
        is_complete,
    ))
}

fn first_ns(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
    errors: &RisenErrors,
) -> Result<Option<i64>, QueryError> {
    let Some(view) = views.iter().find(|view| view.name() == errors.workload.namespace) else {
        return Ok(None);
    };
    let deployment =
        having(Field::Deployment, Some(errors.workload.deployment.as_str()).filter(|name| !name.is_empty()));
    let range = TimeRange {
        start_ns: periods.cut_ns(errors.parts().start),
        end_ns: periods.cut_ns(errors.parts().end),
    };
    let filter = RowFilter {
        expr: Expr::And(vec![
            deployment,
            Expr::MaskedPatterns(errors.typical_patterns.as_slice().into()),
            expr.clone(),
        ]),
        range,
    };
    Ok(first_in(view, &filter.for_namespace(view.name()), TimeOrder::Oldest, 1)?
        .first()
        .map(|row| row.timestamp_ns))
}

fn rollout_evidence(FoundRollout { namespace, deployment, at_ns, rollout }: &FoundRollout) -> Evidence {
    let (workload, to) =
        (Workload { namespace: namespace.clone(), deployment: deployment.clone() }, &rollout.to);
    let is_new_version = !to.version.is_empty() && to.version != rollout.from.version;
    let message = if is_new_version {
        format!("rolled out version {}", to.version)
    } else {
        format!("rolled out pod template {}", to.template)
    };
    let pod =
        rollout.pods.first().map(|pod| format!(" {}", having(Field::Pod, Some(pod)))).unwrap_or_default();
    let query = workload.query() + &pod;
    Evidence {
        kind: EvidenceKind::Rollout,
        workload,
        message,
        query,
        at_ns: *at_ns,
        count: 0,
        caller: None,
        values: None,
    }
}
