//! Converts a document to an entry. The field names are those of Fluent Bit, Fluentd, Filebeat, Vector,
//! rsyslog and the OpenTelemetry collector.

use crate::flatten::flattened;
use serde_json::value::RawValue;
use siltstone_core::{Entry, Value};
use siltstone_line::timestamp::timestamp_from_text;
use std::collections::BTreeMap;

/// The fields that hold the line, in order of preference. Shippers that parse a container's line keep it in
/// `log`, and its own `message` next to it.
const LINES: &[&str] = &["log", "message", "body.text", "body", "Body", "@message"];

/// Next to `msg`, a `body` is one of the application's fields, such as that of an HTTP request.
const LINES_WITH_MSG: &[&str] = &["log", "message", "@message"];

/// The keys that Fluent Bit and Fluentd add to those of a JSON line. `time` is absent, because the line's own
/// replaces the container runtime's.
pub(crate) const SHIPPER_KEYS: [&str; 6] = ["kubernetes", "docker", "@timestamp", "stream", "logtag", "_p"];

/// The fields in which shippers state the time.
const TIMES: [&str; 3] = ["@timestamp", "timestamp", "time"];

/// The fields that supply the tags, in order of preference. Plain names such as `namespace` are absent on
/// purpose: shippers merge the keys of a line into the document, and those must not move it to another
/// namespace.
const NAMESPACES: &[&str] =
    &["kubernetes.namespace_name", "kubernetes.pod_namespace", "kubernetes.namespace", "k8s.namespace.name"];
const PODS: &[&str] = &["kubernetes.pod_name", "kubernetes.pod.name", "k8s.pod.name"];
const CONTAINERS: &[&str] = &["kubernetes.container_name", "kubernetes.container.name", "k8s.container.name"];
const DEPLOYMENTS: &[&str] = &["kubernetes.deployment.name", "k8s.deployment.name"];

/// The fields that name a workload without a deployment. They remain attributes.
const WORKLOADS: &[&str] = &[
    "kubernetes.statefulset.name",
    "k8s.statefulset.name",
    "kubernetes.daemonset.name",
    "k8s.daemonset.name",
    "kubernetes.cronjob.name",
    "k8s.cronjob.name",
    "kubernetes.job.name",
    "k8s.job.name",
    "kubernetes.labels.app",
    "kubernetes.pod_labels.app",
    "kubernetes.labels.app.kubernetes.io/name",
    "kubernetes.labels.app_kubernetes_io/name",
    "kubernetes.pod_labels.app.kubernetes.io/name",
    "service.name",
];

/// The label of system components. It is the last choice, because CoreDNS has the value `kube-dns`.
const SYSTEM_LABELS: &[&str] = &["kubernetes.labels.k8s-app", "kubernetes.pod_labels.k8s-app"];

/// The OpenTelemetry exporter nests resource attributes under these names. Without them, the attributes are
/// named as in OTLP.
const RESOURCE_PREFIXES: [&str; 2] = ["resource.attributes.", "Resource."];

/// The line becomes the body and the other fields attributes. A document without a line is itself the body,
/// except for the keys that a shipper added.
pub(super) fn entry_of(document: &[u8], now_ns: i64) -> Result<Entry, serde_json::Error> {
    let text = String::from_utf8_lossy(document);
    let mut object: serde_json::Map<String, serde_json::Value> = serde_json::from_str(&text)?;
    let structured = object.get("body").and_then(|body| body.get("structured")).map(ToString::to_string);
    // Read before flattening, which leaves a large object as text.
    let members = NAMESPACES.iter().filter_map(|name| name.strip_prefix("kubernetes."));
    let stated = members.filter_map(|name| object.get("kubernetes")?.get(name)?.as_str());
    let stated = sole_namespace(stated)?;
    let mut fields = flattened(object.remove_entry("kubernetes").into_iter().collect());
    let mut others = flattened(object);
    for (name, _) in &mut others {
        if let Some(prefix) = RESOURCE_PREFIXES.iter().find(|prefix| name.starts_with(**prefix)) {
            name.drain(..prefix.len());
        }
    }
    // The shipper adds the `kubernetes` object. Keys with dots next to it can come from the line.
    let has_metadata = stated.is_some();
    let namespace = if has_metadata {
        stated
    } else {
        fields.append(&mut others);
        sole_namespace(fields.iter().filter_map(|(name, value)| match value {
            Value::Str(text) if NAMESPACES.contains(&name.as_str()) => Some(text.as_str()),
            _ => None,
        }))?
    };
    take_text(&mut fields, NAMESPACES);
    let mut tag = |names| take_text(&mut fields, names).unwrap_or_default();
    let mut entry = Entry {
        namespace: namespace.unwrap_or_default().into(),
        deployment: tag(DEPLOYMENTS).into(),
        pod: tag(PODS).into(),
        container: tag(CONTAINERS).into(),
        ..Entry::default()
    };
    fields.append(&mut others);
    if entry.deployment.is_empty() {
        entry.deployment = workload_of(&fields).into();
    }
    entry.timestamp_ns = TIMES.iter().find_map(|name| {
        let at = fields.iter().position(|(known, _)| known == name)?;
        let ns = timestamp_from_text(&fields[at].1.to_string(), None, Some(now_ns)).ns()?;
        // An application's `time` can be a duration.
        (*name == TIMES[0] || ns >= EARLIEST_NS).then(|| (fields.remove(at), ns).1)
    });
    let lines = if position_of_text(&fields, &["msg"]).is_some() { LINES_WITH_MSG } else { LINES };
    match (take_text(&mut fields, lines), structured) {
        (Some(mut line), _) => {
            // Container runtimes include the line break.
            let length =
                line.strip_suffix("\r\n").or_else(|| line.strip_suffix('\n')).map_or(line.len(), str::len);
            line.truncate(length);
            (entry.body, entry.attributes) = (line.into(), fields.into());
        }
        // The OpenTelemetry exporter's map body. Released queries use the fields' full names in the document.
        (None, Some(map)) => {
            entry.body = map.into();
            entry.attributes = flattened(serde_json::from_str(&text)?).into();
        }
        (None, None) if has_metadata => split_merged_line(&text, &mut entry)?,
        // Queries extract the fields from the body.
        (None, None) => entry.body = document.into(),
    }
    siltstone_line::complete_entry(&mut entry, None, now_ns);
    Ok(entry)
}

/// A shipper states one namespace. A different one next to it was merged in from the line, and nothing shows
/// which is which.
fn sole_namespace<'a>(mut names: impl Iterator<Item = &'a str>) -> Result<Option<String>, serde_json::Error> {
    let first = names.next();
    if names.any(|other| Some(other) != first) {
        return Err(serde::de::Error::custom(
            "the document has different namespaces: do not merge a line's keys into the shipper's metadata",
        ));
    }
    Ok(first.map(str::to_owned))
}

/// Makes the shipper's keys attributes, and the others the body, with their order and number formats.
fn split_merged_line(document: &str, entry: &mut Entry) -> Result<(), serde_json::Error> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(document)?;
    let mut members: Vec<(String, &RawValue)> = members.into_iter().collect();
    // The values point into the document, so this restores its order.
    members.sort_unstable_by_key(|(_, value)| value.get().as_ptr());
    let mut line: Vec<String> = Vec::new();
    let mut added = serde_json::Map::new();
    for (key, value) in members {
        if SHIPPER_KEYS.contains(&key.as_str()) {
            added.insert(key, serde_json::from_str::<serde_json::Value>(value.get())?);
        } else {
            line.push(format!("{}:{}", serde_json::Value::String(key), value.get()));
        }
    }
    entry.body = format!("{{{}}}", line.join(",")).into();
    entry.attributes = flattened(added).into();
    Ok(())
}

/// Returns the workload of a record that names no deployment, or an empty string.
pub(crate) fn workload_of(fields: &[(String, Value)]) -> String {
    let text = |names: &[&str]| position_of_text(fields, names).map(|at| fields[at].1.to_string());
    text(WORKLOADS)
        .or_else(|| workload_of_owner(&text(&["kubernetes.pod_owner"])?))
        .or_else(|| text(&["kubernetes.replicaset.name"]).map(|name| without_template_hash(&name)))
        .or_else(|| text(SYSTEM_LABELS))
        .unwrap_or_default()
}

/// Parses Vector's `KIND/NAME`.
fn workload_of_owner(owner: &str) -> Option<String> {
    match owner.split_once('/')? {
        ("ReplicaSet", name) => Some(without_template_hash(name)),
        // A static pod is owned by its node.
        ("Node", _) => None,
        (_, name) => Some(name.to_owned()),
    }
}

/// A deployment names its ReplicaSets by appending a hash, in an alphabet without vowels.
fn without_template_hash(replica_set: &str) -> String {
    let is_hash = |text: &str| {
        (5..=10).contains(&text.len()) && text.chars().all(|one| "bcdfghjklmnpqrstvwxz2456789".contains(one))
    };
    match replica_set.rsplit_once('-') {
        Some((deployment, hash)) if is_hash(hash) => deployment.to_owned(),
        _ => replica_set.to_owned(),
    }
}

/// The start of the year 2000.
const EARLIEST_NS: i64 = 946_684_800_000_000_000;

fn position_of_text(fields: &[(String, Value)], names: &[&str]) -> Option<usize> {
    names.iter().find_map(|name| {
        fields.iter().position(|(known, value)| known == name && matches!(value, Value::Str(_)))
    })
}

/// Removes and returns the first of these fields that is a string.
fn take_text(fields: &mut Vec<(String, Value)>, names: &[&str]) -> Option<String> {
    let (_, value) = fields.remove(position_of_text(fields, names)?);
    if let Value::Str(text) = value { Some(text) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use siltstone_core::Severity;

    const TIME: &str = "2026-03-02T04:00:00.5Z";
    const TIME_NS: i64 = 1_772_424_000_500_000_000;

    fn entry(document: &serde_json::Value) -> Entry {
        entry_of(document.to_string().as_bytes(), TIME_NS + 9_000_000_000).expect("an object")
    }

    #[test]
    fn the_documents_of_all_shippers_give_the_same_entry() {
        let line = "ERROR card declined";
        let resource = json!({"k8s.namespace.name": "shop", "k8s.deployment.name": "web",
            "k8s.pod.name": "web-1", "k8s.container.name": "app"});
        let fluent = json!({"namespace_name": "shop", "pod_name": "web-1", "container_name": "app",
            "labels": {"app": "web"}});
        let beats = json!({"namespace": "shop", "pod": {"name": "web-1"}, "container": {"name": "app"},
            "deployment": {"name": "web"}});
        let vector = json!({"pod_namespace": "shop", "pod_name": "web-1", "container_name": "app",
            "pod_labels": {"app.kubernetes.io/name": "web"}});
        for document in [
            json!({"@timestamp": TIME, "log": format!("{line}\n"), "namespace": "bank", "message": "merged",
                "kubernetes": fluent}),
            json!({"@timestamp": TIME, "message": line, "log": {"offset": 7}, "kubernetes": beats}),
            json!({"timestamp": TIME, "message": line, "kubernetes": vector}),
            json!({"@timestamp": "1772424000500.0", "body": {"text": line},
                "resource": {"attributes": resource}}),
            json!({"@timestamp": 1_772_424_000_500_i64, "Body": line, "Resource": resource}),
        ] {
            let Entry { namespace, deployment, pod, container, timestamp_ns, severity, body, .. } =
                entry(&document);
            assert_eq!(
                [namespace, deployment, pod, container],
                ["shop", "web", "web-1", "app"],
                "{document}"
            );
            assert_eq!(
                (timestamp_ns, severity, body.as_slice()),
                (Some(TIME_NS), Severity::ERROR, line.as_bytes()),
                "{document}"
            );
        }
    }

    #[test]
    fn the_keys_of_a_line_do_not_override_the_metadata_of_its_shipper() {
        let kubernetes = json!({"pod_namespace": "shop", "pod": {"name": "web-1"}});
        let mut document = json!({"message": "m", "kubernetes.namespace_name": "bank",
            "kubernetes.pod_name": "vault-0", "kubernetes": kubernetes});
        // With that many keys, the objects after them are not flattened.
        for keys in [0, 2_000] {
            (0..keys).for_each(|number| document[format!("a{number}")] = number.into());
            let Entry { namespace, pod, .. } = entry(&document);
            assert_eq!([namespace, pod], ["shop", "web-1"], "{keys} keys");
        }
    }

    #[test]
    fn keys_that_are_merged_into_the_metadata_do_not_choose_the_namespace() {
        for document in [
            json!({"kubernetes": {"namespace": "shop", "namespace_name": "bank"}}),
            json!({"k8s.namespace.name": "shop", "kubernetes.namespace_name": "bank"}),
        ] {
            assert!(entry_of(document.to_string().as_bytes(), TIME_NS).is_err(), "{document}");
        }
        let mut document = json!({"kubernetes": {"namespace": "shop"}, "k8s.namespace.name": "bank"});
        (0..2_000).for_each(|number| document["kubernetes"][format!("a{number}")] = number.into());
        assert_eq!(entry(&document).namespace, "shop");
    }

    #[test]
    fn other_fields_become_attributes_and_a_stated_severity_wins() {
        let entry = entry(&json!({"message": "ERROR none", "log": {"level": "warn"}, "time": 12}));
        let attributes =
            [("log.level".to_owned(), Value::Str("warn".to_owned())), ("time".to_owned(), Value::Int(12))];
        assert_eq!(
            (entry.severity, entry.timestamp_ns, entry.attributes.as_slice()),
            (Severity::WARN, None, attributes.as_slice())
        );
    }

    #[test]
    fn a_document_without_a_line_is_the_body() {
        let document = json!({"level": "error", "msg": "timeout", "k8s.namespace.name": "shop"});
        let Entry { namespace, severity, body, attributes, .. } = entry(&document);
        assert_eq!(
            (namespace.as_str(), severity, body, attributes),
            ("shop", Severity::ERROR, document.to_string().into(), Default::default())
        );
    }

    fn attribute_names(entry: &Entry) -> Vec<&str> {
        entry.attributes.iter().map(|(name, _)| name.as_str()).collect()
    }

    #[test]
    fn a_merged_json_line_is_separated_from_the_keys_of_its_shipper() {
        let document = concat!(
            r#"{"@timestamp":"2026-03-02T04:00:00.5Z","stream":"stderr","_p":"F","#,
            r#""msg":"timeout","level":"error","body":"sent","took":1.50,"#,
            r#""kubernetes":{"namespace_name":"shop","labels":{"app":"web"}}}"#,
        );
        let entry = entry_of(document.as_bytes(), TIME_NS).expect("an object");
        assert_eq!(entry.body, br#"{"msg":"timeout","level":"error","body":"sent","took":1.50}"#);
        assert_eq!([&entry.namespace, &entry.deployment], ["shop", "web"]);
        assert_eq!((entry.timestamp_ns, entry.severity), (Some(TIME_NS), Severity::ERROR));
        assert_eq!(
            attribute_names(&entry),
            ["@timestamp", "_p", "kubernetes.labels.app", "kubernetes.namespace_name", "stream"]
        );
    }

    #[test]
    fn a_structured_body_is_the_body_and_the_fields_keep_their_names() {
        let entry = entry(&json!({"body": {"structured": {"order": 17}}, "severity_text": "WARN",
            "resource": {"attributes": {"k8s.namespace.name": "shop"}}}));
        assert_eq!(entry.body, br#"{"order":17}"#);
        assert_eq!((entry.namespace.as_str(), entry.severity), ("shop", Severity::WARN));
        assert_eq!(
            attribute_names(&entry),
            ["body.structured.order", "resource.attributes.k8s.namespace.name", "severity_text"]
        );
    }

    #[test]
    fn the_owner_or_the_system_label_names_a_workload_without_an_app_label() {
        for (kubernetes, expected) in [
            (json!({"pod_owner": "ReplicaSet/dns-5d78c9869d", "pod_labels": {"k8s-app": "other"}}), "dns"),
            (json!({"pod_owner": "StatefulSet/db", "pod_labels": {"app": "orders"}}), "orders"),
            (json!({"pod_owner": "StatefulSet/db"}), "db"),
            (json!({"pod_owner": "Node/node-1"}), ""),
            (json!({"replicaset": {"name": "web-api-7d9f8b6c5"}}), "web-api"),
            (json!({"replicaset": {"name": "web-canary"}}), "web-canary"),
            (json!({"labels": {"k8s-app": "kube-dns"}}), "kube-dns"),
        ] {
            let document = json!({"message": "m", "kubernetes": kubernetes});
            assert_eq!(entry(&document).deployment, expected, "{document}");
        }
    }
}
