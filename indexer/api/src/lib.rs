//! The public API: gRPC services with reflection and health, OTLP over gRPC and HTTP, Loki's HTTP API, and
//! Elasticsearch's bulk API.
//!
//! An [`Authenticator`] identifies the caller first, and determines its permissions once the call's
//! namespaces are known. Not handled here: query execution (`siltstone-search`) and ingestion
//! (`siltstone-ingest`).

mod admin;
mod alerts;
mod audit;
mod backend;
mod call_metrics;
mod caller;
mod cluster_rejections;
mod connection_limiter;
mod convert;
mod costs;
mod decoded_size;
mod delete;
mod elasticsearch;
mod export;
mod flatten;
mod health;
mod http1;
mod indexes;
mod ingest;
mod ingest_rules;
mod logql_search;
mod loki;
mod meter;
mod missing_role;
mod models;
mod otlp;
mod owners;
mod prepared;
mod raw_call;
mod read_positions;
mod rejection_log;
mod request;
mod retention;
mod revoked;
mod search;
mod sign_in;
mod startup;
mod status;
mod suspects;
mod table;
mod tenant;
mod write_limits;

pub use alerts::{AlertError, Alertmanager};
pub use audit::{AuditConfig, AuditCounts, AuditError, AuditLevel, AuditLog};
pub use backend::{Backend, BackgroundJobs, RequestConfig};
pub use call_metrics::CallMetrics;
pub use loki::entry_of_loki_export;
pub use otlp::{OtlpMapping, entry_of_otlp_export};
pub use siltstone_access::{
    AllowAllOnLoopback, AuthError, Authenticator, ChainedAuthenticator, StaticTokens,
};
pub use startup::Startup;
pub use tenant::NamespacePolicy;

use admin::AdminService;
use alerts::{AlertsService, Scheduler};
use axum::Router;
use axum::middleware::from_fn_with_state;
use connection_limiter::{ConnectionLimiter, FirstBytesTimeout};
use costs::CostsService;
use futures::future::BoxFuture;
use ingest::{IngestRoutes, IngestService};
use ingest_rules::IngestRulesService;
use loki::Loki;
use meter::{RequestMeter, measure};
use missing_role::MissingRoleService;
use otlp::{OtlpReceiver, OtlpService};
use rejection_log::RejectionLog;
use search::SearchService;
use siltstone_core::{Clock, ErrorKind};
use siltstone_proto::v1::admin_server::AdminServer;
use siltstone_proto::v1::alerts_server::AlertsServer;
use siltstone_proto::v1::costs_server::CostsServer;
use siltstone_proto::v1::ingest_rules_server::IngestRulesServer;
use siltstone_proto::v1::ingest_server::IngestServer;
use siltstone_proto::v1::search_server::SearchServer;
use siltstone_runtime::roles::Role;
use siltstone_search::logql::LogQlEngine;
use siltstone_search::native::SearchEngine;
use siltstone_tls::{Protocol, ServerTls};
use startup::LateRoutes;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tonic::service::Routes;
use tonic::transport::Server;

/// How long in-flight calls may continue after a shutdown request.
const DRAIN: Duration = Duration::from_secs(5);

/// The length of the HTTP/2 connection preface. Source: RFC 9113, section 3.4.
const HTTP2_PREFACE_BYTES: usize = 24;

/// A connection that has not sent its first bytes within this time is closed.
const HELLO_WAIT: Duration = Duration::from_secs(30);

/// Builds additional HTTP routes on top of the given gRPC services, so that their callers get the same
/// permissions, limits and metrics.
pub type Gateway = fn(Router) -> Router;

/// Server configuration.
pub struct ServeConfig {
    /// The gRPC listener.
    pub grpc: TcpListener,
    /// The HTTP listener.
    pub http: TcpListener,
    /// The certificate of both listeners, or `None` for plaintext.
    pub tls: Option<ServerTls>,
    /// Authenticates callers.
    pub authenticator: Arc<dyn Authenticator>,
    /// How OTLP resources become tags.
    pub mapping: OtlpMapping,
    /// How the entries of shippers are assigned to namespaces.
    pub namespaces: NamespacePolicy,
    /// The maximum number of open connections across both listeners.
    pub connections_max: usize,
    /// Additional routes for the HTTP listener.
    pub gateway: Option<Gateway>,
    /// The audit log, if there is one.
    pub audit: Option<AuditLog>,
    /// The destination of alerts. Without one, rules are stored but not evaluated.
    pub alertmanager: Option<Arc<Alertmanager>>,
}

/// A failure to start or run the server.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// An address can't be bound.
    #[error(
        "failed to listen on {addr}: {source}; choose another address with --listen, or stop the process \
         that uses it"
    )]
    Bind {
        /// The address.
        addr: SocketAddr,
        /// The cause.
        source: std::io::Error,
    },
    /// The built-in service descriptors are invalid. This is a bug.
    #[error("failed to set up server reflection: {0}")]
    Reflection(String),
    /// The gRPC server failed.
    #[error("failed to serve gRPC: {0}")]
    Grpc(#[from] tonic::transport::Error),
}

impl ServeError {
    /// Returns the error category.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Bind { .. } | Self::Grpc(_) => ErrorKind::Unavailable,
            Self::Reflection(_) => ErrorKind::Internal,
        }
    }
}

/// Binds an address.
///
/// # Errors
/// [`ServeError::Bind`], which includes the address.
pub fn bind(addr: SocketAddr) -> Result<TcpListener, ServeError> {
    siltstone_tls::listen(addr).map_err(|source| ServeError::Bind { addr, source })
}

/// Serves until `stop` becomes true, then briefly drains in-flight calls. It listens immediately and rejects
/// calls until the indexer is ready.
pub fn serve(
    config: ServeConfig,
    startup: Startup,
    clock: Arc<dyn Clock>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    // Boxed so that it is compiled once. An `async fn` is compiled again in every crate that awaits it, and
    // this one includes all services.
    Box::pin(serve_here(config, startup, clock, stop))
}

async fn serve_here(
    config: ServeConfig,
    startup: Startup,
    clock: Arc<dyn Clock>,
    mut stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    let ServeConfig {
        grpc,
        http,
        tls,
        authenticator,
        mapping,
        namespaces,
        connections_max,
        gateway,
        audit,
        alertmanager,
    } = config;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let own_url = format!("{scheme}://localhost:{}", http.local_addr().map_or(0, |address| address.port()));
    let auditor = audit.map(|log| (log, clock.clone()));
    let (health, health_service) = tonic_health::server::health_reporter();
    health::begin(&health).await;
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(siltstone_proto::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let wrong = |error: tonic_reflection::server::Error| ServeError::Reflection(error.to_string());
    // Postman and Evans use the older service name.
    let (reflection, older) =
        (reflection().build_v1().map_err(wrong)?, reflection().build_v1alpha().map_err(wrong)?);
    let stopping = stop.clone();
    let (late_grpc, late_http) = (LateRoutes::new(startup.clone()), LateRoutes::new(startup.clone()));
    let routes = Routes::from(late_grpc.clone().grpc())
        .add_service(reflection)
        .add_service(older)
        .add_service(health_service);
    // The default of 16 KiB would reject OIDC tokens with many groups, which may have twice that.
    let server = Server::builder()
        .http2_keepalive_interval(Some(Duration::from_secs(30)))
        .http2_max_header_list_size(64 << 10);
    let places = Arc::new(Semaphore::new(connections_max));
    let mut grpc_stop = stop.clone();
    let grpc = ConnectionLimiter::new(
        grpc,
        places.clone(),
        FirstBytesTimeout { bytes: HTTP2_PREFACE_BYTES, wait: HELLO_WAIT },
    )
    .with_tls(tls.as_ref(), Protocol::Http2);
    let http = ConnectionLimiter::new(http, places, FirstBytesTimeout { bytes: 1, wait: HELLO_WAIT })
        .with_tls(tls.as_ref(), Protocol::Http1);
    let incoming = futures::stream::unfold(grpc, |mut limiter| async move {
        let accepted: Box<dyn siltstone_tls::Connection> = Box::new(limiter.accept().await);
        Some((Ok(accepted), limiter))
    });
    let grpc_stop = Box::pin(async move { stopped(&mut grpc_stop).await });
    let grpc = siltstone_tls::serve(server, routes, Box::pin(incoming), Some(grpc_stop));
    let http = http1::serve(http, late_http.clone().http(), stop.clone());
    let served = async { tokio::join!(grpc, http).0.map_err(ServeError::from) };
    let opened = async {
        let backend = startup.backend().await;
        let (grpc, http) =
            services(&backend, &authenticator, tls, mapping, namespaces, clock.clone(), stopping);
        let alerts = AlertsService {
            engine: search_engine(&backend, &clock),
            metadata: backend.views.metadata().clone(),
            authenticator: authenticator.clone(),
            has_destination: alertmanager.is_some(),
        };
        alerts.serve_operator(&backend.cluster);
        retention::serve_operator(&backend.cluster, backend.views.metadata(), &clock, &auditor);
        let mut alerting = JoinSet::new();
        let grpc = match backend.roles.check(Role::Search) {
            Ok(()) => {
                if let Some(destination) = alertmanager {
                    let AlertsService { engine, metadata, .. } = alerts.clone();
                    let base_url = destination.external_url.clone().unwrap_or(own_url);
                    let cluster = backend.cluster.clone();
                    alerting
                        .spawn(Scheduler { engine, metadata, cluster, clock, destination, base_url }.run());
                }
                grpc.add_service(AlertsServer::new(alerts))
            }
            Err(reason) => grpc.add_service(MissingRoleService::<AlertsServer<AlertsService>>::new(&reason)),
        };
        let meter =
            RequestMeter { counters: backend.call_metrics.clone(), memory: backend.views.memory().clone() };
        let grpc = grpc.prepare().into_axum_router().layer(from_fn_with_state(meter.clone(), measure));
        let grpc = grpc.layer(from_fn_with_state(auditor.clone(), audit::record));
        let gateway = gateway.map(|gateway| gateway(grpc.clone())).unwrap_or_default();
        late_grpc.open(grpc);
        let http =
            http.layer(from_fn_with_state(meter, measure)).merge(sign_in::routes(authenticator.clone()));
        let http = http.layer(from_fn_with_state(auditor, audit::record));
        late_http.open(
            http.merge(gateway).layer(axum::middleware::from_fn(elasticsearch::handle_client_handshake)),
        );
        let (roles, ingest) = (backend.roles, backend.ingest.clone().ok());
        drop(backend);
        health::open(&health, roles).await;
        startup.opened();
        health::follow(health, ingest).await
    };
    tokio::select! {
        ended = served => ended,
        never = opened => match never {},
        () = async { stopped(&mut stop).await; tokio::time::sleep(DRAIN).await } => Ok(()),
    }
}

fn search_engine(backend: &Backend, clock: &Arc<dyn Clock>) -> SearchEngine {
    SearchEngine::new(backend.views.clone(), backend.models.clone(), clock.clone())
        .with_purge_deadline(backend.purge_deadline_ms)
        .with_usage(backend.usage.clone())
        .with_gpu_pool(backend.gpu_pool.clone())
        .priced_as(backend.costs.process())
}

/// Builds the gRPC and HTTP routes for an indexer's roles.
fn services(
    backend: &Backend,
    authenticator: &Arc<dyn Authenticator>,
    tls: Option<ServerTls>,
    mapping: OtlpMapping,
    namespaces: NamespacePolicy,
    clock: Arc<dyn Clock>,
    stop: watch::Receiver<bool>,
) -> (Routes, Router) {
    let rejections = RejectionLog::new(clock.clone());
    let metadata = backend.views.metadata().clone();
    indexes::serve_operator(&backend.cluster, &metadata);
    cluster_rejections::serve(&backend.cluster, &rejections);
    authenticator.use_owners(
        &(Arc::new(owners::ManifestOwners(metadata.clone())) as Arc<dyn siltstone_access::NamespaceOwners>),
    );
    let engine = search_engine(backend, &clock);
    let loki_search = backend.roles.check(Role::Search).map(|()| Loki {
        logql: LogQlEngine::new(engine.clone()),
        engine: engine.clone(),
        metadata: metadata.clone(),
        authenticator: authenticator.clone(),
        clock: clock.clone(),
        stop: stop.clone(),
    });
    let search = SearchService { engine: engine.clone(), authenticator: authenticator.clone(), stop };
    ingest_rules::serve_counts(backend);
    let rules = IngestRulesService {
        backend: backend.clone(),
        engine: engine.clone(),
        authenticator: authenticator.clone(),
    };
    let admin = AdminService {
        backend: backend.clone(),
        engine,
        authenticator: authenticator.clone(),
        rejections: rejections.clone(),
        tls,
        clock: clock.clone(),
    };
    let costs = CostsService {
        costs: backend.costs.clone(),
        metadata: metadata.clone(),
        authenticator: authenticator.clone(),
    };
    let routes = Routes::new(AdminServer::new(admin))
        .add_service(CostsServer::new(costs))
        .add_service(IngestRulesServer::new(rules));
    let routes = match backend.roles.check(Role::Search) {
        Ok(()) => routes.add_service(SearchServer::new(search)),
        Err(reason) => routes.add_service(MissingRoleService::<SearchServer<SearchService>>::new(&reason)),
    };
    let bytes_max = backend.requests.message_bytes_max;
    match backend.ingest.clone() {
        Ok(ingest) => {
            let service = IngestService {
                ingest: ingest.clone(),
                metadata: metadata.clone(),
                authenticator: authenticator.clone(),
                rejections: rejections.clone(),
            };
            let service = IngestRoutes::new(service, bytes_max);
            let otlp = OtlpReceiver {
                ingest,
                metadata,
                views: backend.views.clone(),
                authenticator: authenticator.clone(),
                mapping,
                namespaces,
                clock,
                rejections,
                deferred: Arc::default(),
                bytes_max,
            };
            let http = otlp::routes(otlp.clone())
                .merge(elasticsearch::routes(Ok(otlp.clone())))
                .merge(loki::routes(loki_search, Ok(otlp.clone())));
            (routes.add_service(service).add_service(OtlpService(otlp)), http)
        }
        Err(reason) => {
            let routes = routes
                .add_service(MissingRoleService::<IngestServer<IngestService>>::new(&reason))
                .add_service(MissingRoleService::<OtlpService>::new(&reason));
            (
                routes,
                otlp::routes_without_ingest(&reason)
                    .merge(elasticsearch::routes(Err(&reason)))
                    .merge(loki::routes(loki_search, Err(reason))),
            )
        }
    }
}

async fn stopped(stop: &mut watch::Receiver<bool>) {
    // A dropped sender also counts as a stop.
    let _ = stop.wait_for(|stop| *stop).await;
}
