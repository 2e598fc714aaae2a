//! `siltstone dev`: runs every role in one process until it is stopped.

use crate::args::{DevArgs, PortArgs, TuningArgs};
use crate::failure::Failure;
use crate::kubernetes::access;
use crate::metadata::TlsArgs;
use siltstone_node::{
    NodeConfig, PeerConfig, PeerTls, Process, ProcessConfig, ProcessError, RemoteConfig, Stop,
};
use siltstone_store::ObjectStoreConfig;
use siltstone_tls::ServerFiles;
use std::io::{IsTerminal, Write};

/// Starts all roles and serves.
pub(crate) async fn start(args: &DevArgs) -> Result<Process, Failure> {
    let mut node = tuned(fitted(NodeConfig::dev(args.data.clone()), &args.ports), &args.tuning);
    if let Some(text) = &args.store {
        node.store = Some(store(text)?);
    }
    if !args.group.is_empty() {
        node = node.following(group(&args.group, &args.tls)?);
    }
    start_on(node, &args.ports, &args.tls).await
}

/// Starts the configured roles and listens on the given ports.
async fn start_on(node: NodeConfig, ports: &PortArgs, group_tls: &TlsArgs) -> Result<Process, Failure> {
    if let Some(address) = ports.plaintext_address() {
        return Err(Failure::usage(format!(
            "cannot listen on {address} without TLS, because tokens would travel in plaintext; pass \
             --serve-cert and --serve-key, or --insecure if a proxy or the network encrypts them"
        )));
    }
    let node = ports.limits.applied_to(node);
    #[cfg(feature = "jemalloc")]
    if let Some(limit_bytes) = node.memory_bytes_max {
        crate::allocator::retain_pages_within(limit_bytes);
    }
    let access = match ports.access {
        Some(who) => Some(crate::oidc::authenticator(&ports.oidc, access(who).await?)?),
        None => None,
    };
    let PortArgs { listen_http, listen_metrics, .. } = *ports;
    let tls = ports.serve_cert.clone().zip(ports.serve_key.clone());
    let tls = tls.map(|(certificate, key)| ServerFiles { certificate, key, clients: None });
    let peers = peers(ports, group_tls);
    let gateway = Some(if ports.tokens.is_none() && access.is_none() {
        siltstone_web::local_routes
    } else {
        siltstone_web::routes
    });
    let alertmanager = (!ports.alertmanager.is_empty())
        .then(|| siltstone_api::Alertmanager::new(&ports.alertmanager, ports.external_url.clone()));
    let config = ProcessConfig {
        alertmanager: alertmanager
            .transpose()
            .map_err(|error| Failure::usage(error.to_string()))?
            .map(Into::into),
        listen_http,
        peers,
        listen_metrics,
        tls,
        tokens: ports.tokens.clone(),
        access,
        gateway,
        audit: ports.audit.config(),
        namespaces: siltstone_node::NamespacePolicy {
            prefix_with_tenant: ports.tenant_namespaces,
            merge_tenants: ports.merge_tenants,
            default_namespace: ports.default_namespace.clone(),
        },
        ..ProcessConfig::new(node, ports.listen)
    };
    Process::start(config).await.map_err(|error| failure_of(&error))
}

/// Indexers use the same TLS files for each other as for the metadata group.
fn peers(ports: &PortArgs, tls: &TlsArgs) -> PeerConfig {
    let files = tls.tls_ca.clone().zip(tls.tls_cert.clone()).zip(tls.tls_key.clone());
    let tls = files.map(|((authority, certificate), key)| PeerTls {
        authority,
        certificate,
        key,
        name: ports.peer_name.clone(),
    });
    PeerConfig {
        listen: ports.listen_peers.unwrap_or(PeerConfig::default().listen),
        advertise_host: ports.advertise_host.clone(),
        tls,
    }
}

/// Adjusts a configuration to the available memory and disk cache size.
pub(super) fn fitted(mut node: NodeConfig, ports: &PortArgs) -> NodeConfig {
    node.indexer.cache.bytes_max = ports.cache_bytes.unwrap_or(node.indexer.cache.bytes_max);
    node.indexer.upgrade.delay = ports.upgrade_delay.unwrap_or(node.indexer.upgrade.delay);
    node.indexer.view.vector_layout = ports.vector_layout;
    node.indexer.purge.deadline_ms =
        ports.purge_deadline.map(|deadline| i64::try_from(deadline.as_millis()).unwrap_or(i64::MAX));
    match ports.memory.or_else(siltstone_node::memory_limit) {
        Some(bytes) => node.within(bytes),
        None => node,
    }
}

/// Parses an object store location.
pub(super) fn store(text: &str) -> Result<ObjectStoreConfig, Failure> {
    text.parse().map_err(|error: siltstone_store::StoreConfigError| Failure::usage(error.to_string()))
}

/// Builds the client configuration for the metadata group at the given addresses.
pub(super) fn group(addresses: &[String], tls: &TlsArgs) -> Result<RemoteConfig, Failure> {
    let tls = tls.client().map_err(|error| Failure::usage(error.to_string()))?;
    Ok(RemoteConfig { tls, ..RemoteConfig::new(addresses.to_vec()) })
}

pub(super) fn tuned(mut config: NodeConfig, tuning: &TuningArgs) -> NodeConfig {
    fn set<T: Copy>(setting: &mut T, wanted: Option<T>) {
        *setting = wanted.unwrap_or(*setting);
    }
    let indexer = &mut config.indexer;
    set(&mut indexer.ingest.writer.flush_interval_ms, tuning.flush_interval_ms);
    set(&mut indexer.ingest.writer.chunk_age_ms_max, tuning.chunk_age_ms_max);
    set(&mut indexer.seal.body_bytes_min, tuning.seal_body_bytes_min);
    set(&mut indexer.seal.wait_ms_max, tuning.seal_wait_ms_max);
    set(&mut indexer.merge.fan_in, tuning.merge_fan_in);
    set(&mut indexer.rewrite.segment_chunks_max, tuning.rebuild_chunks_max.filter(|chunks| *chunks > 0));
    indexer.merge.rebuilds = tuning.rebuild_chunks_max != Some(0);
    set(&mut indexer.storage.probe_timeout_ms, tuning.store_answer_ms_max);
    set(&mut indexer.view.small_view_bytes_max, tuning.small_view_bytes_max);
    set(&mut indexer.gc.keep_ms, tuning.gc_keep_ms);
    set(&mut indexer.gc.keep_ms_min, tuning.gc_keep_ms_min);
    set(&mut indexer.gc.round_ms, tuning.gc_round_ms);
    set(&mut indexer.gc.rounds_per_list, tuning.gc_round_ms.map(|_| 1));
    set(&mut indexer.ingest.writer.retry_policy.unknown_outcome_ms_max, tuning.group_patience_ms);
    set(&mut indexer.retry_policy.unknown_outcome_ms_max, tuning.group_patience_ms);
    set(&mut config.group_ready_ms_max, tuning.group_patience_ms);
    set(&mut config.metadata.snapshot_entries, tuning.snapshot_entries);
    set(&mut config.metadata.log_entries_kept, tuning.snapshot_entries.map(|entries| entries / 4));
    config
}

/// Errors detected before anything is opened are usage errors.
fn failure_of(error: &ProcessError) -> Failure {
    match error {
        ProcessError::NoNextPort { .. }
        | ProcessError::Peers { .. }
        | ProcessError::Auth(_)
        | ProcessError::Audit(_)
        | ProcessError::Tls(_) => Failure::usage(error.to_string()),
        // A requested stop is not an error.
        ProcessError::Interrupted => Failure { message: String::new(), exit_code: 0 },
        _ => Failure::failed(error.to_string()),
    }
}

/// Serves until Ctrl-C or SIGTERM, until storage fails, or until the process can no longer follow the
/// metadata group.
pub(crate) async fn until_stopped(mut process: Process) -> Result<(), Failure> {
    match process.wait().await.map_err(|error| failure_of(&error))? {
        Stop::Signal => process.shutdown().await,
        Stop::Ended => {}
        Stop::Fatal(end) => {
            eprintln!("error: {end}");
            std::process::exit(1);
        }
    }
    Ok(())
}

pub(crate) async fn dev(args: &DevArgs) -> Result<(), Failure> {
    serve(start(args).await?).await
}

/// Starts the configured roles and serves until stopped.
pub(super) async fn run(node: NodeConfig, ports: &PortArgs, group_tls: &TlsArgs) -> Result<(), Failure> {
    serve(start_on(node, ports, group_tls).await?).await
}

async fn serve(process: Process) -> Result<(), Failure> {
    let metrics = process.metrics().map_or_else(String::new, |metrics| format!(" metrics={metrics}"));
    println!("siltstone ready grpc={} http={}{metrics}", process.grpc, process.http);
    // A parent process may be waiting for this line on a pipe.
    std::io::stdout()
        .flush()
        .map_err(|error| Failure::failed(format!("failed to write the ready line: {error}")))?;
    if std::io::stderr().is_terminal() {
        eprintln!("the web UI is at {}", process.http);
    }
    until_stopped(process).await
}
