//! The keys that fill entry fields: first those of the mapping, then those used by common loggers and
//! shippers.

use super::shard;
use super::source_value::{SourceValue, bytes_of_list};
use crate::mapping::{Field, MappedKey};
use crate::options::ImportOptions;
use siltstone_core::{Entry, Severity};
use siltstone_line::severity::SeverityScale;
use siltstone_line::timestamp::ParsedTimestamp;
use siltstone_line::{HeaderKey, HeaderKeys, KeyRole, LineContext, RAW_LINE_KEYS, SEVERITY_KEYS, TIME_KEYS};
use std::cell::Cell;

/// The keys used by common loggers and shippers, in order of preference and matched case-insensitively. Used
/// for fields without an explicit mapping.
///
/// Sources: the documentation of zap, zerolog, logrus, slog, pino, bunyan, winston, structlog, loguru,
/// python-json-logger, log4j 2, logback, Serilog, hclog, tracing, klog and `MongoDB`; the Elastic Common
/// Schema; journald's export format; Kubernetes audit events; typical nginx JSON; and the envelopes of Fluent
/// Bit, Vector, Filebeat, Loki, Splunk and Google Cloud Logging.
const KNOWN: [(Field, &[&str]); 7] = [
    (Field::Timestamp, TIME_KEYS),
    (Field::Severity, SEVERITY_KEYS),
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
        &[
            "kubernetes.deployment.name",
            "k8s.deployment.name",
            "k8s.statefulset.name",
            "k8s.daemonset.name",
            "k8s.cronjob.name",
            "service.name",
        ],
    ),
    (
        Field::Pod,
        &[
            "kubernetes.pod_name",
            "kubernetes.pod.name",
            "k8s.pod.name",
            "resource.labels.pod_name",
            "labels.pod",
        ],
    ),
    (
        Field::Container,
        &[
            "kubernetes.container_name",
            "kubernetes.container.name",
            "k8s.container.name",
            "resource.labels.container_name",
            "labels.container",
        ],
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
    name_bytes_max: usize,
}

const BUCKETS: usize = 64;

fn bucket(path: &str) -> usize {
    let first = path.as_bytes().first().map_or(0, u8::to_ascii_lowercase);
    (path.len() * 7 + usize::from(first)) % BUCKETS
}

impl FieldKeys {
    /// `container` holds the tags of a container's log. Its lines may name other namespaces and pods, as a
    /// controller's do, but cannot move there.
    pub(super) fn new(options: &ImportOptions, container: Option<&Entry>) -> Self {
        let mapping = &options.mapping;
        let mut keys =
            Self { keys: Vec::new(), buckets: std::array::from_fn(|_| Vec::new()), name_bytes_max: 0 };
        let is_tag = |field: Field| {
            matches!(field, Field::Namespace | Field::Deployment | Field::Pod | Field::Container)
        };
        let is_fixed = |field: Field, path: &str| {
            let names_own_workload = |tags: &Entry| path == "service.name" && tags.deployment.is_empty();
            is_tag(field) && !mapping.names(field) && container.is_some_and(|tags| !names_own_workload(tags))
        };
        mapping
            .keys()
            .into_iter()
            .filter(|key| !is_fixed(key.field, &key.path))
            .for_each(|key| keys.push(key, true));
        let of_shards: &[(Field, &[&str])] = if mapping.is_of_shards() { &shard::KNOWN } else { &[] };
        for (field, paths) in
            KNOWN.iter().chain(of_shards).filter(|(field, _)| mapping.fields().contains(field))
        {
            // A value that the caller specifies for all entries takes precedence over shipper conventions.
            let given: &str = match field {
                Field::Namespace => &options.namespace,
                Field::Deployment => &options.deployment,
                Field::Pod => &options.pod,
                Field::Container => &options.container,
                Field::Timestamp
                | Field::Severity
                | Field::Body
                | Field::Uri
                | Field::Bytes
                | Field::Start
                | Field::End => "",
            };
            if mapping.names(*field) || !given.is_empty() {
                continue;
            }
            for path in paths.iter().filter(|path| !is_fixed(*field, path)) {
                match mapping.is_of_shards() {
                    true => shard::spellings(mapping, *field, path)
                        .into_iter()
                        .for_each(|key| keys.push(key, false)),
                    false => keys.push(mapping.key(*field, path), false),
                }
            }
        }
        keys
    }

    fn push(&mut self, key: MappedKey, is_mapped: bool) {
        self.name_bytes_max = self.name_bytes_max.max(key.path.len());
        self.buckets[bucket(&key.path)].push(self.keys.len());
        self.keys.push(KnownKey { scale: Cell::new(SeverityScale::of_key(&key.path)), key, is_mapped });
    }

    /// Looks up a key. Mapped keys are case-sensitive; conventional keys are not.
    pub(super) fn slot(&self, path: &str) -> Option<KeyMatch> {
        self.buckets[bucket(path)].iter().find_map(|&at| {
            let known = &self.keys[at];
            let is_spelled_so = known.key.path == path;
            (is_spelled_so || !known.is_mapped && known.key.path.eq_ignore_ascii_case(path))
                .then_some(KeyMatch { at, is_spelled_so })
        })
    }

    /// Returns the index of a key.
    pub(super) fn find(&self, path: &str) -> Option<usize> {
        self.slot(path).map(|slot| slot.at)
    }

    pub(super) fn get(&self, at: usize) -> &KnownKey {
        &self.keys[at]
    }

    /// Parses the value of the key with this index as a severity. `name` is its spelling in the record;
    /// `has_key` reports the other keys.
    pub(super) fn severity_of(
        &self,
        at: usize,
        name: &str,
        value: &SourceValue<'_>,
        has_key: &dyn Fn(&str) -> bool,
    ) -> Option<Severity> {
        let key = self.keys[at].header_key(KeyRole::Severity, at);
        match value {
            SourceValue::Text(text) => self.severity(key, name, text, has_key),
            SourceValue::Bytes(bytes) => self.severity(key, name, std::str::from_utf8(bytes).ok()?, has_key),
            SourceValue::Number(text) => self.numeric_severity(key, name, text.parse().ok()?, has_key),
            SourceValue::Int(number) => self.numeric_severity(key, name, *number, has_key),
            SourceValue::Bool(_) | SourceValue::Float(_) | SourceValue::Time(_) | SourceValue::Json(_) => {
                None
            }
        }
    }

    /// Returns whether the mapping names a key nested in this one.
    pub(super) fn maps_within(&self, name: &str) -> bool {
        self.keys
            .iter()
            .take_while(|known| known.is_mapped)
            .any(|known| known.key.path.strip_prefix(name).is_some_and(|rest| rest.starts_with('.')))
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

    const fn header_key(&self, role: KeyRole, rank: usize) -> HeaderKey {
        HeaderKey { role, rank, is_mapped: self.is_mapped, is_weak: self.is_weak(), unit: self.key.unit }
    }

    /// Parses a value as a timestamp. Returns `None` if the key is only conventional and the value is not a
    /// plausible timestamp.
    pub(super) fn timestamp(
        &self,
        value: &SourceValue<'_>,
        written_ns: Option<i64>,
        reference_ns: Option<i64>,
    ) -> Option<ParsedTimestamp> {
        let (key, context) = (self.header_key(KeyRole::Time, 0), LineContext { written_ns, reference_ns });
        if let SourceValue::Text(text) = value {
            return key.timestamp(text, context);
        }
        let is_number = matches!(value, SourceValue::Int(_) | SourceValue::Number(_) | SourceValue::Float(_));
        key.if_plausible(value.timestamp(key.unit, context.reference()), is_number, context)
    }

    /// Returns whether a value can be the body: any value if the key is mapped, otherwise only text
    /// (including journald byte lists).
    pub(super) fn is_body(&self, value: &SourceValue<'_>) -> bool {
        self.is_mapped
            || match value {
                SourceValue::Text(text) => !text.trim().is_empty(),
                SourceValue::Bytes(bytes) => !bytes.trim_ascii().is_empty(),
                SourceValue::Json(json) => bytes_of_list(json).is_some(),
                _ => false,
            }
    }

    /// Returns whether shippers use this key for an application's entire log line rather than just its
    /// message.
    pub(super) fn is_raw(&self) -> bool {
        !self.is_mapped && RAW_LINE_KEYS.contains(&self.key.path.as_str())
    }
}

impl HeaderKeys for FieldKeys {
    fn header_key(&self, name: &str) -> Option<HeaderKey> {
        let at = self.find(name)?;
        match self.keys[at].key.field {
            Field::Timestamp => Some(self.keys[at].header_key(KeyRole::Time, at)),
            Field::Severity => Some(self.keys[at].header_key(KeyRole::Severity, at)),
            _ => None,
        }
    }

    fn name_bytes_max(&self) -> usize {
        self.name_bytes_max
    }

    fn with_scale(
        &self,
        key: HeaderKey,
        read: &mut dyn FnMut(&mut SeverityScale) -> Option<Severity>,
    ) -> Option<Severity> {
        let known = self.keys.get(key.rank)?;
        let mut scale = known.scale.get();
        let severity = read(&mut scale);
        known.scale.set(scale);
        severity
    }
}
