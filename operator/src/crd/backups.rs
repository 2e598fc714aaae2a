//! The backup and restore sections of a `SearchCluster`.

use super::Store;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Scheduled backups, and their copy in another bucket.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Backups {
    /// Whether the operator takes scheduled backups, named Auto-TIME. With false, the existing ones stay
    /// until you remove them. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// Cron schedule in UTC (minute, hour, day, month, weekday). Default: "0 2 * * *", every day at 02:00.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    #[x_kube(validation = Rule::new("self.matches('^ *([0-9*,/-]+ +){4}[0-9*,/-]+ *$')").message("must be five cron fields, such as 0 2 * * *"))]
    pub schedule: Option<String>,
    /// Number of scheduled backups to retain. Deleted and expired entries stay in the bucket until their last
    /// backup is removed. Default: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000))]
    pub keep: Option<i32>,
    /// Another bucket that mirrors all backups of this cluster, including those of SearchBackups, with their
    /// logs. To change the bucket or prefix, remove this field first. Default: backups are not copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_to: Option<Store>,
}

/// State of the cluster's backups.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupsState {
    /// Cron schedule in effect. Empty if scheduled backups are disabled.
    #[serde(default)]
    pub schedule: String,
    /// Names of the completed scheduled backups, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// Name of the newest backup that was copied to spec.backups.copyTo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copied: Option<String>,
    /// Digest of the backups and settings of the last completed copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_digest: Option<String>,
}

/// The state to restore.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.backup) != (has(self.newest) && self.newest)").message("set either backup or newest: true"))]
pub struct RestoreFrom {
    /// Name of a backup in the object store, as shown in status.backups of the SearchCluster or of a
    /// SearchBackup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = Rule::new("self.matches('^[A-Za-z0-9._-]+$')").message("must contain only A-Z a-z 0-9 . _ -"))]
    pub backup: Option<String>,
    /// Restore the latest state in the object store instead of a backup. It lacks at most the last 5 seconds
    /// of writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<bool>,
    /// Incarnation of the metadata group that currently owns the store and will be permanently superseded, as
    /// shown in status.metadata.incarnation of its SearchCluster. Required if the operator does not know it;
    /// the status then reports the owner and when it last wrote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    #[x_kube(validation = Rule::new("self.matches('^[0-9a-f]+$')").message("must be up to 16 lowercase hexadecimal digits"))]
    pub owner: Option<String>,
    /// Restore the backup even if entries that were deleted after it come back. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo_deletes: Option<bool>,
}

impl RestoreFrom {
    /// Returns the value for status.restoredFrom. No backup name contains parentheses.
    #[must_use]
    pub fn source(&self) -> &str {
        self.backup.as_deref().unwrap_or("(newest)")
    }
}
