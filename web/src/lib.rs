//! The web UI, the JSON HTTP API and MCP, as a gateway to the gRPC API.
//!
//! Each request is turned into gRPC calls with the caller's credentials, either in-process or to a remote
//! server. Permissions, limits and metrics are therefore those of gRPC. This crate has no state and no
//! permissions of its own, and never writes.

mod api;
mod backend;
mod error;
mod export;
mod http;
#[cfg(feature = "mcp")]
mod mcp;
#[cfg(not(feature = "mcp"))]
#[path = "mcp/disabled.rs"]
mod mcp;
mod page;
mod params;

pub use error::WebError;
pub use mcp::serve_stdio;

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use backend::Backend;
use siltstone_client::Client;
use tokio::net::TcpListener;

/// Returns all routes, for gRPC services that require a token.
pub fn routes(grpc: Router) -> Router {
    let backend = Backend::new(grpc);
    page::routes().merge(http::routes(backend.clone())).merge(mcp::routes(backend))
}

/// Returns all routes for a server without authentication. They reject cross-site requests, so that other
/// sites cannot read logs through the user's browser.
pub fn local_routes(grpc: Router) -> Router {
    routes(grpc).route_layer(from_fn(http::reject_cross_site))
}

/// Serves all routes with the permissions of a client, until the listener fails. Every user of the machine
/// can connect, so all but the static files require `token`.
pub async fn serve_locally(listener: TcpListener, client: &Client, token: &str) -> std::io::Result<()> {
    axum::serve(listener, routes_with_token(backend::proxy(client), token)).await
}

fn routes_with_token(grpc: Router, token: &str) -> Router {
    let backend = Backend::new(grpc);
    let check = from_fn_with_state(blake3::hash(token.as_bytes()), http::require_token);
    let guarded = http::routes(backend.clone()).merge(mcp::routes(backend)).route_layer(check);
    page::routes().merge(guarded).route_layer(from_fn(http::reject_cross_site))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::http::{Request, StatusCode};
    use tonic::codegen::Service;

    #[tokio::test]
    async fn lent_permissions_require_the_token() {
        let grpc = Router::new().fallback(async || tonic::Status::permission_denied("").into_http::<Body>());
        let mut routes = routes_with_token(grpc, "secret");
        for (path, authorization, expected) in [
            ("/", "", StatusCode::OK),
            ("/api/v1/namespaces", "", StatusCode::UNAUTHORIZED),
            ("/api/v1/namespaces", "Bearer other", StatusCode::UNAUTHORIZED),
            ("/mcp", "", StatusCode::UNAUTHORIZED),
            ("/api/v1/namespaces", "Bearer secret", StatusCode::FORBIDDEN),
        ] {
            let request = Request::get(path).header("authorization", authorization).body(Body::empty());
            let response = routes.call(request.unwrap()).await.unwrap();
            assert_eq!(response.status(), expected, "{path} with {authorization:?}");
        }
    }
}
