//! Checks that a released data directory returns the same search results as a fresh import of its entries:
//! before, during and after the rebuild of segments written with an older analyzer.

use super::binary::Binary;
use super::calls::{self, TIMEOUT};
use super::checks::settle;
use super::descriptors::unhex;
use super::fixtures::{has_storage_version_3, unpack};
use super::http;
use crate::support::Process;
use crate::support::{count, rows, wait_until};
use serde_json::Value as Json;
use siltstone_core::Value as FieldValue;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{Attribute, LogEntry, Order, SettleRequest, Value, WriteRequest};
use std::collections::BTreeSet;
use std::hash::BuildHasher;
use std::path::Path;
use std::time::Instant;
use tempfile::TempDir;
use tonic::transport::Channel;

/// The number of queries to sample: words and phrases, substrings, and conditions on body fields.
const QUERIES: [usize; 3] = [160, 40, 60];

/// These names refer to parts of an entry that the fresh import omits.
const BUILT_IN_FIELDS: [&str; 8] =
    ["level", "severity", "time", "timestamp", "namespace", "deployment", "pod", "container"];

/// The number of queries between two checks of the rebuild's progress.
const QUERIES_DURING: usize = 8;

/// Converts the release's exported entries back to log entries, with the fields that affect tokenization.
fn entries(dir: &Path) -> Vec<LogEntry> {
    let entry = |(number, line): (usize, &str)| {
        let exported: Json = serde_json::from_str(line).unwrap();
        let body = exported["body_hex"]
            .as_str()
            .map_or_else(|| exported["body"].as_str().unwrap_or_default().as_bytes().to_vec(), unhex);
        let kind = |value: &Json| match value {
            Json::String(text) => Kind::StringValue(text.clone()),
            Json::Bool(truth) => Kind::BoolValue(*truth),
            value => {
                value.as_i64().map_or_else(|| Kind::DoubleValue(value.as_f64().unwrap()), Kind::IntValue)
            }
        };
        let attributes = exported["attributes"].as_object().into_iter().flatten();
        LogEntry {
            namespace: exported["namespace"].as_str().unwrap().to_owned(),
            timestamp_ns: Some(1_767_225_600_000_000_000 + number as i64),
            body: body.into(),
            attributes: attributes
                .map(|(name, value)| Attribute {
                    name: name.clone(),
                    value: Some(Value { kind: Some(kind(value)) }),
                })
                .collect(),
            ..LogEntry::default()
        }
    };
    let exported = std::fs::read_to_string(dir.join("entries.ndjson")).unwrap();
    // Shard references are searched by vector.
    let is_covered = |entry: &LogEntry| !["shards", "archive"].contains(&entry.namespace.as_str());
    exported.lines().enumerate().map(entry).filter(is_covered).collect()
}

/// Evenly spaced samples of the words, two-word phrases, substrings and field values in the entries.
fn queries(entries: &[LogEntry]) -> Vec<String> {
    let [mut texts, mut substrings, mut fields] = [const { BTreeSet::new() }; 3];
    let is_plain =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" ./_-".contains(&byte));
    for entry in entries {
        let words = siltstone_testkit::words(&entry.body);
        texts.extend(words.iter().map(|word| format!("\"{word}\"")));
        texts.extend(words.windows(2).map(|pair| format!("\"{}\"", pair.join(" "))));
        let parts = entry.body.as_chunks::<9>().0.iter().filter_map(|part| str::from_utf8(part).ok());
        substrings.extend(parts.filter(|part| is_plain(part)).map(|part| format!("contains(\"{part}\")")));
        for (name, value) in siltstone_line::fields(&entry.body) {
            let is_simple = name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
            fields.extend(match value {
                _ if !is_simple || BUILT_IN_FIELDS.contains(&name.as_str()) => None,
                FieldValue::Int(_) | FieldValue::Float(_) => Some(format!("{name}>={value}")),
                FieldValue::Str(text) if !text.is_empty() && is_plain(&text) => {
                    Some(format!("{name}:\"{text}\""))
                }
                _ => None,
            });
        }
    }
    let sample = |(all, count): (BTreeSet<String>, usize)| {
        assert!(all.len() >= count, "too few queries: {all:?}");
        let step = all.len() / count;
        all.into_iter().step_by(step)
    };
    let mut queries: Vec<_> = [texts, substrings, fields].into_iter().zip(QUERIES).flat_map(sample).collect();
    // Mixes the kinds, because only the first queries may run during the rebuild.
    queries.sort_by_key(|query| rustc_hash::FxBuildHasher.hash_one(query));
    queries
}

/// Searches a fixed set of namespaces on one server.
struct Searcher {
    search: SearchClient<Channel>,
    namespaces: Vec<String>,
}

impl Searcher {
    async fn new(server: &Process, entries: &[LogEntry]) -> Self {
        let namespaces: BTreeSet<String> = entries.iter().map(|entry| entry.namespace.clone()).collect();
        let search = SearchClient::connect(format!("http://{}", server.address("grpc="))).await.unwrap();
        Self { search, namespaces: namespaces.into_iter().collect() }
    }

    /// The namespace, body and score (in thousandths) of every match. The count must agree.
    async fn find(&mut self, query: &str) -> Vec<(String, Vec<u8>, i64)> {
        let found = rows(&mut self.search, &self.namespaces, query, Order::Best).await;
        assert_eq!(count(&mut self.search, &self.namespaces, query).await, found.len() as u64, "{query}");
        let mut found: Vec<_> = found
            .into_iter()
            .map(|row| (row.namespace, row.body, (row.score * 1_000.0).round() as i64))
            .collect();
        found.sort_unstable();
        found
    }
}

/// The number of merges and segment rebuilds that a server has committed since it started.
fn merge_commits(server: &Process) -> u64 {
    let metrics = http::get(server.address("metrics="), "/metrics").body;
    let sample = metrics
        .lines()
        .find_map(|line| line.strip_prefix("siltstone_indexer_job_commits_total{job=\"merge\"} "));
    sample.expect("the merge job has a commit counter").parse().unwrap()
}

/// Before 38cc4de5, the stored index has version 1, and must be rebuilt without a request.
fn check_vector_index(binary: &Binary, dir: &Path, server: &str) {
    let run = |command: &[&str]| {
        binary.ok(dir, server, &[command, &["-n", "shards", "*", "--vector", "query.json"]].concat())
    };
    let first = run(&["search", "-o", "json"]);
    wait_until("all vectors are in clustered indexes", || {
        run(&["explain"]).contains(" 0 rows without a usable")
    });
    assert!(!first.is_empty());
    assert_eq!(run(&["search", "-o", "json"]), first);
    assert_eq!(run(&["search", "-o", "json", "--vector-search", "exact"]), first);
}

/// Compares the search results of a released data directory with those of a fresh import.
pub async fn matches_fresh_import(binary: &Binary, release: &Path) {
    let dir = unpack(release, "data");
    let entries = entries(dir.path());
    let queries = queries(&entries);

    let fresh = TempDir::new().unwrap();
    let server = binary.dev(fresh.path(), &[]);
    let mut ingest = IngestClient::connect(format!("http://{}", server.address("grpc="))).await.unwrap();
    ingest
        .write(WriteRequest { entries: entries.clone(), flush: true, ..WriteRequest::default() })
        .await
        .unwrap();
    let mut searcher = Searcher::new(&server, &entries).await;
    let mut expected = Vec::with_capacity(queries.len());
    for query in &queries {
        let found = searcher.find(query).await;
        assert!(!found.is_empty(), "{query} must match in a fresh import");
        expected.push(found);
    }
    drop(server);

    let server = binary.dev(dir.path(), &["--rebuild-chunks-max", "0"]);
    check_vector_index(binary, dir.path(), server.address("grpc="));
    let mut searcher = Searcher::new(&server, &entries).await;
    for (query, expected) in queries.iter().zip(&expected) {
        assert_eq!(&searcher.find(query).await, expected, "{query} before the rebuild");
    }
    // Finish all other background work, so that every merge commit of the next server is a rebuild.
    settle(&server).await;
    server.kill();

    let server = binary.dev(dir.path(), &["--rebuild-chunks-max", "1", "--listen-metrics", "127.0.0.1:0"]);
    let mut searcher = Searcher::new(&server, &entries).await;
    let mut admin = AdminClient::new(calls::connect(server.address("grpc=")).await);
    let rebuild = tokio::spawn(async move { admin.settle(SettleRequest {}).await.unwrap() });
    let (begun, mut next) = (Instant::now(), queries.iter().zip(&expected).cycle());
    while !rebuild.is_finished() {
        assert!(begun.elapsed() < TIMEOUT, "timed out waiting for the segments to be rebuilt");
        for (query, expected) in next.by_ref().take(QUERIES_DURING) {
            assert_eq!(&searcher.find(query).await, expected, "{query} during the rebuild");
        }
    }
    rebuild.await.unwrap();
    assert_eq!(merge_commits(&server) > 0, !has_storage_version_3(release), "the rebuild of {release:?}");
    for (query, expected) in queries.iter().zip(&expected) {
        assert_eq!(&searcher.find(query).await, expected, "{query} after the rebuild");
    }
}
