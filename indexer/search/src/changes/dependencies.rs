//! Infers who calls whom, and which workload has a host name, an address or a technology.

use super::evidence::Finding;
use super::infrastructure::{Technology, technology_in};
use super::periods::BASELINE_PARTS;
use super::sample::{NumberUnit, Symbol};
use super::steps::SteppedSample;
use super::workload::{NameSource, Workload, workload_of_pod};
use std::collections::{BTreeMap, BTreeSet};

/// Lines of concurrent work overlap by chance. A call must be seen this often, and this many times as often
/// as its reverse.
const CALLS_MIN: u64 = 3;

/// These bound the work for names and requests that are not what they seem.
const UPSTREAMS_MAX: usize = 1_000;
const REQUEST_WORKLOADS_MAX: usize = 64;

/// What charts and operators append to a workload's name for its Services.
const SERVICE_SUFFIXES: [&str; 7] = ["", "-svc", "-service", "-headless", "-master", "-primary", "-rw"];

#[derive(Default)]
pub(super) struct Dependencies<'a> {
    workloads: BTreeSet<&'a Workload>,
    pub(super) technologies: BTreeMap<&'a Workload, Technology>,
    /// By caller, in the usual order of the calls.
    callees: BTreeMap<&'a Workload, Vec<&'a Workload>>,
    /// By proxy and by its name for the upstream.
    upstreams: BTreeMap<(usize, Symbol), Workload>,
    /// Learned from proxies that log both a name and an address.
    pub(super) addresses: BTreeMap<&'a str, Workload>,
}

impl<'a> Dependencies<'a> {
    pub(super) fn infer(sample: &'a SteppedSample, findings: &'a [Finding]) -> Self {
        let of_findings = findings.iter().map(|finding| &finding.evidence.workload);
        let named = sample.workloads.iter().chain(of_findings).filter(|known| !known.deployment.is_empty());
        let mut all = Self { workloads: named.collect(), callees: callees(sample), ..Self::default() };
        let lines = sample.steps.iter().filter(|step| !step.is_error);
        let lines = lines.map(|step| (&sample.workloads[step.workload], "server", &*step.template.0));
        let names =
            all.workloads.iter().map(|workload| (*workload, "name", server_name(&workload.deployment)));
        all.technologies = lines
            .chain(names)
            .filter_map(|(workload, kind, text)| Some((workload, technology_in(kind, text)?)))
            .collect();
        for (index, line) in sample.lines.iter().enumerate() {
            let Some(name) = line.entry.upstream.or(line.entry.upstream_address) else { continue };
            let key = (sample.workload_of(index), name);
            if !all.upstreams.contains_key(&key) && all.upstreams.len() < UPSTREAMS_MAX {
                let upstream = all.by_upstream_name(&sample.workloads[key.0], sample.sample.text(name));
                all.upstreams.insert(key, upstream);
            }
            let address = line.entry.upstream.and(line.entry.upstream_address);
            if let Some((address, upstream)) = address.zip(all.upstreams.get(&key)) {
                all.addresses.entry(sample.sample.text(address)).or_insert_with(|| upstream.clone());
            }
        }
        all
    }

    pub(super) fn callees_of(&self, caller: &Workload) -> Vec<&'a Workload> {
        self.callees.get(caller).cloned().unwrap_or_default()
    }

    /// Returns where a proxy sent the request of a line.
    pub(super) fn upstream_of(&self, sample: &SteppedSample, line: usize) -> Option<&Workload> {
        let entry = &sample.lines[line].entry;
        self.upstreams.get(&(sample.workload_of(line), entry.upstream.or(entry.upstream_address)?))
    }

    /// Proxies decorate names, as in `shop-cart-80` and `outbound|80||cart.shop.svc`.
    fn by_upstream_name(&self, proxy: &Workload, text: &str) -> Workload {
        let has = |name: &str| {
            text.match_indices(name).any(|(at, _)| {
                !text[..at].ends_with(char::is_alphanumeric)
                    && !text[at + name.len()..].starts_with(char::is_alphanumeric)
            })
        };
        let found = self
            .workloads
            .iter()
            .filter(|known| has(&known.deployment) && (has(&known.namespace) || !text.contains('.')))
            .max_by_key(|known| {
                let Workload { namespace, deployment, .. } = known;
                (has(namespace), deployment != namespace, deployment.len(), *namespace == proxy.namespace)
            });
        found.map_or_else(
            || Workload::new(&proxy.namespace, text, NameSource::Callers),
            |known| (*known).clone(),
        )
    }

    /// Resolves an address, or a name as the DNS of Kubernetes does.
    pub(super) fn by_address(&self, caller: &Workload, address: &str) -> Option<&Workload> {
        let labels = Vec::from_iter(address.split(':').next()?.split('.'));
        let by_name = self.workloads.iter().copied().find(|known| {
            let is_in_namespace = match labels[1..] {
                [] => known.namespace == caller.namespace,
                [service] if service.starts_with(&known.deployment) => known.namespace == caller.namespace,
                [namespace] | [.., namespace, "svc"] | [.., namespace, "svc", _, _] => {
                    known.namespace == namespace
                }
                _ => false,
            };
            let suffix = workload_of_pod(labels[0]).strip_prefix(&known.deployment);
            is_in_namespace && suffix.is_some_and(|suffix| SERVICE_SUFFIXES.contains(&suffix))
        });
        by_name.or_else(|| self.addresses.get(address))
    }
}

/// Returns the part of a name that may be a technology. `redis-cart` is one, but `redis-exporter` is not.
fn server_name(name: &str) -> &[u8] {
    const CLIENTS: [&str; 8] =
        ["exporter", "operator", "consumer", "producer", "worker", "backup", "connect", "ui"];
    if name.split('-').any(|word| CLIENTS.contains(&word)) { b"" } else { name.as_bytes() }
}

/// Within a request of the baseline, a workload is called by the one whose activity most closely encloses its
/// own. A logged duration extends the activity back in time.
fn callees(sample: &SteppedSample) -> BTreeMap<&Workload, Vec<&Workload>> {
    let mut calls: BTreeMap<(usize, usize), (u64, f64)> = BTreeMap::new();
    for request in sample.requests().filter(|request| sample.lines[request.start].part < BASELINE_PARTS) {
        let mut spans: BTreeMap<usize, (i64, i64)> = BTreeMap::new();
        for line in request {
            let entry = &sample.lines[line].entry;
            let duration = entry.numbers.iter().find(|number| number.unit == NumberUnit::Milliseconds);
            let start_ns = entry.time_ns.saturating_sub(duration.map_or(0, |took| (took.value * 1e6) as i64));
            let span = spans.entry(sample.workload_of(line)).or_insert((start_ns, entry.time_ns));
            *span = (span.0.min(start_ns), entry.time_ns);
        }
        for (callee, inner) in spans.iter().take(REQUEST_WORKLOADS_MAX) {
            let around = spans.iter().filter(|(_, outer)| outer.0 < inner.0 && inner.1 <= outer.1);
            if let Some((caller, outer)) = around.max_by_key(|(_, outer)| outer.0) {
                let (count, offsets_ns) = calls.entry((*caller, *callee)).or_default();
                *count += 1;
                *offsets_ns += inner.0.abs_diff(outer.0) as f64;
            }
        }
    }
    let mut edges = Vec::from_iter(calls.iter().filter_map(|(&(caller, callee), &(count, offsets_ns))| {
        let reverse = calls.get(&(callee, caller)).map_or(1, |(count, _)| *count);
        (count >= CALLS_MIN * reverse).then_some((offsets_ns as u64 / count, caller, callee))
    }));
    edges.sort_unstable();
    let mut callees: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, caller, callee) in edges {
        callees.entry(&sample.workloads[caller]).or_default().push(&sample.workloads[callee]);
    }
    callees
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_resolve_within_their_namespace() {
        let known = [("shop", "api"), ("shop", "shop"), ("bank", "api"), ("shop", "api-cache")]
            .map(|(namespace, name)| Workload::new(namespace, name, NameSource::Deployment));
        let all = Dependencies { workloads: known.iter().collect(), ..Dependencies::default() };
        for (address, expected) in [
            ("api-svc:80", Some(0)),
            ("api.bank.svc.cluster.local:80", Some(2)),
            ("api-cache-0.api-cache:6379", Some(3)),
            ("api.shop.com:443", None),
            ("api-db:5432", None),
        ] {
            assert_eq!(all.by_address(&known[1], address), expected.map(|at| &known[at]), "{address}");
        }
        for (name, at) in [("shop-api-80", 0), ("outbound|80||api.bank.svc", 2), ("shop-api-cache-80", 3)] {
            assert_eq!(all.by_upstream_name(&known[1], name), known[at], "{name}");
        }
    }
}
