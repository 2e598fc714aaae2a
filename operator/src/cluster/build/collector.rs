//! The collector's DaemonSet and permissions. Unlike the cluster's other pods, these follow the operator's
//! version: a restart loses nothing, because offsets and the queue are on the node's disk.

use super::bindings::binding;
use super::overrides::container_security;
use super::pods::env;
use super::{GRPC_PORT, Kind, Object};
use crate::cluster::amounts::bytes_of;
use crate::cluster::names::{Component, RESTART, ResourceNames};
use crate::cluster::spec_digests::digest;
use crate::crd::{Collector, SearchCluster, resources_or};
use kube::ResourceExt;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The tests compile this version (`operator/tests/collector`).
pub const COLLECTOR_IMAGE: &str = "otel/opentelemetry-collector-k8s:0.164.1";

/// The chart's ClusterRoles. The quickstart of earlier releases has one named `siltstone-collector`.
const CLUSTER_ROLE: &str = "siltstone-managed-collector";
const LEASE_ROLE: &str = "siltstone-collector-lease";

const NODE_LOGS: [&str; 5] = ["syslog", "messages", "kubelet.log", "kube-proxy.log", "containerd.log"];

/// The group `adm`, which may read the system logs of Debian and Ubuntu.
const LOG_GROUP: u32 = 4;

/// Builds the collector's objects. `authority` is the content of the CA's `ConfigMap`, if it exists yet.
#[must_use]
pub(crate) fn collector(
    cluster: &SearchCluster,
    authority: Option<&BTreeMap<String, String>>,
) -> Vec<Object> {
    let Some(settings) = cluster.collector() else { return Vec::new() };
    let names = ResourceNames::of(cluster);
    let name = names.of_component(Component::Collector);
    let bound = |kind, role| {
        binding(cluster, Component::Collector, kind, format!("{}:collector", names.binding()), role)
    };
    let mut objects = vec![
        Object::plain(cluster, Component::Collector, Kind::ServiceAccount, name.clone(), json!({})),
        bound(Kind::ClusterRoleBinding, CLUSTER_ROLE),
        bound(Kind::RoleBinding, LEASE_ROLE),
    ];
    if authority.is_some() {
        // A collector reads the CA only at startup.
        let restart = digest(&(authority, cluster.annotations().get(RESTART)));
        // Without the operator's label, its caches and cost reports omit these pods, of which there can be
        // thousands.
        let labels = names.selector(Component::Collector);
        let body = json!({ "spec": {
            "selector": { "matchLabels": labels },
            "revisionHistoryLimit": 3,
            "updateStrategy": { "rollingUpdate": { "maxUnavailable": "25%" } },
            "template": { "metadata": { "labels": labels, "annotations": { RESTART: restart } },
                "spec": pod(cluster, settings, &names) },
        } });
        objects.push(Object::plain(cluster, Component::Collector, Kind::DaemonSet, name, body));
    }
    objects
}

fn pod(cluster: &SearchCluster, settings: &Collector, names: &ResourceNames) -> Value {
    let name = names.of_component(Component::Collector);
    let resources = resources_or(settings.resources.as_ref(), ["50m", "100Mi", "800Mi"], None);
    let memory_bytes = resources.limits.as_ref().and_then(|limits| bytes_of(&limits.memory.as_ref()?.0));
    // The collector's own errors during an outage would add to its backlog.
    let excluded = settings.exclude_namespaces.iter().flatten().map(|namespace| format!("{namespace}_*_"));
    let excluded = excluded.chain([format!("{}_{name}-", names.namespace)]);
    let mut node_logs = settings.node_logs.clone().unwrap_or_else(|| NODE_LOGS.map(str::to_owned).into());
    if node_logs.is_empty() {
        // The receiver requires a path.
        node_logs.push("siltstone-no-node-logs".to_owned());
    }
    let list = |paths: Vec<String>| json!(paths).to_string();
    let mut variables = vec![
        env("CONFIG", include_str!("collector.yaml")),
        env("SILTSTONE_ENDPOINT", format!("{}:{GRPC_PORT}", names.host())),
        env(
            "EXCLUDED_FILES",
            list(excluded.map(|start| format!("/var/log/pods/{start}*/*/*.log")).collect()),
        ),
        env("NODE_FILES", list(node_logs.iter().map(|glob| format!("/node/var/log/{glob}")).collect())),
        env("LEASE_NAME", &name),
        env("LEASE_NAMESPACE", &names.namespace),
        json!({ "name": "NODE_NAME", "valueFrom": { "fieldRef": { "fieldPath": "spec.nodeName" } } }),
    ];
    variables.extend(memory_bytes.map(|bytes| env("GOMEMLIMIT", format!("{:.0}", 0.75 * bytes))));
    let mount =
        |name: &str, path: &str| json!({ "name": name, "mountPath": path, "readOnly": name != "state" });
    let state = format!("/var/lib/siltstone-collector/{}/{}", names.namespace, names.cluster);
    let token = json!({ "serviceAccountToken": { "audience": "siltstone", "path": "siltstone" } });
    let mut selector = settings.node_selector.clone().unwrap_or_default();
    selector.insert("kubernetes.io/os".to_owned(), "linux".to_owned());
    let pull_secrets = cluster.spec.pods.iter().flat_map(|pods| pods.image_pull_secrets.iter().flatten());
    json!({
        "serviceAccountName": name,
        "enableServiceLinks": false,
        "nodeSelector": selector,
        "tolerations": [{ "operator": "Exists" }],
        "priorityClassName": settings.priority_class_name.as_deref().unwrap_or_default(),
        "imagePullSecrets": Value::from_iter(pull_secrets.map(|name| json!({ "name": name }))),
        // Only root can read the log files of pods.
        "securityContext": { "runAsUser": 0, "supplementalGroups": [LOG_GROUP],
            "seccompProfile": { "type": "RuntimeDefault" } },
        "containers": [{
            "name": "collector",
            "image": settings.image.as_deref().unwrap_or(COLLECTOR_IMAGE),
            "args": ["--config=env:CONFIG"],
            "env": variables,
            "readinessProbe": { "httpGet": { "path": "/", "port": 13133 } },
            "resources": resources,
            "securityContext": container_security(),
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [mount("tls", "/tls"), mount("token", "/token"), mount("pods", "/var/log/pods"),
                mount("node", "/node/var/log"), mount("state", "/state")],
        }],
        "volumes": [
            { "name": "tls", "configMap": { "name": names.authority() } },
            { "name": "token", "projected": { "sources": [token] } },
            { "name": "pods", "hostPath": { "path": "/var/log/pods" } },
            { "name": "node", "hostPath": { "path": "/var/log" } },
            { "name": "state", "hostPath": { "path": state, "type": "DirectoryOrCreate" } },
        ],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_for_all_namespaces_has_a_collector_and_a_new_ca_restarts_it() {
        let build = |scope: &str, authority: &str| {
            let spec = json!({"store": {"bucket": "b"}, "collector": {}, "namespaces": {"scope": scope}});
            let cluster = SearchCluster::new("logs", serde_json::from_value(spec).unwrap());
            collector(&cluster, Some(&[("ca.crt".to_owned(), authority.to_owned())].into()))
        };
        assert_eq!(build("Own", "a"), []);
        let (one, other) = (build("All", "a"), build("All", "b"));
        assert!(
            one[..3] == other[..3] && one[3].body["spec"]["template"] != other[3].body["spec"]["template"]
        );
    }
}
