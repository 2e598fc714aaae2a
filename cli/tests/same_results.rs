//! A search returns the same result through the in-process service, gRPC and the CLI.

use crate::support::vectors::{npy, numbers, write_import};
use crate::support::{cli_with, text};
use serde_json::Value;
use siltstone_access::{AccessTarget as About, Authenticator, Credentials, StaticTokens};
use siltstone_api::{OtlpMapping, ServeConfig, ServeError, Startup};
use siltstone_core::{Clock, ErrorKind, ReadScope, RowAddress, SystemClock};
use siltstone_disk::RealDisk;
use siltstone_node::{Node, NodeConfig, NodeParts};
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{
    CountRequest, HistogramRequest, PatternsRequest, QuerySpec, Row, SearchRequest, VectorQuery,
};
use siltstone_search::native::{HistogramParams, PatternsParams, QueryRequest, RowsRequest, SearchEngine};
use siltstone_search::query::{EntryVectorQuery, FoundRow, Order, VectorSource};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::Channel;
use tonic::{Code, Request};

const DIMENSION: usize = 8;
const ROWS: usize = 240;
const WRITER: &str = "writer-writer-writer";
const READER: &str = "reader-reader-reader";
const TOKENS: &str = r#"[{"token": "writer-writer-writer", "principal": "agent", "read": ["*"], "write": ["*"], "administer": ["*"]},
    {"token": "reader-reader-reader", "principal": "alice", "read": ["shop"]}]"#;

/// Anything that takes longer than this is considered hung.
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

const BODIES: [&str; 6] = [
    "connection refused by 10.0.0.{}, the database is down",
    "order {} placed in 31 ms",
    "user {} signed in from a new device",
    "evicted {} keys, memory is at its limit",
    "too many clients already, connection rejected from 10.0.0.{}",
    "GET /healthz 200 {}",
];

/// The fields of a row that all three interfaces return: address, namespace, body and rank.
#[derive(Clone, PartialEq, Debug)]
struct Shown {
    address: String,
    namespace: String,
    body: String,
    score: f32,
    distance: Option<f32>,
    pattern: Option<String>,
}

impl From<FoundRow> for Shown {
    fn from(row: FoundRow) -> Self {
        Self {
            address: row.address.to_string(),
            namespace: row.entry.namespace.into_owned(),
            body: text(&row.entry.body),
            score: row.score,
            distance: row.distance,
            pattern: row.ranks.map(|ranks| ranks.pattern.to_string()),
        }
    }
}

impl From<Row> for Shown {
    fn from(row: Row) -> Self {
        Self {
            address: RowAddress::from_u64(row.address).to_string(),
            namespace: row.namespace,
            body: text(&row.body),
            score: row.score as f32,
            distance: row.distance,
            pattern: row.ranks.map(|ranks| ranks.pattern),
        }
    }
}

impl From<Value> for Shown {
    fn from(row: Value) -> Self {
        let string = |field: &str| row[field].as_str().map(str::to_owned);
        let number = |field: &str| row[field].as_f64().map(|number| number as f32);
        Self {
            address: string("address").unwrap(),
            namespace: string("namespace").unwrap(),
            body: string("body").unwrap(),
            score: number("score").unwrap_or_default(),
            distance: number("distance"),
            pattern: string("pattern"),
        }
    }
}

/// An in-process node, and the three interfaces to it.
struct Fixture {
    node: Node,
    engine: SearchEngine,
    tokens: Arc<StaticTokens>,
    channel: Channel,
    grpc: SocketAddr,
    stop: watch::Sender<bool>,
    served: JoinHandle<Result<(), ServeError>>,
}

impl Fixture {
    async fn start(data: &Path) -> Self {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock);
        let on_fatal = Arc::new(|end| eprintln!("the node ends: {end}"));
        let parts = NodeParts {
            disk: Arc::new(RealDisk),
            clock: clock.clone(),
            random: 7,
            on_fatal,
            on_wait: Arc::new(drop),
        };
        let node = Node::start(NodeConfig::dev(data.join("node")), parts).await.unwrap();
        std::fs::write(data.join("tokens.json"), TOKENS).unwrap();
        let tokens = Arc::new(StaticTokens::from_file(&data.join("tokens.json")).unwrap());
        let any = || SocketAddr::from(([127, 0, 0, 1], 0));
        let (listener, http) = (siltstone_api::bind(any()).unwrap(), siltstone_api::bind(any()).unwrap());
        let grpc = listener.local_addr().unwrap();
        let (authenticator, mapping) = (tokens.clone(), OtlpMapping::default());
        let config = ServeConfig {
            grpc: listener,
            http,
            tls: None,
            authenticator,
            mapping,
            namespaces: Default::default(),
            gateway: None,
            audit: None,
            alertmanager: None,
            connections_max: 64,
        };
        let (stop, stopped) = watch::channel(false);
        let startup = Startup::default();
        let served = tokio::spawn(siltstone_api::serve(config, startup.clone(), clock.clone(), stopped));
        startup.open(node.indexer().backend()).await;
        let engine =
            SearchEngine::new(node.indexer().views().clone(), node.indexer().models().clone(), clock);
        let channel = Channel::from_shared(format!("http://{grpc}")).unwrap().connect().await.unwrap();
        Self { node, engine, tokens, channel, grpc, stop, served }
    }

    async fn scope(&self, token: &str) -> ReadScope {
        let credentials = Credentials { bearer: Some(token.to_owned()), narrow: None };
        self.tokens.identify(&credentials).await.unwrap().scope(About::Everything).await.unwrap()
    }

    fn client(&self) -> SearchClient<Channel> {
        SearchClient::new(self.channel.clone())
    }

    /// Runs a command. The server runs in this process, so the command must not block a runtime thread.
    async fn cli(&self, token: &str, args: &[&str]) -> std::process::Output {
        let args: Vec<String> = args.iter().chain(&["--token", token]).map(|arg| (*arg).to_owned()).collect();
        let server = self.grpc;
        let run = move || cli_with(&args.iter().map(String::as_str).collect::<Vec<_>>(), Some(server), None);
        tokio::task::spawn_blocking(run).await.unwrap()
    }

    async fn json(&self, token: &str, args: &[&str]) -> Vec<Value> {
        let output = self.cli(token, &[args, &["--output", "json"]].concat()).await;
        assert!(output.status.success(), "{args:?}: {}", text(&output.stderr));
        text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Imports rows with six kinds of bodies, all with vectors. Three quarters go to the shop.
    async fn import(&self, folder: &Path, rows: std::ops::Range<usize>) {
        let mut lines = String::new();
        for row in rows.clone() {
            let namespace = if row % 4 == 3 { "bank" } else { "shop" };
            let (body, timestamp_ms) = (
                BODIES[row % BODIES.len()].replace("{}", &row.to_string()),
                1_700_000_000_000 + row as u64 * 1_000,
            );
            writeln!(
                lines,
                "{{\"timestamp_ms\":{timestamp_ms},\"namespace\":\"{namespace}\",\"row\":{row},\"body\":\"\
                 {body}\"}}"
            )
            .unwrap();
        }
        let vectors: Vec<Vec<f32>> =
            rows.map(|row| numbers(row as u64 + 1).take(DIMENSION).collect()).collect();
        let args = write_import(folder, &lines, &vectors.iter().map(Vec::as_slice).collect::<Vec<_>>());
        let output = self.cli(WRITER, &args.iter().map(String::as_str).collect::<Vec<_>>()).await;
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
}

fn authorized<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let value: MetadataValue<Ascii> = format!("Bearer {token}").parse().unwrap();
    request.metadata_mut().insert("authorization", value);
    request
}

fn request(namespaces: &[&str], query: &str) -> QueryRequest {
    let namespaces = namespaces.iter().map(|name| (*name).to_owned()).collect();
    QueryRequest {
        namespaces,
        query: query.to_owned(),
        wait_pattern_vectors: true,
        ..QueryRequest::default()
    }
}

fn spec(namespaces: &[&str], query: &str) -> QuerySpec {
    let namespaces = namespaces.iter().map(|name| (*name).to_owned()).collect();
    QuerySpec { namespaces, query: query.to_owned(), wait_vectors: true, ..QuerySpec::default() }
}

async fn same_rows(fixture: &Fixture, folder: &Path) {
    let query: Vec<f32> = numbers(777).take(DIMENSION).collect();
    let file = folder.join("query.npy");
    std::fs::write(&file, npy(&[&query])).unwrap();
    for (kind, text, has_vector) in [
        ("words", "connection database", false),
        ("a phrase", "\"connection refused\"", false),
        ("a filter", "row<100 -healthz", false),
        ("likeness", "near:\"the database refuses connections\"", false),
        ("likeness and words", "near:\"database trouble\" connection", false),
        ("a question", "why does the database refuse connections?", false),
        ("vectors of entries", "row>=20", true),
    ] {
        for namespaces in [&["shop"][..], &["shop", "bank"]] {
            let vectors = has_vector.then(|| EntryVectorQuery::nearest(VectorSource::Vector(query.clone())));
            let params = RowsRequest {
                limit: 50,
                ..RowsRequest::from(QueryRequest { entry_vectors: vectors, ..request(namespaces, text) })
            };
            let found = fixture.engine.search(&fixture.scope(WRITER).await, params).await.unwrap().found;
            let here: Vec<Shown> = found.into_iter().map(Shown::from).collect();
            assert!(here.len() > 10, "{kind}: {here:?}");

            let vector = has_vector.then(|| VectorQuery { values: query.clone(), ..VectorQuery::default() });
            let message = SearchRequest {
                spec: Some(QuerySpec { vector, ..spec(namespaces, text) }),
                limit: 50,
                ..SearchRequest::default()
            };
            let response = fixture.client().search(authorized(WRITER, message)).await.unwrap().into_inner();
            assert_eq!(
                response.rows.into_iter().map(Shown::from).collect::<Vec<_>>(),
                here,
                "{kind} over gRPC"
            );

            let mut args = vec!["search", text, "--limit", "50", "--wait-vectors"];
            args.extend(namespaces.iter().flat_map(|name| ["--namespace", name]));
            args.extend(has_vector.then(|| ["--vector", file.to_str().unwrap()]).into_iter().flatten());
            let printed = fixture.json(WRITER, &args).await;
            assert_eq!(
                printed.into_iter().map(Shown::from).collect::<Vec<_>>(),
                here,
                "{kind} on the command line"
            );
        }
    }
}

async fn same_numbers(fixture: &Fixture) {
    let (scope, namespaces) = (fixture.scope(WRITER).await, ["shop", "bank"]);
    for query in ["connection", "*", "row<7", "nowhere"] {
        let args = |command| vec![command, query, "--namespace", "shop", "--namespace", "bank"];
        let counts = fixture.engine.count(&scope, request(&namespaces, query)).await.unwrap().found;
        let message = CountRequest { spec: Some(spec(&namespaces, query)) };
        let remote = fixture.client().count(authorized(WRITER, message)).await.unwrap().into_inner();
        let of_each: Vec<_> =
            remote.by_namespace.into_iter().map(|part| (part.namespace, part.count)).collect();
        assert_eq!((remote.count, &of_each), (counts.total(), &counts.by_namespace), "{query}");
        let printed = &fixture.json(WRITER, &args("count")).await[0];
        assert_eq!(
            (printed["count"].as_u64(), printed["by_namespace"]["bank"].as_u64()),
            (Some(counts.total()), Some(counts.by_namespace[1].1))
        );

        let params = HistogramParams { request: request(&namespaces, query), step_ns: 0 };
        let histogram = fixture.engine.histogram(&scope, params).await.unwrap().found;
        let message = HistogramRequest { spec: Some(spec(&namespaces, query)), step_ns: 0 };
        let remote = fixture.client().histogram(authorized(WRITER, message)).await.unwrap().into_inner();
        let buckets: Vec<_> =
            remote.buckets.into_iter().map(|bucket| (bucket.start_ns, bucket.count)).collect();
        assert_eq!((buckets, histogram.total), (histogram.buckets.clone(), counts.total()), "{query}");
        let printed: Vec<_> = fixture
            .json(WRITER, &args("histogram"))
            .await
            .iter()
            .map(|bucket| bucket["count"].as_u64().unwrap())
            .collect();
        assert_eq!(printed, histogram.buckets.iter().map(|(_, count)| *count).collect::<Vec<_>>(), "{query}");

        let params = PatternsParams {
            request: request(&namespaces, query),
            limit: 0,
            group: false,
            rank_by_bytes: false,
        };
        let patterns = fixture.engine.patterns(&scope, params).await.unwrap().found.patterns;
        let here: Vec<_> =
            patterns.iter().map(|found| (found.pattern.hash.to_string(), found.pattern.count)).collect();
        let message = PatternsRequest {
            spec: Some(spec(&namespaces, query)),
            limit: 0,
            group: false,
            rank_by_bytes: false,
        };
        let remote =
            fixture.client().patterns(authorized(WRITER, message)).await.unwrap().into_inner().patterns;
        assert_eq!(
            remote.into_iter().map(|pattern| (pattern.id, pattern.count)).collect::<Vec<_>>(),
            here,
            "{query}"
        );
        let printed = fixture.json(WRITER, &args("patterns")).await;
        let printed: Vec<_> = printed
            .iter()
            .map(|found| (found["id"].as_str().unwrap().to_owned(), found["count"].as_u64().unwrap()))
            .collect();
        assert_eq!(printed, here, "{query}");
    }
}

/// A reader of the shop sees only the shop (NS-2) and gets the same errors through every interface.
async fn same_isolation(fixture: &Fixture) {
    let reader = fixture.scope(READER).await;
    let all = RowsRequest { limit: 1_000, ..RowsRequest::from(request(&["shop"], "*")) };
    let found = fixture.engine.search(&reader, all).await.unwrap().found;
    assert!(found.len() == ROWS * 3 / 4 && found.iter().all(|row| row.entry.namespace == "shop"), "NS-2");
    let printed = fixture.json(READER, &["search", "*", "--namespace", "shop", "--limit", "1000"]).await;
    assert_eq!(
        printed.into_iter().map(Shown::from).collect::<Vec<_>>(),
        found.into_iter().map(Shown::from).collect::<Vec<_>>()
    );
    let narrowed = fixture.scope(WRITER).await.narrow(&["shop".to_owned()].into());
    for scope in [&reader, &narrowed] {
        let error = fixture.engine.search(scope, request(&["shop", "bank"], "*").into()).await.unwrap_err();
        assert_eq!(
            (error.kind(), error.code(), error.fields()),
            (ErrorKind::PermissionDenied, "not_allowed", &["namespaces"][..]),
            "NS-2"
        );
    }
    let message = SearchRequest { spec: Some(spec(&["shop", "bank"], "*")), ..SearchRequest::default() };
    let status = fixture.client().search(authorized(READER, message)).await.unwrap_err();
    assert_eq!(
        (status.code(), status.metadata().get("siltstone-field").unwrap().to_str().unwrap()),
        (Code::PermissionDenied, "namespaces")
    );
    let output = fixture.cli(READER, &["search", "*", "--namespace", "shop", "--namespace", "bank"]).await;
    assert!(
        output.status.code() == Some(1) && text(&output.stderr).contains("permission denied"),
        "{}",
        text(&output.stderr)
    );
}

/// Errors name request fields in the API, and flags in the CLI.
async fn same_errors(fixture: &Fixture) {
    let params = RowsRequest { order: Order::Newest, ..RowsRequest::from(request(&["shop"], "near:x")) };
    let error = fixture.engine.search(&fixture.scope(WRITER).await, params).await.unwrap_err();
    assert_eq!((error.kind(), error.fields()), (ErrorKind::InvalidInput, &["order"][..]));
    assert!(error.to_string().ends_with("omit `order`"), "{error}");
    let newest = siltstone_proto::v1::Order::Newest.into();
    let message =
        SearchRequest { spec: Some(spec(&["shop"], "near:x")), order: newest, ..SearchRequest::default() };
    let status = fixture.client().search(authorized(WRITER, message)).await.unwrap_err();
    assert_eq!((status.code(), status.message()), (Code::InvalidArgument, error.to_string().as_str()));
    let trailers = ["siltstone-code", "siltstone-field"]
        .map(|name| status.metadata().get(name).unwrap().to_str().unwrap());
    assert_eq!(trailers, [error.code(), "order"]);
    for (args, part) in [
        (&["search", "near:x", "--order", "newest"][..], "omit --order"),
        (&["search", "x", "--since", "now", "--until", "1h"], "--since must be before --until"),
        (&["search", "x", "--collapse", "pattern"], "`siltstone patterns`"),
        (&["count", "near:x"], "`siltstone patterns --near`"),
        (&["search", "near:x", "--model", "nobody+p1"], "`siltstone model list`"),
    ] {
        let output = fixture.cli(WRITER, &[args, &["--namespace", "shop"]].concat()).await;
        assert!(
            !output.status.success() && text(&output.stderr).contains(part),
            "{args:?}: {}",
            text(&output.stderr)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn search_results_are_equal_across_apis() {
    let data = tempfile::tempdir().unwrap();
    let test = async {
        let fixture = Fixture::start(data.path()).await;
        fixture.import(data.path(), 0..ROWS / 2).await;
        fixture.node.indexer().settle().await.unwrap();
        // Some rows are sealed, some are live.
        fixture.import(data.path(), ROWS / 2..ROWS).await;
        same_rows(&fixture, data.path()).await;
        same_numbers(&fixture).await;
        same_isolation(&fixture).await;
        same_errors(&fixture).await;
        fixture.stop.send(true).unwrap();
        fixture.served.await.unwrap().unwrap();
        fixture.node.shutdown().await;
    };
    tokio::time::timeout(WAIT_TIMEOUT, test).await.expect("it ends");
}
