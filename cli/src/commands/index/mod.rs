//! `siltstone index`: creates, changes, lists and drops named indexes.

mod args;
mod fields;
mod output;

pub(crate) use args::IndexCommand;

use crate::args::Output;
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, counted};
use args::{DefineArgs, IndexArgs};
use output::{full_name, index_json, state_text};
use serde_json::{Value, json};
use siltstone_proto::v1::{
    DropIndexRequest, IndexDefinition, ListIndexesRequest, ListIndexesResponse, NamedIndex, PutIndexRequest,
};
use std::time::{Duration, Instant};
use tonic::{Code, Status};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Progress is printed in whole lines, so that it also suits a log file.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// A long backfill can outlast a restart of the server.
const OUTAGE_MAX: Duration = Duration::from_secs(60);

pub(crate) async fn index(mut command: IndexCommand, screen: &mut Screen) -> Result<(), Failure> {
    let client = connect(command.server_mut()).await?;
    match &command {
        IndexCommand::Create(args) => {
            if args.prefix.is_empty() && args.index.namespace.is_none() {
                return Err(Failure::usage(
                    "an index needs --prefix, such as shop/ or shop/checkout, or --namespace",
                ));
            }
            define(&client, args, None, screen).await
        }
        IndexCommand::Update(args) => {
            define(&client, args, Some(find(&client, &args.index).await?), screen).await
        }
        IndexCommand::List(args) => {
            let list = list(&client, "").await.map_err(rejected)?;
            match args.output {
                Output::Json => screen
                    .json(&json!({"indexes": list.indexes.iter().map(index_json).collect::<Value>(),
                        "build_queue_entries": list.build_queue_entries})),
                Output::Csv => {
                    let columns =
                        "namespace,name,state,queued_entries,entries,fields_indexed,bytes,cpu_s,prefixes";
                    screen.records(args.output, columns, list.indexes.iter().map(index_json))
                }
                _ => output::print_list(screen, &list),
            }
        }
        IndexCommand::Describe(args) => {
            let index = find(&client, &args.index).await?;
            let index = if args.wait { backfilled(&client, index, screen).await? } else { index };
            if args.index.output.has_records() {
                screen.record(args.index.output, &index_json(&index))
            } else {
                output::print_index(screen, &index)
            }
        }
        IndexCommand::Drop(args) => {
            let index = find(&client, args).await?;
            let request = DropIndexRequest { name: index.name.clone(), namespace: index.namespace.clone() };
            let response = client.admin().drop_index(request).await?.into_inner();
            if args.output.has_records() {
                let dropped = json!({"name": index.name, "namespace": index_json(&index)["namespace"],
                    "commit_token": response.commit_token});
                return screen.record(args.output, &dropped);
            }
            screen.line(&format!("dropped index {}; its entries are unchanged", full_name(&index)))
        }
    }
}

/// Creates an index, or changes the `existing` one.
async fn define(
    client: &Client,
    args: &DefineArgs,
    existing: Option<NamedIndex>,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let IndexDefinition { prefixes, fields } =
        existing.as_ref().and_then(|index| index.definition.clone()).unwrap_or_default();
    let prefixes = if args.prefix.is_empty() { prefixes } else { args.prefix.clone() };
    let request = PutIndexRequest {
        name: args.index.name.clone(),
        namespace: existing.as_ref().map_or_else(
            || args.index.namespace.clone().unwrap_or_default(),
            |index| index.namespace.clone(),
        ),
        cluster_wide: existing.as_ref().map_or(args.index.cluster_wide, |index| index.namespace.is_empty()),
        definition: Some(IndexDefinition { prefixes, fields: fields::fields_of(&args.fields, fields)? }),
        expected_id: Some(existing.as_ref().map_or(0, |index| index.id)),
    };
    let response = client.admin().put_index(request).await.map_err(rejected)?.into_inner();
    let index = response.index.unwrap_or_default();
    let index = if args.wait { backfilled(client, index, screen).await? } else { index };
    if args.index.output.has_records() {
        let mut object = index_json(&index);
        (object["changed"], object["commit_token"]) = (response.changed.into(), response.commit_token.into());
        return screen.record(args.index.output, &object);
    }
    let outcome = match (response.changed, existing) {
        (false, _) => "unchanged",
        (true, None) => "created",
        (true, Some(_)) => "updated",
    };
    let kind = if index.namespace.is_empty() { "cluster index" } else { "index" };
    screen.line(&format!(
        "{kind} {} {outcome}: {}",
        full_name(&index),
        state_text(&index.status.unwrap_or_default())
    ))
}

async fn list(client: &Client, name: &str) -> Result<ListIndexesResponse, Status> {
    Ok(client.admin().list_indexes(ListIndexesRequest { name: name.to_owned() }).await?.into_inner())
}

/// Returns the only visible index that the arguments match.
async fn find(client: &Client, args: &IndexArgs) -> Result<NamedIndex, Failure> {
    let mut found = list(client, &args.name).await.map_err(rejected)?.indexes;
    let owner = if args.cluster_wide { Some("") } else { args.namespace.as_deref() };
    found.retain(|index| owner.is_none_or(|owner| index.namespace == owner));
    if found.len() > 1 {
        let names = found.iter().map(full_name).collect::<Vec<_>>().join(", ");
        return Err(Failure::usage(format!(
            "several indexes are named {:?} ({names}); select one with --namespace or --cluster-wide",
            args.name
        )));
    }
    found.pop().ok_or_else(|| {
        Failure::failed(format!(
            "there is no such index: {:?}; `siltstone index list` shows the named indexes",
            args.name
        ))
    })
}

/// Waits until the queue of an index is empty, and returns its final status.
async fn backfilled(
    client: &Client,
    mut index: NamedIndex,
    screen: &mut Screen,
) -> Result<NamedIndex, Failure> {
    let (mut printed_at, mut reached_at) = (None::<Instant>, Instant::now());
    while let Some(status) = index.status.filter(|status| status.queued_entries > 0) {
        if printed_at.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            screen.note(&format!(
                "{}, {} queued",
                state_text(&status),
                counted(status.queued_entries, "entry", "entries")
            ));
            printed_at = Some(Instant::now());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        let listed = match list(client, &index.name).await {
            Err(status) if super::tail::is_unavailable(&status) && reached_at.elapsed() < OUTAGE_MAX => {
                continue;
            }
            listed => listed?.indexes,
        };
        let gone =
            || Failure::failed(format!("the index {} was dropped during its backfill", full_name(&index)));
        (index, reached_at) = (
            listed.into_iter().find(|other| other.namespace == index.namespace).ok_or_else(gone)?,
            Instant::now(),
        );
    }
    Ok(index)
}

fn rejected(status: Status) -> Failure {
    // An unknown method has no message, unlike an old storage version.
    if status.code() == Code::Unimplemented && status.message().is_empty() {
        return Failure::failed("the server does not support named indexes; upgrade it");
    }
    status.into()
}
