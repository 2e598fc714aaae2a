//! `siltstone delete damaged`: deletes the entries that cannot be read from a damaged object.

use super::args::DamagedArgs;
use super::{DeleteTarget, confirm, must_confirm, print_hints};
use crate::client::{Client, connect};
use crate::failure::Failure;
use crate::output::{Screen, counted, printable};
use siltstone_proto::v1::{DeleteDamagedRequest, DeleteDamagedResponse, DeleteEntriesRequest};
use std::collections::BTreeMap;

pub(super) async fn damaged(args: &DamagedArgs, screen: &mut Screen) -> Result<(), Failure> {
    let must_confirm = must_confirm(&args.options)?;
    let client = connect(&args.options.server).await?;
    if must_confirm || args.options.dry_run {
        let preview = send(&client, args, true).await?;
        report(screen, args, &preview)?;
        if args.options.dry_run || preview.results.is_empty() {
            return Ok(());
        }
        screen.flush()?;
        let entries = counted(preview.results.values().map(|result| result.count).sum(), "entry", "entries");
        confirm(&format!("Delete {entries}? Restoring the object will not bring them back. [y/N] ")).await?;
    }
    let response = send(&client, args, false).await?;
    report(screen, args, &response)
}

async fn send(client: &Client, args: &DamagedArgs, dry_run: bool) -> Result<DeleteDamagedResponse, Failure> {
    let request = DeleteDamagedRequest { object: args.object.clone(), dry_run };
    Ok(client.admin().delete_damaged(request).await?.into_inner())
}

fn report(screen: &mut Screen, args: &DamagedArgs, response: &DeleteDamagedResponse) -> Result<(), Failure> {
    response.hints.iter().for_each(|hint| screen.note(&format!("hint: {}", printable(hint.as_bytes()))));
    if response.results.is_empty() {
        screen.note("nothing to delete: the entries of this object are readable, or already deleted");
    }
    let mut hints_shown = Vec::new();
    for (namespace, result) in BTreeMap::from_iter(&response.results) {
        print_hints(screen, result, &mut hints_shown);
        let entries =
            DeleteEntriesRequest { namespace: namespace.clone(), ..DeleteEntriesRequest::default() };
        DeleteTarget::Matches(entries).report(screen, args.options.output, result)?;
    }
    Ok(())
}
