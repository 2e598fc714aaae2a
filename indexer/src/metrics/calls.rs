//! Calls by kind: how long they took, and how they failed.

use prometheus::core::Collector;
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, Opts};
use siltstone_metrics::MetricFamily;
use siltstone_runtime::metrics::{PREFIX, SECONDS};
use std::time::Duration;
use tonic::Code;

/// The methods that are told apart, as their paths end, and how they are called here. All others are `other`.
const KINDS: [(&str, &str); 16] = [
    ("siltstone.v1.Ingest/Write", "write"),
    ("LogsService/Export", "otlp"),
    ("/v1/logs", "otlp"),
    ("/loki/api/v1/push", "loki_push"),
    ("/loki/api/v1/query", "logql"),
    ("/loki/api/v1/query_range", "logql"),
    ("/loki/api/v1/tail", "tail"),
    ("siltstone.v1.Search/Search", "search"),
    ("siltstone.v1.Search/SearchStream", "search"),
    ("siltstone.v1.Search/Count", "count"),
    ("siltstone.v1.Search/Histogram", "histogram"),
    ("siltstone.v1.Search/Patterns", "patterns"),
    ("siltstone.v1.Search/CountBy", "count"),
    ("siltstone.v1.Search/Changes", "patterns"),
    ("siltstone.v1.Search/Tail", "tail"),
    ("siltstone.v1.Search/Explain", "explain"),
];

/// Calls that were answered.
pub struct CallMetrics {
    seconds: HistogramVec,
    failures: IntCounterVec,
}

impl Default for CallMetrics {
    fn default() -> Self {
        let help = "From a call's arrival until its answer, or the beginning of its answer for tails.";
        let seconds = HistogramOpts::new(format!("{PREFIX}_call_seconds"), help).buckets(SECONDS.to_vec());
        let failures = Opts::new(format!("{PREFIX}_call_failures_total"), "Calls that failed, by gRPC's code.");
        Self {
            seconds: HistogramVec::new(seconds, &["call"]).expect("its name and label are constants"),
            failures: IntCounterVec::new(failures, &["call", "code"]).expect("its name and labels are constants"),
        }
    }
}

impl CallMetrics {
    /// A call to this path has ended, or its answer begins.
    pub fn learn(&self, path: &str, code: Code, took: Duration) {
        let kind = KINDS.iter().find(|(end, _)| path.ends_with(end)).map_or("other", |(_, kind)| kind);
        self.seconds.with_label_values(&[kind]).observe(took.as_secs_f64());
        if code != Code::Ok {
            self.failures.with_label_values(&[kind, name_of(code)]).inc();
        }
    }

    pub fn collect(&self) -> Vec<MetricFamily> {
        [self.seconds.collect(), self.failures.collect()].concat()
    }
}

const fn name_of(code: Code) -> &'static str {
    match code {
        Code::Ok => "ok",
        Code::Cancelled => "cancelled",
        Code::Unknown => "unknown",
        Code::InvalidArgument => "invalid_argument",
        Code::DeadlineExceeded => "deadline_exceeded",
        Code::NotFound => "not_found",
        Code::AlreadyExists => "already_exists",
        Code::PermissionDenied => "permission_denied",
        Code::ResourceExhausted => "resource_exhausted",
        Code::FailedPrecondition => "failed_precondition",
        Code::Aborted => "aborted",
        Code::OutOfRange => "out_of_range",
        Code::Unimplemented => "unimplemented",
        Code::Internal => "internal",
        Code::Unavailable => "unavailable",
        Code::DataLoss => "data_loss",
        Code::Unauthenticated => "unauthenticated",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_counted_by_kind_and_failures_by_code() {
        let calls = CallMetrics::default();
        calls.learn("/siltstone.v1.Search/Count", Code::Ok, Duration::from_millis(3));
        calls.learn("/opentelemetry.proto.collector.logs.v1.LogsService/Export", Code::Unavailable, Duration::ZERO);
        calls.learn("/v1/logs", Code::Ok, Duration::ZERO);
        calls.learn("/nobody.knows/This", Code::Unimplemented, Duration::ZERO);
        let text = siltstone_metrics::encode(&calls.collect());
        for line in [
            "siltstone_indexer_call_seconds_count{call=\"count\"} 1",
            "siltstone_indexer_call_seconds_bucket{call=\"count\",le=\"0.005\"} 1",
            "siltstone_indexer_call_seconds_count{call=\"otlp\"} 2",
            "siltstone_indexer_call_failures_total{call=\"otlp\",code=\"unavailable\"} 1",
            "siltstone_indexer_call_failures_total{call=\"other\",code=\"unimplemented\"} 1",
        ] {
            assert!(text.contains(&format!("{line}\n")), "no {line} in\n{text}");
        }
    }
}
