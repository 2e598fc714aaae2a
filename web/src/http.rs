//! HTTP routing and request handling for the API endpoints.

use crate::backend::Backend;
use crate::params::Params;
use crate::{WebError, api, export};
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Request, State};
use axum::http::{Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use futures::{Stream, StreamExt};
use serde_json::Value;
use siltstone_core::{Clock, SystemClock};
use std::convert::Infallible;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

/// A query has at most 64 KiB, but escaping makes it larger.
const BODY_BYTES_MAX: usize = 128 << 10;

/// The timeout for reading a body, which happens before the sender is authenticated.
const BODY_WAIT: Duration = Duration::from_secs(10);

/// Proxies close a response that is idle for a minute.
const HEARTBEAT: Duration = Duration::from_secs(20);

pub(crate) fn routes(backend: Backend) -> Router {
    Router::new().route("/api/v1/{endpoint}", get(handle).post(handle)).with_state(backend)
}

pub(crate) async fn read_body(body: Body) -> Result<axum::body::Bytes, WebError> {
    let read = timeout(BODY_WAIT, to_bytes(body, BODY_BYTES_MAX)).await.ok().and_then(Result::ok);
    read.ok_or_else(|| {
        WebError::parameter(
            "body",
            format!("it must be at most {BODY_BYTES_MAX} bytes and arrive within {BODY_WAIT:?}"),
        )
    })
}

async fn handle(
    State(backend): State<Backend>,
    Path(endpoint): Path<String>,
    request: Request,
) -> Result<impl IntoResponse, WebError> {
    let (backend, mut params) = (
        backend.as_caller(request.headers(), request.extensions(), "json"),
        Params::new(SystemClock.now_ns()),
    );
    params.add_form(request.uri().query().unwrap_or_default().as_bytes());
    // Detect JSON by its first byte, because `curl -d` labels everything as a form.
    match read_body(request.into_body()).await?.trim_ascii() {
        object @ [b'{', ..] => params
            .add_json(&serde_json::from_slice(object).map_err(|error| WebError::parameter("body", error))?),
        form => params.add_form(form),
    }
    let response = match endpoint.as_str() {
        "export" => export::export(&backend, &params).await?,
        "tail" => lines(api::tail(&backend, &params).await?),
        endpoint => Json(api::response(endpoint, &backend, &params).await?).into_response(),
    };
    Ok(([(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")], response))
}

/// Streams one JSON object per line, with an empty line as a heartbeat.
fn lines(frames: impl Stream<Item = Value> + Send + 'static) -> Response {
    let lines = futures::stream::unfold(frames.boxed(), |mut frames| async {
        let line = match timeout(HEARTBEAT, frames.next()).await {
            Ok(frame) => format!("{}\n", frame?),
            Err(_) => "\n".to_owned(),
        };
        Some((Ok::<_, Infallible>(line), frames))
    });
    ([("content-type", "application/x-ndjson"), ("x-accel-buffering", "no")], Body::from_stream(lines))
        .into_response()
}

/// Rejects cross-site requests. With DNS rebinding, the attacker's name is still in `Host`; a cross-origin
/// request has it in `Origin`.
pub(crate) async fn reject_cross_site(request: Request, next: Next) -> Result<Response, WebError> {
    for name in [header::HOST, header::ORIGIN] {
        if let Some(site) = request.headers().get(name).filter(|site| !is_local(site.as_bytes())) {
            return Err(WebError::OtherSite { site: String::from_utf8_lossy(site.as_bytes()).into_owned() });
        }
    }
    Ok(next.run(request).await)
}

/// Rejects requests without the bearer token that has this hash. Hashes are compared in constant time.
pub(crate) async fn require_token(
    State(hash): State<blake3::Hash>,
    request: Request,
    next: Next,
) -> Result<Response, WebError> {
    let authorization = request.headers().get(header::AUTHORIZATION);
    let token = authorization.and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
    if token.map(blake3::hash) != Some(hash) {
        let message = "missing or invalid token; use the one in the URL that `kubectl siltstone web` printed";
        return Err(tonic::Status::unauthenticated(message).into());
    }
    Ok(next.run(request).await)
}

pub(crate) fn is_local(site: &[u8]) -> bool {
    let uri = Uri::try_from(site).unwrap_or_default();
    let host = uri.host().unwrap_or_default();
    host.eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::is_local;

    #[test]
    fn only_names_of_this_machine_are_local() {
        assert!(
            ["localhost", "127.0.0.1:7071", "[::1]:80", "http://localhost:6274"]
                .iter()
                .all(|site| is_local(site.as_bytes()))
        );
        assert!(
            !["", "null", "localhost.example", "http://127.0.0.1.example", "localhost@example"]
                .iter()
                .any(|site| is_local(site.as_bytes()))
        );
    }
}
