//! Cuts the power of the whole Kubernetes cluster during writes and deletes, and restores from the bucket
//! into a new one. Only the object store, which runs outside the nodes, survives.

use crate::connection::Connection;
use crate::failure::{Context, Result, ensure};
use crate::images::{self, OLD};
use crate::nodes::Nodes;
use crate::quickstart::{CLUSTER, NAMESPACE, Quickstart};
use crate::story::ProgressReporter;
use crate::users::{DELETE, READ, WRITE, somebody};
use crate::wait::{LONG, until};
use parking_lot::Mutex;
use serde_json::{Value, json};
use siltstone_proto::v1::{DeleteEntriesRequest, LogEntry, QuerySpec, SearchRequest, WriteRequest};
use siltstone_store::SeaweedServer;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// A restore may lack the writes of this period.
const LOSS_MAX: Duration = Duration::from_secs(5);

const LOGS: &str = "shop";
const WRITERS: usize = 4;
const REQUEST_ENTRIES: usize = 20;

/// What is known about the entries of one request.
#[derive(Clone, Copy, Debug)]
enum Outcome {
    /// A write or a delete is in flight, or failed.
    Unknown,
    Acknowledged(Instant),
    /// Found after an earlier restore.
    Present,
    /// Deleted, or lost by an earlier restore.
    Absent,
}

/// The outcome of each request, by its number.
type Ledger = Arc<Mutex<Vec<Outcome>>>;

pub(crate) async fn run(nodes: &Nodes, rounds: u32) -> Result<usize> {
    ensure!(nodes.are_ours, "this test destroys its cluster, so it needs one of its own");
    let (mut reporter, files) = (ProgressReporter::new(), tempfile::tempdir()?);
    let quickstart = Quickstart { nodes, name: CLUSTER };
    images::make(nodes)?;
    let store = SeaweedServer::start().await?;
    store.create_bucket("logs").await;
    let (ledger, mut owner, mut archived) = (Ledger::default(), None, Instant::now());
    for round in 0..=rounds {
        let mut tasks = JoinSet::new();
        let listener = TcpListener::bind((nodes.own_address()?, 0)).await?;
        let endpoint = format!("http://{}", listener.local_addr()?);
        tasks.spawn(forward(listener, store.endpoint().trim_start_matches("http://").parse()?));
        install(quickstart, &store, &endpoint, owner.take()).await?;
        let client = nodes.client().await?;
        let server = quickstart.every_pod(&Arc::new(quickstart.server(&client, files.path()).await?)).await?;
        let token = somebody(nodes, &client, "team", LOGS, &[READ, WRITE, DELETE]).await?;
        let connection = Arc::new(Connection::new(&server, token));
        if round > 0 {
            reporter.report(&format!(
                "restore {round} of {rounds}: {}",
                verify(&connection, &ledger, archived).await?
            ));
        }
        if round == rounds {
            break;
        }
        owner = Some(quickstart.status("metadata.incarnation")?);
        let first = ledger.lock().len();
        (0..WRITERS).for_each(|_| drop(tasks.spawn(write(connection.clone(), ledger.clone()))));
        for _ in 0..5 {
            archived = Instant::now();
            until("a request is deleted", LONG, async || delete(&connection, &ledger, first).await).await?;
            tokio::time::sleep(Duration::from_millis(if round % 2 == 0 { 700 } else { 0 })).await;
        }
        // A delete archives the log, so the loss follows it after 0 to 9 s.
        tokio::time::sleep(Duration::from_millis(u64::from(round % 10) * 1_013)).await;
        nodes.recreate()?;
    }
    Ok(reporter.steps)
}

/// Lets pods reach a server on loopback.
async fn forward(listener: TcpListener, target: SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((mut from, _)) = listener.accept().await {
        connections.spawn(async move {
            tokio::io::copy_bidirectional(&mut from, &mut TcpStream::connect(target).await?).await
        });
    }
}

/// Follows the guide to restoring in another Kubernetes cluster.
async fn install(
    quickstart: Quickstart<'_>,
    store: &SeaweedServer,
    endpoint: &str,
    owner: Option<String>,
) -> Result<()> {
    quickstart.helm("install", OLD, &["--create-namespace", "--set", "replicas=1"])?;
    let keys = store.config("logs").credentials.context("the store has no keys")?;
    let mut spec = json!({"store": {"bucket": "logs", "endpoint": endpoint, "secretName": "s3"},
        "namespaces": {"inherit": ["*"]},
        "podTemplate": {"env": [{"name": "AWS_EC2_METADATA_DISABLED", "value": "true"}]}});
    if let Some(owner) = owner {
        spec["restoreFrom"] = json!({"newest": true, "owner": owner});
    }
    let namespace = |name: &str| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    let objects: Value = json!([namespace(NAMESPACE), namespace(LOGS),
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3", "namespace": NAMESPACE},
            "stringData": {"AWS_ACCESS_KEY_ID": keys.access_key_id,
                "AWS_SECRET_ACCESS_KEY": keys.secret_access_key}},
        {"apiVersion": "siltstone.dev/v1alpha1", "kind": "SearchCluster",
            "metadata": {"name": CLUSTER, "namespace": NAMESPACE}, "spec": spec}]);
    until("the cluster is applied", LONG, async || quickstart.nodes.apply(&objects).map(Some)).await?;
    quickstart.settled(3, OLD).await
}

async fn write(connection: Arc<Connection>, ledger: Ledger) {
    loop {
        let number = {
            let mut ledger = ledger.lock();
            ledger.push(Outcome::Unknown);
            ledger.len() - 1
        };
        let entry = |line| LogEntry {
            namespace: LOGS.to_owned(),
            body: format!("request={number} line={line}").into(),
            ..LogEntry::default()
        };
        let request =
            WriteRequest { entries: (0..REQUEST_ENTRIES).map(entry).collect(), ..WriteRequest::default() };
        let write =
            async { connection.unwrap_response(connection.client().await?.ingest().write(request).await) };
        match write.await {
            Ok(response) if response.refused == 0 => {
                ledger.lock()[number] = Outcome::Acknowledged(Instant::now())
            }
            _ => tokio::time::sleep(Duration::from_secs(1)).await,
        }
    }
}

/// Deletes the oldest request that survived a restore and one of this round, once that has some.
async fn delete(connection: &Connection, ledger: &Ledger, first: usize) -> Result<Option<()>> {
    let known = ledger.lock().clone();
    let new = (first..known.len()).filter(|number| matches!(known[*number], Outcome::Acknowledged(_))).nth(8);
    let Some(new) = new else { return Ok(None) };
    let old = known.iter().position(|outcome| matches!(outcome, Outcome::Present)).unwrap_or(new);
    let set = |outcome| [old, new].into_iter().for_each(|number| ledger.lock()[number] = outcome);
    set(Outcome::Unknown);
    let query = format!("request:{old} OR request:{new}");
    let request =
        DeleteEntriesRequest { namespace: LOGS.to_owned(), query, ..DeleteEntriesRequest::default() };
    connection.unwrap_response(connection.client().await?.admin().delete_entries(request).await)?;
    set(Outcome::Absent);
    Ok(Some(()))
}

/// Compares all stored entries with the ledger, and settles its unknown outcomes. No write that was
/// acknowledged before `archived` may be lost.
async fn verify(connection: &Connection, ledger: &Ledger, archived: Instant) -> Result<String> {
    const PAGE_REQUESTS: usize = 200;
    let mut found = BTreeMap::<String, usize>::new();
    let requests = ledger.lock().len();
    for first in (0..requests).step_by(PAGE_REQUESTS) {
        let query = format!("request>={first} request<{}", first + PAGE_REQUESTS);
        let spec = QuerySpec { namespaces: vec![LOGS.to_owned()], query, ..QuerySpec::default() };
        let request = SearchRequest { spec: Some(spec), limit: 10_000, ..SearchRequest::default() };
        let search = async || {
            connection
                .unwrap_response(connection.client().await?.search().search(request.clone()).await)
                .map(Some)
        };
        for row in until("the entries are read", LONG, search).await?.rows {
            *found.entry(String::from_utf8_lossy(&row.body).into_owned()).or_default() += 1;
        }
    }
    ensure!(found.values().all(|count| *count == 1), "an entry is stored twice");
    ensure!(!found.is_empty(), "nothing was restored");
    let mut ledger = ledger.lock();
    let time_of = |outcome: &Outcome| if let Outcome::Acknowledged(at) = outcome { Some(*at) } else { None };
    let last = ledger.iter().filter_map(time_of).max().context("no write was acknowledged")?;
    let (mut lost, mut period) = (0, Duration::ZERO);
    for (number, outcome) in ledger.iter_mut().enumerate() {
        let has = |line: &usize| found.contains_key(&format!("request={number} line={line}"));
        let lines = (0..REQUEST_ENTRIES).filter(has).count();
        match (*outcome, lines) {
            (Outcome::Unknown | Outcome::Absent, 0) => {}
            (Outcome::Unknown | Outcome::Acknowledged(_) | Outcome::Present, REQUEST_ENTRIES) => {}
            (Outcome::Acknowledged(at), 0) if at > archived => {
                (lost, period) = (lost + REQUEST_ENTRIES, period.max(last - at))
            }
            _ => crate::failure::fail!("request {number} is {outcome:?}, but has {lines} entries"),
        }
        *outcome = if lines == 0 { Outcome::Absent } else { Outcome::Present };
    }
    let summary = format!("{lost} acknowledged ones of the last {:.1} s are lost", period.as_secs_f64());
    ensure!(period <= LOSS_MAX, "{summary}");
    Ok(format!("{} entries are stored once, and no deleted one; {summary}", found.len()))
}
