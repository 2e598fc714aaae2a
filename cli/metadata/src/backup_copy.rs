//! The `backups copy` command.

use crate::backups::size;
use crate::error::CommandError;
use crate::first_member::{open_store, random};
use clap::Args;
use siltstone_metadata_publish::{BackupCopy, LoadError, list_backups};
use siltstone_store::{ObjectStoreConfig, StoreOptions};
use std::io::Write;

/// Options for copying backups.
#[derive(Args, Debug)]
pub struct CopyBackupsArgs {
    /// Backups to copy. Default: all.
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,
    /// Object store that contains the backups. The group does not have to be running.
    #[arg(long, value_name = "URL")]
    pub store: String,
    /// Object store to copy to. It must be unused, or hold only copies from the same source.
    #[arg(long, value_name = "URL")]
    pub to: String,
    /// Afterwards, remove all other backups from the target, with the objects that only they reference.
    #[arg(long)]
    pub prune: bool,
    /// Skip named backups that the source does not have, instead of failing. Earlier copies of them are
    /// retained.
    #[arg(long)]
    pub skip_missing: bool,
}

pub(crate) async fn copy(args: &CopyBackupsArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let source = open_store(&args.store).await?;
    let known = list_backups(source.as_ref()).await?;
    let names: Vec<String> = if args.names.is_empty() {
        known.iter().map(|backup| backup.name.clone()).collect()
    } else {
        args.names.clone()
    };
    let mut selected = Vec::new();
    for name in &names {
        match known.iter().rposition(|backup| backup.name == *name) {
            Some(position) => selected.push(position),
            None if args.skip_missing => {
                writeln!(out, "skipped backup {name}: not found in {}", source.place())?
            }
            None => return Err(LoadError::no_backup(source.place(), name, &known).into()),
        }
    }
    // Otherwise an emptied or mistyped source would prune every copy.
    if selected.is_empty() {
        return Err(CommandError::NoStore { place: source.place(), what: "it has no backups to copy" });
    }
    // The newest backup is the most valuable one, and shares most of its objects with the others.
    selected.sort_unstable_by(|one, other| other.cmp(one));
    selected.dedup();
    let target = args.to.parse::<ObjectStoreConfig>()?.open(&StoreOptions::new(random())).await?;
    let mut copy = BackupCopy::open(source.as_ref(), target.as_ref()).await?;
    for backup in selected.into_iter().map(|position| &known[position]) {
        let added = copy.add(backup).await?;
        writeln!(
            out,
            "copied backup {} to {}: {} new objects totaling {}",
            backup.name,
            target.place(),
            added.objects,
            size(added.bytes)
        )?;
        out.flush()?;
    }
    if args.prune {
        let removed = copy.retain(&names).await?;
        writeln!(out, "pruned {} objects totaling {}", removed.objects, size(removed.bytes))?;
    }
    Ok(())
}
