//! Loki's HTTP API, as Grafana's own data source, Logs Drilldown, `logcli` and push clients speak it.
//!
//! Parameters come in and shapes go out here. What a query means is in [`siltstone_search::logql`], and entries come in as OTLP's do. What is deliberately not
//! here: rules, which Grafana and Prometheus keep themselves, and deleting, since entries go by age alone.
//!
//! Source: Loki's documentation, "Loki HTTP API".

mod about;
mod call;
mod drilldown;
mod error;
mod labels;
mod params;
mod push;
mod query;
mod shape;
mod streams;
mod tail;

pub(super) use push::tenant_of;

use super::otlp::Otlp;
use axum::extract::DefaultBodyLimit;
use axum::response::IntoResponse;
use axum::routing::{MethodFilter, any, get, on, post};
use axum::{Json, Router};
use error::LokiError;
use siltstone_access::Authenticator;
use siltstone_core::Clock;
use siltstone_metadata_client::MetadataClient;
use siltstone_runtime::roles::RoleError;
use siltstone_search::answer::Answers;
use siltstone_search::logql::LogQlAnswers;
use std::sync::Arc;
use tokio::sync::watch;

/// Where streams are pushed to.
pub(super) const PUSH: &str = "/loki/api/v1/push";

/// A query is sent either way: as a form where it is too long for an address.
const GET_OR_POST: MethodFilter = MethodFilter::GET.or(MethodFilter::POST);

/// What a handler gives.
type Answered<T> = Result<Json<T>, LokiError>;

/// What whoever asks needs.
#[derive(Clone)]
pub(super) struct Loki {
    pub(super) logql: LogQlAnswers,
    /// For live tails.
    pub(super) answers: Answers,
    pub(super) metadata: Arc<dyn MetadataClient>,
    pub(super) authenticator: Arc<dyn Authenticator>,
    pub(super) clock: Arc<dyn Clock>,
    /// Tails end with the server.
    pub(super) stop: watch::Receiver<bool>,
}

/// All routes. Where a process does not answer queries, or takes no entries in, it says so.
pub(super) fn routes(search: Result<Loki, RoleError>, ingest: Result<Otlp, RoleError>) -> Router {
    let asks = match search {
        Ok(loki) => asks(loki),
        Err(reason) => Router::new().route("/loki/api/v1/{*path}", any(move || async move { LokiError::from(reason).into_response() })),
    };
    let takes = match ingest {
        Ok(otlp) => {
            let bytes_max = otlp.bytes_max;
            Router::new().route(PUSH, post(push::push)).layer(DefaultBodyLimit::max(bytes_max)).with_state(otlp)
        }
        Err(reason) => Router::new().route(PUSH, any(move || async move { LokiError::from(reason).into_response() })),
    };
    asks.merge(takes).merge(about::routes())
}

fn asks(loki: Loki) -> Router {
    Router::new()
        .route("/loki/api/v1/query", on(GET_OR_POST, query::at))
        .route("/loki/api/v1/query_range", on(GET_OR_POST, query::range))
        .route("/loki/api/v1/explain", on(GET_OR_POST, query::explain))
        .route("/loki/api/v1/labels", on(GET_OR_POST, labels::names))
        .route("/loki/api/v1/label", on(GET_OR_POST, labels::names))
        .route("/loki/api/v1/label/{name}/values", on(GET_OR_POST, labels::values))
        .route("/loki/api/v1/series", on(GET_OR_POST, labels::series))
        .route("/loki/api/v1/index/stats", on(GET_OR_POST, labels::stats))
        .route("/loki/api/v1/index/volume", on(GET_OR_POST, labels::volume))
        .route("/loki/api/v1/index/volume_range", on(GET_OR_POST, labels::volume_range))
        .route("/loki/api/v1/detected_labels", on(GET_OR_POST, drilldown::labels))
        .route("/loki/api/v1/detected_fields", on(GET_OR_POST, drilldown::fields))
        .route("/loki/api/v1/detected_field/{name}/values", on(GET_OR_POST, drilldown::field_values))
        .route("/loki/api/v1/patterns", on(GET_OR_POST, drilldown::patterns))
        .route("/loki/api/v1/drilldown-limits", get(about::limits))
        .route("/loki/api/v1/tail", get(tail::tail))
        .route("/loki/api/v1/{*path}", any(about::absent))
        .with_state(loki)
}
