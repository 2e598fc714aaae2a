//! Loki's delete API. Unlike in Loki, a delete takes effect immediately, and its query is not stored.

use super::call::{LokiRequest, NAMESPACE, may_mean};
use super::error::LokiError;
use super::{Loki, LokiResult};
use crate::delete::administer_scope;
use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use siltstone_logql::{Selector, TextTest};
use siltstone_search::native::DeleteStatus;

/// `POST` and `PUT`: deletes the matching lines.
pub(super) async fn create(State(loki): State<Loki>, call: LokiRequest) -> Result<Response, LokiError> {
    // Any web page can make a browser post a form, also to a server on loopback that requires no token. Browsers always add this header.
    if call.headers.contains_key(header::ORIGIN) {
        return Err(LokiError::DeleteFromBrowser);
    }
    let query = call.log_query()?;
    let namespace = namespace_of(call.tenants(), &query.selector)?;
    // A default range would delete lines that the caller did not specify.
    let start_ns = call.params.time_ns("start")?.ok_or(LokiError::Missing { name: "start", expected: "the time of the first line to delete" })?;
    let last_ns = call.params.time_ns("end")?.unwrap_or_else(|| loki.clock.now_ns());
    if last_ns < start_ns {
        return Err(LokiError::Time);
    }
    let scope = administer_scope(&call.caller, Some(&namespace), &loki.metadata.manifest()).await?;
    // Loki includes the end in a delete, but not in a query.
    let outcome = loki.logql.delete(&scope, &namespace, query, start_ns, last_ns.saturating_add(1)).await?;
    Ok((StatusCode::NO_CONTENT, [("x-delete-request-id", outcome.id.unwrap_or_default().to_string())]).into_response())
}

/// `GET`: lists the deletes of the tenants, or of all namespaces that the caller may administer.
pub(super) async fn list(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<Vec<Value>> {
    let (manifest, mut deletes) = (loki.metadata.manifest(), Vec::new());
    let mut tenants = call.tenants().map_or_else(|| vec![None], |tenants| tenants.into_iter().map(Some).collect());
    tenants.sort_unstable();
    tenants.dedup();
    for tenant in tenants {
        let scope = administer_scope(&call.caller, tenant.as_deref(), &manifest).await?;
        deletes.extend(loki.answers.delete_status(&scope, tenant.as_deref())?);
    }
    deletes.sort_by_key(|delete| delete.requested_at_ms);
    Ok(Json(deletes.iter().map(json_of).collect()))
}

/// `DELETE`: in Loki, cancels a request.
pub(super) async fn cancel(_: LokiRequest) -> LokiError {
    LokiError::CancelDelete
}

/// Returns the only namespace that the tenant header or the selector specifies. A regular expression is not enough, because a mistake in it
/// would delete lines of other namespaces.
fn namespace_of(tenants: Option<Vec<String>>, selector: &Selector) -> Result<String, LokiError> {
    let named = selector.matchers.iter().filter(|matcher| matcher.name == NAMESPACE).filter_map(|matcher| match &matcher.test {
        TextTest::Is(name) => Some(name.clone()),
        _ => None,
    });
    let mut names = tenants.unwrap_or_else(|| named.collect());
    names.retain(|name| may_mean(selector, name));
    names.dedup();
    <[String; 1]>::try_from(names).map(|[name]| name).map_err(|_| LokiError::DeleteNamespace)
}

/// The query and its time range are not stored, but clients expect their keys. Times are in seconds.
fn json_of(delete: &DeleteStatus) -> Value {
    json!({
        "request_id": delete.id.to_string(),
        "start_time": 0,
        "end_time": 0,
        "query": "",
        "user_id": delete.namespace,
        "status": if delete.purged_at_ms.is_some() { "processed" } else { "received" },
        "created_at": delete.requested_at_ms as f64 / 1e3,
        "deleted_lines": delete.rows,
    })
}
