//! Metrics of ingested entries and flushes.

use crate::error::IngestError;
use crate::limits::LimitMetrics;
use crate::name_labels::NameLabels;
use crate::receipt::WriteReceipt;
use crate::rejection::RejectedEntry;
use prometheus::core::Collector;
use prometheus::{Histogram, HistogramOpts, IntCounter, IntCounterVec, Opts};
use siltstone_format::manifest::{IngestRule, Manifest};
use siltstone_metrics::MetricFamily;
use siltstone_rules::RuleEffect;
use siltstone_runtime::metrics::{PREFIX, SECONDS};
use std::time::Duration;

/// Counts entries by outcome.
pub struct IngestMetrics {
    accepted: IntCounter,
    duplicates: IntCounter,
    results: IntCounterVec,
    body_bytes: IntCounter,
    rejections: IntCounterVec,
    forwards: IntCounterVec,
    maybe_written: IntCounter,
    flush_seconds: Histogram,
    flush_failures: IntCounter,
    rule_entries: IntCounterVec,
    rule_bytes: IntCounterVec,
    pub(crate) rule_names: NameLabels,
    pub(crate) limits: LimitMetrics,
}

impl Default for IngestMetrics {
    fn default() -> Self {
        let named = |name: &str, help: &str| Opts::new(format!("{PREFIX}_{name}"), help);
        let counter = |name, help| IntCounter::with_opts(named(name, help)).expect("its name is a constant");
        let counters = |name, help, label: &str| {
            IntCounterVec::new(named(name, help), &[label]).expect("its name and label are constants")
        };
        let results = counters("entries_total", "Entries in successful write requests, by result.", "result");
        let flush = HistogramOpts::new(
            format!("{PREFIX}_flush_seconds"),
            "Time from the start of a flush to the commit of its entries.",
        );
        let forwards = counters(
            "forwards_total",
            "Parts of requests forwarded to another member's writer, by result.",
            "result",
        );
        // A metric family without a sample is not exported.
        forwards.with_label_values(&["written"]);
        let rejections = counters("refused_entries_total", "Rejected entries, by reason.", "reason");
        // An alert on its rate would miss the first increase of a new series.
        for reason in ["not_allowed", "write_limit", "storage_quota"] {
            rejections.with_label_values(&[reason]);
        }
        let by_rule = |name, help| {
            let counters = IntCounterVec::new(named(name, help), &["action", "rule"])
                .expect("its name and labels are constants");
            counters.with_label_values(&["drop", ""]);
            counters
        };
        Self {
            forwards,
            rule_entries: by_rule("ingest_rule_entries_total", "Entries that a rule discarded or masked."),
            rule_bytes: by_rule("ingest_rule_bytes_total", "Bytes that a rule discarded or masked."),
            rule_names: NameLabels::default(),
            limits: LimitMetrics::default(),
            maybe_written: counter(
                "uncertain_writes_total",
                "Failed write requests of which some entries may have been stored.",
            ),
            accepted: results.with_label_values(&["accepted"]),
            duplicates: results.with_label_values(&["duplicate"]),
            results,
            body_bytes: counter("body_bytes_total", "Bytes of the bodies of accepted entries."),
            rejections,
            flush_seconds: Histogram::with_opts(flush.buckets(SECONDS.to_vec()))
                .expect("its name is a constant"),
            flush_failures: counter(
                "flush_failures_total",
                "Failed flushes. Their entries were not acknowledged.",
            ),
        }
    }
}

impl IngestMetrics {
    /// Records the outcome of a write request.
    pub fn learn(&self, outcome: &Result<WriteReceipt, IngestError>) {
        self.maybe_written.inc_by(u64::from(matches!(
            outcome,
            Err(IngestError::MaybeWritten { .. } | IngestError::OutcomeUnknown { .. })
        )));
        let Ok(receipt) = outcome else { return };
        self.accepted.inc_by(receipt.accepted);
        self.duplicates.inc_by(receipt.duplicates);
        self.body_bytes.inc_by(receipt.parts.iter().map(|part| part.body_bytes).sum());
        self.count_dropped(receipt.rejections.iter().filter(|rejection| rejection.reason.limit().is_none()));
    }

    /// Counts entries that are not stored and will not be retried.
    pub(crate) fn count_dropped<'a>(&self, rejections: impl Iterator<Item = &'a RejectedEntry>) {
        for rejection in rejections {
            self.rejections.with_label_values(&[rejection.reason.code()]).inc();
            self.results.with_label_values(&["refused"]).inc();
        }
    }

    pub(crate) fn count_rule(&self, namespace: &str, rule: &IngestRule, effect: RuleEffect) {
        let name = format!("{namespace}/{}", rule.name);
        let labels = [rule.action.as_str(), self.rule_names.label(&name)];
        self.rule_entries.with_label_values(&labels).inc_by(effect.entries);
        self.rule_bytes.with_label_values(&labels).inc_by(effect.bytes);
    }

    /// Records the result of a forward.
    pub(crate) fn forwarded(&self, result: &str) {
        self.forwards.with_label_values(&[result]).inc();
    }

    /// Records a completed flush.
    pub(crate) fn flushed(&self, took: Duration, is_committed: bool) {
        self.flush_seconds.observe(took.as_secs_f64());
        self.flush_failures.inc_by(u64::from(!is_committed));
    }

    pub fn collect(&self, manifest: &Manifest) -> Vec<MetricFamily> {
        let counters =
            [&self.results, &self.rejections, &self.forwards, &self.rule_entries, &self.rule_bytes]
                .into_iter()
                .flat_map(Collector::collect);
        let more = [&self.body_bytes, &self.flush_failures, &self.maybe_written]
            .into_iter()
            .flat_map(Collector::collect);
        counters
            .chain(more)
            .chain(self.flush_seconds.collect())
            .chain(self.limits.collect(manifest))
            .collect()
    }
}
