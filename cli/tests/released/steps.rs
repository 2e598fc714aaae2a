//! Recorded steps: how they are recorded, replayed, compared and updated.

use super::binary::Binary;
use super::calls::{self, Call, Proxy, TIMEOUT};
use super::descriptors::{Descriptors, hex, unhex};
use super::{fixtures, http, stable};
use prost_reflect::prost::Message;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{GetReadPositionsRequest, PutReadPositionRequest};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};
use tonic::transport::Channel;

/// A command line, an HTTP request, or a direct gRPC call, together with its result.
#[derive(Serialize, Deserialize, Default, Clone, Debug)]
#[serde(deny_unknown_fields)]
pub struct Step {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// Standard input.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub input: String,
    /// A command that does not exit by itself is killed after printing this many lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines_awaited: Option<usize>,
    /// The gRPC calls of this command are not recorded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_command_only: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<http::Exchange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// Standard output.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub printed: Vec<Value>,
    /// Standard error.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub said: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<RecordedCall>,
}

/// A gRPC call as stored in a recording.
#[derive(Serialize, Deserialize, Default, Clone, Debug)]
#[serde(deny_unknown_fields)]
pub struct RecordedCall {
    pub method: String,
    /// The hex-encoded request that is replayed.
    pub bytes: String,
    /// The decoded request, for readers of the file.
    pub request: Value,
    pub answers: Vec<Value>,
    /// The status code and message, if the call failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The command polled this call, so the replay retries until the response matches.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_polled: bool,
}

/// The binary and server that steps run against.
pub struct Target<'a> {
    pub binary: &'a Binary,
    pub dir: &'a Path,
    /// The gRPC address.
    pub grpc: &'a str,
    /// The HTTP address.
    pub http: &'a str,
    pub descriptors: &'a Descriptors,
}

impl Step {
    pub fn command(args: &[&str]) -> Self {
        Self { command: args.iter().map(ToString::to_string).collect(), ..Self::default() }
    }

    pub fn call(method: &str, request: &impl Message) -> Self {
        Self::raw_call(method, &request.encode_to_vec())
    }

    pub fn raw_call(method: &str, request: &[u8]) -> Self {
        let call = RecordedCall { method: method.to_owned(), bytes: hex(request), ..RecordedCall::default() };
        Self { calls: vec![call], ..Self::default() }
    }

    pub fn http(head: &str, body: &str) -> Self {
        Self {
            http: Some(http::Exchange {
                head: head.to_owned(),
                body: body.to_owned(),
                ..http::Exchange::default()
            }),
            ..Self::default()
        }
    }

    pub fn http_binary(head: &str, body: &[u8]) -> Self {
        Self {
            http: Some(http::Exchange {
                head: head.to_owned(),
                body_hex: hex(body),
                ..http::Exchange::default()
            }),
            ..Self::default()
        }
    }

    /// Whether the command's text output contains log indexes, sizes or dates that differ between runs.
    fn prints_volatile_numbers(&self) -> bool {
        let args: Vec<&str> = self.command.iter().map(String::as_str).collect();
        matches!(
            args.as_slice(),
            ["metadata", "backup" | "snapshot", ..]
                | ["metadata", "backups", "copy", ..]
                | ["metadata", "gpu-pool", "set", ..]
                | ["model", "list"]
        )
    }

    /// Identifies the step in failure messages.
    pub fn name(&self) -> String {
        match &self.http {
            Some(exchange) => exchange.head.lines().next().unwrap_or_default().to_owned(),
            None if self.command.is_empty() => self.calls[0].method.clone(),
            None => format!("siltstone {}", self.command.join(" ")),
        }
    }

    /// Runs the command line. A step without one is replayed.
    pub async fn run(&self, target: &Target<'_>) -> Self {
        if self.command.is_empty() {
            return self.replay(target).await;
        }
        let output =
            target.binary.run(target.dir, target.grpc, &self.command, &self.input, self.lines_awaited);
        let has_failed = self.lines_awaited.is_none() && !output.status.success();
        let stdout = String::from_utf8_lossy(&output.stdout);
        let printed = if self.prints_volatile_numbers() {
            stable::output(&stable::mask_numbers(&stdout))
        } else {
            stable::output(&stdout)
        };
        let said = stable::diagnostics(&String::from_utf8_lossy(&output.stderr), has_failed);
        // A killed command has no exit code.
        let exit_code = output.status.code().filter(|_| self.lines_awaited.is_none());
        Self { exit_code, printed, said, ..self.clone() }
    }

    /// Replays the recorded request bytes.
    pub async fn replay(&self, target: &Target<'_>) -> Self {
        let mut step = self.clone();
        if let Some(exchange) = &mut step.http {
            exchange.replay(target.http);
        }
        let channel = calls::connect(target.grpc).await;
        for call in &mut step.calls {
            *call = call.replay(&channel, target.descriptors).await;
        }
        step
    }

    /// Runs the step and records its result, including the gRPC calls that a command makes through the proxy.
    pub async fn record(&self, target: &Target<'_>, proxy: &Proxy) -> Self {
        proxy.take();
        let mut step = self
            .run(&Target {
                grpc: if self.command.is_empty() { target.grpc } else { &proxy.address },
                ..*target
            })
            .await;
        if self.command.is_empty() || self.is_command_only {
            return step;
        }
        for call in proxy.take() {
            let mut new = RecordedCall::of(&call, target.descriptors);
            if let Some(earlier) =
                step.calls.iter().position(|known| known.method == new.method && known.bytes == new.bytes)
            {
                step.calls.remove(earlier);
                new.is_polled = true;
            }
            step.calls.push(new);
        }
        // Every command starts with a health check.
        step.calls.retain(|call| !call.method.starts_with("/grpc.health"));
        // An import ends with a count at its commit token, a log position that a replay may never reach.
        if self.command[0] == "import" {
            step.calls.retain(|call| !call.method.ends_with("/Count"));
        }
        step
    }
}

impl RecordedCall {
    fn of(call: &Call, descriptors: &Descriptors) -> Self {
        let mut answers: Vec<Value> =
            call.answers.iter().map(|response| descriptors.response(&call.method, response)).collect();
        // The server may split rows across any number of messages.
        if call.method.ends_with("/Tail") {
            let rows: Vec<Value> = answers
                .iter()
                .filter_map(|response| response["rows"].as_array())
                .flatten()
                .cloned()
                .collect();
            answers = vec![json!({ "rows": rows })];
        }
        // The other fields report embedding progress, which depends on timing.
        if call.method.ends_with("/AddModel")
            && let Some(model) = answers.first_mut().and_then(|response| response["model"].as_object_mut())
        {
            model.retain(|name, _| ["id", "dimension", "source"].contains(&name.as_str()));
        }
        Self {
            method: call.method.clone(),
            bytes: hex(&call.request),
            request: descriptors.request(&call.method, &call.request),
            answers,
            status: call.status.as_ref().map(|status| format!("{:?}: {}", status.code(), status.message())),
            is_polled: false,
        }
    }

    /// The bytes to send. Updating a read position is a compare-and-swap on a log index, which differs
    /// between runs, so the current index is appended to such a request. In protobuf the last occurrence of a
    /// field wins.
    async fn request_bytes(&self, channel: &Channel) -> Vec<u8> {
        let mut bytes = unhex(&self.bytes);
        if self.method.ends_with("/PutReadPosition") {
            let put = PutReadPositionRequest::decode(bytes.as_slice()).unwrap();
            if put.version != 0 {
                let request = GetReadPositionsRequest { source: put.source.clone() };
                let positions = IngestClient::new(channel.clone())
                    .get_read_positions(request)
                    .await
                    .unwrap()
                    .into_inner()
                    .positions;
                let version = positions
                    .iter()
                    .find(|position| position.file == put.file)
                    .expect("the read position exists")
                    .version;
                bytes.extend(
                    PutReadPositionRequest { version, ..PutReadPositionRequest::default() }.encode_to_vec(),
                );
            }
        }
        bytes
    }

    async fn replay(&self, channel: &Channel, descriptors: &Descriptors) -> Self {
        let rows = |answers: &[Value]| {
            answers.iter().filter_map(|response| response["rows"].as_array()).map(Vec::len).sum::<usize>()
        };
        let is_enough = |answers: &[tonic::codegen::Bytes]| {
            let is_tail = self.method.ends_with("/Tail");
            is_tail
                && rows(
                    &answers
                        .iter()
                        .map(|response| descriptors.response(&self.method, response))
                        .collect::<Vec<_>>(),
                ) >= rows(&self.answers)
        };
        let begun = Instant::now();
        loop {
            let request = self.request_bytes(channel).await;
            let call = calls::call(channel, &self.method, request.into(), is_enough).await;
            let Self { answers, status, .. } = Self::of(&call, descriptors);
            // The request is decoded from the recorded bytes, not from the adjusted ones.
            let mut new = Self {
                request: descriptors.request(&self.method, &unhex(&self.bytes)),
                answers,
                status,
                ..self.clone()
            };
            // Clients depend on the status code only. The message is compared when the command line is run.
            if new.status.as_deref().map(code_of) == self.status.as_deref().map(code_of) {
                new.status.clone_from(&self.status);
            }
            let mut diffs = Vec::new();
            compare(
                String::new(),
                &json!([self.answers, self.status]),
                &json!([new.answers, new.status]),
                &mut diffs,
            );
            if !self.is_polled || diffs.is_empty() || begun.elapsed() > TIMEOUT {
                return new;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Reads the steps in `NAME.json`. Messages are removed from HTTP responses, because the first recording
/// still contains them.
pub fn read(release: &Path, name: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = fixtures::read_json(release, name);
    for exchange in steps.iter_mut().filter_map(|step| step.http.as_mut()) {
        exchange.answer = stable::http_response(exchange.answer.take());
    }
    steps
}

/// The code of a `Code: message` string.
fn code_of(status: &str) -> &str {
    status.split_once(':').map_or(status, |(code, _)| code)
}

/// Describes the differences between two runs of the same steps. Empty if there are none.
pub fn differences(expected: &[Step], found: &[Step]) -> String {
    let mut text = String::new();
    for (expected, found) in expected.iter().zip(found) {
        let (name, expected, found) =
            (expected.name(), serde_json::to_value(expected).unwrap(), serde_json::to_value(found).unwrap());
        let mut diffs = Vec::new();
        compare(String::new(), &expected, &found, &mut diffs);
        // The first few differences are enough to diagnose a step.
        for path in diffs.iter().take(5) {
            text += &format!("{name}\n  {path}\n");
        }
    }
    text
}

/// The recorded steps, with every differing result replaced by the current one.
pub fn blessed(expected: &[Step], found: &[Step]) -> Vec<Step> {
    let mut steps = serde_json::to_value(expected).unwrap();
    bless(String::new(), &mut steps, &serde_json::to_value(found).unwrap());
    serde_json::from_value(steps).unwrap()
}

fn bless(path: String, expected: &mut Value, found: &Value) {
    let mut diffs = Vec::new();
    compare(path.clone(), expected, found, &mut diffs);
    match (expected, found) {
        _ if diffs.is_empty() => {}
        (Value::Object(left), Value::Object(right)) => {
            // Output fields added after the release are not part of its recording.
            let is_known = |name: &str| left.contains_key(name) || !may_gain_fields(&path);
            let names: Vec<&String> = right.keys().filter(|name| is_known(name)).collect();
            for name in names {
                let found = &right[name];
                bless(format!("{path}.{name}"), left.entry(name).or_insert(Value::Null), found);
            }
            left.retain(|name, value| !value.is_null() && right.contains_key(name));
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            left.iter_mut().zip(right).for_each(|(left, right)| bless(format!("{path}[]"), left, right));
        }
        (expected, found) => *expected = found.clone(),
    }
}

fn may_gain_fields(path: &str) -> bool {
    path.contains(".printed") || path.contains(".http.answer")
}

/// Floats may differ in the last digit after parsing. Scores get a larger tolerance because summation order
/// depends on the CPU.
fn is_same_number(path: &str, left: &Value, right: &Value) -> bool {
    let is_of_model = [".similarity", ".score"].iter().any(|name| path.ends_with(name));
    let tolerance = if is_of_model { 1e-3 } else { 1e-6 };
    let is_near = |left: f64, right: f64| (left - right).abs() <= left.abs() * tolerance;
    left.is_f64()
        && right.is_f64()
        && left.as_f64().zip(right.as_f64()).is_some_and(|(left, right)| is_near(left, right))
}

fn compare(path: String, expected: &Value, found: &Value, diffs: &mut Vec<String>) {
    match (expected, found) {
        (Value::Object(left), Value::Object(right)) => {
            // JSON output and HTTP responses may gain fields.
            // gRPC messages are decoded with the released descriptors, so all of their fields must match.
            let more = if may_gain_fields(&path) { None } else { Some(right.keys()) };
            let names: BTreeSet<&String> = left.keys().chain(more.into_iter().flatten()).collect();
            for name in names {
                let of = |side: &serde_json::Map<String, Value>| side.get(name).cloned().unwrap_or_default();
                compare(format!("{path}.{name}"), &of(left), &of(right), diffs);
            }
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            for (at, (left, right)) in left.iter().zip(right).enumerate() {
                compare(format!("{path}[{at}]"), left, right, diffs);
            }
        }
        _ if expected == found || is_same_number(&path, expected, found) => {}
        _ => diffs.push(format!("{path}\n    was {expected}\n    is  {found}")),
    }
}
