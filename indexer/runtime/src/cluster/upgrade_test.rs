//! Tests of raising the storage version, on a paused clock.

use super::*;
use crate::cluster::upgrade_backup::KEEP_MS;
use siltstone_core::{Incarnation, ManualClock, ObjectId};
use siltstone_format::manifest::{
    BackupRecord, BackupRoot, CheckedRange, ObjectRecord, ObjectState, backup_key,
};
use siltstone_machine::Machine;
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault};

const WAIT: Duration = Duration::from_secs(300);
const CONFIG: UpgradeConfig = UpgradeConfig { version_max: StorageVersion::NEWEST, delay: WAIT };
const MOMENT: Duration = Duration::from_secs(1);

struct UpgradingGroup {
    group: Arc<LocalMetadata>,
    clock: Arc<ManualClock>,
    tasks: JoinSet<()>,
}

impl UpgradingGroup {
    fn new(has_sealed_data: bool) -> Self {
        let mut manifest = Manifest { incarnation: Incarnation(7), ..Manifest::default() };
        if has_sealed_data {
            let record = ObjectRecord {
                id: ObjectId(1),
                epoch: Epoch(1),
                len_bytes: 9,
                footer: CheckedRange { offset: 0, len: 9, crc32c: 0 },
            };
            manifest.objects.insert_mut(record.id, ObjectState { record, parts: 1, retired_at_ms: None });
        }
        let clock = Arc::new(ManualClock::at_ns(1));
        let group = Arc::new(LocalMetadata::with_machine(Machine::of(manifest), clock.clone()));
        Self { group, clock, tasks: JoinSet::new() }
    }

    /// Registers a member as a released binary does.
    async fn join(&self, roles: &str, host: u8) -> Epoch {
        self.group.register_job(&format!("member {roles} 10.0.0.{host}:7073")).await.unwrap()
    }

    async fn start(&mut self, config: UpgradeConfig, me: Option<Epoch>) {
        let keeper = Arc::new(EpochKeeper::start(self.group.clone()));
        StorageUpgrade::start(config, me, self.group.clone(), keeper, &mut self.tasks).await;
    }

    async fn join_upgraded(&mut self, host: u8) -> Epoch {
        let id = self.join("ingest,build,search", host).await;
        self.start(CONFIG, Some(id)).await;
        id
    }

    async fn version_after(&self, time: Duration) -> StorageVersion {
        sleep(time).await;
        self.group.manifest().storage_version()
    }
}

#[tokio::test(start_paused = true)]
async fn a_standalone_process_and_a_new_cluster_are_raised_during_startup() {
    let mut standalone = UpgradingGroup::new(true);
    standalone.start(UpgradeConfig { version_max: StorageVersion::V1, ..CONFIG }, None).await;
    assert_eq!(standalone.version_after(2 * WAIT).await, StorageVersion::V1);
    standalone.start(CONFIG, None).await;
    assert_eq!(standalone.group.manifest().storage_version(), StorageVersion::NEWEST);

    let mut cluster = UpgradingGroup::new(false);
    cluster.join_upgraded(1).await;
    assert_eq!(cluster.group.manifest().storage_version(), StorageVersion::NEWEST);
}

#[tokio::test(start_paused = true)]
async fn indexers_that_start_a_cluster_together_do_not_wait() {
    let mut upgrade = UpgradingGroup::new(false);
    for id in [upgrade.join("search", 1).await, upgrade.join("build", 2).await] {
        upgrade.start(CONFIG, Some(id)).await;
    }
    assert_eq!(upgrade.version_after(MOMENT).await, StorageVersion::NEWEST);
}

#[tokio::test(start_paused = true)]
async fn an_older_indexer_of_any_role_blocks_the_raise_even_while_it_restarts() {
    for roles in ["ingest,build,search,embed", "search", "gpu"] {
        let mut upgrade = UpgradingGroup::new(true);
        let older = upgrade.join(roles, 1).await;
        upgrade.join_upgraded(2).await;
        upgrade.join_upgraded(3).await;
        assert_eq!(upgrade.version_after(2 * WAIT).await, StorageVersion::V1, "{roles}");

        upgrade.group.fence_epoch(older).await.unwrap();
        assert_eq!(upgrade.version_after(WAIT - MOMENT).await, StorageVersion::V1);
        let restarted = upgrade.join(roles, 1).await;
        assert_eq!(upgrade.version_after(2 * WAIT).await, StorageVersion::V1);

        upgrade.group.fence_epoch(restarted).await.unwrap();
        assert_eq!(upgrade.version_after(WAIT - MOMENT).await, StorageVersion::V1, "the wait starts again");
        assert_eq!(upgrade.version_after(2 * MOMENT).await, StorageVersion::NEWEST);
        assert!(
            upgrade.group.manifest().jobs.keys().all(|name| !name.starts_with(JOB_PREFIX)),
            "the reports are released"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_indexer_does_not_restart_the_delay() {
    let mut upgrade = UpgradingGroup::new(true);
    upgrade.join_upgraded(1).await;
    sleep(WAIT / 2).await;
    let added = upgrade.join("search", 2).await;
    sleep(MOMENT).await;
    upgrade.start(CONFIG, Some(added)).await;
    assert_eq!(upgrade.version_after(WAIT / 2).await, StorageVersion::NEWEST);
}

#[tokio::test(start_paused = true)]
async fn a_report_is_renewed_and_does_not_cover_a_rollback_at_the_same_address() {
    let mut upgrade = UpgradingGroup::new(true);
    let first = upgrade.join_upgraded(1).await;
    upgrade.join_upgraded(2).await;
    sleep(MOMENT).await;
    let name = report_name(StorageVersion::NEWEST, first);
    upgrade.group.fence_epoch(upgrade.group.manifest().jobs[name.as_str()]).await.unwrap();
    upgrade.join("ingest,build,search", 1).await;
    assert_eq!(upgrade.version_after(2 * WAIT).await, StorageVersion::V1);
    assert!(upgrade.group.manifest().jobs.contains_key(name.as_str()));
}

#[tokio::test(start_paused = true)]
async fn a_raise_that_the_metadata_group_rejects_is_retried() {
    let mut upgrade = UpgradingGroup::new(false);
    upgrade.group.set_faults(|body| {
        if matches!(body, CommandBody::RaiseVersion { .. }) {
            ProposalFault::Rejected
        } else {
            ProposalFault::None
        }
    });
    upgrade.join_upgraded(1).await;
    assert_eq!(upgrade.version_after(2 * WAIT).await, StorageVersion::V1);
    upgrade.group.set_faults(|_| ProposalFault::None);
    assert_eq!(upgrade.version_after(RETRY_DELAY_MAX + MOMENT).await, StorageVersion::NEWEST);
}

#[tokio::test(start_paused = true)]
async fn the_raise_waits_for_a_backup_which_later_expires() {
    let mut upgrade = UpgradingGroup::new(true);
    let publisher = upgrade.group.register_job(PUBLISHER_JOB).await.unwrap();
    upgrade.join_upgraded(1).await;
    upgrade.join_upgraded(2).await;
    upgrade.group.fence_epoch(publisher).await.unwrap();
    assert_eq!(upgrade.version_after(2 * WAIT).await, StorageVersion::V1);

    let manifest = upgrade.group.manifest();
    let [(name, request)] = Vec::from_iter(backups(&manifest)).try_into().unwrap();
    let root = BackupRoot {
        epoch: Epoch(1),
        version: manifest.version,
        at_ms: 0,
        id_end: 2,
        snapshot_bytes: 1,
        objects: 1,
        object_bytes: 9,
    };
    let completed = BackupRecord { root: Some(root), ..request }.encode();
    upgrade.group.put_setting(&backup_key(name), Some(completed.clone()), None).await.unwrap();
    upgrade.group.put_setting(&backup_key("monday"), Some(completed), None).await.unwrap();
    assert_eq!(upgrade.version_after(MOMENT).await, StorageVersion::NEWEST);

    for _ in 0..KEEP_MS / 3_600_000 {
        assert_eq!(upgrade.group.manifest().backups().count(), 2);
        upgrade.clock.advance_ns(3_600_000_000_000);
        upgrade.group.put_setting("time", None, None).await.unwrap();
        sleep(EXPIRY_INTERVAL + MOMENT).await;
    }
    assert_eq!(Vec::from_iter(upgrade.group.manifest().backups().map(|(name, ..)| name)), ["monday"]);
}
