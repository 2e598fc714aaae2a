//! The web page, JSON over HTTP and MCP: a gateway to the gRPC API.
//!
//! Each request becomes gRPC calls with its caller's credentials, to the services of the same process or to a server elsewhere. So rights, limits and
//! metrics are those of gRPC. What is deliberately not here: any state, any right of its own, and any call that writes.

mod api;
mod backend;
mod error;
mod http;
#[cfg(feature = "mcp")]
mod mcp;
#[cfg(not(feature = "mcp"))]
#[path = "mcp/left_out.rs"]
mod mcp;
mod page;
mod params;

pub use error::WebError;
pub use mcp::serve_stdio;

use axum::Router;
use backend::Backend;
use siltstone_client::Client;
use tokio::net::TcpListener;

/// All routes, before gRPC services that ask for a token.
pub fn routes(grpc: Router) -> Router {
    let backend = Backend::new(grpc);
    page::routes().merge(http::routes(backend.clone())).merge(mcp::routes(backend))
}

/// The same where no token is asked for: pages of other sites must not get at the logs through the user's browser.
pub fn local_routes(grpc: Router) -> Router {
    routes(grpc).route_layer(axum::middleware::from_fn(http::refuse_other_sites))
}

/// Serves all routes to this machine, with the rights of a client.
///
/// # Errors
/// When the listener fails.
pub async fn serve_locally(listener: TcpListener, client: &Client) -> std::io::Result<()> {
    axum::serve(listener, local_routes(backend::proxy(client))).await
}
