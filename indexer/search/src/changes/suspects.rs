//! Ranks deployments by their evidence. A deployment whose symptoms come before another's inherits that one's
//! score, so causes rank first.

use super::distinguish::{DistinguishingValue, distinguishing_values};
use super::evidence::{Evidence, EvidenceKind, Finding, Onset, Workload, duration_text};
use super::periods::WINDOW_PARTS;
use super::requests::request_findings;
use super::shares::{STRONG, SURPRISE_MIN};
use super::shifts::number_findings;
use super::steps::SteppedSample;
use rustc_hash::FxHashMap;
use siltstone_core::SharedSort;
use std::collections::BTreeMap;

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
}

/// The conclusions from all evidence.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Diagnosis {
    /// The most likely cause first. Empty if nothing stands out.
    pub suspects: Vec<Suspect>,
    /// Slowdowns, other shifts and missing steps, strongest first.
    pub shifts: Vec<Evidence>,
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
                let (Some(trace), time_ns) = (sample.trace_of(*line), sample.lines[*line].entry.time_ns)
                else {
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

    fn onset(&self) -> Option<Onset> {
        self.first.map(|finding| finding.onset)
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

    fn to_suspect(&self, sample: &SteppedSample, all: &[Self], rollouts: &[Evidence]) -> Suspect {
        let others = all.iter().filter(|other| other.workload != self.workload);
        let symptoms = others.clone().filter(|other| self.explains(other));
        let mut evidence: Vec<_> =
            self.findings.iter().take(FINDINGS_MAX).map(|(_, finding)| finding.evidence.clone()).collect();
        let first = &self.first.unwrap_or(self.findings[0].1).evidence;
        let conclusion =
            |kind, message| Evidence { kind, message, caller: None, values: None, ..first.clone() };
        evidence.extend(rollout_before(rollouts, self.workload, self.onset()).cloned());
        let is_symptom = others.clone().any(|other| other.explains(self));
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
            && !others.clone().any(|other| other.fails_before(self) || other.is_called_by(self))
        {
            let message = format!("requests go wrong here before they do in {}", callers.join(", "));
            evidence.push(conclusion(EvidenceKind::DeepestCall, message));
        }
        let own = self.findings.iter().find(|(_, finding)| finding.evidence.workload == *self.workload);
        Suspect {
            workload: self.workload.clone(),
            score: self.score + symptoms.map(|other| other.score).sum::<f64>(),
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

fn rollout_before<'a>(
    rollouts: &'a [Evidence],
    workload: &Workload,
    onset: Option<Onset>,
) -> Option<&'a Evidence> {
    rollouts.iter().rfind(|rollout| {
        rollout.workload == *workload && onset.is_some_and(|onset| rollout.at_ns <= onset.latest_ns)
    })
}

/// Combines the findings about `errors` with those in the sample. `rollouts` are in time order.
pub(crate) fn diagnose(
    sample: &SteppedSample,
    errors: Vec<Finding>,
    rollouts: &[Evidence],
    limit: usize,
) -> Diagnosis {
    let mut findings: Vec<_> =
        errors.into_iter().chain(number_findings(sample)).chain(request_findings(sample)).collect();
    findings.shared_sort_by(|left, right| {
        let [left_key, right_key] = [left, right]
            .map(|Finding { evidence, .. }| (&evidence.workload, &evidence.message, &evidence.query));
        right.strength.total_cmp(&left.strength).then(left_key.cmp(&right_key))
    });
    // A slow call shows between several pairs of lines.
    let mut calls = std::collections::BTreeSet::new();
    let shifts = findings
        .iter()
        .filter(|finding| finding.strength >= STRONG)
        .map(|finding| &finding.evidence)
        .filter(|evidence| {
            evidence.kind != EvidenceKind::NewErrors
                && evidence.caller.as_ref().is_none_or(|caller| calls.insert((caller, &evidence.workload)))
        });
    Diagnosis { shifts: shifts.take(limit).cloned().collect(), suspects: rank(sample, &findings, rollouts) }
}

fn rank(sample: &SteppedSample, findings: &[Finding], rollouts: &[Evidence]) -> Vec<Suspect> {
    let mut workloads: BTreeMap<&Workload, Vec<(f64, &Finding)>> = BTreeMap::new();
    for finding in findings.iter().filter(|finding| finding.evidence.kind != EvidenceKind::NumberShift) {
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
    candidates.retain(|candidate| candidate.score >= STRONG);
    candidates.shared_sort_by(|left, right| right.score.total_cmp(&left.score));
    candidates.truncate(CANDIDATES_MAX);
    let mut suspects: Vec<_> =
        candidates.iter().map(|candidate| candidate.to_suspect(sample, &candidates, rollouts)).collect();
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
