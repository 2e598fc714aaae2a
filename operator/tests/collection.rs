//! What the managed collector sends, who may configure it, and the ingest rules of a LogNamespace.

use crate::connection::Server;
use crate::failure::{Context, Result, ensure};
use crate::images::SHELL;
use crate::quickstart::{CLUSTER, NAMESPACE, Quickstart};
use crate::users::{READ, somebody};
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{Order, QuerySpec, SearchRequest};

const PANIC: &str =
    "panic: no route\n\ngoroutine 1 [running]:\nmain.(*T).f(0x0, {0x4a, 0x1})\n\t/src/main.go:9 +0x1d";
const EXCEPTION: &str = "java.lang.IllegalStateException: closed\n\tat a.B.c(B.java:3)";

pub(crate) async fn check(quickstart: Quickstart<'_>, server: &Server) -> Result<()> {
    let nodes = quickstart.nodes;
    let token = somebody(nodes, &nodes.client().await?, "reader", "mail", &[READ]).await?;
    for (query, status) in [("healthz", "True"), ("(healthz", "InvalidRules")] {
        let rules = json!([{"name": "probes", "action": "Drop", "query": query},
            {"name": "people", "action": "Mask", "values": ["Email"]}]);
        nodes.apply(&json!([{"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogNamespace",
            "metadata": {"name": "default", "namespace": "mail"}, "spec": {"ingestRules": rules}}]))?;
        let conditions = ["get", "lognamespace/default", "-n", "mail", "-o", "jsonpath={.status.conditions}"];
        let is_reported = async || Ok(nodes.kubectl(&conditions)?.contains(status).then_some(()));
        until(&format!("the LogNamespace reports {status}"), LONG, is_reported).await?;
    }
    // The lines are written while the rules are invalid, and before the collector knows their pod.
    let lines = format!("sent to ann@example.org\nGET /healthz\n{EXCEPTION}\n{PANIC}\n");
    let script = r#"printf %s "$0"; while sleep 1; do echo 'kernel: link is up' >>/node/syslog; done"#;
    let container = json!({"name": "main", "image": SHELL, "command": ["sh", "-c", script, lines],
        "volumeMounts": [{"name": "node", "mountPath": "/node"}]});
    let (labels, volume) =
        (json!({"role": "mailer"}), json!({"name": "node", "hostPath": {"path": "/var/log"}}));
    nodes.apply(&json!([{"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "mailer", "namespace": "mail"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [container], "volumes": [volume]}}}}]))?;
    let reader = server.connect(&token).await?;
    finds(&reader, "mail", "deployment:mailer container:main", &["sent to [email]", EXCEPTION, PANIC])
        .await?;
    finds(&reader, "mail", "severity>=error", &[EXCEPTION, PANIC]).await?;
    let token = somebody(nodes, &nodes.client().await?, "reader", "kube-system", &[READ]).await?;
    let node_lines = "deployment:node k8s.node.name:*";
    let of_nodes = server.connect(&token).await?;
    finds(&of_nodes, "kube-system", node_lines, &["kernel: link is up"; 3]).await?;
    nodes.kubectl(&["delete", "deployment/mailer", "-n", "mail"])?;
    // The collector skips events from before its election.
    let time = jiff::Timestamp::from_second(SystemClock.now_ms() / 1_000 + 300).context("read the time")?;
    let time = time.to_string();
    let event = |namespace: &str, object: Value| {
        json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "full", "namespace": namespace},
            "involvedObject": object, "type": "Warning", "message": "volume is full", "lastTimestamp": time})
    };
    let pod = json!({"kind": "Pod", "name": "gone", "namespace": "mail"});
    nodes.apply(&json!([event("mail", pod), event("default", json!({"kind": "Node", "name": "gone"}))]))?;
    finds(&reader, "mail", "pod:gone", &["volume is full"]).await?;
    finds(&of_nodes, "kube-system", "\"volume is full\"", &["volume is full"]).await?;
    let are_ready = async || {
        let collectors = quickstart.status("collectors")?;
        Ok(collectors.split_once('/').filter(|(ready, desired)| ready == desired).map(drop))
    };
    until("the status reports all collectors as ready", LONG, are_ready).await?;

    let edit = ["patch", "get"].map(|verb| (verb, "siltstone.dev", "searchclusters"));
    somebody(nodes, &nodes.client().await?, "editor", NAMESPACE, &edit).await?;
    let patch = |spec: &str| {
        let user = format!("--as=system:serviceaccount:{NAMESPACE}:editor");
        let patch = format!(r#"{{"spec": {spec}}}"#);
        let command =
            ["patch", "searchcluster", CLUSTER, "-n", NAMESPACE, "--type=merge", "--dry-run=server"];
        nodes.kubectl(&[&command[..], &[&user, "-p", &patch]].concat())
    };
    until("an editor changes other fields", LONG, async || patch(r#"{"paused": true}"#).map(Some)).await?;
    let outcome = patch(r#"{"collector": {"image": "other:1"}}"#).unwrap_or_else(|error| error.to_string());
    ensure!(outcome.contains("requires permission to get pods/log"), "an editor's change: {outcome}");
    Ok(())
}

/// Waits until the three oldest matches have these bodies.
async fn finds(client: &Client, namespace: &str, query: &str, expected: &[&str]) -> Result<()> {
    let spec =
        QuerySpec { namespaces: vec![namespace.to_owned()], query: query.to_owned(), ..QuerySpec::default() };
    let request =
        SearchRequest { spec: Some(spec), limit: 3, order: Order::Oldest.into(), ..SearchRequest::default() };
    until(&format!("{query} has the expected matches"), LONG, async || {
        let rows = client.search().search(request.clone()).await?.into_inner().rows;
        let bodies = Vec::from_iter(rows.iter().map(|row| String::from_utf8_lossy(&row.body)));
        let is_expected =
            bodies.len() == expected.len() && expected.iter().all(|body| bodies.contains(&(*body).into()));
        ensure!(is_expected, "it has {bodies:?}");
        Ok(Some(()))
    })
    .await
}
