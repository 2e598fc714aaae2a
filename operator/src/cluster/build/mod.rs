//! Builds the Kubernetes objects for a SearchCluster. Pure. Objects contain only the fields that the operator
//! manages; the API server fills in the others, and the operator leaves them alone.
//!
//! Not handled here: writing the objects ([`super::apply`]).

mod access;
mod backup_copy;
mod bindings;
mod collector;
mod gpu;
mod metadata;
mod overrides;
mod parts;
mod pods;
mod policies;
mod restore;
mod stateless;
mod store;
mod store_task;

#[cfg(test)]
mod build_test;
#[cfg(test)]
mod settings_test;

pub(crate) use backup_copy::backup_copy;
pub(crate) use collector::{ROTATED_SINCE, collector};
pub(crate) use gpu::{gpu_worker, gpu_worker_name};
pub(crate) use metadata::{KnownVolume, member, start};
pub(crate) use parts::parts;
pub(crate) use policies::policies;
pub(crate) use restore::{restore, restore_volume};
pub(crate) use stateless::{embedder, indexer};

use super::names::{CHANGED_AT, Component, ResourceNames, SPEC_DIGEST};
use super::spec_digests::digest;
use crate::crd::SearchCluster;
use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::rbac::v1::{ClusterRoleBinding, RoleBinding};
use kube::Resource;
use kube::core::ApiResource;
use serde_json::{Value, json};

/// The port of a metadata member's metrics.
const MEMBER_METRICS_PORT: u16 = 7402;
/// The ports of indexers.
const GRPC_PORT: u16 = 7070;
const HTTP_PORT: u16 = 7071;
const METRICS_PORT: u16 = 7072;
pub(crate) const PEER_PORT: u16 = 7073;

/// The kinds of objects that the operator writes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs, reason = "standard Kubernetes kinds")]
pub(crate) enum Kind {
    ClusterRoleBinding,
    ConfigMap,
    DaemonSet,
    Deployment,
    Ingress,
    NetworkPolicy,
    PersistentVolumeClaim,
    Pod,
    PodDisruptionBudget,
    RoleBinding,
    Secret,
    Service,
    ServiceAccount,
    StatefulSet,
}

impl Kind {
    /// Returns the API resource.
    #[must_use]
    pub(crate) fn resource(self) -> ApiResource {
        match self {
            Self::ClusterRoleBinding => ApiResource::erase::<ClusterRoleBinding>(&()),
            Self::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
            Self::DaemonSet => ApiResource::erase::<DaemonSet>(&()),
            Self::Deployment => ApiResource::erase::<Deployment>(&()),
            Self::Ingress => ApiResource::erase::<Ingress>(&()),
            Self::NetworkPolicy => ApiResource::erase::<NetworkPolicy>(&()),
            Self::PersistentVolumeClaim => ApiResource::erase::<PersistentVolumeClaim>(&()),
            Self::Pod => ApiResource::erase::<Pod>(&()),
            Self::PodDisruptionBudget => ApiResource::erase::<PodDisruptionBudget>(&()),
            Self::RoleBinding => ApiResource::erase::<RoleBinding>(&()),
            Self::Secret => ApiResource::erase::<Secret>(&()),
            Self::Service => ApiResource::erase::<Service>(&()),
            Self::ServiceAccount => ApiResource::erase::<ServiceAccount>(&()),
            Self::StatefulSet => ApiResource::erase::<StatefulSet>(&()),
        }
    }

    /// Whether the kind is namespaced.
    #[must_use]
    pub(crate) const fn is_namespaced(self) -> bool {
        !matches!(self, Self::ClusterRoleBinding)
    }
}

/// An object to be written.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Object {
    /// Its kind.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// The spec digest, as stored in its annotation.
    pub spec_digest: String,
    /// The fields that the operator manages.
    pub body: Value,
}

impl Object {
    /// Creates an object for a component. It is deleted with the cluster.
    fn new(
        cluster: &SearchCluster,
        component: Component,
        kind: Kind,
        name: String,
        spec_digest: String,
        mut body: Value,
    ) -> Self {
        let names = ResourceNames::of(cluster);
        let resource = kind.resource();
        body["apiVersion"] = json!(resource.api_version);
        body["kind"] = json!(resource.kind);
        let mut metadata = json!({ "name": name, "labels": names.labels(component),
            "annotations": { SPEC_DIGEST: spec_digest } });
        if kind.is_namespaced() {
            metadata["namespace"] = json!(names.namespace);
            metadata["ownerReferences"] =
                json!(cluster.controller_owner_ref(&()).into_iter().collect::<Vec<_>>());
        }
        merge(&mut metadata, body["metadata"].take());
        body["metadata"] = metadata;
        Self { kind, name, spec_digest, body }
    }

    /// Creates an object whose changes restart nothing. It is written whenever its content differs, for
    /// example after an operator upgrade.
    fn plain(cluster: &SearchCluster, component: Component, kind: Kind, name: String, body: Value) -> Self {
        let spec_digest = digest(&body);
        Self::new(cluster, component, kind, name, spec_digest, body)
    }

    /// Annotates the object with the write time, from which the progress deadline is measured.
    #[must_use]
    pub(crate) fn changed_at(mut self, now: jiff::Timestamp) -> Self {
        self.body["metadata"]["annotations"][CHANGED_AT] =
            json!(jiff::Timestamp::from_second(now.as_second()).unwrap_or(now).to_string());
        self
    }
}

/// Merges `from` into `into`, recursing into maps.
fn merge(into: &mut Value, from: Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (_, Value::Null) => {}
        (into, from) => *into = from,
    }
}
