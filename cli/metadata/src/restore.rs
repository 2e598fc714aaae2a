//! `restore`: starts a new incarnation of a group from a backup.

use crate::args::RestoreArgs;
use crate::error::CommandError;
use crate::first_member::{begin, describe, open_store};
use crate::later_changes::{keep_later_changes, newest_state};
use crate::previous_owner::{PreviousOwner, print_fencing_deadline, with_backups};
use siltstone_core::{Clock, SystemClock};
use siltstone_disk::RealDisk;
use siltstone_metadata_publish::{claim_after, load_backup};
use siltstone_raft::earlier_attempt;
use std::io::Write;

/// The first term of a restored group. A backup does not contain the old group's terms, and they do not
/// matter: its members belong to another incarnation, so their votes and entries are rejected.
const FIRST_TERM: u64 = 1;

pub(crate) async fn restore(args: &RestoreArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    // Check this first: it is cheap, and the most likely mistake.
    let earlier = earlier_attempt(&RealDisk, &args.data)?;
    let store = open_store(&args.store).await?;
    let mut manifest = load_backup(store.as_ref(), args.backup.as_deref()).await?;
    let now_ms = SystemClock.now_ms();
    let what = args
        .backup
        .as_ref()
        .map_or_else(|| "the latest published state".to_owned(), |name| format!("backup {name}"));
    writeln!(out, "loaded {what} from {}: {}", store.place(), describe(&manifest, now_ms))?;
    let former = PreviousOwner::inspect(store.as_ref(), earlier).await?;
    former.check_known(args.agreement.owner, now_ms)?;
    let may_undo = args.agreement.undo_deletes;
    if args.backup.is_some()
        && let Some(newest) = newest_state(store.as_ref(), may_undo, out).await?
    {
        keep_later_changes(&mut manifest, &newest, may_undo, out)?;
    }
    former.print_summary(&manifest, now_ms, out)?;
    let next = former.next(store.as_ref())?;
    if !args.agreement.yes {
        return Err(CommandError::Unconfirmed { add: former.agreement() });
    }
    let claim = async |attempt| {
        claim_after(store.as_ref(), &former.owner, SystemClock.now_ms(), attempt).await?;
        Ok::<_, CommandError>(())
    };
    let machine = with_backups(store.as_ref(), manifest, next, now_ms, out).await?;
    begin(machine, &args.member, (next, FIRST_TERM), &args.data, claim, out).await?;
    print_fencing_deadline(SystemClock.now_ms(), out)
}
