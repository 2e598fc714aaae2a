//! Tests `LogAlert` with an Alertmanager in a pod.

use crate::failure::{Context, Result, ensure};
use crate::nodes::Nodes;
use crate::quickstart::{NAMESPACE, Pod};
use crate::wait::{LONG, until};
use serde_json::{Value, json};

pub(crate) const IMAGE: &str = "local/alertmanager:1";
pub(crate) const URL: &str = "http://alertmanager.default.svc:9093";

/// Starts Alertmanager, and defines a rule that the sample pod's lines fire.
pub(crate) fn install(nodes: &Nodes) -> Result<()> {
    let script = "cd /tmp; echo '{route: {receiver: a}, receivers: [{name: a}]}' >alertmanager.yml; \
                  exec alertmanager --cluster.listen-address=";
    let metadata = json!({"name": "alertmanager", "namespace": "default", "labels": {"app": "alertmanager"}});
    nodes.apply(&json!([
        {"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
            "spec": {"containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script]}]}},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
            "spec": {"selector": metadata["labels"], "ports": [{"port": 9093}]}},
    ]))?;
    define(nodes, 0)
}

fn define(nodes: &Nodes, threshold: u64) -> Result<()> {
    let query = format!("paid | stats count() as n by deployment | where n > {threshold}");
    nodes.apply(&json!([{"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogAlert",
        "metadata": {"name": "orders", "namespace": "shop"},
        "spec": {"query": query, "every": "2s", "window": "1h", "for": "2s"}}]))
}

fn get(nodes: &Nodes, url: &str) -> Result<String> {
    nodes.kubectl(&["exec", "-n", "default", "alertmanager", "--", "wget", "-qO-", url])
}

fn active(nodes: &Nodes) -> Result<Option<Value>> {
    let alerts = get(nodes, "http://127.0.0.1:9093/api/v2/alerts")?;
    Ok(serde_json::from_str::<Vec<Value>>(&alerts).context("parse the alerts")?.pop())
}

/// Waits until the alert fires, and returns the position of the indexer that sends it.
pub(crate) async fn evaluator(nodes: &Nodes, indexers: &[Pod]) -> Result<usize> {
    let alert = until("the alert fires", LONG, async || active(nodes)).await?;
    let labels = json!({"alertname": "orders", "namespace": "shop", "deployment": "checkout"});
    ensure!(alert["labels"] == labels, "the alert is {alert}");
    let deliveries = |pod: &Pod| -> Result<String> {
        let ip =
            nodes.kubectl(&["get", "pod", &pod.name, "-n", NAMESPACE, "-o", "jsonpath={.status.podIP}"])?;
        let page = get(nodes, &format!("http://{}:7072/metrics", ip.trim()))?;
        Ok(page.lines().filter(|line| line.contains("alert_deliveries_total")).collect())
    };
    let all = || indexers.iter().map(deliveries).collect::<Result<Vec<_>>>();
    let before = until("the indexers have metrics", LONG, async || all().map(Some)).await?;
    until("an indexer sends the alert", LONG, async || {
        Ok(all()?.iter().zip(&before).position(|(now, before)| now != before))
    })
    .await
}

/// Checks that the alert is still being sent and was never resolved, and then resolves it.
pub(crate) async fn resolve(nodes: &Nodes) -> Result<()> {
    let before = active(nodes)?.context("the alert is gone")?;
    until("the alert is sent again", LONG, async || {
        Ok(active(nodes)?.filter(|now| now["endsAt"] != before["endsAt"]))
    })
    .await?;
    let page = get(nodes, "http://127.0.0.1:9093/metrics")?;
    let resolved =
        page.lines().find(|line| line.starts_with("alertmanager_alerts_received_total{status=\"resolved\""));
    ensure!(resolved.is_some_and(|line| line.ends_with(" 0")), "there was a false resolution: {resolved:?}");
    nodes.kubectl(&["wait", "logalert/orders", "-n", "shop", "--for=condition=Ready", "--timeout=150s"])?;
    define(nodes, 1_000_000)?;
    until("the alert resolves", LONG, async || Ok(active(nodes)?.is_none().then_some(()))).await?;
    nodes.kubectl(&["delete", "logalert", "orders", "-n", "shop", "--timeout=60s"]).map(drop)
}
