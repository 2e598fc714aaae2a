//! Metrics of write limits and storage quotas.

use crate::name_labels::{NameLabels, OTHER_TARGETS, TARGETS_MAX};
use prometheus::core::Collector;
use prometheus::{CounterVec, GaugeVec, IntCounter, IntCounterVec, Opts};
use siltstone_core::SharedSort;
use siltstone_format::manifest::{LimitLevel, LimitTarget, Manifest};
use siltstone_metrics::MetricFamily;
use siltstone_runtime::metrics::PREFIX;
use std::time::Duration;

pub(crate) struct LimitMetrics {
    rejected: IntCounterVec,
    exceeded: IntCounterVec,
    held_seconds: CounterVec,
    pub(super) fallbacks: IntCounter,
    pub(crate) names: NameLabels,
}

fn named(name: &str, help: &str) -> Opts {
    Opts::new(format!("{PREFIX}_{name}"), help)
}

impl Default for LimitMetrics {
    fn default() -> Self {
        let rejected = named(
            "write_limit_rejections_total",
            "Write requests rejected by a write limit or a storage quota.",
        );
        let exceeded = named(
            "write_limit_exceeded_total",
            "Write requests stored beyond a write limit because rejecting them would delay other namespaces.",
        );
        let held_seconds =
            named("write_limit_held_seconds_total", "Time for which write limits held requests.");
        let fallbacks = named(
            "write_limit_fallbacks_total",
            "Write requests that were limited locally because the coordinator did not respond.",
        );
        let metrics = Self {
            rejected: IntCounterVec::new(rejected, &["level", "target"])
                .expect("its name and labels are constants"),
            exceeded: IntCounterVec::new(exceeded, &["level", "target"])
                .expect("its name and labels are constants"),
            held_seconds: CounterVec::new(held_seconds, &["level", "target"])
                .expect("its name and labels are constants"),
            fallbacks: IntCounter::with_opts(fallbacks).expect("its name is a constant"),
            names: NameLabels::default(),
        };
        // A metric family without a sample is not exported.
        metrics.rejected.with_label_values(&[LimitLevel::Node.as_str(), ""]);
        metrics.exceeded.with_label_values(&[LimitLevel::Node.as_str(), ""]);
        metrics.held_seconds.with_label_values(&[LimitLevel::Node.as_str(), ""]);
        metrics
    }
}

impl LimitMetrics {
    pub(super) fn rejected(&self, target: &LimitTarget) {
        self.rejected.with_label_values(&self.labels(target)).inc();
    }

    pub(super) fn exceeded(&self, target: &LimitTarget) {
        self.exceeded.with_label_values(&self.labels(target)).inc();
    }

    pub(super) fn held(&self, target: &LimitTarget, wait: Duration) {
        self.held_seconds.with_label_values(&self.labels(target)).inc_by(wait.as_secs_f64());
    }

    fn labels<'a>(&self, target: &'a LimitTarget) -> [&'a str; 2] {
        let name = if target.level == LimitLevel::Index { &target.index } else { &target.namespace };
        [target.level.as_str(), self.names.label(name)]
    }

    pub(crate) fn collect(&self, manifest: &Manifest) -> Vec<MetricFamily> {
        let ratios = quota_ratios(manifest, self.names.are_hidden());
        [
            self.rejected.collect(),
            self.exceeded.collect(),
            self.held_seconds.collect(),
            self.fallbacks.collect(),
            ratios.collect(),
        ]
        .concat()
    }
}

fn quota_ratios(manifest: &Manifest, hides_names: bool) -> GaugeVec {
    let options = named(
        "storage_quota_ratio",
        "Size of a namespace as a fraction of its storage quota, for the fullest namespaces.",
    );
    let gauges = GaugeVec::new(options, &["target"]).expect("its name and label are constants");
    let mut ratios = Vec::new();
    if manifest.write_limits().any(|(target, _)| target.level == LimitLevel::Storage) {
        for namespace in manifest.namespaces.values() {
            let quota = manifest
                .namespace_limits(LimitLevel::Storage, &namespace.name)
                .filter_map(|(_, quota)| quota.bytes)
                .min();
            ratios.extend(
                quota.map(|quota| (&*namespace.name, namespace.stored_bytes() as f64 / quota.get() as f64)),
            );
        }
    }
    ratios.shared_sort_by(|(_, left), (_, right)| right.total_cmp(left));
    if hides_names {
        ratios = ratios.first().map(|(_, ratio)| (OTHER_TARGETS, *ratio)).into_iter().collect();
    }
    if ratios.is_empty() {
        ratios.push(("", 0.0));
    }
    ratios
        .into_iter()
        .take(TARGETS_MAX)
        .for_each(|(name, ratio)| gauges.with_label_values(&[name]).set(ratio));
    gauges
}
