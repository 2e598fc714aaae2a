//! The status of a `SearchCluster`: a summary, details, and the few facts that the operator must persist.
//!
//! The progress of a change is not stored here. It is derived from the running workloads.

use super::{BackupsState, Condition};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Observed state of the SearchCluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SearchClusterStatus {
    /// The most recent metadata.generation that the operator reconciled without errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Current problem or change in progress. Empty if the cluster is healthy.
    #[serde(default)]
    pub message: String,
    /// Problems that need attention but may not affect readiness yet. The first is also the message if no
    /// change is in progress.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Image used for all pods. It changes only when the spec does, not when the operator is upgraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Value of spec.version when the image was selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_of_version: Option<String>,
    /// Whether the image came from spec.image. If so, removing spec.image makes the operator select an image
    /// again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub image_is_asked: bool,
    /// Oldest Siltstone version that any metadata member is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Approximate number of searchable log entries. May be several minutes out of date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entries: Option<String>,
    /// Approximate size of the data in the object store. May be several minutes out of date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored: Option<String>,
    /// State of the metadata group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<MetadataState>,
    /// Ready and desired number of indexers, such as 3/3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexers: Option<String>,
    /// Current number of indexers, for the scale subresource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexer_replicas: Option<i32>,
    /// Label selector of the indexer pods, for the scale subresource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexer_selector: Option<String>,
    /// Ready and desired number of embedders. Absent if there are none in the spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedders: Option<String>,
    /// Ready and desired number of collectors. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collectors: Option<String>,
    /// Current state of the GPU pool, and until when it lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_pool: Option<String>,
    /// State of the scheduled backups and of the copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<BackupsState>,
    /// Backup that the cluster was last restored from, or (newest). It is not restored again while
    /// spec.restoreFrom names the same source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_from: Option<String>,
    /// Volumes of removed metadata members. They are unused and can be deleted once you no longer need them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub volumes_left: Vec<LeftVolume>,
    /// Ready is True when logs can be ingested and searched. Progressing is True while a change is in
    /// progress and, with reason Done, after it has completed; it is False when a change has failed, is
    /// blocked, or has stalled for more than 10 minutes.
    #[serde(default)]
    #[schemars(length(max = 8))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}

/// State of the metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetadataState {
    /// Healthy and total number of voting members, such as 3/3.
    #[serde(default)]
    pub quorum: String,
    /// ID of the group's current incarnation, which changes with every restore. Use it as
    /// spec.restoreFrom.owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<String>,
    /// All members of the group.
    #[serde(default)]
    #[schemars(length(max = 20))]
    pub members: Vec<MemberState>,
}

/// A member of the metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberState {
    /// Member ID, which is part of the names of its pod and volume.
    pub number: i64,
    /// Whether the member is a voter.
    pub votes: bool,
    /// Either "ready" or a description of the problem.
    pub state: String,
}

/// An unused volume.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeftVolume {
    /// Name of the PersistentVolumeClaim.
    pub claim: String,
}
