//! The gRPC and HTTP APIs of a test's indexer.

use crate::TestIndexer;
use siltstone_api::{Authenticator, OtlpMapping, ServeConfig, ServeError, Startup, bind, serve};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::transport::{Channel, Endpoint};

/// The largest exports take many seconds without optimization.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

/// Serves an indexer on loopback until it is stopped or dropped.
pub struct TestServer {
    /// The indexer that is served.
    pub indexer: TestIndexer,
    /// A connection to the gRPC port, with the user agent `sdk/1.0`.
    pub channel: Channel,
    /// The HTTP port.
    pub http: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<Result<(), ServeError>>,
}

impl TestServer {
    /// Starts serving on free ports.
    pub async fn start(indexer: TestIndexer, authenticator: Arc<dyn Authenticator>) -> Self {
        let [grpc, http] =
            [(); 2].map(|()| bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("a free port"));
        let [grpc_address, http_address] =
            [&grpc, &http].map(|listener| listener.local_addr().expect("a bound address"));
        let config = ServeConfig {
            grpc,
            http,
            tls: None,
            authenticator,
            mapping: OtlpMapping::default(),
            namespaces: Default::default(),
            gateway: None,
            audit: None,
            alertmanager: None,
            connections_max: 100,
        };
        let startup = Startup::default();
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(serve(config, startup.clone(), indexer.clock.clone(), stopped));
        startup.open(indexer.backend()).await;
        let channel = Endpoint::from_shared(format!("http://{grpc_address}"))
            .and_then(|endpoint| endpoint.user_agent("sdk/1.0"))
            .expect("a valid endpoint")
            .timeout(CALL_TIMEOUT)
            .connect_lazy();
        Self { indexer, channel, http: http_address, stop, task }
    }

    /// Shuts down gracefully.
    pub async fn stop(self) {
        drop(self.channel);
        self.stop.send(true).expect("the server is running");
        self.task.await.expect("the server does not panic").expect("the server stops cleanly");
    }
}
