//! The parts of the pod template that all components share.

use super::merge;
use crate::cluster::names::{Component, ResourceNames};
use crate::crd::{Pods, Resources, SearchCluster, resources_or};
use serde_json::{Value, json};

/// The user ID that the container runs as.
const USER: i64 = 1000;

/// A container, and the additional settings of its pod.
pub(super) struct Process<'a> {
    pub(super) component: Component,
    pub(super) image: &'a str,
    pub(super) args: Vec<String>,
    pub(super) env: Vec<Value>,
    pub(super) resources: Option<&'a Resources>,
    /// The default CPU request, memory request and memory limit.
    pub(super) defaults: [&'a str; 3],
    /// Additional container fields.
    pub(super) container: Value,
    /// Additional pod fields.
    pub(super) pod: Value,
    /// Volumes and their mount paths.
    pub(super) volumes: Vec<(Value, &'static str)>,
}

/// Builds an environment variable.
pub(super) fn env(name: &str, value: impl Into<String>) -> Value {
    json!({ "name": name, "value": value.into() })
}

/// Returns the environment variables for accessing the object store.
pub(super) fn store_env(cluster: &SearchCluster) -> Vec<Value> {
    let store = &cluster.spec.store;
    // Without keys, the SDK would query the instance metadata service, which is never intended here.
    let mut all = vec![env("SILTSTONE_STORE", store.url()), env("AWS_EC2_METADATA_DISABLED", "true")];
    for key in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        all.extend(store.secret_name.as_ref().map(|name| json!({ "name": key, "valueFrom": { "secretKeyRef": { "name": name, "key": key } } })));
    }
    all
}

/// Returns the environment variables for the cluster's certificate, used by servers and clients.
pub(super) fn tls_env() -> Vec<Value> {
    vec![env("SILTSTONE_TLS_CA", "/tls/ca.crt"), env("SILTSTONE_TLS_CERT", "/tls/tls.crt"), env("SILTSTONE_TLS_KEY", "/tls/tls.key")]
}

/// Builds a pod template.
pub(super) fn template(cluster: &SearchCluster, process: Process<'_>) -> Value {
    let names = ResourceNames::of(cluster);
    let Process { component, image, args, env, resources, defaults, container, pod, volumes } = process;
    let mut all_volumes = vec![json!({ "name": "tls", "secret": { "secretName": names.tls() } }), json!({ "name": "tmp", "emptyDir": {} })];
    let mut mounts = vec![json!({ "name": "tls", "mountPath": "/tls", "readOnly": true }), json!({ "name": "tmp", "mountPath": "/tmp" })];
    for (volume, path) in volumes {
        mounts.push(json!({ "name": volume["name"], "mountPath": path }));
        // A volume with only a name comes from the workload's claim templates.
        all_volumes.extend(volume.as_object().is_some_and(|fields| fields.len() > 1).then_some(volume));
    }
    let mut main = json!({
        "name": "siltstone",
        "image": image,
        "args": args,
        "env": env,
        "resources": resources_or(resources, defaults),
        "securityContext": { "readOnlyRootFilesystem": true, "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
        // The last log lines explain why it exited, and are shown in the status.
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts,
    });
    merge(&mut main, container);
    let security = json!({
        "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER, "runAsNonRoot": true, "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": { "type": "RuntimeDefault" },
    });
    let mut spec = json!({ "securityContext": security, "containers": [main], "volumes": all_volumes });
    place(&mut spec, cluster.spec.pods.as_ref(), &names, component);
    merge(&mut spec, pod);
    json!({ "metadata": { "labels": names.labels(component) }, "spec": spec })
}

/// Returns the pod fields that spread a component's pods over nodes, where possible.
fn spread(names: &ResourceNames, component: Component) -> Value {
    let mut others = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": names.selector(component) } });
    if matches!(component, Component::Indexer | Component::Embedder) {
        // Count only pods of the same template. Those that a rollout is about to stop would push the new ones onto one node.
        merge(&mut others, json!({ "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "matchLabelKeys": ["pod-template-hash"] }));
        return json!({ "topologySpreadConstraints": [others] });
    }
    let apart = json!([{ "weight": 100, "podAffinityTerm": others }]);
    json!({ "affinity": { "podAntiAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": apart } } })
}

/// Applies the spec's scheduling settings. By default, pods are spread over nodes.
fn place(spec: &mut Value, pods: Option<&Pods>, names: &ResourceNames, component: Component) {
    let default = Pods::default();
    let Pods { node_selector, tolerations, affinity, priority_class_name, image_pull_secrets } = pods.unwrap_or(&default);
    merge(spec, affinity.as_ref().map_or_else(|| spread(names, component), |affinity| json!({ "affinity": affinity })));
    if let Some(selector) = node_selector {
        spec["nodeSelector"] = json!(selector);
    }
    if let Some(name) = priority_class_name {
        spec["priorityClassName"] = json!(name);
    }
    if let Some(secrets) = image_pull_secrets {
        spec["imagePullSecrets"] = secrets.iter().map(|name| json!({ "name": name })).collect();
    }
    let mut all: Vec<Value> = tolerations.iter().flatten().map(|toleration| json!(toleration)).collect();
    if component != Component::Metadata {
        // Stateless pods on an unavailable node are replaced within seconds, instead of after five minutes.
        let says = |key: &str| tolerations.iter().flatten().any(|toleration| toleration.key.as_deref().is_none_or(|other| other == key));
        for key in ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"] {
            all.extend((!says(key)).then(|| json!({ "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5 })));
        }
    }
    if !all.is_empty() {
        spec["tolerations"] = json!(all);
    }
}
