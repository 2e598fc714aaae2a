//! `status`: the group as each of its members sees it.

use crate::args::StatusArgs;
use crate::client::{fetch_status, unreachable_error};
use crate::error::CommandError;
use siltstone_proto::metadata::v1 as pb;
use std::io::Write;

pub(crate) async fn status(args: &StatusArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let tls = args.group.tls.files();
    let (mut responses, mut failures, mut last) = (Vec::new(), Vec::new(), None);
    for address in &args.group.group {
        match fetch_status(address, tls.as_ref()).await {
            Ok((_, response)) => responses.push(response),
            Err(error @ CommandError::Tls(_)) => return Err(error),
            Err(CommandError::Unreachable(members)) => failures.extend(members),
            Err(error) => last = Some(error),
        }
    }
    // A member that was removed, or is waiting to join, has less information than the others.
    let newest = responses
        .iter()
        .max_by_key(|response| (!response.members.is_empty(), response.term, response.last_index))
        .cloned();
    let Some(first) = newest else { return Err(last.unwrap_or_else(|| unreachable_error(failures))) };
    let mut rows = Vec::new();
    for member in &first.members {
        let known = responses.iter().find(|response| {
            response.node_id == member.id
                && response.incarnation == first.incarnation
                && !response.members.is_empty()
        });
        let response = match known {
            Some(response) => Ok(response.clone()),
            None => fetch_status(&member.address, tls.as_ref()).await.map(|(_, response)| response),
        };
        rows.push((member.clone(), response));
    }
    if args.json { json(&rows, out) } else { table(&first, &rows, out) }
}

type Row = (pb::Member, Result<pb::StatusResponse, CommandError>);

fn table(first: &pb::StatusResponse, rows: &[Row], out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let leader = if first.leader == 0 { "none".to_owned() } else { format!("member {}", first.leader) };
    let change = if first.is_changing { ", membership change in progress" } else { "" };
    let version = rows
        .iter()
        .filter_map(|(_, response)| response.as_ref().ok())
        .map(|status| status.command_version)
        .max()
        .unwrap_or(0);
    let commands = if version == 0 { String::new() } else { format!(", command version {version}") };
    writeln!(
        out,
        "incarnation {:016x}, term {}, leader {leader}{commands}{change}",
        first.incarnation, first.term
    )?;
    if rows.is_empty() {
        let reason = if first.not_ready.is_empty() { "waiting to be added" } else { &first.not_ready };
        return Ok(writeln!(out, "member {} is not in a group yet: {reason}", first.node_id)?);
    }
    let newest = rows
        .iter()
        .filter_map(|(_, response)| response.as_ref().ok())
        .map(|status| status.command_version_max)
        .max()
        .unwrap_or(0);
    let end = rows
        .iter()
        .filter_map(|(_, response)| response.as_ref().ok())
        .map(|status| status.last_index)
        .max()
        .unwrap_or(0);
    let width = rows.iter().map(|(member, _)| member.address.len()).chain([7]).max().unwrap_or(7);
    writeln!(
        out,
        "{:>6}  {:<width$}  {:<9}  {:>4}  {:>10}  {:>6}  {:>10}  {:>8}  STATE",
        "MEMBER", "ADDRESS", "ROLE", "VOTE", "APPLIED", "LAG", "SNAPSHOT", "STALL MS"
    )?;
    for (member, response) in rows {
        let vote = if member.is_voter { "yes" } else { "no" };
        match response {
            Ok(status) => {
                let mut state =
                    if status.not_ready.is_empty() { "ready".to_owned() } else { status.not_ready.clone() };
                if status.command_version_max < newest {
                    state = format!(
                        "{state}; supports command version {}, others {newest}: upgrade it",
                        status.command_version_max
                    );
                }
                writeln!(
                    out,
                    "{:>6}  {:<width$}  {:<9}  {vote:>4}  {:>10}  {:>6}  {:>10}  {:>8}  {state}",
                    member.id,
                    member.address,
                    status.role,
                    status.applied_index,
                    end.saturating_sub(status.applied_index),
                    status.snapshot_index,
                    status.stall_ms,
                )?;
            }
            Err(error) => {
                let reason = in_one_line(error);
                writeln!(
                    out,
                    "{:>6}  {:<width$}  {:<9}  {vote:>4}  {:>10}  {:>6}  {:>10}  {:>8}  {reason}",
                    member.id, member.address, "away", "-", "-", "-", "-"
                )?;
            }
        }
    }
    for (member, status) in
        rows.iter().filter_map(|(member, response)| Some((member, response.as_ref().ok()?)))
    {
        if status.published_index > 0 {
            writeln!(out, "member {} has published log position {}", member.id, status.published_index)?;
        }
        if !status.publish_failure.is_empty() {
            writeln!(out, "member {} failed to publish: {}", member.id, status.publish_failure)?;
        }
    }
    Ok(())
}

/// Formats why a member is unreachable, without its address, which is already in the row.
fn in_one_line(error: &CommandError) -> String {
    match error {
        CommandError::Unreachable(failures) => {
            failures.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
        }
        error => error.to_string().lines().next().unwrap_or_default().to_owned(),
    }
}

fn json(rows: &[Row], out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    for (member, response) in rows {
        let value = match response {
            Ok(status) => serde_json::json!({
                "id": member.id, "address": member.address, "is_voter": member.is_voter, "role": status.role,
                "term": status.term,
                "leader": status.leader, "incarnation": format!("{:016x}", status.incarnation),
                "last_index": status.last_index,
                "applied_index": status.applied_index, "snapshot_index": status.snapshot_index,
                "purged_index": status.purged_index,
                "stall_ms": status.stall_ms, "slow_syncs": status.slow_syncs, "version": status.version,
                "not_ready": status.not_ready,
                "published_index": status.published_index, "publish_failure": status.publish_failure,
                "command_version": status.command_version, "command_version_max": status.command_version_max,
                "refusal": status.refusal,
            }),
            Err(error) => serde_json::json!({
                "id": member.id, "address": member.address, "is_voter": member.is_voter, "role": "away",
                "not_ready": error.to_string(),
            }),
        };
        writeln!(out, "{value}")?;
    }
    Ok(())
}
