//! PodDisruptionBudgets and the NetworkPolicy. Unlike the other supporting objects, they depend on more than
//! the spec.

use super::{GRPC_PORT, HTTP_PORT, Kind, MEMBER_METRICS_PORT, METRICS_PORT, Object};
use crate::cluster::names::{COLLECTOR_NAMESPACE, Component, MANAGER, ResourceNames};
use crate::crd::{NetworkPolicyOptions, SearchCluster};
use serde_json::{Value, json};

/// Builds the policies. `members` is the number of metadata members that have a StatefulSet.
#[must_use]
pub(crate) fn policies(cluster: &SearchCluster, members: usize, operator_namespace: &str) -> Vec<Object> {
    // Kubernetes derives the total for maxUnavailable from the pods that exist. While an evicted member has
    // no pod, that would allow evicting a second one. A group that is shrinking still needs the quorum of its
    // current size.
    let available_min = members.max(cluster.spec.members()) - 1;
    let mut objects = vec![
        budget(cluster, Component::Metadata, "minAvailable", available_min),
        budget(cluster, Component::Indexer, "maxUnavailable", 1),
    ];
    objects.extend(
        cluster
            .spec
            .network_policy
            .as_ref()
            .map(|options| network_policy(cluster, options, operator_namespace)),
    );
    objects
}

fn budget(cluster: &SearchCluster, component: Component, field: &str, pods: usize) -> Object {
    let names = ResourceNames::of(cluster);
    // Members are unready during an election, so an unready one may only be evicted while enough others are
    // ready. Any other unready pod can always be evicted, or it would block draining its node forever.
    let protects_quorum = component == Component::Metadata && pods > 0;
    let body = json!({ "spec": {
        field: pods,
        "unhealthyPodEvictionPolicy": if protects_quorum { "IfHealthyBudget" } else { "AlwaysAllow" },
        "selector": { "matchLabels": names.selector(component) },
    } });
    Object::plain(cluster, component, Kind::PodDisruptionBudget, names.of_component(component), body)
}

/// Restricts incoming connections only. The addresses of the object store, the API server and identity
/// providers are unknown here.
fn network_policy(
    cluster: &SearchCluster,
    options: &NetworkPolicyOptions,
    operator_namespace: &str,
) -> Object {
    let names = ResourceNames::of(cluster);
    let own_pods = json!({ "matchLabels": { "app.kubernetes.io/instance": names.cluster,
        "app.kubernetes.io/managed-by": MANAGER } });
    let operator = json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": operator_namespace } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "siltstone",
            "app.kubernetes.io/component": "operator" } },
    });
    let mut rules: Vec<Value> = vec![json!({ "from": [{ "podSelector": own_pods }, operator] })];
    rules.extend(cluster.collector().map(|_| {
        let collectors = json!({
            "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": COLLECTOR_NAMESPACE } },
            "podSelector": { "matchLabels": names.collector_selector() },
        });
        json!({ "from": [collectors], "ports": [{ "port": GRPC_PORT }] })
    }));
    for (sources, ports) in [
        (&options.clients, [GRPC_PORT, HTTP_PORT]),
        (&options.monitoring, [METRICS_PORT, MEMBER_METRICS_PORT]),
    ] {
        let ports = ports.map(|port| json!({ "port": port }));
        rules.extend(match sources {
            None => Some(json!({ "ports": ports })),
            // A rule with an empty list of sources would allow all.
            Some(sources) if sources.is_empty() => None,
            Some(sources) => Some(json!({ "ports": ports, "from": sources })),
        });
    }
    let body = json!({ "spec": { "podSelector": own_pods, "policyTypes": ["Ingress"], "ingress": rules } });
    Object::plain(cluster, Component::Indexer, Kind::NetworkPolicy, names.cluster, body)
}
