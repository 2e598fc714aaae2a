//! `LogAlert`, and the destination of a cluster's alerts. The indexers validate rules, and the status reports
//! their verdict.

#![allow(clippy::duplicated_attributes, reason = "several columns have the same type")]

use super::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Catches usual mistakes, because indexers do not start with an invalid URL.
const URL_PATTERN: &str = r"^https?://([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[^\s,?#]*)?$";

/// The destination of alerts.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Alerts {
    /// URL of each Alertmanager replica.
    #[schemars(length(min = 1, max = 8), inner(length(max = 1024), regex(pattern = URL_PATTERN)))]
    pub alertmanager_urls: Vec<String>,
    /// URL of the web UI, for the links in alerts. Default: the HTTP port on localhost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024), regex(pattern = URL_PATTERN))]
    pub external_url: Option<String>,
}

/// Definition of the rule.
#[derive(CustomResource, KubeSchema, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[kube(
    group = "siltstone.dev",
    version = "v1alpha1",
    kind = "LogAlert",
    plural = "logalerts",
    category = "siltstone",
    namespaced,
    status = "LogAlertStatus",
    derive = "PartialEq",
    doc = "LogAlert defines an alert rule over the logs of its namespace.",
    annotation("helm.sh/resource-policy", "keep"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
pub struct LogAlertSpec {
    /// A query with stats, of which each row is one alert, or a filter, which fires while it has matches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub query: Option<String>,
    /// Fire when change detection finds an incident. The query is then an optional filter. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspects: Option<bool>,
    /// Time between evaluations. Default: 1m.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub every: Option<String>,
    /// Period that each evaluation reads. Default: 5m, or the interval if that is longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub window: Option<String>,
    /// How long a row must persist before it fires. Default: 0s.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub pending_for: Option<String>,
    /// With suspects, the period that the window is compared with. Default: six windows, and at least 1h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    pub baseline: Option<String>,
    /// Labels for every alert.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Send log lines with the alerts, which Alertmanager's users can then read. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub samples: Option<bool>,
}

/// Observed state of the rule, updated every minute.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogAlertStatus {
    /// Inactive, Pending, Firing, Failing, Waiting (for a SearchCluster) or Invalid.
    #[serde(default)]
    pub phase: String,
    /// Ready is True when the rule is stored, and neither its evaluation nor its delivery fails.
    #[serde(default)]
    #[schemars(length(max = 4))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}
