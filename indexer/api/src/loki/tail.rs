//! Live tail over a WebSocket.
//!
//! Lines are sent in arrival order, so none are delayed for late ones (`delay_for`). A namespace created later is included if the query names it
//! explicitly.
//!
//! Sources: RFC 6455, section 4.2.2; Loki's documentation, "Stream logs".

use super::Loki;
use super::call::{LokiRequest, may_mean};
use super::error::LokiError;
use super::shape::TailShape;
use crate::otlp::header_text;
use crate::revoked::while_allowed;
use crate::search::SearchService;
use crate::status::status_of_answer;
use crate::stopped;
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::{SinkExt, Stream, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use siltstone_logql::{LogLine, LogQuery, Stage, StreamForm};
use siltstone_search::logql::entry_of;
use siltstone_search::native::{QueryRequest, TailFrame, TailParams};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::watch;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role};
use tonic::Status;
use tonic::metadata::MetadataMap;

/// How far back a tail starts by default.
const SINCE_NS: i64 = 3_600 * 1_000_000_000;

/// The number of newest entries scanned for the initial lines.
const BACKLOG_ENTRIES: u32 = 5_000;

/// The ping interval. Pings detect dead clients and keep proxies from closing the connection.
const PING_EVERY: Duration = Duration::from_secs(30);

/// The maximum length of a close reason. Source: RFC 6455, section 5.5.
const REASON_BYTES_MAX: usize = 123;

/// `tail`
pub(super) async fn tail(State(loki): State<Loki>, mut request: Request) -> Result<Response, LokiError> {
    let upgrade = hyper::upgrade::on(&mut request);
    let accept = accept_of(request.headers());
    let call = LokiRequest::new(request, &loki).await?;
    let query = call.log_query()?;
    if query.pipeline.stages.iter().any(|stage| matches!(stage, Stage::Near(_) | Stage::ShardLike(_))) {
        return Err(LokiError::NearInTail);
    }
    let lines_max = call.params.lines()?;
    let start_ns = call.params.time_ns("start")?.unwrap_or_else(|| loki.clock.now_ns().saturating_sub(SINCE_NS));
    let scope = call.scope(&loki, &[&query.selector]).await?;
    let meant = match call.tenants() {
        Some(tenants) => tenants.into_iter().filter(|name| may_mean(&query.selector, name)).collect(),
        None => loki.namespaces(&[&query.selector]),
    };
    if meant.is_empty() && call.tenants().is_some() {
        return Err(LokiError::OtherTenant);
    }
    let readable: Vec<String> = meant.iter().filter(|name| scope.may_read(name)).cloned().collect();
    // If no namespace is readable, pass them all, so that the error names one.
    let namespaces = if readable.is_empty() { meant.into_iter().collect() } else { readable };
    let ask = QueryRequest { namespaces, start_ns: Some(start_ns), ..QueryRequest::default() };
    let service = SearchService { answers: loki.answers.clone(), authenticator: loki.authenticator.clone(), stop: loki.stop.clone() };
    let check = service.check_of(MetadataMap::from_headers(call.headers.clone()), &ask);
    let accept = accept.ok_or(LokiError::NoWebSocket)?;
    let frames = loki.answers.tail(&scope, TailParams { ask, backlog: BACKLOG_ENTRIES })?;
    let frames = while_allowed(frames.map(|frame| frame.map_err(status_of_answer)), check);
    let (follow, stop) = (TailSession { query, form: call.form(), lines_max: Some(lines_max) }, loki.stop.clone());
    tokio::spawn(async move {
        match upgrade.await {
            Ok(upgraded) => {
                let socket = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, None).await;
                follow.run(socket, frames, stop).await;
            }
            Err(error) => tracing::debug!(%error, "failed to start a live tail"),
        }
    });
    let headers = [(header::CONNECTION, "upgrade".to_owned()), (header::UPGRADE, "websocket".to_owned()), (header::SEC_WEBSOCKET_ACCEPT, accept)];
    Ok((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}

/// Returns the `Sec-WebSocket-Accept` value for an upgrade request, or `None` for any other request.
fn accept_of(headers: &HeaderMap) -> Option<String> {
    let is_asked = header_text(headers, header::UPGRADE.as_str()).eq_ignore_ascii_case("websocket");
    let key = headers.get(header::SEC_WEBSOCKET_KEY).filter(|_| is_asked)?;
    Some(derive_accept_key(key.as_bytes()))
}

/// A running tail.
struct TailSession {
    query: LogQuery,
    form: StreamForm,
    /// The line limit for the first frame, which holds the backlog.
    lines_max: Option<usize>,
}

impl TailSession {
    async fn run<F>(mut self, mut socket: WebSocketStream<TokioIo<Upgraded>>, frames: F, mut stop: watch::Receiver<bool>)
    where
        F: Stream<Item = Result<TailFrame, Status>>,
    {
        let mut frames = pin!(frames);
        let mut pings = tokio::time::interval(PING_EVERY);
        let end = loop {
            let message = tokio::select! {
                frame = frames.next() => match frame {
                    Some(Ok(frame)) => self.message(frame),
                    Some(Err(status)) => break close(CloseCode::Error, status.message()),
                    None => break close(CloseCode::Away, "the server is shutting down"),
                },
                heard = socket.next() => match heard {
                    // Client messages are ignored. The library responds to pings.
                    Some(Ok(message)) if !message.is_close() => None,
                    _ => return,
                },
                _ = pings.tick() => Some(Message::Ping(Bytes::new())),
                () = stopped(&mut stop) => break close(CloseCode::Away, "the server is shutting down"),
            };
            if let Some(message) = message
                && socket.send(message).await.is_err()
            {
                return;
            }
        };
        // The client may have disconnected.
        let _ = socket.close(Some(end)).await;
    }

    /// Formats a frame, or returns `None` if it has nothing to send.
    fn message(&mut self, TailFrame { rows, dropped }: TailFrame) -> Option<Message> {
        let mut lines: Vec<LogLine> = rows.into_iter().filter_map(|row| self.query.line(&entry_of(row))).collect();
        if let Some(max) = self.lines_max.take() {
            lines.drain(..lines.len().saturating_sub(max));
        }
        if lines.is_empty() && dropped == 0 {
            return None;
        }
        let text = serde_json::to_string(&TailShape::new(lines, self.form, dropped));
        // Serializing strings and numbers cannot fail.
        text.ok().map(Message::text)
    }
}

fn close(code: CloseCode, reason: &str) -> CloseFrame {
    let reason = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
    CloseFrame { code, reason: reason.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_for_a_web_socket_is_answered_as_one() {
        let mut headers = HeaderMap::new();
        headers.insert(header::SEC_WEBSOCKET_KEY, "dGhlIHNhbXBsZSBub25jZQ==".parse().expect("a value"));
        assert_eq!(accept_of(&headers), None);
        headers.insert(header::UPGRADE, "WebSocket".parse().expect("a value"));
        assert_eq!(accept_of(&headers).as_deref(), Some("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "RFC 6455, section 1.3");
    }

    #[test]
    fn a_reason_is_cut_between_letters() {
        assert_eq!(close(CloseCode::Error, &"ü".repeat(100)).reason.len(), 122);
    }
}
