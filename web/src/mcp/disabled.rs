//! Stub for MCP in builds without that feature.

use crate::WebError;
use crate::backend::Backend;
use axum::Router;
use siltstone_client::Client;

fn left_out() -> WebError {
    WebError::Mcp(siltstone_core::left_out("MCP"))
}

pub(crate) fn routes(_: Backend) -> Router {
    Router::new().route("/mcp", axum::routing::any(async || left_out()))
}

/// Always fails, because this build has no MCP support.
pub async fn serve_stdio(_: &Client) -> Result<(), WebError> {
    Err(left_out())
}
