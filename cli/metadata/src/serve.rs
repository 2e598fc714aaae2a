//! `serve`: validates the flags and runs a member.

use crate::address::member_list;
use crate::args::{ServeArgs, TimingArgs};
use crate::error::CommandError;
use crate::first_member::random;
use siltstone_disk::{DelayedDisk, Disk, RealDisk};
use siltstone_metadata_publish::PublishConfig;
use siltstone_node::member::{self, MemberConfig};
use siltstone_raft::{NodeConfig, check_empty};
use siltstone_store::ObjectStoreConfig;
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

pub(crate) async fn serve(args: &ServeArgs, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let members = member_list(&args.members, args.id)
        .map_err(|wrong| CommandError::Usage(format!("invalid --members: {wrong}")))?;
    let store = args.store.as_deref().map(str::parse::<ObjectStoreConfig>).transpose()?;
    let tls = args.tls.files();
    if tls.is_none() && !args.listen.ip().is_loopback() && !args.insecure {
        return Err(CommandError::Usage(format!(
            "cannot listen on {} without TLS: anyone who can connect would have full access\n  help: pass \
             --tls-ca, --tls-cert and --tls-key, or --insecure if the network already restricts access",
            args.listen
        )));
    }
    let disk: Arc<dyn Disk> = match &args.times.sync_delay_file {
        None => Arc::new(RealDisk),
        Some(file) => Arc::new(DelayedDisk::controlled_by(Arc::new(RealDisk), file.clone())),
    };
    if members.is_empty() && !args.join && check_empty(disk.as_ref(), &args.data).is_ok() {
        return Err(CommandError::Usage(format!(
            "failed to start: data directory {} is empty\n  help: pass --members to create a group, or \
             --join to join an existing one",
            args.data.display()
        )));
    }
    let publish = PublishConfig {
        positions_max: args.times.publish_entries,
        every: Duration::from_secs(args.times.publish_every_s),
        ..PublishConfig::default()
    };
    let config = MemberConfig {
        raft: raft_config(args.id, members, &args.times),
        disk,
        data: args.data.clone(),
        listen: args.listen,
        listen_metrics: args.listen_metrics,
        tls,
        store,
        publish,
        random: random(),
    };
    Ok(member::run(config, out).await?)
}

fn raft_config(id: u64, members: BTreeMap<u64, String>, times: &TimingArgs) -> NodeConfig {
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
