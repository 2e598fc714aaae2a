//! Supporting objects: Services, ServiceAccounts, PodDisruptionBudgets, and the binding that lets indexers check permissions.

use super::{GRPC_PORT, HTTP_PORT, Kind, MEMBER_METRICS_PORT, Object};
use crate::cluster::names::{Component, MEMBER_PORT, NAMESPACE, ResourceNames};
use crate::crd::SearchCluster;
use serde_json::json;

/// The chart's ClusterRole for indexers. It allows creating TokenReviews and SubjectAccessReviews.
const INDEXER_ROLE: &str = "siltstone-indexer";

/// Builds all supporting objects. Each is written if it is missing or differs.
#[must_use]
pub(crate) fn parts(cluster: &SearchCluster) -> Vec<Object> {
    let names = ResourceNames::of(cluster);
    let mut parts = vec![
        account(cluster, Component::Metadata),
        account(cluster, Component::Indexer),
        group_service(cluster),
        service(cluster),
        headless_service(cluster),
        budget(cluster, Component::Metadata),
        budget(cluster, Component::Indexer),
    ];
    let body = json!({
        // A namespaced object cannot own it, so it is found by these labels after the cluster is deleted.
        "metadata": { "labels": { NAMESPACE: names.namespace } },
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": INDEXER_ROLE },
        "subjects": [{ "kind": "ServiceAccount", "name": names.of_component(Component::Indexer), "namespace": names.namespace }],
    });
    parts.push(Object::plain(cluster, Component::Indexer, Kind::ClusterRoleBinding, names.binding(), body));
    parts
}

fn account(cluster: &SearchCluster, component: Component) -> Object {
    let body = json!({ "metadata": { "annotations": cluster.spec.store.service_account_annotations } });
    Object::plain(cluster, component, Kind::ServiceAccount, ResourceNames::of(cluster).of_component(component), body)
}

/// The Service through which members find each other before any of them is ready.
fn group_service(cluster: &SearchCluster) -> Object {
    let names = ResourceNames::of(cluster);
    let body = json!({ "spec": {
        "clusterIP": "None",
        "publishNotReadyAddresses": true,
        "selector": names.selector(Component::Metadata),
        "ports": [{ "name": "metadata", "port": MEMBER_PORT }, { "name": "metrics", "port": MEMBER_METRICS_PORT }],
    } });
    Object::plain(cluster, Component::Metadata, Kind::Service, names.group(), body)
}

fn service(cluster: &SearchCluster) -> Object {
    let names = ResourceNames::of(cluster);
    let body = json!({ "spec": {
        "selector": names.selector(Component::Indexer),
        "ports": [{ "name": "grpc", "port": GRPC_PORT }, { "name": "http", "port": HTTP_PORT }],
    } });
    Object::plain(cluster, Component::Indexer, Kind::Service, names.cluster.clone(), body)
}

/// Resolves to every ready indexer. A client that knows them all can avoid a lost one immediately; Kubernetes takes half a minute or more.
fn headless_service(cluster: &SearchCluster) -> Object {
    let names = ResourceNames::of(cluster);
    let body = json!({ "spec": {
        "clusterIP": "None",
        "selector": names.selector(Component::Indexer),
        "ports": [{ "name": "grpc", "port": GRPC_PORT }, { "name": "http", "port": HTTP_PORT }],
    } });
    Object::plain(cluster, Component::Indexer, Kind::Service, names.of_component(Component::Indexer), body)
}

/// Allows one disruption at a time. An unhealthy pod can always be evicted, or it would block draining its node forever.
fn budget(cluster: &SearchCluster, component: Component) -> Object {
    let names = ResourceNames::of(cluster);
    let body = json!({ "spec": {
        "maxUnavailable": 1,
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": { "matchLabels": names.selector(component) },
    } });
    Object::plain(cluster, component, Kind::PodDisruptionBudget, names.of_component(component), body)
}
