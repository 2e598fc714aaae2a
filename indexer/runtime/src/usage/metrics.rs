//! Usage metrics. Only the namespaces with the most CPU time get their own series, because a cluster can have
//! thousands.

use super::{LimitError, NamespaceUsage, Resource, UsageTracker};
use crate::metrics::PREFIX;
use prometheus::core::Collector;
use prometheus::{CounterVec, Opts};
use siltstone_core::SharedSort;
use siltstone_metrics::{MetricFamilies, MetricFamily, OTHER_NAMES};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

impl UsageTracker {
    pub fn metric_namespaces_max(&self) -> usize {
        self.0.config.metric_namespaces_max
    }

    /// Returns the namespaces that have their own series, or the one label that replaces them all.
    pub(crate) fn busiest_namespaces(&self) -> Vec<String> {
        if self.metric_namespaces_max() == 0 {
            return vec![OTHER_NAMES.to_owned()];
        }
        busiest(&self.report().namespaces, self.metric_namespaces_max())
            .into_iter()
            .map(str::to_owned)
            .collect()
    }

    pub fn metrics(&self) -> Vec<MetricFamily> {
        let mut families = MetricFamilies::new(PREFIX);
        let (running, waiting) = self.load();
        families.gauges(
            "queries",
            "Running and queued queries, by state.",
            "state",
            [("running", running as f64), ("waiting", waiting as f64)],
        );
        let stopped = LimitError::CODES
            .map(|code| (code, self.0.ledger.lock().stopped.get(code).map_or(0.0, |count| *count as f64)));
        families.counters(
            "queries_stopped_total",
            "Queries and query parts that were cancelled or hit a limit.",
            "reason",
            stopped,
        );
        let mut families = families.into_vec();

        let report = self.report();
        let busiest = busiest(&report.namespaces, self.0.config.metric_namespaces_max);
        // Prometheus recommends seconds. The counters in nanoseconds are released, so they stay.
        let in_seconds = [(Resource::CpuNs, "cpu_seconds", 1e9), (Resource::GpuNs, "gpu_seconds", 1e9)];
        for (resource, name, divisor) in
            Resource::ALL.map(|resource| (resource, describe(resource).0, 1.0)).into_iter().chain(in_seconds)
        {
            let help = describe(resource).1;
            let counters = |family: &str, labels: &[&str]| {
                let named = Opts::new(format!("{PREFIX}_{family}_{name}_total"), help)
                    .const_label("pool", report.pool);
                CounterVec::new(named, labels).expect("its name and labels are constants")
            };
            // Not `namespace`, which Prometheus uses for the namespace of the pod.
            let (totals, namespaces) =
                (counters("usage", &["work"]), counters("namespace_usage", &["work", "log_namespace"]));
            for (kind, cost) in &report.totals {
                totals.with_label_values(&[kind.as_str()]).inc_by(cost[resource] as f64 / divisor);
                // Panels by namespace then show the total.
                if self.metric_namespaces_max() == 0 {
                    namespaces
                        .with_label_values(&[kind.as_str(), OTHER_NAMES])
                        .inc_by(cost[resource] as f64 / divisor);
                }
            }
            for account in report
                .namespaces
                .iter()
                .filter(|account| account.cost[resource] > 0 && busiest.contains(account.namespace.as_str()))
            {
                namespaces
                    .with_label_values(&[account.kind.as_str(), account.namespace.as_str()])
                    .inc_by(account.cost[resource] as f64 / divisor);
            }
            families.extend(
                totals
                    .collect()
                    .into_iter()
                    .chain(namespaces.collect())
                    .filter(|family| !family.get_metric().is_empty()),
            );
        }
        families
    }
}

fn busiest(accounts: &[NamespaceUsage], count: usize) -> BTreeSet<&str> {
    let mut cpu_ns = BTreeMap::<&str, u128>::new();
    for account in accounts {
        *cpu_ns.entry(&account.namespace).or_default() += u128::from(account.cost[Resource::CpuNs]);
    }
    let mut ranked: Vec<_> = cpu_ns.into_iter().collect();
    ranked.shared_sort_by_key(|(_, cpu_ns)| Reverse(*cpu_ns));
    ranked.into_iter().take(count).map(|(name, _)| name).collect()
}

const fn describe(resource: Resource) -> (&'static str, &'static str) {
    match resource {
        Resource::CpuNs => ("cpu_nanoseconds", "CPU time of completed work."),
        Resource::GpuNs => {
            ("gpu_nanoseconds", "Time that workers of the GPU pool spent on queries of this process.")
        }
        Resource::Rows => ("rows", "Rows that queries read."),
        Resource::GetRequests => ("get_requests", "GET and HEAD requests to the object store."),
        Resource::PutRequests => ("put_requests", "PUT and LIST requests to the object store."),
        Resource::DeleteRequests => ("delete_requests", "DELETE requests to the object store."),
        Resource::ReadBytes => ("read_bytes", "Bytes read from the object store."),
        Resource::WrittenBytes => ("written_bytes", "Bytes written to the object store."),
    }
}
