//! Endpoints that describe the server, and stubs for unsupported ones.

use super::error::LokiError;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router};
use serde_json::{Value, json};

/// Routes that every process serves, regardless of its roles.
pub(super) fn routes() -> Router {
    let mut routes = Router::new().route("/loki/api/v1/status/buildinfo", get(build));
    // Grafana expects a plain 404 from a Loki without a ruler.
    for path in ["/loki/api/v1/rules", "/loki/api/v1/rules/{*path}", "/prometheus/api/v1/rules", "/prometheus/api/v1/alerts"] {
        routes = routes.route(path, any(no_page));
    }
    routes
}

async fn build() -> Json<Value> {
    Json(json!({"version": env!("CARGO_PKG_VERSION"), "revision": "", "branch": "", "buildUser": "", "buildDate": "", "goVersion": ""}))
}

/// `drilldown-limits`: Logs Drilldown enables its features based on this.
pub(super) async fn limits() -> Json<Value> {
    Json(json!({
        "limits": {
            "discover_log_levels": true,
            "max_entries_limit_per_query": 5_000,
            "max_query_length": "0s",
            "max_query_series": 500,
            "retention_period": "0s",
            "volume_enabled": true,
        },
        "pattern_ingester_enabled": true,
        "version": env!("CARGO_PKG_VERSION"),
    }))
}

async fn no_page() -> Response {
    (StatusCode::NOT_FOUND, "404 page not found\n").into_response()
}

/// The fallback for all other paths of Loki's API.
pub(super) async fn absent(uri: Uri) -> LokiError {
    LokiError::Absent { path: uri.path().to_owned() }
}
