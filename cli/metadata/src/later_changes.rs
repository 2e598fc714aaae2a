//! What a restore must not undo when it goes back to an earlier state: deletes (AR-1), and the GPU pool's
//! spending (BG-1).

use crate::backups::time;
use crate::error::CommandError;
use siltstone_cost::budget::BUDGET_KEY;
use siltstone_format::manifest::{DELETE_REQUESTS_MAX, DeleteRequest, Manifest, SettingRecord};
use siltstone_metadata_publish::load_backup;
use siltstone_store::ObjectStore;
use std::io::Write;

/// The error ends up in the status of a SearchCluster.
const LISTED_MAX: usize = 5;

/// Loads the store's newest state. If that is damaged, later deletes are unknown, and the user must accept
/// undoing them.
pub(crate) async fn newest_state(
    store: &dyn ObjectStore,
    may_undo_deletes: bool,
    out: &mut (dyn Write + Send),
) -> Result<Option<Manifest>, CommandError> {
    match load_backup(store, None).await {
        Ok(newest) => Ok(Some(newest)),
        Err(error) if error.kind().is_retryable() => Err(error.into()),
        Err(error) if may_undo_deletes => {
            writeln!(out, "the store's newest state is not used: {error}")?;
            Ok(None)
        }
        Err(error) => Err(CommandError::UndoesDeletes(format!("later deletes are unknown: {error}"))),
    }
}

/// Checks that `backup` has no entries that were deleted before `newest`, and gives it the newer GPU budget.
pub(crate) fn keep_later_changes(
    backup: &mut Manifest,
    newest: &Manifest,
    may_undo_deletes: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError> {
    let deletes = later_deletes(backup, newest);
    if !may_undo_deletes && !deletes.is_empty() {
        let listed = deletes[..deletes.len().min(LISTED_MAX)].join(", ");
        let reason = format!("deletes after the backup ({}): {listed}", deletes.len());
        return Err(CommandError::UndoesDeletes(reason));
    }
    for delete in deletes {
        writeln!(out, "WILL BE UNDONE: the delete of {delete}")?;
    }
    if let Some(budget) = newest.settings.get(BUDGET_KEY) {
        let budget = SettingRecord { changed_at: backup.version, ..SettingRecord::clone(budget) };
        backup.settings.insert_mut(BUDGET_KEY.into(), budget.into());
    }
    Ok(())
}

/// Describes the deletes of `newest` whose entries `backup` may have.
fn later_deletes(backup: &Manifest, newest: &Manifest) -> Vec<String> {
    // A full list may have lost a request of any namespace.
    let is_full = newest.delete_requests.size() >= DELETE_REQUESTS_MAX;
    let describe = |request: &DeleteRequest| {
        // A later delete can join an earlier request.
        let before = backup.delete_requests.get(&request.id).map_or(0, |earlier| earlier.rows);
        let rows = request.rows.saturating_sub(before);
        (rows > 0 && (is_full || backup.namespace(request.namespace).is_some()))
            .then(|| format!("{rows} entries of {} ({})", request.name, time(request.requested_at_ms)))
    };
    let partial = newest.delete_requests.values().filter(|request| !request.is_whole_namespace);
    let removed = backup.names.iter().filter(|(_, id)| newest.namespace(**id).is_none());
    let removed = removed.map(|(name, _)| format!("the namespace {name}"));
    removed.chain(partial.filter_map(|request| describe(request))).collect()
}
