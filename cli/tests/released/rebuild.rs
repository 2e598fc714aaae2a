//! A release's entries, whose words an earlier analyzer cut, are found as if today's program had taken them in: before their segments are built anew,
//! while they are, and after.

use super::folder::unpack;
use super::program::{Program, Running};
use super::words::unhex;
use crate::support::{PATIENCE, rows, spec};
use serde_json::Value as Json;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{Attribute, ExplainRequest, LogEntry, Order, Value, WriteRequest};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;
use tempfile::TempDir;
use tonic::transport::Channel;

/// So many words and phrases are asked for, of all that there are.
const QUERIES: usize = 160;

/// So many of them each time while segments are built.
const QUERIES_DURING: usize = 8;

/// What a release's program told of its entries, as entries: what words depend on.
fn entries(folder: &Path) -> Vec<LogEntry> {
    let entry = |(number, line): (usize, &str)| {
        let told: Json = serde_json::from_str(line).unwrap();
        let body = told["body_hex"].as_str().map_or_else(|| told["body"].as_str().unwrap_or_default().as_bytes().to_vec(), unhex);
        let kind = |value: &Json| match value {
            Json::String(text) => Kind::StringValue(text.clone()),
            Json::Bool(truth) => Kind::BoolValue(*truth),
            value => value.as_i64().map_or_else(|| Kind::DoubleValue(value.as_f64().unwrap()), Kind::IntValue),
        };
        let attributes = told["attributes"].as_object().into_iter().flatten();
        LogEntry {
            namespace: told["namespace"].as_str().unwrap().to_owned(),
            timestamp_ns: Some(1_767_225_600_000_000_000 + number as i64),
            body: body.into(),
            attributes: attributes.map(|(name, value)| Attribute { name: name.clone(), value: Some(Value { kind: Some(kind(value)) }) }).collect(),
            ..LogEntry::default()
        }
    };
    let told = std::fs::read_to_string(folder.join("entries.ndjson")).unwrap();
    // Shards are found by their vectors, which are left out here.
    told.lines().enumerate().map(entry).filter(|entry| entry.namespace != "shards").collect()
}

/// Words of the entries, and pairs of words that stand beside one another, in the order of the alphabet.
fn queries(entries: &[LogEntry]) -> Vec<String> {
    let mut all = BTreeSet::new();
    for entry in entries {
        let words = siltstone_testkit::words(&entry.body);
        all.extend(words.iter().map(|word| format!("\"{word}\"")));
        all.extend(words.windows(2).map(|pair| format!("\"{}\"", pair.join(" "))));
    }
    let step = (all.len() / QUERIES).max(1);
    all.into_iter().step_by(step).collect()
}

/// A server, and the namespaces that are asked.
struct Asked {
    search: SearchClient<Channel>,
    namespaces: Vec<String>,
}

impl Asked {
    async fn new(server: &Running, entries: &[LogEntry]) -> Self {
        let namespaces: BTreeSet<String> = entries.iter().map(|entry| entry.namespace.clone()).collect();
        let search = SearchClient::connect(format!("http://{}", server.address("grpc="))).await.unwrap();
        Self { search, namespaces: namespaces.into_iter().collect() }
    }

    /// The bodies that a query finds, each with its score in thousandths.
    async fn find(&mut self, query: &str) -> Vec<(String, Vec<u8>, i64)> {
        let found = rows(&mut self.search, &self.namespaces, query, Order::Best).await;
        let mut found: Vec<_> = found.into_iter().map(|row| (row.namespace, row.body, (row.score * 1_000.0).round() as i64)).collect();
        found.sort_unstable();
        found
    }

    async fn has_old_segments(&mut self) -> bool {
        let request = ExplainRequest { spec: Some(spec(&self.namespaces, "error")) };
        self.search.explain(request).await.unwrap().into_inner().plan.contains("of an earlier version")
    }
}

/// A directory answers like a fresh import of the same entries.
pub async fn answers_like_a_fresh_import(program: &Program, release: &Path) {
    let folder = unpack(release, "data");
    let entries = entries(folder.path());
    let queries = queries(&entries);

    let fresh = TempDir::new().unwrap();
    let server = program.dev(fresh.path(), &[]);
    let mut ingest = IngestClient::connect(format!("http://{}", server.address("grpc="))).await.unwrap();
    ingest.write(WriteRequest { entries: entries.clone(), flush: true, ..WriteRequest::default() }).await.unwrap();
    let mut asked = Asked::new(&server, &entries).await;
    let mut expected = Vec::with_capacity(queries.len());
    for query in &queries {
        expected.push(asked.find(query).await);
    }
    assert!(expected.iter().all(|found| !found.is_empty()), "every word is found where it stands");
    drop(server);

    let server = program.dev(folder.path(), &["--rebuild-chunks-max", "0"]);
    let mut asked = Asked::new(&server, &entries).await;
    assert!(asked.has_old_segments().await);
    for (query, expected) in queries.iter().zip(&expected) {
        assert_eq!(&asked.find(query).await, expected, "{query} before");
    }
    server.kill();

    let server = program.dev(folder.path(), &["--rebuild-chunks-max", "1"]);
    let mut asked = Asked::new(&server, &entries).await;
    let begun = Instant::now();
    let mut next = queries.iter().zip(&expected).cycle();
    while asked.has_old_segments().await {
        assert!(begun.elapsed() < PATIENCE, "in vain: every segment is built anew");
        for (query, expected) in next.by_ref().take(QUERIES_DURING) {
            assert_eq!(&asked.find(query).await, expected, "{query} while segments are built");
        }
    }
    for (query, expected) in queries.iter().zip(&expected) {
        assert_eq!(&asked.find(query).await, expected, "{query} after");
    }
}
