//! Fails each file operation once while a member starts, takes a snapshot, installs one, and purges its log.
//! The member must fail to start or exit cleanly, and the next start must find everything that was
//! acknowledged.

use crate::support::create;
use crate::support::leader::{entries, follower_config, machine, snapshot};
use crate::support::stepped::{
    Files, Steps, config, disk_with, files, run, shown, start, start_one, state, text, until_snapshot,
};
use siltstone_core::{ErrorKind, Incarnation};
use siltstone_disk::{DiskFault, DiskFaultKind, LossyDisk};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::MetadataClient;
use siltstone_raft::AppendResponse;
use siltstone_raft::MetadataNode;
use siltstone_raft::{NoPeers, PeerResponse};
use std::sync::atomic::Ordering;
use std::time::Duration;

const FAULTS: [DiskFault; 4] = [
    DiskFault { kind: DiskFaultKind::Io, takes_effect: false },
    DiskFault { kind: DiskFaultKind::Io, takes_effect: true },
    DiskFault { kind: DiskFaultKind::NoSpace, takes_effect: false },
    DiskFault { kind: DiskFaultKind::NoSpace, takes_effect: true },
];

/// How often the member exited, failed to start, or continued.
#[derive(Clone, Copy, Default, Debug)]
struct Counts {
    ended: u64,
    rejected: u64,
    went_on: u64,
}

/// A single-member group with a snapshot and later entries.
fn directory() -> Files {
    let disk = LossyDisk::new();
    run(async {
        let node = start_one(&disk).await.unwrap();
        for name in ["a", "b", "c", "d"] {
            create(&node, name).await.unwrap();
        }
        let covered = node.manifest().version.0;
        node.take_snapshot().await;
        assert!(until_snapshot(&node, covered).await);
        for name in ["e", "f", "g", "h"] {
            create(&node, name).await.unwrap();
        }
        node.shutdown().await;
    });
    files(&disk)
}

/// Checks a member's state after a fault, both with a plain restart and after a power loss.
fn check_restarts(disk: &LossyDisk, is_legal: impl Fn(&Manifest) -> bool, what: &str) {
    let seeds = 0..3;
    for (number, disk) in seeds.map(|seed| disk.crash_image(seed)).chain([disk.clone()]).enumerate() {
        let found = shown(&disk).unwrap_or_else(|error| panic!("{what}, restart {number}: {}", text(&error)));
        assert!(is_legal(&found), "{what}, restart {number}: {:?}", found.names);
    }
}

#[test]
fn io_error_at_startup_fails_cleanly_and_restart_succeeds() {
    let mut counts = Counts::default();
    let directory = directory();
    let expected = shown(&disk_with(&directory)).unwrap();
    for fault in FAULTS {
        for nth in 1.. {
            let disk = disk_with(&directory);
            disk.fail_operation(nth, fault);
            let what = format!("{fault:?} at operation {nth} of a start");
            let started = shown(&disk);
            if disk.counts().faults == 0 {
                break;
            }
            match started {
                Ok(found) => {
                    assert_eq!(found, expected, "{what}");
                    counts.went_on += 1;
                }
                Err(error) => {
                    assert!(
                        !matches!(error.kind(), ErrorKind::Corrupt),
                        "{what}: an error of the disk is no damage: {}",
                        text(&error)
                    );
                    counts.rejected += 1;
                }
            }
            check_restarts(&disk, |found| *found == expected, &what);
        }
    }
    println!("starts: {counts:?}");
    assert!(counts.rejected > 60, "{counts:?}");
}

#[test]
fn io_error_during_founding_leaves_startable_directory() {
    let mut counts = Counts::default();
    for fault in FAULTS {
        for nth in 1.. {
            let disk = LossyDisk::new();
            disk.fail_operation(nth, fault);
            let started = shown(&disk);
            if disk.counts().faults == 0 {
                break;
            }
            if started.is_ok() {
                counts.went_on += 1
            } else {
                counts.rejected += 1
            }
            check_restarts(
                &disk,
                |found| found.incarnation == Incarnation(0xabc),
                &format!("{fault:?} at operation {nth} of a founding"),
            );
        }
    }
    println!("foundings: {counts:?}");
    assert!(counts.rejected > 30, "{counts:?}");
}

#[test]
fn io_error_during_snapshot_and_purge_loses_nothing() {
    let mut counts = Counts::default();
    let directory = directory();
    for fault in FAULTS {
        for nth in 1.. {
            let disk = disk_with(&directory);
            let what = format!("{fault:?} at operation {nth} of a snapshot");
            let (acknowledged, fatal, snapshot, given_up) = run(async {
                let (node, fatal) = start(&disk, config(), NoPeers, &Steps::default()).await;
                let node = node.unwrap();
                disk.fail_operation(nth, fault);
                node.take_snapshot().await;
                let snapshot = until_snapshot(&node, node.manifest().version.0).await;
                let acknowledged = create(&node, "i").await.is_ok();
                // The next supervisor check detects the failure.
                tokio::time::sleep(Duration::from_secs(1)).await;
                let status = node.status().await;
                let given_up = status.purged_index.is_some()
                    && status.purged_index == status.snapshot_index
                    && node.wal_metrics().snapshot().segments_removed > 0;
                node.shutdown().await;
                (acknowledged, fatal.load(Ordering::SeqCst), snapshot, given_up)
            });
            if disk.counts().faults == 0 {
                assert!(
                    acknowledged && snapshot && fatal == 0 && given_up,
                    "without an error, the whole way is gone"
                );
                break;
            }
            if fatal == 0 {
                // The fault hit during shutdown, when no caller is waiting.
                assert!(acknowledged && snapshot, "{what}: an error that nobody heard of");
                counts.went_on += 1;
            } else {
                assert_eq!(fatal, 1, "{what}: the process hears of it once");
                counts.ended += 1;
            }
            let is_legal = |found: &Manifest| {
                let has = |name: &str| found.names.contains_key(name);
                ["a", "b", "c", "d", "e", "f", "g", "h"].iter().all(|name| has(name))
                    && (has("i") || !acknowledged)
            };
            check_restarts(&disk, is_legal, &what);
        }
    }
    println!("snapshots: {counts:?}");
    assert!(counts.ended > 30, "{counts:?}");
}

/// A follower that has acknowledged the first five entries.
fn follower() -> Files {
    let disk = LossyDisk::new();
    run(async {
        let node = start(&disk, follower_config(), NoPeers, &Steps::default()).await.0.unwrap();
        assert!(matches!(
            node.handle(0, entries(4)).await.unwrap(),
            PeerResponse::Append(AppendResponse::Success)
        ));
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert_eq!(node.manifest(), *machine(4).manifest());
        node.shutdown().await;
    });
    files(&disk)
}

/// Returns a follower's last log index and snapshot index.
async fn held(node: &MetadataNode) -> (Option<u64>, Option<u64>) {
    let status = node.status().await;
    (status.last_index, status.snapshot_index)
}

#[test]
fn io_error_during_snapshot_install_loses_nothing() {
    let mut counts = Counts::default();
    let directory = follower();
    let (mut old, mut new) = (0, 0);
    for fault in FAULTS {
        for nth in 1.. {
            let disk = disk_with(&directory);
            let what = format!("{fault:?} at operation {nth} of an installation");
            let (acknowledged, fatal) = run(async {
                let (node, fatal) = start(&disk, follower_config(), NoPeers, &Steps::default()).await;
                let node = node.unwrap();
                disk.fail_operation(nth, fault);
                let response = node.handle(0, snapshot(9)).await;
                // Wait for the purge that follows, or for the exit if Raft has stopped.
                tokio::time::sleep(Duration::from_secs(1)).await;
                node.shutdown().await;
                (response.is_ok(), fatal.load(Ordering::SeqCst))
            });
            if disk.counts().faults == 0 {
                assert!(acknowledged && fatal == 0);
                break;
            }
            assert!(fatal <= 1, "{what}: the process hears of it once");
            if fatal == 0 {
                counts.went_on += 1
            } else {
                counts.ended += 1
            }
            for (number, disk) in (0..3).map(|seed| disk.crash_image(seed)).chain([disk.clone()]).enumerate()
            {
                let what = format!("{what}, acknowledged: {acknowledged}, restart {number}");
                run(async {
                    let node = start(&disk, follower_config(), NoPeers, &Steps::default()).await.0;
                    let node = node.unwrap_or_else(|error| panic!("{what}: {}", text(&error)));
                    match held(&node).await {
                        (Some(9), Some(9)) => {
                            assert_eq!(node.manifest(), *machine(9).manifest(), "{what}");
                            new += 1;
                        }
                        (Some(4), None) => {
                            assert!(!acknowledged, "{what}: WA-1");
                            // Everything acknowledged earlier is present, so a leader that continues from
                            // there sees no conflict.
                            let PeerResponse::Append(response) = node.handle(0, entries(9)).await.unwrap()
                            else {
                                panic!("{what}")
                            };
                            assert_eq!(response, AppendResponse::Success, "{what}");
                            tokio::time::sleep(Duration::from_millis(100)).await;
                            assert_eq!(state(&node).names, machine(9).manifest().names, "{what}");
                            old += 1;
                        }
                        other => panic!("{what}: {other:?}"),
                    }
                    node.shutdown().await;
                });
            }
        }
    }
    println!("installations: {counts:?}; {old} restarts without the snapshot, {new} with it");
    assert!(counts.ended > 30 && old > 30 && new > 30, "{counts:?}; {old} without, {new} with the snapshot");
}
