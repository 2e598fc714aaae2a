//! The resources that people apply: their types, and from them the schema by which the API server refuses what is wrong, with the reason.
//!
//! Fields have no defaults in the schema, and those that are left out are not written back: so a newer operator reads the same from an old object,
//! and changes nothing of what runs (`cluster::asked`). Defaults are methods beside the fields.
//!
//! What is deliberately not here: what the operator does with them.

#![allow(unreachable_pub, reason = "code that is derived for schemas")]

mod common;
mod cost_report;
mod gpu_pool;
mod log_namespace;
mod search_backup;
mod search_cluster;
mod status;
mod yaml;

#[cfg(test)]
mod crd_test;

pub use common::{Amount, Amounts, Condition, DeletionPolicy, Resources};
pub use cost_report::{CostLine, CostReport, CostReportSpec, CostReportStatus, Costs, Price, PriceList};
pub use gpu_pool::GpuPool;
pub use log_namespace::{LogNamespace, LogNamespaceSpec, LogNamespaceStatus};
pub use search_backup::{BackupStatus, SearchBackup, SearchBackupSpec, TakenBackup};
pub(crate) use search_cluster::resources_or;
pub use search_cluster::{Embedders, Indexers, Metadata, Pods, RestoreFrom, SearchCluster, SearchClusterSpec, Store, Toleration};
pub use status::{LeftVolume, MemberState, MetadataState, SearchClusterStatus};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;

/// The definitions of all resources.
#[must_use]
pub fn all() -> Vec<CustomResourceDefinition> {
    vec![SearchCluster::crd(), LogNamespace::crd(), SearchBackup::crd(), CostReport::crd()]
}

/// The definitions as `kubectl apply` takes them.
#[must_use]
pub fn yaml() -> String {
    let documents = all().into_iter().map(|definition| {
        let value = serde_json::to_value(definition).expect("a definition has texts, numbers, lists and maps with texts as keys");
        format!("---\n{}", yaml::write(&value))
    });
    documents.collect()
}
