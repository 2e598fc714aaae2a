//! `siltstone metadata`: runs a member of the metadata group, and administers the group.
//!
//! Not handled here: the member's process (`siltstone_node::member`), Raft and the state machine.

mod address;
mod args;
mod backup_copy;
mod backups;
mod client;
mod dump;
mod environment;
mod error;
mod first_member;
mod gpu_pool;
mod later_changes;
mod members;
mod previous_owner;
mod recover;
mod restore;
mod serve;
mod status;

pub use args::{MetadataCommand, TlsArgs};
pub use environment::parse;
pub use error::CommandError;

use args::{BackupsCommand, MembersCommand};
use std::io::Write;
use std::pin::Pin;

/// Runs a command and writes its output to `out`.
pub fn run<'a>(
    command: &'a MetadataCommand,
    out: &'a mut (dyn Write + Send),
) -> Pin<Box<dyn Future<Output = Result<(), CommandError>> + 'a>> {
    // Boxed so that it is compiled with this crate's optimization level. An `async fn` is compiled again in
    // every crate that awaits it.
    Box::pin(run_here(command, out))
}

async fn run_here(command: &MetadataCommand, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    match command {
        MetadataCommand::Serve(args) => serve::serve(args, out).await,
        MetadataCommand::Status(args) => status::status(args, out).await,
        MetadataCommand::Members(MembersCommand::Add(args)) => members::add(args, out).await,
        MetadataCommand::Members(MembersCommand::Vote(args)) => members::vote(args, out).await,
        MetadataCommand::Members(MembersCommand::Move(args)) => members::relocate(args, out).await,
        MetadataCommand::Members(MembersCommand::Remove(args)) => members::remove(args, out).await,
        MetadataCommand::TransferLead(args) => members::transfer_lead(args, out).await,
        MetadataCommand::Snapshot(args) => members::snapshot(args, out).await,
        MetadataCommand::Backup(args) => backups::take(args, out).await,
        MetadataCommand::Backups(args) => match &args.command {
            None => backups::list(args, out).await,
            Some(BackupsCommand::Copy(args)) => backup_copy::copy(args, out).await,
            Some(BackupsCommand::Remove(args)) => backups::remove(args, out).await,
        },
        MetadataCommand::GpuPool(command) => gpu_pool::run(command, out).await,
        MetadataCommand::Dump(args) => dump::dump(args, out),
        MetadataCommand::Restore(args) => restore::restore(args, out).await,
        MetadataCommand::Recover(args) => recover::recover(args, out).await,
    }
}
