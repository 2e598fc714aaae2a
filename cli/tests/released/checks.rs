//! The compatibility checks. They run against the current binary, and once against the released binary when
//! it is recorded.

use super::binary::Binary;
use super::calls::{self, TIMEOUT};
use super::data;
use super::descriptors::Descriptors;
use super::features;
use super::fixtures::{has_storage_version_2, has_storage_version_3, read_text, unpack, write_json};
use super::group::{Group, METRICS_ADDRESS, MachineLock, address};
use super::rules;
use super::stable::NEW;
use super::steps::{self, Target, differences};
use super::surface;
use crate::support::Process;
use serde_json::Value;
use siltstone_proto::v1::SettleRequest;
use siltstone_proto::v1::admin_client::AdminClient;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// Matches the entries that the group ingested after its backup.
const AFTER_BACKUP: &str = "\"namespace\":\"odd\"";

/// Serializes blessing, because the two replay modes update the same files.
static BLESS_LOCK: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

fn descriptors(release: &Path) -> Descriptors {
    Descriptors::read(&std::fs::read(release.join("messages.bin")).unwrap())
}

/// How recorded steps are replayed.
#[derive(Clone, Copy, Debug)]
pub enum ReplayMode {
    /// Send the recorded request bytes.
    Bytes,
    /// Run the recorded command lines.
    Commands,
}

async fn replay(release: &Path, name: &str, mode: ReplayMode, target: &Target<'_>) {
    let is_blessing = std::env::var_os("SILTSTONE_BLESS").is_some();
    let _guard = if is_blessing { Some(BLESS_LOCK.lock().await) } else { None };
    let expected = steps::read(release, name);
    let mut found = Vec::new();
    for step in &expected {
        found.push(match mode {
            ReplayMode::Bytes => step.replay(target).await,
            ReplayMode::Commands => step.run(target).await,
        });
        // The status sorts rejections by their millisecond, so two steps must not share one.
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let text = differences(&expected, &found);
    if !text.is_empty() && is_blessing {
        return write_json(release, name, &steps::blessed(&expected, &found));
    }
    assert!(text.is_empty(), "{}, {name}, replayed as {mode:?}:\n{text}", release.display());
}

/// Masked patterns are embedded after the start, and ranked by words alone until then.
fn wait_for_vectors(binary: &Binary, dir: &Path, grpc: &str) {
    for model in binary.ok(dir, grpc, &["model", "list", "-o", "json"]).lines() {
        let model: Value = serde_json::from_str(model).unwrap();
        let id = model["id"].as_str().unwrap();
        binary.ok(dir, grpc, &["search", "-n", "*", "near:error", "--wait-vectors", "--model", id]);
    }
}

/// Replays the steps recorded on the data directory.
pub async fn requests(binary: &Binary, release: &Path, mode: ReplayMode) {
    let dir = unpack(release, "data");
    let server = binary.dev(dir.path(), &[]);
    let (grpc, http) = (server.address("grpc="), server.address("http="));
    wait_for_vectors(binary, dir.path(), grpc);
    replay(
        release,
        "data",
        mode,
        &Target { binary, dir: dir.path(), grpc, http, descriptors: &descriptors(release) },
    )
    .await;
}

/// Replays the steps recorded on the single-member group.
pub async fn group_requests(binary: &Binary, release: &Path, mode: ReplayMode) {
    let dir = unpack(release, "group-of-1");
    let lock = MachineLock::group();
    let _group = Group::start(binary, dir.path(), &[1], &[], &lock);
    replay(
        release,
        "group-of-1",
        mode,
        &Target { binary, dir: dir.path(), grpc: &address(1), http: "", descriptors: &descriptors(release) },
    )
    .await;
}

/// Replays the recorded HTTP requests, then checks the indexer's metrics. Some series only exist after those
/// requests.
pub async fn http_routes_and_metrics(binary: &Binary, release: &Path) {
    let dir = unpack(release, "data");
    let server = binary.dev(dir.path(), &["--listen-metrics", "127.0.0.1:0"]);
    let (grpc, http) = (server.address("grpc="), server.address("http="));
    wait_for_vectors(binary, dir.path(), grpc);
    replay(
        release,
        "http",
        ReplayMode::Bytes,
        &Target { binary, dir: dir.path(), grpc, http, descriptors: &descriptors(release) },
    )
    .await;
    assert_metrics(&release.join("indexer-metrics.txt"), server.address("metrics="));
}

/// Checks the metrics of a metadata member.
pub fn member_metrics(binary: &Binary, release: &Path) {
    let dir = unpack(release, "group-of-1");
    let lock = MachineLock::group();
    let _group = Group::start(binary, dir.path(), &[1], &["--listen-metrics", METRICS_ADDRESS], &lock);
    assert_metrics(&release.join("member-metrics.txt"), METRICS_ADDRESS);
}

/// Polls, because background work creates some series.
fn assert_metrics(file: &Path, address: &str) {
    let (released, begun) = (read_text(file), Instant::now());
    loop {
        let current = surface::metrics(address);
        let missing: Vec<&str> = released.lines().filter(|line| !current.contains(*line)).collect();
        if missing.is_empty() {
            return;
        }
        assert!(begun.elapsed() < TIMEOUT, "{}: removed or changed: {missing:#?}", file.display());
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Exports all entries of a server as JSON lines with their vectors, by namespace and newest first.
pub fn entries(binary: &Binary, dir: &Path, server: &Process) -> String {
    let args = ["search", "-n", "*", "*", "--order", "newest", "-l", "10000", "--with-vectors", "-o", "json"];
    let printed = binary.ok(dir, server.address("grpc="), &args);
    let mut lines: Vec<&str> = printed.split_inclusive('\n').collect();
    lines.sort_by_cached_key(|line| {
        serde_json::from_str::<Value>(line).unwrap()["namespace"].as_str().unwrap().to_owned()
    });
    lines.concat()
}

pub async fn settle(server: &Process) {
    AdminClient::new(calls::connect(server.address("grpc=")).await).settle(SettleRequest {}).await.unwrap();
}

/// Asserts that the server has exactly the recorded entries selected by `was_there`, apart from newly
/// imported ones.
fn assert_entries(binary: &Binary, dir: &Path, server: &Process, was_there: impl Fn(&str) -> bool) {
    let expected = std::fs::read_to_string(dir.join("entries.ndjson")).unwrap();
    let found = entries(binary, dir, server);
    let mut old = found.lines().filter(|line| !line.contains(NEW));
    for line in expected.lines().filter(|line| was_there(line)) {
        assert_eq!(old.next(), Some(line));
    }
    assert_eq!(old.next(), None);
}

/// Imports two new entries.
async fn import(binary: &Binary, dir: &Path, server: &Process) {
    // The other lines of this file are only for the recorded steps.
    let lines = std::fs::read_to_string(dir.join("later.ndjson")).unwrap();
    std::fs::write(
        dir.join("new.ndjson"),
        lines.lines().filter(|line| line.contains(NEW)).collect::<Vec<_>>().join("\n"),
    )
    .unwrap();
    binary.ok(dir, server.address("grpc="), &["import", "new.ndjson"]);
    settle(server).await;
}

fn new_entries(binary: &Binary, dir: &Path, server: &Process) -> usize {
    entries(binary, dir, server).lines().filter(|line| line.contains(NEW)).count()
}

/// A data directory keeps all of its entries, accepts new ones, and has both after a kill.
pub async fn data_directory_reopens(binary: &Binary, release: &Path) {
    let dir = unpack(release, "data");
    let dir = dir.path();
    let server = binary.dev(dir, &[]);
    assert_entries(binary, dir, &server, |_| true);
    import(binary, dir, &server).await;
    assert_entries(binary, dir, &server, |_| true);
    server.kill();
    let server = binary.dev(dir, &[]);
    assert_entries(binary, dir, &server, |_| true);
    assert_eq!(new_entries(binary, dir, &server), 2);
    if has_storage_version_2(release) {
        features::assert_stored(binary, dir, &server);
    }
    if has_storage_version_3(release) {
        rules::assert_stored(binary, dir, &server).await;
    }
}

/// The backup has all entries once it replaces the metadata directory.
pub fn upgrade_is_backed_up(binary: &Binary, release: &Path) {
    let dir = unpack(release, "data");
    let dir = dir.path();
    binary.dev(dir, &[]).kill();
    let listed = binary.ok(dir, "", &["metadata", "backups", "--store", "data/objects", "--json"]);
    let backup: Value = serde_json::from_str(&listed).unwrap();
    std::fs::remove_dir_all(dir.join("data/metadata")).unwrap();
    let restore = format!(
        "metadata restore --store data/objects --backup {} --id 1 --address 127.0.0.1:7401 \
         --data data/metadata --yes",
        backup["name"].as_str().unwrap()
    );
    binary.ok(dir, "", &Vec::from_iter(restore.split(' ')));
    assert_entries(binary, dir, &binary.dev(dir, &[]), |_| true);
}

/// The numbers, checksums and command names in a line of `metadata dump`, without the words around them.
fn dump_values(line: &str) -> Vec<&str> {
    let words = line.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.contains(|letter: char| letter.is_ascii_digit() || letter == '_')).collect()
}

/// Members start on their released directories and serve the same entries.
pub async fn group_restarts(binary: &Binary, release: &Path, ids: &[u64]) {
    let dir = unpack(release, &format!("group-of-{}", ids.len()));
    let dir = dir.path();
    for id in ids {
        let dump = binary.ok(dir, "", &["metadata", "dump", "--data", &format!("m{id}")]);
        let released = read_text(&dir.join(format!("dump-{id}.txt")));
        assert_eq!(
            dump.lines().count(),
            released.lines().count(),
            "member {id} of {}:\n{dump}",
            release.display()
        );
        for (found, expected) in dump.lines().zip(released.lines()) {
            assert_eq!(
                dump_values(found),
                dump_values(expected),
                "member {id} of {}:\n{found}\n{expected}",
                release.display()
            );
        }
    }
    let lock = MachineLock::group();
    let group = Group::start(binary, dir, ids, &[], &lock);
    let server = group.dev(&[]);
    assert_entries(binary, dir, &server, |_| true);
    import(binary, dir, &server).await;
    server.kill();
    group.kill();
    let group = Group::start(binary, dir, ids, &[], &lock);
    let server = group.dev(&[]);
    assert_entries(binary, dir, &server, |_| true);
    assert_eq!(new_entries(binary, dir, &server), 2);
    if has_storage_version_2(release) {
        features::assert_stored(binary, dir, &server);
        features::assert_owner(binary, dir, &server);
    }
}

/// A lost group can be recovered from one member and restored from its backup.
pub async fn lost_group_recovers(binary: &Binary, release: &Path) {
    let dir = unpack(release, "group-of-3");
    let dir = dir.path();
    let lock = MachineLock::group();
    for (command, id, is_newest) in [
        (
            "metadata recover --data m2 --id 4 --address 127.77.1.4:7401 --into m4 --store store --yes",
            4,
            true,
        ),
        (
            "metadata restore --store store --backup first --id 5 --address 127.77.1.5:7401 --data m5 --yes",
            5,
            false,
        ),
    ] {
        binary.ok(dir, "", &command.split(' ').collect::<Vec<_>>());
        let group = Group::start(binary, dir, &[id], &[], &lock);
        let server = group.dev(&[]);
        assert_entries(binary, dir, &server, |line| is_newest || !line.contains(AFTER_BACKUP));
        import(binary, dir, &server).await;
        assert_eq!(new_entries(binary, dir, &server), 2);
        if has_storage_version_2(release) {
            features::assert_stored(binary, dir, &server);
            features::assert_owner(binary, dir, &server);
        }
    }
}

/// The archived log has the entries that were written after the last published snapshot.
pub async fn newest_state_restores(binary: &Binary, release: &Path) {
    let dir = unpack(release, "group-of-3");
    let dir = dir.path();
    let lock = MachineLock::group();
    let restore = "metadata restore --store store --newest --id 4 --address 127.77.1.4:7401 --data m4 --yes";
    binary.ok(dir, "", &Vec::from_iter(restore.split(' ')));
    let group = Group::start(binary, dir, &[4], &[], &lock);
    let server = group.dev(&[]);
    assert_entries(binary, dir, &server, |_| true);
    rules::assert_stored(binary, dir, &server).await;
}

/// Files imported by the release are not imported twice, and a file that has grown is resumed. The first
/// release recognized files by content; later ones store a read position for each path.
pub fn imports_resume(binary: &Binary, release: &Path) {
    let lock = MachineLock::imports();
    let (dir, files) = (unpack(release, "data"), data::write_all_at_fixed_path(&lock));
    let server = binary.dev(dir.path(), &[]);
    let accepted = |args: &[&str]| {
        let printed =
            binary.ok(files.path(), server.address("grpc="), &[&["import", "--json"], args].concat());
        let summary: Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(summary["remarks"], Value::Null, "{args:?}");
        summary["accepted"].as_u64().unwrap()
    };
    for args in [&["logs-0.ndjson", "logs-4.ndjson", "typed.ndjson"][..], &["odd.txt", "-n", "odd"]] {
        assert_eq!(accepted(args), 0, "{args:?}");
    }
    assert_eq!(accepted(&["shards-0.ndjson", "--vectors", "shards-0.npy", "--vector-field", "text"]), 0);
    let path = files.path().join("logs-0.ndjson");
    let grown =
        std::fs::read_to_string(&path).unwrap() + "{\"namespace\": \"shop\", \"body\": \"one more\"}\n";
    std::fs::write(&path, grown).unwrap();
    assert_eq!(accepted(&["logs-0.ndjson"]), 1);
}

/// All released commands, flags and gRPC definitions still exist.
pub fn surface(binary: &Binary, release: &Path) {
    let current = [siltstone_proto::FILE_DESCRIPTOR_SET, siltstone_proto::METADATA_FILE_DESCRIPTOR_SET];
    let messages: BTreeSet<String> =
        current.into_iter().flat_map(|set| surface::messages(&Descriptors::read(set).0)).collect();
    let lost: Vec<String> =
        surface::messages(&descriptors(release).0).difference(&messages).cloned().collect();
    assert!(lost.is_empty(), "{}: removed or changed: {lost:#?}", release.display());
    let commands = std::fs::read_to_string(release.join("commands.txt")).unwrap();
    let current = surface::commands(binary);
    // The first recording contains a wrapped description line that was mistaken for a flag. It ends with a
    // colon.
    let lost: Vec<&str> =
        commands.lines().filter(|line| !line.ends_with(':') && !current.contains(*line)).collect();
    assert!(lost.is_empty(), "{}: removed: {lost:#?}", release.display());
}

/// Runs the checks that apply to any binary.
pub async fn all(binary: &Binary, release: &Path) {
    surface(binary, release);
    features::assert_formats(release);
    for mode in [ReplayMode::Bytes, ReplayMode::Commands] {
        requests(binary, release, mode).await;
        group_requests(binary, release, mode).await;
    }
    data_directory_reopens(binary, release).await;
    group_restarts(binary, release, &[1]).await;
    group_restarts(binary, release, &[1, 2, 3]).await;
    lost_group_recovers(binary, release).await;
    newest_state_restores(binary, release).await;
    imports_resume(binary, release);
    http_routes_and_metrics(binary, release).await;
    member_metrics(binary, release);
}
