//! The operator as a process: `siltstone operator`.

use crate::backup;
use crate::cluster::{Context, Writer, told};
use crate::controller;
use crate::costs;
use crate::events::Events;
use crate::lease::{Leadership, LeaseError};
use crate::metrics::Metrics;
use crate::watched::Watched;
use clap::{Args, Subcommand};
use kube::{Api, Client};
use siltstone_core::{ErrorKind, SystemClock};
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

/// What the operator runs with. It finds the API server as kubectl does: by KUBECONFIG, else as a pod.
#[derive(Args, Debug, Clone)]
#[command(args_conflicts_with_subcommands = true)]
pub struct OperatorArgs {
    /// Where metrics (/metrics, for Prometheus) and health (/healthz, /readyz) are served over HTTP. Left out: nowhere.
    #[arg(long, env = "SILTSTONE_LISTEN_METRICS", value_name = "ADDR")]
    pub listen_metrics: Option<SocketAddr>,
    /// The image of new clusters that name none.
    #[arg(long, env = "SILTSTONE_IMAGE", value_name = "IMAGE")]
    pub image: Option<String>,
    /// Looks after the clusters of this Kubernetes namespace alone. Left out: after all.
    #[arg(long, env = "SILTSTONE_WATCH_NAMESPACE", value_name = "NAMESPACE")]
    pub watch_namespace: Option<String>,
    /// The Kubernetes namespace of its lease: only one operator acts at a time.
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAMESPACE")]
    pub namespace: Option<String>,
    /// How it calls itself in its lease and in events.
    #[arg(long, env = "POD_NAME", value_name = "NAME")]
    pub name: Option<String>,
    #[command(subcommand)]
    pub command: Option<OperatorCommand>,
}

/// What else the operator's program does.
#[derive(Subcommand, Debug, Clone)]
pub enum OperatorCommand {
    /// Prints the definitions of its resources, for kubectl apply --server-side -f -
    Crds,
}

/// Why the operator ended.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// The API server is not found.
    #[error("find the API server: {0}\n  help: set KUBECONFIG, or run this in a pod with a service account")]
    Config(#[source] Box<kube::config::InferConfigError>),
    /// The way to the API server can't be set up.
    #[error("connect to the API server: {}", told(.0))]
    Client(#[source] Box<kube::Error>),
    /// The address is not there, or in use.
    #[error("listen on {addr}: {source}; choose another with --listen-metrics, or stop what uses it")]
    Bind {
        /// The address.
        addr: SocketAddr,
        /// Why not.
        source: std::io::Error,
    },
    /// Metrics can't be set up.
    #[error("set up metrics: {0}")]
    Metrics(#[from] prometheus::Error),
    /// Another operator may act.
    #[error(transparent)]
    Lease(#[from] LeaseError),
    /// The answer could not be written, or signals can't be heard.
    #[error("write the answer: {0}")]
    Output(#[from] std::io::Error),
}

impl OperatorError {
    /// What the caller should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Config(_) | Self::Bind { .. } => ErrorKind::InvalidInput,
            Self::Client(_) | Self::Lease(_) => ErrorKind::Unavailable,
            Self::Metrics(_) | Self::Output(_) => ErrorKind::Internal,
        }
    }
}

/// Runs the operator until it is told to stop.
///
/// # Errors
/// [`OperatorError`], to be printed after "error: ". Start the process again.
pub async fn run(args: OperatorArgs, out: &mut (dyn Write + Send)) -> Result<(), OperatorError> {
    if let Some(OperatorCommand::Crds) = args.command {
        return Ok(out.write_all(crate::crd::yaml().as_bytes())?);
    }
    let metrics = Arc::new(Metrics::new()?);
    let listener = match args.listen_metrics {
        None => None,
        Some(addr) => Some(TcpListener::bind(addr).await.map_err(|source| OperatorError::Bind { addr, source })?),
    };
    let config = kube::Config::infer().await.map_err(|error| OperatorError::Config(Box::new(error)))?;
    let namespace = args.namespace.clone().or_else(|| args.watch_namespace.clone()).unwrap_or_else(|| config.default_namespace.clone());
    let client = Client::try_from(config).map_err(|error| OperatorError::Client(Box::new(error)))?;
    let identity = args.name.clone().unwrap_or_else(|| format!("process-{}", std::process::id()));
    writeln!(out, "operator {identity} looks after {}", args.watch_namespace.as_ref().map_or("all namespaces", String::as_str))?;
    out.flush()?;

    let served = async {
        match listener {
            Some(listener) => siltstone_metrics::serve(listener, metrics.clone()).await,
            None => std::future::pending().await,
        }
    };
    let mut terminate = signal(SignalKind::terminate())?;
    let leadership = Leadership::new(client.clone(), &namespace, identity.clone(), Arc::new(SystemClock));
    let acting = async {
        leadership.acquire().await;
        tracing::info!(identity, namespace, "this operator acts now");
        metrics.lead();
        let (watched, wakes) = Watched::start(&client, args.watch_namespace.as_deref(), &metrics);
        let context = Context {
            watched,
            writer: Writer { client: client.clone(), metrics: metrics.clone() },
            events: Events::new(client.clone(), &identity),
            image: args.image.clone(),
            clock: Arc::new(SystemClock),
            namespace: args.watch_namespace.clone(),
            kept: Default::default(),
            written: Default::default(),
        };
        let context = Arc::new(context);
        let backups = match &args.watch_namespace {
            Some(namespace) => Api::namespaced(client.clone(), namespace),
            None => Api::all(client.clone()),
        };
        tokio::select! {
            lost = leadership.keep() => Err(OperatorError::from(lost)),
            () = controller::run(context.clone(), wakes) => Ok(()),
            () = costs::run(context.clone()) => Ok(()),
            () = backup::run(backups, context) => Ok(()),
        }
    };
    let outcome = tokio::select! {
        outcome = acting => outcome,
        () = served => Ok(()),
        _ = terminate.recv() => Ok(()),
        _ = tokio::signal::ctrl_c() => Ok(()),
    };
    if outcome.is_ok() {
        leadership.release().await;
    }
    outcome
}
