//! The worst known requests, all at once, on servers with 512 MiB: each gets the right result or a clear
//! error, no acknowledged entry is lost, and the memory limit holds.

use crate::released::calls::{call, connect};
use crate::support::cgroup::{MemoryGroup, peak_bytes};
use crate::support::indexers::Indexers;
use crate::support::{Server, WAIT_TIMEOUT, post, send, settle, text, wait_until};
use flate2::write::GzEncoder;
use prost_reflect::bytes::Bytes;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::bytes::encode as encode_field;
use serde_json::{Value, json};
use siltstone_core::{Clock, SystemClock};
use siltstone_proto::v1::{LogEntry, WriteRequest};
use std::collections::BTreeSet;
use std::io::{BufWriter, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tonic::Code;

const LIMIT_BYTES: u64 = 512 << 20;
const FLAGS: [&str; 4] = ["--memory", "512MiB", "--store-answer-ms-max", "20000"];
const JSON: &str = "content-type: application/json\r\n";
const WIDE_LINE_BYTES: usize = 200_000;

/// Lines with distinct users. `cargo xtask soak overload` uses more.
fn lines() -> usize {
    std::env::var("SILTSTONE_OVERLOAD_LINES").map_or(60_000, |lines| lines.parse().unwrap())
}

fn import(server: &Server, dir: &Path, namespace: &str, lines: impl Iterator<Item = String>) {
    let path = dir.join(namespace);
    let mut file = BufWriter::new(std::fs::File::create(&path).unwrap());
    lines.for_each(|line| writeln!(file, "{line}").unwrap());
    drop(file);
    assert!(
        server
            .command(&["import", "--strict", "-n", namespace])
            .arg(&path)
            .output()
            .unwrap()
            .status
            .success()
    );
    std::fs::remove_file(path).unwrap();
}

fn user_line(number: usize) -> String {
    format!("level=info user=u{number} took={}ms order was paid", number % 997)
}

fn wide_line(number: usize) -> String {
    let frames = (0..WIDE_LINE_BYTES / 25)
        .map(|frame| format!(" at com.shop.Cart{:08x}", (number + frame * frame) % 50_000));
    std::iter::once(format!("trace {number}")).chain(frames).collect()
}

fn get(server: &Server, path: &str) -> (u16, String) {
    let (status, body) = send(server.http, "GET", path, "", b"");
    (status, text(&body))
}

fn count(server: &Server, namespace: &str) -> usize {
    let (status, body) = get(server, &format!("/api/v1/count?namespace={namespace}"));
    assert_eq!(status, 200, "{body}");
    serde_json::from_str::<Value>(&body).unwrap()["count"].as_u64().unwrap() as usize
}

/// Returns a Loki push of lines that have the current time.
fn push_of(namespace: &str, lines: impl Iterator<Item = String>) -> String {
    let now_ns = SystemClock.now_ns().to_string();
    let values: Vec<_> = lines.map(|line| json!([now_ns, line])).collect();
    json!({"streams": [{"stream": {"namespace": namespace}, "values": values}]}).to_string()
}

/// Repeats a write until it is acknowledged.
fn write(server: &Server, path: &str, body: &str) {
    wait_until("a write is acknowledged", || {
        let (status, response) = post(server.http, path, JSON, body.as_bytes());
        let response = text(&response);
        assert!(matches!(status, 200 | 204 | 429 | 503), "{status} {response}");
        status < 300 && !response.contains(r#""errors":true"#)
    });
}

/// Returns an OTLP request of equal records.
fn otlp_of(record: &[u8], count: usize) -> Vec<u8> {
    let field = |tag, bytes: Vec<u8>| {
        let mut encoded = Vec::new();
        encode_field(tag, &bytes, &mut encoded);
        encoded
    };
    field(1, field(2, field(2, record.to_vec()).repeat(count)))
}

/// Small requests that decode to gigabytes. They are encoded once, because that is slow: it would distort
/// the reported time, and could keep the gRPC client from answering keepalive pings.
struct OversizedWrites {
    otlp: [Vec<u8>; 3],
    grpc: Bytes,
}

impl OversizedWrites {
    fn new() -> Self {
        let request = |encoding: &str, body: &[u8]| {
            let head = format!(
                "POST /v1/logs HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/x-protobuf\r\ncontent-encoding: {encoding}\r\ncontent-length: {}\r\n\r\n",
                body.len()
            );
            [head.as_bytes(), body].concat()
        };
        let empty = otlp_of(b"", 4_000_000);
        let mut gzip = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(&empty).unwrap();
        let otlp = [
            request("identity", &otlp_of(b"\x2a\x04\x0a\x02ok", 1_500_000)),
            request("identity", &empty),
            request("gzip", &gzip.finish().unwrap()),
        ];
        let entry = LogEntry { namespace: "t".to_owned(), ..LogEntry::default() };
        let one = WriteRequest { entries: vec![entry], ..WriteRequest::default() }.encode_to_vec();
        // Concatenated messages are merged.
        Self { otlp, grpc: one.repeat(1_000_000).into() }
    }
}

fn send_oversized_otlp(server: &Server, request: &[u8]) {
    let (mut stream, mut response) = (TcpStream::connect(server.http).unwrap(), Vec::new());
    // An early rejection closes the connection.
    let _ = stream.write_all(request);
    let _ = stream.read_to_end(&mut response);
    let response = text(&response);
    assert!(response.starts_with("HTTP/1.1 413") || response.contains("request memory"), "{response:.500}");
}

async fn send_oversized_grpc(server: &Server, request: Bytes) {
    let channel = connect(&server.grpc.to_string()).await;
    let status = call(&channel, "/siltstone.v1.Ingest/Write", request, |_| false).await.status.unwrap();
    assert!(
        matches!(status.code(), Code::InvalidArgument | Code::Unavailable)
            && status.message().contains("--memory"),
        "{status}"
    );
}

fn query_too_many_series(server: &Server) {
    let by_user = "sum%20by%20(user)%20(count_over_time(%7Bnamespace=%22big%22%7D%20|%20logfmt%20[1h]))";
    let (status, body) = get(server, &format!("/loki/api/v1/query?query={}", by_user.replace('|', "%7C")));
    assert!(status == 400 && body.contains("series"), "{status} {body:.500}");
}

/// Runs queries whose results are larger than the memory.
fn query_too_many_lines(server: &Server) {
    for path in [
        "/loki/api/v1/query_range?query=%7Bnamespace=%22wide%22%7D&limit=5000",
        "/api/v1/search?namespace=wide&limit=1000",
    ] {
        let (status, body) = get(server, path);
        assert!(
            status == 200 && body.contains("com.shop.Cart") || body.contains("memory"),
            "{status} {body:.500}"
        );
    }
}

fn overload(writer: &Server, reader: &Server, dir: &Path) {
    let (lines, runtime) = (lines(), Runtime::new().unwrap());
    let wide_lines = (lines / 3_000).max(100);
    import(writer, dir, "big", (0..lines).map(user_line));
    import(writer, dir, "wide", (0..wide_lines).map(wide_line));
    runtime.block_on(settle(reader));

    let stall = |number: usize| {
        let mut stream = TcpStream::connect(reader.http).unwrap();
        write!(
            stream,
            "GET /api/v1/export?namespace={} HTTP/1.1\r\nhost: localhost\r\n\r\n",
            ["big", "big", "wide"][number % 3]
        )
        .unwrap();
        stream
    };
    let stalled: Vec<_> = (0..100).map(stall).collect();
    let status_of = |mut stream: &TcpStream| {
        let mut line = [0; 12];
        stream.read_exact(&mut line).unwrap();
        text(&line)
    };
    let statuses: BTreeSet<_> = stalled.iter().map(status_of).collect();
    assert_eq!(Vec::from_iter(statuses), ["HTTP/1.1 200", "HTTP/1.1 429"]);
    let (is_done, pushes, updates) = (AtomicBool::new(false), AtomicUsize::new(0), AtomicUsize::new(0));
    let repeat = |work: &(dyn Fn() + Sync)| {
        while {
            work();
            !is_done.load(Ordering::Relaxed)
        } {
            std::thread::sleep(Duration::from_millis(200));
        }
    };
    let [slowest_write_ms, slowest_series_ms, slowest_lines_ms] = [0; 3].map(AtomicUsize::new);
    let timed = |slowest_ms: &AtomicUsize, work: &dyn Fn()| {
        let start = Instant::now();
        work();
        slowest_ms.fetch_max(start.elapsed().as_millis() as usize, Ordering::Relaxed);
    };
    let oversized = OversizedWrites::new();
    let write_too_much = || {
        for request in &oversized.otlp {
            timed(&slowest_write_ms, &|| send_oversized_otlp(writer, request));
        }
        timed(&slowest_write_ms, &|| runtime.block_on(send_oversized_grpc(writer, oversized.grpc.clone())));
    };
    let push = || {
        let first = 5 * pushes.fetch_add(1, Ordering::Relaxed);
        write(writer, "/loki/api/v1/push", &push_of("pushed", (first..first + 5).map(wide_line)));
    };
    let update = || {
        let document = |id| {
            format!(
                "{}\n{}\n",
                json!({"index": {"_id": format!("{id}")}}),
                json!({"message": "state", "kubernetes": {"namespace": "updated"}})
            )
        };
        write(writer, "/logs/_bulk", &(0..100).map(document).collect::<String>());
        updates.fetch_add(1, Ordering::Relaxed);
    };
    std::thread::scope(|scope| {
        scope.spawn(|| repeat(&push));
        scope.spawn(|| repeat(&update));
        scope.spawn(|| repeat(&write_too_much));
        scope.spawn(|| repeat(&|| timed(&slowest_series_ms, &|| query_too_many_series(reader))));
        scope.spawn(|| repeat(&|| timed(&slowest_lines_ms, &|| query_too_many_lines(reader))));
        scope.spawn(|| repeat(&|| assert_eq!(count(reader, "wide"), wide_lines)));
        let purge = scope.spawn(|| {
            // These are in every segment.
            reader.ok(&["delete", "-n", "big", "took=7ms", "--yes"]);
            let is_rewritten = |status: String| {
                ["collecting", "purged"]
                    .map(Value::from)
                    .contains(&serde_json::from_str::<Value>(&status).unwrap()["state"])
            };
            let deadline = Instant::now() + WAIT_TIMEOUT * lines.div_ceil(500_000) as u32;
            while !is_rewritten(reader.ok(&["delete", "status", "-o", "json"])) {
                assert!(Instant::now() < deadline, "the purge does not end: {}", reader.ok(&["status"]));
                std::thread::sleep(Duration::from_millis(300));
            }
        });
        let purged = purge.join();
        is_done.store(true, Ordering::Relaxed);
        purged.unwrap();
    });
    drop(stalled);
    wait_until("an export delivers all lines", || {
        let exported = reader.command(&["export", "-n", "wide", "-o", "raw"]).output().unwrap();
        let (lines, errors) =
            (exported.stdout.iter().filter(|byte| **byte == b'\n').count(), text(&exported.stderr));
        assert!(lines == wide_lines || errors.contains("too many exports"), "{lines} lines: {errors}");
        lines == wide_lines
    });

    let (pushed, deleted) = (5 * pushes.into_inner(), (lines - 7).div_ceil(997));
    assert_eq!(
        ["big", "pushed", "updated"].map(|namespace| count(reader, namespace)),
        [lines - deleted, pushed, 100]
    );
    let peaks = [writer, reader].map(peak_bytes);
    println!(
        "{lines} lines, {wide_lines} wide, {pushed} pushed, {} updates: peaks {:?} MiB",
        updates.into_inner(),
        peaks.map(|peak| peak >> 20)
    );
    println!(
        "slowest, in ms: an oversized write {slowest_write_ms:?}, too many series {slowest_series_ms:?}, \
         two oversized results {slowest_lines_ms:?}"
    );
    assert!(peaks.iter().all(|peak| *peak < LIMIT_BYTES), "{peaks:?}");
}

fn confine(server: &Server) -> Option<MemoryGroup> {
    let group = MemoryGroup::new(LIMIT_BYTES).inspect(|group| group.add(server));
    println!(
        "{}",
        if group.is_some() { "in a cgroup" } else { "no cgroup available: only the peak is checked" }
    );
    group
}

#[test]
fn one_server_survives_everything_at_once() {
    let (dir, _group);
    dir = tempfile::tempdir().unwrap();
    let server = Server::start(&dir.path().join("data"), &FLAGS);
    _group = confine(&server);
    overload(&server, &server, dir.path());
}

#[test]
fn ingest_only_indexer_survives_everything_at_once() {
    let (dir, _groups);
    dir = tempfile::tempdir().unwrap();
    let mut indexers = Indexers::start(1, &[&FLAGS[..], &["--roles", "ingest"]].concat());
    indexers.add(&[&FLAGS[..], &["--roles", "build,search,embed"]].concat());
    _groups = [0, 1].map(|number| confine(&indexers[number]));
    overload(&indexers[0], &indexers[1], dir.path());
}

#[test]
fn quiet_namespaces_and_a_sealing_backlog_do_not_fail_queries() {
    let dir = tempfile::tempdir().unwrap();
    // Without the build role, nothing is sealed.
    let (mut indexers, lines) = (Indexers::start(1, &["--roles", "ingest,search"]), lines());
    import(&indexers[0], dir.path(), "big", (0..lines).map(user_line));
    for namespace in 0..80 {
        let quiet = (0..2_000)
            .map(|number| format!("quiet {}", format!("{:09x} ", number * 7_919 + namespace).repeat(52)));
        write(&indexers[0], "/loki/api/v1/push", &push_of(&format!("quiet-{namespace}"), quiet));
    }
    for roles in ["search", "ingest,build,search,embed"] {
        indexers.kill(indexers.running().last().unwrap());
        let number = indexers.add(&["--memory", "256MiB", "--roles", roles]);
        let server = &indexers[number];
        assert_eq!(count(server, "*"), lines + 160_000);
        for (path, expected) in [
            ("/api/v1/count?namespace=*&query=quiet", "160000"),
            ("/loki/api/v1/label/namespace/values", "quiet-79"),
        ] {
            let (status, body) = get(server, path);
            assert!(status == 200 && body.contains(expected), "{path}: {status} {body:.500}");
        }
        let peak = peak_bytes(server);
        println!("{roles}: peak {} MiB", peak >> 20);
        assert!(peak < 256 << 20, "{peak} bytes");
    }
}

#[test]
fn queries_without_namespaces_work_on_more_than_a_thousand() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path(), &FLAGS);
    let now_ns = SystemClock.now_ns().to_string();
    let stream = |number| {
        let values = [[&now_ns, &format!("paid request_id=req{number:08}")]];
        json!({"stream": {"namespace": format!("team-{number}"), "app": "x"}, "values": values})
    };
    write(
        &server,
        "/loki/api/v1/push",
        &json!({"streams": (0..1_100).map(stream).collect::<Vec<_>>()}).to_string(),
    );
    assert_eq!(count(&server, "*"), 1_100);
    assert!(server.ok(&["trace", "req00001099", "-o", "json"]).contains("team-1099"));
    for (path, expected) in [
        ("labels", "app"),
        ("index/volume?query=%7Bapp=%22x%22%7D", "\"x\""),
        ("label/namespace/values", "team-1099"),
        ("query?query=sum(count_over_time(%7Bapp=%22x%22%7D[1h]))", "\"1100\""),
    ] {
        let (status, body) = get(&server, &format!("/loki/api/v1/{path}"));
        assert!(status == 200 && body.contains(expected), "{path}: {status} {body:.500}");
    }
}
