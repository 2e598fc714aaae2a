//! The `backup` and `backups` commands.

use crate::args::{BackupArgs, BackupsArgs, RemoveBackupArgs};
use crate::client::{administer, leader};
use crate::error::CommandError;
use crate::first_member::open_store;
use jiff::Timestamp;
use siltstone_core::{Clock, Incarnation, SystemClock};
use siltstone_metadata_publish::{OwnerError, check_owner, list_backups};
use siltstone_proto::metadata::v1 as pb;
use siltstone_raft::serve::backup_message;
use std::io::Write;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Timeout for a backup. A healthy object store accepts a one-gigabyte manifest in less time.
const WAIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(200);

pub(crate) async fn take(args: &BackupArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let name = args.name.clone().unwrap_or_else(|| name_of_time(SystemClock.now_ms()));
    let wanted = name.as_str();
    administer(&args.group, |group| async move { group.take_backup(wanted).await }).await?;
    let requested_at = Instant::now();
    loop {
        let backups = administer(&args.group, |group| async move { group.backups().await }).await?;
        if let Some((backup, token)) =
            backups.iter().find(|backup| backup.name == name).and_then(|backup| Some((backup, backup.token?)))
        {
            return Ok(writeln!(
                out,
                "created backup {name} at log position {}: retains {} objects totaling {}, snapshot size {}",
                token.index,
                backup.objects,
                size(backup.object_bytes),
                size(backup.snapshot_bytes)
            )?);
        }
        if requested_at.elapsed() > WAIT {
            let reason = leader(&args.group, |mut client| async move {
                client.read_index(pb::ReadIndexRequest {}).await?;
                client.status(pb::StatusRequest {}).await
            });
            let reason = reason.await.map(|status| status.publish_failure).unwrap_or_default();
            return Err(CommandError::BackupWaits { name, waited_s: WAIT.as_secs(), reason });
        }
        sleep(POLL).await;
    }
}

pub(crate) async fn remove(
    args: &RemoveBackupArgs,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError> {
    administer(&args.group, |group| async move { group.remove_backup(&args.name).await }).await?;
    Ok(writeln!(out, "removed backup {}: objects that only it retained will be deleted", args.name)?)
}

pub(crate) async fn list(args: &BackupsArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let backups = match &args.store {
        None => administer(&args.group, |group| async move { group.backups().await }).await?,
        Some(store) => in_store(store).await?,
    };
    if args.json { json(&backups, out) } else { table(&backups, out) }
}

async fn in_store(text: &str) -> Result<Vec<pb::Backup>, CommandError> {
    let store = open_store(text).await?;
    let backups = list_backups(store.as_ref()).await?;
    // No group has incarnation 0, so the check reports either an owner or an unclaimed store.
    if backups.is_empty()
        && let Err(OwnerError::Unclaimed { place, .. }) = check_owner(store.as_ref(), Incarnation(0)).await
    {
        return Err(CommandError::NoStore { place, what: "no metadata group has ever used it" });
    }
    Ok(backups.iter().map(|backup| backup_message(backup.name.clone(), Some(backup))).collect())
}

fn table(backups: &[pb::Backup], out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let width = backups.iter().map(|backup| backup.name.len()).chain([6]).max().unwrap_or(6);
    writeln!(
        out,
        "{:<width$}  {:<20}  {:>16}  {:>10}  {:>10}  {:>8}  {:>10}",
        "BACKUP", "WHEN", "INCARNATION", "POSITION", "SNAPSHOT", "OBJECTS", "KEPT"
    )?;
    for backup in backups {
        let Some(token) = backup.token else {
            writeln!(out, "{:<width$}  in progress", backup.name)?;
            continue;
        };
        let when = time(backup.at_ms);
        let [snapshot, objects, kept] = match is_measured(backup) {
            true => [size(backup.snapshot_bytes), backup.objects.to_string(), size(backup.object_bytes)],
            false => ["-"; 3].map(ToOwned::to_owned),
        };
        writeln!(
            out,
            "{:<width$}  {when:<20}  {:016x}  {:>10}  {snapshot:>10}  {objects:>8}  {kept:>10}",
            backup.name, token.incarnation, token.index
        )?;
    }
    Ok(())
}

/// Whether the backup's size is known. A store does not record it for its newest backup. A real snapshot is
/// never empty.
const fn is_measured(backup: &pb::Backup) -> bool {
    backup.snapshot_bytes > 0
}

fn json(backups: &[pb::Backup], out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    for backup in backups {
        let token = backup.token.unwrap_or_default();
        let measured = |value: u64| is_measured(backup).then_some(value);
        let value = serde_json::json!({
            "name": backup.name, "is_made": backup.token.is_some(),
            "incarnation": format!("{:016x}", token.incarnation), "index": token.index,
            "at_ms": backup.at_ms, "snapshot_bytes": measured(backup.snapshot_bytes),
            "objects": measured(backup.objects),
            "object_bytes": measured(backup.object_bytes),
        });
        writeln!(out, "{value}")?;
    }
    Ok(())
}

/// Formats a time as a backup name, which has no colons and sorts chronologically.
fn name_of_time(now_ms: i64) -> String {
    Timestamp::from_millisecond(now_ms)
        .map_or_else(|_| now_ms.to_string(), |time| time.strftime("%Y%m%dT%H%M%SZ").to_string())
}

pub(crate) fn time(at_ms: i64) -> String {
    Timestamp::from_millisecond(at_ms)
        .map_or_else(|_| at_ms.to_string(), |time| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
}

/// Formats a size in the largest unit that gives a value of at least 1.
pub(crate) fn size(bytes: u64) -> String {
    let units = ["B", "kB", "MB", "GB", "TB"];
    let (mut value, mut unit) = (bytes as f64, 0);
    while value >= 1_000.0 && unit + 1 < units.len() {
        (value, unit) = (value / 1_000.0, unit + 1);
    }
    if unit == 0 { format!("{bytes} B") } else { format!("{value:.1} {}", units[unit]) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{CommitIndex, Epoch};
    use siltstone_metadata_publish::BackupInfo;

    #[tokio::test]
    async fn missing_store_is_reported_and_not_created() {
        let dir = tempfile::tempdir().unwrap();
        let mistyped = dir.path().join("mistyped");
        let error = in_store(&format!("file://{}", mistyped.display())).await.unwrap_err().to_string();
        assert!(error.contains(mistyped.to_str().unwrap()) && error.contains("no such directory"), "{error}");
        assert!(!mistyped.exists());
        let error = in_store(dir.path().to_str().unwrap()).await.unwrap_err().to_string();
        assert!(error.contains("no metadata group has ever used it"), "{error}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn unknown_backup_details_are_not_shown_as_zero() {
        let info = BackupInfo {
            name: "monday".to_owned(),
            incarnation: Incarnation(7),
            epoch: Epoch(1),
            version: CommitIndex(9),
            at_ms: 0,
            size: None,
        };
        let backup = backup_message("monday".to_owned(), Some(&info));
        let (mut shown, mut scripted) = (Vec::new(), Vec::new());
        table(std::slice::from_ref(&backup), &mut shown).unwrap();
        json(&[backup], &mut scripted).unwrap();
        let row = String::from_utf8(shown).unwrap().lines().last().unwrap().to_owned();
        assert_eq!(row.split_whitespace().rev().take(4).collect::<Vec<_>>(), ["-", "-", "-", "9"], "{row}");
        let value: serde_json::Value = serde_json::from_slice(&scripted).unwrap();
        assert!(
            value["objects"].is_null() && value["snapshot_bytes"].is_null() && value["index"] == 9,
            "{value}"
        );
    }

    #[test]
    fn times_and_sizes_are_formatted_compactly() {
        assert_eq!(name_of_time(1_764_554_400_000), "20251201T020000Z");
        assert_eq!(time(1_764_554_400_000), "2025-12-01T02:00:00Z");
        assert_eq!(
            [0, 999, 1_000, 1_234_567, u64::MAX].map(size),
            ["0 B", "999 B", "1.0 kB", "1.2 MB", "18446744.1 TB"]
        );
    }
}
