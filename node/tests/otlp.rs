//! OTLP through the real service: valid data is stored, invalid data is reported, and server-side failures
//! are retryable.

use async_trait::async_trait;
use opentelemetry_proto::tonic::collector::logs::v1::logs_service_client::LogsServiceClient;
use opentelemetry_proto::tonic::collector::logs::v1::{ExportLogsServiceRequest, ExportLogsServiceResponse};
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, KeyValueList, any_value::Value as Any};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use prost::Message;
use siltstone_access::{AuthError, Authenticator, Caller, Credentials};
use siltstone_core::{NamespaceSet, Principal};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{NamespaceOwner, RETENTION_BOUND_KEYS, Retention, owner_key};
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault as GroupFault};
use siltstone_node::IndexerConfig;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{
    Attribute, LogEntry, Order, QuerySpec, RefusedEntries, Row, SearchRequest, StatusRequest, Value,
    WriteRequest,
};
use siltstone_store::{FaultEffect, FaultRule, FaultyStore, StoreFault, StoreOperation};
use siltstone_testkit_system::{SECOND_NS, TestCluster, TestServer};
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// The timeout for anything that the tests wait for.
const BOUND: Duration = Duration::from_secs(30);

const JSON: &str = "content-type: application/json\r\n";

/// Uses the token as the principal: `agent` writes to the shop, `alice` reads it, `owner` administers it, and
/// `admin` may do everything. `revoked-agent` is `agent` without permissions.
struct Names;

#[async_trait]
impl Authenticator for Names {
    async fn identify(&self, credentials: &Credentials) -> Result<Arc<dyn Caller>, AuthError> {
        let shop = || NamespaceSet::Only(["shop".to_owned()].into());
        let nothing = || NamespaceSet::Only([].into());
        let name = credentials.bearer.clone().ok_or(AuthError::NoToken)?;
        let [read, write, administer] = match name.as_str() {
            "agent" => [nothing(), shop(), nothing()],
            "revoked-agent" => [nothing(), nothing(), nothing()],
            "alice" => [shop(), nothing(), nothing()],
            "owner" => [shop(), shop(), shop()],
            "admin" => [NamespaceSet::All, NamespaceSet::All, NamespaceSet::All],
            _ => return Err(AuthError::UnknownToken),
        };
        Ok(Arc::new(siltstone_access::StaticCaller {
            principal: Principal(name.replace("revoked-", "")),
            read,
            write,
            delete: administer.clone(),
            administer,
        }))
    }
}

/// An indexer that is served to the callers of [`Names`], on a store that can fail.
struct OtlpServer {
    server: TestServer,
    store: Arc<FaultyStore>,
}

impl OtlpServer {
    async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    async fn start_with(change: impl FnOnce(&mut IndexerConfig)) -> Self {
        let cluster = TestCluster::at(1_700_000_000 * SECOND_NS).with_config(change);
        let store = Arc::new(FaultyStore::new(cluster.store.clone()));
        let indexer = cluster.with_store(store.clone()).start_as("ingest,search").await;
        Self { server: TestServer::start(indexer, Arc::new(Names)).await, store }
    }

    fn group(&self) -> &LocalMetadata {
        &self.server.indexer.group
    }

    fn channel(&self) -> Channel {
        self.server.channel.clone()
    }

    async fn export(
        &self,
        token: &str,
        request: ExportLogsServiceRequest,
    ) -> Result<ExportLogsServiceResponse, Status> {
        let mut client = LogsServiceClient::new(self.channel());
        timeout(BOUND, client.export(by(token, request)))
            .await
            .expect("an answer")
            .map(tonic::Response::into_inner)
    }

    /// Posts a body as `agent`. Returns the status, headers and body of the response.
    async fn post(&self, head: &str, body: &[u8]) -> (u16, String, Vec<u8>) {
        self.post_to("/v1/logs", head, body).await
    }

    async fn post_to(&self, path: &str, head: &str, body: &[u8]) -> (u16, String, Vec<u8>) {
        let mut stream = TcpStream::connect(self.server.http).await.unwrap();
        let head = format!(
            "authorization: Bearer agent\r\nuser-agent: curl/8\r\ncontent-length: {}\r\n{head}",
            body.len()
        );
        stream
            .write_all(
                format!("POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{head}\r\n").as_bytes(),
            )
            .await
            .unwrap();
        // A server that rejects the request early may not read the whole body.
        let _ = stream.write_all(body).await;
        let mut response = Vec::new();
        let _ = timeout(BOUND, stream.read_to_end(&mut response)).await.expect("an answer");
        let end = response.windows(4).position(|window| window == b"\r\n\r\n").unwrap();
        let head = String::from_utf8_lossy(&response[..end]).to_ascii_lowercase();
        (head.split_whitespace().nth(1).unwrap().parse().unwrap(), head, response[end + 4..].to_vec())
    }

    /// The rows of the shop, in the order of their bodies.
    async fn rows(&self) -> Vec<Row> {
        let spec =
            QuerySpec { namespaces: vec!["shop".to_owned()], query: "*".to_owned(), ..QuerySpec::default() };
        let request = SearchRequest {
            spec: Some(spec),
            limit: 1_000,
            order: Order::Newest.into(),
            ..SearchRequest::default()
        };
        let mut rows =
            SearchClient::new(self.channel()).search(by("alice", request)).await.unwrap().into_inner().rows;
        rows.sort_by(|left, right| left.body.cmp(&right.body));
        rows
    }

    async fn rejections(&self, token: &str) -> Vec<RefusedEntries> {
        AdminClient::new(self.channel())
            .status(by(token, StatusRequest {}))
            .await
            .unwrap()
            .into_inner()
            .refused
    }
}

fn by<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    request
}

fn text(text: &str) -> Option<AnyValue> {
    Some(AnyValue { value: Some(Any::StringValue(text.to_owned())) })
}

fn attributes(pairs: &[(&str, &str)]) -> Vec<KeyValue> {
    pairs
        .iter()
        .map(|(key, value)| KeyValue { key: (*key).to_owned(), value: text(value), ..KeyValue::default() })
        .collect()
}

fn record(body: &str, pairs: &[(&str, &str)]) -> LogRecord {
    LogRecord {
        body: text(body),
        attributes: attributes(pairs),
        time_unix_nano: 1_700_000_000_000_000_000,
        ..LogRecord::default()
    }
}

fn request(resource: &[(&str, &str)], log_records: Vec<LogRecord>) -> ExportLogsServiceRequest {
    let resource = Some(Resource { attributes: attributes(resource), ..Resource::default() });
    let scope_logs = vec![ScopeLogs { log_records, ..ScopeLogs::default() }];
    ExportLogsServiceRequest {
        resource_logs: vec![ResourceLogs { resource, scope_logs, ..ResourceLogs::default() }],
    }
}

fn shop(body: &str) -> ExportLogsServiceRequest {
    request(&[("k8s.namespace.name", "shop")], vec![record(body, &[])])
}

/// The same request as handwritten JSON.
fn json(body: &str) -> Vec<u8> {
    let record = format!(
        r#"{{"time_unix_nano": "1700000000000000000", "traceId": "{}", "novelty": [1], "body": {{"stringValue": "{body}"}}}}"#,
        "ab".repeat(16)
    );
    let resource = r#"{"attributes": [{"key": "k8s.namespace.name", "value": {"stringValue": "shop"}}]}"#;
    format!(
        r#"{{"resourceLogs": [{{"resource": {resource}, "scopeLogs": [{{"log_records": [{record}]}}]}}]}}"#
    )
    .into_bytes()
}

fn texts(row: &Row) -> BTreeMap<&str, &str> {
    fn text(attribute: &Attribute) -> Option<&str> {
        match attribute.value.as_ref()?.kind.as_ref()? {
            Kind::StringValue(text) => Some(text),
            _ => None,
        }
    }
    row.attributes.iter().filter_map(|attribute| Some((attribute.name.as_str(), text(attribute)?))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn payloads_of_actual_senders_are_accepted() {
    let otlp = OtlpServer::start().await;
    let gzip = |bytes: &[u8]| {
        let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packer.write_all(bytes).unwrap();
        packer.finish().unwrap()
    };
    let mut torn = shop("caf~").encode_to_vec();
    torn.iter_mut().filter(|byte| **byte == b'~').for_each(|byte| *byte = 0xe9);
    let protobuf = "content-type: application/x-protobuf\r\n";
    for (head, body) in [
        ("Content-Type: application/json; charset=utf-8\r\n".to_owned(), json("a charset")),
        (format!("{JSON}Content-Encoding: GZIP\r\n"), gzip(&json("gzip in capitals"))),
        (format!("{JSON}content-encoding: zstd\r\n"), zstd::encode_all(json("zstd").as_slice(), 1).unwrap()),
        (format!("{protobuf}content-encoding: gzip\r\n"), gzip(&shop("protobuf, packed").encode_to_vec())),
        (protobuf.to_owned(), torn.clone()),
        (protobuf.to_owned(), Vec::new()),
        (JSON.to_owned(), Vec::new()),
        (JSON.to_owned(), b"{}".to_vec()),
    ] {
        let (status, _, response) = otlp.post(&head, &body).await;
        assert_eq!(status, 200, "{head}: {}", String::from_utf8_lossy(&response));
    }
    assert_eq!(otlp.export("agent", shop("over gRPC")).await.unwrap(), ExportLogsServiceResponse::default());
    assert_eq!(
        otlp.export("agent", ExportLogsServiceRequest::default()).await.unwrap(),
        ExportLogsServiceResponse::default()
    );
    let rows = otlp.rows().await;
    let bodies: Vec<_> = rows.iter().map(|row| row.body.as_slice()).collect();
    let expected: [&[u8]; 6] =
        [b"a charset", b"caf\xe9", b"gzip in capitals", b"over gRPC", b"protobuf, packed", b"zstd"];
    assert_eq!(bodies, expected);
    assert_eq!(texts(&rows[0])["trace_id"], "ab".repeat(16));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn per_record_namespaces_are_accepted_and_authorized() {
    let otlp = OtlpServer::start().await;
    let event = |namespace: &str| {
        record(namespace, &[("k8s.namespace.name", namespace), ("k8s.event.reason", "BackOff")])
    };
    let events = request(
        &[("k8s.object.kind", "Pod"), ("k8s.object.name", "web-1")],
        vec![event("shop"), event("bank"), event("")],
    );
    let partial = otlp.export("agent", events).await.unwrap().partial_success.unwrap();
    assert_eq!(partial.rejected_log_records, 2);
    assert!(
        partial.error_message.contains("not_allowed") && partial.error_message.contains("missing_namespace"),
        "{partial:?}"
    );
    let rows = otlp.rows().await;
    assert_eq!(
        (rows.len(), rows[0].pod.as_str(), texts(&rows[0])["k8s.event.reason"]),
        (1, "web-1", "BackOff")
    );
    assert!(otlp.group().manifest().namespace_by_name("bank").is_none());
}

/// The managed collector's request for a state of an event in the shop, which it sees after `age_s` seconds.
fn watched_event(object: &serde_json::Value, count: i64, age_s: u64) -> Request<ExportLogsServiceRequest> {
    fn any(value: &serde_json::Value) -> Option<AnyValue> {
        let Some(members) = value.as_object() else {
            let number = value.as_i64().map(|number| AnyValue { value: Some(Any::IntValue(number)) });
            return number.or_else(|| text(value.as_str()?));
        };
        let member = |(key, value): (&String, _)| KeyValue {
            key: key.clone(),
            value: any(value),
            ..KeyValue::default()
        };
        let values = members.iter().map(member).collect();
        Some(AnyValue { value: Some(Any::KvlistValue(KeyValueList { values })) })
    }
    let time = "2023-11-14T22:13:20Z";
    let metadata = serde_json::json!({"namespace": "shop", "uid": object["name"],
        "resourceVersion": count.to_string(), "creationTimestamp": time});
    let event = serde_json::json!({"apiVersion": "v1", "kind": "Event", "metadata": metadata,
        "type": "Warning", "involvedObject": object, "message": format!("probe failed {count}"),
        "lastTimestamp": time, "count": count});
    let record = LogRecord {
        body: any(&serde_json::json!({"type": "ADDED", "object": event})),
        observed_time_unix_nano: (1_700_000_000 + age_s) * 1_000_000_000,
        ..LogRecord::default()
    };
    let mut request = by("admin", request(&[("k8s.namespace.name", "shop")], vec![record]));
    request.metadata_mut().insert("siltstone-kubernetes-events", "true".parse().unwrap());
    request
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_event_is_stored_in_its_own_namespace_under_its_workload() {
    let otlp = OtlpServer::start().await;
    let objects = [
        ("Pod", "stock-78cdc4448f-x7k2p", "stock"),
        ("ReplicaSet", "stock-78cdc4448f", "stock"),
        ("Deployment", "stock", "stock"),
        ("Job", "report-29456781", "report"),
        ("Job", "migrate-3", "migrate-3"),
        ("Pod", "debug", ""),
    ];
    for (count, (kind, name, _)) in (1..).zip(objects) {
        let object = serde_json::json!({"kind": kind, "name": name, "namespace": "bank"});
        LogsServiceClient::new(otlp.channel()).export(watched_event(&object, count, 0)).await.unwrap();
    }
    let rows = otlp.rows().await;
    assert_eq!(
        Vec::from_iter(rows.iter().map(|row| row.deployment.as_str())),
        objects.map(|object| object.2)
    );
    assert_eq!((rows[0].pod.as_str(), rows[0].body.as_slice()), (objects[0].1, &b"probe failed 1"[..]));
    assert!(otlp.group().manifest().namespace_by_name("bank").is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_listing_of_events_stores_only_the_missing_ones() {
    let otlp = OtlpServer::start().await;
    let pod = serde_json::json!({"kind": "Pod", "name": "web-1"});
    for (count, age_s) in [(1, 0), (2, 0), (2, 60), (3, 60), (3, 120)] {
        LogsServiceClient::new(otlp.channel()).export(watched_event(&pod, count, age_s)).await.unwrap();
    }
    let bodies =
        Vec::from_iter(otlp.rows().await.into_iter().map(|row| String::from_utf8(row.body).unwrap()));
    assert_eq!(bodies, ["probe failed 1", "probe failed 2", "probe failed 3"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sender_with_a_queue_retries_while_its_token_is_invalid() {
    let otlp = OtlpServer::start().await;
    let mut request = by("expired", shop("a"));
    request.metadata_mut().insert("siltstone-queue", "node".parse().unwrap());
    let status = LogsServiceClient::new(otlp.channel()).export(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status:?}");
    assert_eq!(otlp.rejections("admin").await.len(), 1, "the status reports it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_that_is_forbidden_as_a_whole_is_retried() {
    let otlp = OtlpServer::start().await;
    let bank = request(&[("k8s.namespace.name", "bank")], vec![record("a", &[])]);
    let status = otlp.export("agent", bank.clone()).await.unwrap_err();
    assert!(
        status.code() == Code::Unavailable && status.message().contains("cannot write to namespace"),
        "{status:?}"
    );
    let push = r#"{"streams": [{"stream": {"namespace": "bank"}, "values": [["1700000000000000000", "a"]]}, {"stream": {}, "values": [["1", "b"]]}]}"#;
    let bulk = "{\"create\": {}}\n{\"message\": \"a\", \"kubernetes\": {\"namespace\": \"bank\"}}\n";
    let protobuf = ("/v1/logs", "content-type: application/x-protobuf\r\n", bank.encode_to_vec());
    for (path, head, body) in
        [protobuf, ("/loki/api/v1/push", JSON, push.into()), ("/logs/_bulk", JSON, bulk.into())]
    {
        let (status, head, body) = otlp.post_to(path, head, &body).await;
        assert!(
            status == 503
                && head.contains("retry-after")
                && String::from_utf8_lossy(&body).contains("not_allowed"),
            "{path}: {head}"
        );
    }
    assert!(otlp.group().manifest().names.is_empty(), "a retry must not duplicate anything");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alert_rules_pass_to_a_namespace_that_inherits_the_logs() {
    use siltstone_proto::v1::{
        AlertRule, ListAlertRulesRequest, PutAlertRuleRequest, alerts_client::AlertsClient,
    };
    let otlp = OtlpServer::start().await;
    let set_owner = async |uid: &str, previous_logs: Option<&str>| {
        let previous_logs = previous_logs.map(str::to_owned);
        let owner = NamespaceOwner { uid: uid.to_owned(), created_at_ms: 0, previous_logs, inherits: false };
        let value = Some(owner.encode());
        let body = CommandBody::PutSetting { key: owner_key("shop"), value, expected: None };
        otlp.group().propose(body).await.unwrap();
    };
    set_owner("first", None).await;
    let (namespace, query) = ("shop".to_owned(), "failed".to_owned());
    let rule = Some(AlertRule { namespace, name: "failures".to_owned(), query, ..AlertRule::default() });
    let mut alerts = AlertsClient::new(otlp.channel());
    alerts.put_alert_rule(by("owner", PutAlertRuleRequest { rule, replace: false })).await.unwrap();
    for (previous_logs, query) in [(None, "failed"), (Some("shop.before-20260302-040221"), "")] {
        set_owner("second", previous_logs).await;
        let listed = alerts.list_alert_rules(by("owner", ListAlertRulesRequest::default())).await.unwrap();
        assert_eq!(listed.get_ref().rules[0].rule.as_ref().unwrap().query, query);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_namespace_gets_neither_the_logs_nor_the_backlog_of_its_predecessor() {
    const PREVIOUS: &str = "shop.before-20231114-221000";
    let otlp = OtlpServer::start().await;
    let created_at_ms = 1_699_999_800_000;
    let at = |body: &str, offset_ms: i64| {
        let time_unix_nano = (created_at_ms + offset_ms) as u64 * 1_000_000;
        request(&[("k8s.namespace.name", "shop")], vec![LogRecord { time_unix_nano, ..record(body, &[]) }])
    };
    let search = async |token: &str, namespace: &str, page: &str| {
        let spec = QuerySpec { namespaces: vec![namespace.to_owned()], ..QuerySpec::default() };
        let (order, page) = (Order::Newest.into(), page.to_owned());
        let request = SearchRequest {
            spec: Some(spec),
            limit: 1,
            order,
            paged: true,
            limit_per_page: true,
            page,
            ..SearchRequest::default()
        };
        SearchClient::new(otlp.channel()).search(by(token, request)).await.unwrap().into_inner()
    };
    otlp.export("admin", at("first", -9)).await.unwrap();
    otlp.export("admin", at("second", -8)).await.unwrap();
    let next_page = search("alice", "shop", "").await.next_page;
    assert_eq!(search("alice", "shop", &next_page).await.rows[0].body, b"first");

    let owner = NamespaceOwner {
        uid: "new".to_owned(),
        created_at_ms,
        previous_logs: Some(PREVIOUS.to_owned()),
        inherits: false,
    };
    for command in [
        CommandBody::RaiseVersion { version: 4 },
        CommandBody::RenameNamespace {
            name: "shop".to_owned(),
            to: PREVIOUS.to_owned(),
            created_before_ms: i64::MAX,
        },
        CommandBody::PutSetting { key: owner_key("shop"), value: Some(owner.encode()), expected: None },
    ] {
        otlp.group().propose(command).await.unwrap();
    }
    assert_eq!(search("alice", "shop", &next_page).await.rows, [], "NS-3");
    for (token, body, offset_ms) in
        [("admin", "backlog", -1), ("admin", "new", 0), ("agent", "replayed by the team", -1)]
    {
        assert_eq!(otlp.export(token, at(body, offset_ms)).await.unwrap().partial_success, None);
    }
    assert_eq!(
        otlp.rows().await.iter().map(|row| row.body.as_slice()).collect::<Vec<_>>(),
        [&b"new"[..], b"replayed by the team"]
    );
    let newest = search("admin", PREVIOUS, "").await.rows.remove(0);
    assert_eq!((newest.namespace.as_str(), newest.body.as_slice()), (PREVIOUS, &b"backlog"[..]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_cluster_administrator_sets_a_retention_outside_the_bounds() {
    let otlp = OtlpServer::start().await;
    for (key, hours) in RETENTION_BOUND_KEYS.into_iter().zip([48, 240]) {
        let bound = CommandBody::PutSetting {
            key: key.to_owned(),
            value: Some(Retention::Hours(hours).encode()),
            expected: None,
        };
        otlp.group().propose(bound).await.unwrap();
    }
    for (token, retention, is_allowed) in [
        ("owner", "47h", false),
        ("owner", "2d", true),
        ("owner", "10d", true),
        ("owner", "forever", false),
        ("admin", "forever", true),
    ] {
        let request = siltstone_proto::v1::SetRetentionRequest {
            namespace: "shop".to_owned(),
            retention: retention.to_owned(),
            confirm: false,
        };
        let code = AdminClient::new(otlp.channel())
            .set_retention(by(token, request))
            .await
            .err()
            .map(|status| status.code());
        assert_eq!(code, (!is_allowed).then_some(Code::PermissionDenied), "{token} sets {retention}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_entries_are_not_lost() {
    let otlp = OtlpServer::start().await;
    let trace = "at com.example.Café\n".repeat(4_000);
    let mut error = record("1 payment failed", &[("exception.stacktrace", &trace)]);
    error.attributes.extend((0..300).map(|number| KeyValue {
        key: format!("http.header.h{number}"),
        value: text("x"),
        ..KeyValue::default()
    }));
    let long = record(&format!("2 {}", "語".repeat(400_000)), &[]);
    assert_eq!(
        otlp.export("agent", request(&[("k8s.namespace.name", "shop")], vec![error, long]))
            .await
            .unwrap()
            .partial_success,
        None
    );
    // As `siltstone import` sends them.
    let attribute = |number| Attribute {
        name: format!("a{number}"),
        value: Some(Value { kind: Some(Kind::StringValue("x".repeat(40_000))) }),
    };
    let entry = LogEntry {
        namespace: "shop".to_owned(),
        body: "3 imported".into(),
        attributes: (0..300).map(attribute).collect(),
        ..LogEntry::default()
    };
    let written = IngestClient::new(otlp.channel())
        .write(by("agent", WriteRequest { entries: vec![entry], ..WriteRequest::default() }))
        .await;
    assert_eq!(written.unwrap().into_inner().accepted, 1);
    let rows = otlp.rows().await;
    let cut = |row: &Row| texts(row).get("siltstone.cut").map(|names| (*names).to_owned());
    assert_eq!(cut(&rows[0]).as_deref(), Some("exception.stacktrace, attributes"));
    assert!(
        trace.starts_with(texts(&rows[0])["exception.stacktrace"])
            && texts(&rows[0])["siltstone.overflow"].contains("\"http.header.h299\": \"x\"")
    );
    assert_eq!(cut(&rows[1]).as_deref(), Some("body"));
    assert!(rows[1].body.len() > 1_000_000 && std::str::from_utf8(&rows[1].body).is_ok());
    assert!(
        cut(&rows[2])
            .is_some_and(|names| names.starts_with("a0, a1, ") && names.ends_with("siltstone.overflow"))
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejections_appear_in_status_for_authorized_callers() {
    let otlp = OtlpServer::start().await;
    let homeless = request(&[("service.name", "checkout")], vec![record("a", &[]), record("b", &[])]);
    for _ in 0..2 {
        otlp.export("agent", homeless.clone()).await.unwrap();
    }
    otlp.export("agent", request(&[("k8s.namespace.name", "bank")], vec![record("c", &[])]))
        .await
        .unwrap_err();
    assert_eq!(otlp.post(JSON, b"{\"resourceLogs\": 7}").await.0, 400);
    let (status, _, message) = otlp.post_to("/v1/traces", JSON, b"{}").await;
    assert!(
        status == 404 && String::from_utf8_lossy(&message).contains("/v1/logs"),
        "who has the wrong address is told the right one"
    );
    otlp.export("nobody", shop("d")).await.unwrap_err();

    let summary = otlp.rejections("admin").await;
    let of = |reason: &str| {
        summary
            .iter()
            .find(|summary| summary.reason == reason)
            .unwrap_or_else(|| panic!("{reason} in {summary:?}"))
    };
    let missing = of("missing_namespace");
    assert_eq!((missing.entries, missing.requests, missing.last_at_ms), (4, 2, 1_700_000_000_000));
    assert_eq!((missing.principal.as_str(), missing.deployment.as_str()), ("agent", "checkout"));
    assert!(
        missing.user_agent.starts_with("sdk/1.0") && missing.message.contains("has no namespace"),
        "{missing:?}"
    );
    assert_eq!(
        (of("not_allowed").namespace.as_str(), of("request_malformed").principal.as_str()),
        ("bank", "agent")
    );
    assert_eq!(
        (of("request_malformed").user_agent.as_str(), of("request_unauthenticated").principal.as_str()),
        ("curl/8", "")
    );
    let reasons = |summary: Vec<RefusedEntries>| {
        summary.into_iter().map(|summary| summary.reason).collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(
        reasons(otlp.rejections("agent").await),
        ["missing_namespace", "not_allowed", "request_malformed"].map(str::to_owned).into()
    );
    assert_eq!(otlp.rejections("alice").await, [], "she reads the shop alone");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_write_failures_are_retryable_for_senders() {
    let otlp = OtlpServer::start().await;
    let place = || "s3://logs".to_owned();
    for fault in [
        StoreFault::Full { place: place(), detail: "quota".to_owned() },
        StoreFault::AccessDenied { place: place(), detail: "expired".to_owned(), check: "the key" },
        StoreFault::Throttled { detail: "SlowDown".to_owned(), retry_after: None },
        StoreFault::Other { detail: "what is this".to_owned() },
    ] {
        otlp.store.inject(FaultRule::new(FaultEffect::Fail(fault.clone())).on(StoreOperation::Put));
        let status = otlp.export("agent", shop("later")).await.unwrap_err();
        assert_eq!(status.code(), Code::Unavailable, "{fault}: {status}");
        assert!(
            String::from_utf8_lossy(status.details()).contains("google.rpc.RetryInfo"),
            "{fault}: {status}"
        );
        let (status, head, response) = otlp.post(JSON, &json("later")).await;
        assert!(
            status == 503 && head.contains("retry-after: 1"),
            "{fault}: {head} {}",
            String::from_utf8_lossy(&response)
        );
        otlp.store.heal();
    }
    let begun = Instant::now();
    while let Err(status) = otlp.export("agent", shop("now")).await {
        assert!(status.code() == Code::Unavailable && begun.elapsed() < BOUND, "{status}");
        sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(otlp.rows().await.len(), 1, "nothing that was refused is there");
    assert_eq!(otlp.rejections("admin").await, [], "it will be sent again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_request_is_not_retried_forever() {
    let otlp = OtlpServer::start_with(|config| config.requests.message_bytes_max = 10_000).await;
    let large = "x".repeat(20_000);
    let status = otlp.export("agent", shop(&large)).await.unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
    assert!(!String::from_utf8_lossy(status.details()).contains("RetryInfo"), "{status}");
    let (status, head, body) = otlp.post(JSON, &json(&large)).await;
    assert!(String::from_utf8_lossy(&body).contains("10000 bytes"), "{body:?}");
    assert!(status == 413 && !head.contains("retry-after"), "{head}");
    let (status, head, _) = otlp
        .post(
            &format!("{JSON}content-encoding: zstd\r\n"),
            &zstd::encode_all(json(&large).as_slice(), 1).unwrap(),
        )
        .await;
    assert!(status == 413 && !head.contains("retry-after"), "{head}");
    let summary = otlp.rejections("agent").await;
    assert_eq!(
        summary.iter().map(|summary| (summary.reason.as_str(), summary.requests)).collect::<Vec<_>>().len(),
        2,
        "one by each program: {summary:?}"
    );
    assert!(summary.iter().all(|summary| summary.reason == "request_too_large"), "{summary:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overload_rejects_request_before_ingesting_any_entry() {
    let otlp = OtlpServer::start_with(|config| config.ingest.response_timeout_ms = 300).await;
    otlp.export("agent", shop("0")).await.unwrap();
    otlp.group().set_faults(|body| {
        if matches!(body, CommandBody::CommitBatch(_)) { GroupFault::RequestLost } else { GroupFault::None }
    });
    let first = async {
        let response = otlp.export("agent", shop("1")).await;
        assert!(response.is_ok(), "it was handed over, and is there once the group is back: {response:?}");
    };
    let others = async {
        let begun = Instant::now();
        let mut rejected = 0;
        while rejected < 3 {
            assert!(begun.elapsed() < BOUND);
            // The first requests may still reach the writer. Do not wait for those.
            if let Ok(Err(status)) =
                timeout(Duration::from_millis(100), otlp.export("agent", shop("2"))).await
            {
                assert!(
                    status.code() == Code::Unavailable
                        && status
                            .message()
                            .contains("earlier requests are taking too long; no entries were stored"),
                    "{status}"
                );
                rejected += 1;
            }
        }
        otlp.group().set_faults(|_| GroupFault::None);
    };
    tokio::join!(first, others);
    assert!(otlp.rows().await.iter().any(|row| row.body == b"1"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn legacy_grpc_reflection_lists_services() {
    use tonic_reflection::pb::v1alpha::server_reflection_client::ServerReflectionClient;
    use tonic_reflection::pb::v1alpha::{
        ServerReflectionRequest, server_reflection_request, server_reflection_response,
    };
    let otlp = OtlpServer::start().await;
    let message_request = Some(server_reflection_request::MessageRequest::ListServices(String::new()));
    let request = ServerReflectionRequest { host: String::new(), message_request };
    let mut responses = ServerReflectionClient::new(otlp.channel())
        .server_reflection_info(tokio_stream::iter([request]))
        .await
        .unwrap()
        .into_inner();
    let response = responses.message().await.unwrap().unwrap().message_response;
    let Some(server_reflection_response::MessageResponse::ListServicesResponse(list)) = response else {
        panic!("{response:?}")
    };
    assert!(list.service.iter().any(|service| service.name == "siltstone.v1.Search"), "{list:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forbidden_namespace_does_not_fill_a_queue_that_stores_others() {
    let otlp = OtlpServer::start().await;
    let send = async |token: &str, namespace: &str| {
        let mut request = by(token, shop("line"));
        request.get_mut().resource_logs[0].resource.as_mut().unwrap().attributes =
            attributes(&[("k8s.namespace.name", namespace)]);
        request.metadata_mut().insert("siltstone-queue", "node-1".parse().unwrap());
        let response = LogsServiceClient::new(otlp.channel()).export(request).await;
        let partial = response.map_err(|status| status.code())?.into_inner().partial_success;
        Ok(partial.map_or(0, |partial| partial.rejected_log_records))
    };
    assert_eq!(send("agent", "bank").await, Err(Code::Unavailable), "no other namespace is waiting");
    assert_eq!(send("agent", "shop").await, Ok(0));
    let before = otlp.rejections("admin").await.remove(0);
    assert_eq!(send("agent", "bank").await, Ok(1));
    assert_eq!(otlp.rejections("admin").await[0].entries, before.entries + 1);
    for namespace in ["shop", "bank"] {
        assert_eq!(send("revoked-agent", namespace).await, Err(Code::Unavailable));
    }
}
