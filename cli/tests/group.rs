//! An indexer with an external three-member metadata group, whose members are killed one at a time, killed
//! together, or never started.

use crate::support;
use crate::support::group::Group;
use crate::support::{Process, Server, Signal, WAIT_TIMEOUT, count, dev, ready, retry, siltstone, text};
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{CountRequest, LogEntry, QuerySpec, WriteRequest, WriteResponse};
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::Status;

/// Fast flushes and seals, so that seals and merges also go through the group, and a short timeout for an
/// unavailable group.
const TUNING: [&str; 10] = [
    "--flush-interval-ms",
    "5",
    "--chunk-age-ms-max",
    "200",
    "--seal-wait-ms-max",
    "20",
    "--merge-fan-in",
    "3",
    "--group-patience-ms",
    "3000",
];

fn server(data: &Path, group: &Group) -> Server {
    let addresses = group.addresses();
    Server::start(data, &[["--group", &addresses].as_slice(), &TUNING].concat())
}

/// Starts a process that is expected to fail, and returns its error output.
fn failing(data: &Path, more: &[&str]) -> String {
    let output = dev(data, more).args(TUNING).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    text(&output.stderr)
}

async fn write(server: &Server, sequence: u64) -> Result<WriteResponse, Status> {
    let mut ingest = IngestClient::connect(format!("http://{}", server.grpc))
        .await
        .map_err(|error| Status::unavailable(error.to_string()))?;
    let entry = LogEntry {
        namespace: "shop".into(),
        body: format!("order {sequence} placed").into_bytes().into(),
        ..LogEntry::default()
    };
    let request =
        WriteRequest { producer: "till".into(), sequence, entries: vec![entry], flush: true, in_order: true };
    ingest.write(request).await.map(tonic::Response::into_inner)
}

/// Writes entries one at a time, retrying each until it is acknowledged, and checks that every commit is
/// visible.
struct Till {
    acknowledged: watch::Receiver<u64>,
    stop: Arc<AtomicBool>,
    task: JoinHandle<String>,
}

impl Till {
    fn start(server: Arc<Server>, first: u64) -> Self {
        let (sender, acknowledged) = watch::channel(first - 1);
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            let mut search = server.search().await;
            let (mut sequence, mut token) = (first, String::new());
            while !stopped.load(Ordering::Relaxed) {
                match write(&server, sequence).await {
                    Ok(written) => {
                        assert_eq!(written.accepted + written.duplicates, 1);
                        token = written.commit_token;
                        let spec = QuerySpec {
                            min_commit: token.clone(),
                            ..support::spec(&["shop".to_owned()], "order")
                        };
                        let found =
                            search.count(CountRequest { spec: Some(spec) }).await.unwrap().into_inner().count;
                        assert_eq!(found, sequence, "what was acknowledged is there, once");
                        sender.send_replace(sequence);
                        sequence += 1;
                    }
                    Err(status) => {
                        assert_eq!(status.code(), tonic::Code::Unavailable, "{status}");
                        tokio::time::sleep(Duration::from_millis(20)).await;
                    }
                }
            }
            token
        });
        Self { acknowledged, stop, task }
    }

    /// Waits until `more` further entries are acknowledged.
    async fn progress(&mut self, more: u64) {
        let wanted = *self.acknowledged.borrow() + more;
        tokio::time::timeout(
            WAIT_TIMEOUT,
            self.acknowledged.wait_for(|acknowledged| *acknowledged >= wanted),
        )
        .await
        .expect("writes go on")
        .unwrap();
    }

    /// Stops, and returns the last acknowledged entry and its commit token.
    async fn end(self) -> (u64, String) {
        self.stop.store(true, Ordering::Relaxed);
        let token = self.task.await.unwrap();
        (*self.acknowledged.borrow(), token)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_leader_kills_exactly_once() {
    let mut group = Group::start_three();
    let data = tempfile::tempdir().unwrap();
    let indexer = Arc::new(server(data.path(), &group));
    let mut till = Till::start(indexer.clone(), 1);
    till.progress(20).await;
    for _ in 0..2 {
        let leader = group.leader(None).await;
        group.kill(leader);
        till.progress(20).await;
        group.spawn(leader, &[]);
        till.progress(20).await;
    }
    let (acknowledged, token) = till.end().await;
    // Kill the indexer too. Its successor loads the state and then follows the log.
    Arc::into_inner(indexer).unwrap().kill();
    let indexer = Arc::new(server(data.path(), &group));
    let covered = indexer.ok(&["count", "order", "-n", "shop", "--min-commit", &token, "-o", "json"]);
    assert!(covered.contains(&format!("\"count\":{acknowledged}")), "{acknowledged}: {covered}");
    let mut till = Till::start(indexer.clone(), acknowledged + 1);
    till.progress(20).await;
    let (acknowledged, _) = till.end().await;
    assert_eq!(count(&mut indexer.search().await, &["shop".to_owned()], "order").await, acknowledged);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn group_outage_serves_queries_and_rejects_writes_with_reason() {
    let mut group = Group::start_three();
    let data = tempfile::tempdir().unwrap();
    let indexer = server(data.path(), &group);
    for sequence in 1..=10 {
        write(&indexer, sequence).await.unwrap();
    }
    group.kill_all();
    let mut search = indexer.search().await;
    let shop = ["shop".to_owned()];
    for _ in 0..2 {
        let error =
            tokio::time::timeout(WAIT_TIMEOUT, write(&indexer, 11)).await.expect("an answer").unwrap_err();
        assert_eq!(error.code(), tonic::Code::Unavailable);
        assert_eq!(count(&mut search, &shop, "order").await, 10, "the view of before");
    }
    let status = retry(async || {
        let status = indexer.ok(&["status", "-o", "json"]);
        if status.contains("the metadata group is not responding") { Ok(status) } else { Err(status) }
    })
    .await;
    assert!(status.contains(&group.addresses()), "it says where to look: {status}");
    let error = write(&indexer, 11).await.unwrap_err();
    assert!(error.message().contains("metadata group") && error.message().contains("refused"), "{error}");
    group.spawn_all();
    retry(async || write(&indexer, 11).await).await;
    assert_eq!(count(&mut search, &shop, "order").await, 11);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_group_and_foreign_store_are_reported() {
    let mut group = Group::of_three();
    let data = tempfile::tempdir().unwrap();
    let addresses = group.addresses();
    group.spawn(1, &[]);
    let not_founded = failing(data.path(), &["--group", &addresses]);
    assert!(
        not_founded.contains("refused")
            && not_founded.contains("member 1: ")
            && not_founded.contains("siltstone metadata"),
        "{not_founded}"
    );
    group.spawn_all();
    let elsewhere = tempfile::tempdir().unwrap();
    drop(Server::start(elsewhere.path(), &[]));
    let objects = elsewhere.path().join("objects");
    let taken = failing(data.path(), &["--group", &addresses, "--store", objects.to_str().unwrap()]);
    assert!(
        taken.contains("belongs to another group") && taken.contains("--group") && taken.contains(&addresses),
        "{taken}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn process_reports_waiting_for_group_and_stops_on_signal() {
    let mut group = Group::of_three();
    let data = tempfile::tempdir().unwrap();
    let free = || TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (grpc, http) = (free(), free());
    let start = || {
        let mut command =
            siltstone(&["dev", "--listen", &grpc.to_string(), "--listen-http", &http.to_string()]);
        Process::spawn(command.args(["--group", &group.addresses(), "--data"]).arg(data.path()))
    };
    let mut waiting = start();
    support::wait_until("it says what it waits for", || {
        ready(http).contains("waiting for the metadata group")
    });
    assert!(
        ready(http).starts_with("HTTP/1.1 503 ") && ready(http).contains(&group.addresses()[..15]),
        "{}",
        ready(http)
    );
    let (status, body) = support::send(http, "GET", "/api/v1/count", "", b"");
    let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
    assert!(status == 503 && body["code"] == "service_unavailable" && body["error"].is_string(), "{body}");
    let mut ingest = IngestClient::connect(format!("http://{grpc}")).await.unwrap();
    let error = ingest.write(WriteRequest::default()).await.unwrap_err();
    assert!(
        error.code() == tonic::Code::Unavailable
            && error.message().contains("waiting for the metadata group"),
        "{error}"
    );
    let begun = Instant::now();
    waiting.signal(Signal::TERM);
    assert_eq!(waiting.wait().code(), Some(0));
    assert!(begun.elapsed() < Duration::from_secs(5), "{:?}", begun.elapsed());

    let mut waiting = start();
    support::wait_until("it listens", || ready(http).starts_with("HTTP/1.1 503 "));
    // A connection opened during that time stays usable.
    let mut ingest = IngestClient::connect(format!("http://{grpc}")).await.unwrap();
    group.spawn_all();
    let line = waiting.line();
    assert!(line.starts_with("siltstone ready "), "{line:?}");
    assert!(ready(http).starts_with("HTTP/1.1 200 "), "{}", ready(http));
    let entry =
        LogEntry { namespace: "shop".into(), body: b"order placed".as_slice().into(), ..LogEntry::default() };
    let written = ingest
        .write(WriteRequest { entries: vec![entry], ..WriteRequest::default() })
        .await
        .unwrap()
        .into_inner();
    assert_eq!(written.accepted, 1);
}
