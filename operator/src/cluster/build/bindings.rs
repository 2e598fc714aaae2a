//! RBAC bindings. Those of indexers let them check tokens and permissions with the API server.

use super::{Kind, Object};
use crate::cluster::names::{Component, NAMESPACE, ResourceNames, unowned_annotations};
use crate::crd::SearchCluster;
use serde_json::json;

/// The chart's ClusterRole for indexers. It allows reviewing tokens and permissions, and reading namespaces.
const INDEXER_ROLE: &str = "siltstone-indexer";

/// The chart's ClusterRole that allows only TokenReviews, which a RoleBinding cannot grant.
const TOKEN_REVIEWER_ROLE: &str = "siltstone-token-reviewer";

/// The owner of a cluster can act as its ServiceAccount. For a confined cluster, that account therefore
/// learns nothing about other namespaces.
pub(super) fn bindings(cluster: &SearchCluster) -> Vec<Object> {
    let names = ResourceNames::of(cluster);
    let binding = |kind, name, role| binding(cluster, kind, name, role);
    if !cluster.is_confined() {
        return vec![binding(Kind::ClusterRoleBinding, names.binding(), INDEXER_ROLE)];
    }
    // The role of a binding is immutable, so this one needs another name.
    let tokens =
        binding(Kind::ClusterRoleBinding, format!("{}:tokens", names.binding()), TOKEN_REVIEWER_ROLE);
    vec![tokens, binding(Kind::RoleBinding, names.binding(), INDEXER_ROLE)]
}

/// Binds a ClusterRole to the ServiceAccount of the indexers.
fn binding(cluster: &SearchCluster, kind: Kind, name: String, role: &str) -> Object {
    let names = ResourceNames::of(cluster);
    let account = names.of_component(Component::Indexer);
    let mut body = json!({
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role },
        "subjects": [{ "kind": "ServiceAccount", "name": account, "namespace": names.namespace }],
    });
    if !kind.is_namespaced() {
        // A namespaced object cannot own it, so it is found by these labels after the cluster is deleted.
        body["metadata"] =
            json!({ "labels": { NAMESPACE: names.namespace }, "annotations": unowned_annotations() });
    }
    Object::plain(cluster, Component::Indexer, kind, name, body)
}
