//! Lets the server listen before the indexer is ready. Until then, calls are rejected with the reason, and
//! connections stay open.
//!
//! Clients can thus distinguish a starting server from a dead one and retry by themselves. Not handled here:
//! the startup steps (`siltstone-node`).

use super::otlp;
use crate::Backend;
use axum::Router;
use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use siltstone_core::ErrorKind;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;

/// The startup state of a server that is already listening. Clones share it.
#[derive(Clone)]
pub struct Startup {
    stage: watch::Sender<StartupStage>,
}

#[derive(Clone)]
enum StartupStage {
    /// The indexer is not ready, for this reason.
    Waiting(String),
    /// The indexer is ready but not served yet.
    Ready(Backend),
    /// The indexer is being served.
    Open,
}

impl Default for Startup {
    fn default() -> Self {
        Self { stage: watch::Sender::new(StartupStage::Waiting("it is starting".to_owned())) }
    }
}

impl Startup {
    /// Sets the reason that is reported to callers.
    pub fn wait(&self, reason: String) {
        self.stage.send_replace(StartupStage::Waiting(reason));
    }

    /// Hands the indexer to the server and returns once it is being served.
    pub async fn open(&self, backend: Backend) {
        let mut stage = self.stage.subscribe();
        self.stage.send_replace(StartupStage::Ready(backend));
        // Cannot fail, because `self` holds a sender.
        let _ = stage.wait_for(|stage| matches!(stage, StartupStage::Open)).await;
    }

    pub(super) async fn backend(&self) -> Backend {
        let ready = self
            .stage
            .subscribe()
            .wait_for(|stage| matches!(stage, StartupStage::Ready(_)))
            .await
            .map(|stage| stage.clone());
        match ready {
            Ok(StartupStage::Ready(backend)) => backend,
            _ => std::future::pending().await,
        }
    }

    /// Marks the indexer as being served.
    pub(super) fn opened(&self) {
        self.stage.send_replace(StartupStage::Open);
    }

    fn reason(&self) -> String {
        match &*self.stage.borrow() {
            StartupStage::Waiting(reason) => reason.clone(),
            StartupStage::Ready(_) | StartupStage::Open => "it is almost ready".to_owned(),
        }
    }
}

/// Routes that are set after the server starts. Clones share them.
#[derive(Clone)]
pub(super) struct LateRoutes {
    routes: Arc<OnceLock<Router>>,
    startup: Startup,
}

impl LateRoutes {
    pub(super) fn new(startup: Startup) -> Self {
        Self { routes: Arc::default(), startup }
    }

    /// Starts serving these routes.
    pub(super) fn open(&self, routes: Router) {
        // There is only one indexer, so this is called once.
        let _ = self.routes.set(routes);
    }

    /// Returns a gRPC router that rejects calls until the routes are set.
    pub(super) fn grpc(self) -> Router {
        self.or_else(|_, reason| {
            let (parts, ()) = Status::unavailable(not_ready_message(&reason)).into_http::<()>().into_parts();
            Response::from_parts(parts, Body::empty()).into_response()
        })
    }

    /// Returns an HTTP router that rejects requests until the routes are set.
    pub(super) fn http(self) -> Router {
        self.or_else(|request, reason| match request.uri().path() {
            "/ready" => otlp::not_ready(&reason),
            path if path.starts_with("/api/v1/") => {
                let body =
                    serde_json::json!({"error": not_ready_message(&reason), "code": "service_unavailable"});
                (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")], axum::Json(body))
                    .into_response()
            }
            _ => otlp::rejection(request.headers(), ErrorKind::Unavailable, not_ready_message(&reason)),
        })
    }

    /// Rejects requests with the startup reason until the routes are set.
    fn or_else(self, reject: fn(&Request, String) -> Response) -> Router {
        Router::new().fallback(move |request: Request| {
            let late = self.clone();
            async move {
                match late.routes.get() {
                    Some(routes) => into_response(routes.clone().call(request).await),
                    None => reject(&request, late.startup.reason()),
                }
            }
        })
    }
}

fn not_ready_message(reason: &str) -> String {
    format!("the server is not ready: {reason}; the call was not processed, so try again")
}

fn into_response(response: Result<Response, Infallible>) -> Response {
    match response {
        Ok(response) => response,
        Err(never) => match never {},
    }
}
