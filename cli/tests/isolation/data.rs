//! The namespaces of the isolation test. Every name, word and value that is specific to a namespace contains
//! its marker.

use crate::support::{SILTSTONE, Server, command};
use serde_json::json;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{Attribute, LogEntry, SettleRequest, Value, WriteRequest};
use siltstone_testkit::Rng;
use std::path::{Path, PathBuf};

/// The prefix and the marker of each namespace.
pub(super) const NAMESPACES: [(&str, &str); 4] =
    [("team", "quokka"), ("team", "wombat"), ("ops", "narwhal"), ("team", "axolotl")];

/// Each restricted token, and the indexes of the namespaces that it may read.
pub(super) const READERS: [(&str, &[usize]); 2] =
    [("token-of-the-first-reader", &[0, 2]), ("token-of-the-second-reader", &[1, 2])];

pub(super) const ADMIN_TOKEN: &str = "token-of-the-administrator";

/// 2026-03-02T00:00:00Z. The entries cover the following hour.
pub(super) const START_S: i64 = 1_772_409_600;
pub(super) const SECOND_NS: i64 = 1_000_000_000;

/// The entries per namespace: two sealed batches and a live one.
const BATCHES: u64 = 3;
const BATCH_ROWS: u64 = 20;

pub(super) fn namespace_name(index: usize) -> String {
    format!("{}-{}", NAMESPACES[index].0, NAMESPACES[index].1)
}

pub(super) fn authorized<T>(token: &str, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    request
}

fn entry(namespace: usize, number: u64) -> LogEntry {
    let (marker, random) = (NAMESPACES[namespace].1, &mut Rng::new(number * 10 + namespace as u64));
    let (status, took, user) = (*random.choose(&[200, 404, 500]), random.below(900), random.below(4));
    let body = match random.below(4) {
        0 => json!({"msg": "order paid", "status": status, "took": took, "user": format!("{marker}{user}"),
            format!("{marker}_json"): 1})
        .to_string(),
        1 => format!(
            "msg=\"connection refused\" status={status} took={took} user={marker}{user} {marker}_pair=yes"
        ),
        2 => format!("timeout in {marker} after {took} ms"),
        _ => "connection refused by the database".to_owned(),
    };
    let attribute = |name: String, kind| Attribute { name, value: Some(Value { kind: Some(kind) }) };
    LogEntry {
        namespace: namespace_name(namespace),
        deployment: (*random.choose(&["web", marker])).to_owned(),
        pod: format!("{marker}-{}", random.below(2)),
        container: (*random.choose(&["app", marker])).to_owned(),
        // Timestamps are unique, because ties are ordered by address, and addresses differ between servers.
        timestamp_ns: Some((START_S + number as i64 * 59 + namespace as i64) * SECOND_NS),
        severity_number: *random.choose(&[9, 13, 17]),
        body: body.into_bytes().into(),
        attributes: vec![
            attribute(format!("{marker}_size"), Kind::IntValue(random.below(100) as i64)),
            attribute("region".to_owned(), Kind::StringValue(format!("{marker}land"))),
        ],
        ..LogEntry::default()
    }
}

/// Writes a file with all tokens, and returns its path.
pub(super) fn write_tokens(directory: &Path) -> PathBuf {
    let mut tokens = vec![json!({"token": ADMIN_TOKEN, "principal": "admin", "read": ["*"], "write": ["*"],
            "administer": ["*"], "delete": ["*"]})];
    tokens.extend(READERS.iter().enumerate().map(|(number, (token, readable))| {
        json!({"token": token, "principal": format!("reader{number}"),
            "read": readable.iter().copied().map(namespace_name).collect::<Vec<_>>()})
    }));
    let path = directory.join("tokens.json");
    std::fs::write(&path, json!(tokens).to_string()).unwrap();
    path
}

/// Starts a server that knows all tokens and has the given namespaces. `SILTSTONE_PROGRAM` selects another
/// binary.
pub(super) async fn start_server(directory: &Path, namespaces: &[usize]) -> Server {
    std::fs::create_dir(directory).unwrap();
    let mut command = command(std::env::var_os("SILTSTONE_PROGRAM").unwrap_or_else(|| SILTSTONE.into()));
    command
        .args(["dev", "--listen", "127.0.0.1:0", "--data"])
        .arg(directory.join("data"))
        .arg("--tokens")
        .arg(write_tokens(directory));
    let server = Server::spawn(&mut command);

    let url = format!("http://{}", server.grpc);
    let (mut ingest, mut admin) =
        (IngestClient::connect(url.clone()).await.unwrap(), AdminClient::connect(url).await.unwrap());
    for batch in 0..BATCHES {
        if batch > 0 {
            admin.settle(authorized(ADMIN_TOKEN, SettleRequest {})).await.unwrap();
        }
        let numbers = batch * BATCH_ROWS..(batch + 1) * BATCH_ROWS;
        let entries = namespaces
            .iter()
            .flat_map(|namespace| numbers.clone().map(|number| entry(*namespace, number)))
            .collect();
        let written = ingest
            .write(authorized(ADMIN_TOKEN, WriteRequest { entries, flush: true, ..WriteRequest::default() }))
            .await
            .unwrap();
        assert_eq!(written.into_inner().accepted, BATCH_ROWS * namespaces.len() as u64);
    }
    server
}
