//! A process that serves: roles, and all around them that is not about a command line: the directory's lock, listeners, callers' rights, signals.

use crate::descriptors;
use crate::report::Reporting;
use crate::{Node, NodeConfig, NodeEnd, NodeError, NodeParts, PeerConfig};
use siltstone_api::{AllowAllOnLoopback, AuthError, Authenticator, Either, Gateway, OtlpMapping, ServeConfig, ServeError, Startup, StaticTokens};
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

/// What a process serves, where, and to whom.
pub struct ProcessConfig {
    /// Its roles and what they work on.
    pub node: NodeConfig,
    /// Where gRPC listens. Port 0 chooses a free one.
    pub listen: SocketAddr,
    /// Where HTTP listens. Left out: gRPC's address with the next port, or a free one where gRPC's is 0.
    pub listen_http: Option<SocketAddr>,
    /// The certificate that both show. Left out: both speak in the clear.
    pub tls: Option<ServerFiles>,
    /// How it meets other indexers, where its metadata group runs elsewhere.
    pub peers: PeerConfig,
    /// Where metrics and health are served, to whoever comes. Left out: nowhere.
    pub listen_metrics: Option<SocketAddr>,
    /// A file of tokens and what each may do. This or `access` is needed for any address that is not loopback.
    pub tokens: Option<PathBuf>,
    /// Who tells apart the callers that have none of these tokens.
    pub access: Option<Arc<dyn Authenticator>>,
    /// How OTLP resources become tags.
    pub mapping: OtlpMapping,
    /// What else is served over HTTP, such as the web page.
    pub gateway: Option<Gateway>,
}

impl ProcessConfig {
    /// For callers on this machine, who may do everything.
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
            gateway: None,
        }
    }
}

/// Why a process does not start, or serves no longer.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// gRPC has the last port.
    #[error("listen on {grpc}: there is no next port for HTTP; say where it is to listen with --listen-http")]
    NoNextPort {
        /// Where gRPC is to listen.
        grpc: SocketAddr,
    },
    /// The port for other indexers is not to be had.
    #[error("listen for other indexers on {listen}: {reason}")]
    Peers {
        /// Where it is to be.
        listen: SocketAddr,
        /// Why not, and what mends it.
        reason: String,
    },
    /// Nobody can be told from others.
    #[error(transparent)]
    Auth(#[from] AuthError),
    /// There is no certificate to show.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory can't be made.
    #[error("make data directory {}: {source}; choose another with --data", path.display())]
    Data {
        /// The directory.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
    /// The data directory is another process's.
    #[error("{error}{cause}\n  help: {help}", error = .0, cause = lock_cause(.0), help = lock_help(.0))]
    Lock(#[from] LockError),
    /// Listening or serving.
    #[error(transparent)]
    Serve(#[from] ServeError),
    /// A listener has no address.
    #[error("listen: {0}")]
    Listen(io::Error),
    /// The roles do not start.
    #[error(transparent)]
    Node(#[from] Box<NodeError>),
    /// It was told to stop before it was ready.
    #[error("start: told to stop")]
    Asked,
    /// Nobody could tell the process to stop.
    #[error("listen for signals: {0}")]
    Signals(io::Error),
    /// The task that serves ended: a bug.
    #[error("serve: {0}")]
    Ended(JoinError),
}

impl ProcessError {
    /// What the caller should do about it.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NoNextPort { .. } | Self::Peers { .. } | Self::Auth(_) | Self::Tls(_) => ErrorKind::InvalidInput,
            Self::Data { source, .. } if source.kind() == io::ErrorKind::PermissionDenied => ErrorKind::PermissionDenied,
            Self::Data { .. } | Self::Listen(_) => ErrorKind::Unavailable,
            Self::Lock(error) => error.kind(),
            Self::Serve(error) => error.kind(),
            Self::Node(error) => error.kind(),
            Self::Asked => ErrorKind::Unavailable,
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
        LockError::Io { .. } => "this process must be able to write there: mend that, or choose another directory with --data",
    }
}

/// Why a process is to stop.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Stop {
    /// It was asked to, by Ctrl-C or SIGTERM: [`Process::shutdown`] is next.
    Asked,
    /// The state of the medium, or of the group, is unknown. Exit at once: nothing may be acknowledged any more, not even by an orderly end.
    Fatal(NodeEnd),
    /// It serves no longer.
    Ended,
}

/// A process that serves.
pub struct Process {
    /// Where gRPC listens.
    pub grpc: SocketAddr,
    /// Where HTTP listens.
    pub http: SocketAddr,
    node: Node,
    reporting: Reporting,
    metering: JoinSet<()>,
    stop: watch::Sender<bool>,
    served: JoinHandle<Result<(), ServeError>>,
    fatal: watch::Receiver<Option<NodeEnd>>,
    signals: Signals,
    _lock: DirLock,
}

/// Ctrl-C and SIGTERM, heard from the start on: the first process of a container has no others that would end it.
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
    /// Starts the roles and serves. It listens at once and says why it is not ready, for as long as that takes.
    ///
    /// # Errors
    /// [`ProcessError`]; nothing is left running then.
    pub async fn start(config: ProcessConfig) -> Result<Self, ProcessError> {
        let mut signals = Signals::hear()?;
        let ProcessConfig { mut node, listen, listen_http, peers, listen_metrics, tls, tokens, access, mapping, gateway } = config;
        let listen_http = match listen_http {
            Some(addr) => addr,
            None => SocketAddr::new(listen.ip(), port_after(listen)?),
        };
        crate::memory::limit_huge_pages(node.memory_bytes_max);
        let descriptors = descriptors::raise_limit();
        let tokens = tokens.map(|path| StaticTokens::from_file(&path)).transpose()?.map(|tokens| Arc::new(tokens) as Arc<dyn Authenticator>);
        let authenticator: Arc<dyn Authenticator> = match (tokens, access) {
            (Some(tokens), Some(access)) => Arc::new(Either(tokens, access)),
            (Some(known), None) | (None, Some(known)) => known,
            (None, None) => Arc::new(AllowAllOnLoopback::for_binds(&[listen, listen_http])?),
        };
        let tls = tls.map(ServerTls::open).transpose()?;
        let lock = lock(&node.data)?;
        // Bound before the data is opened: an address in use is found at once.
        let (grpc, http) = (siltstone_api::bind(listen).await?, siltstone_api::bind(listen_http).await?);
        let addr = |listener: &TcpListener| listener.local_addr().map_err(ProcessError::Listen);
        let (grpc_addr, http_addr) = (addr(&grpc)?, addr(&http)?);
        if node.group.is_some() {
            node.peers = Some(peers.bind().await?);
        }
        let clock: Arc<dyn Clock> = Arc::new(SystemClock);
        let (fatal_sender, fatal) = watch::channel(None);
        let startup = Startup::default();
        let reporting = Reporting::start(listen_metrics, node.memory_bytes_max).await?;
        let (waits, told) = (startup.clone(), reporting.clone());
        let parts = NodeParts {
            disk: Arc::new(RealDisk),
            clock: clock.clone(),
            random: RandomState::new().build_hasher().finish(),
            on_fatal: Arc::new(move |cause| drop(fatal_sender.send(Some(cause)))),
            on_wait: Arc::new(move |reason| {
                told.wait(&reason);
                waits.wait(reason);
            }),
        };
        let (stop, stopped) = watch::channel(false);
        let config = ServeConfig { grpc, http, tls, authenticator, mapping, gateway, connections_max: descriptors::connections_max(descriptors) };
        let served = tokio::spawn(siltstone_api::serve(config, startup.clone(), clock, stopped));
        let node = tokio::select! {
            node = Node::start(node, parts) => node.map_err(|error| ProcessError::from(Box::new(error))),
            () = signals.stop() => Err(ProcessError::Asked),
        };
        match node {
            Ok(node) => {
                startup.open(node.indexer().clone()).await;
                reporting.begin(node.running());
                let metering = JoinSet::from_iter([node.indexer().costs().clone().run()]);
                Ok(Self { grpc: grpc_addr, http: http_addr, node, reporting, metering, stop, served, fatal, signals, _lock: lock })
            }
            Err(error) => {
                served.abort();
                let _ = served.await;
                Err(error)
            }
        }
    }

    /// Serves until Ctrl-C or SIGTERM, until storage fails, or until the metadata group can be followed no longer. All goes on until the caller acts.
    ///
    /// # Errors
    /// [`ProcessError`] where signals can't be heard, or serving failed.
    pub async fn wait(&mut self) -> Result<Stop, ProcessError> {
        tokio::select! {
            () = self.signals.stop() => Ok(Stop::Asked),
            end = fatal(&mut self.fatal) => Ok(Stop::Fatal(end)),
            ended = &mut self.served => {
                ended.map_err(ProcessError::Ended)??;
                Ok(Stop::Ended)
            }
        }
    }

    /// Where metrics and health are served, if they are.
    #[must_use]
    pub const fn metrics(&self) -> Option<SocketAddr> {
        self.reporting.address()
    }

    /// Stops serving and ends all roles.
    pub async fn shutdown(self) {
        // An error means that serving has ended already.
        let _ = self.stop.send(true);
        self.node.indexer().cluster().leave().await;
        if !self.served.is_finished() {
            let _ = self.served.await;
        }
        self.node.indexer().gpu_pool().close().await;
        drop(self.metering);
        self.node.indexer().costs().save_last().await;
        self.reporting.end();
        self.node.shutdown().await;
    }
}

/// Waits for Ctrl-C or SIGTERM. A program that has started a process hears them nowhere else any more.
pub async fn told_to_stop() -> Result<(), ProcessError> {
    Signals::hear()?.stop().await;
    Ok(())
}

async fn fatal(end: &mut watch::Receiver<Option<NodeEnd>>) -> NodeEnd {
    match end.wait_for(Option::is_some).await.map(|end| end.clone()) {
        Ok(Some(end)) => end,
        _ => std::future::pending().await,
    }
}

/// HTTP's port, where none was given: the next one; any free one where gRPC takes any.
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
