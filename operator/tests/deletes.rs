//! Permissions to delete, with real RBAC and the chart's `editMayDelete=false`.

use crate::connection::Server;
use crate::failure::{Result, ensure};
use crate::nodes::Nodes;
use crate::users::{ADMINISTER, DELETE, WRITE, somebody};
use crate::wait::{LONG, until};
use siltstone_client::Client;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{Attribute, DeleteEntriesRequest, LogEntry, Value, WriteRequest};
use tonic::{Code, Status};

const NAMESPACE: &str = "shop";
const URI: &str = "s3://logs/replaced";

pub(crate) async fn check(nodes: &Nodes, server: &Server) -> Result<()> {
    let client = nodes.client().await?;
    let editor = somebody(nodes, &client, "editor", NAMESPACE, &[WRITE, ADMINISTER]).await?;
    let eraser = somebody(nodes, &client, "eraser", NAMESPACE, &[WRITE, DELETE]).await?;
    let (editor, eraser) = (server.connect(&editor).await?, server.connect(&eraser).await?);
    // The operator applies the setting once the metadata group is up.
    until("an editor may not delete", LONG, async || {
        Ok(delete(&editor).await.is_err_and(|status| status.code() == Code::PermissionDenied).then_some(()))
    })
    .await?;
    for _ in 0..2 {
        until("a shard is replaced", LONG, async || Ok((replace_shard(&eraser).await? == 1).then_some(())))
            .await?;
    }
    ensure!(replace_shard(&editor).await? == 0, "an editor has replaced a shard");
    let deleted = delete(&eraser).await?;
    ensure!(deleted == 1, "{deleted} versions of the shard were deleted, instead of the last one");
    Ok(())
}

/// Returns the number of accepted entries.
async fn replace_shard(client: &Client) -> std::result::Result<u64, Status> {
    let entry = LogEntry {
        namespace: NAMESPACE.to_owned(),
        id: URI.to_owned(),
        body: "replaceable".into(),
        attributes: vec![Attribute {
            name: "shard.uri".to_owned(),
            value: Some(Value { kind: Some(Kind::StringValue(URI.to_owned())) }),
        }],
        ..LogEntry::default()
    };
    let request = WriteRequest { entries: vec![entry], ..WriteRequest::default() };
    Ok(client.ingest().write(request).await?.into_inner().accepted)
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
