//! Records a release: creates the stored data with the released binary, runs all steps, and verifies that a
//! replay gives the same results.

use super::binary::Binary;
use super::calls::{self, Proxy};
use super::chart;
use super::checks::{self, entries, settle};
use super::commands::{self, RecordedIds};
use super::data;
use super::descriptors::{self, Descriptors};
use super::features::{self, DISTANT_PURGE};
use super::fixtures::{pack, releases_dir, unpack, write_json};
use super::group::{Group, METRICS_ADDRESS, MachineLock, address};
use super::routes;
use super::rules;
use super::stable::RECORDED_POOL;
use super::steps::{Step, Target};
use super::surface;
use crate::support::Process;
use serde_json::Value;
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::search_client::SearchClient;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;

/// Low enough that the recording contains both a snapshot and log entries after it.
const SNAPSHOT: [&str; 2] = ["--snapshot-entries", "20"];

/// The leader archives its log within five seconds.
const ARCHIVE_DELAY: Duration = Duration::from_secs(10);

fn import(binary: &Binary, dir: &Path, server: &Process, files: &[&str]) -> String {
    let mut token = String::new();
    for file in files {
        let mut args = vec!["import".to_owned(), (*file).to_owned(), "--json".to_owned()];
        let vectors = file.replace(".ndjson", ".npy");
        match *file {
            "odd.txt" => args.extend(["-n", "odd"].map(str::to_owned)),
            _ if dir.join(&vectors).exists() => {
                args.extend(["--vector-field".to_owned(), "text".to_owned(), "--vectors".to_owned(), vectors])
            }
            _ => {}
        }
        let printed =
            binary.ok(dir, server.address("grpc="), &args.iter().map(String::as_str).collect::<Vec<_>>());
        token = serde_json::from_str::<Value>(&printed).unwrap()["commit_token"].as_str().unwrap().to_owned();
    }
    token
}

/// Stores two retention settings and an expiry command. The retention of `payments` is long enough never to
/// remove its entries.
async fn apply_retention(binary: &Binary, dir: &Path, server: &Process) {
    let ok = |args: &[&str]| binary.ok(dir, server.address("grpc="), args);
    import(binary, dir, server, &["expired.ndjson"]);
    settle(server).await;
    ok(&["retention", "-n", "expired", "1y", "--yes"]);
    ok(&["retention", "-n", "payments", "100y"]);
    settle(server).await;
    assert_eq!(
        serde_json::from_str::<Value>(&ok(&["count", "-n", "expired", "*", "-o", "json"])).unwrap()["count"],
        0
    );
}

/// The UTC date at an offset from today.
fn date(days_from_now: i64) -> String {
    let time = siltstone_render::time_text(SystemClock.now_ns() + days_from_now * 86_400_000_000_000, 0);
    time[.."2026-01-01".len()].to_owned()
}

fn write_lines(release: &Path, name: &str, lines: BTreeSet<String>) {
    std::fs::write(release.join(name), lines.into_iter().map(|line| line + "\n").collect::<String>())
        .unwrap();
}

/// Removes the input files that no recorded step needs.
fn remove_inputs(dir: &Path) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if ["logs-", "shards-0", "shards-1", "odd.", "typed.", "changes.", "expired.", "costs.", "archive."]
            .iter()
            .any(|start| name.starts_with(start))
        {
            std::fs::remove_file(path).unwrap();
        }
    }
}

/// Creates a data directory with sealed, merged, indexed and unsealed entries, settings, read positions, a
/// usage record and the features in `features.rs`.
async fn make_data(binary: &Binary, release: &Path) -> RecordedIds {
    let lock = MachineLock::imports();
    let dir = data::write_all_at_fixed_path(&lock);
    let dir = dir.path();
    let usage = ["--pool", RECORDED_POOL, "--usage-save-interval", "500ms"];
    // Garbage collection removes merged objects immediately, which keeps the archive small.
    let gc = ["--gc-keep-ms", "0", "--gc-round-ms", "100"];
    let server = binary.dev(dir, &[&SNAPSHOT[..], &usage, &gc, &DISTANT_PURGE].concat());
    let ok = |args: &[&str]| binary.ok(dir, server.address("grpc="), args);
    ok(&["cost", "--settings", "costs.json"]);
    for files in [
        &["logs-0.ndjson", "typed.ndjson", "shards-0.ndjson"][..],
        &["logs-1.ndjson", "odd.txt", "changes.ndjson"],
        &["logs-2.ndjson"],
    ] {
        import(binary, dir, &server, files);
        settle(&server).await;
    }
    apply_retention(binary, dir, &server).await;
    rules::store(binary, dir, &server).await;
    features::store_purged(binary, dir, &server).await;
    ok(&["delete", "status", "--wait"]);
    features::store_unpurged(binary, dir, &server).await;
    let journal = binary.run(
        dir,
        server.address("grpc="),
        &commands::line(data::JOURNAL_IMPORT).command,
        data::JOURNAL,
        None,
    );
    assert_eq!(serde_json::from_slice::<Value>(&journal.stdout).unwrap()["refused"], 1);
    let add = || ok(&["model", "add", data::MODEL, "--wait"]).trim().to_owned();
    let built_in = serde_json::from_str::<Value>(&ok(&["model", "list", "-o", "json"])).unwrap()["id"]
        .as_str()
        .unwrap()
        .to_owned();
    // Adding the model twice leaves a removal in the log.
    let other = add();
    ok(&["model", "remove", &other]);
    add();
    tokio::time::sleep(Duration::from_secs(2)).await;
    let token = import(binary, dir, &server, &["logs-3.ndjson", "shards-1.ndjson", "logs-4.ndjson"]);
    let first = |args: &[&str]| serde_json::from_str::<Value>(ok(args).lines().next().unwrap()).unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let mut search = SearchClient::new(calls::connect(server.address("grpc=")).await);
    let ids = RecordedIds {
        handle: search.prepare(commands::prepare_request()).await.unwrap().into_inner().handle,
        token,
        address: text(&first(&["search", "-n", "shards", "row:33", "-o", "json"])["address"]),
        pattern: text(&first(&["patterns", "-n", "shop", "*", "-o", "json"])["id"]),
        models: [built_in, other],
        usage_period: [date(-1), date(2)],
    };
    for model in &ids.models {
        ok(&["search", "-n", "*", "near:x", "--model", model, "--wait-vectors"]);
    }
    std::fs::write(dir.join("entries.ndjson"), entries(binary, dir, &server)).unwrap();
    features::assert_unpurged(binary, dir, &server);
    server.kill();
    assert!(
        std::fs::read_dir(dir.join("data/objects/usage")).unwrap().next().is_some(),
        "no usage record was stored"
    );
    remove_inputs(dir);
    pack(dir, release, "data");
    ids
}

/// Creates member directories with namespaces, epochs, settings, a backup, a snapshot and log entries after
/// it. A single member has the features of `features.rs` in its log, and several have them in snapshots.
async fn make_group(binary: &Binary, release: &Path, ids: &[u64]) {
    let dir = TempDir::new().unwrap();
    let dir = dir.path();
    data::write_all(dir);
    let members = ids.iter().map(|id| format!("{id}={}", address(*id))).collect::<Vec<_>>().join(",");
    let lock = MachineLock::group();
    let snapshots = if ids.len() == 1 { &[][..] } else { &SNAPSHOT };
    let group = Group::start(binary, dir, ids, &[snapshots, &["--members", &members]].concat(), &lock);
    let server = group.dev(&DISTANT_PURGE);
    import(binary, dir, &server, &["logs-0.ndjson", "shards-0.ndjson"]);
    settle(&server).await;
    binary.ok(dir, &group.addresses(), &["metadata", "snapshot"]);
    apply_retention(binary, dir, &server).await;
    rules::store(binary, dir, &server).await;
    features::store_purged(binary, dir, &server).await;
    features::store_unpurged(binary, dir, &server).await;
    features::store_owner(&group, &server).await;
    binary.ok(dir, &group.addresses(), &["metadata", "backup", "--name", "first"]);
    // These entries are not in the backup.
    import(binary, dir, &server, &["typed.ndjson"]);
    std::fs::write(dir.join("entries.ndjson"), entries(binary, dir, &server)).unwrap();
    features::assert_unpurged(binary, dir, &server);
    server.kill();
    // Set after the indexer has stopped, so that it reserves nothing and the budget is the same at any time
    // of day.
    let budget = "metadata gpu-pool set --peak 'Mon-Fri 09:00-18:00' --time-zone Europe/Berlin \
                  --price-per-hour 1.20 --daily-cap 25 --monthly-cap 450";
    assert!(
        binary.run(dir, &group.addresses(), &commands::line(budget).command, "", None).status.success(),
        "{budget}"
    );
    // Every member must have the whole log, because a test recovers the group from one of them.
    group.wait();
    tokio::time::sleep(ARCHIVE_DELAY).await;
    group.kill();
    for id in ids {
        let dump = binary.ok(dir, "", &["metadata", "dump", "--data", &format!("m{id}")]);
        assert!(dump.contains("commit_expiry"), "the log of member {id} has no expiry command");
        std::fs::write(dir.join(format!("dump-{id}.txt")), dump).unwrap();
    }
    remove_inputs(dir);
    std::fs::remove_dir_all(dir.join("model")).unwrap();
    pack(dir, release, &format!("group-of-{}", ids.len()));
}

async fn record(steps: &[Step], target: &Target<'_>, release: &Path, name: &str) {
    let proxy = Proxy::start(target.grpc).await;
    let mut recorded = Vec::new();
    for step in steps {
        recorded.push(step.record(target, &proxy).await);
    }
    write_json(release, name, &recorded);
}

/// See `docs/releases.md` for how to run this.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release; see docs/releases.md"]
async fn a_release_is_recorded() {
    let variable = |name: &str| {
        std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set: see docs/releases.md"))
    };
    let binary = &Binary(variable("SILTSTONE_RELEASED_PROGRAM").into());
    let commit = variable("SILTSTONE_RELEASED_COMMIT");
    let release = &releases_dir().join(&commit);
    std::fs::create_dir(release)
        .expect("failed to create the release directory; delete it to retry a failed recording");
    write_lines(release, "commands.txt", surface::commands(binary));
    chart::record(&commit, release);
    let ids = make_data(binary, release).await;
    make_group(binary, release, &[1]).await;
    make_group(binary, release, &[1, 2, 3]).await;

    let (dir, group_dir, lock) =
        (unpack(release, "data"), unpack(release, "group-of-1"), MachineLock::group());
    let server = binary.dev(dir.path(), &[]);
    let group = Group::start(binary, group_dir.path(), &[1], &["--listen-metrics", METRICS_ADDRESS], &lock);
    write_lines(release, "member-metrics.txt", surface::metrics(METRICS_ADDRESS));
    let (grpc, http) = (server.address("grpc="), server.address("http="));
    let mut files = BTreeMap::new();
    for address in [grpc, &group.addresses()] {
        descriptors::fetch(&calls::connect(address).await, &mut files).await;
    }
    let messages = descriptors::write(files);
    std::fs::write(release.join("messages.bin"), &messages).unwrap();
    let descriptors = &Descriptors::read(&messages);
    record(
        &commands::on_data(&ids),
        &Target { binary, dir: dir.path(), grpc, http, descriptors },
        release,
        "data",
    )
    .await;
    let target = Target { binary, dir: group_dir.path(), grpc: &address(1), http: "", descriptors };
    record(&commands::on_group(), &target, release, "group-of-1").await;
    drop((server, group));
    drop(lock);

    let dir = unpack(release, "data");
    let server = binary.dev(dir.path(), &["--listen-metrics", "127.0.0.1:0"]);
    let (grpc, http) = (server.address("grpc="), server.address("http="));
    record(&routes::all(&ids), &Target { binary, dir: dir.path(), grpc, http, descriptors }, release, "http")
        .await;
    write_lines(release, "indexer-metrics.txt", surface::metrics(server.address("metrics=")));
    drop(server);

    checks::all(binary, release).await;
}
