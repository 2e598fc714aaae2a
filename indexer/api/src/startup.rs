//! Listening before there is anything to serve: calls are refused with the reason until the indexer is there, on connections that stay.
//!
//! Callers thus tell a server that waits from one that is dead, and go on by themselves. What is deliberately not here: what is waited for
//! (`siltstone-node`).

use super::otlp;
use axum::Router;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use siltstone_core::ErrorKind;
use siltstone_indexer::Indexer;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;

/// How far a server is that listens already. Clones share it.
#[derive(Clone)]
pub struct Startup {
    stage: watch::Sender<Stage>,
}

#[derive(Clone)]
enum Stage {
    /// There is nothing to serve yet, for this reason.
    Waiting(String),
    /// There is all of it.
    Ready(Indexer),
    /// It is served.
    Open,
}

impl Default for Startup {
    fn default() -> Self {
        Self { stage: watch::Sender::new(Stage::Waiting("it is starting".to_owned())) }
    }
}

impl Startup {
    /// Tells callers what is waited for.
    pub fn wait(&self, reason: String) {
        self.stage.send_replace(Stage::Waiting(reason));
    }

    /// Gives the server its indexer, and returns when that is served.
    pub async fn open(&self, indexer: Indexer) {
        let mut stage = self.stage.subscribe();
        self.stage.send_replace(Stage::Ready(indexer));
        // No error: a sender is here.
        let _ = stage.wait_for(|stage| matches!(stage, Stage::Open)).await;
    }

    pub(super) async fn indexer(&self) -> Indexer {
        let ready = self.stage.subscribe().wait_for(|stage| matches!(stage, Stage::Ready(_))).await.map(|stage| stage.clone());
        match ready {
            Ok(Stage::Ready(indexer)) => indexer,
            _ => std::future::pending().await,
        }
    }

    /// The indexer is served from now on.
    pub(super) fn opened(&self) {
        self.stage.send_replace(Stage::Open);
    }

    fn reason(&self) -> String {
        match &*self.stage.borrow() {
            Stage::Waiting(reason) => reason.clone(),
            Stage::Ready(_) | Stage::Open => "it is about to be".to_owned(),
        }
    }
}

/// Routes that are known later. Clones share them.
#[derive(Clone)]
pub(super) struct LateRoutes {
    routes: Arc<OnceLock<Router>>,
    startup: Startup,
}

impl LateRoutes {
    pub(super) fn new(startup: Startup) -> Self {
        Self { routes: Arc::default(), startup }
    }

    /// From now on these are served.
    pub(super) fn open(&self, routes: Router) {
        // There is one indexer, so one opening.
        let _ = self.routes.set(routes);
    }

    /// Until then gRPC's calls are refused.
    pub(super) fn grpc(self) -> Router {
        self.or_else(|_, reason| {
            let (parts, ()) = Status::unavailable(told(&reason)).into_http::<()>().into_parts();
            Response::from_parts(parts, Body::empty()).into_response()
        })
    }

    /// Until then HTTP's requests are refused.
    pub(super) fn http(self) -> Router {
        self.or_else(|request, reason| match request.uri().path() {
            "/ready" => otlp::not_ready(&reason),
            _ => otlp::refusal(request.headers(), ErrorKind::Unavailable, told(&reason)),
        })
    }

    /// Refuses with what is waited for, as long as there is nothing to route to.
    fn or_else(self, refuse: fn(&Request, String) -> Response) -> Router {
        Router::new().fallback(move |request: Request| {
            let late = self.clone();
            async move {
                match late.routes.get() {
                    Some(routes) => answered(routes.clone().call(request).await),
                    None => refuse(&request, late.startup.reason()),
                }
            }
        })
    }
}

fn told(reason: &str) -> String {
    format!("serve: the server is not ready: {reason}; nothing of the call was taken in: try again")
}

fn answered(answer: Result<Response, Infallible>) -> Response {
    match answer {
        Ok(answer) => answer,
        Err(never) => match never {},
    }
}
