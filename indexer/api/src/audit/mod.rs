//! The audit log: one JSON line for each call that is authenticated or fails to be.
//!
//! The middleware [`record`] owns the event of a call, and handlers add to it through the `note_` functions,
//! which do nothing if auditing is disabled. A new method is therefore recorded even if it notes nothing. The
//! line is written when the response starts, so that an export or a tail is on record before its first entry
//! is sent. The JSON API and MCP are recorded through the gRPC calls that they make.
//!
//! Not handled here: the metadata group and the peer port, whose callers have certificates instead of user
//! names. The exception is a retention that the operator shortens.

mod action;
mod event;
mod log;
mod sink;

#[cfg(test)]
mod audit_test;

pub(super) use action::SET_RETENTION_PATH;
pub use log::{AuditConfig, AuditCounts, AuditError, AuditLevel, AuditLog};

use crate::meter::code_of;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::middleware::Next;
use axum::response::Response;
use event::AuditEvent;
use parking_lot::Mutex;
use serde_json::Value;
use siltstone_access::{AuthError, Identity};
use siltstone_core::{Clock, ReadScope, WriteScope};
use siltstone_proto::v1::QuerySpec;
use std::collections::BTreeSet;
use std::sync::Arc;
use tonic::Code;

tokio::task_local! {
    static CURRENT: Arc<Mutex<AuditEvent>>;
}

/// The state of the middleware. There is none if auditing is disabled.
pub(super) type Auditor = Option<(AuditLog, Arc<dyn Clock>)>;

/// Logs its event when it is dropped. A client that disconnects cancels its call, which may already have
/// taken effect.
struct PendingEvent {
    log: AuditLog,
    event: Arc<Mutex<AuditEvent>>,
    code: Code,
}

impl Drop for PendingEvent {
    fn drop(&mut self) {
        self.log.record(&self.event.lock(), self.code);
    }
}

/// The middleware function.
pub(super) async fn record(State(auditor): State<Auditor>, request: Request, next: Next) -> Response {
    let auditor = auditor.filter(|(log, _)| !log.ignores(request.method(), request.uri().path()));
    let Some((log, clock)) = auditor else { return next.run(request).await };
    let event = Arc::new(Mutex::new(AuditEvent::of(&request, clock.now_ms())));
    let mut pending = PendingEvent { log, event: event.clone(), code: Code::Cancelled };
    let response = CURRENT.scope(event, next.run(request)).await;
    pending.code = code_of(&response);
    drop(pending);
    response
}

/// Records a completed call of the operator like one of the gRPC method at `path`. `notes` adds to its event.
pub(super) fn record_operator(auditor: &Auditor, path: &'static str, notes: impl FnOnce()) {
    let Some((log, clock)) = auditor else { return };
    let mut request = Request::default();
    *request.uri_mut() = Uri::from_static(path);
    let mut event = AuditEvent::of(&request, clock.now_ms());
    (event.caller, event.action.api) = (Some(Ok(("operator".to_owned(), "certificate"))), "kubernetes");
    let event = Arc::new(Mutex::new(event));
    CURRENT.sync_scope(event.clone(), notes);
    log.record(&event.lock(), Code::Ok);
}

fn note(change: impl FnOnce(&mut AuditEvent)) {
    // Fails if auditing is disabled, and for the permission checks of a running stream.
    let _ = CURRENT.try_with(|event| change(&mut event.lock()));
}

/// Notes the result of authentication.
pub(super) fn note_caller(result: Result<Identity<'_>, &AuthError>) {
    note(|event| {
        event.caller = Some(
            result.map(|identity| (identity.user.0.clone(), identity.provider)).map_err(ToString::to_string),
        )
    });
}

/// Leaves out a call that requests nothing.
pub(super) fn omit() {
    note(|event| event.caller = None);
}

/// Notes the namespaces that a call concerns, replacing those noted before.
pub(super) fn note_namespaces<'a>(names: impl IntoIterator<Item = &'a String>) {
    note(|event| {
        event.namespaces = names.into_iter().filter(|name| !name.is_empty()).cloned().collect();
        event.denied_namespaces.clear();
    });
}

/// Notes the namespaces that a selector matches. A LogQL query skips the unreadable ones without an error.
/// That counts as a denial for those that it names, and if nothing else remains.
pub(super) fn note_selected(
    matched: &BTreeSet<String>,
    named: impl FnOnce() -> BTreeSet<String>,
    scope: &ReadScope,
) {
    note(|event| {
        let (readable, mut denied): (BTreeSet<_>, BTreeSet<_>) =
            matched.iter().cloned().partition(|name| scope.may_read(name));
        if !readable.is_empty() {
            denied = &denied & &named();
        }
        (event.namespaces, event.denied_namespaces) = (&readable | &denied, denied);
    });
}

/// Notes the namespaces of a write. Its status does not show a denial, because a write can succeed in part.
pub(super) fn note_write(names: &BTreeSet<String>, scope: &WriteScope) {
    note(|event| {
        event.namespaces.extend(names.iter().cloned());
        event.denied_namespaces.extend(names.iter().filter(|name| !scope.may_write(name)).cloned());
    });
}

/// Notes the text of a query. Never call this for a delete, whose query often contains the secret that is
/// being removed.
pub(super) fn note_query(query: impl FnOnce() -> String) {
    note(|event| event.query = query());
}

/// Adds the non-null fields of an object to the details of a call.
pub(super) fn note_details(details: impl FnOnce() -> Value) {
    note(|event| {
        if let Value::Object(fields) = details() {
            event.details.extend(fields.into_iter().filter(|(_, value)| !value.is_null() && *value != ""));
        }
    });
}

/// Notes a change of a namespace, or of the cluster if the name is empty.
pub(super) fn note_change(namespace: &str, details: impl FnOnce() -> Value) {
    note_namespaces([&namespace.to_owned()]);
    note_details(details);
}

/// Notes a time range.
pub(super) fn note_range(start_ns: Option<i64>, end_ns: Option<i64>) {
    let text = |ns: Option<i64>| Some(jiff::Timestamp::from_nanosecond(ns?.into()).ok()?.to_string());
    note_details(|| serde_json::json!({"since": text(start_ns), "until": text(end_ns)}));
}

/// Notes a native query.
pub(super) fn note_spec(spec: &QuerySpec) {
    note_namespaces(&spec.namespaces);
    note_query(|| spec.query.clone());
    note_range(spec.start_ns, spec.end_ns);
    note_details(
        || serde_json::json!({"index": spec.index, "vector": spec.vector.is_some().then_some(true)}),
    );
}
