//! Converts OTLP log records to entries.
//!
//! If the resource does not specify the namespace, pod, container or workload, the record's own attributes
//! may, as in Kubernetes events and Envoy access logs. If both do, the resource wins and the record's value
//! remains an attribute. Fluent Bit merges the keys of a line into the record's attributes, so its own
//! metadata wins over those.
//!
//! Sources: OpenTelemetry protocol 1.x (`opentelemetry/proto/logs/v1/logs.proto`), its log data model, its
//! semantic conventions for Kubernetes (`k8s.*`), and "Trace Context in non-OTLP Log Formats".
//!
//! Not handled here: transport, admission and the nesting limit. The decoders reject a request nested deeper
//! than 100 messages in protobuf or 128 levels in JSON, so nothing is truncated.

use super::value::{body_of, flattened, hex};
use crate::elasticsearch::{SHIPPER_KEYS, workload_of};
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs};
use siltstone_core::{Entry, Severity, Value};
use siltstone_ingest::{IncomingEntry, IngestError, WriteMemory};
use siltstone_line::complete_entry;
use siltstone_line::timestamp::in_nanoseconds;

/// How resources become tags.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtlpMapping {
    /// Whether to prefix the namespace with `k8s.cluster.name` and a '/', if that attribute is present.
    pub qualify_with_cluster: bool,
}

/// The attribute that retains an implausible timestamp.
pub(super) const TIME_ATTRIBUTE: &str = "time_unix_nano";

/// The namespace in the metadata of Fluent Bit's `kubernetes` filter.
const FLUENT_BIT_NAMESPACE: &str = "kubernetes.namespace_name";

const NAMESPACE: &str = "k8s.namespace.name";
const CLUSTER: &str = "k8s.cluster.name";
const POD: &str = "k8s.pod.name";
const CONTAINER: &str = "k8s.container.name";

/// The attributes that identify the subject of a Kubernetes event.
const OBJECT_KIND: &str = "k8s.object.kind";
const OBJECT_NAME: &str = "k8s.object.name";

/// The attributes that name a workload, with their object kinds, in order of preference. An owner precedes
/// its ReplicaSet or Job, and `service.name` covers workloads outside Kubernetes.
const WORKLOADS: [(&str, &str); 7] = [
    ("k8s.deployment.name", "Deployment"),
    ("k8s.statefulset.name", "StatefulSet"),
    ("k8s.daemonset.name", "DaemonSet"),
    ("k8s.cronjob.name", "CronJob"),
    ("k8s.job.name", "Job"),
    ("k8s.replicaset.name", "ReplicaSet"),
    ("service.name", ""),
];

/// Converts every record of a request, in order. Fails if copying the shared attributes to every record would
/// use too much memory.
pub(super) fn arrivals_of(
    resources: Vec<ResourceLogs>,
    mapping: OtlpMapping,
    now_ns: i64,
    memory: &mut WriteMemory,
) -> Result<Vec<IncomingEntry>, IngestError> {
    let mut arrivals = Vec::new();
    for ResourceLogs { resource, scope_logs, .. } in resources {
        let mut of_resource = RecordTags::default();
        of_resource.add(resource.map(|resource| resource.attributes).unwrap_or_default());
        of_resource.name_object();
        if of_resource.namespace.is_empty() {
            of_resource.name_from_fluent_bit();
        }
        for scope in scope_logs {
            let mut shared = of_resource.clone();
            shared.attributes.extend(scope.scope.map(scope_attributes).unwrap_or_default());
            memory.add(shared.bytes().saturating_mul(scope.log_records.len()))?;
            arrivals.extend(
                scope.log_records.into_iter().map(|record| arrival(record, shared.clone(), mapping, now_ns)),
            );
        }
    }
    Ok(arrivals)
}

/// Converts an instrumentation scope to attributes, using OpenTelemetry's names for formats without scopes
/// and the same prefix for the scope's own attributes. Source: OpenTelemetry specification, "Mapping to
/// non-OTLP formats", "InstrumentationScope".
fn scope_attributes(scope: InstrumentationScope) -> Vec<(String, Value)> {
    let named = [("otel.scope.name", scope.name), ("otel.scope.version", scope.version)];
    let mut attributes: Vec<_> = named
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(name, text)| (name.to_owned(), Value::Str(text)))
        .collect();
    for KeyValue { key, value, .. } in scope.attributes {
        flattened(format!("otel.scope.{key}"), value, &mut |name, value| attributes.push((name, value)));
    }
    attributes
}

/// The tags and attributes collected from a resource and then from one of its records.
#[derive(Clone, Debug, Default)]
struct RecordTags {
    namespace: String,
    pod: String,
    container: String,
    cluster: String,
    /// The index of the attribute in [`WORKLOADS`], and the workload name.
    workload: Option<(usize, String)>,
    attributes: Vec<(String, Value)>,
}

impl RecordTags {
    /// Adds the attributes of one level. Tags set by an outer level are not overwritten.
    fn add(&mut self, attributes: Vec<KeyValue>) {
        let is_open = [&self.namespace, &self.pod, &self.container].map(String::is_empty);
        for KeyValue { key, value, .. } in attributes {
            flattened(key, value, &mut |key, value| match key.as_str() {
                NAMESPACE if is_open[0] => self.namespace = value.to_string(),
                POD if is_open[1] => self.pod = value.to_string(),
                CONTAINER if is_open[2] => self.container = value.to_string(),
                _ => {
                    // The cluster can be part of the namespace, so an inner level must not add it.
                    if key == CLUSTER && is_open[0] && self.cluster.is_empty() {
                        self.cluster = value.to_string();
                    }
                    let rank = WORKLOADS.iter().position(|(name, _)| *name == key);
                    match rank.filter(|rank| self.workload.as_ref().is_none_or(|(known, _)| rank < known)) {
                        Some(rank) => self.name_workload(rank, value),
                        None => self.attributes.push((key, value)),
                    }
                }
            });
        }
    }

    /// Adds the attributes of a record. Next to Fluent Bit's metadata, the others are keys of the line, and
    /// set no tag.
    fn add_record(&mut self, mut attributes: Vec<KeyValue>) {
        let has_metadata = |pair: &KeyValue| is_metadata(pair) || pair.key == FLUENT_BIT_NAMESPACE;
        if !self.namespace.is_empty() || !attributes.iter().any(has_metadata) {
            return self.add(attributes);
        }
        let metadata: Vec<_> = attributes.extract_if(.., |pair| is_metadata(pair)).collect();
        for KeyValue { key, value, .. } in attributes.into_iter().chain(metadata) {
            flattened(key, value, &mut |key, value| self.attributes.push((key, value)));
        }
    }

    /// Replaces the workload name with a preferred one. It also remains an attribute, which records its kind,
    /// unless it is a deployment's.
    fn name_workload(&mut self, rank: usize, value: Value) {
        self.workload = Some((rank, value.to_string()));
        if rank > 0 {
            self.attributes.push((WORKLOADS[rank].0.to_owned(), value));
        }
    }

    /// Tags a Kubernetes event with its subject, so that it is found together with that object's logs.
    fn name_object(&mut self) {
        let text = |name: &str| {
            self.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string())
        };
        let (Some(kind), Some(name)) = (text(OBJECT_KIND), text(OBJECT_NAME)) else { return };
        if kind == "Pod" && self.pod.is_empty() {
            self.pod = name;
        } else if let Some(rank) = WORKLOADS.iter().position(|(_, known)| *known == kind)
            && self.workload.as_ref().is_none_or(|(known, _)| rank < *known)
        {
            self.name_workload(rank, Value::Str(name));
        }
    }

    /// Fills in missing tags from the attributes of Fluent Bit's `kubernetes` filter, which remain.
    fn name_from_fluent_bit(&mut self) {
        // The filter appends its keys to those of the line, which must not choose the namespace.
        let text = |name: &str| {
            self.attributes.iter().rfind(|(known, _)| known == name).map(|(_, value)| value.to_string())
        };
        let Some(namespace) = text(FLUENT_BIT_NAMESPACE) else { return };
        let (pod, container) = (text("kubernetes.pod_name"), text("kubernetes.container_name"));
        self.namespace = namespace;
        if self.pod.is_empty() {
            self.pod = pod.unwrap_or_default();
        }
        if self.container.is_empty() {
            self.container = container.unwrap_or_default();
        }
        if self.workload.is_none() {
            self.workload = Some((WORKLOADS.len(), workload_of(&self.attributes)));
        }
    }

    /// The memory used by a copy.
    fn bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let attributes = self
            .attributes
            .iter()
            .map(|attribute| size_of_val(attribute) + attribute.0.len() + text(&attribute.1));
        attributes.sum::<usize>() + self.namespace.len() + self.pod.len() + self.container.len()
    }
}

/// Whether an attribute is the map that Fluent Bit's `kubernetes` filter adds.
fn is_metadata(pair: &KeyValue) -> bool {
    match &pair.value {
        Some(AnyValue { value: Some(Any::KvlistValue(inner)) }) if pair.key == "kubernetes" => {
            inner.values.iter().any(|member| member.key == "namespace_name")
        }
        _ => false,
    }
}

/// Removes and returns the keys that Fluent Bit added to a JSON line. It sends its whole record as the body
/// if that has no `log` or `message`.
fn take_shipper_keys(body: Option<&mut AnyValue>) -> Vec<KeyValue> {
    let Some(AnyValue { value: Some(Any::KvlistValue(map)) }) = body else { return Vec::new() };
    if !map.values.iter().any(is_metadata) {
        return Vec::new();
    }
    map.values.extract_if(.., |pair| SHIPPER_KEYS.contains(&pair.key.as_str())).collect()
}

fn arrival(mut record: LogRecord, mut tags: RecordTags, mapping: OtlpMapping, now_ns: i64) -> IncomingEntry {
    tags.add_record(record.attributes);
    if tags.namespace.is_empty() {
        // If the attributes have the metadata, the body is entirely the application's.
        if tags.attributes.iter().all(|(name, _)| name != FLUENT_BIT_NAMESPACE) {
            tags.add(take_shipper_keys(record.body.as_mut()));
        }
        tags.name_from_fluent_bit();
    }
    let mut add = |name: &str, value: Value| tags.attributes.push((name.to_owned(), value));
    for (name, id) in [("trace_id", &record.trace_id), ("span_id", &record.span_id)] {
        // All zeros means "none" in W3C trace context.
        if id.iter().any(|byte| *byte != 0) {
            add(name, Value::Str(hex(id)));
        }
    }
    // The other bits are reserved.
    if let flags @ 1.. = record.flags & 0xff {
        add("trace_flags", Value::Str(format!("{flags:02x}")));
    }
    if !record.event_name.is_empty() {
        add("event_name", Value::Str(record.event_name));
    }
    if record.dropped_attributes_count != 0 {
        add("otel.dropped_attributes_count", Value::Int(record.dropped_attributes_count.into()));
    }
    let severity = severity_of(record.severity_number, &record.severity_text);
    // Queries derive the text where it is the name of the severity in uppercase, as it usually is.
    let is_derivable =
        record.severity_text.bytes().eq(severity.name().bytes().map(|letter| letter.to_ascii_uppercase()));
    if !record.severity_text.is_empty() && !is_derivable {
        add("severity_text", Value::Str(record.severity_text));
    }
    let timestamp_ns = time(record.time_unix_nano);
    if timestamp_ns.is_none() && record.time_unix_nano != 0 {
        // A time after the year 2262 is a bug in the source, but the entry is still accepted.
        add(TIME_ATTRIBUTE, Value::Str(record.time_unix_nano.to_string()));
    }
    let mut namespace = tags.namespace;
    if mapping.qualify_with_cluster && !tags.cluster.is_empty() && !namespace.is_empty() {
        namespace = format!("{}/{namespace}", tags.cluster);
    }
    let mut entry = Entry {
        namespace: namespace.into(),
        deployment: tags.workload.map(|(_, name)| name).unwrap_or_default().into(),
        pod: tags.pod.into(),
        container: tags.container.into(),
        timestamp_ns,
        severity,
        body: record.body.and_then(|body| body.value).map(body_of).unwrap_or_default().into(),
        attributes: tags.attributes.into(),
        vectors: Vec::new(),
    };
    let observed_ns = time(record.observed_time_unix_nano).map(|number| in_nanoseconds(number, now_ns));
    complete_entry(&mut entry, observed_ns, now_ns);
    IncomingEntry { observed_ns, ..entry.into() }
}

/// Returns the severity from the number, falling back to the text.
fn severity_of(number: i32, text: &str) -> Severity {
    match u8::try_from(number).map(Severity::from_number) {
        Ok(severity) if severity != Severity::UNSPECIFIED => severity,
        _ => Severity::from_name(text.trim()),
    }
}

/// In OTLP, 0 means unknown.
fn time(unix_nano: u64) -> Option<i64> {
    i64::try_from(unix_nano).ok().filter(|ns| *ns != 0)
}

#[cfg(test)]
#[path = "map_test.rs"]
mod tests;
