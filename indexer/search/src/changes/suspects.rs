//! Ranks workloads by their evidence. A workload inherits the scores of the callers that blame it and of
//! those whose symptoms come after its own, so causes rank first.

use super::blame::{Blame, blames, reach};
use super::dependencies::Dependencies;
use super::distinguish::{DistinguishingValue, distinguishing_values};
use super::evidence::{Evidence, EvidenceKind, Finding, Onset, duration_text, rollout_before};
use super::infrastructure::Lifecycle;
use super::periods::WINDOW_PARTS;
use super::requests::request_findings;
use super::sample::SampledLine;
use super::shares::{STRONG, SURPRISE_MIN};
use super::shifts::number_findings;
use super::steps::SteppedSample;
use super::workload::Workload;
use rustc_hash::FxHashMap;
use siltstone_core::SharedSort;
use std::collections::{BTreeMap, BTreeSet};

const SUSPECTS_MAX: usize = 10;

/// There are no suspects unless one has this score. Among all the series of a cluster, some are barely
/// [`STRONG`] by chance.
const INCIDENT_MIN: f64 = STRONG + 1.0;

/// The deployments that are compared with each other.
const CANDIDATES_MAX: usize = 40;

/// The findings that are shown for a suspect.
const FINDINGS_MAX: usize = 3;

/// The weight of a finding for the other deployment of a call.
const PARTNER_WEIGHT: f64 = 0.5;

/// A deployment's findings mostly describe the same requests, so each counts this much of the previous one's
/// weight.
const REPEAT_WEIGHT: f64 = 0.5;

/// The factor for a deployment that was rolled out before its symptoms began.
const ROLLOUT_WEIGHT: f64 = 2.0;

/// The factor for a workload whose symptoms are attributed to its callees.
const SYMPTOM_WEIGHT: f64 = 0.5;

/// A symptom that is only linked by timing, and is this much weaker than the cause, is probably chance.
const LINK_SHARE_MIN: f64 = 0.1;

/// A deployment that may have caused an incident.
#[derive(Clone, PartialEq, Debug)]
pub struct Suspect {
    /// The deployment.
    pub workload: Workload,
    /// Higher for a more likely cause.
    pub score: f64,
    /// When its symptoms began.
    pub at_ns: i64,
    /// The strongest first. Never empty.
    pub evidence: Vec<Evidence>,
    /// The values that distinguish the lines of its strongest evidence.
    pub fields: Vec<DistinguishingValue>,
    /// Whether its symptoms are attributed to a callee.
    pub is_symptom: bool,
}

/// The conclusions from all evidence.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Diagnosis {
    /// The most likely cause first. Empty if nothing stands out.
    pub suspects: Vec<Suspect>,
    /// Slowdowns, other shifts and missing steps, strongest first.
    pub shifts: Vec<Evidence>,
    /// From a symptom to the first suspect, with one link for each workload.
    pub chain: Vec<Evidence>,
    /// The most lines or requests in any strong finding other than warnings.
    pub affected: u64,
}

struct Candidate<'a> {
    workload: &'a Workload,
    /// With their weighted strengths, descending.
    findings: Vec<(f64, &'a Finding)>,
    score: f64,
    /// The first of its strong findings, or else its strongest. `None` if it is only the partner in others'
    /// findings.
    first: Option<&'a Finding>,
    /// By trace, the time of its first strong symptom, and of its first symptom that another deployment could
    /// have caused.
    causes: FxHashMap<u64, i64>,
    effects: FxHashMap<u64, i64>,
}

fn total(strengths: impl DoubleEndedIterator<Item = f64>) -> f64 {
    strengths.rfold(0.0, |weaker, strength| strength + weaker * REPEAT_WEIGHT)
}

impl<'a> Candidate<'a> {
    fn new(sample: &SteppedSample, workload: &'a Workload, findings: Vec<(f64, &'a Finding)>) -> Self {
        let own = findings
            .iter()
            .map(|(_, finding)| *finding)
            .filter(|finding| finding.evidence.workload == *workload);
        let strong = own.clone().filter(|finding| finding.strength >= STRONG);
        let first_times = |findings: &mut dyn Iterator<Item = &'a Finding>| {
            let mut times = FxHashMap::<u64, i64>::default();
            for line in findings.flat_map(|finding| &finding.lines) {
                let (Some(trace), time_ns) = (sample.trace_of(*line), sample.latest_ns(*line)) else {
                    continue;
                };
                times
                    .entry(trace)
                    .and_modify(|first_ns| *first_ns = time_ns.min(*first_ns))
                    .or_insert(time_ns);
            }
            times
        };
        let (causes, effects) = (
            first_times(&mut strong.clone()),
            first_times(&mut own.clone().filter(|finding| !finding.is_gap)),
        );
        let first = strong.min_by_key(|finding| finding.onset.latest_ns).or_else(|| own.clone().next());
        Self {
            workload,
            score: total(findings.iter().map(|(strength, _)| *strength)),
            first,
            causes,
            effects,
            findings,
        }
    }

    /// The finding that a reader can act on best: errors, then delays, lifecycle lines and blame.
    fn clearest(&self) -> Option<&'a Finding> {
        let own = self
            .findings
            .iter()
            .map(|found| found.1)
            .filter(|found| found.evidence.workload == *self.workload);
        own.min_by_key(|found| {
            let has_errors = found.is_own_problem() && !found.evidence.example.is_empty();
            (
                !has_errors,
                !found.is_own_problem(),
                found.lifecycle.unwrap_or(Lifecycle::Start),
                found.evidence.kind != EvidenceKind::Dependency,
            )
        })
    }

    fn onset(&self) -> Option<Onset> {
        self.first.map(|finding| finding.onset)
    }

    /// Every rollout stops and starts processes.
    fn has_symptoms(&self) -> bool {
        self.findings.iter().any(|(_, found)| found.lifecycle.is_none() || !found.is_warning)
    }

    fn is_strong(&self) -> bool {
        self.first.is_some_and(|finding| finding.strength >= STRONG)
    }

    fn began_before(&self, other: &Self) -> bool {
        self.is_strong() && self.onset().zip(other.onset()).is_some_and(|(own, other)| own.precedes(&other))
    }

    /// Whether most of the other's bad requests went wrong here first.
    fn fails_before(&self, other: &Self) -> bool {
        let is_earlier =
            |(trace, time_ns): &(&u64, &i64)| self.causes.get(*trace).is_some_and(|own_ns| own_ns < *time_ns);
        !other.began_before(self) && other.effects.iter().filter(is_earlier).count() * 2 > other.effects.len()
    }

    fn names(&self, other: &Self) -> bool {
        let mut templates = self.findings.iter().take(FINDINGS_MAX).flat_map(|(_, found)| &found.templates);
        templates.any(|template| has_name(template, &other.workload.deployment))
    }

    /// Whether the other's errors name this deployment, and nothing suggests the reverse.
    fn is_blamed_by(&self, other: &Self) -> bool {
        !other.began_before(self) && !other.fails_before(self) && other.names(self) && !self.names(other)
    }

    fn explains(&self, other: &Self) -> bool {
        self.began_before(other) || self.fails_before(other) || self.is_blamed_by(other)
    }

    fn is_called_by(&self, other: &Self) -> bool {
        let is_call = |finding: &Finding| {
            finding.evidence.caller.is_some() && finding.partner.as_ref() == Some(other.workload)
        };
        self.findings.iter().any(|(strength, finding)| *strength >= STRONG && is_call(finding))
    }

    fn to_suspect(
        &self,
        sample: &SteppedSample,
        all: &[Self],
        rollouts: &[Evidence],
        score: f64,
        has_blamed: bool,
    ) -> Suspect {
        let others = all.iter().filter(|other| other.workload != self.workload);
        let mut evidence: Vec<_> =
            self.findings.iter().take(FINDINGS_MAX).map(|(_, finding)| finding.evidence.clone()).collect();
        let first = &self.first.unwrap_or(self.findings[0].1).evidence;
        let conclusion = |kind, message| Evidence {
            kind,
            message,
            caller: None,
            values: None,
            example: String::new(),
            ..first.clone()
        };
        evidence.extend(rollout_before(rollouts, self.workload, self.onset()).cloned());
        let is_symptom = has_blamed || others.clone().any(|other| other.explains(self));
        let later = others
            .clone()
            .filter(|other| other.is_strong() && self.began_before(other))
            .filter_map(|other| Some(&other.first?.evidence));
        if let Some(next) = later.min_by_key(|next| next.at_ns).filter(|_| !is_symptom) {
            let lead = duration_text(next.at_ns.saturating_sub(first.at_ns) as f64 / 1e6);
            evidence.push(conclusion(
                EvidenceKind::EarliestOnset,
                format!("its symptoms began {lead} before those of {}", next.workload),
            ));
        }
        let callers = others.clone().filter(|other| self.fails_before(other) || self.is_called_by(other));
        let callers: Vec<_> = callers.take(FINDINGS_MAX).map(|other| other.workload.to_string()).collect();
        if !callers.is_empty()
            && !has_blamed
            && !others.clone().any(|other| other.fails_before(self) || other.is_called_by(self))
        {
            let message = format!("requests go wrong here before they do in {}", callers.join(", "));
            evidence.push(conclusion(EvidenceKind::DeepestCall, message));
        }
        let own = self.findings.iter().find(|(_, finding)| finding.evidence.workload == *self.workload);
        Suspect {
            workload: self.workload.clone(),
            score: score * if has_blamed { SYMPTOM_WEIGHT } else { 1.0 },
            is_symptom: has_blamed
                || self.first.is_none() && rollouts.iter().all(|rollout| rollout.workload != *self.workload),
            at_ns: first.at_ns,
            evidence,
            fields: own.map(|(_, finding)| distinguishing_values(sample, finding)).unwrap_or_default(),
        }
    }
}

/// A name may be followed by the suffix of a pod, but must not be a key, or part of a path or longer name.
fn has_name(text: &str, name: &str) -> bool {
    let is_word = |char: char| char.is_alphanumeric() || char == '_';
    !name.is_empty()
        && text.match_indices(name).any(|(at, _)| {
            let (before, after) = (&text[..at], &text[at + name.len()..]);
            let is_path = before.ends_with('/') && !before.ends_with("//");
            let is_key = after.starts_with('=') || after.starts_with("\":");
            let is_part = before.ends_with(|char| is_word(char) || char == '-')
                || after.trim_start_matches('-').starts_with(is_word);
            !(is_path || is_key || is_part)
        })
}

/// Combines the findings about `errors` with those in the sample. `rollouts` are in time order. Also returns
/// a sampled line for each link of the chain.
pub(crate) fn diagnose<'a>(
    sample: &'a SteppedSample,
    errors: Vec<Finding>,
    rollouts: &[Evidence],
    limit: usize,
) -> (Diagnosis, Vec<Option<&'a SampledLine>>) {
    let mut findings: Vec<_> =
        errors.into_iter().chain(number_findings(sample)).chain(request_findings(sample)).collect();
    findings.shared_sort_by(|left, right| {
        let [left_key, right_key] = [left, right]
            .map(|Finding { evidence, .. }| (&evidence.workload, &evidence.message, &evidence.query));
        right.strength.total_cmp(&left.strength).then(left_key.cmp(&right_key))
    });
    // A slow call shows between several pairs of lines.
    let mut calls = BTreeSet::new();
    let shifts = findings
        .iter()
        .filter(|finding| finding.strength >= STRONG)
        .map(|finding| &finding.evidence)
        .filter(|evidence| {
            !matches!(evidence.kind, EvidenceKind::NewErrors | EvidenceKind::Lifecycle)
                && evidence.caller.as_ref().is_none_or(|caller| calls.insert((caller, &evidence.workload)))
        });
    let shifts = shifts.take(limit).cloned().collect();
    findings.retain(|finding| finding.evidence.kind != EvidenceKind::NumberShift);
    let dependencies = Dependencies::infer(sample, &findings);
    let blames = blames(sample, &dependencies, &findings, rollouts);
    // Requests that fail in a caller never reach its later callees.
    let errors = findings.iter().filter(|found| found.is_own_problem() && !found.mentions.is_empty());
    let mut downstream =
        BTreeSet::from_iter(errors.flat_map(|found| dependencies.callees_of(&found.evidence.workload)));
    downstream.retain(|callee| blames.iter().all(|blame| blame.callee() != *callee));
    let ranked = findings.iter().filter(|Finding { evidence, partner, .. }| {
        !(evidence.kind == EvidenceKind::MissingStep
            && partner.is_some()
            && downstream.contains(&evidence.workload))
    });
    let candidates = candidates(sample, ranked.collect(), &blames, rollouts);
    let suspects = rank(sample, &candidates, &blames, rollouts);
    let links = chain(&suspects, &candidates, &blames).into_iter().map(|link| {
        let typical = link.lines.get(link.lines.len() / 2).map(|line| &sample.lines[*line].entry);
        let rollout = rollout_before(rollouts, &link.evidence.workload, Some(link.onset));
        let after = rollout.map(|rollout| format!(", after it {}", rollout.message)).unwrap_or_default();
        (Evidence { message: format!("{}{after}", link.headline), ..link.evidence.clone() }, typical)
    });
    let (chain, lines) = links.unzip();
    let strong = findings.iter().filter(|found| !found.is_warning && found.strength >= STRONG);
    let affected = strong.map(|found| found.evidence.count).max().unwrap_or(0);
    (Diagnosis { suspects, shifts, chain, affected }, lines)
}

/// Walks back from the first suspect through the highest-ranking callers that blame it.
fn chain<'a>(suspects: &[Suspect], candidates: &[Candidate<'a>], blames: &'a [Blame]) -> Vec<&'a Finding> {
    let first = suspects.first().map(|first| &first.workload);
    let Some(cause) = candidates.iter().find(|other| Some(other.workload) == first) else {
        return Vec::new();
    };
    let mut links = Vec::from_iter(cause.clearest());
    while let Some(callee) = links.last().map(|link| &link.evidence.workload) {
        let is_next = |blame: &&Blame| {
            blame.callee() == callee && links.iter().all(|link| link.evidence.workload != *blame.caller())
        };
        let rank =
            |blame: &&Blame| suspects.iter().take_while(|other| other.workload != *blame.caller()).count();
        let Some(blame) = blames.iter().filter(is_next).min_by_key(rank) else { break };
        links.push(&blame.symptom);
    }
    if links.len() == 1 {
        let symptom = candidates.iter().find(|other| {
            other.workload != cause.workload
                && cause.explains(other)
                && other.score >= LINK_SHARE_MIN * cause.score
        });
        links.extend(symptom.and_then(Candidate::clearest));
    }
    links.reverse();
    links
}

/// Returns nothing unless there is an incident.
fn candidates<'a>(
    sample: &SteppedSample,
    findings: Vec<&'a Finding>,
    blames: &'a [Blame],
    rollouts: &[Evidence],
) -> Vec<Candidate<'a>> {
    let mut workloads: BTreeMap<&Workload, Vec<(f64, &Finding)>> = BTreeMap::new();
    for finding in findings.into_iter().chain(blames.iter().map(|blame| &blame.cause)) {
        workloads.entry(&finding.evidence.workload).or_default().push((finding.strength, finding));
        finding.partner.iter().for_each(|partner| {
            workloads.entry(partner).or_default().push((finding.strength * PARTNER_WEIGHT, finding))
        });
    }
    workloads
        .values_mut()
        .for_each(|findings| findings.shared_sort_by(|left, right| right.0.total_cmp(&left.0)));
    let without_warnings = |findings: &Vec<(f64, &Finding)>| {
        total(findings.iter().filter(|(_, found)| !found.is_warning).map(|found| found.0))
    };
    if !workloads.values().any(|findings| without_warnings(findings) >= INCIDENT_MIN) {
        return Vec::new();
    }
    let mut candidates: Vec<_> = workloads
        .into_iter()
        .map(|(workload, findings)| Candidate::new(sample, workload, findings))
        .collect();
    for candidate in &mut candidates {
        candidate.score *=
            rollout_before(rollouts, candidate.workload, candidate.onset()).map_or(1.0, |_| ROLLOUT_WEIGHT);
    }
    let is_blamed =
        |candidate: &Candidate<'_>| blames.iter().any(|blame| blame.callee() == candidate.workload);
    candidates.shared_sort_by(|left, right| right.score.total_cmp(&left.score));
    let kept = candidates.into_iter().enumerate().filter(|(rank, candidate)| {
        is_blamed(candidate)
            || *rank < CANDIDATES_MAX && candidate.score >= STRONG && candidate.has_symptoms()
    });
    kept.map(|(_, candidate)| candidate).take(2 * CANDIDATES_MAX).collect()
}

fn rank(
    sample: &SteppedSample,
    candidates: &[Candidate<'_>],
    blames: &[Blame],
    rollouts: &[Evidence],
) -> Vec<Suspect> {
    let reach = reach(&Vec::from_iter(candidates.iter().map(|candidate| candidate.workload)), blames);
    let mut scores = vec![0.0; candidates.len()];
    for (index, symptom) in candidates.iter().enumerate() {
        // Timing does not make a caller the cause of a callee that it blames.
        let is_origin = |other: &usize| {
            *other == index || reach[*other][index] == 0.0 && candidates[*other].explains(symptom)
        };
        let origins = Vec::from_iter((0..candidates.len()).filter(is_origin));
        for (cause, score) in scores.iter_mut().enumerate() {
            *score += symptom.score * origins.iter().map(|origin| reach[*origin][cause]).fold(0.0, f64::max);
        }
    }
    let mut suspects = Vec::from_iter(candidates.iter().zip(scores).map(|(candidate, score)| {
        let has_blamed = blames.iter().any(|blame| blame.caller() == candidate.workload);
        candidate.to_suspect(sample, candidates, rollouts, score, has_blamed)
    }));
    suspects.shared_sort_by(|left, right| right.score.total_cmp(&left.score));
    // A release can break its callers without any symptom of its own.
    let (began_ns, bucket_ns) = (
        suspects.first().map(|first| first.at_ns),
        (sample.periods.end_ns - sample.periods.start_ns) / WINDOW_PARTS as i64,
    );
    for rollout in rollouts.iter().filter(|rollout| {
        began_ns.is_some_and(|began_ns| (0..bucket_ns).contains(&began_ns.saturating_sub(rollout.at_ns)))
    }) {
        if suspects.iter().all(|suspect| suspect.workload != rollout.workload) {
            let (workload, at_ns) = (rollout.workload.clone(), rollout.at_ns);
            suspects.push(Suspect {
                workload,
                score: SURPRISE_MIN,
                at_ns,
                evidence: vec![rollout.clone()],
                fields: Vec::new(),
                is_symptom: false,
            });
        }
    }
    suspects.truncate(SUSPECTS_MAX);
    suspects
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_names_count() {
        for text in ["api is down", "dial api-\x11.shop", "GET http://api/users"] {
            assert!(has_name(text, "api") && !has_name(text, ""), "{text}");
        }
        for text in ["api-cache-\x11", "pay-api", "GET /api/users", "{\"api\":", "api=x", "api_key", "rapid"]
        {
            assert!(!has_name(text, "api"), "{text}");
        }
    }
}
