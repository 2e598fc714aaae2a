//! In-process tests of restore and recover: confirmation, and retries of attempts that failed at the worst
//! moment.

use clap::Parser;
use siltstone_core::{Incarnation, SystemClock};
use siltstone_disk::{Disk, RealDisk};
use siltstone_metadata_client::local::LocalMetadata;
use siltstone_metadata_commands::{CommandError, MetadataCommand, run};
use siltstone_metadata_publish::{
    PublishConfig, Publisher, PublisherLeadership, claim_first, claim_next, find_owner,
};
use siltstone_raft::{BlockingMode, DirectoryBuilder, FatalError, NoPeers};
use siltstone_raft::{MetadataNode, NodeConfig, NodeParts};
use siltstone_store::{DirectoryStore, ObjectStore};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

const LIFE: Incarnation = Incarnation(0x700);

#[derive(Parser)]
struct Cli {
    #[command(subcommand)]
    command: MetadataCommand,
}

/// Runs a command as the binary would. Returns its exit code and all of its output.
async fn cli(args: &[&str]) -> (u8, String) {
    let command = match Cli::try_parse_from([&["metadata"], args].concat()) {
        Ok(cli) => cli.command,
        Err(error) => return (2, error.to_string()),
    };
    let mut out = Vec::new();
    let ended = run(&command, &mut out).await;
    let code = ended.as_ref().err().map_or(0, CommandError::exit_code);
    (code, String::from_utf8(out).unwrap() + &ended.err().map(|error| error.to_string()).unwrap_or_default())
}

struct Leads;

impl PublisherLeadership for Leads {
    fn leads(&self) -> bool {
        true
    }

    fn reject(&self, _: &str) {}
}

/// A lost group: its store, with a published state, and the directory of its only member.
struct Lost {
    dir: TempDir,
    store: Arc<dyn ObjectStore>,
}

impl Lost {
    async fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let store: Arc<dyn ObjectStore> =
            Arc::new(DirectoryStore::open(Arc::new(RealDisk), &dir.path().join("store")).await.unwrap());
        claim_first(store.as_ref(), LIFE, 0).await.unwrap();
        let lost = Self { dir, store };
        lost.publish(LIFE).await;
        let parts = NodeParts {
            disk: Arc::new(RealDisk),
            dir: lost.path("old"),
            clock: Arc::new(SystemClock),
            transport: Arc::new(NoPeers),
            incarnation: LIFE,
            seed: 1,
            blocking: BlockingMode::Threads,
            on_fatal: Arc::new(|error: &FatalError| panic!("{error}")),
        };
        MetadataNode::start(NodeConfig::single(), parts).await.unwrap().shutdown().await;
        lost
    }

    /// Runs a group of this incarnation and publishes once.
    async fn publish(&self, life: Incarnation) {
        let group = Arc::new(LocalMetadata::new(life, Arc::new(SystemClock)));
        Publisher::new(
            PublishConfig::default(),
            self.store.clone(),
            group,
            Arc::new(SystemClock),
            Arc::new(Leads),
        )
        .round()
        .await
        .unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    async fn restore(&self, into: &str, more: &[&str]) -> (u8, String) {
        let (store, into) = (self.path("store").display().to_string(), self.path(into).display().to_string());
        let args = [
            "restore",
            "--newest",
            "--id",
            "1",
            "--address",
            "127.0.0.1:1",
            "--store",
            &store,
            "--data",
            &into,
        ];
        cli(&[&args, more].concat()).await
    }

    async fn recover(&self, into: &str, more: &[&str]) -> (u8, String) {
        let (store, old, into) = (self.path("store"), self.path("old"), self.path(into));
        let [store, old, into] = [store, old, into].map(|path| path.display().to_string());
        let args = [
            "recover",
            "--id",
            "1",
            "--address",
            "127.0.0.1:1",
            "--store",
            &store,
            "--data",
            &old,
            "--into",
            &into,
        ];
        cli(&[&args, more].concat()).await
    }

    async fn owner(&self) -> (u64, u32) {
        let claim = find_owner(self.store.as_ref()).await.unwrap().claim;
        (claim.incarnation.0, claim.life)
    }

    /// Simulates an attempt that claimed the store and then crashed.
    async fn break_off(&self, into: &str, number: u64) {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        let attempt = DirectoryBuilder::begin(disk, &self.path(into), number).unwrap();
        claim_next(self.store.as_ref(), 0, attempt.number()).await.unwrap();
        std::fs::create_dir_all(self.path(into).join("snapshots")).unwrap();
        std::fs::write(self.path(into).join("snapshots").join("half.tmp"), "half").unwrap();
    }
}

fn holds_member(path: &Path) -> bool {
    path.join("member").exists() && !path.join("unfinished").exists()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn superseding_requires_confirmation() {
    let lost = Lost::new().await;
    let (code, text) = lost.restore("new", &[]).await;
    assert_eq!((code, lost.owner().await), (4, (0x700, 0)), "{text}");
    assert!(text.contains("IT MAY STILL BE RUNNING") && text.contains("WILL BE LOST"), "{text}");
    assert!(text.contains("pass --yes --owner 0000000000000700") && !lost.path("new").exists(), "{text}");
    let (code, text) = lost.recover("new", &[]).await;
    assert_eq!((code, lost.owner().await), (4, (0x700, 0)), "{text}");
    assert!(text.contains("IT MAY STILL BE RUNNING") && !lost.path("new").exists(), "{text}");

    let (code, text) = lost.restore("new", &["--yes", "--owner", "700"]).await;
    assert_eq!((code, lost.owner().await), (0, (0x701, 1)), "{text}");
    assert!(
        text.contains("created incarnation number 1 of the group")
            && text.contains("stop accepting writes by 20")
            && holds_member(&lost.path("new")),
        "{text}"
    );
    // Another administrator saw the same owner and confirms at about the same time.
    let (code, text) = lost.restore("other", &["--yes", "--owner", "700"]).await;
    assert_eq!((code, lost.owner().await), (1, (0x701, 1)), "{text}");
    assert!(
        text.contains("was restored or recovered in the meantime") && !lost.path("other").exists(),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn attempt_failing_after_claim_can_be_retried() {
    let lost = Lost::new().await;
    lost.break_off("new", 9).await;
    assert_eq!(lost.owner().await, (0x701, 1));
    let (code, text) = lost.recover("new", &[]).await;
    assert!(code == 4 && text.contains("an earlier attempt claimed incarnation number 1"), "{text}");
    let (code, text) = lost.recover("new", &["--yes"]).await;
    assert_eq!((code, lost.owner().await), (0, (0x702, 2)), "{text}");
    assert!(holds_member(&lost.path("new")) && !lost.path("new/snapshots/half.tmp").exists(), "{text}");

    lost.break_off("restored", 10).await;
    let (code, text) = lost.restore("restored", &["--yes", "--owner", "702"]).await;
    assert_eq!((code, lost.owner().await), (0, (0x704, 4)), "{text}");
    assert!(holds_member(&lost.path("restored")), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_address_is_rejected_before_any_change() {
    let lost = Lost::new().await;
    for (address, reason) in [
        ("10.0.0.1", "missing port"),
        ("http://10.0.0.1:7401", "scheme"),
        ("0.0.0.0:7401", "wildcard address"),
    ] {
        let (store, data) =
            (lost.path("store").display().to_string(), lost.path("new").display().to_string());
        let old = lost.path("old").display().to_string();
        let restore = [
            "restore",
            "--newest",
            "--id",
            "1",
            "--yes",
            "--address",
            address,
            "--store",
            &store,
            "--data",
            &data,
        ];
        let recover = [
            "recover",
            "--id",
            "1",
            "--yes",
            "--address",
            address,
            "--store",
            &store,
            "--data",
            &old,
            "--into",
            &data,
        ];
        let listed = format!("1={address}");
        let serve = ["serve", "--id", "1", "--data", &data, "--listen", "127.0.0.1:0", "--members", &listed];
        for args in [&restore[..], &recover, &serve] {
            let (code, text) = cli(args).await;
            assert!(
                code == 2 && text.contains(reason) && text.contains("use the HOST:PORT"),
                "{args:?}: {text}"
            );
        }
    }
    assert!(lost.owner().await == (0x700, 0) && !lost.path("new").exists());
}

/// A user who deleted a failed attempt's directory must confirm that the claimed incarnation is unused, since
/// it could be a running group.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_supersedes_later_incarnation_only_if_named() {
    let lost = Lost::new().await;
    lost.break_off("new", 9).await;
    std::fs::remove_dir_all(lost.path("new")).unwrap();
    let (code, text) = lost.recover("new", &["--yes"]).await;
    assert_eq!((code, lost.owner().await), (1, (0x701, 1)), "{text}");
    assert!(
        text.contains("it has published nothing") && text.contains("pass --yes --owner 0000000000000701"),
        "{text}"
    );
    let (code, text) = lost.recover("new", &["--yes", "--owner", "701"]).await;
    assert_eq!((code, lost.owner().await), (0, (0x702, 2)), "{text}");
    lost.publish(Incarnation(0x702)).await;
    let (code, text) = lost.recover("other", &["--yes"]).await;
    assert!(
        code == 1 && text.contains("its latest published change") && !lost.path("other").exists(),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_restored_from_its_copy_after_the_store_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let [source, target, data] =
        ["store", "copy", "data"].map(|name| dir.path().join(name).display().to_string());
    let store = Arc::new(DirectoryStore::open(Arc::new(RealDisk), Path::new(&source)).await.unwrap());
    let group = Arc::new(LocalMetadata::new(LIFE, Arc::new(SystemClock)));
    let mut publisher = Publisher::new(
        PublishConfig::default(),
        store,
        group.clone(),
        Arc::new(SystemClock),
        Arc::new(Leads),
    );
    for name in ["monday", "tuesday"] {
        siltstone_metadata_publish::request_backup(group.as_ref(), name).await.unwrap();
        publisher.round().await.unwrap();
    }
    let copy = async |more: &[&str]| {
        cli(&[&["backups", "copy", "--store", &source, "--to", &target], more].concat()).await
    };
    let (code, text) = copy(&[]).await;
    assert!(
        code == 0 && text.contains("copied backup monday") && text.contains("copied backup tuesday"),
        "{text}"
    );
    let (code, text) = copy(&["--prune", "tusday"]).await;
    assert!(code == 1 && text.contains("newest backups: tuesday, monday"), "{text}");
    assert_eq!(copy(&["--prune", "--skip-missing", "tusday"]).await.0, 1);
    let (code, text) = copy(&["--prune", "--skip-missing", "tuesday", "sunday"]).await;
    assert!(code == 0 && text.contains("0 new objects"), "{text}");

    std::fs::remove_dir_all(&source).unwrap();
    let (_, listed) = cli(&["backups", "--store", &target]).await;
    assert!(listed.contains("tuesday") && !listed.contains("monday"), "{listed}");
    let (code, text) = cli(&[
        "restore",
        "--newest",
        "--id",
        "1",
        "--address",
        "127.0.0.1:1",
        "--store",
        &target,
        "--data",
        &data,
        "--yes",
    ])
    .await;
    assert!(code == 0 && holds_member(Path::new(&data)), "{text}");
}
