//! The gRPC server of a member.

use crate::MetadataNode;
use crate::serve::group::GroupService;
use crate::serve::peers::PeersService;
use crate::serve::tls::{TlsError, TlsFiles};
use crate::serve::transport::GrpcTransport;
use crate::serve::watch::Watchers;
use futures::TryStreamExt;
use futures::future::BoxFuture;
use siltstone_core::Incarnation;
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_publish::PublishMonitor;
use siltstone_proto::metadata::MESSAGE_BYTES_MAX;
use siltstone_proto::metadata::v1::group_server::GroupServer;
use siltstone_proto::metadata::v1::peers_server::PeersServer;
use siltstone_tls::{Connection, Protocol, ServerStream};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::server::NamedService;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

/// The grace period for calls in flight at shutdown.
const DRAIN: Duration = Duration::from_secs(2);

/// How often the health service checks the member's readiness.
const HEALTH_EVERY: Duration = Duration::from_millis(500);

/// The server's configuration.
pub struct ServeConfig {
    /// The listener.
    pub listener: TcpListener,
    /// The member id.
    pub node_id: u64,
    /// Mutual TLS. Use `None` only if no untrusted client can reach the listener.
    pub tls: Option<TlsFiles>,
    /// The member's transport. The server sets the group's incarnation on it.
    pub transport: Arc<GrpcTransport>,
    /// The publisher's statistics, if the member publishes to an object store.
    pub publishing: Option<Arc<PublishMonitor>>,
}

/// An error starting or running the server.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// TLS could not be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Our own service descriptors are invalid, which is a bug.
    #[error("failed to set up server reflection: {0}")]
    Reflection(String),
    /// The gRPC server failed.
    #[error("failed to serve gRPC: {0}")]
    Grpc(#[from] tonic::transport::Error),
}

/// Serves a member until `stop` becomes `true`.
pub fn serve(
    config: ServeConfig,
    node: MetadataNode,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    // Boxed so that it is compiled once. An `async fn` is compiled again in every crate that awaits it, and
    // this one pulls in all services.
    Box::pin(serve_here(config, node, stop))
}

async fn serve_here(
    config: ServeConfig,
    node: MetadataNode,
    mut stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    let ServeConfig { listener, node_id, tls, transport, publishing } = config;
    let (health, health_service) = tonic_health::server::health_reporter();
    report_health(&health, false).await;
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(siltstone_proto::METADATA_FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let unreadable = |error: tonic_reflection::server::Error| ServeError::Reflection(error.to_string());
    // Many clients still use the older reflection API.
    let (reflection, reflection_old) =
        (reflection().build_v1().map_err(unreadable)?, reflection().build_v1alpha().map_err(unreadable)?);
    let tls = tls.map(|files| files.server()).transpose()?;
    let server = Server::builder().http2_keepalive_interval(Some(Duration::from_secs(30)));
    let peers = PeersServer::new(PeersService { node: node.clone(), node_id })
        .max_decoding_message_size(MESSAGE_BYTES_MAX);
    let group = GroupService { node: node.clone(), watchers: Watchers::new(node.clone()), publishing };
    let group = GroupServer::new(group).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let routes = Routes::new(reflection)
        .add_service(reflection_old)
        .add_service(health_service)
        .add_service(peers)
        .add_service(group);

    let watched = tokio::spawn(async move {
        loop {
            report_health(&health, node.not_ready().await.is_none()).await;
            if node.incarnation() != Incarnation(0) {
                transport.set_incarnation(node.incarnation());
            }
            tokio::time::sleep(HEALTH_EVERY).await;
        }
    });
    let mut stopped = stop.clone();
    // A custom listener ignores the builder's TCP settings. Without `TCP_NODELAY`, responses wait 40 ms for a
    // delayed ACK.
    let incoming = TcpIncoming::from(listener).with_nodelay(Some(true)).map_ok(move |stream| match &tls {
        Some(tls) => Box::new(tls.accept(stream, Protocol::Http2)) as Box<dyn Connection>,
        None => Box::new(ServerStream::plain(stream)),
    });
    let shutdown = Box::pin(async move {
        // An error means that the sender was dropped, which also stops the server.
        let _ = stop.wait_for(|stop| *stop).await;
    });
    let served = siltstone_tls::serve(server, routes, Box::pin(incoming), Some(shutdown));
    let outcome = tokio::select! {
        outcome = served => outcome.map_err(Into::into),
        () = async {
            let _ = stopped.wait_for(|stop| *stop).await;
            tokio::time::sleep(DRAIN).await;
        } => Ok(()),
    };
    watched.abort();
    outcome
}

/// Sets the health status of the group service and of the whole server, which probes request with an empty
/// name.
async fn report_health(health: &HealthReporter, is_ready: bool) {
    let status = if is_ready { ServingStatus::Serving } else { ServingStatus::NotServing };
    for service in ["", GroupServer::<GroupService>::NAME] {
        health.set_service_status(service, status).await;
    }
}
