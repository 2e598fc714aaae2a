//! `siltstone delete status`: the progress of purges.

use super::args::StatusArgs;
use super::time_ms_text;
use crate::client::connect;
use crate::failure::Failure;
use crate::output::{Screen, grouped, printable};
use serde_json::{Value, json};
use siltstone_proto::v1::{DeleteStatus, GetDeleteStatusRequest};
use std::collections::BTreeSet;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

const CSV_COLUMNS: &str =
    "id,requested_at,namespace,whole_namespace,count,state,deadline,overdue,purged_at,remaining,backups";

pub(super) async fn status(args: &StatusArgs, screen: &mut Screen) -> Result<(), Failure> {
    let client = connect(&args.server).await?;
    let request = GetDeleteStatusRequest { namespace: args.namespace.clone().unwrap_or_default() };
    let mut deletes = client.admin().get_delete_status(request.clone()).await?.into_inner().deletes;
    // Later deletes are not awaited, because they could extend the wait forever.
    let awaited: BTreeSet<u64> = deletes.iter().filter(|_| args.wait).map(|delete| delete.id).collect();
    let is_pending = |delete: &DeleteStatus| awaited.contains(&delete.id) && delete.purged_at_ms.is_none();
    while deletes.iter().any(|delete| is_pending(delete) && !delete.is_overdue) {
        tokio::time::sleep(POLL_INTERVAL).await;
        deletes = client.admin().get_delete_status(request.clone()).await?.into_inner().deletes;
    }
    if args.output.has_records() {
        screen.records(args.output, CSV_COLUMNS, deletes.iter().map(json_of))?;
    } else {
        print_table(screen, &deletes)?;
    }
    if deletes.iter().any(is_pending) {
        screen.flush()?;
        return Err(Failure::failed(
            "a purge missed its deadline and is still running; `siltstone status` reports the errors of \
             background jobs",
        ));
    }
    Ok(())
}

fn json_of(delete: &DeleteStatus) -> Value {
    json!({
        "id": delete.id.to_string(),
        "namespace": delete.namespace,
        "whole_namespace": delete.is_whole_namespace,
        "count": delete.count,
        "state": delete.state,
        "requested_at": time_ms_text(delete.requested_at_ms),
        "deadline": time_ms_text(delete.deadline_ms),
        "overdue": delete.is_overdue,
        "purged_at": delete.purged_at_ms.map(time_ms_text),
        "remaining": delete.remaining,
        "backups": delete.backups,
    })
}

fn print_table(screen: &mut Screen, deletes: &[DeleteStatus]) -> Result<(), Failure> {
    if deletes.is_empty() {
        screen.note("there are no deletes in the namespaces that you administer or may delete in");
        return Ok(());
    }
    let width = deletes.iter().map(|delete| delete.namespace.len()).fold("NAMESPACE".len(), usize::max);
    screen.line(&format!("{:<20}  {:<width$}  {:>13}  STATE", "REQUESTED", "NAMESPACE", "ENTRIES"))?;
    for delete in deletes {
        let count =
            format!("{}{}", if delete.is_whole_namespace { "all " } else { "" }, grouped(delete.count));
        let line = format!(
            "{}  {:<width$}  {count:>13}  {}",
            time_ms_text(delete.requested_at_ms),
            delete.namespace,
            state_text(delete)
        );
        screen.line(&printable(line.as_bytes()))?;
    }
    Ok(())
}

fn state_text(delete: &DeleteStatus) -> String {
    let state = match delete.purged_at_ms {
        Some(purged_at_ms) => format!("purged at {}", time_ms_text(purged_at_ms)),
        None => format!(
            "{}, {} {}",
            delete.state,
            if delete.is_overdue { "overdue since" } else { "due by" },
            time_ms_text(delete.deadline_ms)
        ),
    };
    let listed = |label: &str, names: &[String]| {
        if names.is_empty() { String::new() } else { format!("; {label} {}", names.join(", ")) }
    };
    format!(
        "{state}{}{}",
        listed("still in", &delete.remaining),
        listed("still in backups:", &delete.backups)
    )
}
