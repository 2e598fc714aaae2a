//! A server process: the roles, plus the directory lock, listeners, authentication and signal handling.

use crate::descriptors;
use crate::report::Reporting;
use crate::{FatalNodeError, Node, NodeConfig, NodeError, NodeParts, PeerConfig};
use siltstone_api::{
    Alertmanager, AllowAllOnLoopback, AuditConfig, AuditError, AuditLog, AuthError, Authenticator,
    ChainedAuthenticator, Gateway, NamespacePolicy, OtlpMapping, ServeConfig, ServeError, Startup,
    StaticTokens,
};
use siltstone_core::{Clock, ErrorKind, SystemClock};
use siltstone_disk::{DirLock, LockError, RealDisk, lock_dir};
use siltstone_tls::{ServerFiles, ServerTls, TlsError};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle, JoinSet};

/// The configuration of a server process.
pub struct ProcessConfig {
    /// The roles and their storage.
    pub node: NodeConfig,
    /// The gRPC listen address. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The HTTP listen address. Default: the port after the gRPC port, or a free port if that is 0.
    pub listen_http: Option<SocketAddr>,
    /// The server certificate for gRPC and HTTP. Default: plaintext.
    pub tls: Option<ServerFiles>,
    /// The peer port, used only with an external metadata group.
    pub peers: PeerConfig,
    /// The address for metrics and health checks, served without authentication. Default: disabled.
    pub listen_metrics: Option<SocketAddr>,
    /// A file of tokens and their permissions. A non-loopback address requires this or `access`.
    pub tokens: Option<PathBuf>,
    /// The authenticator for callers that have none of these tokens.
    pub access: Option<Arc<dyn Authenticator>>,
    /// How OTLP resources are mapped to tags.
    pub mapping: OtlpMapping,
    /// How the entries of shippers are assigned to namespaces.
    pub namespaces: NamespacePolicy,
    /// Additional HTTP handlers, such as the web UI.
    pub gateway: Option<Gateway>,
    /// The audit log. Default: only deletes, on standard output.
    pub audit: Option<AuditConfig>,
    /// The destination of alerts. Default: rules are not evaluated.
    pub alertmanager: Option<Arc<Alertmanager>>,
}

impl ProcessConfig {
    /// Returns a configuration for local callers, who have all permissions.
    #[must_use]
    pub fn new(node: NodeConfig, listen: SocketAddr) -> Self {
        Self {
            node,
            listen,
            listen_http: None,
            peers: PeerConfig::default(),
            listen_metrics: None,
            tls: None,
            tokens: None,
            access: None,
            mapping: OtlpMapping::default(),
            namespaces: NamespacePolicy::default(),
            gateway: None,
            audit: None,
            alertmanager: None,
        }
    }
}

/// An error starting or running a server process.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The gRPC port is the highest port, so there is no default HTTP port.
    #[error(
        "failed to listen on {grpc}: there is no next port for HTTP; specify an address with --listen-http"
    )]
    NoNextPort {
        /// The gRPC listen address.
        grpc: SocketAddr,
    },
    /// The peer port could not be opened.
    #[error("failed to listen for other indexers on {listen}: {reason}")]
    Peers {
        /// The listen address.
        listen: SocketAddr,
        /// The cause and how to fix it.
        reason: String,
    },
    /// Authentication could not be configured.
    #[error(transparent)]
    Auth(#[from] AuthError),
    /// The audit log could not be opened.
    #[error(transparent)]
    Audit(#[from] AuditError),
    /// The TLS certificate could not be loaded.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory could not be created.
    #[error("failed to create data directory {}: {source}; choose another with --data", path.display())]
    Data {
        /// The directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The data directory could not be locked.
    #[error("{error}{cause}\n  help: {help}", error = .0, cause = lock_cause(.0), help = lock_help(.0))]
    Lock(#[from] LockError),
    /// Listening or serving failed.
    #[error(transparent)]
    Serve(#[from] ServeError),
    /// A listener has no address.
    #[error("failed to get the listen address: {0}")]
    Listen(io::Error),
    /// The roles failed to start.
    #[error(transparent)]
    Node(#[from] Box<NodeError>),
    /// A stop signal arrived during startup.
    #[error("startup was interrupted by a stop signal")]
    Interrupted,
    /// Signal handlers could not be installed.
    #[error("failed to install signal handlers: {0}")]
    Signals(io::Error),
    /// The server task ended unexpectedly, which is a bug.
    #[error("the server task failed: {0}")]
    Ended(JoinError),
}

impl ProcessError {
    /// Classifies the error for the caller.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NoNextPort { .. } | Self::Peers { .. } | Self::Auth(_) | Self::Audit(_) | Self::Tls(_) => {
                ErrorKind::InvalidInput
            }
            Self::Data { source, .. } if source.kind() == io::ErrorKind::PermissionDenied => {
                ErrorKind::PermissionDenied
            }
            Self::Data { .. } | Self::Listen(_) => ErrorKind::Unavailable,
            Self::Lock(error) => error.kind(),
            Self::Serve(error) => error.kind(),
            Self::Node(error) => error.kind(),
            Self::Interrupted => ErrorKind::Unavailable,
            Self::Signals(_) | Self::Ended(_) => ErrorKind::Internal,
        }
    }
}

fn lock_cause(error: &LockError) -> String {
    std::error::Error::source(error).map_or_else(String::new, |cause| format!(": {cause}"))
}

const fn lock_help(error: &LockError) -> &'static str {
    match error {
        LockError::InUse { .. } => "stop the other process, or choose another directory with --data",
        LockError::Io { .. } => "make the directory writable by this process, or choose another with --data",
    }
}

/// The reason why a process should stop.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Stop {
    /// Ctrl-C or SIGTERM was received. Call [`Process::shutdown`] next.
    Signal,
    /// The state of the disk or the group is unknown. Exit immediately: nothing more may be acknowledged, not
    /// even during a graceful shutdown.
    Fatal(FatalNodeError),
    /// The server has stopped.
    Ended,
}

/// A running server process.
pub struct Process {
    /// The gRPC address.
    pub grpc: SocketAddr,
    /// The HTTP address.
    pub http: SocketAddr,
    node: Node,
    reporting: Reporting,
    audit: Option<AuditLog>,
    metering: JoinSet<()>,
    stop: watch::Sender<bool>,
    served: JoinHandle<Result<(), ServeError>>,
    fatal: watch::Receiver<Option<FatalNodeError>>,
    signals: Signals,
    _lock: DirLock,
}

/// Handlers for Ctrl-C and SIGTERM. They are installed first, because PID 1 in a container has no default
/// handlers.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn hear() -> Result<Self, ProcessError> {
        let hear = |kind| signal(kind).map_err(ProcessError::Signals);
        Ok(Self { interrupt: hear(SignalKind::interrupt())?, terminate: hear(SignalKind::terminate())? })
    }

    async fn stop(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

impl Process {
    /// Starts the roles and serves requests. Listens immediately, and reports why it is not ready until
    /// startup completes.
    ///
    /// # Errors
    /// Nothing is left running after an error.
    pub async fn start(config: ProcessConfig) -> Result<Self, ProcessError> {
        let mut signals = Signals::hear()?;
        let ProcessConfig {
            mut node,
            listen,
            listen_http,
            peers,
            listen_metrics,
            tls,
            tokens,
            access,
            mapping,
            namespaces,
            gateway,
            audit,
            alertmanager,
        } = config;
        let listen_http = match listen_http {
            Some(addr) => addr,
            None => SocketAddr::new(listen.ip(), port_after(listen)?),
        };
        crate::memory::limit_huge_pages(node.memory_bytes_max);
        let descriptors = descriptors::raise_limit();
        let tokens = tokens
            .map(|path| StaticTokens::from_file(&path))
            .transpose()?
            .map(|tokens| Arc::new(tokens) as Arc<dyn Authenticator>);
        let authenticator: Arc<dyn Authenticator> = match (tokens, access) {
            (Some(tokens), Some(access)) => Arc::new(ChainedAuthenticator(tokens, access)),
            (Some(known), None) | (None, Some(known)) => known,
            (None, None) => Arc::new(AllowAllOnLoopback::for_binds(&[listen, listen_http])?),
        };
        let tls = tls.map(ServerTls::open).transpose()?;
        let lock = lock(&node.data)?;
        let audit = Some(AuditLog::open(&audit.unwrap_or(AuditConfig::DELETES_ONLY))?);
        // Bind before opening the data, so that an address in use is reported immediately.
        let (grpc, http) = (siltstone_api::bind(listen)?, siltstone_api::bind(listen_http)?);
        let addr = |listener: &TcpListener| listener.local_addr().map_err(ProcessError::Listen);
        let (grpc_addr, http_addr) = (addr(&grpc)?, addr(&http)?);
        if node.group.is_some() {
            node.peers = Some(peers.bind()?);
        }
        let clock: Arc<dyn Clock> = Arc::new(SystemClock);
        let (fatal_sender, fatal) = watch::channel(None);
        let startup = Startup::default();
        let reporting = Reporting::start(listen_metrics, node.memory_bytes_max)?;
        let (waits, reporter) = (startup.clone(), reporting.clone());
        let parts = NodeParts {
            disk: Arc::new(RealDisk),
            clock: clock.clone(),
            random: RandomState::new().build_hasher().finish(),
            on_fatal: Arc::new(move |cause| drop(fatal_sender.send(Some(cause)))),
            on_wait: Arc::new(move |reason| {
                reporter.wait(&reason);
                waits.wait(reason);
            }),
        };
        let (stop, stopped) = watch::channel(false);
        let config = ServeConfig {
            grpc,
            http,
            tls,
            authenticator,
            mapping,
            namespaces,
            gateway,
            audit: audit.clone(),
            alertmanager: alertmanager.clone(),
            connections_max: descriptors::connections_max(descriptors),
        };
        let served = tokio::spawn(siltstone_api::serve(config, startup.clone(), clock, stopped));
        let node = tokio::select! {
            node = Node::start(node, parts) => node.map_err(|error| ProcessError::from(Box::new(error))),
            () = signals.stop() => Err(ProcessError::Interrupted),
        };
        match node {
            Ok(node) => {
                startup.open(node.indexer().backend()).await;
                reporting.begin(node.running(), audit.clone(), alertmanager);
                let metering = JoinSet::from_iter([node.indexer().costs().clone().run()]);
                Ok(Self {
                    grpc: grpc_addr,
                    http: http_addr,
                    node,
                    reporting,
                    audit,
                    metering,
                    stop,
                    served,
                    fatal,
                    signals,
                    _lock: lock,
                })
            }
            Err(error) => {
                served.abort();
                let _ = served.await;
                Err(error)
            }
        }
    }

    /// Waits for Ctrl-C or SIGTERM, a storage or GPU failure, or the loss of the metadata group. Everything
    /// keeps running until the caller acts.
    ///
    /// # Errors
    /// Returns an error if the server failed.
    pub async fn wait(&mut self) -> Result<Stop, ProcessError> {
        let gpu = self.node.indexer().gpu_worker().cloned();
        tokio::select! {
            Some(error) = async { Some(gpu?.failure().await) } =>
                Ok(Stop::Fatal(FatalNodeError::Gpu { cause: error.to_string() })),
            () = self.signals.stop() => Ok(Stop::Signal),
            end = fatal(&mut self.fatal) => Ok(Stop::Fatal(end)),
            ended = &mut self.served => {
                ended.map_err(ProcessError::Ended)??;
                Ok(Stop::Ended)
            }
        }
    }

    /// Returns the address for metrics and health checks, if enabled.
    #[must_use]
    pub const fn metrics(&self) -> Option<SocketAddr> {
        self.reporting.address()
    }

    /// Stops the server and all roles.
    pub async fn shutdown(self) {
        // An error means that the server has already stopped.
        let _ = self.stop.send(true);
        self.node.indexer().cluster().leave().await;
        if !self.served.is_finished() {
            let _ = self.served.await;
        }
        if let Some(audit) = &self.audit {
            audit.flush().await;
        }
        self.node.indexer().gpu_pool().close().await;
        drop(self.metering);
        self.node.indexer().costs().save_last().await;
        self.reporting.end();
        self.node.shutdown().await;
    }
}

/// Waits for Ctrl-C or SIGTERM. Once a process has been started, these signals no longer terminate the binary
/// by default.
pub async fn wait_for_stop_signal() -> Result<(), ProcessError> {
    Signals::hear()?.stop().await;
    Ok(())
}

async fn fatal(end: &mut watch::Receiver<Option<FatalNodeError>>) -> FatalNodeError {
    match end.wait_for(Option::is_some).await.map(|end| end.clone()) {
        Ok(Some(end)) => end,
        _ => std::future::pending().await,
    }
}

/// Returns the default HTTP port: the one after the gRPC port, or 0 if that is 0.
fn port_after(grpc: SocketAddr) -> Result<u16, ProcessError> {
    match grpc.port() {
        0 => Ok(0),
        port => port.checked_add(1).ok_or(ProcessError::NoNextPort { grpc }),
    }
}

fn lock(data: &Path) -> Result<DirLock, ProcessError> {
    std::fs::create_dir_all(data).map_err(|source| ProcessError::Data { path: data.to_owned(), source })?;
    Ok(lock_dir(data)?)
}
