//! From OTLP's log records to arrivals.
//!
//! What a record's resource leaves open, its own attributes may name: its namespace, pod, container and workload. Kubernetes events and Envoy's
//! access logs come so. Where both name one, the resource's counts and the record's stays an attribute.
//!
//! Sources: OpenTelemetry protocol 1.x (`opentelemetry/proto/logs/v1/logs.proto`), its log data model, its semantic conventions for Kubernetes
//! (`k8s.*`), and "Trace Context in non-OTLP Log Formats". What is deliberately not here: transport, admission, and a bound on nesting: the decoders
//! have one (100 messages in protobuf, 128 levels in JSON) and refuse the request that passes it, so that nothing is cut.

use super::value::{body_of, hex, journald_severity, typed};
use opentelemetry_proto::tonic::common::v1::{InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs};
use siltstone_core::{Entry, Severity, Value};
use siltstone_ingest::{Arrival, IngestError, REQUEST_BYTES_MAX};

/// How resources become tags.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtlpMapping {
    /// Whether `k8s.cluster.name`, where it is given, stands before the namespace's name with a '/' between.
    pub qualify_with_cluster: bool,
}

const NAMESPACE: &str = "k8s.namespace.name";
const CLUSTER: &str = "k8s.cluster.name";
const POD: &str = "k8s.pod.name";
const CONTAINER: &str = "k8s.container.name";

/// What a Kubernetes event is about.
const OBJECT_KIND: &str = "k8s.object.kind";
const OBJECT_NAME: &str = "k8s.object.name";

/// Names of a workload, the most telling first: what owns the ReplicaSet or Job comes before it, `service.name` is for what runs outside Kubernetes.
/// Beside them, the kind of object that has such a name.
const WORKLOADS: [(&str, &str); 7] = [
    ("k8s.deployment.name", "Deployment"),
    ("k8s.statefulset.name", "StatefulSet"),
    ("k8s.daemonset.name", "DaemonSet"),
    ("k8s.cronjob.name", "CronJob"),
    ("k8s.job.name", "Job"),
    ("k8s.replicaset.name", "ReplicaSet"),
    (SERVICE, ""),
];
const SERVICE: &str = "service.name";

/// Every record of a request, in order.
///
/// # Errors
/// [`IngestError::TooLarge`] where many records share so much that memory would not hold it for each of them.
pub(super) fn arrivals_of(resources: Vec<ResourceLogs>, mapping: OtlpMapping) -> Result<Vec<Arrival>, IngestError> {
    let mut arrivals = Vec::new();
    let mut bytes = 0_usize;
    for ResourceLogs { resource, scope_logs, .. } in resources {
        let mut of_resource = Tags::default();
        of_resource.add(resource.map(|resource| resource.attributes).unwrap_or_default());
        of_resource.name_object();
        for scope in scope_logs {
            let mut shared = of_resource.clone();
            shared.attributes.extend(scope.scope.map(scope_attributes).unwrap_or_default());
            bytes = bytes.saturating_add(shared.bytes().saturating_mul(scope.log_records.len()));
            if bytes > REQUEST_BYTES_MAX {
                return Err(IngestError::TooLarge { bytes, bytes_max: REQUEST_BYTES_MAX });
            }
            arrivals.extend(scope.log_records.into_iter().map(|record| arrival(record, shared.clone(), mapping)));
        }
    }
    Ok(arrivals)
}

/// What emitted the records: the names that OpenTelemetry gives to a scope's parts where there is no place for scopes, and its own attributes below
/// the same prefix. Source: OpenTelemetry specification, "Mapping to non-OTLP formats", "InstrumentationScope".
fn scope_attributes(scope: InstrumentationScope) -> Vec<(String, Value)> {
    let named = [("otel.scope.name", scope.name), ("otel.scope.version", scope.version)];
    let mut attributes: Vec<_> =
        named.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), Value::Str(text))).collect();
    attributes.extend(scope.attributes.into_iter().filter_map(|attribute| Some((format!("otel.scope.{}", attribute.key), typed(attribute.value?)?))));
    attributes
}

/// Where records belong, and their attributes: those of a resource, and then of each of its records.
#[derive(Clone, Debug, Default)]
struct Tags {
    namespace: String,
    pod: String,
    container: String,
    cluster: String,
    /// The place of its kind of name in [`WORKLOADS`], and the name.
    workload: Option<(usize, String)>,
    attributes: Vec<(String, Value)>,
}

impl Tags {
    /// Adds attributes of one level. What an outer one has named stays.
    fn add(&mut self, attributes: Vec<KeyValue>) {
        let is_open = [&self.namespace, &self.pod, &self.container].map(String::is_empty);
        for KeyValue { key, value, .. } in attributes {
            let Some(value) = value.and_then(typed) else { continue };
            match key.as_str() {
                NAMESPACE if is_open[0] => self.namespace = value.to_string(),
                POD if is_open[1] => self.pod = value.to_string(),
                CONTAINER if is_open[2] => self.container = value.to_string(),
                _ => {
                    if key == CLUSTER && self.cluster.is_empty() {
                        self.cluster = value.to_string();
                    }
                    let rank = WORKLOADS.iter().position(|(name, _)| *name == key);
                    match rank.filter(|rank| self.workload.as_ref().is_none_or(|(known, _)| rank < known)) {
                        Some(rank) => self.name_workload(rank, value),
                        None => self.attributes.push((key, value)),
                    }
                }
            }
        }
    }

    /// A more telling name than the one that is known, which becomes an attribute. That of a service is one in any case.
    fn name_workload(&mut self, rank: usize, value: Value) {
        let former = self.workload.replace((rank, value.to_string()));
        if let Some((former, name)) = former.filter(|(former, _)| WORKLOADS[*former].0 != SERVICE) {
            self.attributes.push((WORKLOADS[former].0.to_owned(), Value::Str(name)));
        }
        if WORKLOADS[rank].0 == SERVICE {
            self.attributes.push((SERVICE.to_owned(), value));
        }
    }

    /// An event of Kubernetes is found with the logs of what it is about.
    fn name_object(&mut self) {
        let text = |name: &str| self.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.to_string());
        let (Some(kind), Some(name)) = (text(OBJECT_KIND), text(OBJECT_NAME)) else { return };
        if kind == "Pod" && self.pod.is_empty() {
            self.pod = name;
        } else if let Some(rank) = WORKLOADS.iter().position(|(_, known)| *known == kind)
            && self.workload.as_ref().is_none_or(|(known, _)| rank < *known)
        {
            self.name_workload(rank, Value::Str(name));
        }
    }

    /// What a copy takes.
    fn bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let attributes = self.attributes.iter().map(|attribute| size_of_val(attribute) + attribute.0.len() + text(&attribute.1));
        attributes.sum::<usize>() + self.namespace.len() + self.pod.len() + self.container.len()
    }
}

fn arrival(record: LogRecord, mut tags: Tags, mapping: OtlpMapping) -> Arrival {
    tags.add(record.attributes);
    let mut add = |name: &str, value: Value| tags.attributes.push((name.to_owned(), value));
    for (name, id) in [("trace_id", &record.trace_id), ("span_id", &record.span_id)] {
        // All zeros means "none", as W3C trace context has it.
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
    let severity = if severity == Severity::UNSPECIFIED { journald_severity(record.body.as_ref()) } else { severity };
    if says_more(&record.severity_text, severity) {
        add("severity_text", Value::Str(record.severity_text));
    }
    let timestamp_ns = time(record.time_unix_nano);
    if timestamp_ns.is_none() && record.time_unix_nano != 0 {
        // After the year 2262: a mistake of the source that costs it no entry.
        add("time_unix_nano", Value::Str(record.time_unix_nano.to_string()));
    }
    let mut namespace = tags.namespace;
    if mapping.qualify_with_cluster && !tags.cluster.is_empty() && !namespace.is_empty() {
        namespace = format!("{}/{namespace}", tags.cluster);
    }
    let entry = Entry {
        namespace,
        deployment: tags.workload.map(|(_, name)| name).unwrap_or_default(),
        pod: tags.pod,
        container: tags.container,
        timestamp_ns,
        severity,
        body: record.body.and_then(|body| body.value).map(body_of).unwrap_or_default(),
        attributes: tags.attributes,
        vectors: Vec::new(),
    };
    Arrival { entry, observed_ns: time(record.observed_time_unix_nano) }
}

/// The number, or what the text means where there is none.
fn severity_of(number: i32, text: &str) -> Severity {
    match u8::try_from(number).map(Severity::from_number) {
        Ok(severity) if severity != Severity::UNSPECIFIED => severity,
        _ => Severity::from_name(text.trim()),
    }
}

/// Whether the source's own word for a severity tells more than the number: `NOTICE` does, `Warning` for a warning does not, nor does `INFO2` for 10.
fn says_more(text: &str, severity: Severity) -> bool {
    let word = text.trim().to_ascii_lowercase();
    let name = severity.name();
    let is_usual = match word.as_str() {
        "" => true,
        "warning" => name == "warn",
        "err" => name == "error",
        "information" | "informational" => name == "info",
        word => match word.strip_prefix(name) {
            Some("") => true,
            Some(digit) => digit.parse::<u8>().is_ok_and(|digit| digit == (severity.number().wrapping_sub(1)) % 4 + 1),
            None => false,
        },
    };
    !is_usual
}

/// OTLP says 0 for "unknown".
fn time(unix_nano: u64) -> Option<i64> {
    i64::try_from(unix_nano).ok().filter(|ns| *ns != 0)
}

#[cfg(test)]
#[path = "map_test.rs"]
mod tests;
