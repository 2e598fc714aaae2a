//! Exports and tables over gRPC, with a client that accepts the default 4 MiB per message.

use async_trait::async_trait;
use siltstone_access::{AuthError, Authenticator, Caller, Credentials, StaticCaller};
use siltstone_core::{Entry, NamespaceSet, Principal, Value};
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{
    ExplainRequest, ExportFormat, ExportRequest, Order, QuerySpec, SearchRequest, SearchResponse,
};
use siltstone_render::table::row_line;
use siltstone_render::{row_json, time_text};
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, TestIndexer, TestServer};
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// The timeout of a call.
const BOUND: Duration = Duration::from_secs(120);

/// Uses the token as the name of the only namespace that the caller may read.
struct NamespaceTokens;

#[async_trait]
impl Authenticator for NamespaceTokens {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        let token = credentials.bearer.as_deref().ok_or(AuthError::NoToken)?;
        let read = NamespaceSet::Only([token.to_owned()].into());
        Ok(Arc::new(StaticCaller { read, ..StaticCaller::unrestricted(Principal("test".to_owned())) }))
    }
}

/// An indexer with its own store and metadata group, served on loopback.
pub(crate) struct SearchApi(TestServer);

impl SearchApi {
    pub(crate) async fn start(entries: Vec<Entry>) -> Self {
        let indexer = TestIndexer::start().await;
        indexer.write(entries).await;
        Self(TestServer::start(indexer, Arc::new(NamespaceTokens)).await)
    }

    pub(crate) fn client(&self) -> SearchClient<Channel> {
        SearchClient::new(self.0.channel.clone())
    }

    async fn search(&self, request: SearchRequest) -> Result<SearchResponse, Status> {
        Ok(self.client().search(with_token("shop", request)).await?.into_inner())
    }

    async fn export(&self, request: ExportRequest) -> Result<Exported, Status> {
        let mut stream = self.client().export(with_token("shop", request)).await?.into_inner();
        let (mut data, mut rows, mut info) = (Vec::new(), 0, None);
        while let Some(message) = tokio::time::timeout(BOUND, stream.message()).await.unwrap()? {
            assert!(info.is_none(), "only the last message has info");
            data.extend(message.data);
            rows += message.rows;
            info = message.info;
        }
        Ok(Exported { data, rows, is_truncated: info.unwrap().truncated })
    }

    async fn text(&self, query: &str, format: ExportFormat) -> String {
        String::from_utf8(self.export(export_request(query, format)).await.unwrap().data).unwrap()
    }
}

#[derive(Debug)]
struct Exported {
    data: Vec<u8>,
    rows: u64,
    is_truncated: bool,
}

pub(crate) fn with_token<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    request
}

/// Returns the status code and the error code of a failed call.
pub(crate) fn codes(status: &Status) -> (Code, &str) {
    (status.code(), status.metadata().get("siltstone-code").map_or("", |code| code.to_str().unwrap()))
}

pub(crate) fn spec(query: &str) -> QuerySpec {
    QuerySpec { namespaces: vec!["shop".to_owned()], query: query.to_owned(), ..QuerySpec::default() }
}

/// An entry whose attribute `n` is its time in seconds.
pub(crate) fn entry(second: i64, body: impl Into<Vec<u8>>) -> Entry {
    Entry {
        namespace: "shop".into(),
        deployment: (if second % 2 == 0 { "cart" } else { "web" }).into(),
        timestamp_ns: Some(MONDAY_NS + second * SECOND_NS),
        body: body.into().into(),
        attributes: vec![("n".to_owned(), Value::Int(second))].into(),
        ..Entry::default()
    }
}

fn orders(count: i64) -> Vec<Entry> {
    (0..count).map(|second| entry(second, format!("order {second}"))).collect()
}

fn export_request(query: &str, format: ExportFormat) -> ExportRequest {
    ExportRequest { spec: Some(spec(query)), format: format.into(), ..ExportRequest::default() }
}

fn search_request(query: &str) -> SearchRequest {
    SearchRequest { spec: Some(spec(query)), ..SearchRequest::default() }
}

const CSV_HEADER: &str = "timestamp,namespace,deployment,pod,container,severity,body,attributes\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_equals_a_search_in_each_format_and_order() {
    let mut entries = orders(50);
    entries.extend([
        entry(50, b"order \xff".as_slice()),
        entry(51, "refund"),
        Entry { namespace: "bank".into(), ..entry(52, "order 52") },
    ]);
    let server = SearchApi::start(entries).await;
    for is_sealed in [false, true] {
        if is_sealed {
            server.0.indexer.compact().await;
        }
        for (order, searched) in [
            (Order::Unspecified, Order::Newest),
            (Order::Newest, Order::Newest),
            (Order::Oldest, Order::Oldest),
        ] {
            let rows = server
                .search(SearchRequest { order: searched.into(), limit: 100, ..search_request("order") })
                .await
                .unwrap()
                .rows;
            let (mut ndjson, mut csv, mut raw) = (String::new(), CSV_HEADER.to_owned(), Vec::new());
            for row in &rows {
                let (time, body, n) = (
                    time_text(row.timestamp_ns, 9),
                    String::from_utf8_lossy(&row.body),
                    &row_json(row)["attributes"]["n"],
                );
                let severity = siltstone_render::severity_of(row).name();
                ndjson += &format!("{}\n", row_json(row));
                csv += &format!("{time},shop,{},,,{severity},{body},\"{{\"\"n\"\":{n}}}\"\n", row.deployment);
                raw.extend(row.body.iter().chain(b"\n"));
            }
            for (format, expected) in [
                (ExportFormat::Ndjson, ndjson.into_bytes()),
                (ExportFormat::Csv, csv.into_bytes()),
                (ExportFormat::Raw, raw),
            ] {
                let exported = server
                    .export(ExportRequest { order: order.into(), ..export_request("order", format) })
                    .await
                    .unwrap();
                assert_eq!(
                    exported.data.escape_ascii().to_string(),
                    expected.escape_ascii().to_string(),
                    "{format:?}, {order:?}"
                );
                assert_eq!((exported.rows, exported.is_truncated), (51, false));
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_is_unlimited_and_reports_a_limit_that_cuts_it() {
    let server = SearchApi::start(orders(12_000)).await;
    let expected: String = (0..12_000).rev().map(|second| format!("order {second}\n")).collect();
    assert!(server.text("*", ExportFormat::Raw).await == expected);
    for (query, limit, rows, is_truncated) in [
        ("*", 11_000, 11_000, true),
        ("*", 12_000, 12_000, false),
        ("* | limit 5", 0, 5, false),
        ("* | fields n", 0, 12_000, false),
        ("* | sort n", 0, 10_000, true),
        ("* | sort n", u64::MAX, 10_000, true),
        ("* | sort n | limit 5", 0, 5, false),
        ("* | sort n | fields n", 3, 3, true),
        ("* | stats count() by n", 0, 10_000, true),
    ] {
        let exported = server
            .export(ExportRequest { limit, ..export_request(query, ExportFormat::Ndjson) })
            .await
            .unwrap();
        let lines = exported.data.iter().filter(|byte| **byte == b'\n').count() as u64;
        assert_eq!(
            (lines, exported.rows, exported.is_truncated),
            (rows, rows, is_truncated),
            "{query}, {limit}"
        );
    }
    assert!(server.search(search_request("*")).await.unwrap().info.unwrap().truncated);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stages_select_the_exported_rows_and_columns() {
    let server = SearchApi::start(orders(3)).await;
    assert_eq!(
        server.text("n:1 | fields n, body, absent", ExportFormat::Ndjson).await,
        "{\"n\":1,\"body\":\"order 1\",\"absent\":null}\n"
    );
    assert_eq!(
        server.text("* | fields n, deployment", ExportFormat::Csv).await,
        "n,deployment\n2,cart\n1,web\n0,cart\n"
    );
    assert_eq!(server.text("* | sort n | limit 2", ExportFormat::Raw).await, "order 0\norder 1\n");
    assert_eq!(
        server.text("* | stats count() as total by deployment", ExportFormat::Csv).await,
        "deployment,total\ncart,2\nweb,1\n"
    );
    for (query, header) in [
        ("absent", CSV_HEADER),
        ("absent | sort n", CSV_HEADER),
        ("absent | stats count() as total by pod", "pod,total\n"),
    ] {
        assert_eq!(server.text(query, ExportFormat::Csv).await, header);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_csv_cell_is_a_formula() {
    let server =
        SearchApi::start(vec![entry(-5, "=1+1"), entry(-6, "  @SUM(A1,\"x\")"), entry(-7, "-2+3")]).await;
    assert_eq!(
        server.text("* | fields n, body", ExportFormat::Csv).await,
        "n,body\n-5,'=1+1\n-6,\"'  @SUM(A1,\"\"x\"\")\"\n-7,'-2+3\n"
    );
    assert!(server.text("*", ExportFormat::Csv).await.contains(",'=1+1,"));
    assert_eq!(
        server.text("* | stats count() as \"=c\" by n | limit 1", ExportFormat::Csv).await.lines().next(),
        Some("n,'=c")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_export_is_rejected() {
    let server = SearchApi::start(orders(1)).await;
    let all = || export_request("*", ExportFormat::Csv);
    for (request, code) in [
        (export_request("* | stats count()", ExportFormat::Raw), "format"),
        (ExportRequest { format: 99, ..all() }, "format"),
        (ExportRequest { order: Order::Best.into(), ..all() }, "order"),
        (export_request("(order", ExportFormat::Csv), "query"),
    ] {
        assert_eq!(codes(&server.export(request).await.unwrap_err()), (Code::InvalidArgument, code));
    }
    assert_eq!(
        server.client().export(with_token("bank", all())).await.unwrap_err().code(),
        Code::PermissionDenied
    );
    assert_eq!(server.client().export(all()).await.unwrap_err().code(), Code::Unauthenticated);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_that_is_larger_than_a_message_is_exported() {
    // JSON needs six bytes for each of these.
    let server = SearchApi::start(vec![entry(0, vec![1_u8; 900_000])]).await;
    let row = server.search(search_request("*")).await.unwrap().rows.remove(0);
    assert!(server.text("*", ExportFormat::Ndjson).await == format!("{}\n", row_json(&row)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_returns_a_table_and_explain_measures_its_stages() {
    let server = SearchApi::start(orders(5)).await;
    let query = "* | stats sum(n) as total by deployment";
    let response = server.search(SearchRequest { paged: true, ..search_request(query) }).await.unwrap();
    assert!(response.rows.is_empty() && response.next_page.is_empty());
    let table = response.table.unwrap();
    let lines: Vec<String> = table.rows.iter().map(|row| row_line(&table.columns, row)).collect();
    assert_eq!(lines, [r#"{"deployment":"cart","total":6}"#, r#"{"deployment":"web","total":4}"#]);
    for analyze in [false, true] {
        let explained = server
            .client()
            .explain(with_token("shop", ExplainRequest { spec: Some(spec(query)), analyze }))
            .await
            .unwrap();
        assert_eq!(explained.into_inner().stages.is_empty(), !analyze);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_table_is_streamed_but_not_paged() {
    let server =
        SearchApi::start((0..800).map(|second| entry(second, "order ".repeat(1_000))).collect()).await;
    let request = SearchRequest { limit: 10_000, ..search_request("* | fields n, body") };
    let error = server.search(SearchRequest { paged: true, ..request.clone() }).await.unwrap_err();
    assert_eq!(codes(&error), (Code::OutOfRange, "table_too_large"));
    let mut stream = server.client().search_stream(with_token("shop", request)).await.unwrap().into_inner();
    let mut rows = 0;
    while let Some(message) = stream.message().await.unwrap() {
        let table = message.table.unwrap();
        assert_eq!((table.columns.len(), message.info.is_some()), (2, rows == 0));
        rows += table.rows.len();
    }
    assert_eq!(rows, 800);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn aggregate_of_durations_has_a_unit() {
    let server = SearchApi::start(vec![entry(0, "level=info took=900ms")]).await;
    let table = server.search(search_request("| stats max(took)")).await.unwrap().table.unwrap();
    assert_eq!(table.columns[0].unit, "s");
    assert_eq!(table.rows[0].cells[0].kind, Some(siltstone_proto::v1::cell::Kind::DoubleValue(0.9)));
}
