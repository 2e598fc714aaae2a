//! What a restore must not undo when it goes back to an earlier state: deletes (AR-1), retentions (RT-2)
//! and the GPU pool's spending (BG-1).

use crate::backups::time;
use crate::error::CommandError;
use siltstone_cost::budget::BUDGET_KEY;
use siltstone_format::manifest::{
    DELETE_REQUESTS_MAX, DeleteRequest, Manifest, SettingRecord, retention_key,
};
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

/// Checks that `backup` has no entries that were deleted before `newest`, and gives it the newer
/// retentions and GPU budget.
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
    // A pending retention may have been undone, and would now apply immediately.
    let retentions = backup.retentions().chain(newest.retentions()).map(|setting| setting.namespace);
    let newer =
        retentions.filter(|name| !may_undo_deletes || backup.retention_schedule(*name).pending.is_some());
    for key in Vec::from_iter(newer.map(retention_key).chain([BUDGET_KEY.to_owned()])) {
        backup.settings.remove_mut(key.as_str());
        if let Some(setting) = newest.settings.get(key.as_str()) {
            let setting = SettingRecord { changed_at: backup.version, ..SettingRecord::clone(setting) };
            backup.settings.insert_mut(key.into(), setting.into());
        }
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

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::CommitIndex;
    use siltstone_format::manifest::{PendingRetention, Retention, RetentionSchedule};

    fn with_retention(hours: Option<u32>, is_pending: bool) -> Manifest {
        let pending =
            is_pending.then_some(PendingRetention { previous: None, effective_at_ms: 1, entries: 1 });
        let mut manifest = Manifest::default();
        if let Some(value) = (RetentionSchedule { target: hours.map(Retention::Hours), pending }).encode() {
            let setting =
                SettingRecord { key: retention_key(Some("shop")), value, changed_at: CommitIndex(1) };
            manifest.settings.insert_mut(setting.key.clone().into(), setting.into());
        }
        manifest
    }

    #[test]
    fn a_restore_undoes_a_retention_only_on_request_and_revives_no_pending_one() {
        for (in_backup, is_pending, in_newest, may_undo, expected) in [
            (Some(99), false, Some(1), false, Some(1)),
            (Some(99), false, Some(1), true, Some(99)),
            (Some(1), true, None, true, None),
        ] {
            let mut backup = with_retention(in_backup, is_pending);
            keep_later_changes(&mut backup, &with_retention(in_newest, false), may_undo, &mut Vec::new())
                .unwrap();
            assert_eq!(backup.retention_schedule(Some("shop")).target, expected.map(Retention::Hours));
        }
    }
}
