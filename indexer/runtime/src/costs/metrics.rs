//! Cost metrics, exported as rates and unit prices. Multiplying them by the `usage` counters gives dollars,
//! so a scrape never reads the object store.

use super::{CostTracker, older_members, settings, stored_bytes};
use crate::metrics::PREFIX;
use prometheus::core::Collector;
use prometheus::{GaugeVec, Opts};
use siltstone_core::SharedSort;
use siltstone_cost::{GIB, GPU_POOL, MONTH_HOURS};
use siltstone_metrics::{MetricFamily, OTHER_NAMES};

fn gauges(name: &str, help: &str, labels: &[&str]) -> GaugeVec {
    GaugeVec::new(Opts::new(format!("{PREFIX}_cost_{name}"), help), labels)
        .expect("its name and labels are constants")
}

impl CostTracker {
    pub fn metrics(&self) -> Vec<MetricFamily> {
        let (manifest, process) = (self.0.metadata.manifest(), &self.0.process);
        let (prices, declared, teams) =
            (settings::prices(&manifest), settings::pods(&manifest), settings::teams(&manifest));
        let team_of = |namespace: &str| teams.get(namespace).map_or("", String::as_str);
        // Only one process reports cluster-wide values, so that sums over processes are correct.
        let is_first = older_members(&self.0.cluster) == 0;

        let pods = gauges(
            "pods_dollars_per_hour",
            "Hourly cost of the pods of a pool, whether busy or idle.",
            &["pool"],
        );
        let own = declared.iter().all(|group| group.pool != process.pool).then_some(process);
        for group in declared.iter().filter(|_| is_first).chain(own) {
            pods.with_label_values(&[&group.pool])
                .add(prices.pod_hour(group).dollars() * f64::from(group.count));
        }

        let storage =
            gauges("storage_dollars_per_hour", "Hourly cost of stored data.", &["log_namespace", "team"]);
        let mut stored = if is_first { stored_bytes(&manifest) } else { Vec::new() };
        stored.shared_sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        for (rank, (namespace, bytes)) in stored.into_iter().enumerate() {
            let namespace = if rank < self.0.usage.metric_namespaces_max() { namespace } else { OTHER_NAMES };
            let dollars = prices.storage_gib_month.dollars() * bytes as f64 / (GIB * MONTH_HOURS) as f64;
            storage.with_label_values(&[namespace, team_of(namespace)]).add(dollars);
        }

        let units = gauges("unit_dollars", "Price of one unit of usage.", &["unit"]);
        let (like, workers) =
            (settings::pods_like(&manifest, process), declared.iter().filter(|group| group.pool == GPU_POOL));
        for (unit, dollars) in [
            (
                "cpu_second",
                prices.pod_hour(&like).dollars() / 3_600.0 / (like.cpu_millis.max(1) as f64 / 1e3),
            ),
            (
                "gpu_second",
                workers.map(|group| prices.pod_hour(group)).max().unwrap_or_default().dollars() / 3_600.0,
            ),
            ("get_request", prices.thousand_gets.dollars() / 1e3),
            ("put_request", prices.thousand_puts.dollars() / 1e3),
        ] {
            units.with_label_values(&[unit]).set(dollars);
        }

        let team_info = gauges(
            "team_info",
            "Team of each namespace that has usage metrics. The value is always 1.",
            &["log_namespace", "team"],
        );
        for namespace in self.0.usage.busiest_namespaces() {
            team_info.with_label_values(&[namespace.as_str(), team_of(&namespace)]).set(1.0);
        }
        [pods, storage, units, team_info]
            .iter()
            .flat_map(Collector::collect)
            .filter(|family| !family.get_metric().is_empty())
            .collect()
    }
}
