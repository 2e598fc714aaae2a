//! What pods of all components have in common.

use super::merge;
use crate::cluster::names::{Component, Names};
use crate::crd::{Pods, Resources, SearchCluster, resources_or};
use serde_json::{Value, json};

/// The user that the image's program runs as.
const USER: i64 = 1000;

/// A container and what its pod has besides.
pub(super) struct Process<'a> {
    pub(super) component: Component,
    pub(super) image: &'a str,
    pub(super) args: Vec<String>,
    pub(super) env: Vec<Value>,
    pub(super) resources: Option<&'a Resources>,
    /// CPU, memory and the limit of memory, where the spec leaves them open.
    pub(super) defaults: [&'a str; 3],
    /// Fields of the container.
    pub(super) container: Value,
    /// Fields of the pod.
    pub(super) pod: Value,
    /// Volumes, and where they are mounted.
    pub(super) volumes: Vec<(Value, &'static str)>,
}

/// A variable with a value.
pub(super) fn env(name: &str, value: impl Into<String>) -> Value {
    json!({ "name": name, "value": value.into() })
}

/// How a process reaches the object store.
pub(super) fn store_env(cluster: &SearchCluster) -> Vec<Value> {
    let store = &cluster.spec.store;
    // Without keys the library would ask an address of the node's provider for them. Nobody means that here.
    let mut all = vec![env("SILTSTONE_STORE", store.url()), env("AWS_EC2_METADATA_DISABLED", "true")];
    for key in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        all.extend(store.secret_name.as_ref().map(|name| json!({ "name": key, "valueFrom": { "secretKeyRef": { "name": name, "key": key } } })));
    }
    all
}

/// The certificate of the cluster, for servers and clients.
pub(super) fn tls_env() -> Vec<Value> {
    vec![env("SILTSTONE_TLS_CA", "/tls/ca.crt"), env("SILTSTONE_TLS_CERT", "/tls/tls.crt"), env("SILTSTONE_TLS_KEY", "/tls/tls.key")]
}

/// The template of a pod.
pub(super) fn template(cluster: &SearchCluster, process: Process<'_>) -> Value {
    let names = Names::of(cluster);
    let Process { component, image, args, env, resources, defaults, container, pod, volumes } = process;
    let mut all_volumes = vec![json!({ "name": "tls", "secret": { "secretName": names.tls() } }), json!({ "name": "tmp", "emptyDir": {} })];
    let mut mounts = vec![json!({ "name": "tls", "mountPath": "/tls", "readOnly": true }), json!({ "name": "tmp", "mountPath": "/tmp" })];
    for (volume, path) in volumes {
        mounts.push(json!({ "name": volume["name"], "mountPath": path }));
        // One with a name alone comes from the workload's own claims.
        all_volumes.extend(volume.as_object().is_some_and(|fields| fields.len() > 1).then_some(volume));
    }
    let mut main = json!({
        "name": "siltstone",
        "image": image,
        "args": args,
        "env": env,
        "resources": resources_or(resources, defaults),
        "securityContext": { "readOnlyRootFilesystem": true, "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
        // The last lines of its log are why it ended: status tells them.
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

/// Fields of a pod that keep it away from others of its kind, where there are nodes enough.
fn spread(names: &Names, component: Component) -> Value {
    let mut others = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": names.selector(component) } });
    if matches!(component, Component::Indexer | Component::Embedder) {
        // Only pods of the same template count: those that a roll is about to end would push the new ones onto one node.
        merge(&mut others, json!({ "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "matchLabelKeys": ["pod-template-hash"] }));
        return json!({ "topologySpreadConstraints": [others] });
    }
    let apart = json!([{ "weight": 100, "podAffinityTerm": others }]);
    json!({ "affinity": { "podAntiAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": apart } } })
}

/// Where it runs: as the spec says, else spread over nodes.
fn place(spec: &mut Value, pods: Option<&Pods>, names: &Names, component: Component) {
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
        // It has no data of its own: on a node that is away it is replaced soon, not after five minutes.
        let says = |key: &str| tolerations.iter().flatten().any(|toleration| toleration.key.as_deref().is_none_or(|other| other == key));
        for key in ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"] {
            all.extend((!says(key)).then(|| json!({ "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5 })));
        }
    }
    if !all.is_empty() {
        spec["tolerations"] = json!(all);
    }
}
