//! `recover`: starts a new incarnation of a group from its one surviving member.

use crate::args::RecoverArgs;
use crate::error::CommandError;
use crate::first_member::{ago, begin, describe, open_store};
use crate::later_changes::newest_state;
use crate::previous_owner::{PreviousOwner, print_fencing_deadline, with_backups};
use siltstone_core::{Clock, Incarnation, SystemClock};
use siltstone_disk::{RealDisk, lock_dir_to_read};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_publish::{StoreClaim, check_claimed, claim_after, newest_change};
use siltstone_node::member::MemberError;
use siltstone_raft::{Machine, SurvivingMember, earlier_attempt, read_surviving_member};
use siltstone_store::ObjectStore;
use std::io::Write;
use std::path::{Path, PathBuf};

pub(crate) async fn recover(args: &RecoverArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    check_apart(&args.data, &args.into)?;
    let earlier = earlier_attempt(&RealDisk, &args.into)?;
    let _lock = lock_dir_to_read(&args.data).map_err(MemberError::from)?;
    let mut survivor = read_surviving_member(&RealDisk, &args.data).map_err(MemberError::from)?;
    let now_ms = SystemClock.now_ms();
    print_summary(&survivor, now_ms, out)?;
    let incarnation = survivor.machine.manifest().incarnation;
    let former = match &args.store {
        None => None,
        Some(store) => {
            let store = open_store(store).await?;
            check_claimed(store.as_ref(), incarnation).await?;
            let former = PreviousOwner::inspect(store.as_ref(), earlier).await?;
            // A group that was restored elsewhere in the meantime has moved on without this directory's data.
            former.check_known(Some(args.agreement.owner.unwrap_or(incarnation)), now_ms)?;
            let held = survivor.machine.manifest();
            let may_undo = args.agreement.undo_deletes;
            if let Some(newest) = newer_state(store.as_ref(), &former, held, may_undo, out).await? {
                writeln!(out, "using the store's newer state instead: {}", describe(&newest, now_ms))?;
                survivor.machine = Machine::of(newest);
            }
            former.print_summary(survivor.machine.manifest(), now_ms, out)?;
            Some((store, former))
        }
    };
    let next = match &former {
        Some((store, former)) => former.next(store.as_ref())?,
        None => next_incarnation(survivor.machine.manifest()),
    };
    if !args.agreement.yes {
        return Err(CommandError::Unconfirmed {
            add: former.map_or_else(|| "--yes".to_owned(), |(_, former)| former.agreement()),
        });
    }
    if let Some((store, _)) = &former {
        let manifest = survivor.machine.manifest().clone();
        survivor.machine = with_backups(store.as_ref(), manifest, next, now_ms, out).await?;
    }
    let term = survivor.term_seen + 1;
    let claim = async |attempt| {
        if let Some((store, former)) = &former {
            claim_after(store.as_ref(), &former.owner, SystemClock.now_ms(), attempt).await?;
        }
        Ok::<_, CommandError>(())
    };
    begin(survivor.machine, &args.member, (next, term), &args.into, claim, out).await?;
    if former.is_some() { print_fencing_deadline(SystemClock.now_ms(), out) } else { Ok(()) }
}

/// Returns the store's state of the survivor's incarnation, if that is newer. Otherwise a delete that the
/// other members acknowledged would be undone (AR-1).
async fn newer_state(
    store: &dyn ObjectStore,
    former: &PreviousOwner,
    held: &Manifest,
    may_undo_deletes: bool,
    out: &mut (dyn Write + Send),
) -> Result<Option<Manifest>, CommandError> {
    match newest_change(store, held.incarnation).await? {
        None if former.has_published() => Err(CommandError::Usage(
            "cannot recover from this member: a later incarnation has deleted its snapshots and objects; \
             restore the newest state instead"
                .to_owned(),
        )),
        // A longer log with an earlier end has entries that were never committed.
        Some((position, time_ms)) if position > held.version || time_ms > held.state_time_ms => {
            let newest = newest_state(store, may_undo_deletes, out).await?;
            Ok(newest.filter(|newest| newest.incarnation == held.incarnation))
        }
        _ => Ok(None),
    }
}

/// Returns the next incarnation according to the group's own state.
const fn next_incarnation(manifest: &Manifest) -> StoreClaim {
    // If the number saturates, the new incarnation is rejected for not being later.
    StoreClaim {
        incarnation: Incarnation(manifest.incarnation.0.saturating_add(1)),
        life: manifest.lives.number().saturating_add(1),
    }
}

/// Checks that the new directory is not inside the old one, which must not be modified.
fn check_apart(old: &Path, new: &Path) -> Result<(), CommandError> {
    let full = |path: &Path| std::path::absolute(path).and_then(|path| existing(&path));
    let inside = full(new).and_then(|new| Ok(new.starts_with(full(old)?)));
    match inside {
        Ok(false) => Ok(()),
        Ok(true) => Err(CommandError::Usage(format!(
            "cannot recover into {}: it is inside the source {}; choose another path",
            new.display(),
            old.display()
        ))),
        Err(source) => Err(MemberError::Data { path: new.to_owned(), source }.into()),
    }
}

/// Resolves symbolic links in the existing part of a path.
fn existing(path: &Path) -> std::io::Result<PathBuf> {
    match (path.canonicalize(), path.parent(), path.file_name()) {
        (Err(error), Some(parent), Some(name)) if error.kind() == std::io::ErrorKind::NotFound => {
            Ok(existing(parent)?.join(name))
        }
        (found, ..) => found,
    }
}

fn print_summary(
    survivor: &SurvivingMember,
    now_ms: i64,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError> {
    let SurvivingMember { node_id, index, term, committed_index, members, torn, machine, .. } = survivor;
    let manifest = machine.manifest();
    writeln!(out, "member {node_id} holds {}", describe(manifest, now_ms))?;
    match committed_index {
        Some(committed) if committed < index => {
            writeln!(
                out,
                "entries up to position {committed} are known to be committed; later entries, up to {index} \
                 of term {term}, may"
            )?;
            writeln!(out, "also have been acknowledged, so they are retained")?;
        }
        _ => writeln!(out, "its log ends at position {index} of term {term}")?,
    }
    if let Some((file, bytes)) = torn {
        writeln!(out, "ignoring {bytes} bytes of an incomplete write at the end of {}", file.display())?;
    }
    let others: Vec<String> = members
        .iter()
        .filter(|(id, ..)| id != node_id)
        .map(|(id, address, _)| format!("{id} ({address})"))
        .collect();
    if others.is_empty() {
        writeln!(out, "it was the group's only member, so no other writes can have been acknowledged")?;
    } else {
        writeln!(
            out,
            "MAY BE LOST: writes that members {} acknowledged without it. Its latest change was made {};",
            others.join(", "),
            ago(now_ms - manifest.state_time_ms)
        )?;
        writeln!(
            out,
            "there may have been later ones. If another member's directory is still readable, compare them \
             first and use the one with"
        )?;
        writeln!(out, "the higher term or, for equal terms, the higher position")?;
    }
    Ok(out.flush()?)
}
