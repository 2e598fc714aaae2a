//! The `members`, `transfer-lead` and `snapshot` commands.

use crate::args::{AddArgs, GroupArgs, MoveArgs, RemoveArgs, VoteArgs};
use crate::client::administer;
use crate::error::CommandError;
use siltstone_proto::metadata::v1 as pb;
use std::io::Write;

pub(crate) async fn add(args: &AddArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let response =
        administer(&args.group, |group| async move { group.add_learner(args.id, &args.address).await });
    print(&response.await?, out)
}

pub(crate) async fn vote(args: &VoteArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let response = administer(&args.group, |group| async move { group.change_voters(&args.voters).await });
    print(&response.await?, out)
}

pub(crate) async fn relocate(args: &MoveArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let response =
        administer(&args.group, |group| async move { group.move_member(args.id, &args.address).await });
    print(&response.await?, out)
}

pub(crate) async fn remove(args: &RemoveArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let response = administer(&args.group, |group| async move { group.remove_member(args.id).await });
    print(&response.await?, out)
}

pub(crate) async fn transfer_lead(
    args: &GroupArgs,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError> {
    let leader = administer(args, |group| async move { group.transfer_lead().await }).await?;
    Ok(writeln!(out, "member {leader} is now the leader")?)
}

pub(crate) async fn snapshot(args: &GroupArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let before = administer(args, |group| async move { group.take_snapshot().await }).await?;
    Ok(writeln!(out, "the leader is taking a snapshot; the previous one is at log position {before}")?)
}

fn print(response: &pb::MembershipResponse, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let width = response.members.iter().map(|member| member.address.len()).chain([7]).max().unwrap_or(7);
    writeln!(out, "{:>6}  {:<width$}  VOTE", "MEMBER", "ADDRESS")?;
    for member in &response.members {
        writeln!(
            out,
            "{:>6}  {:<width$}  {}",
            member.id,
            member.address,
            if member.is_voter { "yes" } else { "no" }
        )?;
    }
    Ok(())
}
