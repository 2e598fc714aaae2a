//! Stub for MCP in builds without that feature.

use crate::WebError;
use crate::backend::Backend;
use axum::Router;
use siltstone_client::Client;

fn feature_disabled() -> WebError {
    WebError::Mcp(siltstone_core::feature_disabled("MCP"))
}

pub(crate) fn routes(_: Backend) -> Router {
    Router::new().route("/mcp", axum::routing::any(async || feature_disabled()))
}

/// Always fails, because this build has no MCP support.
pub async fn serve_stdio(_: &Client) -> Result<(), WebError> {
    Err(feature_disabled())
}
