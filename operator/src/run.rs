//! The operator process: `siltstone operator`.

use crate::backup;
use crate::cluster::{Context, Platform, Writer, kube_error_text};
use crate::controller;
use crate::costs;
use crate::events::Events;
use crate::lease::{Leadership, LeaseError};
use crate::metrics::Metrics;
use crate::watched::WatchCaches;
use clap::{Args, Subcommand};
use futures::future::LocalBoxFuture;
use kube::{Api, Client};
use siltstone_core::{ErrorKind, SystemClock};
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Longer than an admission webhook may take.
const CALL_TIMEOUT: Duration = Duration::from_secs(35);

/// Options for the operator. It finds the API server as kubectl does: through KUBECONFIG, or else the
/// in-cluster configuration.
#[derive(Args, Debug, Clone)]
#[command(args_conflicts_with_subcommands = true)]
pub struct OperatorArgs {
    /// HTTP address for Prometheus metrics (/metrics) and health checks (/healthz, /readyz). Default:
    /// disabled.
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
    /// Name of the Lease. Operators that manage different clusters from the same namespace need different
    /// names.
    #[arg(long, env = "SILTSTONE_LEASE", value_name = "NAME", default_value = "siltstone-operator")]
    pub lease: String,
    /// Run the collectors of `spec.collector`, in the namespace that the chart creates for them.
    #[arg(long, env = "SILTSTONE_COLLECTORS")]
    pub collectors: bool,
    /// Omit user and group IDs from pods, because the platform assigns them (OpenShift).
    #[arg(long, env = "SILTSTONE_ASSIGNED_USER_IDS")]
    pub assigned_user_ids: bool,
    /// Has no effect: deletes always require `delete lognamespaces/entries`.
    #[arg(long, env = "SILTSTONE_SEPARATE_DELETE_PERMISSION")]
    pub separate_delete_permission: bool,
    /// Let LogNamespaces shorten retentions. Set it only if an admission policy, such as the chart's,
    /// requires permission to delete for that.
    #[arg(long, env = "SILTSTONE_SHORTEN_RETENTION")]
    pub shorten_retention: bool,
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
    #[error(
        "failed to find the API server: {0}\n  help: set KUBECONFIG, or run this in a pod with a service \
         account"
    )]
    Config(#[source] Box<kube::config::InferConfigError>),
    /// The API server client could not be created.
    #[error("failed to connect to the API server: {}", kube_error_text(.0))]
    Client(#[source] Box<kube::Error>),
    /// The address is unavailable or in use.
    #[error(
        "failed to listen on {addr}: {source}; choose another with --listen-metrics, or stop the process \
         that uses it"
    )]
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
pub fn run(
    args: OperatorArgs,
    out: &mut (dyn Write + Send),
) -> LocalBoxFuture<'_, Result<(), OperatorError>> {
    // Boxed so that it is compiled in this crate, without optimization, and not in the caller.
    Box::pin(run_here(args, out))
}

async fn run_here(args: OperatorArgs, out: &mut (dyn Write + Send)) -> Result<(), OperatorError> {
    if let Some(OperatorCommand::Crds) = args.command {
        return Ok(out.write_all(crate::crd::yaml().as_bytes())?);
    }
    let metrics = Arc::new(Metrics::new()?);
    let listener = match args.listen_metrics {
        None => None,
        Some(addr) => {
            Some(siltstone_tls::listen(addr).map_err(|source| OperatorError::Bind { addr, source })?)
        }
    };
    let config = kube::Config::infer().await.map_err(|error| OperatorError::Config(Box::new(error)))?;
    let namespace = args
        .namespace
        .clone()
        .or_else(|| args.watch_namespace.clone())
        .unwrap_or_else(|| config.default_namespace.clone());
    let connect = |config| Client::try_from(config).map_err(|error| OperatorError::Client(Box::new(error)));
    let (calls, client) = (connect(with_call_timeout(config.clone(), CALL_TIMEOUT))?, connect(config)?);
    let identity = args.name.clone().unwrap_or_else(|| format!("process-{}", std::process::id()));
    writeln!(
        out,
        "operator {identity} is watching {}",
        args.watch_namespace.as_ref().map_or("all namespaces", String::as_str)
    )?;
    out.flush()?;

    let served = async {
        match listener {
            Some(listener) => siltstone_metrics::serve(listener, metrics.clone()).await,
            None => std::future::pending().await,
        }
    };
    let mut terminate = signal(SignalKind::terminate())?;
    let leadership = Leadership::new(
        client.clone(),
        &namespace,
        args.lease.clone(),
        identity.clone(),
        Arc::new(SystemClock),
    );
    let acting = async {
        leadership.acquire().await;
        tracing::info!(identity, namespace, "acquired the lease; this operator is now the leader");
        metrics.lead();
        let (watched, wakes) =
            WatchCaches::start(&client, args.watch_namespace.as_deref(), args.collectors, &metrics);
        let context = Context {
            watched,
            writer: Writer { client: calls.clone(), metrics: metrics.clone() },
            watch_client: client.clone(),
            events: Events::new(calls.clone(), &identity),
            image: args.image.clone(),
            platform: Platform {
                operator_namespace: namespace.clone(),
                assigns_user_ids: args.assigned_user_ids,
                authorizes_shortenings: args.shorten_retention,
            },
            clock: Arc::new(SystemClock),
            namespace: args.watch_namespace.clone(),
            kept: Default::default(),
            rule_settings: Default::default(),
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
            () = crate::definitions::run(context.clone()) => Ok(()),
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

/// Bounds every call. One that is sent to an API server that loses power would otherwise block its cluster's
/// reconciliation forever. Watches need a client without this timeout.
fn with_call_timeout(mut config: kube::Config, timeout: Duration) -> kube::Config {
    (config.read_timeout, config.write_timeout, config.reset_reader_on_write) =
        (Some(timeout), Some(timeout), true);
    config
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::Secret;

    #[tokio::test]
    async fn a_call_to_a_silent_api_server_fails() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let config = kube::Config::new(format!("http://{}", silent.local_addr().unwrap()).parse().unwrap());
        let client = Client::try_from(with_call_timeout(config, Duration::from_millis(50))).unwrap();
        let outcome = tokio::time::timeout(
            Duration::from_secs(60),
            Api::<Secret>::namespaced(client, "obs").get("logs-ca"),
        )
        .await;
        assert!(outcome.expect("the call ends by itself").is_err());
    }
}
