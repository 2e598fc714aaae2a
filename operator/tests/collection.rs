//! What the managed collector sends, who may configure it, and the ingest rules of a LogNamespace.

use crate::connection::Server;
use crate::failure::{Context, Result, ensure};
use crate::images::SHELL;
use crate::nodes::Nodes;
use crate::quickstart::{CLUSTER, NAMESPACE, Quickstart};
use crate::soak::count;
use crate::users::{READ, somebody};
use crate::wait::{LONG, until};
use serde_json::json;
use siltstone_access::kubernetes::NODE_NAMESPACE;
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_operator::names::COLLECTOR_NAMESPACE;
use siltstone_proto::v1::{Order, QuerySpec, SearchRequest};
use tonic::Code;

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
    check_node_logs(nodes, server).await?;
    nodes.kubectl(&["delete", "deployment/mailer", "-n", "mail"])?;
    check_events(nodes, server, &reader).await?;
    let are_ready = async || {
        let collectors = quickstart.status("collectors")?;
        Ok(collectors.split_once('/').filter(|(ready, desired)| ready == desired).map(drop))
    };
    until("the status reports all collectors as ready", LONG, are_ready).await?;

    let root_pod = r#"{"spec": {"volumes": [{"name": "root", "hostPath": {"path": "/"}}]}}"#;
    let run = ["run", "root", "-n", NAMESPACE, "--image", SHELL, "--dry-run=server", "--overrides", root_pod];
    let outcome = nodes.kubectl(&run).unwrap_or_else(|error| error.to_string());
    ensure!(outcome.contains("violates PodSecurity"), "a pod that mounts the node: {outcome}");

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

/// Connects as a new ServiceAccount that has a ClusterRole in all namespaces.
async fn cluster_wide_user(nodes: &Nodes, server: &Server, role: &str) -> Result<Client> {
    let name = role.replace(':', "-");
    let token = somebody(nodes, &nodes.client().await?, &name, "staff", &[]).await?;
    let (role, account) = (format!("--clusterrole={role}"), format!("--serviceaccount=staff:{name}"));
    nodes.kubectl(&["create", "clusterrolebinding", &format!("staff-{name}"), &role, &account])?;
    server.connect(&token).await
}

async fn check_node_logs(nodes: &Nodes, server: &Server) -> Result<()> {
    let node_lines = "deployment:node k8s.node.name:*";
    let operator = cluster_wide_user(nodes, server, "system:kubelet-api-admin").await?;
    finds(&operator, NODE_NAMESPACE, node_lines, &["kernel: link is up"; 3]).await?;
    let viewer = cluster_wide_user(nodes, server, "view").await?;
    finds(&viewer, "*", "deployment:mailer sent", &["sent to [email]"]).await?;
    let (everywhere, by_name) =
        (count(&viewer, "*", node_lines).await, count(&viewer, NODE_NAMESPACE, node_lines).await);
    ensure!(
        (everywhere, by_name) == (Ok(0), Err(Code::PermissionDenied)),
        "the role view finds node logs: {everywhere:?}, {by_name:?}"
    );
    Ok(())
}

/// Events are stored once and in their own namespace, also if no collector is elected when they occur.
async fn check_events(nodes: &Nodes, server: &Server, reader: &Client) -> Result<()> {
    let time = jiff::Timestamp::from_second(SystemClock.now_ms() / 1_000).context("read the time")?;
    let time = format!("{time:.6}");
    // With an eventTime, Kubernetes accepts an object of another namespace.
    let event = |name: &str, count: usize| {
        json!([{"apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": "mail"},
            "involvedObject": {"kind": "Pod", "name": "relay-78cdc4448f-x7k2p", "namespace": "shop"},
            "type": "Warning", "message": format!("probe {name} failed {count}"), "count": count,
            "eventTime": time, "reason": "Unhealthy", "action": "Probe",
            "reportingComponent": "example.com/test", "reportingInstance": "test"}])
    };
    let query = "deployment:relay severity>=warn probe";
    let early = ["probe early failed 1", "probe early failed 2", "probe early failed 3"];
    for count in 1..=3 {
        nodes.apply(&event("early", count))?;
        finds(reader, "mail", query, &early[..count]).await?;
    }

    // The Lease names a deleted collector until it expires. The listing is in the order of the names.
    nodes.kubectl(&["delete", "pods", "--all", "-n", COLLECTOR_NAMESPACE])?;
    nodes.apply(&event("late", 1))?;
    finds(reader, "mail", "probe late", &["probe late failed 1"]).await?;
    let victim = somebody(nodes, &nodes.client().await?, "reader", "shop", &[READ]).await?;
    let victim = server.connect(&victim).await?;
    let counts = [count(reader, "mail", query).await, count(&victim, "shop", query).await];
    ensure!(counts == [Ok(4), Ok(0)], "the events in their own and their object's namespace: {counts:?}");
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
