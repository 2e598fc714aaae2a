//! The backup that precedes a raise of the storage version. An older binary can restore it.

use jiff::Timestamp;
use siltstone_format::manifest::{BackupRecord, Manifest, StorageVersion};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_metadata_publish::{BackupError, remove_backup, request_backup};

const PREFIX: &str = "Storage-upgrade-";
const HOUR_MS: i64 = 3_600_000;

/// A raise can wait days for the metadata members, so an older backup is followed by a new one.
const AGE_MS_MAX: i64 = 6 * HOUR_MS;

/// As long as the operator keeps daily backups. Until then, purges cannot remove the entries that it has.
pub(super) const KEEP_MS: i64 = 72 * HOUR_MS;

/// Whether the cluster has entries of an older binary. A new cluster may receive its first ones before its
/// first raise.
pub(super) fn has_older_data(manifest: &Manifest) -> bool {
    !manifest.objects.is_empty()
        || (manifest.storage_version() > StorageVersion::V1 && !manifest.batches.is_empty())
}

/// Lists the backups that preceded a raise, by name.
pub fn backups(manifest: &Manifest) -> impl Iterator<Item = (&str, BackupRecord)> {
    let own = manifest.backups().filter(|(name, ..)| name.starts_with(PREFIX));
    own.filter_map(|(name, _, record)| Some((name, record.ok()?)))
}

/// Requests a backup unless there is a recent one or nothing to back up. Returns whether the version may be
/// raised, which is once the group's publisher has completed it.
pub async fn back_up_for_upgrade(metadata: &dyn MetadataClient) -> Result<bool, BackupError> {
    let manifest = metadata.linearizable_manifest().await?;
    if !has_older_data(&manifest) {
        return Ok(true);
    }
    let now_ms = manifest.state_time_ms;
    let is_recent = |record: &BackupRecord| {
        record.incarnation == manifest.incarnation
            && (record.root.is_none() || now_ms - record.requested_at_ms < AGE_MS_MAX)
    };
    if let Some(recent) = backups(&manifest).map(|(_, record)| record).find(is_recent) {
        return Ok(recent.root.is_some());
    }
    // Indexers that get here together choose the same name.
    let minute = Timestamp::from_millisecond(now_ms).unwrap_or_default().strftime("%Y%m%dT%H%MZ");
    match request_backup(metadata, &format!("{PREFIX}{minute}-{}", manifest.lives.number())).await {
        Ok(_) | Err(BackupError::Exists { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

pub(super) async fn remove_expired(metadata: &dyn MetadataClient) -> Result<(), BackupError> {
    let manifest = metadata.manifest();
    for (name, record) in backups(&manifest) {
        if manifest.state_time_ms - record.requested_at_ms >= KEEP_MS {
            remove_backup(metadata, name).await?;
        }
    }
    Ok(())
}
