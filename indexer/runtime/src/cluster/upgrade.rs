//! Raises the storage version once every indexer reports that it supports it, and the metadata is backed up.
//! The metadata leader then checks its own members.
//!
//! Until the raise, a member reports its version by holding a job epoch named `storage VERSION MEMBER`. Older
//! binaries ignore that job and hold none themselves, so they block the raise whatever their roles. The check
//! only protects availability: an older indexer that it misses cannot follow the log past the raise, and
//! exits (SV-1).

use super::member::{Member, members_of};
use super::upgrade_backup::{back_up_for_upgrade, backups, has_older_data, remove_expired};
use siltstone_core::Epoch;
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{Manifest, StorageVersion};
use siltstone_metadata_client::{ClientError, EpochKeeper, HeldEpoch, MetadataClient, MetadataClientExt};
use siltstone_metadata_publish::{BackupError, PUBLISHER_JOB};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const JOB_PREFIX: &str = "storage ";

/// The interval between checks, which read only the local manifest.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The longest delay after a failed raise. Metadata members may be upgraded days after the indexers.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// A member joins before it reports, which must not restart the delay. An older one stays for a whole lease.
const REPORT_DELAY_MAX: Duration = Duration::from_secs(3);

/// The interval between checks for expired backups.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(10);

/// When and how far the storage version is raised.
#[derive(Clone, Copy, Debug)]
pub struct UpgradeConfig {
    /// The version that this process reports and raises to. Tests lower it to keep writing older formats.
    pub version_max: StorageVersion,
    /// How long all indexers must have supported the version, if the cluster has data. Until then, the
    /// upgrade can be rolled back. An older indexer that is restarting holds no lease, so this must also
    /// cover the five minutes by which Kubernetes may delay a restart.
    pub delay: Duration,
}

impl Default for UpgradeConfig {
    fn default() -> Self {
        Self { version_max: StorageVersion::NEWEST, delay: Duration::from_hours(24) }
    }
}

/// One process's part in raising the storage version.
pub struct StorageUpgrade {
    config: UpgradeConfig,
    /// The member id, or `None` for a standalone process.
    me: Option<Epoch>,
    metadata: Arc<dyn MetadataClient>,
    keeper: Arc<EpochKeeper>,
    report: Option<HeldEpoch>,
    /// Since when no other member has blocked the raise.
    unblocked_at: Option<Instant>,
    /// Since when another member has blocked it.
    blocked_at: Option<Instant>,
    /// Members that run without an object store cannot take backups. A leader that cannot reach its store
    /// has no publisher either, so this stays set.
    has_seen_publisher: bool,
    /// The last status that was logged.
    status: String,
}

impl StorageUpgrade {
    /// Raises the version before returning if there is nothing to wait for, and otherwise continues in the
    /// background.
    pub async fn start(
        config: UpgradeConfig,
        me: Option<Epoch>,
        metadata: Arc<dyn MetadataClient>,
        keeper: Arc<EpochKeeper>,
        tasks: &mut JoinSet<()>,
    ) {
        let mut upgrade = Self {
            config,
            me,
            metadata,
            keeper,
            report: None,
            unblocked_at: None,
            blocked_at: None,
            has_seen_publisher: false,
            status: String::new(),
        };
        // A failure must not prevent startup. The background task retries and logs it.
        let _ = upgrade.raise_if_due().await;
        tasks.spawn(upgrade.run());
    }

    async fn run(mut self) {
        let mut delay = CHECK_INTERVAL;
        while !self.is_done() {
            delay = match self.step().await {
                Ok(()) => CHECK_INTERVAL,
                Err(BackupError::Metadata(error)) if error.is_final() => return,
                Err(error) => {
                    self.log(error.to_string());
                    (delay * 2).min(RETRY_DELAY_MAX)
                }
            };
            sleep(delay).await;
        }
        if let Some(report) = self.report {
            // If this fails, the lease expires.
            let _ = self.metadata.fence_epoch(report.epoch()).await;
        }
        while backups(&self.metadata.manifest()).next().is_some() {
            // Another indexer may have removed it first. Any other failure is retried.
            let _ = remove_expired(self.metadata.as_ref()).await;
            sleep(EXPIRY_INTERVAL).await;
        }
    }

    async fn step(&mut self) -> Result<(), BackupError> {
        self.renew_report().await?;
        remove_expired(self.metadata.as_ref()).await?;
        self.raise_if_due().await
    }

    fn is_done(&self) -> bool {
        self.metadata.manifest().storage_version() >= self.config.version_max
    }

    /// Registers this member's report, again if its lease has expired.
    async fn renew_report(&mut self) -> Result<(), ClientError> {
        let is_reported =
            self.report.as_ref().is_some_and(|report| self.metadata.manifest().is_live(report.epoch()));
        if let Some(me) = self.me.filter(|_| !is_reported) {
            let epoch = self.metadata.register_job(&report_name(self.config.version_max, me)).await?;
            self.report = Some(self.keeper.hold(epoch));
        }
        Ok(())
    }

    async fn raise_if_due(&mut self) -> Result<(), BackupError> {
        if self.is_done() || !self.is_due(&self.metadata.manifest()) {
            return Ok(());
        }
        // The local manifest may lack a member that has just joined.
        let manifest = self.metadata.linearizable_manifest().await?;
        if self.is_due(&manifest) && self.is_backed_up(&manifest).await? {
            let version = self.config.version_max;
            self.metadata.apply(CommandBody::RaiseVersion { version: version.command_version() }).await?;
            tracing::info!(
                version = version.number(),
                "raised the storage version; older binaries can no longer use this data"
            );
        }
        Ok(())
    }

    async fn is_backed_up(&mut self, manifest: &Manifest) -> Result<bool, BackupError> {
        let takes_backups = self.has_seen_publisher || manifest.backups().next().is_some();
        let is_backed_up = !takes_backups || back_up_for_upgrade(self.metadata.as_ref()).await?;
        if !is_backed_up {
            self.log("waiting for a backup".to_owned());
        }
        Ok(is_backed_up)
    }

    fn is_due(&mut self, manifest: &Manifest) -> bool {
        self.has_seen_publisher |= manifest.jobs.contains_key(PUBLISHER_JOB);
        let others = members_of(manifest).filter(|member| Some(member.id) != self.me);
        let older: Vec<_> = others
            .filter(|member| !supports(manifest, member, self.config.version_max))
            .map(|member| member.address)
            .collect();
        if !older.is_empty() {
            if self.blocked_at.get_or_insert_with(Instant::now).elapsed() >= REPORT_DELAY_MAX {
                self.unblocked_at = None;
            }
            self.log(format!("these indexers have not reported support for it: {}", older.join(", ")));
            return false;
        }
        self.blocked_at = None;
        let waited = self.unblocked_at.get_or_insert_with(Instant::now).elapsed();
        let is_due = self.me.is_none() || !has_older_data(manifest) || waited >= self.config.delay;
        if !is_due {
            let delay_s = self.config.delay.as_secs();
            self.log(format!("all indexers support it; waiting {delay_s} s, in which you can roll back"));
        }
        is_due
    }

    fn log(&mut self, status: String) {
        if status != self.status {
            tracing::info!(
                version = self.config.version_max.number(),
                reason = status,
                "the storage version cannot be raised yet"
            );
            self.status = status;
        }
    }
}

fn report_name(version: StorageVersion, member: Epoch) -> String {
    format!("{JOB_PREFIX}{} {}", version.number(), member.0)
}

/// Whether a member reports this version or a later one, which this binary may not know.
fn supports(manifest: &Manifest, member: &Member, version: StorageVersion) -> bool {
    let parse = |name: &str| {
        let (number, id) = name.strip_prefix(JOB_PREFIX)?.split_once(' ')?;
        Some((number.parse::<u16>().ok()?, Epoch(id.parse().ok()?)))
    };
    manifest
        .jobs
        .keys()
        .filter_map(|name| parse(name))
        .any(|(number, id)| id == member.id && number >= version.number())
}

#[cfg(test)]
#[path = "upgrade_test.rs"]
mod tests;
