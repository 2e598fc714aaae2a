//! The keys that fill entry fields: first those of the mapping, then those used by common loggers and shippers.

use super::shard;
use super::source_value::{SourceValue, bytes_of_list};
use crate::mapping::{Field, MappedKey};
use crate::options::ImportOptions;
use siltstone_core::Severity;
use siltstone_line::severity::{self, SeverityScale};
use siltstone_line::timestamp::ParsedTimestamp;
use std::cell::Cell;

/// Smaller numbers are durations or counts, not log timestamps.
const YEAR_1973_NS: i64 = 100_000_000_000_000_000;

/// The keys used by common loggers and shippers, in order of preference and matched case-insensitively. Used for fields without an explicit mapping.
///
/// Sources: the documentation of zap, zerolog, logrus, slog, pino, bunyan, winston, structlog, loguru, python-json-logger, log4j 2, logback,
/// Serilog, hclog, tracing, klog and `MongoDB`; the Elastic Common Schema; journald's export format; Kubernetes audit events; typical nginx JSON;
/// and the envelopes of Fluent Bit, Vector, Filebeat, Loki, Splunk and Google Cloud Logging.
const KNOWN: [(Field, &[&str]); 7] = [
    (
        Field::Timestamp,
        &[
            "@timestamp",
            "timestamp",
            "time",
            "ts",
            "datetime",
            "asctime",
            "@t",
            "t.$date",
            "__REALTIME_TIMESTAMP",
            "timeMillis",
            "instant.epochSecond",
            "timestamp.seconds",
            "timestampSeconds",
            "time_iso8601",
            "time_local",
            "record.time.timestamp",
            "requestReceivedTimestamp",
            "eventTime",
            "event_time",
            "log_time",
            "_time",
            "date",
            "t",
        ],
    ),
    (
        Field::Severity,
        &[
            "severity",
            "level",
            "log.level",
            "levelname",
            "level_name",
            "loglevel",
            "log_level",
            "severity_text",
            "severityText",
            "severity_number",
            "severityNumber",
            "lvl",
            "PRIORITY",
            "@l",
            "@level",
            "record.level.name",
            "l",
            "s",
        ],
    ),
    (
        Field::Namespace,
        &[
            "kubernetes.namespace_name",
            "kubernetes.namespace",
            "kubernetes.pod_namespace",
            "k8s.namespace.name",
            "orchestrator.namespace",
            "resource.labels.namespace_name",
            "labels.namespace",
        ],
    ),
    (
        Field::Deployment,
        &["kubernetes.deployment.name", "k8s.deployment.name", "k8s.statefulset.name", "k8s.daemonset.name", "k8s.cronjob.name", "service.name"],
    ),
    (Field::Pod, &["kubernetes.pod_name", "kubernetes.pod.name", "k8s.pod.name", "resource.labels.pod_name", "labels.pod"]),
    (
        Field::Container,
        &["kubernetes.container_name", "kubernetes.container.name", "k8s.container.name", "resource.labels.container_name", "labels.container"],
    ),
    (
        Field::Body,
        &[
            "body",
            "message",
            "msg",
            "@message",
            "@m",
            "@mt",
            "fields.message",
            "record.message",
            "short_message",
            "renderedMessage",
            "log",
            "line",
            "textPayload",
            "jsonPayload.message",
            "_raw",
            "text",
            "event",
            "m",
        ],
    ),
];

/// A key that fills a field.
pub(super) struct KnownKey {
    pub(super) key: MappedKey,
    /// Whether the key comes from the mapping rather than from logger conventions.
    pub(super) is_mapped: bool,
    /// The numeric severity scale inferred from the source so far.
    pub(super) scale: Cell<SeverityScale>,
}

/// The result of a key lookup.
#[derive(Clone, Copy)]
pub(crate) struct KeyMatch {
    /// The index of the key.
    pub(super) at: usize,
    /// Whether the source key matches exactly, including case.
    pub(super) is_spelled_so: bool,
}

/// All keys that fill fields, in order of preference within each field.
pub(super) struct FieldKeys {
    keys: Vec<KnownKey>,
    /// Key indexes, bucketed by length and first letter, because every key of every record is looked up.
    buckets: [Vec<usize>; BUCKETS],
}

const BUCKETS: usize = 64;

fn bucket(path: &str) -> usize {
    let first = path.as_bytes().first().map_or(0, u8::to_ascii_lowercase);
    (path.len() * 7 + usize::from(first)) % BUCKETS
}

impl FieldKeys {
    pub(super) fn new(options: &ImportOptions) -> Self {
        let mapping = &options.mapping;
        let mut keys = Self { keys: Vec::new(), buckets: std::array::from_fn(|_| Vec::new()) };
        mapping.keys().into_iter().for_each(|key| keys.push(key, true));
        let of_shards: &[(Field, &[&str])] = if mapping.is_of_shards() { &shard::KNOWN } else { &[] };
        for (field, paths) in KNOWN.iter().chain(of_shards).filter(|(field, _)| mapping.fields().contains(field)) {
            // A value that the caller specifies for all entries takes precedence over shipper conventions.
            let given: &str = match field {
                Field::Namespace => &options.namespace,
                Field::Deployment => &options.deployment,
                Field::Pod => &options.pod,
                Field::Container => &options.container,
                Field::Timestamp | Field::Severity | Field::Body | Field::Uri | Field::Bytes | Field::Start | Field::End => "",
            };
            if mapping.names(*field) || !given.is_empty() {
                continue;
            }
            for path in *paths {
                match mapping.is_of_shards() {
                    true => shard::spellings(mapping, *field, path).into_iter().for_each(|key| keys.push(key, false)),
                    false => keys.push(mapping.key(*field, path), false),
                }
            }
        }
        keys
    }

    fn push(&mut self, key: MappedKey, is_mapped: bool) {
        self.buckets[bucket(&key.path)].push(self.keys.len());
        self.keys.push(KnownKey { scale: Cell::new(SeverityScale::of_key(&key.path)), key, is_mapped });
    }

    /// Looks up a key. Mapped keys are case-sensitive; conventional keys are not.
    pub(super) fn slot(&self, path: &str) -> Option<KeyMatch> {
        self.buckets[bucket(path)].iter().find_map(|&at| {
            let known = &self.keys[at];
            let is_spelled_so = known.key.path == path;
            (is_spelled_so || !known.is_mapped && known.key.path.eq_ignore_ascii_case(path)).then_some(KeyMatch { at, is_spelled_so })
        })
    }

    /// Returns the index of a key.
    pub(super) fn find(&self, path: &str) -> Option<usize> {
        self.slot(path).map(|slot| slot.at)
    }

    pub(super) fn get(&self, at: usize) -> &KnownKey {
        &self.keys[at]
    }

    /// Whether the mapping names this key.
    pub(super) fn is_mapped(&self, path: &str) -> bool {
        self.find(path).is_some_and(|at| self.keys[at].is_mapped)
    }
}

impl KnownKey {
    /// Single-letter keys are ambiguous, so an unparsable value under one is not reported.
    pub(super) const fn is_weak(&self) -> bool {
        !self.is_mapped && self.key.path.len() == 1
    }

    /// Parses a value as a timestamp. Returns `None` if the key is only conventional and the value is not a plausible timestamp.
    pub(super) fn timestamp(&self, value: &SourceValue<'_>, written_ns: Option<i64>, reference_ns: Option<i64>) -> Option<ParsedTimestamp> {
        let stamp = value.timestamp(self.key.unit, written_ns.or(reference_ns));
        if self.is_mapped {
            return Some(stamp);
        }
        let ParsedTimestamp::At(ns) = stamp else { return Some(stamp).filter(|_| !self.is_weak()) };
        let is_number = match value {
            SourceValue::Text(text) => text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.'),
            value => matches!(value, SourceValue::Int(_) | SourceValue::Number(_) | SourceValue::Float(_)),
        };
        let is_duration = is_number && ns < YEAR_1973_NS;
        (!is_duration && written_ns.is_none_or(|written_ns| is_near(ns, written_ns))).then_some(stamp)
    }

    /// Returns whether a value can be the body: any value if the key is mapped, otherwise only text (including journald byte lists).
    pub(super) fn is_body(&self, value: &SourceValue<'_>) -> bool {
        self.is_mapped
            || match value {
                SourceValue::Text(text) => !text.trim().is_empty(),
                SourceValue::Bytes(bytes) => !bytes.trim_ascii().is_empty(),
                SourceValue::Json(json) => bytes_of_list(json).is_some(),
                _ => false,
            }
    }

    /// Returns whether shippers use this key for an application's entire log line rather than just its message.
    pub(super) fn is_raw(&self) -> bool {
        !self.is_mapped && matches!(self.key.path.as_str(), "message" | "log" | "line" | "_raw" | "textPayload" | "@message")
    }

    /// Parses a value as a severity.
    pub(super) fn severity(&self, value: &SourceValue<'_>) -> Option<Severity> {
        let of_number = |number: i64| {
            let mut scale = self.scale.get();
            let severity = scale.read(number);
            self.scale.set(scale);
            severity
        };
        let of_text = |text: &str| severity::of_text(text).or_else(|| of_number(text.trim().parse().ok()?));
        match value {
            // MongoDB writes its levels in uppercase; a lowercase letter under "s" could be anything.
            SourceValue::Text(text) if self.is_weak() && text.len() == 1 && !text.as_bytes()[0].is_ascii_uppercase() => None,
            SourceValue::Text(text) => of_text(text),
            SourceValue::Bytes(bytes) => of_text(std::str::from_utf8(bytes).ok()?),
            SourceValue::Number(text) => of_number(text.parse().ok()?),
            SourceValue::Int(number) => of_number(*number),
            SourceValue::Bool(_) | SourceValue::Float(_) | SourceValue::Time(_) | SourceValue::Json(_) => None,
        }
    }
}

/// Returns whether two timestamps refer to about the same moment. A timestamp that lacks its zone can be hours off the write time.
pub(crate) const fn is_near(ns: i64, other_ns: i64) -> bool {
    const NEAR_NS: u64 = 600_000_000_000;
    ns.abs_diff(other_ns) < NEAR_NS
}
