//! Permissions to delete, with real RBAC and the chart's defaults.

use crate::connection::Server;
use crate::failure::{Context, Result, ensure};
use crate::images;
use crate::nodes::Nodes;
use crate::users::{ADMINISTER, DELETE, WRITE, somebody};
use crate::wait::{LONG, until};
use siltstone_client::Client;
use siltstone_proto::v1::{DeleteEntriesRequest, LogEntry, WriteRequest};
use std::process::Output;
use tonic::{Code, Status};

const NAMESPACE: &str = "shop";
const SHARD: &str = r#"{"uri": "s3://logs/replaceable"}"#;

pub(crate) async fn check(nodes: &Nodes, server: &Server) -> Result<()> {
    let client = nodes.client().await?;
    let editor_token = somebody(nodes, &client, "editor", NAMESPACE, &[WRITE, ADMINISTER]).await?;
    let eraser_token = somebody(nodes, &client, "eraser", NAMESPACE, &[WRITE, DELETE]).await?;
    let (editor, eraser) = (server.connect(&editor_token).await?, server.connect(&eraser_token).await?);
    until("an editor may not delete", LONG, async || {
        Ok(delete(&editor).await.is_err_and(|status| status.code() == Code::PermissionDenied).then_some(()))
    })
    .await?;
    for _ in 0..2 {
        until("a shard is replaced", LONG, async || {
            let output = replace_shard(nodes, &eraser_token)?;
            ensure!(output.status.success(), "{output:?}");
            Ok(Some(()))
        })
        .await?;
    }
    let output = replace_shard(nodes, &editor_token)?;
    let printed = String::from_utf8_lossy(&[output.stdout.as_slice(), &output.stderr].concat()).into_owned();
    let is_denied = printed.contains("requires permission to delete");
    ensure!(!output.status.success() && is_denied, "an editor's import: {output:?}");
    let deleted = delete(&eraser).await?;
    ensure!(deleted == 1, "{deleted} versions of the shard were deleted, instead of the last one");
    for _ in 0..2 {
        let entry = LogEntry {
            namespace: NAMESPACE.to_owned(),
            id: "order-1".to_owned(),
            body: "replaceable".into(),
            ..LogEntry::default()
        };
        let request = WriteRequest { entries: vec![entry], ..WriteRequest::default() };
        let response = eraser.ingest().write(request).await?.into_inner();
        ensure!(response.accepted == 1, "an update by id: {response:?}");
    }
    let deleted = delete(&eraser).await?;
    ensure!(deleted == 1, "{deleted} versions of the entry were deleted, instead of the last one");
    Ok(())
}

/// Runs the plugin's `import shards --replace`, which fails if the shard is rejected.
fn replace_shard(nodes: &Nodes, token: &str) -> Result<Output> {
    let directory = tempfile::tempdir().context("create a directory")?;
    let table = directory.path().join("shards.ndjson");
    std::fs::write(&table, SHARD)?;
    let import = ["import", "shards", "--replace", "--strict", "-n", NAMESPACE, "--token", token];
    let mut command = nodes.command(&images::built("kubectl-siltstone"), &import);
    command.arg(table).output().context("start the import")
}

/// Returns the number of deleted entries.
async fn delete(client: &Client) -> std::result::Result<u64, Status> {
    let request = DeleteEntriesRequest {
        namespace: NAMESPACE.to_owned(),
        query: "replaceable".to_owned(),
        ..DeleteEntriesRequest::default()
    };
    Ok(client.admin().delete_entries(request).await?.into_inner().result.unwrap_or_default().count)
}
