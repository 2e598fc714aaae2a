//! Compares requests with those of the baseline: the time between their lines, and which step follows which.
//!
//! Each request is one observation, however often it repeats a step. The call tree is inferred from the order
//! of lines: a span is open from its first line to its last. Without span ids, each deployment is one span.

use super::evidence::{Evidence, EvidenceKind, Finding, Onset, duration_text, excerpt};
use super::periods::BASELINE_PARTS;
use super::sample::NumberUnit;
use super::shares::Shares;
use super::shifts::{Measurement, Shift, first_ns};
use super::steps::SteppedSample;
use super::workload::having;
use rustc_hash::FxHashMap;
use siltstone_query::{Expr, Field};
use std::ops::Range;

/// A step follows another if it is among this many next lines. That tolerates concurrent work and added log
/// statements.
const LOOKAHEAD: usize = 3;

/// A step must have followed in this share of the baseline's requests to go missing, and an error must have
/// been absent from as many.
const USUAL_SHARE_MIN: f64 = 0.8;

/// Only successors that occur in at least one of this many requests are tested.
const SUCCESSORS_MAX: usize = 50;

/// A request may still be running if its line is in the last tenth of a time slice, and at most this close to
/// its end.
const RUNNING_NS_MAX: i64 = 10_000_000_000;

/// The requests that a query shows.
const EXAMPLES_MAX: usize = 3;

/// The workloads that are responsible for the time between two lines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum GapOwner {
    Within(usize),
    /// The way into the callee, or back. Both the callee's queue and its network are more often at fault than
    /// the caller.
    Call {
        caller: usize,
        callee: usize,
    },
    /// A caller that logs nothing between the return of one call and the start of the next.
    BetweenCalls {
        caller: usize,
        returned: usize,
    },
}

/// The gaps between two steps: the median of each request, and who owns it.
#[derive(Default)]
struct Gaps {
    values: Vec<Measurement>,
    owners: Vec<GapOwner>,
}

/// The first line of a step in a request, and the steps that follow any of its lines.
struct Occurrence {
    line: usize,
    followers: Vec<usize>,
}

pub(super) fn request_findings(sample: &SteppedSample) -> Vec<Finding> {
    let mut gaps: FxHashMap<(usize, usize), Gaps> = FxHashMap::default();
    let mut occurrences: Vec<Vec<Occurrence>> = sample.steps.iter().map(|_| Vec::new()).collect();
    for request in sample.requests() {
        add_gaps(sample, request.clone(), &mut gaps);
        add_occurrences(sample, request, &mut occurrences);
    }
    let findings = gaps.into_iter().flat_map(|(steps, gaps)| {
        // This bounds the work for steps that have many different successors.
        let is_frequent = gaps.values.len() * SUCCESSORS_MAX >= occurrences[steps.0].len();
        is_frequent
            .then(|| changed_step(sample, steps, &occurrences[steps.0]))
            .flatten()
            .into_iter()
            .chain(slow_gap(sample, steps, gaps))
    });
    findings.collect()
}

fn add_gaps(sample: &SteppedSample, request: Range<usize>, gaps: &mut FxHashMap<(usize, usize), Gaps>) {
    let span = |line: usize| (sample.workload_of(line), sample.lines[line].entry.span);
    let last_lines: FxHashMap<_, _> = request.clone().map(|line| (span(line), line)).collect();
    let (mut open, mut found) = (Vec::new(), Vec::new());
    for line in request.start..request.end - 1 {
        let (this, next) = (span(line), span(line + 1));
        if last_lines[&this] == line {
            open.retain(|other| *other != this);
        } else if !open.contains(&this) {
            open.push(this);
        }
        let owner = match open.last() {
            _ if this.0 == next.0 => GapOwner::Within(this.0),
            _ if open.contains(&next) => GapOwner::Call { caller: next.0, callee: this.0 },
            Some(caller) if !open.contains(&this) => {
                GapOwner::BetweenCalls { caller: caller.0, returned: this.0 }
            }
            _ => GapOwner::Call { caller: this.0, callee: next.0 },
        };
        let (from, to) = (&sample.lines[line], &sample.lines[line + 1]);
        // What happened between two slices is unknown.
        if sample.slices.iter().any(|slice| slice.covers((from.entry.time_ns, to.entry.time_ns))) {
            found.push(((from.step, to.step), to.entry.time_ns - from.entry.time_ns, line, owner));
        }
    }
    found.sort_unstable();
    for repeats in found.chunk_by(|left, right| left.0 == right.0) {
        let (steps, gap_ns, line, owner) = repeats[repeats.len() / 2];
        let gaps = gaps.entry(steps).or_default();
        gaps.values.push((line, gap_ns as f64 / 1e6));
        gaps.owners.push(owner);
    }
}

fn add_occurrences(sample: &SteppedSample, request: Range<usize>, occurrences: &mut [Vec<Occurrence>]) {
    let time_ns = |line: usize| sample.lines[line].entry.time_ns;
    for line in request.clone() {
        let Some(slice) = sample.slices.iter().find(|slice| slice.contains(time_ns(line))) else { continue };
        let known = &mut occurrences[sample.lines[line].step];
        if known.last().is_none_or(|last| last.line < request.start) {
            if slice.end_ns - time_ns(line) < RUNNING_NS_MAX.min((slice.end_ns - slice.start_ns) / 10) {
                continue;
            }
            known.push(Occurrence { line, followers: Vec::new() });
        }
        // The order of lines with equal timestamps is unknown.
        let near = line.saturating_sub(LOOKAHEAD).max(request.start)..request.end.min(line + 1 + LOOKAHEAD);
        let followers = near
            .filter(|other| *other != line && time_ns(*other) >= time_ns(line))
            .map(|other| sample.lines[other].step);
        known.last_mut().into_iter().for_each(|occurrence| occurrence.followers.extend(followers.clone()));
    }
}

/// Returns a query for the whole requests of the first lines that are in the window.
fn examples_query(sample: &SteppedSample, lines: &[usize]) -> String {
    let entries = lines
        .iter()
        .map(|line| &sample.lines[*line])
        .filter(|line| line.part >= BASELINE_PARTS)
        .map(|line| &line.entry);
    let ids = entries.filter_map(|entry| {
        let id = sample.sample.text(entry.key);
        Some(match sample.sample.text(entry.trace_field?) {
            "" => format!("\"{id}\""),
            field => having(Field::Attribute(field.to_owned()), Some(id)).to_string(),
        })
    });
    let ids: Vec<_> = ids.take(EXAMPLES_MAX).collect();
    if ids.is_empty() { Expr::Nothing.to_string() } else { format!("({})", ids.join(" OR ")) }
}

fn slow_gap(
    sample: &SteppedSample,
    (from, to): (usize, usize),
    Gaps { values, mut owners }: Gaps,
) -> Option<Finding> {
    let Shift { rise, strength, medians: (before, after), lines, .. } =
        Shift::find(sample, &values, NumberUnit::Milliseconds, false)?;
    owners.sort_unstable();
    let owner = owners.chunk_by(PartialEq::eq).max_by_key(|same| same.len())?[0];
    let (name, [from, to]) =
        (|workload: usize| &sample.workloads[workload], [from, to].map(|step| &sample.steps[step]));
    let (workload, partner, what) = match owner {
        GapOwner::Within(workload) => (workload, None, "a step".to_owned()),
        GapOwner::Call { caller, callee } => {
            (callee, Some(caller), format!("the call from {} to {}", name(caller), name(callee)))
        }
        GapOwner::BetweenCalls { caller, returned } => (
            caller,
            Some(returned),
            format!("the time between its calls to {} and {}", name(returned), name(to.workload)),
        ),
    };
    // Excerpts come last, so that a truncated message keeps its numbers.
    let place =
        if partner.is_none() { format!(", after {}", excerpt(&from.template)) } else { String::new() };
    let percent = (rise.during.value() * 100.0).ceil();
    let headline = format!(
        "{what} slowed from {} to {} in {percent}% of requests",
        duration_text(before),
        duration_text(after)
    );
    let evidence = Evidence {
        kind: EvidenceKind::Slowdown,
        workload: name(workload).clone(),
        message: format!("{headline}{place}"),
        example: String::new(),
        query: examples_query(sample, &lines),
        at_ns: first_ns(sample, &lines),
        count: rise.during.bad as u64,
        caller: partner
            .filter(|_| matches!(owner, GapOwner::Call { .. }))
            .map(|caller| name(caller).to_string()),
        values: Some((before, after, "ms")),
    };
    // The line on the responsible side has the pod and version that matter.
    let lines = lines
        .into_iter()
        .map(|line| line + usize::from(from.workload != workload && to.workload == workload))
        .collect();
    let finding = Finding::new(evidence, strength, Onset::approximate(&rise, &sample.periods), lines);
    let partner = partner.filter(|partner| *partner != workload).map(|partner| name(partner).clone());
    Some(Finding { headline, is_gap: true, partner, wide_query: name(workload).query(), ..finding })
}

/// Finds a step that no longer follows another, or an error that now does. Later steps that are missing as a
/// consequence are not reported, because their predecessors are missing too.
fn changed_step(
    sample: &SteppedSample,
    steps: (usize, usize),
    occurrences: &[Occurrence],
) -> Option<Finding> {
    let (from, to) = (&sample.steps[steps.0], &sample.steps[steps.1]);
    if to.is_error && from.workload != to.workload {
        return None;
    }
    let observations = occurrences
        .iter()
        .map(|occurrence| (occurrence.line, occurrence.followers.contains(&steps.1) == to.is_error));
    let rise =
        Shares::of(observations.clone().map(|(line, is_bad)| (sample.lines[line].part, is_bad))).rise()?;
    if rise.before.value() > 1.0 - USUAL_SHARE_MIN {
        return None;
    }
    let lines: Vec<_> = observations
        .filter(|(line, is_bad)| *is_bad && rise.parts.contains(&sample.lines[*line].part))
        .map(|(line, _)| line)
        .collect();
    let [before, after] = [rise.before, rise.during]
        .map(|bad| (100.0 * if to.is_error { bad.value() } else { 1.0 - bad.value() }).round());
    let (workload, partner) = (
        &sample.workloads[to.workload],
        (from.workload != to.workload).then(|| sample.workloads[from.workload].clone()),
    );
    let place = partner.as_ref().map(|partner| format!(" of {partner}")).unwrap_or_default();
    let (kind, direction) =
        if to.is_error { (EvidenceKind::NewErrors, "up") } else { (EvidenceKind::MissingStep, "down") };
    let (step, previous) = (excerpt(&to.template), excerpt(&from.template));
    let evidence = Evidence {
        kind,
        workload: workload.clone(),
        message: format!(
            "in {after}% of requests, {direction} from {before}%, {step} follows {previous}{place}"
        ),
        query: examples_query(sample, &lines),
        at_ns: first_ns(sample, &lines),
        count: rise.during.bad as u64,
        caller: None,
        values: Some((before, after, "%")),
        example: String::new(),
    };
    let finding = Finding::new(evidence, rise.surprise, Onset::approximate(&rise, &sample.periods), lines);
    let outcome = if to.is_error { "fail" } else { "continue" };
    let headline =
        format!("{after}% of requests, {direction} from {before}%, {outcome} after this step{place}");
    Some(Finding { headline, partner, wide_query: workload.query(), ..finding })
}
