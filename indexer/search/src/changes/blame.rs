//! Decides which callees are responsible for a workload's symptoms.

use super::dependencies::Dependencies;
use super::evidence::{Evidence, EvidenceKind, Finding, rollout_before};
use super::infrastructure::{Lifecycle, Technology};
use super::mentions::Mention;
use super::periods::{BASELINE_PARTS, PARTS, Series};
use super::shares::{STRONG, SURPRISE_MIN};
use super::steps::SteppedSample;
use super::workload::{NameSource, Workload};
use rustc_hash::FxHashMap;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// Only the strongest findings are attributed.
const FINDINGS_MAX: usize = 200;

/// A callee must account for this share of a workload's symptoms, and all callees together for half.
const SHARE_MIN: f64 = 0.1;

/// A workload is silent if it has this many times fewer lines than expected, counting at least one.
const SILENCE_FACTOR: f64 = 5.0;

/// Calls that worked for this long after a rollout were not broken by it.
const NEW_VERSION_NS: i64 = 600_000_000_000;

/// Why a callee is blamed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum BlameReason {
    Named,
    Upstream,
    SameRequests,
    Silent,
    SameTime,
}

type Target = (Workload, BlameReason);

/// A caller's symptoms, attributed to a callee.
pub(super) struct Blame {
    /// The caller's finding that points to the callee most strongly.
    pub(super) symptom: Finding,
    /// The resulting finding about the callee.
    pub(super) cause: Finding,
    /// The shares of one caller add up to 1.
    pub(super) share: f64,
}

impl Blame {
    fn new(symptom: &Finding, (workload, reason): Target, share: f64) -> Self {
        let caller = &symptom.evidence.workload;
        let message = match reason {
            BlameReason::Named => format!("the errors of {caller} point to it"),
            BlameReason::Upstream => format!("it is the upstream of the affected requests of {caller}"),
            BlameReason::SameRequests => format!("{caller} calls it in the affected requests"),
            BlameReason::Silent => format!("it stopped logging when the calls of {caller} began to fail"),
            BlameReason::SameTime => format!("its problems coincide with those of {caller}"),
        };
        let evidence = Evidence {
            kind: EvidenceKind::Dependency,
            workload,
            message,
            caller: Some(caller.to_string()),
            values: None,
            example: String::new(),
            ..symptom.evidence.clone()
        };
        let cause =
            Finding { is_warning: true, ..Finding::new(evidence, SURPRISE_MIN, symptom.onset, Vec::new()) };
        Self { cause, symptom: symptom.clone(), share }
    }

    pub(super) const fn caller(&self) -> &Workload {
        &self.symptom.evidence.workload
    }

    pub(super) const fn callee(&self) -> &Workload {
        &self.cause.evidence.workload
    }
}

struct Attribution<'a> {
    sample: &'a SteppedSample,
    dependencies: &'a Dependencies<'a>,
    findings: &'a [Finding],
    /// The lines other than errors, by workload and time bucket.
    activity: Vec<Series>,
}

/// `findings` are sorted, the strongest first.
pub(super) fn blames<'a>(
    sample: &'a SteppedSample,
    dependencies: &'a Dependencies<'a>,
    findings: &'a [Finding],
    rollouts: &[Evidence],
) -> Vec<Blame> {
    let mut activity = vec![[0; PARTS]; sample.workloads.len()];
    for line in sample.lines.iter().filter(|line| !sample.steps[line.step].is_error) {
        activity[sample.steps[line.step].workload][line.part] += 1;
    }
    let attribution = Attribution { sample, dependencies, findings, activity };
    let mut callers: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for finding in findings.iter().take(FINDINGS_MAX).filter(|finding| finding.strength >= STRONG) {
        callers.entry(&finding.evidence.workload).or_default().push(finding);
    }
    let mut blames = Vec::from_iter(callers.values().flat_map(|symptoms| attribution.blames_of(symptoms)));
    // A workload that waits for a database often logs nothing about it.
    let mut seen = BTreeSet::from_iter(blames.iter().map(Blame::caller));
    let affected =
        callers.values().map(|symptoms| symptoms[0]).chain(blames.iter().map(|blame| &blame.cause));
    let unexplained = affected.filter(|symptom| seen.insert(&symptom.evidence.workload));
    let coinciding =
        Vec::from_iter(unexplained.filter_map(|symptom| attribution.failing_store(symptom, &blames)));
    blames.extend(coinciding);
    // A new version whose calls fail has more likely changed them, unless the callee also fails without it.
    let is_new = |workload: &Workload, blame: &Blame| {
        let onset = blame.symptom.onset;
        rollout_before(rollouts, workload, Some(onset))
            .is_some_and(|rollout| onset.earliest_ns.saturating_sub(rollout.at_ns) <= NEW_VERSION_NS)
    };
    let confirmed = BTreeSet::from_iter(
        blames.iter().filter(|blame| !is_new(blame.caller(), blame)).map(Blame::callee).cloned(),
    );
    let is_down = |blame: &Blame| {
        let mut own = findings.iter().filter(|found| found.evidence.workload == *blame.callee());
        // The callee's own rollout stops its old pods.
        own.any(|found| {
            found.lifecycle == Some(Lifecycle::Crash)
                || found.lifecycle == Some(Lifecycle::Stop) && !is_new(blame.callee(), blame)
        })
    };
    blames.retain(|blame| confirmed.contains(blame.callee()) || is_down(blame));
    blames
}

impl<'a> Attribution<'a> {
    fn blames_of(&self, symptoms: &[&Finding]) -> Vec<Blame> {
        let (mut total, mut callees) = (0.0, BTreeMap::new());
        for symptom in symptoms {
            let votes = self.votes(symptom);
            total += if votes.is_empty() { 0.0 } else { symptom.strength };
            let weight = symptom.strength / votes.len() as f64;
            for (callee, reason) in votes.into_iter().flatten() {
                callees.entry(callee).or_insert((0.0, reason, *symptom)).0 += weight;
            }
        }
        let caller = &symptoms[0].evidence.workload;
        callees.retain(|callee, (weight, ..)| callee != caller && *weight >= SHARE_MIN * total);
        let explained: f64 = callees.values().map(|(weight, ..)| weight).sum();
        let callees = callees.into_iter().filter(|_| 2.0 * explained >= total);
        callees
            .map(|(callee, (weight, reason, symptom))| {
                // The example of a proxy must be a request to this callee.
                let mut symptom = symptom.clone();
                symptom.lines.retain(|line| {
                    self.dependencies.upstream_of(self.sample, *line).is_none_or(|to| *to == callee)
                });
                Blame::new(&symptom, (callee, reason), weight / explained)
            })
            .collect()
    }

    /// Returns whom each examined line of a symptom points to. Empty if such lines reveal nothing.
    fn votes(&self, symptom: &Finding) -> Vec<Option<Target>> {
        let is_majority = |votes: &Vec<Option<Target>>| 2 * votes.iter().flatten().count() > votes.len();
        let (lines, guess) = (symptom.lines.iter(), LazyCell::new(|| self.guess(symptom)));
        let upstreams = Vec::from_iter(lines.map(|line| {
            let upstream = self.dependencies.upstream_of(self.sample, *line)?;
            if upstream.source == NameSource::Callers && is_numeric(&upstream.deployment) {
                return guess.clone().or(Some((upstream.clone(), BlameReason::Upstream)));
            }
            Some((upstream.clone(), BlameReason::Upstream))
        }));
        let named = Vec::from_iter(symptom.mentions.iter().map(|mention| self.resolve(symptom, mention)));
        let callees = self.dependencies.callees_of(&symptom.evidence.workload);
        let mut failed = FxHashMap::default();
        let deeper = self.findings.iter().filter(|other| {
            other.is_own_problem()
                && callees.contains(&&other.evidence.workload)
                && (other.evidence.kind == EvidenceKind::Slowdown
                    || symptom.evidence.kind != EvidenceKind::Slowdown)
        });
        for other in deeper.rev() {
            let traces = other.lines.iter().filter_map(|line| self.sample.trace_of(*line));
            failed.extend(traces.map(|trace| (trace, &other.evidence.workload)));
        }
        let shared = Vec::from_iter(symptom.lines.iter().map(|line| {
            Some(((*failed.get(&self.sample.trace_of(*line)?)?).clone(), BlameReason::SameRequests))
        }));
        [upstreams, named.clone(), shared].into_iter().find(is_majority).unwrap_or(named)
    }

    fn resolve(&self, symptom: &Finding, mention: &Mention) -> Option<Target> {
        let caller = &symptom.evidence.workload;
        // The addresses in a server's errors are those of its clients and replicas.
        if self.dependencies.technologies.contains_key(caller) {
            return None;
        }
        let address = mention.addresses.first();
        let is_unnamed = address.is_none_or(|address| is_numeric(address));
        let technology = mention.technology.or_else(|| {
            let all = self.findings.iter().flat_map(|finding| &finding.mentions);
            all.filter(|other| address.is_some() && other.addresses.first() == address)
                .find_map(|other| other.technology)
        });
        let known =
            mention.addresses.iter().find_map(|address| self.dependencies.by_address(caller, address));
        let server =
            || self.server(symptom, technology?).filter(|server| is_unnamed || self.is_affected(server));
        if let Some(callee) = known.or_else(server) {
            return (mention.is_remote_failure || self.is_affected(callee))
                .then(|| (callee.clone(), BlameReason::Named));
        }
        let guess = match technology {
            _ if !mention.is_remote_failure => return None,
            _ if !is_unnamed => None,
            Some(_) => self
                .outages(symptom)
                .find(|other| {
                    other.source == NameSource::Pod && !self.dependencies.technologies.contains_key(*other)
                })
                .map(|callee| (callee.clone(), BlameReason::SameTime)),
            None => self.guess(symptom),
        };
        let name = address.map(String::as_str).or(technology);
        guess.or_else(|| {
            Some((Workload::new(&caller.namespace, name?, NameSource::Callers), BlameReason::Named))
        })
    }

    /// Prefers a server with problems. A healthy one is assumed to serve only its own namespace.
    fn server(&self, symptom: &Finding, technology: Technology) -> Option<&'a Workload> {
        let is_near = |server: &Workload| server.namespace == symptom.evidence.workload.namespace;
        let servers = self.dependencies.technologies.iter().filter(|(_, known)| **known == technology);
        let servers = servers
            .map(|(server, _)| (self.is_affected(server), is_near(server), std::cmp::Reverse(*server)));
        servers
            .max()
            .filter(|(is_affected, is_near, _)| *is_affected || *is_near)
            .map(|(.., server)| server.0)
    }

    /// Finds the callee behind an unknown address: the first that failed or fell silent.
    fn guess(&self, symptom: &Finding) -> Option<Target> {
        let callees = self.dependencies.callees_of(&symptom.evidence.workload);
        let by_requests = callees.into_iter().filter_map(|callee| {
            let reason = match self.is_silent(callee, symptom) {
                true => BlameReason::Silent,
                false => self.is_affected(callee).then_some(BlameReason::SameTime)?,
            };
            Some((callee, reason))
        });
        let has_address =
            |callee: &Workload| self.dependencies.addresses.values().any(|known| known == callee);
        let found = by_requests.min_by_key(|(callee, _)| has_address(callee));
        let (callee, reason) =
            found.or_else(|| Some((self.outages(symptom).next()?, BlameReason::SameTime)))?;
        Some((callee.clone(), reason))
    }

    fn is_affected(&self, workload: &Workload) -> bool {
        let mut own = self.findings.iter().filter(|finding| finding.evidence.workload == *workload);
        own.any(|finding| {
            finding.is_own_problem() || finding.lifecycle.is_some_and(|kind| kind != Lifecycle::Start)
        })
    }

    /// Compares a workload's share of all lines during a symptom with that before.
    fn is_silent(&self, workload: &Workload, symptom: &Finding) -> bool {
        let Ok(index) = self.sample.workloads.binary_search(workload) else { return false };
        let (mut own, mut all) = ([0.0; 2], [0.0; 2]);
        for (part, lines) in self.activity[index].iter().enumerate() {
            let is_during =
                (symptom.onset.latest_ns..symptom.onset.end_ns).contains(&self.sample.periods.cut_ns(part));
            if is_during || part < BASELINE_PARTS {
                own[usize::from(is_during)] += *lines as f64;
                all[usize::from(is_during)] +=
                    self.activity.iter().map(|series| series[part]).sum::<u64>() as f64;
            }
        }
        own[0] * all[1] > SILENCE_FACTOR * own[1].max(1.0) * all[0]
    }

    /// Returns the other workloads of the namespace that crashed, stopped or were overloaded when a symptom
    /// began. Timeouts and thresholds delay the lines on either side.
    fn outages(&self, symptom: &Finding) -> impl Iterator<Item = &'a Workload> {
        let (caller, onset) = (&symptom.evidence.workload, symptom.onset);
        let stores = &self.dependencies.technologies;
        let delay_ns = (self.sample.periods.end_ns - self.sample.periods.start_ns) / 4;
        let outages = self.findings.iter().filter(move |finding| {
            // A client's errors quote those of its server.
            let is_quoted = !stores.contains_key(&finding.evidence.workload)
                && finding.mentions.iter().any(|mention| mention.technology.is_some());
            finding.lifecycle.is_some_and(|lifecycle| lifecycle != Lifecycle::Start)
                && !is_quoted
                && finding.onset.latest_ns <= onset.latest_ns.saturating_add(delay_ns)
                && onset.earliest_ns <= finding.onset.end_ns.saturating_add(delay_ns)
        });
        let workloads = outages.map(|finding| &finding.evidence.workload);
        workloads.filter(move |other| *other != caller && other.namespace == caller.namespace)
    }

    /// Finds a store of the namespace that reports an outage, or that others blame at the same time.
    fn failing_store(&self, symptom: &Finding, others: &[Blame]) -> Option<Blame> {
        let (caller, stores) = (&symptom.evidence.workload, &self.dependencies.technologies);
        let concurrent = others.iter().filter(|other| {
            other.cause.onset.earliest_ns < symptom.onset.end_ns
                && symptom.onset.earliest_ns < other.cause.onset.end_ns
        });
        let is_store = |other: &&Workload| other.namespace == caller.namespace && stores.contains_key(*other);
        let store = self.outages(symptom).find(is_store).or(concurrent.map(Blame::callee).find(is_store))?;
        let mut own =
            self.findings.iter().filter(|found| found.evidence.workload == *caller && found.is_own_problem());
        let has_bug = own.any(|found| {
            !found.mentions.is_empty() && found.mentions.iter().all(|mention| !mention.is_remote_failure)
        });
        (!has_bug && caller.source != NameSource::Callers && !stores.contains_key(caller))
            .then(|| Blame::new(symptom, (store.clone(), BlameReason::SameTime), 1.0))
    }
}

fn is_numeric(address: &str) -> bool {
    !address.starts_with(char::is_alphabetic)
}

/// Returns the share of each workload's symptoms that reaches each other one, directly or through others.
pub(super) fn reach(workloads: &[&Workload], blames: &[Blame]) -> Vec<Vec<f64>> {
    let index = |workload: &Workload| workloads.iter().position(|other| *other == workload);
    let edges =
        blames.iter().filter_map(|blame| Some((index(blame.caller())?, index(blame.callee())?, blame.share)));
    let edges = Vec::from_iter(edges);
    let from = |origin: usize| {
        let start = Vec::from_iter((0..workloads.len()).map(|at| f64::from(at == origin)));
        workloads.iter().fold(start.clone(), |reached, _| {
            let mut next = start.clone();
            // The limit only matters in a cycle.
            edges.iter().for_each(|&(caller, callee, share)| {
                next[callee] = (next[callee] + reached[caller] * share).min(1.0)
            });
            next
        })
    };
    (0..workloads.len()).map(from).collect()
}
