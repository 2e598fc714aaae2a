//! Loki's delete API. Unlike in Loki, a delete takes effect immediately, and its query is not stored.

use super::call::{LokiRequest, NAMESPACE, may_mean};
use super::error::LokiError;
use super::{Loki, LokiResult};
use crate::audit;
use crate::delete::status_scopes;
use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use siltstone_access::AccessTarget;
use siltstone_core::{ErrorKind, SharedSort};
use siltstone_logql::{Selector, TextTest};
use siltstone_search::native::DeleteStatus;
use std::collections::BTreeSet;

/// `POST` and `PUT`: deletes the matching lines.
pub(super) async fn create(State(loki): State<Loki>, call: LokiRequest) -> Result<Response, LokiError> {
    // Any web page can make a browser post a form, also to a server on loopback that requires no token.
    // Browsers always add this header.
    if call.headers.contains_key(header::ORIGIN) {
        return Err(LokiError::DeleteFromBrowser);
    }
    let query = call.log_query()?;
    // A default range would delete lines that the caller did not specify.
    let start_ns = call
        .params
        .delete_time_ns("start")?
        .ok_or(LokiError::Missing { name: "start", expected: "the time of the first line to delete" })?;
    let last_ns = call.params.delete_time_ns("end")?.unwrap_or_else(|| loki.clock.now_ns());
    if last_ns < start_ns {
        return Err(LokiError::Time);
    }
    // Loki includes the end in a delete, but not in a query.
    let end_ns = last_ns.saturating_add(1);
    let namespaces = namespaces_of(&loki, &call, &query.selector, start_ns, end_ns).await?;
    audit::note_namespaces(&namespaces);
    let scope = call.caller.delete_scope(AccessTarget::Namespaces(&namespaces)).await?;
    // Start with the namespaces that the caller may not delete in, so that the request fails before it
    // deletes anything.
    let mut namespaces = Vec::from_iter(namespaces);
    namespaces.shared_sort_by_key(|name| scope.may_delete(name));
    let (mut ids, mut entries) = (Vec::new(), 0);
    for namespace in &namespaces {
        let outcome = loki
            .logql
            .delete(&scope, namespace, call.tenants().as_deref(), query.clone(), start_ns, end_ns)
            .await?;
        ids.push(outcome.id.unwrap_or_default().to_string());
        entries += outcome.rows;
        audit::note_details(|| json!({"entries": entries, "delete_ids": ids}));
    }
    Ok((StatusCode::NO_CONTENT, [("x-delete-request-id", ids.join(","))]).into_response())
}

/// `GET`: lists the deletes of the namespaces that the caller may administer or delete in. A tenant that is
/// one of them restricts the list to it. Other tenants cannot, because a delete does not record its tenant.
pub(super) async fn list(State(loki): State<Loki>, call: LokiRequest) -> LokiResult<Vec<Value>> {
    let (manifest, tenants) = (loki.metadata.manifest(), call.tenants().unwrap_or_default());
    let (administers, may_delete) = status_scopes(&call.caller, None, &manifest).await?;
    let mut deletes = loki.engine.delete_status(&administers, &may_delete, None)?;
    let mut are_namespaces = !tenants.is_empty();
    for tenant in &tenants {
        let (administers, may_delete) = status_scopes(&call.caller, Some(tenant), &manifest).await?;
        let exists = manifest.names.contains_key(tenant.as_str())
            || deletes.iter().any(|delete| delete.namespace == *tenant);
        are_namespaces &= exists && (administers.may_administer(tenant) || may_delete.may_delete(tenant));
    }
    deletes.retain(|delete| !are_namespaces || tenants.contains(&delete.namespace));
    deletes.shared_sort_by_key(|delete| delete.requested_at_ms);
    Ok(Json(deletes.iter().map(json_of).collect()))
}

/// `DELETE`: in Loki, cancels a request.
pub(super) async fn cancel(_: LokiRequest) -> LokiError {
    LokiError::CancelDelete
}

/// Returns the namespace that the selector names, or those in which the only tenant has matching streams. A
/// regular expression alone is not enough, because a mistake in it would delete lines of other namespaces.
async fn namespaces_of(
    loki: &Loki,
    call: &LokiRequest,
    selector: &Selector,
    start_ns: i64,
    end_ns: i64,
) -> Result<BTreeSet<String>, LokiError> {
    let named =
        selector.matchers.iter().filter(|matcher| matcher.name == NAMESPACE).find_map(
            |matcher| match &matcher.test {
                TextTest::Is(name) => Some(name),
                _ => None,
            },
        );
    let tenants = call.tenants();
    let fallback = match (named, tenants.as_deref()) {
        (Some(name), _) => name,
        (None, Some([tenant])) => {
            let scope = call.scope(loki, &[selector]).await?;
            match loki
                .logql
                .label_values(&scope, tenants.clone(), NAMESPACE, Some(selector), start_ns, end_ns)
                .await
            {
                Ok(found) if !found.is_empty() => return Ok(found),
                // A caller may delete in a namespace without reading it.
                Err(error) if error.kind() != ErrorKind::PermissionDenied => return Err(error.into()),
                _ => tenant,
            }
        }
        _ => return Err(LokiError::DeleteNamespace),
    };
    if may_mean(selector, fallback) { Ok([fallback.clone()].into()) } else { Err(LokiError::DeleteNamespace) }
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
