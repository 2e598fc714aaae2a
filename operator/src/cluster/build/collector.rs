//! The collectors' DaemonSet. Unlike the cluster's other pods, these follow the operator's version: offsets
//! and the queue are on the node's disk, so they resume after a restart.
//!
//! Not handled here: their namespace, ServiceAccount and permissions, which the chart creates.

use super::overrides::container_security;
use super::pods::env;
use super::{GRPC_PORT, Kind, Object};
use crate::cluster::amounts::bytes_of;
use crate::cluster::names::{COLLECTOR_NAMESPACE, Component, RESTART, ResourceNames, unowned_annotations};
use crate::crd::{Collector, SearchCluster, resources_or};
use kube::ResourceExt;
use serde_json::{Value, json};
use siltstone_access::kubernetes::NODE_NAMESPACE;

/// The upstream release whose modules the tests compile (`operator/tests/collector`).
const COLLECTOR_IMAGE: &str = "otel/opentelemetry-collector-k8s:0.164.0";

/// The annotation with the Unix time before which lines in rotated files are skipped.
pub(crate) const ROTATED_SINCE: &str = "siltstone.dev/rotated-since";

/// The pod annotation with the CA's certificate. A pod cannot mount a `ConfigMap` of another namespace.
const AUTHORITY: &str = "siltstone.dev/ca";

const NODE_LOGS: [&str; 5] = ["syslog", "messages", "kubelet.log", "kube-proxy.log", "containerd.log"];

/// The current file, and logrotate's names for the previous one.
const NODE_LOG_SUFFIXES: [&str; 3] = ["", ".1", "-????????"];

/// The group `adm`, which may read the system logs of Debian and Ubuntu.
const LOG_GROUP: u32 = 4;

/// The links in /var/log/pods point here on a node that uses Docker.
const DOCKER_LOGS: &str = "/var/lib/docker/containers";

/// Builds the DaemonSet, if the cluster has a collector. `authority` is the CA's certificate.
#[must_use]
pub(crate) fn collector(cluster: &SearchCluster, authority: &str, rotated_since: i64) -> Option<Object> {
    let settings = cluster.collector()?;
    let names = ResourceNames::of(cluster);
    // Without the operator's label, its caches and cost reports omit these pods, of which there can be
    // thousands.
    let labels = names.collector_selector();
    let restart = cluster.annotations().get(RESTART).map_or("", String::as_str);
    let mut body = json!({
        // An object of another namespace cannot be an owner, so the labels identify the cluster.
        "metadata": { "namespace": COLLECTOR_NAMESPACE, "ownerReferences": [], "labels": labels,
            "annotations": unowned_annotations() },
        "spec": {
            "selector": { "matchLabels": labels },
            "revisionHistoryLimit": 3,
            "updateStrategy": { "rollingUpdate": { "maxUnavailable": "25%" } },
            "template": {
                "metadata": { "labels": labels, "annotations": { RESTART: restart, AUTHORITY: authority } },
                "spec": pod(cluster, settings, &names, rotated_since),
            },
        },
    });
    body["metadata"]["annotations"][ROTATED_SINCE] = json!(rotated_since.to_string());
    Some(Object::plain(cluster, Component::Collector, Kind::DaemonSet, names.collector(), body))
}

fn variables(settings: &Collector, names: &ResourceNames, rotated_since: i64) -> Vec<Value> {
    // The collector's own errors during an outage would add to its backlog.
    let excluded = settings.exclude_namespaces.iter().flatten().map(String::as_str);
    let excluded = excluded.chain([COLLECTOR_NAMESPACE]).map(|name| format!("/var/log/pods/{name}_*/*/*"));
    let mut node_logs = settings.node_logs.clone().unwrap_or_else(|| NODE_LOGS.map(str::to_owned).into());
    if node_logs.is_empty() {
        // The receiver requires a path.
        node_logs.push("siltstone-no-node-logs".to_owned());
    }
    let node_files =
        node_logs.iter().flat_map(|glob| NODE_LOG_SUFFIXES.map(|end| format!("/node/var/log/{glob}{end}")));
    vec![
        env("CONFIG", include_str!("collector.yaml")),
        env("SILTSTONE_ENDPOINT", format!("{}:{GRPC_PORT}", names.host())),
        env("EXCLUDED_FILES", Value::from_iter(excluded).to_string()),
        env("ROTATED_SINCE", rotated_since.to_string()),
        env("NODE_FILES", Value::from_iter(node_files).to_string()),
        env("NODE_NAMESPACE", NODE_NAMESPACE),
        env("LEASE_NAME", names.collector()),
        env("LEASE_NAMESPACE", COLLECTOR_NAMESPACE),
        json!({ "name": "NODE_NAME", "valueFrom": { "fieldRef": { "fieldPath": "spec.nodeName" } } }),
    ]
}

fn pod(cluster: &SearchCluster, settings: &Collector, names: &ResourceNames, rotated_since: i64) -> Value {
    let resources = resources_or(settings.resources.as_ref(), ["50m", "100Mi", "800Mi"], None);
    let memory_bytes = resources.limits.as_ref().and_then(|limits| bytes_of(&limits.memory.as_ref()?.0));
    let mut variables = variables(settings, names, rotated_since);
    variables.extend(memory_bytes.map(|bytes| env("GOMEMLIMIT", format!("{:.0}", 0.75 * bytes))));
    // During an outage, the whole queue can be in memory, in batches that are being retried.
    variables.extend(memory_bytes.map(|bytes| env("QUEUE_BYTES", format!("{:.0}", 0.25 * bytes))));
    let mount =
        |name: &str, path: &str| json!({ "name": name, "mountPath": path, "readOnly": name != "state" });
    let state = format!("/var/lib/siltstone-collector/{}/{}", names.namespace, names.cluster);
    let token = json!({ "serviceAccountToken": { "audience": "siltstone", "path": "siltstone" } });
    let authority = json!({ "fieldPath": format!("metadata.annotations['{AUTHORITY}']") });
    let mut selector = settings.node_selector.clone().unwrap_or_default();
    // A hibernated cluster keeps the DaemonSet for its annotation, but it selects no node.
    let system = if cluster.spec.is_hibernated() { "hibernated" } else { "linux" };
    selector.insert("kubernetes.io/os".to_owned(), system.to_owned());
    let pull_secrets = cluster.spec.pods.iter().flat_map(|pods| pods.image_pull_secrets.iter().flatten());
    json!({
        "serviceAccountName": "collector",
        "enableServiceLinks": false,
        "nodeSelector": selector,
        "tolerations": [{ "operator": "Exists" }],
        "priorityClassName": settings.priority_class_name.as_deref().unwrap_or_default(),
        "imagePullSecrets": Value::from_iter(pull_secrets.map(|name| json!({ "name": name }))),
        // Only root can read the log files of pods, and SELinux denies them to the default type.
        "securityContext": { "runAsUser": 0, "supplementalGroups": [LOG_GROUP],
            "seLinuxOptions": { "type": "spc_t" }, "seccompProfile": { "type": "RuntimeDefault" } },
        "containers": [{
            "name": "collector",
            "image": settings.image.as_deref().unwrap_or(COLLECTOR_IMAGE),
            // Without the gate, offsets are saved before the lines are in the queue.
            "args": ["--config=env:CONFIG", "--feature-gates=stanza.synchronousLogEmitter"],
            "env": variables,
            "readinessProbe": { "httpGet": { "path": "/", "port": 13133 } },
            "resources": resources,
            "securityContext": container_security(),
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [mount("tls", "/tls"), mount("token", "/token"), mount("pods", "/var/log/pods"),
                mount("docker", DOCKER_LOGS), mount("node", "/node/var/log"), mount("state", "/state")],
        }],
        "volumes": [
            { "name": "tls", "downwardAPI": { "items": [{ "path": "ca.crt", "fieldRef": authority }] } },
            { "name": "token", "projected": { "sources": [token] } },
            { "name": "pods", "hostPath": { "path": "/var/log/pods" } },
            { "name": "docker", "hostPath": { "path": DOCKER_LOGS } },
            { "name": "node", "hostPath": { "path": "/var/log" } },
            { "name": "state", "hostPath": { "path": state, "type": "DirectoryOrCreate" } },
        ],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build(more: Value, authority: &str) -> Option<Value> {
        let mut spec = json!({"store": {"bucket": "b"}, "collector": {}});
        super::super::merge(&mut spec, more);
        let cluster = json!({"metadata": {"name": "logs", "namespace": "obs", "uid": "1"}, "spec": spec});
        collector(&serde_json::from_value(cluster).unwrap(), authority, 7).map(|object| object.body)
    }

    #[test]
    fn only_a_cluster_for_all_namespaces_has_a_collector_and_a_new_ca_restarts_it() {
        assert_eq!(build(json!({"namespaces": {"scope": "Own"}}), "a"), None);
        let template = |authority| build(json!({}), authority).unwrap()["spec"]["template"].take();
        assert_ne!(template("a"), template("b"));
    }

    #[test]
    fn the_default_image_is_the_release_that_the_tests_compile() {
        let mut modules = include_str!("../../../tests/collector/go.mod").lines();
        let core = modules.find_map(|line| line.strip_prefix("\tgo.opentelemetry.io/collector/otelcol v"));
        assert_eq!(COLLECTOR_IMAGE.strip_prefix("otel/opentelemetry-collector-k8s:"), core);
        assert!(include_str!("../../../../docs/guides/install.md").contains(COLLECTOR_IMAGE));
    }

    #[test]
    fn collectors_run_outside_the_clusters_namespace_and_can_read_with_selinux_and_docker() {
        let set = build(json!({}), "a").unwrap();
        assert_eq!(set["metadata"]["namespace"], COLLECTOR_NAMESPACE);
        assert_eq!(set["metadata"]["ownerReferences"], json!([]));
        let pod = &set["spec"]["template"]["spec"];
        assert_eq!(pod["securityContext"]["seLinuxOptions"]["type"], "spc_t");
        let docker = json!({"name": "docker", "mountPath": "/var/lib/docker/containers", "readOnly": true});
        assert!(pod["containers"][0]["volumeMounts"].as_array().unwrap().contains(&docker));
    }

    #[test]
    fn a_hibernated_cluster_selects_no_node_and_remembers_when_collection_began() {
        let set = build(json!({"hibernated": true}), "a").unwrap();
        assert_eq!(set["spec"]["template"]["spec"]["nodeSelector"]["kubernetes.io/os"], "hibernated");
        assert_eq!(set["metadata"]["annotations"][ROTATED_SINCE], "7");
    }
}
