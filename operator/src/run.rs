//! The operator process: `siltstone operator`.

use crate::backup;
use crate::cluster::{Context, Writer, told};
use crate::controller;
use crate::costs;
use crate::events::Events;
use crate::lease::{Leadership, LeaseError};
use crate::metrics::Metrics;
use crate::watched::WatchCaches;
use clap::{Args, Subcommand};
use kube::{Api, Client};
use siltstone_core::{ErrorKind, SystemClock};
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

/// Options for the operator. It finds the API server as kubectl does: through KUBECONFIG, or else the in-cluster configuration.
#[derive(Args, Debug, Clone)]
#[command(args_conflicts_with_subcommands = true)]
pub struct OperatorArgs {
    /// HTTP address for Prometheus metrics (/metrics) and health checks (/healthz, /readyz). Default: disabled.
    #[arg(long, env = "SILTSTONE_LISTEN_METRICS", value_name = "ADDR")]
    pub listen_metrics: Option<SocketAddr>,
    /// Default image for new clusters that do not specify one.
    #[arg(long, env = "SILTSTONE_IMAGE", value_name = "IMAGE")]
    pub image: Option<String>,
    /// Manage only the clusters in this Kubernetes namespace. Default: all namespaces.
    #[arg(long, env = "SILTSTONE_WATCH_NAMESPACE", value_name = "NAMESPACE")]
    pub watch_namespace: Option<String>,
    /// Kubernetes namespace of the Lease used for leader election.
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAMESPACE")]
    pub namespace: Option<String>,
    /// This operator's identity in the Lease and in events.
    #[arg(long, env = "POD_NAME", value_name = "NAME")]
    pub name: Option<String>,
    #[command(subcommand)]
    pub command: Option<OperatorCommand>,
}

/// Additional operator commands.
#[derive(Subcommand, Debug, Clone)]
pub enum OperatorCommand {
    /// Print the CustomResourceDefinitions, for `kubectl apply --server-side -f -`.
    Crds,
}

/// An error that stops the operator.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// No API server configuration was found.
    #[error("failed to find the API server: {0}\n  help: set KUBECONFIG, or run this in a pod with a service account")]
    Config(#[source] Box<kube::config::InferConfigError>),
    /// The API server client could not be created.
    #[error("failed to connect to the API server: {}", told(.0))]
    Client(#[source] Box<kube::Error>),
    /// The address is unavailable or in use.
    #[error("failed to listen on {addr}: {source}; choose another with --listen-metrics, or stop the process that uses it")]
    Bind {
        /// The address.
        addr: SocketAddr,
        /// The I/O error.
        source: std::io::Error,
    },
    /// Metrics could not be set up.
    #[error("failed to set up metrics: {0}")]
    Metrics(#[from] prometheus::Error),
    /// The Lease was lost.
    #[error(transparent)]
    Lease(#[from] LeaseError),
    /// The output could not be written, or signal handlers could not be installed.
    #[error("failed to write output: {0}")]
    Output(#[from] std::io::Error),
}

impl OperatorError {
    /// Classifies the error for the caller.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Config(_) | Self::Bind { .. } => ErrorKind::InvalidInput,
            Self::Client(_) | Self::Lease(_) => ErrorKind::Unavailable,
            Self::Metrics(_) | Self::Output(_) => ErrorKind::Internal,
        }
    }
}

/// Runs the operator until it receives a stop signal. After an error, the process should be restarted.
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
    writeln!(out, "operator {identity} is watching {}", args.watch_namespace.as_ref().map_or("all namespaces", String::as_str))?;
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
        tracing::info!(identity, namespace, "acquired the lease; this operator is now the leader");
        metrics.lead();
        let (watched, wakes) = WatchCaches::start(&client, args.watch_namespace.as_deref(), &metrics);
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
            () = crate::indexes::run(context.clone()) => Ok(()),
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
