//! Live tail over a WebSocket.
//!
//! Lines are sent in arrival order, so none are delayed for late ones (`delay_for`). A namespace that is
//! created later gets a tail of its own, which starts with the entries that it already has.
//!
//! Sources: RFC 6455, section 4.2.2; Loki's documentation, "Stream logs".

use super::Loki;
use super::call::{LokiRequest, NAMESPACE, may_mean};
use super::error::LokiError;
use super::shape::TailShape;
use crate::caller::{AuthenticatedCaller, credentials_of};
use crate::otlp::header_text;
use crate::revoked::while_allowed;
use crate::search::SearchService;
use crate::status::status_of_search;
use crate::stopped;
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::stream::{BoxStream, SelectAll};
use futures::{SinkExt, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use siltstone_access::AccessTarget;
use siltstone_core::ReadScope;
use siltstone_format::manifest::is_namespace_name;
use siltstone_logql::{Direction, LogLine, LogQuery, Query, Stage, StreamForm};
use siltstone_search::logql::{LogQlResult, OtlpAliases, entry_of, is_of_tenants};
use siltstone_search::native::{QueryRequest, TailFrame, TailParams, is_searched};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role};
use tonic::Status;
use tonic::metadata::MetadataMap;

/// How far back a tail starts by default.
const SINCE_NS: i64 = 3_600 * 1_000_000_000;

/// How often a tail checks for new namespaces, and how many times it may add some. Each addition polls the
/// manifest separately.
const DISCOVER_EVERY: Duration = Duration::from_secs(1);
const ADDITIONS_MAX: usize = 256;

/// The number of newest entries that the native tail starts with. Older initial lines come from a query.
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
    let lines_max = call.params.lines(loki.lines_max())?;
    let start_ns =
        call.params.time_ns("start")?.unwrap_or_else(|| loki.clock.now_ns().saturating_sub(SINCE_NS));
    let scope = call.scope(&loki, &[&query.selector]).await?;
    let (mut meant, tenants) = (loki.namespaces(&[&query.selector]), call.tenants());
    meant.extend(
        tenants
            .iter()
            .flatten()
            .filter(|name| is_namespace_name(name) && may_mean(&query.selector, name))
            .cloned(),
    );
    let readable: Vec<String> = meant.iter().filter(|name| scope.may_read(name)).cloned().collect();
    if let Some(tenants) = &tenants {
        loki.logql.check_tenants(&scope, tenants).await?;
    }
    // If no namespace is readable, pass them all, so that the error names one.
    let namespaces: Vec<String> =
        if readable.is_empty() { meant.iter().cloned().collect() } else { readable };
    let accept = accept.ok_or(LokiError::NoWebSocket)?;
    let awaits_namespace =
        namespaces.is_empty() && query.selector.matchers.iter().all(|matcher| matcher.name != NAMESPACE);
    let (aliases, form) = (OtlpAliases::used_in(&query), call.form());
    let mut session = TailSession {
        loki,
        call,
        query,
        aliases,
        tenants,
        form,
        start_ns,
        lines_max,
        known: meant,
        frames: SelectAll::new(),
    };
    if !awaits_namespace {
        session.follow(&scope, namespaces, true)?;
    }
    tokio::spawn(async move {
        match upgrade.await {
            Ok(upgraded) => {
                let socket =
                    WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, None).await;
                session.run(socket).await;
            }
            Err(error) => tracing::debug!(%error, "failed to start a live tail"),
        }
    });
    let headers = [
        (header::CONNECTION, "upgrade".to_owned()),
        (header::UPGRADE, "websocket".to_owned()),
        (header::SEC_WEBSOCKET_ACCEPT, accept),
    ];
    Ok((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}

/// Returns the `Sec-WebSocket-Accept` value for an upgrade request, or `None` for any other request.
fn accept_of(headers: &HeaderMap) -> Option<String> {
    let is_requested = header_text(headers, header::UPGRADE.as_str()).eq_ignore_ascii_case("websocket");
    let key = headers.get(header::SEC_WEBSOCKET_KEY).filter(|_| is_requested)?;
    Some(derive_accept_key(key.as_bytes()))
}

/// A running tail.
struct TailSession {
    loki: Loki,
    call: LokiRequest,
    query: LogQuery,
    aliases: OtlpAliases,
    tenants: Option<Vec<String>>,
    form: StreamForm,
    start_ns: i64,
    /// The maximum number of initial lines.
    lines_max: usize,
    /// The namespaces that are followed or were found to be unreadable.
    known: BTreeSet<String>,
    /// The frames of all native tails, each with whether it has the initial lines.
    frames: SelectAll<BoxStream<'static, Result<(TailFrame, bool), Status>>>,
}

impl TailSession {
    fn index(&self) -> &str {
        self.query.selector.index.as_deref().unwrap_or_default()
    }

    /// Starts a native tail, which ends when the caller may no longer read its namespaces.
    fn follow(
        &mut self,
        scope: &ReadScope,
        namespaces: Vec<String>,
        mut is_initial: bool,
    ) -> Result<(), LokiError> {
        let request = QueryRequest {
            namespaces,
            index: self.index().to_owned(),
            start_ns: Some(self.start_ns),
            ..QueryRequest::default()
        };
        let service = SearchService {
            engine: self.loki.engine.clone(),
            authenticator: self.loki.authenticator.clone(),
            stop: self.loki.stop.clone(),
        };
        let check = service.check_of(MetadataMap::from_headers(self.call.headers.clone()), &request);
        let frames = self.loki.engine.tail(scope, TailParams { request, backlog: BACKLOG_ENTRIES })?;
        let frames = frames.map(move |frame| {
            frame.map(|frame| (frame, std::mem::take(&mut is_initial))).map_err(status_of_search)
        });
        self.frames.push(while_allowed(frames, check).boxed());
        Ok(())
    }

    /// Follows the readable namespaces that were created since the last call.
    async fn discover(&mut self) -> Result<(), LokiError> {
        let mut names = self.loki.namespaces(&[&self.query.selector]);
        let manifest = self.loki.metadata.manifest();
        names.retain(|name| !self.known.contains(name) && is_searched(&manifest, name, self.index()));
        if names.is_empty() {
            return Ok(());
        }
        if self.frames.len() > ADDITIONS_MAX {
            return Err(LokiError::TailNamespaces);
        }
        // The token may have been revoked since the tail started.
        let caller =
            AuthenticatedCaller::new(self.loki.authenticator.as_ref(), &credentials_of(&self.call.headers))
                .await?;
        let scope = caller.read_scope(AccessTarget::Namespaces(&names)).await?;
        let readable: Vec<String> = names.iter().filter(|name| scope.may_read(name)).cloned().collect();
        self.known.extend(names);
        if readable.is_empty() { Ok(()) } else { self.follow(&scope, readable, false) }
    }

    async fn run(mut self, mut socket: WebSocketStream<TokioIo<Upgraded>>) {
        let (mut pings, mut discoveries, mut stop) = (
            tokio::time::interval(PING_EVERY),
            tokio::time::interval(DISCOVER_EVERY),
            self.loki.stop.clone(),
        );
        let end = loop {
            let message = tokio::select! {
                frame = self.frames.next(), if !self.frames.is_empty() => match frame {
                    Some(Ok((frame, is_initial))) => match self.message(frame, is_initial).await {
                        Ok(message) => message,
                        Err(error) => break close(CloseCode::Error, &error.to_string()),
                    },
                    Some(Err(status)) => break close(CloseCode::Error, status.message()),
                    None => break close(CloseCode::Away, "the server is shutting down"),
                },
                _ = discoveries.tick() => match self.discover().await {
                    Ok(()) => None,
                    Err(error) => break close(CloseCode::Error, &error.to_string()),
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
    async fn message(
        &mut self,
        TailFrame { mut rows, dropped }: TailFrame,
        is_initial: bool,
    ) -> Result<Option<Message>, LokiError> {
        // A full backlog may have only some of the entries of its oldest timestamp, so those are left to the
        // query too.
        let oldest_ns = rows
            .first()
            .and_then(|row| row.entry.timestamp_ns)
            .filter(|_| is_initial && rows.len() >= BACKLOG_ENTRIES as usize);
        rows.retain(|row| oldest_ns.is_none() || row.entry.timestamp_ns > oldest_ns);
        let rows = rows
            .into_iter()
            .filter(|row| self.tenants.as_ref().is_none_or(|tenants| is_of_tenants(&row.entry, tenants)));
        let mut lines: Vec<LogLine> =
            rows.filter_map(|row| self.query.line(&entry_of(row, self.aliases))).collect();
        if let Some(oldest_ns) = oldest_ns.filter(|_| lines.len() < self.lines_max) {
            let (scope, query) =
                (self.call.scope(&self.loki, &[&self.query.selector]).await?, Query::Log(self.query.clone()));
            let (end_ns, limit) = (oldest_ns.saturating_add(1), self.lines_max - lines.len());
            let older = self.loki.logql.query_range(
                &scope,
                self.tenants.clone(),
                &query,
                self.start_ns,
                end_ns,
                1,
                limit,
                Direction::Backward,
            );
            if let LogQlResult::Lines(older) = older.await? {
                lines.splice(..0, older.into_iter().rev());
            }
        }
        if is_initial {
            lines.drain(..lines.len().saturating_sub(self.lines_max));
        }
        if lines.is_empty() && dropped == 0 {
            return Ok(None);
        }
        // Serializing strings and numbers cannot fail.
        Ok(serde_json::to_string(&TailShape::new(lines, self.form, dropped)).ok().map(Message::text))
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
    fn only_websocket_requests_are_upgraded() {
        let mut headers = HeaderMap::new();
        headers.insert(header::SEC_WEBSOCKET_KEY, "dGhlIHNhbXBsZSBub25jZQ==".parse().expect("a value"));
        assert_eq!(accept_of(&headers), None);
        headers.insert(header::UPGRADE, "WebSocket".parse().expect("a value"));
        assert_eq!(
            accept_of(&headers).as_deref(),
            Some("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="),
            "RFC 6455, section 1.3"
        );
    }

    #[test]
    fn close_reason_is_truncated_at_character_boundary() {
        assert_eq!(close(CloseCode::Error, &"ü".repeat(100)).reason.len(), 122);
    }
}
