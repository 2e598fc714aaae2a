//! OTLP over HTTP: `POST /v1/logs` with protobuf or JSON, optionally compressed. Responses use the encoding
//! of the request, and errors are a `google.rpc.Status`. The same endpoint is served under `/otlp` for
//! senders configured for Loki.

use super::OtlpReceiver;
use super::decompress::unpacked;
use super::failure::{Encoding, RequestFailure};
use crate::meter::{BodyMemory, is_out_of_request_memory};
use crate::tenant::{WriteOrigin, tenant_of};
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest, Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use prost::Message;
use siltstone_core::ErrorKind;
use siltstone_ingest::IngestError;
use siltstone_runtime::roles::RoleError;
use std::time::Duration;

/// The timeout for reading a body.
const BODY_WAIT: Duration = Duration::from_secs(60);

/// The path used by senders configured for Loki. They specify a tenant in a header.
const LOKI_PATH: &str = "/otlp/v1/logs";

/// The routes for ingestion and the readiness probe.
pub(crate) fn routes(otlp: OtlpReceiver) -> Router {
    let takes = Router::new().route("/v1/logs", post(export)).route(LOKI_PATH, post(export));
    let routes = takes.route("/ready", get(ready)).fallback(elsewhere);
    routes.layer(DefaultBodyLimit::max(otlp.bytes_max)).with_state(otlp)
}

/// The routes of a process without the ingest role. Exports are rejected with the reason, and the readiness
/// probe succeeds.
pub(crate) fn routes_without_ingest(reason: &RoleError) -> Router {
    let (kind, message) = (reason.kind(), reason.to_string());
    let reject = move |headers: HeaderMap| async move { rejection(&headers, kind, message) };
    Router::new()
        .route("/v1/logs", post(reject.clone()))
        .route(LOKI_PATH, post(reject))
        .route("/ready", get("ready\n"))
}

/// Exporters are often configured without the path, or also send traces and metrics to the same address.
async fn elsewhere(path: Uri) -> (StatusCode, String) {
    (
        StatusCode::NOT_FOUND,
        format!(
            "{} not found: send OpenTelemetry logs to /v1/logs; traces and metrics are not supported\n",
            path.path()
        ),
    )
}

/// The readiness probe: whether this node currently accepts entries.
async fn ready(State(otlp): State<OtlpReceiver>) -> Response {
    otlp.ingest.outage().map_or_else(|| "ready\n".into_response(), |outage| not_ready(&outage.cause))
}

/// The response of a failing readiness probe.
pub(crate) fn not_ready(reason: &str) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n")).into_response()
}

/// Rejects a request after reading only its headers.
pub(crate) fn rejection(headers: &HeaderMap, kind: ErrorKind, reason: String) -> Response {
    RequestFailure::of_kind(kind, reason).into_response(encoding_of(headers).unwrap_or(Encoding::Json))
}

async fn export(State(otlp): State<OtlpReceiver>, request: Request) -> Response {
    let headers = request.headers().clone();
    let encoding = encoding_of(&headers);
    let error_encoding = encoding.as_ref().copied().unwrap_or(Encoding::Json);
    let outcome = match encoding {
        Ok(encoding) => take(&otlp, &headers, encoding, request).await,
        Err(failure) => Err(failure),
    };
    match outcome {
        Ok(response) => response,
        Err(failure) => {
            otlp.note(&headers, &failure).await;
            failure.into_response(error_encoding)
        }
    }
}

async fn take(
    otlp: &OtlpReceiver,
    headers: &HeaderMap,
    encoding: Encoding,
    request: Request,
) -> Result<Response, RequestFailure> {
    let caller = otlp.identify(headers).await?;
    let tenant = (request.uri().path() == LOKI_PATH).then(|| tenant_of(headers)).transpose()?;
    let memory = BodyMemory::of(request.extensions());
    let body = unpacked(
        text(headers, header::CONTENT_ENCODING.as_str()),
        read(request, otlp.bytes_max).await?,
        otlp.bytes_max,
    )?;
    let origin = tenant.map(|tenant| WriteOrigin::of_loki(tenant, &body)).unwrap_or_default();
    let response = otlp.take(&caller, headers, origin, (encoding, body, memory)).await?;
    Ok(match encoding {
        Encoding::Protobuf => {
            ([(header::CONTENT_TYPE, "application/x-protobuf")], response.encode_to_vec()).into_response()
        }
        Encoding::Json => axum::Json(response).into_response(),
    })
}

/// Reads the whole body of an authenticated request. Its route limits it to `bytes_max`.
pub(crate) async fn read(request: Request, bytes_max: usize) -> Result<Bytes, RequestFailure> {
    match tokio::time::timeout(BODY_WAIT, Bytes::from_request(request, &())).await {
        Ok(Ok(body)) => Ok(body),
        Ok(Err(rejection)) if is_out_of_request_memory(&rejection) => {
            Err(RequestFailure::unavailable(IngestError::Busy.to_string()))
        }
        Ok(Err(rejection)) if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            Err(RequestFailure::too_large(format!(
                "failed to read the body: it has more than {bytes_max} bytes; send smaller requests"
            )))
        }
        // The body was cut off.
        Ok(Err(rejection)) => Err(RequestFailure::unavailable(rejection.body_text())),
        // The server may have slowed the read, so the error is retryable.
        Err(_) => Err(RequestFailure::unavailable(format!(
            "failed to read the body: timed out after {} s; retry the request",
            BODY_WAIT.as_secs()
        ))),
    }
}

/// Returns the value of a header, or an empty string if it is missing or not text.
pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn encoding_of(headers: &HeaderMap) -> Result<Encoding, RequestFailure> {
    let content_type = text(headers, header::CONTENT_TYPE.as_str());
    match content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
        "application/x-protobuf" | "application/protobuf" => Ok(Encoding::Protobuf),
        "application/json" => Ok(Encoding::Json),
        _ => Err(RequestFailure::unknown_encoding(format!(
            "unsupported content-type {content_type:?}: send application/x-protobuf or application/json"
        ))),
    }
}
