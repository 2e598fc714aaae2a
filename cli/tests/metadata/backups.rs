//! Tests a group's use of its object store: the claim, published roots, backups, and being superseded by
//! another incarnation.

use crate::support::group::{Group, cli};
use crate::support::{eventually, retry};
use siltstone_disk::RealDisk;
use siltstone_metadata_publish::{claim_next, load_backup};
use siltstone_store::DirectoryStore;
use std::sync::Arc;

async fn published(group: &Group, member: u64, index: u64) {
    let is_published =
        async || group.status(member).await.is_some_and(|status| status.published_index >= index);
    eventually(&format!("member {member} publishes {index}"), is_published).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_leader_publishes_and_keeps_backups_until_superseded() {
    let objects = tempfile::tempdir().unwrap();
    let place = objects.path().to_str().unwrap();
    let mut group = Group::start(&[1, 2, 3], &["--store", place, "--publish-every-s", "1"]).await;
    let index = group.put_at_leader("before", b"v").await;
    let leader = group.leader(None).await;
    published(&group, leader, index).await;

    let (done, text) = group.cli(&["backup", "--name", "monday"]);
    assert!(done && text.contains("created backup monday at log position"), "{text}");
    let (done, text) = group.cli(&["backup", "--name", "monday"]);
    assert!(!done && text.contains("it already exists"), "{text}");
    let (done, table) = group.cli(&["backups"]);
    assert!(done && table.lines().any(|line| line.starts_with("monday") && line.ends_with("0 B")), "{table}");

    group.kill(leader);
    let next = group.leader(Some(leader)).await;
    let index = group.put_at_leader("after", b"v").await;
    published(&group, next, index).await;
    let (done, status) = group.cli(&["status"]);
    assert!(done && status.contains(&format!("member {next} has published log position")), "{status}");
    let (done, table) = cli(&["backups", "--store", place], &[]);
    assert!(done && table.contains("monday"), "the store tells of its backups without the group: {table}");

    let store = DirectoryStore::open(Arc::new(RealDisk), objects.path()).await.unwrap();
    let backup = load_backup(&store, Some("monday")).await.unwrap();
    assert!(backup.settings.contains_key("before") && !backup.settings.contains_key("after"));
    assert!(load_backup(&store, None).await.unwrap().settings.contains_key("after"));
    let (done, text) = group.cli(&["backups", "remove", "monday"]);
    assert!(done && text.contains("removed"), "{text}");
    let (done, json) = group.cli(&["backups", "--json"]);
    assert!(done && json.is_empty(), "{json}");

    claim_next(&store, 0, 4_711).await.unwrap();
    let reason = retry(async || match group.put(next, "too late", b"v").await {
        Err(error) if error.message().contains("superseded") => Ok(error.message().to_owned()),
        other => Err(format!("the group is not superseded: {other:?}")),
    })
    .await;
    assert!(reason.contains("owns"), "{reason}");
    let (_, status) = group.cli(&["status"]);
    assert!(status.contains("superseded"), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn group_without_store_runs_and_reports_no_backups() {
    let objects = tempfile::tempdir().unwrap();
    let group = Group::start(&[1], &[]).await;
    let (done, text) = group.cli(&["backup"]);
    assert!(!done && text.contains("--store"), "{text}");
    drop(group);

    // An unusable store: there is a file where the directory should be.
    let file = objects.path().join("file");
    std::fs::write(&file, "").unwrap();
    let group = Group::start(&[1], &["--store", file.to_str().unwrap()]).await;
    let has_failed = async || group.status(1).await.is_some_and(|status| !status.publish_failure.is_empty());
    eventually("the member reports the failure", has_failed).await;
    group.put_at_leader("still", b"v").await;
    let (done, status) = group.cli(&["status"]);
    assert!(done && status.contains("failed to publish"), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_all_members_publishes_the_last_write() {
    let objects = tempfile::tempdir().unwrap();
    let mut group = Group::start(&[1, 2, 3], &["--store", objects.path().to_str().unwrap()]).await;
    let leader = group.leader(None).await;
    published(&group, leader, 1).await;
    group.put_at_leader("last", b"v").await;
    let store = DirectoryStore::open(Arc::new(RealDisk), objects.path()).await.unwrap();
    for member in [1, 2, 3] {
        group.signal(member, rustix::process::Signal::TERM);
    }
    assert_eq!([1, 2, 3].map(|member| group.ended(member)), [Some(0); 3]);
    assert!(load_backup(&store, None).await.unwrap().settings.contains_key("last"));
}
