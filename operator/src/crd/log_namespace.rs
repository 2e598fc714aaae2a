//! `LogNamespace`: the retention, write limits and ingest rules of one Kubernetes namespace.

use super::{Condition, NamespaceWriteLimits};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Log settings of this namespace.
#[derive(CustomResource, KubeSchema, Clone, PartialEq, Debug, Serialize, Deserialize)]
#[kube(
    group = "siltstone.dev",
    version = "v1alpha1",
    kind = "LogNamespace",
    plural = "lognamespaces",
    category = "siltstone",
    namespaced,
    status = "LogNamespaceStatus",
    derive = "PartialEq",
    doc = "LogNamespace configures log retention, write limits and ingest rules for one Kubernetes namespace. It must be named default. Permission to create lognamespaces/entries in a namespace allows writing its logs.",
    annotation("helm.sh/resource-policy", "keep"),
    validation = Rule::new("self.metadata.name == 'default'").message("the name must be default: a namespace has only one LogNamespace"),
    printcolumn(name = "Retention", type_ = "string", json_path = ".spec.retention"),
    printcolumn(name = "Applied", type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Applied\")].status"),
    printcolumn(name = "Message", type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Applied\")].message"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
pub struct LogNamespaceSpec {
    /// How long log entries are retained, such as 36h, 30d, 2w, 1y or forever. Adding or shortening it
    /// requires permission to delete, and deletes older entries after a day. Removing it keeps the retention.
    /// Default: the SearchCluster's retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 10))]
    #[x_kube(validation = Rule::new("self.matches('^([1-9][0-9]*[hdwy]|forever)$')").message("must be a whole number followed by h, d, w or y, such as 30d, or forever"))]
    pub retention: Option<String>,
    /// Write limits and storage quota of this namespace. They apply in addition to those of the
    /// SearchCluster. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_limits: Option<NamespaceWriteLimits>,
    /// Rules that drop, sample or mask entries before they are stored. While one is invalid, the previous
    /// rules stay in effect. Removing the field keeps the masks; an empty list removes them. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    pub ingest_rules: Option<Vec<LogNamespaceRule>>,
}

/// An ingest rule.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogNamespaceRule {
    /// Name of the rule, which labels its counters.
    #[schemars(length(max = 63), regex(pattern = "^[A-Za-z0-9._-]+$"))]
    pub name: String,
    /// Drop discards the matches of the query, Sample keeps a share of them, and Mask replaces values in
    /// them.
    pub action: LogRuleAction,
    /// A filter, such as `severity<info deployment:cart`. Default, only for Mask: all entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub query: Option<String>,
    /// Share that Sample keeps. Entries with the same trace id or request id are all kept, or none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0.0001, max = 100))]
    pub keep_percent: Option<f64>,
    /// Kinds of values that Mask replaces: Email, Card and Token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 3))]
    pub values: Option<Vec<MaskedKind>>,
    /// Regular expression whose matches Mask replaces, or their groups if the rest is fixed text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub regex: Option<String>,
}

#[allow(missing_docs, reason = "a doc comment would replace the field descriptions in the schema")]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub enum LogRuleAction {
    Drop,
    Sample,
    Mask,
}

#[allow(missing_docs, reason = "a doc comment would replace the field descriptions in the schema")]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub enum MaskedKind {
    Email,
    Card,
    Token,
}

/// Observed state of the LogNamespace.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogNamespaceStatus {
    /// Applied is True when all SearchClusters that serve this namespace have applied the settings.
    #[serde(default)]
    #[schemars(length(max = 4))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}
