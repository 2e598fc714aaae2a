//! HTTP/1.1 connections of the HTTP listener, one task each.
//!
//! Not handled here: routes, and timeouts for request bodies, which depend on the route.

use super::connection_limiter::{ConnectionLimiter, LimitedConnection};
use super::stopped;
use axum::Router;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use siltstone_access::CallOrigin;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::transport::server::Connected;

/// A connection is closed if the headers of its next request do not arrive within this time, including when
/// it is idle. It exceeds the 600 s of Google's load balancers, which would otherwise reuse a closed
/// connection. A shorter time would not stop a caller from holding a connection with cheap requests.
const HEADERS_WAIT: Duration = Duration::from_secs(620);

/// Serves until `stop` becomes true, then waits for in-flight requests.
pub(super) async fn serve(mut limiter: ConnectionLimiter, routes: Router, mut stop: watch::Receiver<bool>) {
    let mut connections = JoinSet::new();
    let stopping = stop.clone();
    loop {
        tokio::select! {
            accepted = limiter.accept() => drop(connections.spawn(connection(accepted, routes.clone(),
                stopping.clone()))),
            Some(_) = connections.join_next() => {}
            () = stopped(&mut stop) => break,
        }
    }
    drop(limiter);
    while connections.join_next().await.is_some() {}
}

async fn connection(accepted: LimitedConnection, routes: Router, mut stop: watch::Receiver<bool>) {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEADERS_WAIT);
    let (routes, origin) = (
        TowerToHyperService::new(routes),
        CallOrigin { address: accepted.connect_info().remote_addr(), gateway: None },
    );
    let service = service_fn(move |mut request: hyper::Request<hyper::body::Incoming>| {
        request.extensions_mut().insert(origin);
        routes.call(request)
    });
    // A live tail upgrades to a WebSocket.
    let connection = builder.serve_connection(TokioIo::new(accepted), service).with_upgrades();
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = stopped(&mut stop) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "an HTTP connection ended");
    }
}
