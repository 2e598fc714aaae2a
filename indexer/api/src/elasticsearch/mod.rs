//! Elasticsearch's bulk API, for shippers that have an Elasticsearch output.
//!
//! Not supported: search, `update` and `delete` actions, mappings and ingest pipelines.

mod document;
mod handshake;
mod request;

pub(super) use document::{SHIPPER_KEYS, workload_of};
pub(super) use handshake::handle_client_handshake;

use crate::decoded_size::of_json_lines;
use crate::meter::{BodyMemory, reserve_decoded};
use crate::otlp::{OtlpReceiver, RequestFailure, header_text, read_body, unpacked};
use crate::tenant::{WriteOrigin, tenant_of};
use axum::extract::{DefaultBodyLimit, Path, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, post};
use axum::{Json, Router};
use request::{BulkItem, BulkRequest, ItemFailure};
use serde::Serialize;
use serde_json::json;
use siltstone_ingest::RejectReason;
use siltstone_runtime::roles::RoleError;
use std::time::Instant;

const PATHS: [&str; 2] = ["/_bulk", "/{index}/_bulk"];

/// Some shippers search the start of the response for `"errors":false,"items":[`, so the order of these
/// fields matters.
#[derive(Serialize)]
struct BulkResponse {
    took: u128,
    errors: bool,
    items: Vec<BulkItem>,
}

/// Returns the bulk routes. Without the ingest role, they respond with an error.
pub(super) fn routes(ingest: Result<OtlpReceiver, &RoleError>) -> Router {
    let handler = match ingest {
        Ok(otlp) => post(bulk).put(bulk).layer(DefaultBodyLimit::max(otlp.bytes_max)).with_state(otlp),
        Err(reason) => {
            let (kind, message) = (reason.kind(), reason.to_string());
            any(move || async move { failure_response(&RequestFailure::of_kind(kind, message)) })
        }
    };
    PATHS.iter().fold(Router::new(), |routes, path| routes.route(path, handler.clone()))
}

async fn bulk(State(otlp): State<OtlpReceiver>, index: Option<Path<String>>, request: Request) -> Response {
    let (begun, headers) = (Instant::now(), request.headers().clone());
    match write(&otlp, &headers, index.as_ref().map_or("", |index| index.as_str()), request).await {
        Ok(items) => Json(BulkResponse {
            took: begun.elapsed().as_millis(),
            errors: items.iter().any(BulkItem::has_failed),
            items,
        })
        .into_response(),
        Err(failure) => {
            otlp.note(&headers, &failure).await;
            failure_response(&failure)
        }
    }
}

async fn write(
    otlp: &OtlpReceiver,
    headers: &HeaderMap,
    index: &str,
    request: Request,
) -> Result<Vec<BulkItem>, RequestFailure> {
    let caller = otlp.identify(headers).await?;
    let origin = WriteOrigin { tenant: tenant_of(headers)?, retries_entries: true, ..WriteOrigin::default() };
    // A web page can make a browser post other types to a server on loopback that requires no token.
    let content_type = header_text(headers, header::CONTENT_TYPE.as_str());
    if !content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().ends_with("json") {
        return Err(RequestFailure::unknown_encoding(format!(
            "unsupported content-type {content_type:?}: send application/x-ndjson"
        )));
    }
    let memory = BodyMemory::of(request.extensions());
    let body = unpacked(
        header_text(headers, header::CONTENT_ENCODING.as_str()),
        read_body(request, otlp.bytes_max).await?,
        otlp.bytes_max,
    )?;
    let bytes = of_json_lines(&body);
    let mut memory = reserve_decoded(&otlp.ingest, memory, &body, bytes, bytes).await?;
    let BulkRequest { mut items, mut arrivals, positions } =
        BulkRequest::parse(&body, index, otlp.clock.now_ns(), &mut memory)?;
    drop(body);
    // Tenants can share a namespace, and must not replace each other's documents. A tenant's name cannot
    // contain the separator.
    for arrival in arrivals.iter_mut().filter(|arrival| !arrival.id.is_empty() && !origin.tenant.is_empty()) {
        arrival.id = format!("{}|{}", origin.tenant, arrival.id);
    }
    for rejected in otlp.write(&caller, headers, origin, arrivals, memory).await? {
        if let Some(item) = positions.get(rejected.index).and_then(|position| items.get_mut(*position)) {
            item.fail(item_failure_of(&rejected.reason));
        }
    }
    Ok(items)
}

fn item_failure_of(reason: &RejectReason) -> ItemFailure {
    let (status, kind) = match reason {
        // Logstash and Fluentd resend a 403. Alone, the item would get 503 and block their queue for ever.
        RejectReason::NotAllowed(_) | RejectReason::ReplaceNotAllowed(_) => {
            (StatusCode::BAD_REQUEST, "security_exception")
        }
        // This ends with the upgrade, so the sender should keep the document.
        RejectReason::IdUnsupported => (StatusCode::SERVICE_UNAVAILABLE, reason.code()),
        RejectReason::IdExists => (StatusCode::CONFLICT, "version_conflict_engine_exception"),
        _ if reason.is_retryable_limit() => {
            (StatusCode::TOO_MANY_REQUESTS, "es_rejected_execution_exception")
        }
        _ => (StatusCode::BAD_REQUEST, reason.code()),
    };
    ItemFailure { status, kind, reason: reason.to_string() }
}

fn failure_response(failure: &RequestFailure) -> Response {
    let kind = match failure.status() {
        StatusCode::UNAUTHORIZED => "security_exception",
        StatusCode::TOO_MANY_REQUESTS => "es_rejected_execution_exception",
        StatusCode::SERVICE_UNAVAILABLE => "unavailable_shards_exception",
        _ => "illegal_argument_exception",
    };
    let cause = json!({"type": kind, "reason": failure.message()});
    let body = json!({"error": {"root_cause": [cause], "type": kind, "reason": failure.message()},
        "status": failure.status().as_u16()});
    let mut response = failure.with_wait((failure.status(), Json(body)).into_response());
    // Some clients send their password only after this challenge.
    if failure.status() == StatusCode::UNAUTHORIZED {
        response
            .headers_mut()
            .insert(header::WWW_AUTHENTICATE, header::HeaderValue::from_static("Basic realm=\"siltstone\""));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forbidden_item_has_a_status_that_shippers_do_not_retry() {
        let failure = item_failure_of(&RejectReason::NotAllowed("bank".to_owned()));
        assert_eq!((failure.status, failure.kind), (StatusCode::BAD_REQUEST, "security_exception"));
    }
}
