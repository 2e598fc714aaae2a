//! `serve`: runs a member.

use crate::metadata::address::member_list;
use crate::metadata::args::{ServeArgs, TimingArgs};
use crate::metadata::error::CommandError;
use crate::metadata::first_member::random;
use crate::metadata::metrics::MemberReport;
use crate::metadata::publishing::publish;
use siltstone_core::{SystemClock, with_causes};
use siltstone_disk::{DelayedDisk, Disk, RealDisk, create_dir_durable, lock_dir};
use siltstone_metadata_publish::{PublishConfig, PublishMonitor, fresh_incarnation};
use siltstone_raft::serve::{GrpcTransport, ServeConfig, serve as serve_node};
use siltstone_raft::{BlockingMode, FatalError, check_empty};
use siltstone_raft::{MetadataNode, NodeConfig, NodeParts};
use siltstone_store::ObjectStoreConfig;
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// The exit code after a storage failure. Acknowledged writes are safe; others may not be.
const EXIT_FATAL: i32 = 3;

/// Sent to a process that exceeds its file size limit (`ulimit -f`). The number is the same on all supported Linux and macOS platforms.
const SIGXFSZ: i32 = 25;

pub(crate) async fn serve(args: &ServeArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let members = member_list(&args.members, args.id).map_err(|wrong| CommandError::Usage(format!("invalid --members: {wrong}")))?;
    // By default this signal kills the process silently. With a handler, the write fails and is treated like any other disk error.
    drop(signal(SignalKind::from_raw(SIGXFSZ))?);
    let store = args.store.as_deref().map(str::parse::<ObjectStoreConfig>).transpose()?;
    let tls = args.tls.files();
    if tls.is_none() && !args.listen.ip().is_loopback() && !args.insecure {
        return Err(CommandError::Usage(format!(
            "cannot listen on {} without TLS: anyone who can connect would have full access\n  help: pass --tls-ca, --tls-cert and --tls-key, or \
             --insecure if the network already restricts access",
            args.listen
        )));
    }
    let disk: Arc<dyn Disk> = match &args.times.sync_delay_file {
        None => Arc::new(RealDisk),
        Some(file) => Arc::new(DelayedDisk::controlled_by(Arc::new(RealDisk), file.clone())),
    };
    if members.is_empty() && !args.join && check_empty(disk.as_ref(), &args.data).is_ok() {
        return Err(CommandError::Usage(format!(
            "failed to start: data directory {} is empty\n  help: pass --members to create a group, or --join to join an existing one",
            args.data.display()
        )));
    }
    create_dir_durable(disk.as_ref(), &args.data).map_err(|source| CommandError::Data { path: args.data.clone(), source })?;
    let _lock = lock_dir(&args.data)?;
    // Bind before opening the data, so that an address in use is reported immediately.
    let listener = siltstone_tls::listen(args.listen).map_err(|source| CommandError::Bind { addr: args.listen, flag: "--listen", source })?;
    let addr = listener.local_addr()?;
    let metrics_listener = match args.listen_metrics {
        None => None,
        Some(addr) => Some(siltstone_tls::listen(addr).map_err(|source| CommandError::Bind { addr, flag: "--listen-metrics", source })?),
    };
    let transport = GrpcTransport::new(args.id, tls.as_ref())?;
    let random = random();
    let parts = NodeParts {
        disk,
        dir: args.data.clone(),
        clock: Arc::new(SystemClock),
        transport: transport.clone(),
        incarnation: fresh_incarnation(random),
        seed: random,
        blocking: BlockingMode::Threads,
        on_fatal: Arc::new(exit_on_fatal_error),
    };
    let node = MetadataNode::start(config(args.id, members, &args.times), parts).await?;
    let (stop, stopped) = watch::channel(false);
    let publishing = store.as_ref().map(|_| Arc::new(PublishMonitor::default()));
    let publisher = store.zip(publishing.clone()).map(|(store, insight)| {
        let every = Duration::from_secs(args.times.publish_every_s);
        let config = PublishConfig { positions_max: args.times.publish_entries, every, ..PublishConfig::default() };
        tokio::spawn(publish(node.clone(), store, config, random, insight))
    });
    let serving = ServeConfig { listener, node_id: args.id, tls, transport, publishing: publishing.clone() };
    let served = tokio::spawn(serve_node(serving, node.clone(), stopped));
    let metrics = metrics_listener.map(|listener| {
        let addr = listener.local_addr();
        (tokio::spawn(siltstone_metrics::serve(listener, Arc::new(MemberReport { node: node.clone(), publishing }))), addr)
    });
    let metrics_at = metrics.as_ref().and_then(|(_, addr)| addr.as_ref().ok()).map_or_else(String::new, |addr| format!(", metrics on {addr}"));
    writeln!(out, "metadata member {} listens on {addr}{metrics_at}", args.id)?;
    out.flush()?;

    let mut served = served;
    let mut terminate = signal(SignalKind::terminate())?;
    let outcome = tokio::select! {
        _ = tokio::signal::ctrl_c() => None,
        _ = terminate.recv() => None,
        outcome = &mut served => Some(outcome),
    };
    if let Some(publisher) = &publisher {
        publisher.abort();
    }
    if let Some(outcome) = outcome {
        node.shutdown().await;
        return Ok(outcome.map_err(std::io::Error::other)??);
    }
    // Transfer leadership, so that the group does not have to wait for an election timeout.
    node.transfer_leadership().await;
    // An error means that the server has already stopped.
    let _ = stop.send(true);
    // Stalls are no longer fatal during shutdown, so a hung disk would otherwise block the process forever.
    let limit = Duration::from_millis(args.times.stall_ms_fatal);
    if tokio::time::timeout(limit, node.shutdown()).await.is_err() {
        exit_on_fatal_error(&FatalError::Stalled { stall: limit });
    }
    Ok(served.await.map_err(std::io::Error::other)??)
}

fn config(id: u64, members: BTreeMap<u64, String>, times: &TimingArgs) -> NodeConfig {
    let mut config = NodeConfig::member(id, members);
    config.heartbeat_ms = times.heartbeat_ms;
    config.election_ms_min = times.election_ms_min;
    config.election_ms_max = times.election_ms_max;
    config.stall_ms_yield = times.stall_ms_yield;
    config.stall_ms_fatal = times.stall_ms_fatal;
    config.snapshot_entries = times.snapshot_entries;
    config.log_entries_kept = times.snapshot_entries / 5;
    if let Some(version) = times.command_version_max {
        config.command_version_max = version;
    }
    if times.sync_each {
        config.wal.batch_operations_max = 1;
    }
    config
}

/// Exits immediately. The state of the disk is unknown, so the member must not send any more messages.
fn exit_on_fatal_error(error: &FatalError) {
    let help = if error.may_start_again() { "\n  help: acknowledged writes are safe; fix the cause and restart" } else { "" };
    // Stderr may be a file on the full disk.
    let _ = writeln!(std::io::stderr(), "error: {}{help}", with_causes(error));
    std::process::exit(EXIT_FATAL);
}
