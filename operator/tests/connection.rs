//! How the tests reach a search cluster with Siltstone's client: through its Service, or knowing every indexer.

use crate::door::Door;
use crate::failure::{Context, Failure, Result};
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

/// Calls that take longer are given up: a connection to a lost node's pod hangs rather than fails.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const GRPC_PORT: u16 = 7070;

/// As often as the client resolves a name.
const RESOLVE_EVERY: Duration = Duration::from_secs(2);

/// Where calls go.
pub(crate) enum Route {
    /// To one address, behind which Kubernetes chooses a pod for each connection.
    Service(Door),
    /// To all addresses of the headless Service.
    Pods(watch::Receiver<String>),
}

impl Route {
    /// Follows a headless Service. This machine does not ask the cluster's DNS, so it reads what that is made from.
    pub(crate) fn pods(client: kube::Client, namespace: &str, service: &str) -> Self {
        let slices = Api::<EndpointSlice>::namespaced(client, namespace);
        let of_service = ListParams::default().labels(&format!("kubernetes.io/service-name={service}"));
        let (sender, receiver) = watch::channel(String::new());
        tokio::spawn(async move {
            while !sender.is_closed() {
                let endpoints = slices.list(&of_service).await.into_iter().flatten().flat_map(|slice| slice.endpoints).flatten();
                let ready = endpoints.filter(|endpoint| endpoint.conditions.as_ref().is_some_and(|conditions| conditions.ready == Some(true)));
                let addresses: BTreeSet<_> = ready.flat_map(|endpoint| endpoint.addresses).map(|ip| format!("https://{ip}:{GRPC_PORT}")).collect();
                if !addresses.is_empty() {
                    sender.send_replace(Vec::from_iter(addresses).join(","));
                }
                tokio::time::sleep(RESOLVE_EVERY).await;
            }
        });
        Self::Pods(receiver)
    }

    fn address(&self) -> String {
        match self {
            Self::Service(door) => format!("https://127.0.0.1:{}", door.port),
            Self::Pods(addresses) => addresses.borrow().clone(),
        }
    }
}

/// The way to a search cluster, and how its certificate is checked.
pub(crate) struct Server {
    pub(crate) route: Route,
    pub(crate) name: String,
    pub(crate) authority: PathBuf,
}

impl Server {
    /// Connects as somebody.
    ///
    /// # Errors
    /// When nobody answers.
    pub(crate) async fn connect(&self, token: &str) -> Result<Client> {
        let mut config = ClientConfig::new(self.route.address());
        config.token = Some(token.to_owned());
        config.call_timeout = Some(CALL_TIMEOUT);
        config.authorities = Authorities::File(self.authority.clone());
        config.server_name = Some(self.name.clone());
        Client::connect(&config).await.context("connect to the search cluster")
    }
}

/// Somebody's client, kept from call to call. It repeats no call: what fails here has failed for a user of the client.
pub(crate) struct Connection {
    server: Arc<Server>,
    token: String,
    /// With the address that it was made for.
    client: Mutex<Option<(String, Client)>>,
}

impl Connection {
    pub(crate) fn new(server: &Arc<Server>, token: String) -> Self {
        Self { server: server.clone(), token, client: Mutex::default() }
    }

    /// The client that there is, or a new one.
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

    /// The answer of a call. After a failure, only a new connection lets a Service choose another pod.
    pub(crate) fn answer<T>(&self, outcome: std::result::Result<Response<T>, Status>) -> Result<T> {
        if outcome.is_err() && matches!(self.server.route, Route::Service(_)) {
            *self.client.lock() = None;
        }
        outcome.map(Response::into_inner).map_err(|status| Failure::new(format!("{:?}: {}", status.code(), status.message())))
    }
}
