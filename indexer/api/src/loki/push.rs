//! The `push` endpoint. Accepts streams as snappy-compressed protobuf or as JSON.
//!
//! Sources: Loki's documentation, "Ingest logs"; `push.proto` of its client package, which has a licence of its own, Apache-2.0.

use super::streams::{Pairs, PushedLine, PushedStream, arrivals_of};
use crate::otlp::{OtlpReceiver, RequestFailure, header_text, read_body, reasons_of, tenant_of, unpacked};
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use prost::Message;
use serde::Deserialize;
use siltstone_ingest::RejectedEntry;
use siltstone_logql::{TextTest, parse_selector};
use std::collections::BTreeMap;

/// `logproto.PushRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct PushRequest {
    #[prost(message, repeated, tag = "1")]
    streams: Vec<StreamMessage>,
}

/// `logproto.StreamAdapter`.
#[derive(Clone, PartialEq, prost::Message)]
struct StreamMessage {
    /// In selector syntax, such as `{app="shop"}`.
    #[prost(string, tag = "1")]
    labels: String,
    #[prost(message, repeated, tag = "2")]
    entries: Vec<EntryMessage>,
}

/// `logproto.EntryAdapter`.
#[derive(Clone, PartialEq, prost::Message)]
struct EntryMessage {
    #[prost(message, optional, tag = "1")]
    timestamp: Option<TimeMessage>,
    /// Declared as a string, but senders do not guarantee UTF-8.
    #[prost(bytes = "vec", tag = "2")]
    line: Vec<u8>,
    #[prost(message, repeated, tag = "3")]
    structured_metadata: Vec<PairMessage>,
}

/// `google.protobuf.Timestamp`.
#[derive(Clone, PartialEq, prost::Message)]
struct TimeMessage {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

/// `logproto.LabelPairAdapter`.
#[derive(Clone, PartialEq, prost::Message)]
struct PairMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

/// The JSON form of a push request.
#[derive(Deserialize)]
struct JsonRequest {
    streams: Vec<JsonStream>,
}

#[derive(Deserialize)]
struct JsonStream {
    stream: BTreeMap<String, String>,
    values: Vec<JsonLine>,
}

/// A line with optional structured metadata. Timestamps are strings, but some senders use numbers.
#[derive(Deserialize)]
#[serde(untagged)]
enum JsonLine {
    Plain(JsonTime, String),
    WithMetadata(JsonTime, String, BTreeMap<String, String>),
}

#[derive(Deserialize)]
#[serde(untagged)]
enum JsonTime {
    Number(i64),
    Text(String),
}

/// `push`
pub(super) async fn push(State(otlp): State<OtlpReceiver>, request: Request) -> Response {
    let headers = request.headers().clone();
    match take(&otlp, &headers, request).await {
        Ok((_, refusals)) if refusals.is_empty() => StatusCode::NO_CONTENT.into_response(),
        Ok((count, refusals)) => {
            // On a 400, senders log the error and do not retry, which is right because the other lines are stored.
            let told = format!("rejected {} of {count} lines and stored the others: {}\n", refusals.len(), reasons_of(&refusals));
            (StatusCode::BAD_REQUEST, told).into_response()
        }
        Err(failure) => {
            otlp.note(&headers, &failure).await;
            failure.into_text()
        }
    }
}

/// Writes a push request. Returns the number of lines and the rejected ones.
async fn take(otlp: &OtlpReceiver, headers: &HeaderMap, request: Request) -> Result<(usize, Vec<RejectedEntry>), RequestFailure> {
    let caller = otlp.identify(headers).await?;
    let tenant = tenant_of(headers)?;
    let body = read_body(request).await?;
    let streams = streams_of(headers, body, otlp.bytes_max)?;
    let arrivals = arrivals_of(streams, &tenant)?;
    Ok((arrivals.len(), otlp.write(&caller, headers, arrivals).await?))
}

/// Decodes a body. The default content type is protobuf, which is always snappy-compressed regardless of the headers.
fn streams_of(headers: &HeaderMap, body: Bytes, bytes_max: usize) -> Result<Vec<PushedStream>, RequestFailure> {
    let packing = header_text(headers, header::CONTENT_ENCODING.as_str());
    let is_snappy = packing.trim().eq_ignore_ascii_case("snappy");
    let body = unpacked(if is_snappy { "" } else { packing }, body, bytes_max)?;
    let content_type = header_text(headers, header::CONTENT_TYPE.as_str());
    match content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
        "application/json" => json_streams(&if is_snappy { without_snappy(&body, bytes_max)? } else { body }),
        "" | "application/x-protobuf" | "application/protobuf" => protobuf_streams(without_snappy(&body, bytes_max)?),
        _ => Err(RequestFailure::unknown_encoding(format!(
            "unsupported content-type {content_type:?}: send application/x-protobuf with snappy, or application/json"
        ))),
    }
}

fn without_snappy(body: &Bytes, bytes_max: usize) -> Result<Bytes, RequestFailure> {
    let wrong = |error: snap::Error| RequestFailure::malformed(format!("failed to decompress the snappy body: {error}"));
    // Check the declared length before allocating.
    if snap::raw::decompress_len(body).map_err(wrong)? > bytes_max {
        return Err(RequestFailure::too_large(format!(
            "failed to decompress the snappy body: it has more than {bytes_max} bytes; send smaller requests"
        )));
    }
    if body.is_empty() { Ok(Bytes::new()) } else { snap::raw::Decoder::new().decompress_vec(body).map(Bytes::from).map_err(wrong) }
}

fn protobuf_streams(body: Bytes) -> Result<Vec<PushedStream>, RequestFailure> {
    let request =
        PushRequest::decode(body).map_err(|error| RequestFailure::malformed(format!("failed to decode PushRequest from protobuf: {error}")))?;
    request
        .streams
        .into_iter()
        .map(|stream| Ok(PushedStream { labels: labels_of(&stream.labels)?, lines: stream.entries.into_iter().map(line_of).collect() }))
        .collect()
}

fn line_of(entry: EntryMessage) -> PushedLine {
    let time = |time: TimeMessage| time.seconds.saturating_mul(1_000_000_000).saturating_add(time.nanos.into());
    let metadata = entry.structured_metadata.into_iter().map(|pair| (pair.name, pair.value)).collect();
    PushedLine { timestamp_ns: entry.timestamp.map(time), text: entry.line, metadata }
}

/// Parses a label set, which is a selector with only `=` matchers.
fn labels_of(text: &str) -> Result<Pairs, RequestFailure> {
    let wrong = |reason: String| RequestFailure::malformed(format!("invalid labels {}: {reason}", text.chars().take(200).collect::<String>()));
    let selector = parse_selector(text).map_err(|error| wrong(error.to_string()))?;
    let label = |matcher: siltstone_logql::Matcher| match matcher.test {
        TextTest::Is(value) => Ok((matcher.name, value)),
        _ => Err(wrong(format!("{} has no value: write {{name=\"value\"}}", matcher.name))),
    };
    selector.matchers.into_iter().map(label).collect()
}

fn json_streams(body: &[u8]) -> Result<Vec<PushedStream>, RequestFailure> {
    let request: JsonRequest = serde_json::from_str(&String::from_utf8_lossy(body)).map_err(|error| {
        let shape = r#"{"streams": [{"stream": {"app": "shop"}, "values": [["1766574000000000000", "line"]]}]}"#;
        RequestFailure::malformed(format!("failed to decode the request from JSON: {error}; the expected form is {shape}"))
    })?;
    request.streams.into_iter().map(json_stream).collect()
}

fn json_stream(JsonStream { stream, values }: JsonStream) -> Result<PushedStream, RequestFailure> {
    let line = |line: JsonLine| {
        let (time, text, metadata) = match line {
            JsonLine::Plain(time, text) => (time, text, BTreeMap::new()),
            JsonLine::WithMetadata(time, text, metadata) => (time, text, metadata),
        };
        let timestamp_ns = match time {
            JsonTime::Number(ns) => ns,
            JsonTime::Text(text) => text
                .parse()
                .map_err(|_| RequestFailure::malformed(format!("invalid timestamp {text:?}: expected nanoseconds since 1970, as a string")))?,
        };
        Ok(PushedLine { timestamp_ns: Some(timestamp_ns), text: text.into_bytes(), metadata: metadata.into_iter().collect() })
    };
    let lines = values.into_iter().map(line).collect::<Result<Vec<PushedLine>, RequestFailure>>()?;
    Ok(PushedStream { labels: stream.into_iter().collect(), lines })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const BYTES_MAX: usize = 10_000;

    fn headers(pairs: &[(header::HeaderName, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), value.parse().expect("a value"))).collect()
    }

    fn request() -> PushRequest {
        let timestamp = Some(TimeMessage { seconds: 1, nanos: 5 });
        let structured_metadata = vec![PairMessage { name: "trace".to_owned(), value: "f00".to_owned() }];
        let entry = EntryMessage { timestamp, line: b"caf\xe9".to_vec(), structured_metadata };
        PushRequest { streams: vec![StreamMessage { labels: r#"{app="shop", path="C:\\x"}"#.to_owned(), entries: vec![entry] }] }
    }

    fn packed(request: &PushRequest) -> Bytes {
        snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).expect("it is short").into()
    }

    fn pair(name: &str, value: &str) -> (String, String) {
        (name.to_owned(), value.to_owned())
    }

    #[test]
    fn protobuf_comes_in_snappy() {
        let line = PushedLine { timestamp_ns: Some(1_000_000_005), text: b"caf\xe9".to_vec(), metadata: vec![pair("trace", "f00")] };
        let expected = vec![PushedStream { labels: vec![pair("app", "shop"), pair("path", r"C:\x")], lines: vec![line] }];
        for headers in [headers(&[]), headers(&[(header::CONTENT_TYPE, "application/x-protobuf"), (header::CONTENT_ENCODING, "snappy")])] {
            assert_eq!(streams_of(&headers, packed(&request()), BYTES_MAX).expect("a request"), expected);
        }
        let reason = |body: Bytes, bytes_max| streams_of(&headers(&[]), body, bytes_max).expect_err("no request").reason();
        assert_eq!(reason(packed(&request()), 10), Some("request_too_large"));
        assert_eq!(reason(request().encode_to_vec().into(), BYTES_MAX), Some("request_malformed"));
    }

    #[test]
    fn json_has_lines_with_and_without_metadata() {
        let json = headers(&[(header::CONTENT_TYPE, "application/json; charset=utf-8")]);
        let body = r#"{"streams": [{"stream": {"app": "shop"}, "values": [["7", "one"], [8, "two", {"trace": "f00"}]]}]}"#;
        let line = |ns, text: &str, metadata| PushedLine { timestamp_ns: Some(ns), text: text.into(), metadata };
        let lines = vec![line(7, "one", Vec::new()), line(8, "two", vec![pair("trace", "f00")])];
        let streams = streams_of(&json, body.into(), BYTES_MAX).expect("a request");
        assert_eq!(streams, [PushedStream { labels: vec![pair("app", "shop")], lines }]);
        for wrong in ["", "{}", r#"{"streams": [{"stream": {}, "values": [["soon", "x"]]}]}"#, r#"{"streams": [{"stream": {}, "values": [["1"]]}]}"#]
        {
            assert!(streams_of(&json, wrong.into(), BYTES_MAX).is_err(), "{wrong}");
        }
        assert_eq!(
            streams_of(&headers(&[(header::CONTENT_TYPE, "text/plain")]), "x".into(), 9).expect_err("text").reason(),
            Some("request_unsupported")
        );
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_panic(at in 0..200_usize, byte: u8, noise in prop::collection::vec(any::<u8>(), 0..64)) {
            let mut bytes = packed(&request()).to_vec();
            let len = bytes.len();
            bytes[at % len] = byte;
            for body in [bytes, noise] {
                let _ = streams_of(&headers(&[]), body.into(), BYTES_MAX);
            }
        }
    }
}
