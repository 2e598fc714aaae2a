//! `CostReport`, and the cost settings of a `SearchCluster`.

#![allow(clippy::duplicated_attributes, reason = "several columns have the same type")]

use super::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The cluster and period to report on.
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
    doc = "CostReport shows the cost of a SearchCluster over a period, by pool, kind of work, team and \
           namespace.",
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
    /// Name of the SearchCluster, which must be in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub cluster: String,
    /// Start of the period (inclusive), such as 2026-01-01T00:00:00Z. Default: the start of the UTC month in
    /// which the period ends or, if until is also unset, in which this object was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "date-time"))]
    pub since: Option<String>,
    /// End of the period (exclusive). Default: the end of the UTC month in which the period starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "date-time"))]
    pub until: Option<String>,
    /// Hours between recomputations while the period is open. Default: the report is computed once now and
    /// once after the period ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 744))]
    pub refresh_hours: Option<i32>,
}

/// The computed costs, in US dollars. Each breakdown adds up to the total.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct CostReportStatus {
    /// Waiting (cannot be computed yet), Open (the period has not ended), Final (the period has ended) or
    /// Failed (the spec is invalid).
    pub phase: String,
    /// Start of the period, rounded down to a whole hour.
    pub since: String,
    /// End of the period, rounded up to a whole hour.
    pub until: String,
    /// Time at which the report was last computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub computed_at: Option<String>,
    /// Total cost in US dollars, with six decimals.
    pub total: String,
    /// Cost by pool.
    pub pools: Vec<CostLine>,
    /// Cost by kind of work: ingest, storage, queries, embedding, gpu, overhead or idle.
    pub kinds: Vec<CostLine>,
    /// Cost by team. With more than 100 teams, the largest 99 are listed and the rest are summed as (others).
    pub teams: Vec<CostLine>,
    /// Cost by namespace. With more than 100 namespaces, the largest 99 are listed and the rest are summed as
    /// (others).
    pub namespaces: Vec<CostLine>,
    /// Source and date of each price list in effect during the period.
    pub prices: Vec<String>,
    /// Ready is True when the report has been computed. Its message lists any reasons why the total may be
    /// too low.
    #[schemars(length(max = 4))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
}

/// One item of a cost breakdown.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CostLine {
    /// Name of the pool, kind of work, team or namespace.
    pub name: String,
    /// Cost in US dollars, with six decimals.
    pub cost: String,
}

/// Settings for computing the costs of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Costs {
    /// Prices in US dollars. Changes apply from now on, not retroactively. Default: the cluster's current
    /// prices, initially built-in estimates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prices: Option<PriceList>,
    /// Hourly node price by pool (indexer, embedder or metadata), for pools with dedicated nodes. Charged
    /// instead of the pods' resource requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 10))]
    pub node_hour: Option<BTreeMap<String, Price>>,
    /// Label on a LogNamespace that names its team. Default: team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 317))]
    pub team_label: Option<String>,
    /// Read the team label from the Kubernetes Namespace, which its tenants cannot edit, instead of from the
    /// LogNamespace. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team_from_namespace: Option<bool>,
}

/// A price list in US dollars. Each price is a string, such as "0.023".
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PriceList {
    /// Source of the prices, shown in reports.
    #[schemars(length(min = 1, max = 300))]
    pub source: String,
    /// Date on which the prices were taken from the source, such as "2026-01-31".
    #[schemars(extend("format" = "date"))]
    pub as_of: String,
    /// Price per hour of one requested CPU core, as a string such as "0.032".
    pub cpu_core_hour: Price,
    /// Price per hour of one requested GiB of memory.
    pub memory_gib_hour: Price,
    /// Price per month of one GiB of persistent volume.
    pub volume_gib_month: Price,
    /// Price per month of one GiB in the object store.
    pub storage_gib_month: Price,
    /// Price of 1,000 GET or HEAD requests to the object store.
    pub thousand_gets: Price,
    /// Price of 1,000 PUT or LIST requests to the object store.
    pub thousand_puts: Price,
}

/// US dollars as a string, such as "0.023".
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
