//! A server in another process, called through the gRPC client.

use crate::crash::ledger::{Acknowledged, Request};
use crate::crash::observation::{NamespaceObservation, ObservationRequest, QueryObservation, SeenRow};
use crate::crash::question::Question;
use crate::crash::target::{Target, TargetStats};
use async_trait::async_trait;
use parking_lot::Mutex;
use siltstone_client::{Client, ClientConfig};
use siltstone_core::{CommitToken, Entry, Severity, Value};
use siltstone_proto::v1::value::Kind;
use siltstone_proto::v1::{
    Attribute, CountRequest, LogEntry, QuerySpec, Row, SearchRequest, SettleRequest, StatusRequest,
    WriteRequest,
};
use std::time::Duration;
use tonic::Status;

/// The largest limit that the server accepts. A campaign's ledger stays below it.
const LIMIT_MAX: u32 = 10_000;

/// Queries with more matches are only counted.
const ROWS_FETCHED_MAX: u64 = 64;

/// A call that takes longer is considered hung.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection to a server.
pub(crate) struct Grpc {
    client: Client,
    seen: Mutex<Seen>,
}

/// The last observed server status, and the counts derived from its changes.
#[derive(Default)]
struct Seen {
    chunks_sealed: u64,
    segments: u64,
    seals: u64,
    merges: u64,
}

impl Grpc {
    /// Connects to `HOST:PORT`.
    pub(crate) async fn connect(addr: &str) -> Result<Self, String> {
        let config = ClientConfig { call_timeout: Some(CALL_TIMEOUT), ..ClientConfig::new(addr) };
        let client = Client::connect(&config).await.map_err(|error| error.to_string())?;
        Ok(Self { client, seen: Mutex::default() })
    }

    /// Flushes, seals and merges everything.
    pub(crate) async fn settle(&self) -> Result<(), String> {
        self.client.admin().settle(SettleRequest {}).await.map(|_| ()).map_err(words)
    }

    async fn count_of(&self, spec: QuerySpec) -> Result<u64, String> {
        Ok(self
            .client
            .search()
            .count(CountRequest { spec: Some(spec) })
            .await
            .map_err(words)?
            .into_inner()
            .count)
    }

    async fn search(&self, spec: QuerySpec) -> Result<Vec<SeenRow>, String> {
        let request = SearchRequest { spec: Some(spec), limit: LIMIT_MAX, ..SearchRequest::default() };
        let response = self.client.search().search(request).await.map_err(words)?;
        Ok(response.into_inner().rows.into_iter().map(seen_row).collect())
    }
}

#[async_trait]
impl Target for Grpc {
    async fn write(&self, request: &Request) -> Result<Acknowledged, String> {
        let entries = request.entries.iter().map(wire_entry).collect();
        let request = WriteRequest {
            producer: request.producer.clone(),
            sequence: request.sequence,
            entries,
            flush: false,
            in_order: true,
        };
        let response = self.client.ingest().write(request).await.map_err(words)?.into_inner();
        Ok(Acknowledged {
            accepted: response.accepted,
            duplicates: response.duplicates,
            rejected: response.refused,
            token: response.commit_token.parse().ok(),
        })
    }

    async fn observe(&self, request: ObservationRequest) -> Result<NamespaceObservation, String> {
        let ObservationRequest { namespace, questions, min_commit } = request;
        let rows = self.search(spec(&namespace, &Question::All, min_commit)).await?;
        let count = self.count_of(spec(&namespace, &Question::All, min_commit)).await?;
        let mut results = Vec::with_capacity(questions.len());
        for question in questions {
            let count = self.count_of(spec(&namespace, &question, min_commit)).await?;
            let mut addresses = None;
            if count <= ROWS_FETCHED_MAX {
                let rows = self.search(spec(&namespace, &question, min_commit)).await?;
                addresses = Some(rows.into_iter().map(|row| row.address).collect());
            }
            results.push(QueryObservation { question, count, addresses });
        }
        Ok(NamespaceObservation { namespace, rows, count, results })
    }

    async fn count(&self, namespace: &str, min_commit: Option<CommitToken>) -> Result<u64, String> {
        self.count_of(spec(namespace, &Question::All, min_commit)).await
    }

    async fn figures(&self) -> Result<TargetStats, String> {
        let status = self.client.admin().status(StatusRequest {}).await.map_err(words)?.into_inner();
        let sum = |figure: fn(&siltstone_proto::v1::NamespaceStatus) -> u64| {
            status.namespaces.iter().map(figure).sum()
        };
        let (chunks_sealed, segments) =
            (sum(|namespace| namespace.chunks_sealed), sum(|namespace| namespace.segments));
        let mut seen = self.seen.lock();
        seen.seals += u64::from(chunks_sealed > seen.chunks_sealed);
        seen.merges += u64::from(segments < seen.segments);
        (seen.chunks_sealed, seen.segments) = (chunks_sealed, segments);
        Ok(TargetStats { seals: seen.seals, merges: seen.merges, problems: status.problems })
    }

    fn is_one_view(&self) -> bool {
        false
    }
}

fn words(status: Status) -> String {
    format!("{:?}: {}", status.code(), status.message())
}

fn spec(namespace: &str, question: &Question, min_commit: Option<CommitToken>) -> QuerySpec {
    QuerySpec {
        namespaces: vec![namespace.to_owned()],
        query: question.text(),
        min_commit: min_commit.map_or_else(String::new, |token| token.to_string()),
        ..QuerySpec::default()
    }
}

fn wire_entry(entry: &Entry) -> LogEntry {
    let attribute = |(name, value): &(String, Value)| {
        let kind = match value {
            Value::Str(text) => Kind::StringValue(text.clone()),
            Value::Int(number) => Kind::IntValue(*number),
            Value::Float(number) => Kind::DoubleValue(*number),
            Value::Bool(truth) => Kind::BoolValue(*truth),
        };
        Attribute { name: name.clone(), value: Some(siltstone_proto::v1::Value { kind: Some(kind) }) }
    };
    LogEntry {
        namespace: entry.namespace.to_string(),
        deployment: entry.deployment.to_string(),
        pod: entry.pod.to_string(),
        container: entry.container.to_string(),
        timestamp_ns: entry.timestamp_ns,
        severity_number: u32::from(entry.severity.number()),
        body: entry.body.to_vec().into(),
        attributes: entry.attributes.iter().map(attribute).collect(),
        vectors: Vec::new(),
        id: String::new(),
    }
}

fn seen_row(row: Row) -> SeenRow {
    let attribute = |attribute: Attribute| {
        let value = match attribute.value?.kind? {
            Kind::StringValue(text) => Value::Str(text),
            Kind::IntValue(number) => Value::Int(number),
            Kind::DoubleValue(number) => Value::Float(number),
            Kind::BoolValue(truth) => Value::Bool(truth),
        };
        Some((attribute.name, value))
    };
    let entry = Entry {
        namespace: row.namespace.into(),
        deployment: row.deployment.into(),
        pod: row.pod.into(),
        container: row.container.into(),
        timestamp_ns: Some(row.timestamp_ns),
        severity: u8::try_from(row.severity_number).map_or(Severity::UNSPECIFIED, Severity::from_number),
        body: row.body.into(),
        attributes: row.attributes.into_iter().filter_map(attribute).collect(),
        vectors: Vec::new(),
    };
    SeenRow { address: row.address, entry }
}
