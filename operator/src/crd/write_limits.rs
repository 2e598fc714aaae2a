//! Write limits and storage quotas, as fields of several resources.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const SIZE_PATTERN: &str = "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$";

// What happens to a request that exceeds a limit.
#[allow(missing_docs, reason = "a doc comment would replace the field descriptions in the schema")]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub enum WritePolicy {
    Retry,
    Reject,
    Drop,
}

/// A limit on the rate of writes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteRateLimit {
    /// Entries per second. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub entries_per_second: Option<i64>,
    /// Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20), regex(pattern = SIZE_PATTERN))]
    pub bytes_per_second: Option<String>,
    /// Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;
    /// Drop discards its entries. Default: Retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<WritePolicy>,
}

/// The write limits of one namespace.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceWriteLimits {
    /// Limit for a namespace, over all indexers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<WriteRateLimit>,
    /// Limit for the part of a namespace that one indexer writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<WriteRateLimit>,
    /// Size in the object store at which writes to a namespace are rejected, such as 500Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20), regex(pattern = SIZE_PATTERN))]
    pub storage_quota: Option<String>,
}

/// The write limits that replace the defaults for one namespace.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct WriteLimitOverride {
    /// Name of the namespace.
    #[schemars(
        length(max = 200),
        regex(pattern = "^([a-z0-9]([a-z0-9._-]*[a-z0-9])?/)?[a-z0-9]([a-z0-9._-]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Its limits.
    #[serde(flatten)]
    pub limits: NamespaceWriteLimits,
}

/// The write limits of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterWriteLimits {
    /// Limit for the entries that each indexer receives.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<WriteRateLimit>,
    /// Limit for the default index, which subscribes to all entries of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_index: Option<WriteRateLimit>,
    /// Limits that apply to each namespace separately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub defaults: Option<NamespaceWriteLimits>,
    /// Limits for individual namespaces. Each replaces the default of the same kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    pub overrides: Option<Vec<WriteLimitOverride>>,
}
