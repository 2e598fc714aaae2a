//! `CostReport`: what a cluster has cost in a period. And the prices in a `SearchCluster`.

#![allow(clippy::duplicated_attributes, reason = "columns of one type")]

use super::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A period of a cluster.
#[derive(CustomResource, KubeSchema, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[kube(
    group = "siltstone.dev",
    version = "v1alpha1",
    kind = "CostReport",
    plural = "costreports",
    shortname = "siltcost",
    namespaced,
    status = "CostReportStatus",
    derive = "PartialEq",
    doc = "What a SearchCluster in the same namespace has cost in a period, by pool, kind of work, team and namespace.",
    annotation("helm.sh/resource-policy", "keep"),
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Since", type_ = "string", json_path = ".status.since"),
    printcolumn(name = "Until", type_ = "string", json_path = ".status.until"),
    printcolumn(name = "USD", type_ = "string", json_path = ".status.total"),
    printcolumn(name = "Computed", type_ = "date", json_path = ".status.computedAt"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.conditions[0].message")
)]
#[serde(rename_all = "camelCase")]
pub struct CostReportSpec {
    /// The SearchCluster, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub cluster: String,
    /// The start, such as 2026-01-01T00:00:00Z. Left out: that of the month which until ends, or in which this object was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "date-time"))]
    pub since: Option<String>,
    /// The end, excluded. Left out: that of the month in which the period starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "date-time"))]
    pub until: Option<String>,
    /// Until the period is over, the report is computed again after so many hours. Left out: only now, and when it is over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 744))]
    pub refresh_hours: Option<i32>,
}

/// The costs, in US dollars. Each list adds up to the total.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct CostReportStatus {
    /// Waiting, Open (the period goes on), Final or Failed.
    pub phase: String,
    /// The start of the period, widened to the whole hour.
    pub since: String,
    /// Its end, likewise.
    pub until: String,
    /// When the report was computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub computed_at: Option<String>,
    /// Everything.
    pub total: String,
    /// By pool.
    pub pools: Vec<CostLine>,
    /// By kind of work.
    pub kinds: Vec<CostLine>,
    /// By team: the largest 99, and the others.
    pub teams: Vec<CostLine>,
    /// By namespace, likewise.
    pub namespaces: Vec<CostLine>,
    /// The source and date of each price list that held.
    pub prices: Vec<String>,
    /// Ready: whether the report was computed. Its message says why it may be too low.
    #[schemars(length(max = 4))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}

/// A part of the total.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CostLine {
    /// Whose.
    pub name: String,
    /// US dollars, with six decimals.
    pub cost: String,
}

/// How the costs of a cluster are worked out.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Costs {
    /// US dollars, from now on. Left out: the prices that the cluster has, at first the built-in ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prices: Option<PriceList>,
    /// By pool (indexer, embedder, metadata), where it has nodes to itself: an hour of such a node, charged in place of what its pods request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 10))]
    pub node_hour: Option<BTreeMap<String, Price>>,
    /// The label of a LogNamespace that names its team: team, if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 317))]
    pub team_label: Option<String>,
}

/// A price list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PriceList {
    /// Where the prices come from.
    #[schemars(length(min = 1, max = 300))]
    pub source: String,
    /// When they were read there, such as "2026-01-31".
    #[schemars(extend("format" = "date"))]
    pub as_of: String,
    /// A requested core.
    pub cpu_core_hour: Price,
    /// Requested memory.
    pub memory_gib_hour: Price,
    /// Persistent volumes.
    pub volume_gib_month: Price,
    /// The object store.
    pub storage_gib_month: Price,
    /// GET and HEAD requests.
    pub thousand_gets: Price,
    /// PUT and LIST requests.
    pub thousand_puts: Price,
}

/// US dollars as text, such as "0.023".
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Price(pub String);

impl JsonSchema for Price {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Price".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": "^[0-9]{1,9}(\\.[0-9]{1,6})?$" })
    }
}
