//! The status of a `SearchCluster`: what is, at a glance and in detail, and the few facts that the operator must remember.
//!
//! What is deliberately not here: where a change stands. That is read from what runs.

use super::Condition;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the cluster is.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SearchClusterStatus {
    /// The generation of the spec that all this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// What is wrong, or what is being done. Empty when all is well.
    #[serde(default)]
    pub message: String,
    /// The image of all pods. It stays the same until the spec asks for another, whatever image the operator brings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// What spec.version was when the image was chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_of_version: Option<String>,
    /// The image is that of spec.image. Without it the operator chooses again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub image_is_asked: bool,
    /// The oldest version that a metadata member runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Entries that can be found, rounded, as of some minutes ago.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entries: Option<String>,
    /// Bytes on the object store, rounded likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored: Option<String>,
    /// The metadata group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<MetadataState>,
    /// Indexers that are ready, of those that the spec asks for: 3/3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub indexers: Option<String>,
    /// The same of the embedders, where the spec asks for any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedders: Option<String>,
    /// What the GPU pool does, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_pool: Option<String>,
    /// The backup that the cluster was restored from last. It is not restored again while spec.restoreFrom names the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_from: Option<String>,
    /// Volumes of members that are no more. Nothing uses them; delete them when you are sure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub volumes_left: Vec<LeftVolume>,
    /// Ready: logs are taken in and searched. Progressing: a change is under way; False with another reason than Done: it stands still.
    #[serde(default)]
    #[schemars(length(max = 8))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}

/// The metadata group.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MetadataState {
    /// Members with a vote that are up and have caught up, of all with a vote: 3/3.
    #[serde(default)]
    pub quorum: String,
    /// The life of the group. restoreFrom.owner takes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<String>,
    /// All members.
    #[serde(default)]
    #[schemars(length(max = 20))]
    pub members: Vec<MemberState>,
}

/// A member.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberState {
    /// Its number, which is part of the names of its pod and volume.
    pub number: i64,
    /// Whether it has a vote.
    pub votes: bool,
    /// ready, or what is wrong.
    pub state: String,
}

/// A volume that nothing uses.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeftVolume {
    /// The name of the PersistentVolumeClaim.
    pub claim: String,
}
