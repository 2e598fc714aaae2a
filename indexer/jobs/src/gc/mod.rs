//! Garbage collection (MF-1). Deletes objects that were retired long enough ago, and orphans that no manifest
//! references and no command can commit.
//!
//! An object's key includes its creator's epoch. An orphan is deleted only after that epoch is fenced in the
//! log, so that no late command can reference it. Objects of earlier incarnations of the group have their own
//! rules (`former`).
//!
//! Readers in other processes are unknown, so a cluster keeps retired objects for a long grace period. A
//! process that is the only reader deletes them as soon as it holds no manifest that references them.
//!
//! Not handled here: retiring objects (the metadata group).

mod former;

use crate::job::JobSession;
use siltstone_core::{BatchId, Clock, Epoch, ErrorKind, Incarnation, ObjectId};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{GcStatus, Manifest};
use siltstone_metadata_client::{ClientError, MetadataClientExt};
use siltstone_metadata_publish::{LoadError, OwnerError, check_owner};
use siltstone_runtime::assignment::CLUSTER_WIDE;
use siltstone_runtime::keys;
use siltstone_runtime::problems::BackgroundErrors;
use siltstone_store::paths::{ObjectPath, PathKind, kind_prefix};
use siltstone_store::{ObjectKey, ObjectStore, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// The maximum number of records that one command removes after their objects are deleted. This fits the
/// log's 4 MB command limit, and saves the progress of an interrupted round.
const FORGET_BATCH_SIZE: usize = 10_000;

/// How often a sole reader checks between rounds whether retired objects can be deleted. The check needs no
/// I/O.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How long a purge waits for an uploaded object to be committed before it treats it as an orphan.
const COMMIT_WAIT: Duration = Duration::from_secs(3);

/// Garbage collection configuration.
#[derive(Clone, Copy, Debug)]
pub struct GcConfig {
    /// The grace period (G) for retired objects, during which older views may still read them.
    pub keep_ms: i64,
    /// Whether no other process reads the store. The grace period then ends when no manifest in this process
    /// references the object.
    pub is_sole_reader: bool,
    /// The shortest grace period of a sole reader. It covers reads that outlast a cancelled query, and
    /// batches the deletes.
    pub keep_ms_min: i64,
    /// The time between two rounds.
    pub round_ms: u64,
    /// The number of rounds between full listings of the store. A listing finds objects that were uploaded
    /// but never committed, and costs one request per thousand objects.
    pub rounds_per_list: u32,
}

impl Default for GcConfig {
    fn default() -> Self {
        Self {
            keep_ms: 24 * 3_600_000,
            is_sole_reader: false,
            keep_ms_min: 10_000,
            round_ms: 60_000,
            rounds_per_list: 60,
        }
    }
}

impl GcConfig {
    /// The state time before which an object of this manifest must have been retired to be deleted at
    /// `now_ms`.
    fn deletable_before_ms(&self, manifest: &Manifest, now_ms: i64) -> i64 {
        let expired_ms = now_ms.saturating_sub(self.keep_ms);
        if !self.is_sole_reader {
            return expired_ms;
        }
        let held_ms = manifest.pin.oldest_earlier_ms().unwrap_or(i64::MAX);
        expired_ms.max(held_ms.min(now_ms.saturating_sub(self.keep_ms_min)))
    }
}

/// A failed garbage collection round.
#[derive(Debug, thiserror::Error)]
pub enum GcError {
    /// Listing or deleting objects failed.
    #[error("failed to collect garbage: {0}")]
    Store(#[from] StoreError),
    /// A request to the metadata group failed.
    #[error("failed to collect garbage: {0}")]
    Metadata(#[from] ClientError),
    /// A later incarnation of the group owns the store and reads the objects that this one would delete.
    #[error("failed to collect garbage: {0}")]
    Owner(#[from] OwnerError),
    /// The group's published state could not be read.
    #[error("failed to collect garbage: {0}")]
    Load(#[from] LoadError),
}

impl GcError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::Metadata(error) => error.kind(),
            Self::Owner(error) => error.kind(),
            Self::Load(error) => error.kind(),
        }
    }
}

/// The number of objects that a round deleted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct GcStats {
    /// Retired batches and objects whose grace period had ended.
    pub retired: u64,
    /// Unreferenced objects of fenced epochs and former incarnations.
    pub orphans: u64,
}

/// Collects garbage.
pub struct GarbageCollector {
    config: GcConfig,
    job: Arc<JobSession>,
    store: Arc<dyn ObjectStore>,
    clock: Arc<dyn Clock>,
}

impl GarbageCollector {
    /// Creates a collector.
    #[must_use]
    pub fn new(
        config: GcConfig,
        job: Arc<JobSession>,
        store: Arc<dyn ObjectStore>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { config, job, store, clock }
    }

    /// Collects periodically while this member owns cluster-wide work. Two concurrent collectors only repeat
    /// each other's deletes. Runs until dropped.
    pub async fn run(self: Arc<Self>, problems: BackgroundErrors) {
        let mut reassignments = self.job.assignment().changes();
        for round in (0..self.config.rounds_per_list.max(1)).cycle() {
            while !self.job.assignment().contains(CLUSTER_WIDE) {
                reassignments.next().await;
            }
            self.collect_and_report(round == 0, &problems).await;
            let next_round = Instant::now() + Duration::from_millis(self.config.round_ms);
            while self.config.is_sole_reader && Instant::now() + CHECK_INTERVAL < next_round {
                sleep(CHECK_INTERVAL).await;
                if self.is_due(&self.job.metadata().manifest(), self.clock.now_ms()) {
                    self.collect_and_report(false, &problems).await;
                }
            }
            sleep_until(next_round).await;
        }
    }

    async fn collect_and_report(&self, with_list: bool, problems: &BackgroundErrors) {
        match self.collect(with_list).await {
            Ok(collected) if collected.orphans > 0 => tracing::info!(?collected, "garbage collected"),
            Ok(collected) if collected.retired > 0 => tracing::debug!(?collected, "garbage collected"),
            Ok(_) => {}
            Err(error) => problems.note(&error),
        }
    }

    /// Runs one round.
    ///
    /// # Errors
    /// [`GcError`]. Completed deletes remain in effect, and the next round continues from there.
    pub async fn collect(&self, with_list: bool) -> Result<GcStats, GcError> {
        let mut manifest = self.job.metadata().linearizable_manifest().await?;
        match check_owner(self.store.as_ref(), manifest.incarnation).await {
            // A group without its own object store does not claim one.
            Ok(()) | Err(OwnerError::Unclaimed { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        if !self.is_due(&manifest, manifest.state_time_ms) && self.is_due(&manifest, self.clock.now_ms()) {
            // State time stops without writes, so the last retired objects would never become due.
            self.job
                .catch_up(|epoch| CommandBody::ForgetRetired {
                    epoch,
                    batches: Vec::new(),
                    objects: Vec::new(),
                })
                .await?;
            manifest = self.job.metadata().manifest();
        }
        let retired = self.collect_retired(&manifest).await?;
        let mut orphans = 0;
        if with_list {
            for kind in [PathKind::Batch, PathKind::Object] {
                orphans += self.collect_orphans(kind, manifest.incarnation).await?;
            }
            orphans += self.collect_former().await?;
        }
        Ok(GcStats { retired, orphans })
    }

    /// Whether any retired object can be deleted at `now_ms`.
    fn is_due(&self, manifest: &Manifest, now_ms: i64) -> bool {
        let before_ms = self.config.deletable_before_ms(manifest, now_ms);
        manifest.batches_retired_before(before_ms).next().is_some()
            || manifest.objects_retired_before(before_ms).next().is_some()
    }

    /// Deletes objects first and their records second. A crash in between leaves a record without an object,
    /// which the next round removes. For objects of earlier incarnations, only the record is removed here.
    async fn collect_retired(&self, manifest: &Manifest) -> Result<u64, GcError> {
        let before_ms = self.config.deletable_before_ms(manifest, manifest.state_time_ms);
        let batches: Vec<_> = manifest.batches_retired_before(before_ms).collect();
        let objects: Vec<_> = manifest.objects_retired_before(before_ms).copied().collect();
        for batches in batches.chunks(FORGET_BATCH_SIZE) {
            for batch in batches.iter().filter(|batch| !manifest.is_from_former_incarnation(batch.epoch)) {
                self.store.delete(&keys::of_batch(manifest, batch.epoch, batch.id)).await?;
            }
            self.forget(batches.iter().map(|batch| batch.id).collect(), Vec::new()).await?;
        }
        for objects in objects.chunks(FORGET_BATCH_SIZE) {
            for object in objects.iter().filter(|object| !manifest.is_from_former_incarnation(object.epoch)) {
                self.store.delete(&keys::of_object(manifest, object.epoch, object.id)).await?;
            }
            self.forget(Vec::new(), objects.iter().map(|object| object.id).collect()).await?;
        }
        Ok((batches.len() + objects.len()) as u64)
    }

    async fn forget(&self, batches: Vec<BatchId>, objects: Vec<ObjectId>) -> Result<(), GcError> {
        let forgotten = self.job.metadata().forget_retired(self.job.epoch().await?, batches, objects).await;
        self.job.renew_if_fenced(&forgotten).await?;
        forgotten?;
        Ok(())
    }

    /// Deletes all objects that were uploaded and never committed, including those of live epochs, which are
    /// fenced for it (MF-1).
    pub(crate) async fn collect_all_orphans(&self) -> Result<(), GcError> {
        let (metadata, mut pending) = (self.job.metadata(), Vec::new());
        for kind in [PathKind::Batch, PathKind::Object] {
            let (prefix, mut after) = (kind_prefix(kind, metadata.incarnation()), None);
            loop {
                let page = self.store.list(&prefix, after.as_ref()).await?;
                let manifest = metadata.linearizable_manifest().await?;
                pending.extend(
                    page.objects
                        .into_iter()
                        .map(|object| object.key)
                        .filter(|key| pending_epoch(&manifest, key).is_some()),
                );
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
        }
        // Most of them are about to be committed.
        let mut manifests = metadata.watch();
        let all_committed = manifests.wait_for(|manifest| {
            pending.retain(|key| pending_epoch(manifest, key).is_some());
            pending.is_empty()
        });
        let _ = tokio::time::timeout(COMMIT_WAIT, all_committed).await.is_ok();
        for key in pending {
            // A missing object was committed, retired and deleted since the listing.
            match (pending_epoch(&metadata.manifest(), &key), self.store.head(&key).await) {
                (Some(epoch), Ok(_)) => _ = metadata.fence_epoch(epoch).await?,
                (Some(_), Err(error)) if error.kind() != ErrorKind::NotFound => return Err(error.into()),
                _ => {}
            }
        }
        self.collect(true).await.map(drop)
    }

    async fn collect_orphans(&self, kind: PathKind, incarnation: Incarnation) -> Result<u64, GcError> {
        let prefix = kind_prefix(kind, incarnation);
        let mut after: Option<ObjectKey> = None;
        let mut deleted = 0;
        loop {
            let page = self.store.list(&prefix, after.as_ref()).await?;
            // Read the manifest after listing, so that it includes everything committed in the meantime.
            let manifest = self.job.metadata().linearizable_manifest().await?;
            for object in &page.objects {
                if is_garbage(&manifest, &object.key) {
                    self.store.delete(&object.key).await?;
                    deleted += 1;
                }
            }
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(deleted),
            }
        }
    }
}

fn is_garbage(manifest: &Manifest, key: &ObjectKey) -> bool {
    matches!(fate(manifest, key), Some((_, GcStatus::Garbage)))
}

/// Returns the live epoch that may still commit an unreferenced object.
fn pending_epoch(manifest: &Manifest, key: &ObjectKey) -> Option<Epoch> {
    fate(manifest, key).filter(|(_, status)| *status == GcStatus::Pending).map(|(epoch, _)| epoch)
}

/// Returns `None` unless the key is that of a batch or object of this incarnation.
fn fate(manifest: &Manifest, key: &ObjectKey) -> Option<(Epoch, GcStatus)> {
    match ObjectPath::parse(key).ok()? {
        ObjectPath::Batch { incarnation, epoch, batch } if incarnation == manifest.incarnation => {
            Some((epoch, manifest.batch_fate(epoch, batch)))
        }
        ObjectPath::Object { incarnation, epoch, object } if incarnation == manifest.incarnation => {
            Some((epoch, manifest.object_fate(epoch, object)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn a_sole_reader_keeps_what_its_manifests_reference_for_at_most_the_grace_period() {
        let (shared, sole) = (GcConfig::default(), GcConfig { is_sole_reader: true, ..GcConfig::default() });
        let view = Manifest { pin: Manifest::default().pin.next(HOUR_MS), ..Manifest::default() };
        let current = Manifest { pin: view.pin.next(2 * HOUR_MS), ..Manifest::default() };
        assert_eq!(sole.deletable_before_ms(&current, 3 * HOUR_MS), HOUR_MS);
        assert_eq!(sole.deletable_before_ms(&current, 30 * HOUR_MS), 6 * HOUR_MS);
        drop(view);
        assert_eq!(sole.deletable_before_ms(&current, 3 * HOUR_MS), 3 * HOUR_MS - sole.keep_ms_min);
        assert_eq!(shared.deletable_before_ms(&current, 3 * HOUR_MS), -21 * HOUR_MS);
    }
}
