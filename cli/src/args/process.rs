//! The arguments of processes that serve: `dev`, `indexer` and `demo`.

use super::LimitArgs;
use crate::metadata::TlsArgs;
use clap::{Args, ValueEnum};
use siltstone_node::{BackendKind, Role, Roles};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

#[derive(Args, Debug, Clone)]
pub(crate) struct DevArgs {
    /// Where everything is kept. Made if it does not exist. With --group and --store: only this process's lock and cache.
    #[arg(long, env = "SILTSTONE_DATA", value_name = "DIR")]
    pub data: PathBuf,
    /// Follows a metadata group of its own processes (siltstone metadata serve) instead of having one inside: HOST:PORT of its members, several with
    /// commas. Any that lives will do.
    // Without a variable, as the store: those that say where a group and its store are were there before this command had any.
    #[arg(long, value_name = "ADDRS", value_delimiter = ',')]
    pub group: Vec<String>,
    /// What members of the group are met with.
    #[command(flatten)]
    pub tls: TlsArgs,
    /// An object store other than DIR/objects: a directory, or s3://BUCKET/PREFIX?endpoint=URL&region=NAME.
    #[arg(long, value_name = "URL")]
    pub store: Option<String>,
    #[command(flatten)]
    pub ports: PortArgs,
    #[command(flatten)]
    pub tuning: TuningArgs,
}

impl DevArgs {
    /// Everything in a directory, for callers on this machine.
    pub(crate) fn new(data: PathBuf, listen: SocketAddr) -> Self {
        let (tls, ports, tuning) = (TlsArgs::default(), PortArgs { listen, ..PortArgs::default() }, TuningArgs::default());
        Self { data, group: Vec::new(), tls, store: None, ports, tuning }
    }
}

#[derive(Args, Debug, Clone)]
pub(crate) struct IndexerArgs {
    /// A directory of this process alone, for its lock and its cache. Made if it does not exist.
    #[arg(long, env = "SILTSTONE_DATA", value_name = "DIR")]
    pub data: PathBuf,
    /// The metadata group that it works under (siltstone metadata serve): HOST:PORT of its members, several with commas. Any that lives will do.
    #[arg(long, env = "SILTSTONE_METADATA", value_name = "ADDRS", value_delimiter = ',', required = true)]
    pub group: Vec<String>,
    /// What members of the group are met with.
    #[command(flatten)]
    pub tls: TlsArgs,
    /// The object store of the cluster: s3://BUCKET/PREFIX?endpoint=URL&region=NAME, or a directory.
    #[arg(long, env = "SILTSTONE_STORE", value_name = "URL")]
    pub store: String,
    /// What this process does, with commas: ingest (take entries in), build (seal, merge, index, delete garbage), search, embed (vectors by models),
    /// gpu (a worker of the GPU pool).
    #[arg(long, env = "SILTSTONE_ROLES", value_name = "ROLES", default_value = "ingest,build,search,embed", value_parser = roles_under_a_group)]
    pub roles: Roles,
    /// What the role gpu searches with: cuda or cpu.
    #[arg(long, env = "SILTSTONE_GPU_BACKEND", value_name = "NAME", default_value = "cuda")]
    pub gpu_backend: BackendKind,
    #[command(flatten)]
    pub ports: PortArgs,
    #[command(flatten)]
    pub tuning: TuningArgs,
}

fn roles_under_a_group(text: &str) -> Result<Roles, String> {
    let roles: Roles = text.parse().map_err(|error: siltstone_node::RoleError| error.to_string())?;
    if roles.has(Role::Metadata) {
        return Err("the group runs elsewhere: siltstone metadata serve is a member of it".to_owned());
    }
    Ok(roles)
}

/// Where a process listens, and to whom.
#[derive(Args, Debug, Clone)]
pub(crate) struct PortArgs {
    /// Where gRPC listens (search, ingest, OTLP). Port 0 chooses a free one.
    #[arg(long, env = "SILTSTONE_LISTEN", default_value = "127.0.0.1:7070", value_name = "ADDR")]
    pub listen: SocketAddr,
    /// Where HTTP listens (OTLP at /v1/logs). Left out: gRPC's address with the next port, or a free one when gRPC's is 0.
    #[arg(long, env = "SILTSTONE_LISTEN_HTTP", value_name = "ADDR")]
    pub listen_http: Option<SocketAddr>,
    /// Where metrics (/metrics, for Prometheus) and health (/healthz, /readyz) are served over HTTP, to whoever comes. Left out: nowhere.
    #[arg(long, env = "SILTSTONE_LISTEN_METRICS", value_name = "ADDR")]
    pub listen_metrics: Option<SocketAddr>,
    /// With --group: where the other indexers call this one. Any address but loopback needs --tls-ca, --tls-cert and --tls-key. Left out: a free
    /// port of 127.0.0.1.
    #[arg(long, env = "SILTSTONE_LISTEN_PEERS", value_name = "ADDR")]
    pub listen_peers: Option<SocketAddr>,
    /// The host that the other indexers dial. Left out: that of --listen-peers.
    #[arg(long, env = "SILTSTONE_ADVERTISE_HOST", value_name = "HOST")]
    pub advertise_host: Option<String>,
    /// The name that the other indexers' certificates carry, where it is not the host that is dialled.
    #[arg(long, env = "SILTSTONE_PEER_NAME", value_name = "NAME")]
    pub peer_name: Option<String>,
    /// The memory that this process may take, as 2GiB. Left out: the limit of its container, or the machine's memory.
    #[arg(long, env = "SILTSTONE_MEMORY", value_name = "BYTES", value_parser = siltstone_node::parse_bytes)]
    pub memory: Option<u64>,
    /// The size of the disk cache in DIR/cache, as 20GiB; 0 for none. Only a store on S3 has one. Left out: 1GiB.
    #[arg(long, env = "SILTSTONE_CACHE_BYTES", value_name = "BYTES", value_parser = siltstone_node::parse_bytes)]
    pub cache_bytes: Option<u64>,
    /// A JSON file of tokens and what each may do. Needed for any address that is not loopback.
    #[arg(long, env = "SILTSTONE_TOKENS", value_name = "FILE")]
    pub tokens: Option<PathBuf>,
    /// Who says what callers may do that have no token of that file.
    #[arg(long, env = "SILTSTONE_ACCESS", value_enum, value_name = "WHO")]
    pub access: Option<AccessArg>,
    /// The certificate that callers see on both ports, in PEM, with those of authorities between.
    #[arg(long, env = "SILTSTONE_SERVE_CERT", value_name = "FILE", requires = "serve_key")]
    pub serve_cert: Option<PathBuf>,
    /// The key of that certificate, in PEM.
    #[arg(long, env = "SILTSTONE_SERVE_KEY", value_name = "FILE", requires = "serve_cert")]
    pub serve_key: Option<PathBuf>,
    #[command(flatten)]
    pub limits: LimitArgs,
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
            tokens: None,
            access: None,
            serve_cert: None,
            serve_key: None,
            limits: LimitArgs::default(),
        }
    }
}

/// Who says what callers may do.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessArg {
    /// The API server of Kubernetes, by the tokens of its users and service accounts.
    Kubernetes,
    /// The same, and only tokens that are made for Siltstone (audience siltstone): none with which the API server could be called.
    KubernetesStrict,
}

/// How eager the roles are, for tests that want to see everything happen within moments. Left out: what suits a laptop.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct TuningArgs {
    /// The shortest time between two flushes.
    #[arg(long, hide = true, value_name = "MS")]
    pub flush_interval_ms: Option<u64>,
    /// Chunks are closed at this age.
    #[arg(long, hide = true, value_name = "MS")]
    pub chunk_age_ms_max: Option<u64>,
    /// Closed chunks are sealed at so many bytes of bodies.
    #[arg(long, hide = true, value_name = "BYTES")]
    pub seal_body_bytes_min: Option<u64>,
    /// Closed chunks are sealed after so long.
    #[arg(long, hide = true, value_name = "MS")]
    pub seal_wait_ms_max: Option<u64>,
    /// So many segments or packs of one size are merged.
    #[arg(long, hide = true, value_name = "N")]
    pub merge_fan_in: Option<usize>,
    /// Segments of earlier versions are built anew with so many chunks each, or not at all.
    #[arg(long, hide = true, value_name = "N")]
    pub rebuild_chunks_max: Option<usize>,
    /// Views with more bytes of segments are searched on all indexers.
    #[arg(long, hide = true, value_name = "BYTES")]
    pub small_view_bytes_max: Option<u64>,
    /// What was retired is kept for so long.
    #[arg(long, hide = true, value_name = "MS")]
    pub gc_keep_ms: Option<i64>,
    /// The time between two rounds of garbage collection; each of them lists the store.
    #[arg(long, hide = true, value_name = "MS")]
    pub gc_round_ms: Option<u64>,
    /// An object store that has not answered a small request after so long is taken to be gone.
    #[arg(long, hide = true, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    pub store_answer_ms_max: Option<u64>,
    /// A metadata group that does not answer is waited for so long.
    #[arg(long, hide = true, value_name = "MS")]
    pub group_patience_ms: Option<u64>,
    /// The metadata group takes a snapshot after so many entries of its log.
    #[arg(long, hide = true, value_name = "N")]
    pub snapshot_entries: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct DemoArgs {
    /// Where everything is kept.
    #[arg(long, value_name = "DIR", default_value = "siltstone-data")]
    pub data: PathBuf,
    /// Sample lines to write and import.
    #[arg(long, default_value_t = 200_000, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub lines: u64,
    /// Where gRPC listens.
    #[arg(long, default_value = "127.0.0.1:7070", value_name = "ADDR")]
    pub listen: SocketAddr,
    /// Stop after the example queries instead of serving on.
    #[arg(long)]
    pub once: bool,
}

#[cfg(test)]
mod tests {
    use crate::args::Cli;
    use clap::CommandFactory;

    #[test]
    fn variables_for_the_commands_of_a_group_do_not_make_dev_follow_it() {
        let cli = Cli::command();
        let dev = cli.find_subcommand("dev").expect("a command");
        for name in ["group", "store"] {
            let flag = dev.get_arguments().find(|arg| arg.get_long() == Some(name)).expect("a flag");
            assert!(flag.get_env().is_none(), "--{name}");
        }
    }
}
