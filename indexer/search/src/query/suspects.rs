//! Gathers the evidence from which `crate::changes` ranks suspects: row counts, a sample of entries, and
//! examples of each risen error.

use super::groups::count_groups;
use super::search::first_in;
use super::{FoundRollout, Hit, QueryError, RowFilter, attribute_names, field_names, prefetch};
use crate::changes::{
    BASELINE_PARTS, ComparisonPeriods, Diagnosis, Evidence, EvidenceKind, FieldRole, NameSource, NumberUnit,
    PARTS, RisenErrors, Sample, SampleScope, Series, SteppedSample, Workload, diagnose, example_of, having,
};
use crate::executor::{execute, namespace_places};
use crate::plan::Plan;
use crate::plan::sample::SampleLines;
use crate::view::{NamespaceView, StateReservation};
use siltstone_core::Entry;
use siltstone_query::{Expr, Field, TimeRange};
use siltstone_runtime::usage;
use siltstone_segment::TimeOrder;
use std::sync::Arc;

/// Each of these fields is a column that is decoded in every sampled chunk.
const TRACE_FIELDS_MAX: usize = 4;
const ATTRIBUTES_MAX: usize = 48;

/// The approximate memory for a sampled line, with its texts and its analysis.
const LINE_BYTES: u64 = 450;

/// This many of the first and of the last entries of risen errors are read for the callees that they name.
const EXAMPLES: usize = 5;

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
    let hits = errors.iter().map(|errors| examples(views, expr, periods, errors));
    let hits = hits.collect::<Result<Vec<_>, _>>()?;
    prefetch(views, &hits.concat());
    let read = |hit: &Hit| Ok::<Entry, QueryError>(hit.read(views)?.entry);
    let findings = errors.into_iter().zip(hits).map(|(errors, hits)| {
        Ok(errors.into_finding(&hits.iter().map(read).collect::<Result<Vec<_>, _>>()?, &sample))
    });
    let findings = findings.collect::<Result<_, QueryError>>()?;
    usage::check()?;
    let rollouts = Vec::from_iter(rollouts.iter().map(rollout_evidence));
    let (mut diagnosis, lines) = diagnose(&sample, findings, &rollouts, limit);
    for (link, line) in diagnosis.chain.iter_mut().zip(lines).filter(|(link, _)| link.example.is_empty()) {
        if let Some((namespace, Some(address))) = line.map(|line| (line.namespace, line.address)) {
            link.example = example_of(&read(&Hit::new(namespace_places(views)(namespace)?, address, 0.0))?);
        }
    }
    Ok((diagnosis, is_complete))
}

fn examples(
    views: &[NamespaceView],
    expr: &Expr,
    periods: &ComparisonPeriods,
    errors: &RisenErrors,
) -> Result<Vec<Hit>, QueryError> {
    let place = views.iter().position(|view| view.name() == errors.workload.namespace);
    let Some(place) = place.filter(|_| !errors.patterns.is_empty()) else { return Ok(Vec::new()) };
    let range = TimeRange {
        start_ns: periods.cut_ns(errors.parts().start),
        end_ns: periods.cut_ns(errors.parts().end),
    };
    let excluded = errors.excluded_severities().map(|range| Expr::Severity(*range.start(), *range.end()));
    let filter = RowFilter {
        expr: Expr::And(vec![
            errors.workload.condition(),
            excluded.map_or(Expr::All, |excluded| Expr::Not(Box::new(excluded))),
            Expr::MaskedPatterns(errors.typical_patterns.as_slice().into()),
            expr.clone(),
        ]),
        range,
    };
    let (view, mut hits) = (&views[place], Vec::new());
    for order in [TimeOrder::Oldest, TimeOrder::Newest] {
        let rows = first_in(view, &filter.for_namespace(view.name()), order, EXAMPLES)?;
        hits.extend(rows.iter().map(|row| Hit::new(place, row.address, 0.0)));
    }
    Ok(hits)
}

fn rollout_evidence(FoundRollout { namespace, deployment, at_ns, rollout }: &FoundRollout) -> Evidence {
    let (workload, to) = (Workload::new(namespace, deployment, NameSource::Deployment), &rollout.to);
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
        example: String::new(),
    }
}
