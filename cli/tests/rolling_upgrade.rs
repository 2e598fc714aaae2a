//! Indexers of an old and of the current version share one cluster, and return the same results while they
//! are replaced one by one. The storage version is raised only after the last old indexer has stopped, and
//! the results stay the same while the data is rewritten. Metadata members are replaced in the same way.
//!
//! `SILTSTONE_OLD_PROGRAM` is the old binary, and `SILTSTONE_PROGRAM` optionally the new one.
//! `SILTSTONE_UPGRADE_ROUNDS` sets the number of rounds of writes and queries between two replacements, which
//! is at least 2.

use crate::isolation::percent_encoded;
use crate::support::group::Group;
use crate::support::{
    Process, SILTSTONE, Server, Signal, WAIT_TIMEOUT, command, get, settle, spec, wait_until,
};
use serde_json::{Value, json};
use siltstone_format::manifest::StorageVersion;
use siltstone_metadata_client::MetadataClientExt;
use siltstone_metadata_client::remote::{RemoteConfig, RemoteMetadata};
use siltstone_proto::v1::cell::Kind;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{
    CountByRequest, CountRequest, HistogramRequest, LogEntry, Order, PatternsRequest, QuerySpec,
    SearchRequest, WriteRequest,
};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const INDEXERS: usize = 3;
const NAMESPACES: [&str; 4] = ["shop", "bank", "mail", "maps"];
const BATCH_ROWS: i64 = 500;

/// How long the new indexers wait after the last old one has left.
const UPGRADE_WAIT: Duration = Duration::from_secs(2);

const SECOND_NS: i64 = 1_000_000_000;
/// 2026-03-02T00:00:00Z. The entries cover the following hour.
const START_NS: i64 = 1_772_409_600 * SECOND_NS;
const SPAN_S: i64 = 3_600;

type Predicate = fn(i64) -> bool;

/// Queries, and the numbers of the entries that they match.
const QUERIES: [(&str, Predicate); 9] = [
    ("*", |_| true),
    ("refused", |number| number % 3 == 0),
    ("status>=500 -pod:web-0", |number| number % 7 == 0 && number % 5 != 0),
    ("\"order paid\" OR severity>=error", |number| number % 3 != 0 || number % 11 == 0),
    // A masked value, a short number, a decimal and an id.
    ("east", |number| number % 13 == 0),
    ("\"took 37\"", |number| number % 1_000 == 1),
    ("100042", |number| number == 42),
    ("abcdef000000002b", |number| number == 43),
    ("absent", |_| false),
];

const LOGQL_QUERIES: [&str; 4] = [
    r#"{namespace=~".+"} |= "refused" | json | status >= 500"#,
    r#"sum by (namespace, pod) (count_over_time({namespace=~".+"}[10m]))"#,
    r#"sum by (status) (sum_over_time({namespace=~".+"} | json | unwrap took [20m]))"#,
    r#"max_over_time({pod="web-1"} | json | unwrap took [10m]) by (namespace)"#,
];

fn entry(number: i64) -> LogEntry {
    let message = if number % 3 == 0 { "connection refused" } else { "order paid" };
    let body = json!({"msg": message, "status": if number % 7 == 0 { 503 } else { 200 },
        "took": number * 37 % 1_000, "zone": if number % 13 == 0 { "east" } else { "west" },
        "user": 100_000 + number, "span": format!("abcdef{number:010x}")});
    LogEntry {
        namespace: NAMESPACES[number as usize % NAMESPACES.len()].to_owned(),
        pod: format!("web-{}", number % 5),
        timestamp_ns: Some(START_NS + number * 13 % SPAN_S * SECOND_NS + number),
        severity_number: if number % 11 == 0 { 17 } else { 9 },
        body: body.to_string().into_bytes().into(),
        ..LogEntry::default()
    }
}

struct Cluster {
    /// The first `upgraded` run the new binary.
    indexers: Vec<Server>,
    upgraded: usize,
    group: Group,
    metadata: RemoteMetadata,
    directory: TempDir,
    /// The number of acknowledged entries, and the commit token that covers them.
    written: i64,
    commit: String,
}

impl Cluster {
    /// Returns the command for an indexer. An upgraded one reuses the data directory of its predecessor.
    fn command(&self, binary: &OsStr, number: usize) -> Command {
        let mut command = command(binary);
        command.args(["indexer", "--listen", "127.0.0.1:0", "--listen-metrics", "127.0.0.1:0"]);
        command.args(["--group", &self.group.addresses()]);
        // Without the second flag, each indexer would copy these small segments instead of calling its peers.
        command
            .args(["--flush-interval-ms", "20", "--small-view-bytes-max", "0", "--store"])
            .arg(self.directory.path().join("objects"));
        command.arg("--data").arg(self.directory.path().join(format!("indexer-{number}")));
        command
    }

    fn upgrade_next(&mut self, binary: &OsStr) {
        let mut old = self.indexers.remove(self.upgraded);
        old.process.signal(Signal::TERM);
        wait_until("the old indexer stops listening", || TcpStream::connect(old.grpc).is_err());
        drop(old);
        let new = Server::spawn(
            self.command(binary, self.upgraded)
                .args(["--upgrade-delay", &format!("{}ms", UPGRADE_WAIT.as_millis())]),
        );
        self.indexers.insert(self.upgraded, new);
        self.upgraded += 1;
    }

    /// Writes a batch through each indexer. Retries are deduplicated by their sequence number.
    async fn write(&mut self) {
        for indexer in &self.indexers {
            let entries = (self.written..self.written + BATCH_ROWS).map(entry).collect();
            let sequence = (self.written / BATCH_ROWS + 1) as u64;
            let request = WriteRequest {
                producer: "upgrade".to_owned(),
                sequence,
                entries,
                flush: true,
                in_order: true,
            };
            let (mut ingest, begun) =
                (IngestClient::connect(format!("http://{}", indexer.grpc)).await.unwrap(), Instant::now());
            let response = loop {
                match ingest.write(request.clone()).await {
                    Ok(response) => break response.into_inner(),
                    Err(status) => assert!(
                        status.code() == tonic::Code::Unavailable && begun.elapsed() < WAIT_TIMEOUT,
                        "{status}"
                    ),
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            };
            assert_eq!(response.accepted + response.duplicates, BATCH_ROWS as u64);
            (self.written, self.commit) = (self.written + BATCH_ROWS, response.commit_token);
        }
    }

    /// Returns one indexer's results, after checking its counts against the written entries.
    async fn results_of(&self, number: usize) -> Vec<String> {
        let (mut search, mut results) = (self.indexers[number].search().await, Vec::new());
        let spec_of = |query: &str| {
            Some(QuerySpec { min_commit: self.commit.clone(), ..spec(&NAMESPACES.map(str::to_owned), query) })
        };
        for (query, is_match) in QUERIES {
            let (spec, expected) =
                (spec_of(query), (0..self.written).filter(|number| is_match(*number)).count() as u64);
            let context = format!("`{query}` on indexer {number}, with {} upgraded", self.upgraded);
            let count = search.count(CountRequest { spec: spec.clone() }).await.expect(&context).into_inner();
            let histogram = search
                .histogram(HistogramRequest { spec: spec.clone(), step_ns: 300 * SECOND_NS })
                .await
                .expect(&context)
                .into_inner();
            let by_status = CountByRequest {
                spec: spec.clone(),
                field: "status".to_owned(),
                ..CountByRequest::default()
            };
            let values = search.count_by(by_status).await.expect(&context).into_inner();
            let patterns = search
                .patterns(PatternsRequest {
                    spec: spec.clone(),
                    limit: 0,
                    group: false,
                    rank_by_bytes: false,
                })
                .await
                .expect(&context)
                .into_inner();
            assert_eq!(
                [count.count, histogram.count, values.count, patterns.count],
                [expected; 4],
                "{context}"
            );
            results.push(format!(
                "{query}: {:?} {:?} {:?}",
                count.by_namespace, histogram.buckets, values.values
            ));
            for order in [Order::Newest, Order::Oldest, Order::Best] {
                let request = SearchRequest {
                    spec: spec.clone(),
                    limit: 50,
                    order: order.into(),
                    ..SearchRequest::default()
                };
                let rows = search.search(request).await.expect(&context).into_inner().rows;
                assert_eq!(rows.len() as u64, expected.min(50), "{context}");
                results.extend(rows.iter().map(|row| {
                    format!("{query}, {order:?}: {} {} {:?}", row.address, row.timestamp_ns, row.body)
                }));
            }
            if number < self.upgraded {
                let request = SearchRequest {
                    spec: spec_of(&format!("{query} | stats count(took)")),
                    ..SearchRequest::default()
                };
                let table = search.search(request).await.expect(&context).into_inner().table.unwrap();
                assert_eq!(table.rows[0].cells[0].kind, Some(Kind::IntValue(expected as i64)), "{context}");
            }
        }
        // The queries above waited for the commit, so these see it too.
        for query in LOGQL_QUERIES {
            let range = format!("start={START_NS}&end={}&step=600", START_NS + SPAN_S * SECOND_NS);
            let response = get(
                self.indexers[number].http,
                &format!("/loki/api/v1/query_range?{range}&query={}", percent_encoded(query)),
            );
            let body: Value = response
                .split_once("\r\n\r\n")
                .and_then(|(_, body)| serde_json::from_str(body).ok())
                .expect(&response);
            assert!(
                body["data"]["result"].as_array().is_some_and(|result| !result.is_empty()),
                "{query} on indexer {number}: {response}"
            );
            results.push(format!("{query}: {}", body["data"]["result"]));
        }
        results
    }

    /// Returns the storage version, and the oldest and newest definition version of the segments.
    async fn versions(&self) -> (StorageVersion, u32, u32) {
        let manifest = self.metadata.linearizable_manifest().await.unwrap();
        let segments = || {
            manifest
                .namespaces
                .values()
                .flat_map(|namespace| namespace.segments.values())
                .map(|segment| segment.definition_version)
        };
        (manifest.storage_version(), segments().min().unwrap_or(0), segments().max().unwrap_or(0))
    }

    /// SV-1: an old indexer does not start serving.
    fn assert_rejects(&self, old: &OsStr) {
        let log = self.directory.path().join("rejected.log");
        let mut command = self.command(old, INDEXERS);
        let file = std::fs::File::create(&log).unwrap();
        let _process = Process::spawn(command.stdout(file.try_clone().unwrap()).stderr(file));
        let text = || std::fs::read_to_string(&log).unwrap();
        wait_until("the old indexer reports the unknown version", || {
            text().lines().any(|line| line.contains("follow the metadata group") && line.contains("version"))
        });
        std::thread::sleep(UPGRADE_WAIT);
        assert!(!text().contains("siltstone ready"), "{}", text());
    }

    async fn assert_all_return(&self, expected: &[String]) {
        for number in 0..INDEXERS {
            let found = self.results_of(number).await;
            assert_eq!(found.len(), expected.len());
            for (found, expected) in found.iter().zip(expected) {
                assert_eq!(found, expected, "indexer {number}, with {} upgraded", self.upgraded);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an old binary; run `cargo xtask soak rolling-upgrade`"]
async fn old_and_new_indexers_agree_while_they_are_replaced_one_by_one() {
    let old = std::env::var_os("SILTSTONE_OLD_PROGRAM")
        .expect("SILTSTONE_OLD_PROGRAM must be the path of the old binary");
    let new: OsString = std::env::var_os("SILTSTONE_PROGRAM").unwrap_or_else(|| SILTSTONE.into());
    let rounds: usize = std::env::var("SILTSTONE_UPGRADE_ROUNDS").map_or(3, |text| text.parse().unwrap());
    let group = Group::start_three();
    let directory = TempDir::new().unwrap();
    let metadata = RemoteMetadata::start(
        RemoteConfig::new(group.addresses().split(',').map(str::to_owned).collect()),
        1,
    )
    .unwrap();
    let mut cluster = Cluster {
        indexers: Vec::new(),
        upgraded: 0,
        group,
        metadata,
        directory,
        written: 0,
        commit: String::new(),
    };
    cluster.indexers =
        (0..INDEXERS).map(|number| Server::spawn(&mut cluster.command(&old, number))).collect();

    let mut old_versions = None;
    loop {
        let mut expected = Vec::new();
        for round in 0..rounds.max(2) {
            // Each round seals the live rows of the previous one, so that both versions read segments that
            // both have written.
            settle(&cluster.indexers[round % INDEXERS]).await;
            cluster.write().await;
            expected = cluster.results_of(INDEXERS - 1).await;
            cluster.assert_all_return(&expected).await;
        }
        println!(
            "{} of {INDEXERS} indexers upgraded: all agree on {} entries",
            cluster.upgraded, cluster.written
        );
        if cluster.upgraded == INDEXERS {
            break;
        }
        // A premature raise would have happened by then.
        tokio::time::sleep(2 * UPGRADE_WAIT).await;
        let versions = cluster.versions().await;
        assert!(matches!(versions, (StorageVersion::V1, 2, 2) | (StorageVersion::V2, 3, 3)), "{versions:?}");
        assert_eq!(versions, *old_versions.get_or_insert(versions), "with {} upgraded", cluster.upgraded);
        cluster.upgrade_next(&new);
        let begun = Instant::now();
        while cluster.upgraded == INDEXERS && cluster.versions().await != (StorageVersion::NEWEST, 4, 4) {
            assert!(
                begun.elapsed() < WAIT_TIMEOUT,
                "timed out waiting for the rewrite: {:?}",
                cluster.versions().await
            );
            cluster.assert_all_return(&expected).await;
        }
        cluster.assert_all_return(&expected).await;
    }
    assert_eq!(cluster.versions().await, (StorageVersion::NEWEST, 4, 4));
    cluster.assert_rejects(&old);
}

/// Writes enough settings for a snapshot, and returns the log position of the last one.
async fn write_settings(group: &Group, keys: &mut Vec<String>) -> u64 {
    let mut index = 0;
    for _ in 0..450 {
        let key = format!("key-{}", keys.len());
        index = group.put_at_leader(&key, b"value").await;
        keys.push(key);
    }
    index
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an old binary; run `cargo xtask soak rolling-upgrade`"]
async fn old_and_new_metadata_members_keep_acknowledged_writes_through_an_upgrade_and_a_rollback() {
    let old = std::env::var("SILTSTONE_OLD_PROGRAM")
        .expect("SILTSTONE_OLD_PROGRAM must be the path of the old binary");
    let new = std::env::var("SILTSTONE_PROGRAM").unwrap_or_else(|_| SILTSTONE.to_owned());
    let mut group = Group::of_three();
    let mut programs = BTreeMap::from([(1, &old), (2, &old), (3, &old)]);
    group.program.clone_from(&old);
    group.spawn_all();
    group.leader(None).await;
    let mut keys = Vec::new();
    // A rollback is possible only while a member has the old version.
    for (id, program) in [(1, &new), (2, &new), (2, &old), (1, &old), (3, &new), (2, &new), (1, &new)] {
        programs.insert(id, program);
        group.kill(id);
        group.program.clone_from(program);
        group.spawn(id, &[]);
        group.applied(id, group.put_at_leader("last", b"value").await).await;
        // Each member leaves in turn and catches up by a snapshot. Meanwhile the other two must be a quorum.
        for (turn, (leaving, program)) in programs.iter().enumerate() {
            if (id + *leaving) % 2 == 0 {
                group.signal(*leaving, Signal::TERM);
                assert_eq!(group.ended(*leaving), Some(0));
            } else {
                group.kill(*leaving);
            }
            let index = write_settings(&group, &mut keys).await;
            group.program.clone_from(program);
            group.spawn(*leaving, &[]);
            // A sync that outlasts a request makes the leader send entries again.
            group.delay(*leaving, if turn == 0 { "300" } else { "0" });
            group.applied(*leaving, index).await;
            group.applied(*leaving, group.put_at_leader("last", b"value").await).await;
            group.delay(*leaving, "0");
        }
    }
    for key in &keys {
        assert!(group.holds(key).await, "{key} is lost");
    }
}
