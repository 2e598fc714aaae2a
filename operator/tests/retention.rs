//! Only a user who may delete removes entries through a retention, with real RBAC and the chart's defaults
//! (RT-2).

use crate::connection::Server;
use crate::failure::{Context, Result, ensure};
use crate::quickstart::{CLUSTER, NAMESPACE, Quickstart};
use crate::users::{READ, WRITE, somebody};
use crate::wait::{LONG, until};
use serde_json::{Value, json};
use siltstone_client::Client;
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{
    CountRequest, GetRetentionRequest, LogEntry, QuerySpec, RemoveNamespaceRequest, SetRetentionRequest,
    WriteRequest,
};
use tonic::Code;

const LEDGER: &str = "ledger";
const ENTRIES: usize = 3_000;
const DENIED: &str = "requires permission to delete lognamespaces/entries";

pub(crate) async fn check(quickstart: Quickstart<'_>, server: &Server) -> Result<()> {
    let editor = user(quickstart, server, "editor", &["edit"]).await?;
    let eraser = user(quickstart, server, "eraser", &["edit", "siltstone-delete"]).await?;
    write(&editor, "invoice sent", 60, ENTRIES).await?;
    an_editor_cannot_delete(quickstart, &editor).await?;

    let masks = json!([{"name": "mail", "action": "Mask", "values": ["Email"]}]);
    let apply = |user: &str, retention: &str| {
        apply_as(quickstart, user, &json!({"retention": retention, "ingestRules": masks}))
    };
    apply("eraser", "1y")?;
    has_retention(&editor, "365d", None).await?;
    apply("editor", "2y")?;
    has_retention(&editor, "730d", None).await?;
    is_denied(apply("editor", "104w"))?;

    apply("eraser", "1h")?;
    has_retention(&editor, "730d", Some("1h")).await?;
    has_warnings(quickstart, &["deletes up to 3000 entries"]).await?;
    until("the shorter retention is audited", LONG, async || {
        let pods = quickstart.pods_of("indexer")?;
        let logs = pods.iter().map(|pod| quickstart.nodes.kubectl(&["logs", "-n", NAMESPACE, &pod.name]));
        let parts = [r#""api":"kubernetes""#, r#""action":"set_retention""#, r#""entries":3000"#];
        let is_recorded = |line: &str| parts.iter().all(|part| line.contains(part));
        Ok(logs.collect::<Result<String>>()?.lines().any(is_recorded).then_some(()))
    })
    .await?;

    quickstart.nodes.kubectl(&["delete", "lognamespace", "default", "-n", LEDGER, &acting_as("editor")])?;
    has_warnings(quickstart, &["keeps the retention 730d", "keeps masks"]).await?;
    has_retention(&editor, "730d", None).await?;
    write(&editor, "reminder for ann@example.com", 0, 1).await?;
    let counts =
        [count(&editor, "invoice").await?, count(&editor, "reminder").await?, count(&editor, "ann").await?];
    ensure!(counts == [ENTRIES, 1, 0], "without the LogNamespace, the counts are {counts:?}");

    let request =
        SetRetentionRequest { namespace: LEDGER.to_owned(), retention: "1h".to_owned(), confirm: true };
    eraser.admin().set_retention(request).await?;
    apply_as(quickstart, "editor", &json!({"ingestRules": []}))?;
    has_warnings(quickstart, &[]).await?;
    has_retention(&editor, "1h", None).await
}

async fn an_editor_cannot_delete(quickstart: Quickstart<'_>, editor: &Client) -> Result<()> {
    let removal = RemoveNamespaceRequest { namespace: LEDGER.to_owned(), dry_run: false };
    let shorter =
        SetRetentionRequest { namespace: LEDGER.to_owned(), retention: "1h".to_owned(), confirm: true };
    let mut admin = editor.admin();
    for status in [admin.remove_namespace(removal).await.err(), admin.set_retention(shorter).await.err()] {
        let status = status.context("an editor deleted entries")?;
        let is_denied = status.code() == Code::PermissionDenied && status.message().contains("cannot delete");
        ensure!(is_denied, "an editor's request: {status}");
    }
    is_denied(apply_as(quickstart, "editor", &json!({"retention": "1h"})))?;

    let kubectl = |line: &str| quickstart.nodes.kubectl(&line.split(' ').collect::<Vec<_>>());
    kubectl(&format!("create rolebinding maintainer -n {NAMESPACE} --clusterrole=edit --user=maintainer"))?;
    let patch = |spec: &Value| {
        let patch = format!("patch searchcluster {CLUSTER} -n {NAMESPACE} --type=merge --dry-run=server");
        kubectl(&format!("{patch} --as=maintainer -p {}", json!({"spec": spec})))
    };
    let minimum = json!({"namespaces": {"minRetention": "7d"}});
    until("an editor raises the minimum", LONG, async || patch(&minimum).map(Some)).await?;
    is_denied(patch(&json!({"retention": "9d"})))?;
    is_denied(patch(&json!({"namespaces": {"maxRetention": "9d"}})))
}

/// Connects as a ServiceAccount that may also write.
async fn user(quickstart: Quickstart<'_>, server: &Server, name: &str, roles: &[&str]) -> Result<Client> {
    let nodes = quickstart.nodes;
    let token = somebody(nodes, &nodes.client().await?, name, LEDGER, &[READ, WRITE]).await?;
    for role in roles {
        let line = format!(
            "create rolebinding {name}-{role} -n {LEDGER} --clusterrole={role} \
             --serviceaccount={LEDGER}:{name}"
        );
        nodes.kubectl(&line.split(' ').collect::<Vec<_>>())?;
    }
    server.connect(&token).await
}

fn acting_as(user: &str) -> String {
    format!("--as=system:serviceaccount:{LEDGER}:{user}")
}

fn apply_as(quickstart: Quickstart<'_>, user: &str, spec: &Value) -> Result<String> {
    let resource = json!({"apiVersion": "siltstone.dev/v1alpha1", "kind": "LogNamespace",
        "metadata": {"name": "default", "namespace": LEDGER}, "spec": spec});
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, resource.to_string())?;
    quickstart.nodes.kubectl(&["apply", &acting_as(user), "-f", &file.path().to_string_lossy()])
}

fn is_denied(outcome: Result<String>) -> Result<()> {
    let outcome = outcome.unwrap_or_else(|error| error.to_string());
    ensure!(outcome.contains(DENIED), "an editor's change: {outcome}");
    Ok(())
}

async fn write(client: &Client, body: &'static str, age_days: i64, count: usize) -> Result<()> {
    let timestamp_ns = Some(SystemClock.now_ns() - age_days * 86_400 * 1_000_000_000);
    let entry =
        LogEntry { namespace: LEDGER.to_owned(), body: body.into(), timestamp_ns, ..LogEntry::default() };
    let request = WriteRequest {
        producer: format!("ledger-{age_days}"),
        sequence: 1,
        entries: vec![entry; count],
        ..WriteRequest::default()
    };
    until("entries are stored", LONG, async || {
        Ok((client.ingest().write(request.clone()).await?.get_ref().refused == 0).then_some(()))
    })
    .await
}

async fn count(client: &Client, query: &str) -> Result<usize> {
    let spec =
        QuerySpec { namespaces: vec![LEDGER.to_owned()], query: query.to_owned(), ..QuerySpec::default() };
    Ok(client.search().count(CountRequest { spec: Some(spec) }).await?.get_ref().count as usize)
}

async fn has_retention(client: &Client, current: &str, pending: Option<&str>) -> Result<()> {
    until(&format!("the retention is {current}, and {pending:?} is pending"), LONG, async || {
        let listed = client.admin().get_retention(GetRetentionRequest {}).await?.into_inner().namespaces;
        let found = listed.iter().find(|listed| listed.namespace == LEDGER).context("it is not listed")?;
        let found_pending = found.pending.as_ref().map(|pending| pending.retention.as_str());
        ensure!(found.retention == current && found_pending == pending, "it is {found:?}");
        Ok(Some(()))
    })
    .await
}

/// Waits until the SearchCluster has these warnings about the namespace, and no others.
async fn has_warnings(quickstart: Quickstart<'_>, expected: &[&str]) -> Result<()> {
    until(&format!("the warnings are {expected:?}"), LONG, async || {
        let warnings = quickstart.status("warnings")?;
        let is_complete = expected.iter().all(|part| warnings.contains(part));
        ensure!(is_complete && warnings.matches("namespace ledger").count() == expected.len(), "{warnings}");
        Ok(Some(()))
    })
    .await
}
