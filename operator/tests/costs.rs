//! A `CostReport` of a cluster that has worked.

use crate::failure::{Result, ensure};
use crate::nodes::Nodes;
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_cost::Micros;
use std::time::Duration;

/// Has a report computed, checks that it adds up, and gives its total. It stays, and the operator must not write to it again.
///
/// # Errors
/// When there is none in time, or a wrong one.
pub(crate) async fn reported(nodes: &Nodes, namespace: &str, cluster: &str) -> Result<Micros> {
    let mut year = 2100;
    until("a CostReport adds up", LONG, async || {
        let get = ["get", "siltcost", "always", "-n", namespace, "--ignore-not-found", "-o", "jsonpath={.status}"];
        let outcome = total_of(&serde_json::from_str::<Value>(&nodes.kubectl(&get)?).unwrap_or_default());
        if outcome.is_err() {
            // It is computed once for each spec, perhaps before the cluster has booked all that it did.
            year += 1;
            nodes.apply(&json!([{
                "apiVersion": "siltstone.dev/v1alpha1", "kind": "CostReport", "metadata": {"name": "always", "namespace": namespace},
                "spec": {"cluster": cluster, "since": "2020-01-01T00:00:00Z", "until": format!("{year}-01-01T00:00:00Z")},
            }]))?;
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
        outcome.map(Some)
    })
    .await
}

fn total_of(status: &Value) -> Result<Micros> {
    ensure!(status["phase"] == "Open", "its status is {status}");
    let micros = |amount: &Value| amount.as_str().and_then(|text| text.parse::<Micros>().ok()).unwrap_or_default();
    let total = micros(&status["total"]);
    // Only the operator can have told the cluster of the metadata group's pods.
    for (list, name) in [("pools", "metadata"), ("pools", "indexer"), ("kinds", "ingest"), ("teams", "(no team)"), ("namespaces", "(shared)")] {
        let lines = || status[list].as_array().into_iter().flatten();
        ensure!(lines().map(|line| micros(&line["cost"])).sum::<Micros>() == total, "{list} do not add up: {status}");
        ensure!(lines().any(|line| line["name"] == name && micros(&line["cost"]).0 > 0), "{name} has cost nothing: {status}");
    }
    Ok(total)
}
