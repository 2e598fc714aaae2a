//! Kubernetes events, as the collector's `k8s_objects` receiver sends them in watch mode.
//!
//! Each becomes a record like those of the `k8s_events` receiver. That receiver reports only the namespace of
//! the involved object, which the event's author chooses, and skips the events from before its start.
//!
//! A newly elected collector sends all existing events, so those that are already stored are removed here.
//! Ids would do that too, but their lookup searches a namespace's whole history on every write.

use super::OtlpReceiver;
use super::value::flattened;
use crate::caller::AuthenticatedCaller;
use axum::http::HeaderMap;
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, SeverityNumber};
use siltstone_core::Value;
use siltstone_query::TimeRange;
use siltstone_runtime::usage;
use siltstone_search::changes::workload_of_pod;
use siltstone_search::query::rows_with_values;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Requests the conversion. Without it, an event is stored as JSON, like any other object.
const HEADER: &str = "siltstone-kubernetes-events";

/// Identifies one state of an event. Each repetition has another.
const VERSION: &str = "k8s.event.version";

/// An event that is first seen this long after its creation comes from a listing. Creation times are rounded
/// down to a second.
const LISTED_AFTER_NS: i64 = 2_000_000_000;

/// After this, listed events are stored without a lookup: duplicates are better than a blocked sender.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

const RESOURCE_ATTRIBUTES: [(&str, &str); 8] = [
    ("k8s.namespace.name", "metadata.namespace"),
    ("k8s.node.name", "source.host"),
    ("k8s.object.kind", "involvedObject.kind"),
    ("k8s.object.name", "involvedObject.name"),
    ("k8s.object.uid", "involvedObject.uid"),
    ("k8s.object.fieldpath", "involvedObject.fieldPath"),
    ("k8s.object.api_version", "involvedObject.apiVersion"),
    ("k8s.object.resource_version", "involvedObject.resourceVersion"),
];

const RECORD_ATTRIBUTES: [(&str, &str); 7] = [
    ("k8s.event.reason", "reason"),
    ("k8s.event.action", "action"),
    ("k8s.event.start_time", "metadata.creationTimestamp"),
    ("k8s.event.name", "metadata.name"),
    ("k8s.event.uid", "metadata.uid"),
    ("k8s.event.reporting_controller", "reportingComponent"),
    ("k8s.event.reporting_instance", "reportingInstance"),
];

/// The fields that can have the time of the latest occurrence, in order of preference.
const TIMES: [&str; 5] =
    ["series.lastObservedTime", "lastTimestamp", "eventTime", "firstTimestamp", "metadata.creationTimestamp"];

/// An event that an earlier collector may have sent.
struct ListedEvent {
    namespace: String,
    version: String,
    time_ns: i64,
}

/// The fields of a watch notification, by dotted path.
struct Notification(BTreeMap<String, Value>);

impl Notification {
    fn of(record: &LogRecord) -> Option<Self> {
        let body = record.body.as_ref().filter(|body| matches!(body.value, Some(Any::KvlistValue(_))))?;
        let mut fields = BTreeMap::new();
        flattened(String::new(), Some(body.clone()), &mut |path, value| _ = fields.insert(path, value));
        let event = Self(fields);
        (event.text("kind") == Some("Event") && event.text("apiVersion") == Some("v1")).then_some(event)
    }

    fn field(&self, path: &str) -> Option<&Value> {
        self.0.get(&format!(".object.{path}"))
    }

    fn text(&self, path: &str) -> Option<&str> {
        match self.field(path)? {
            Value::Str(text) if !text.is_empty() => Some(text),
            _ => None,
        }
    }

    fn time_ns(&self, path: &str) -> Option<i64> {
        let time: jiff::Timestamp = self.text(path)?.parse().ok()?;
        i64::try_from(time.as_nanosecond()).ok().filter(|ns| *ns > 0)
    }

    fn attributes(&self, paths: &[(&str, &str)]) -> Vec<KeyValue> {
        paths.iter().filter_map(|(key, path)| Some(text_attribute(key, self.text(path)?))).collect()
    }

    /// Derives the workload from a generated name, because an event does not have its object's owner.
    fn workload(&self) -> Option<String> {
        let name = self.text("involvedObject.name")?;
        let pod = match self.text("involvedObject.kind")? {
            "Pod" => name.to_owned(),
            "ReplicaSet" | "Job" => format!("{name}-xxxxx"),
            _ => return None,
        };
        Some(workload_of_pod(&pod)).filter(|workload| *workload != name).map(str::to_owned)
    }

    fn is_listed(&self, observed_ns: u64) -> bool {
        let age_ns = |created_ns: i64| observed_ns.cast_signed().saturating_sub(created_ns);
        matches!(self.0.get(".type"), Some(Value::Str(change)) if change == "ADDED")
            && self.time_ns("metadata.creationTimestamp").is_some_and(|ns| age_ns(ns) > LISTED_AFTER_NS)
    }
}

fn attribute(key: &str, value: Any) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(AnyValue { value: Some(value) }), ..KeyValue::default() }
}

fn text_attribute(key: &str, text: &str) -> KeyValue {
    attribute(key, Any::StringValue(text.to_owned()))
}

/// Converts a resource that consists of one event, and returns the event if it comes from a listing.
fn convert(logs: &mut ResourceLogs) -> Option<ListedEvent> {
    let [scope] = logs.scope_logs.as_mut_slice() else { return None };
    let [record] = scope.log_records.as_mut_slice() else { return None };
    let event = Notification::of(record)?;
    let namespace = event.text("metadata.namespace")?.to_owned();
    let version = format!("{}/{}", event.text("metadata.uid")?, event.text("metadata.resourceVersion")?);
    let time_ns = TIMES.iter().find_map(|path| event.time_ns(path))?;

    let tags = &mut logs.resource.get_or_insert_default().attributes;
    *tags = event.attributes(&RESOURCE_ATTRIBUTES);
    tags.extend(event.workload().map(|name| text_attribute("k8s.deployment.name", &name)));

    record.attributes = event.attributes(&RECORD_ATTRIBUTES);
    record.attributes.push(text_attribute(VERSION, &version));
    if let Some(Value::Int(count)) = event.field("series.count").or_else(|| event.field("count")) {
        record.attributes.push(attribute("k8s.event.count", Any::IntValue(*count)));
    }
    record.time_unix_nano = time_ns.unsigned_abs();
    event.text("type").unwrap_or_default().clone_into(&mut record.severity_text);
    if record.severity_text == "Normal" {
        record.severity_number = SeverityNumber::Info.into();
    }
    let message = event.text("message").unwrap_or_default();
    record.body = Some(AnyValue { value: Some(Any::StringValue(message.to_owned())) });
    event.is_listed(record.observed_time_unix_nano).then_some(ListedEvent { namespace, version, time_ns })
}

impl OtlpReceiver {
    /// Converts the events of a request, and removes those that are already stored.
    pub(super) async fn prepare_events(
        &self,
        caller: &AuthenticatedCaller,
        headers: &HeaderMap,
        mut resources: Vec<ResourceLogs>,
    ) -> Vec<ResourceLogs> {
        if !headers.contains_key(HEADER) {
            return resources;
        }
        let listed: Vec<_> = resources.iter_mut().map(convert).collect();
        let mut by_namespace = BTreeMap::<&str, Vec<&ListedEvent>>::new();
        for event in listed.iter().flatten() {
            by_namespace.entry(&event.namespace).or_default().push(event);
        }
        let deadline = Instant::now() + LOOKUP_TIMEOUT;
        let mut stored = BTreeMap::new();
        for (namespace, events) in by_namespace {
            if Instant::now() < deadline
                && caller.may_write(namespace).await.unwrap_or(false)
                && let Ok(Some(versions)) =
                    timeout_at(deadline, self.stored_versions(namespace, &events)).await
            {
                stored.insert(namespace, versions);
            }
        }
        let mut is_stored = listed.iter().map(|event| {
            event.as_ref().is_some_and(|event| {
                stored.get(event.namespace.as_str()).is_some_and(|versions| versions.contains(&event.version))
            })
        });
        resources.retain(|_| is_stored.next() != Some(true));
        resources
    }

    /// Searches only the period of the events. Returns `None` if that fails.
    async fn stored_versions(&self, namespace: &str, events: &[&ListedEvent]) -> Option<BTreeSet<String>> {
        let times = events.iter().map(|event| event.time_ns);
        let range = TimeRange { start_ns: times.clone().min()?, end_ns: times.max()?.saturating_add(1) };
        let versions = Vec::from_iter(BTreeSet::from_iter(events.iter().map(|event| event.version.clone())));
        let manifest = self.metadata.manifest();
        let id = manifest.namespace_by_name(namespace)?.id;
        // `run` stops the search threads when the future is dropped.
        let search = usage::shared_step(&manifest, [(id, 1)]).run(async {
            let view = self.views.open_for_lookup(&manifest, namespace);
            usage::spawn_blocking(move || {
                let rows = rows_with_values(view.namespaces.first()?, VERSION, versions.clone(), Some(range))
                    .ok()?;
                Some(rows.into_iter().filter_map(|(index, _)| versions.get(index).cloned()).collect())
            })
            .await
        });
        search.await.ok()?.ok()?
    }
}
