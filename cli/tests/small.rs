//! A server in a container with little memory: excess requests wait or are rejected, and the process is never
//! OOM-killed.

use crate::changes::import_day;
use crate::support::cgroup::{MemoryGroup, peak_bytes, status_number};
use crate::support::{SILTSTONE, Server, WAIT_TIMEOUT, command, dev, get, settle, spec};
use siltstone_loggen::{AttributeValue, Config, Generator, LogEntry as Line};
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{
    Attribute, CountRequest, LogEntry, Order, PatternsRequest, SearchRequest, Value, WriteRequest,
};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tonic::Code;

/// The memory limit of the smallest pods in real clusters.
const LIMIT_BYTES: u64 = 384 << 20;

/// The duration of the load. `cargo xtask soak small` runs for a minute.
const SECONDS: u64 = 6;

/// Entries per request, about 300 KB.
const BATCH: usize = 1_000;

/// Starts a server with the memory limit, which it reads from the cgroup if there is one and otherwise gets
/// as a setting.
fn start(data: &Path, group: Option<&MemoryGroup>) -> Server {
    let flags = ["--listen-metrics", "127.0.0.1:0", "--chunk-age-ms-max", "5000"];
    let Some(group) = group else {
        return Server::start_with(data, &flags, &[("SILTSTONE_MEMORY", &LIMIT_BYTES.to_string())]);
    };
    let mut shell = command("sh");
    shell.args(["-c", "echo $$ > \"$0/cgroup.procs\" && exec \"$@\""]).arg(&group.0).arg(SILTSTONE);
    Server::spawn(shell.args(dev(data, &flags).get_args()))
}

fn entry_of(line: &Line) -> LogEntry {
    let kind = |value: &AttributeValue| match value {
        AttributeValue::Str(text) => Kind::StringValue(text.clone()),
        AttributeValue::Int(number) => Kind::IntValue(*number),
    };
    LogEntry {
        namespace: line.namespace.to_owned(),
        deployment: line.deployment.to_owned(),
        pod: line.pod.clone(),
        container: line.container.to_owned(),
        body: line.body.clone().into_bytes().into(),
        timestamp_ns: Some(line.timestamp_ms * 1_000_000),
        severity_number: [("DEBUG", 5), ("INFO", 9), ("WARN", 13), ("ERROR", 17)]
            .iter()
            .find(|(name, _)| *name == line.severity)
            .map_or(0, |(_, number)| *number),
        attributes: line
            .attributes
            .iter()
            .map(|(name, value)| Attribute {
                name: (*name).to_owned(),
                value: Some(Value { kind: Some(kind(value)) }),
            })
            .collect(),
        ..LogEntry::default()
    }
}

/// Counters shared by the clients.
#[derive(Default)]
struct Seen {
    accepted: AtomicU64,
    throttled: AtomicU64,
    responses: AtomicU64,
    rejected: AtomicU64,
}

/// Sends generated lines until the deadline, retrying each request until it is accepted. Returns the count
/// per namespace.
async fn write(
    server: Arc<Server>,
    number: u64,
    until: Instant,
    seen: Arc<Seen>,
) -> BTreeMap<&'static str, u64> {
    let mut ingest = IngestClient::connect(format!("http://{}", server.grpc)).await.unwrap();
    let mut lines = Generator::new(&Config::day(number, 50_000_000, 1_780_272_000_000));
    let mut sent = BTreeMap::new();
    for sequence in 1.. {
        let batch: Vec<Line> = lines.by_ref().take(BATCH).collect();
        let entries: Vec<LogEntry> = batch.iter().map(entry_of).collect();
        let request = WriteRequest {
            producer: format!("writer-{number}"),
            sequence,
            entries,
            flush: false,
            in_order: true,
        };
        loop {
            match ingest.write(request.clone()).await {
                Ok(written) => {
                    let written = written.into_inner();
                    assert_eq!(written.accepted + written.duplicates, BATCH as u64, "{written:?}");
                    break;
                }
                Err(status) => {
                    assert!(matches!(status.code(), Code::ResourceExhausted | Code::Unavailable), "{status}");
                    assert!(Instant::now() < until + WAIT_TIMEOUT, "it is refused for ever: {status}");
                    seen.throttled.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
        seen.accepted.fetch_add(BATCH as u64, Ordering::Relaxed);
        batch.iter().for_each(|line| *sent.entry(line.namespace).or_default() += 1);
        if Instant::now() >= until {
            break;
        }
    }
    sent
}

/// Runs queries sequentially until the deadline.
async fn run_queries(server: Arc<Server>, until: Instant, seen: Arc<Seen>) {
    let mut search = server.search().await;
    while Instant::now() < until {
        for namespace in ["shop", "payments", "platform"] {
            let spec = |query: &str| Some(spec(&[namespace.to_owned()], query));
            let newest = SearchRequest {
                spec: spec("timeout"),
                limit: 100,
                order: Order::Newest.into(),
                ..SearchRequest::default()
            };
            let responses = [
                search.count(CountRequest { spec: spec("severity>=error") }).await.err(),
                search.search(newest).await.err(),
                search
                    .patterns(PatternsRequest {
                        spec: spec("*"),
                        limit: 10,
                        group: false,
                        rank_by_bytes: false,
                    })
                    .await
                    .err(),
            ];
            for response in responses {
                match response {
                    None => _ = seen.responses.fetch_add(1, Ordering::Relaxed),
                    Some(status) => {
                        assert!(
                            matches!(
                                status.code(),
                                Code::ResourceExhausted | Code::Unavailable | Code::FailedPrecondition
                            ),
                            "{status}"
                        );
                        seen.rejected.fetch_add(1, Ordering::Relaxed);
                    }
                }
            }
        }
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_dozen_counting_clients_stay_within_384_mib() {
    let dir = tempfile::tempdir().unwrap();
    let filled = Server::start(dir.path(), &[]);
    import_day(&filled, &Config::day(1, 200_000, 1_780_272_000_000));
    settle(&filled).await;
    drop(filled);
    let server = start(dir.path(), None);
    let http_query = |question: &str| get(server.http, &format!("/api/v1/{question}&namespace=*"));
    let questions = ["count?by=trace_id", "changes?new_since=1970-01-01", "patterns?limit=20"];
    let call = || {
        for response in questions.repeat(3).into_iter().map(http_query) {
            assert!(response.starts_with("HTTP/1.1 200") || response.contains("--memory"), "{response:.500}");
        }
    };
    std::thread::scope(|scope| (0..12).for_each(|_| drop(scope.spawn(call))));
    let peak = peak_bytes(&server);
    println!("peak {} MiB", peak >> 20);
    assert!(peak < LIMIT_BYTES, "{peak} bytes");
    assert!(http_query(questions[1]).starts_with("HTTP/1.1 200"), "what was refused holds no memory");
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_with_384_mib_ingests_and_searches_without_oom() {
    let seconds =
        std::env::var("SILTSTONE_SMALL_SECONDS").map_or(SECONDS, |seconds| seconds.parse().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let group = MemoryGroup::new(LIMIT_BYTES);
    let server = Arc::new(start(&dir.path().join("data"), group.as_ref()));
    let (until, seen) = (Instant::now() + Duration::from_secs(seconds), Arc::new(Seen::default()));
    let querying: Vec<_> =
        (0..2).map(|_| tokio::spawn(run_queries(server.clone(), until, seen.clone()))).collect();
    let writing: Vec<_> =
        (1..=4).map(|number| tokio::spawn(write(server.clone(), number, until, seen.clone()))).collect();
    let mut sent: BTreeMap<&str, u64> = BTreeMap::new();
    for writer in writing {
        writer
            .await
            .unwrap()
            .into_iter()
            .for_each(|(namespace, lines)| *sent.entry(namespace).or_default() += lines);
    }
    for task in querying {
        task.await.unwrap();
    }
    let peak = peak_bytes(&server);
    let Seen { accepted, throttled, responses, rejected } = &*seen;
    println!(
        "{} entries in {seconds} s, {} requests told to wait; {} answers, {} refused; peak {} MiB{}",
        accepted.load(Ordering::Relaxed),
        throttled.load(Ordering::Relaxed),
        responses.load(Ordering::Relaxed),
        rejected.load(Ordering::Relaxed),
        peak >> 20,
        if group.is_some() { ", in a memory group of its own" } else { "" }
    );
    assert!(peak < LIMIT_BYTES, "{peak} bytes");
    assert_eq!(
        status_number(server.process.id(), "THP_enabled:"),
        0,
        "huge pages would take much of so little memory"
    );
    let mut search = server.search().await;
    for (namespace, lines) in sent {
        assert_eq!(
            crate::support::count(&mut search, &[namespace.to_owned()], "*").await,
            lines,
            "{namespace}"
        );
    }
}
