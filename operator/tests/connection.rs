//! Connects Siltstone's client to a cluster, either through its Service or directly to every indexer.

use crate::failure::{Context, Failure, Result};
use crate::tunnel::ServiceTunnel;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Api, ListParams};
use parking_lot::Mutex;
use siltstone_client::{Authorities, Client, ClientConfig};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tonic::{Response, Status};

/// The call timeout. A connection to a pod on a lost node hangs instead of failing.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const GRPC_PORT: u16 = 7070;

/// The interval at which the client re-resolves a name.
const RESOLVE_EVERY: Duration = Duration::from_secs(2);

/// The destination of calls.
pub(crate) enum Route {
    /// One address, behind which Kubernetes selects a pod for each connection.
    Service(ServiceTunnel),
    /// All addresses of the headless Service.
    Pods(watch::Receiver<String>),
}

impl Route {
    /// Follows a headless Service. This machine does not use the cluster's DNS, so it reads the
    /// EndpointSlices.
    pub(crate) fn pods(client: kube::Client, namespace: &str, service: &str) -> Self {
        let slices = Api::<EndpointSlice>::namespaced(client, namespace);
        let of_service = ListParams::default().labels(&format!("kubernetes.io/service-name={service}"));
        let (sender, receiver) = watch::channel(String::new());
        tokio::spawn(async move {
            while !sender.is_closed() {
                let endpoints = slices
                    .list(&of_service)
                    .await
                    .into_iter()
                    .flatten()
                    .flat_map(|slice| slice.endpoints)
                    .flatten();
                let ready = endpoints.filter(|endpoint| {
                    endpoint.conditions.as_ref().is_some_and(|conditions| conditions.ready == Some(true))
                });
                let addresses: BTreeSet<_> = ready
                    .flat_map(|endpoint| endpoint.addresses)
                    .map(|ip| format!("https://{ip}:{GRPC_PORT}"))
                    .collect();
                if !addresses.is_empty() {
                    sender.send_replace(Vec::from_iter(addresses).join(","));
                }
                tokio::time::sleep(RESOLVE_EVERY).await;
            }
        });
        Self::Pods(receiver)
    }

    pub(crate) fn address(&self) -> String {
        match self {
            Self::Service(door) => format!("https://127.0.0.1:{}", door.port),
            Self::Pods(addresses) => addresses.borrow().clone(),
        }
    }
}

/// The route to a cluster, and the settings for verifying its certificate.
pub(crate) struct Server {
    pub(crate) route: Route,
    pub(crate) name: String,
    pub(crate) authority: PathBuf,
}

impl Server {
    /// Connects with a token.
    pub(crate) async fn connect(&self, token: &str) -> Result<Client> {
        let mut config = ClientConfig::new(self.route.address());
        config.token = Some(token.to_owned());
        config.call_timeout = Some(CALL_TIMEOUT);
        config.authorities = Authorities::File(self.authority.clone());
        config.server_name = Some(self.name.clone());
        Client::connect(&config).await.context("connect to the search cluster")
    }
}

/// One user's client, reused across calls. It never retries, so a failure here is a failure that a user would
/// see.
pub(crate) struct Connection {
    server: Arc<Server>,
    token: String,
    /// The client, and the address that it was created for.
    client: Mutex<Option<(String, Client)>>,
}

impl Connection {
    pub(crate) fn new(server: &Arc<Server>, token: String) -> Self {
        Self { server: server.clone(), token, client: Mutex::default() }
    }

    /// Returns the existing client, or creates one.
    pub(crate) async fn client(&self) -> Result<Client> {
        let address = self.server.route.address();
        let known = self.client.lock().clone().filter(|(known, _)| *known == address);
        if let Some((_, client)) = known {
            return Ok(client);
        }
        let client = self.server.connect(&self.token).await?;
        *self.client.lock() = Some((address, client.clone()));
        Ok(client)
    }

    /// Unwraps a call's result. After a failure, only a new connection lets a Service select another pod.
    pub(crate) fn unwrap_response<T>(&self, outcome: std::result::Result<Response<T>, Status>) -> Result<T> {
        if outcome.is_err() && matches!(self.server.route, Route::Service(_)) {
            *self.client.lock() = None;
        }
        outcome
            .map(Response::into_inner)
            .map_err(|status| Failure::new(format!("{:?}: {}", status.code(), status.message())))
    }
}
