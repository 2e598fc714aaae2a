//! The custom resources: their types, and the derived schemas with which the API server rejects invalid
//! objects.
//!
//! The schemas have no defaults, and unset fields are never written back. A newer operator therefore reads
//! the same values from an old object and changes nothing that is running (`cluster::asked`). Defaults are
//! implemented as methods on the types.
//!
//! Not handled here: reconciling the resources.

#![allow(unreachable_pub, reason = "code derived for schemas")]

mod access;
mod backups;
mod collector;
mod common;
mod cost_report;
mod gpu_pool;
mod log_alert;
mod log_index;
mod log_namespace;
mod namespaces;
mod network;
mod pod_template;
mod search_backup;
mod search_cluster;
mod status;
mod store;
mod write_limits;
mod yaml;

#[cfg(test)]
mod crd_test;

pub use access::{Audit, AuditLevel, Oidc};
pub use backups::{Backups, BackupsState, RestoreFrom};
pub use collector::Collector;
pub(crate) use common::resources_or;
pub use common::{Amount, Amounts, Condition, DeletionPolicy, Resources};
pub use cost_report::{CostLine, CostReport, CostReportSpec, CostReportStatus, Costs, Price, PriceList};
pub use gpu_pool::GpuPool;
pub use log_alert::{Alerts, LogAlert, LogAlertSpec, LogAlertStatus};
pub use log_index::{
    ClusterLogIndex, ClusterLogIndexSpec, LogIndex, LogIndexField, LogIndexFieldType, LogIndexSpec,
    LogIndexStatus,
};
pub use log_namespace::{
    LogNamespace, LogNamespaceRule, LogNamespaceSpec, LogNamespaceStatus, LogRuleAction, MaskedKind,
};
pub use namespaces::{NamespaceScope, NamespaceSettings};
pub use network::{IngressOptions, NetworkPolicyOptions, ServiceOptions};
pub use pod_template::{EnvVar, KubernetesObject, PodTemplate, PodUser, PodVolume, Sidecar, VolumeMount};
pub use search_backup::{BackupStatus, SearchBackup, SearchBackupSpec, TakenBackup};
pub use search_cluster::{Embedders, Indexers, Metadata, Pods, SearchCluster, SearchClusterSpec, Toleration};
pub use status::{LeftVolume, MemberState, MetadataState, SearchClusterStatus};
pub use store::{Store, StoreProvider};
pub use write_limits::{
    ClusterWriteLimits, NamespaceWriteLimits, WriteLimitOverride, WritePolicy, WriteRateLimit,
};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;

/// Returns all CustomResourceDefinitions.
#[must_use]
pub fn all() -> Vec<CustomResourceDefinition> {
    vec![
        SearchCluster::crd(),
        LogNamespace::crd(),
        SearchBackup::crd(),
        CostReport::crd(),
        LogIndex::crd(),
        ClusterLogIndex::crd(),
        LogAlert::crd(),
    ]
}

/// Returns the definitions as YAML for `kubectl apply`.
#[must_use]
pub fn yaml() -> String {
    let documents = all().into_iter().map(|definition| {
        let value = serde_json::to_value(definition).expect("a definition is serializable as JSON");
        format!("---\n{}", yaml::write(&value))
    });
    documents.collect()
}
