//! The `push` endpoint. Accepts streams as snappy-compressed protobuf or as JSON.
//!
//! Sources: Loki's documentation, "Ingest logs"; `push.proto` of its client package, which has a licence of
//! its own, Apache-2.0.

use super::streams::{Pairs, PushedLine, PushedStream, arrivals_of};
use crate::decoded_size::{self, LOKI_PUSH};
use crate::flatten::flattened;
use crate::meter::{BodyMemory, reserve_decoded};
use crate::otlp::{OtlpReceiver, RequestFailure, header_text, read_body, reasons_of, unpacked};
use crate::tenant::{WriteOrigin, tenant_of};
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use prost::Message;
use serde::Deserialize;
use serde_json::{Map, Value as Json};
use siltstone_core::EntryBody;
use siltstone_ingest::{IncomingEntry, RejectedEntry};
use siltstone_logql::{TextTest, parse_selector};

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
    #[prost(bytes = "bytes", tag = "2")]
    line: Bytes,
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

/// A stream with `stream` and `values`, or with `labels` and `entries` as in Loki's first API.
#[derive(Deserialize)]
struct JsonStream {
    stream: Option<Map<String, Json>>,
    values: Option<Vec<JsonLine>>,
    labels: Option<String>,
    entries: Option<Vec<LegacyLine>>,
}

/// A timestamp, a line and optional structured metadata. Timestamps are strings, but some senders use
/// numbers.
#[derive(Deserialize)]
struct JsonLine(Json, String, #[serde(default)] Option<Map<String, Json>>);

#[derive(Deserialize)]
struct LegacyLine {
    /// In RFC 3339.
    #[serde(alias = "timestamp")]
    ts: String,
    line: String,
}

/// `push`
pub(super) async fn push(State(otlp): State<OtlpReceiver>, request: Request) -> Response {
    let headers = request.headers().clone();
    match take(&otlp, &headers, request).await {
        Ok((_, rejections)) if rejections.is_empty() => StatusCode::NO_CONTENT.into_response(),
        Ok((count, rejections)) => {
            // On a 400, senders log the error and do not retry, which is right because the other lines are
            // stored.
            let message = format!(
                "rejected {} of {count} lines and stored the others: {}\n",
                rejections.len(),
                reasons_of(&rejections)
            );
            (StatusCode::BAD_REQUEST, message).into_response()
        }
        Err(failure) => {
            otlp.note(&headers, &failure).await;
            failure.into_text()
        }
    }
}

/// Writes a push request. Returns the number of lines and the rejected ones.
async fn take(
    otlp: &OtlpReceiver,
    headers: &HeaderMap,
    request: Request,
) -> Result<(usize, Vec<RejectedEntry>), RequestFailure> {
    let caller = otlp.identify(headers).await?;
    let tenant = tenant_of(headers)?;
    let memory = BodyMemory::of(request.extensions());
    let (encoding, body) = decompressed(headers, read_body(request, otlp.bytes_max).await?, otlp.bytes_max)?;
    let bytes = match encoding {
        PushEncoding::Protobuf => LOKI_PUSH.of(&body),
        PushEncoding::Json => decoded_size::of_json(&body),
    };
    // The copies of a stream's labels typically take as much as its lines.
    let mut memory = reserve_decoded(&otlp.ingest, memory, &body, bytes, bytes).await?;
    let origin = WriteOrigin::of_loki(tenant, &body);
    let streams = streams_of(encoding, body)?;
    // In JSON, a line is an array, whose share does not cover an entry.
    if matches!(encoding, PushEncoding::Json) {
        memory.add(streams.iter().map(|stream| stream.lines.len() * 2 * size_of::<IncomingEntry>()).sum())?;
    }
    let arrivals = arrivals_of(streams, otlp.clock.now_ns(), &mut memory)?;
    let count = arrivals.len();
    Ok((count, otlp.write(&caller, headers, origin, arrivals, memory).await?))
}

#[derive(Clone, Copy)]
enum PushEncoding {
    Json,
    Protobuf,
}

/// The default content type is protobuf, which is always snappy-compressed regardless of the headers.
fn decompressed(
    headers: &HeaderMap,
    body: Bytes,
    bytes_max: usize,
) -> Result<(PushEncoding, Bytes), RequestFailure> {
    let packing = header_text(headers, header::CONTENT_ENCODING.as_str());
    let is_snappy = packing.trim().eq_ignore_ascii_case("snappy");
    let body = unpacked(if is_snappy { "" } else { packing }, body, bytes_max)?;
    let content_type = header_text(headers, header::CONTENT_TYPE.as_str());
    match content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
        "application/json" => {
            Ok((PushEncoding::Json, if is_snappy { without_snappy(&body, bytes_max)? } else { body }))
        }
        "" | "application/x-protobuf" | "application/protobuf" => {
            Ok((PushEncoding::Protobuf, without_snappy(&body, bytes_max)?))
        }
        _ => Err(RequestFailure::unknown_encoding(format!(
            "unsupported content-type {content_type:?}: send application/x-protobuf with snappy, or \
             application/json"
        ))),
    }
}

fn streams_of(encoding: PushEncoding, body: Bytes) -> Result<Vec<PushedStream>, RequestFailure> {
    match encoding {
        PushEncoding::Json => json_streams(&body),
        PushEncoding::Protobuf => protobuf_streams(body),
    }
}

fn without_snappy(body: &Bytes, bytes_max: usize) -> Result<Bytes, RequestFailure> {
    let wrong = |error: snap::Error| {
        RequestFailure::malformed(format!("failed to decompress the snappy body: {error}"))
    };
    // Check the declared length before allocating.
    if snap::raw::decompress_len(body).map_err(wrong)? > bytes_max {
        return Err(RequestFailure::too_large(format!(
            "failed to decompress the snappy body: it has more than {bytes_max} bytes; send smaller requests"
        )));
    }
    if body.is_empty() {
        Ok(Bytes::new())
    } else {
        snap::raw::Decoder::new().decompress_vec(body).map(Bytes::from).map_err(wrong)
    }
}

fn protobuf_streams(body: Bytes) -> Result<Vec<PushedStream>, RequestFailure> {
    let request = PushRequest::decode(body).map_err(|error| {
        RequestFailure::malformed(format!("failed to decode PushRequest from protobuf: {error}"))
    })?;
    request
        .streams
        .into_iter()
        .map(|stream| {
            Ok(PushedStream {
                labels: labels_of(&stream.labels)?,
                lines: stream.entries.into_iter().map(line_of).collect(),
            })
        })
        .collect()
}

fn line_of(entry: EntryMessage) -> PushedLine {
    let time =
        |time: TimeMessage| time.seconds.saturating_mul(1_000_000_000).saturating_add(time.nanos.into());
    let metadata = entry.structured_metadata.into_iter().map(|pair| (pair.name, pair.value)).collect();
    PushedLine { timestamp_ns: entry.timestamp.map(time), text: EntryBody::Shared(entry.line), metadata }
}

/// Parses a label set, which is a selector with only `=` matchers.
fn labels_of(text: &str) -> Result<Pairs, RequestFailure> {
    let wrong = |reason: String| {
        RequestFailure::malformed(format!(
            "invalid labels {}: {reason}",
            text.chars().take(200).collect::<String>()
        ))
    };
    let selector = parse_selector(text).map_err(|error| wrong(error.to_string()))?;
    let label = |matcher: siltstone_logql::Matcher| match matcher.test {
        TextTest::Is(value) => Ok((matcher.name, value)),
        _ => Err(wrong(format!("{} has no value: write {{name=\"value\"}}", matcher.name))),
    };
    selector.matchers.into_iter().map(label).collect()
}

fn json_streams(body: &[u8]) -> Result<Vec<PushedStream>, RequestFailure> {
    let request: JsonRequest = serde_json::from_str(&String::from_utf8_lossy(body)).map_err(|error| {
        let shape =
            r#"{"streams": [{"stream": {"app": "shop"}, "values": [["1766574000000000000", "line"]]}]}"#;
        RequestFailure::malformed(format!(
            "failed to decode the request from JSON: {error}; the expected form is {shape}"
        ))
    })?;
    request.streams.into_iter().map(json_stream).collect()
}

fn json_stream(
    JsonStream { stream, values, labels, entries }: JsonStream,
) -> Result<PushedStream, RequestFailure> {
    let labels = match (stream, labels) {
        (Some(stream), _) => pairs_of(stream),
        (None, Some(text)) => labels_of(&text)?,
        (None, None) => {
            return Err(RequestFailure::malformed(
                "a stream has no labels: set \"stream\" to an object of them".to_owned(),
            ));
        }
    };
    let lines =
        values.into_iter().flatten().map(json_line).chain(entries.into_iter().flatten().map(legacy_line));
    Ok(PushedStream { labels, lines: lines.collect::<Result<_, _>>()? })
}

fn json_line(JsonLine(time, text, metadata): JsonLine) -> Result<PushedLine, RequestFailure> {
    let Some(timestamp_ns) = time.as_str().map_or_else(|| time.as_i64(), |text| text.parse().ok()) else {
        return Err(RequestFailure::malformed(format!(
            "invalid timestamp {:.200}: expected nanoseconds since 1970, as a string",
            time.to_string()
        )));
    };
    Ok(PushedLine {
        timestamp_ns: Some(timestamp_ns),
        text: text.into(),
        metadata: metadata.map(pairs_of).unwrap_or_default(),
    })
}

fn legacy_line(LegacyLine { ts, line }: LegacyLine) -> Result<PushedLine, RequestFailure> {
    let Some(timestamp_ns) =
        ts.parse::<jiff::Timestamp>().ok().and_then(|time| i64::try_from(time.as_nanosecond()).ok())
    else {
        return Err(RequestFailure::malformed(format!(
            "invalid timestamp \"{ts:.200}\": expected RFC 3339, such as 2026-01-31T08:00:00Z"
        )));
    };
    Ok(PushedLine { timestamp_ns: Some(timestamp_ns), text: line.into(), metadata: Pairs::new() })
}

/// Labels and structured metadata are text, but senders also use other JSON types.
fn pairs_of(object: Map<String, Json>) -> Pairs {
    let text = |value| if let siltstone_core::Value::Str(text) = value { text } else { value.to_string() };
    flattened(object).into_iter().map(|(name, value)| (name, text(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const BYTES_MAX: usize = 10_000;

    fn streams_of(
        headers: &HeaderMap,
        body: Bytes,
        bytes_max: usize,
    ) -> Result<Vec<PushedStream>, RequestFailure> {
        decompressed(headers, body, bytes_max).and_then(|(encoding, body)| super::streams_of(encoding, body))
    }

    fn headers(pairs: &[(header::HeaderName, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.clone(), value.parse().expect("a value"))).collect()
    }

    fn request() -> PushRequest {
        let timestamp = Some(TimeMessage { seconds: 1, nanos: 5 });
        let structured_metadata = vec![PairMessage { name: "trace".to_owned(), value: "f00".to_owned() }];
        let entry = EntryMessage { timestamp, line: Bytes::from_static(b"caf\xe9"), structured_metadata };
        PushRequest {
            streams: vec![StreamMessage {
                labels: r#"{app="shop", path="C:\\x"}"#.to_owned(),
                entries: vec![entry],
            }],
        }
    }

    fn packed(request: &PushRequest) -> Bytes {
        snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).expect("it is short").into()
    }

    fn pair(name: &str, value: &str) -> (String, String) {
        (name.to_owned(), value.to_owned())
    }

    #[test]
    fn snappy_compressed_protobuf_is_decoded() {
        let line = PushedLine {
            timestamp_ns: Some(1_000_000_005),
            text: b"caf\xe9".into(),
            metadata: vec![pair("trace", "f00")],
        };
        let expected = vec![PushedStream {
            labels: vec![pair("app", "shop"), pair("path", r"C:\x")],
            lines: vec![line],
        }];
        for headers in [
            headers(&[]),
            headers(&[
                (header::CONTENT_TYPE, "application/x-protobuf"),
                (header::CONTENT_ENCODING, "snappy"),
            ]),
        ] {
            assert_eq!(streams_of(&headers, packed(&request()), BYTES_MAX).expect("a request"), expected);
        }
        let reason = |body: Bytes, bytes_max| {
            streams_of(&headers(&[]), body, bytes_max).expect_err("no request").reason()
        };
        assert_eq!(reason(packed(&request()), 10), Some("request_too_large"));
        assert_eq!(reason(request().encode_to_vec().into(), BYTES_MAX), Some("request_malformed"));
    }

    #[test]
    fn json_has_lines_with_and_without_metadata() {
        let json = headers(&[(header::CONTENT_TYPE, "application/json; charset=utf-8")]);
        let body = r#"{"streams": [{"stream": {"app": "shop"}, "values": [["7", "one"], [8, "two", {"trace": "f00"}]]}]}"#;
        let line =
            |ns, text: &str, metadata| PushedLine { timestamp_ns: Some(ns), text: text.into(), metadata };
        let lines = vec![line(7, "one", Vec::new()), line(8, "two", vec![pair("trace", "f00")])];
        let streams = streams_of(&json, body.into(), BYTES_MAX).expect("a request");
        assert_eq!(streams, [PushedStream { labels: vec![pair("app", "shop")], lines }]);
        for wrong in [
            "",
            "{}",
            r#"{"streams": [{"stream": {}, "values": [["soon", "x"]]}]}"#,
            r#"{"streams": [{"stream": {}, "values": [["1"]]}]}"#,
        ] {
            assert!(streams_of(&json, wrong.into(), BYTES_MAX).is_err(), "{wrong}");
        }
        assert_eq!(
            streams_of(&headers(&[(header::CONTENT_TYPE, "text/plain")]), "x".into(), 9)
                .expect_err("text")
                .reason(),
            Some("request_unsupported")
        );
    }

    #[test]
    fn json_accepts_non_string_values_and_legacy_format() {
        let body = r#"{"streams": [
            {"stream": {"port": 8080, "tls": true, "zone": null}, "values": [["7", "one", {"user": {"id": 9}}], ["8", "two", null]]},
            {"stream": {"app": "idle"}, "values": null},
            {"labels": "{app=\"old\"}", "entries": [{"ts": "1970-01-01T01:00:02.5+01:00", "line": "three"}]}]}"#;
        let line =
            |ns, text: &str, metadata| PushedLine { timestamp_ns: Some(ns), text: text.into(), metadata };
        let typed = vec![line(7, "one", vec![pair("user.id", "9")]), line(8, "two", Vec::new())];
        let expected = [
            PushedStream { labels: vec![pair("port", "8080"), pair("tls", "true")], lines: typed },
            PushedStream { labels: vec![pair("app", "idle")], lines: Vec::new() },
            PushedStream {
                labels: vec![pair("app", "old")],
                lines: vec![line(2_500_000_000, "three", Vec::new())],
            },
        ];
        assert_eq!(json_streams(body.as_bytes()).expect("a request"), expected);
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(
            at in 0..200_usize,
            byte: u8,
            noise in prop::collection::vec(any::<u8>(), 0..64),
        ) {
            let mut bytes = packed(&request()).to_vec();
            let len = bytes.len();
            bytes[at % len] = byte;
            for body in [bytes, noise] {
                let _ = streams_of(&headers(&[]), body.into(), BYTES_MAX);
            }
        }
    }
}
