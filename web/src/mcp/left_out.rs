//! Stands in for MCP in a program that was built without it.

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

/// # Errors
/// Always.
pub async fn serve_stdio(_: &Client) -> Result<(), WebError> {
    Err(left_out())
}
