//! Arguments of the server commands: `dev`, `indexer` and `demo`.

use super::{AuditArgs, LimitArgs, OidcArgs};
use crate::metadata::TlsArgs;
use clap::{Args, ValueEnum};
use siltstone_node::{BackendKind, IndexLayout, Role, Roles};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

#[derive(Args, Debug, Clone)]
pub(crate) struct DevArgs {
    /// Data directory, created if it does not exist. With --group and --store, it holds only the lock file
    /// and the cache.
    #[arg(long, env = "SILTSTONE_DATA", value_name = "DIR")]
    pub data: PathBuf,
    /// Use an external metadata group (siltstone metadata serve) instead of the embedded one: comma-separated
    /// HOST:PORT addresses of its members. Any reachable member is sufficient.
    // No environment variable here or for `--store`: those variables existed before this command had the
    // flags, and must not affect it.
    #[arg(long, value_name = "ADDRS", value_delimiter = ',')]
    pub group: Vec<String>,
    /// TLS settings for connections to the metadata group.
    #[command(flatten)]
    pub tls: TlsArgs,
    /// Object store: a directory or an s3://, gs:// or az:// URL. Default: objects in the data directory.
    #[arg(long, value_name = "URL")]
    pub store: Option<String>,
    #[command(flatten)]
    pub ports: PortArgs,
    #[command(flatten)]
    pub tuning: TuningArgs,
}

impl DevArgs {
    /// Returns the arguments for a local server that stores everything in one directory.
    pub(crate) fn new(data: PathBuf, listen: SocketAddr) -> Self {
        let (tls, ports, tuning) =
            (TlsArgs::default(), PortArgs { listen, ..PortArgs::default() }, TuningArgs::default());
        Self { data, group: Vec::new(), tls, store: None, ports, tuning }
    }
}

#[derive(Args, Debug, Clone)]
pub(crate) struct IndexerArgs {
    /// Directory for the lock file and the cache, created if it does not exist. Must not be shared with
    /// another process.
    #[arg(long, env = "SILTSTONE_DATA", value_name = "DIR")]
    pub data: PathBuf,
    /// Metadata group (siltstone metadata serve): comma-separated HOST:PORT addresses of its members. Any
    /// reachable member is sufficient.
    #[arg(long, env = "SILTSTONE_METADATA", value_name = "ADDRS", value_delimiter = ',', required = true)]
    pub group: Vec<String>,
    /// TLS settings for connections to the metadata group.
    #[command(flatten)]
    pub tls: TlsArgs,
    /// Object store of the cluster: a directory or an s3://, gs:// or az:// URL.
    #[arg(long, env = "SILTSTONE_STORE", value_name = "URL")]
    pub store: String,
    /// Comma-separated roles: ingest (accept writes), build (sealing, compaction, indexing, garbage
    /// collection), search (run queries), embed (compute embeddings for semantic search), gpu (GPU pool
    /// worker).
    #[arg(long, env = "SILTSTONE_ROLES", value_name = "ROLES", default_value = "ingest,build,search,embed",
        value_parser = roles_under_a_group)]
    pub roles: Roles,
    /// Backend of the gpu role: cuda or cpu.
    #[arg(long, env = "SILTSTONE_GPU_BACKEND", value_name = "NAME", default_value = "cuda")]
    pub gpu_backend: BackendKind,
    /// Exit successfully at this time, in milliseconds since the Unix epoch. The operator sets it to the end
    /// of a GPU worker's budget.
    #[arg(long, env = "SILTSTONE_EXIT_AT_MS", value_name = "MS")]
    pub exit_at_ms: Option<i64>,
    #[command(flatten)]
    pub ports: PortArgs,
    #[command(flatten)]
    pub tuning: TuningArgs,
}

fn roles_under_a_group(text: &str) -> Result<Roles, String> {
    let roles: Roles = text.parse().map_err(|error: siltstone_node::RoleError| error.to_string())?;
    if roles.has(Role::Metadata) {
        return Err("an indexer cannot have the metadata role; run a group member with siltstone metadata \
                    serve"
            .to_owned());
    }
    Ok(roles)
}

fn namespace_name(text: &str) -> Result<String, String> {
    let is_valid = siltstone_format::manifest::is_namespace_name(text);
    is_valid
        .then(|| text.to_owned())
        .ok_or_else(|| "expected a-z, 0-9, '-', '.' and '_', with a letter or digit at both ends".to_owned())
}

/// Listen addresses, resource limits and access control of a server.
#[derive(Args, Debug, Clone)]
pub(crate) struct PortArgs {
    /// gRPC listen address (search, ingest, OTLP). Port 0 selects a free port.
    #[arg(long, env = "SILTSTONE_LISTEN", default_value = "127.0.0.1:7070", value_name = "ADDR")]
    pub listen: SocketAddr,
    /// HTTP listen address (web UI, HTTP API, OTLP at /v1/logs). Default: the gRPC port plus one, or a free
    /// port if the gRPC port is 0.
    #[arg(long, env = "SILTSTONE_LISTEN_HTTP", value_name = "ADDR")]
    pub listen_http: Option<SocketAddr>,
    /// HTTP listen address for Prometheus metrics (/metrics) and health checks (/healthz, /readyz). Served
    /// without authentication. Default: disabled.
    #[arg(long, env = "SILTSTONE_LISTEN_METRICS", value_name = "ADDR")]
    pub listen_metrics: Option<SocketAddr>,
    /// With --group: listen address for requests from other indexers. A non-loopback address requires
    /// --tls-ca, --tls-cert and --tls-key. Default: a free port on 127.0.0.1.
    #[arg(long, env = "SILTSTONE_LISTEN_PEERS", value_name = "ADDR")]
    pub listen_peers: Option<SocketAddr>,
    /// Host name or IP address that other indexers connect to. Default: the host of --listen-peers.
    #[arg(long, env = "SILTSTONE_ADVERTISE_HOST", value_name = "HOST")]
    pub advertise_host: Option<String>,
    /// Name to verify in the TLS certificates of other indexers. Default: the host being connected to.
    #[arg(long, env = "SILTSTONE_PEER_NAME", value_name = "NAME")]
    pub peer_name: Option<String>,
    /// Memory limit of this process, such as 2GiB. Default: the container's memory limit, or the machine's
    /// memory.
    #[arg(long, env = "SILTSTONE_MEMORY", value_name = "BYTES", value_parser = siltstone_node::parse_bytes)]
    pub memory: Option<u64>,
    /// Size of the disk cache in DIR/cache, such as 20GiB; 0 disables it. Used only with a bucket. Default:
    /// 1GiB.
    #[arg(long, env = "SILTSTONE_CACHE_BYTES", value_name = "BYTES",
        value_parser = siltstone_node::parse_bytes)]
    pub cache_bytes: Option<u64>,
    /// How vector indexes are searched: clustered, graph (HNSW over all rows, built in memory) or usearch
    /// (the same, built by usearch).
    #[arg(long, env = "SILTSTONE_VECTOR_LAYOUT", value_name = "NAME", default_value = "clustered")]
    pub vector_layout: IndexLayout,
    /// Time from a delete until its bytes must be gone, such as 72h. A longer deadline lets deletes share one
    /// rewrite. Default and minimum: 25h. For a single process with a directory store, the default is 1h and
    /// the minimum 1m.
    #[arg(long, env = "SILTSTONE_PURGE_DEADLINE", value_name = "DURATION",
        value_parser = super::limits::parse_duration)]
    pub purge_deadline: Option<std::time::Duration>,
    /// How long all indexers must have been upgraded before the storage version is raised, which ends the
    /// time in which you can roll back. A standalone process does not wait. Default: 24h.
    #[arg(long, env = "SILTSTONE_UPGRADE_DELAY", value_name = "DURATION",
        value_parser = super::limits::parse_duration)]
    pub upgrade_delay: Option<std::time::Duration>,
    /// Namespace for OTLP, Loki and Elasticsearch records that have no valid one, such as node logs. Default:
    /// they are rejected.
    #[arg(long, env = "SILTSTONE_DEFAULT_NAMESPACE", value_name = "NS", value_parser = namespace_name)]
    pub default_namespace: Option<String>,
    /// Store the records of a request with X-Scope-OrgID in the namespace TENANT/NAMESPACE, for example to
    /// keep several clusters apart.
    #[arg(long, env = "SILTSTONE_TENANT_NAMESPACES")]
    pub tenant_namespaces: bool,
    /// Let several X-Scope-OrgID tenants write to one namespace, whose readers then see the entries of all.
    /// Default: a namespace accepts only its first tenant.
    #[arg(long, env = "SILTSTONE_MERGE_TENANTS")]
    pub merge_tenants: bool,
    /// JSON file that configures authentication tokens and their permissions. A non-loopback listen address
    /// requires this or --access.
    #[arg(long, env = "SILTSTONE_TOKENS", value_name = "FILE")]
    pub tokens: Option<PathBuf>,
    /// Authentication and authorization provider for tokens that are not in the --tokens file.
    #[arg(long, env = "SILTSTONE_ACCESS", value_enum, value_name = "WHO")]
    pub access: Option<AccessArg>,
    #[command(flatten)]
    pub oidc: OidcArgs,
    #[command(flatten)]
    pub audit: AuditArgs,
    /// Evaluate alert rules, and send their alerts to this Prometheus Alertmanager. Separate replicas with
    /// commas. A user and password in a URL are sent as basic authentication.
    #[arg(
        long,
        env = "SILTSTONE_ALERTMANAGER",
        hide_env_values = true,
        value_name = "URL",
        value_delimiter = ','
    )]
    pub alertmanager: Vec<String>,
    /// URL of the web UI, for the links in alerts. Default: the HTTP port on localhost.
    #[arg(long, env = "SILTSTONE_EXTERNAL_URL", value_name = "URL")]
    pub external_url: Option<String>,
    /// TLS certificate for the gRPC and HTTP ports, in PEM format, followed by any intermediate certificates.
    #[arg(long, env = "SILTSTONE_SERVE_CERT", value_name = "FILE", requires = "serve_key")]
    pub serve_cert: Option<PathBuf>,
    /// Private key for --serve-cert, in PEM format.
    #[arg(long, env = "SILTSTONE_SERVE_KEY", value_name = "FILE", requires = "serve_cert")]
    pub serve_key: Option<PathBuf>,
    /// Allow a non-loopback gRPC or HTTP address without --serve-cert, for example behind a proxy that
    /// terminates TLS. Tokens then travel in plaintext.
    #[arg(long, env = "SILTSTONE_INSECURE", value_parser = clap::builder::BoolishValueParser::new())]
    pub insecure: bool,
    #[command(flatten)]
    pub limits: LimitArgs,
}

impl PortArgs {
    /// Returns an address at which the server would receive tokens from other machines in plaintext.
    pub(crate) fn plaintext_address(&self) -> Option<SocketAddr> {
        let has_tokens = self.tokens.is_some() || self.access.is_some();
        let mut addresses = self.listen_http.into_iter().chain([self.listen]);
        let public = addresses.find(|address| !address.ip().is_loopback());
        public.filter(|_| has_tokens && self.serve_cert.is_none() && !self.insecure)
    }
}

impl Default for PortArgs {
    fn default() -> Self {
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 7070));
        Self {
            listen,
            listen_http: None,
            listen_metrics: None,
            listen_peers: None,
            advertise_host: None,
            peer_name: None,
            memory: None,
            cache_bytes: None,
            vector_layout: IndexLayout::default(),
            purge_deadline: None,
            upgrade_delay: None,
            default_namespace: None,
            tenant_namespaces: false,
            merge_tenants: false,
            tokens: None,
            access: None,
            oidc: OidcArgs::default(),
            audit: AuditArgs::default(),
            alertmanager: Vec::new(),
            external_url: None,
            serve_cert: None,
            serve_key: None,
            insecure: false,
            limits: LimitArgs::default(),
        }
    }
}

/// Authentication and authorization provider.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessArg {
    /// Check the tokens and RBAC permissions of users and service accounts with the Kubernetes API server.
    Kubernetes,
    /// Like kubernetes, but accept only tokens issued for the audience siltstone, which cannot be used to
    /// call the API server.
    KubernetesStrict,
    /// Like kubernetes, but check permissions only in this pod's namespace, and apply them to all logs.
    KubernetesNamespace,
}

/// Hidden flags that let tests speed up background work. The defaults suit a laptop.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct TuningArgs {
    /// Minimum interval between flushes.
    #[arg(long, hide = true, value_name = "MS")]
    pub flush_interval_ms: Option<u64>,
    /// Age at which a chunk is closed.
    #[arg(long, hide = true, value_name = "MS")]
    pub chunk_age_ms_max: Option<u64>,
    /// Total body size at which closed chunks are sealed.
    #[arg(long, hide = true, value_name = "BYTES")]
    pub seal_body_bytes_min: Option<u64>,
    /// Maximum time that a closed chunk waits to be sealed.
    #[arg(long, hide = true, value_name = "MS")]
    pub seal_wait_ms_max: Option<u64>,
    /// Number of similarly sized segments or packs per merge.
    #[arg(long, hide = true, value_name = "N")]
    pub merge_fan_in: Option<usize>,
    /// Number of chunks per segment when rebuilding segments in an older format; 0 disables rebuilding.
    #[arg(long, hide = true, value_name = "N")]
    pub rebuild_chunks_max: Option<usize>,
    /// Segment size of a view above which queries are distributed across all indexers.
    #[arg(long, hide = true, value_name = "BYTES")]
    pub small_view_bytes_max: Option<u64>,
    /// Grace period before retired objects are deleted.
    #[arg(long, hide = true, value_name = "MS")]
    pub gc_keep_ms: Option<i64>,
    /// Shortest grace period in a single process with a directory store.
    #[arg(long, hide = true, value_name = "MS")]
    pub gc_keep_ms_min: Option<i64>,
    /// Interval between garbage collection rounds. When set, every round lists the store.
    #[arg(long, hide = true, value_name = "MS")]
    pub gc_round_ms: Option<u64>,
    /// Timeout for a small object store request, after which the store is considered unavailable.
    #[arg(long, hide = true, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    pub store_answer_ms_max: Option<u64>,
    /// How long to wait for an unavailable metadata group.
    #[arg(long, hide = true, value_name = "MS")]
    pub group_patience_ms: Option<u64>,
    /// Number of log entries between snapshots of the metadata group.
    #[arg(long, hide = true, value_name = "N")]
    pub snapshot_entries: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct DemoArgs {
    /// Data directory.
    #[arg(long, value_name = "DIR", default_value = "siltstone-data")]
    pub data: PathBuf,
    /// Number of sample log lines to generate and import.
    #[arg(long, default_value_t = 200_000, value_name = "N",
        value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub lines: u64,
    /// End of the day that the sample logs cover, such as 2026-06-01. Default: now, or that of an earlier run
    /// in the data directory.
    #[arg(long, value_name = "TIME")]
    pub end: Option<String>,
    /// gRPC listen address.
    #[arg(long, default_value = "127.0.0.1:7070", value_name = "ADDR")]
    pub listen: SocketAddr,
    /// Exit after printing the suspect instead of continuing to serve.
    #[arg(long)]
    pub once: bool,
}

#[cfg(test)]
mod tests {
    use crate::args::Cli;
    use clap::CommandFactory;

    #[test]
    fn group_command_variables_do_not_affect_dev() {
        let cli = Cli::command();
        let dev = cli.find_subcommand("dev").expect("a command");
        for name in ["group", "store"] {
            let flag = dev.get_arguments().find(|arg| arg.get_long() == Some(name)).expect("a flag");
            assert!(flag.get_env().is_none(), "--{name}");
        }
    }
}
