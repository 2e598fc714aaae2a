//! A server answers exactly, and stays within its memory limit, on a namespace that is several times larger
//! than the memory it has for data.

use crate::support::cgroup::peak_bytes;
use crate::support::{Server, count, get, settle};
use siltstone_testkit::Rng;
use std::io::{BufWriter, Write};
use std::path::Path;

/// The lowest limit that a server supports.
const LIMIT_BYTES: u64 = 128 << 20;

/// The part of that limit that is left for all caches and queries, after the binary and the allocator.
const DATA_BYTES: u64 = 32 << 20;

/// About 115 MB when stored, half of it index. With the lines of `cargo xtask soak large-index`, the index is
/// four times the whole limit.
const LINES: u64 = 100_000;

const KEYS_PER_LINE: u64 = 24;
const START_S: u64 = 1_700_000_000;

/// A random token. It has a digit, so it adds no pattern, and it is not hexadecimal, so the index has no
/// compact encoding for it.
fn key(line: u64, position: u64) -> String {
    let mut key = b"9z".to_vec();
    let mut rng = Rng::new(line * KEYS_PER_LINE + position);
    for _ in 0..3 {
        let mut bits = rng.next();
        for _ in 0..12 {
            key.push(b"abcdefghijklmnopqrstuvwxyz234567"[(bits & 31) as usize]);
            bits >>= 5;
        }
    }
    String::from_utf8(key).unwrap()
}

const fn is_declined(line: u64) -> bool {
    line.is_multiple_of(7)
}

const fn has_failed(line: u64) -> bool {
    line.is_multiple_of(11)
}

fn body(line: u64) -> String {
    let keys: Vec<String> = (0..KEYS_PER_LINE).map(|position| key(line, position)).collect();
    format!(
        "order {line} was {} with keys {}",
        if is_declined(line) { "declined" } else { "paid" },
        keys.join(" ")
    )
}

/// Fills the store with ample memory, so that single segments may be larger than all caches of the small
/// server.
async fn fill(directory: &Path, lines: u64) {
    let path = directory.join("lines.ndjson");
    let mut file = BufWriter::new(std::fs::File::create(&path).unwrap());
    for line in 0..lines {
        let (timestamp_ms, status) = (START_S * 1_000 + line * 10, if has_failed(line) { 503 } else { 200 });
        writeln!(
            file,
            r#"{{"timestamp_ms": {timestamp_ms}, "namespace": "shop", "status": {status}, "body": "{}"}}"#,
            body(line)
        )
        .unwrap();
    }
    file.flush().unwrap();
    let server = Server::start(&directory.join("data"), &[]);
    server.ok(&["import", path.to_str().unwrap()]);
    settle(&server).await;
}

#[tokio::test]
async fn namespace_larger_than_memory_is_searched_exactly() {
    let lines = std::env::var("SILTSTONE_LARGE_INDEX_LINES").map_or(LINES, |lines| lines.parse().unwrap());
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), lines).await;
    let server = Server::start(&dir.path().join("data"), &["--memory", &LIMIT_BYTES.to_string()]);
    let status: serde_json::Value = serde_json::from_str(&server.ok(&["status", "-o", "json"])).unwrap();
    assert!(status["stored_bytes"].as_u64().unwrap() > 3 * DATA_BYTES, "the test needs more lines: {status}");

    let lines_where = |matches: fn(u64) -> bool| (0..lines).filter(|line| matches(*line)).count() as u64;
    let mut cases = vec![
        ("*".to_owned(), lines),
        ("declined".to_owned(), lines_where(is_declined)),
        ("\"was paid\"".to_owned(), lines_where(|line| !is_declined(line))),
        ("declined status>=500".to_owned(), lines_where(|line| is_declined(line) && has_failed(line))),
        (key(lines, 0), 0),
    ];
    cases.extend((0..KEYS_PER_LINE).map(|position| (key(lines / KEYS_PER_LINE * position, position), 1)));
    let (mut search, shop) = (server.search().await, ["shop".to_owned()]);
    for (query, expected) in &cases {
        assert_eq!(count(&mut search, &shop, query).await, *expected, "{query}");
    }

    // A substring search reads all rows, which puts pressure on whatever the counts have cached.
    let part = &key(lines / 2, 5)[10..30];
    let logql = format!("sum(count_over_time(%7Bnamespace%3D%22shop%22%7D%7C%3D%22{part}%22%5B1d%5D))");
    let response = get(server.http, &format!("/loki/api/v1/query?query={logql}&time={}", START_S + 86_399));
    assert!(response.starts_with("HTTP/1.1 200") && response.contains(",\"1\"]"), "{response:.500}");
    for (query, expected) in &cases {
        assert_eq!(count(&mut search, &shop, query).await, *expected, "after the scan: {query}");
    }

    let newest =
        server.ok(&["search", "-n", "shop", "declined", "--order", "newest", "--limit", "20", "--raw"]);
    let expected: Vec<String> =
        (0..lines).rev().filter(|line| is_declined(*line)).take(20).map(body).collect();
    assert_eq!(newest.lines().collect::<Vec<_>>(), expected);
    if cfg!(target_os = "linux") {
        let peak = peak_bytes(&server);
        assert!(peak < LIMIT_BYTES, "{peak} bytes");
    }
}
