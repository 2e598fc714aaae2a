//! Member startup: checks and opens the directory, starts Raft, then starts the background tasks.
//!
//! Not handled here: bootstrapping a multi-member group (`membership::bootstrap`).

use super::supervisor::{FatalReporter, Supervisor};
use super::{Inner, MetadataNode, proposal_block};
use crate::config::{NodeConfig, NodeParts};
use crate::election::{DiskStalls, Elector, PeerContacts};
use crate::error::{FatalError, StartError};
use crate::error_text::ErrorText;
use crate::leases::LeaseExpiry;
use crate::membership::{Admission, CommandVersions, LogAtStartup, RandomIds, check_has_log, removal};
use crate::metrics::NodeMetrics;
use crate::network::Network;
use crate::recovery::check_finished;
use crate::storage::{LOG_DIR, LogStore, SNAPSHOT_DIR, SnapshotStore, StateMachine, UsedMarker};
use openraft::errors::{InitializeError, RaftError};
use openraft::rt::WatchReceiver;
use openraft::{BasicNode, Raft, SnapshotPolicy, StepDownPolicy};
use parking_lot::Mutex;
use siltstone_format::command::COMMAND_VERSION_BASE;
use siltstone_wal::{Slot, WalError, WalParts};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How long [`MetadataNode::start`] waits for a single-member group to be ready. Replaying a log takes
/// seconds at most.
const SINGLE_READY_TIMEOUT: Duration = Duration::from_secs(60);

impl MetadataNode {
    pub(super) async fn start_here(config: NodeConfig, parts: NodeParts) -> Result<Self, StartError> {
        config.check()?;
        let NodeParts { disk, dir, clock, transport, incarnation, seed, blocking, on_fatal } = parts;
        let fatal = Arc::new(FatalReporter::new(on_fatal));
        let (node_id, wal_config, feed, on_wal_fatal) =
            (config.node_id, config.wal, config.feed_bounds(), fatal.clone());
        let version_max = config.command_version_max;
        // The members of a new group must see each other before any of them persists a directory id.
        let (drawn, waits) = (RandomIds::new(seed), config.members.len() > 1);
        let log_blocking = blocking.clone();
        let opened = blocking.run(move || {
            check_finished(disk.as_ref(), &dir)?;
            check_has_log(disk.as_ref(), &dir)?;
            let on_fatal = move |error: &WalError| on_wal_fatal.report(&FatalError::Log(error.clone()));
            let (wal, recovery) = log_blocking.open_log(WalParts::new(
                disk.clone(),
                &dir.join(LOG_DIR),
                wal_config,
                on_fatal,
            ))?;
            let wal = Arc::new(wal);
            let was_used = wal.get(Slot::Vote).is_some() || wal.purged().is_some() || recovery.entries > 0;
            let found = if was_used { LogAtStartup::Used } else { LogAtStartup::Empty };
            let admission = Admission::open(disk.clone(), &dir, node_id, found, drawn, waits)?;
            let used_marker = Arc::new(UsedMarker::open(disk.clone(), &dir, found, log_blocking.clone())?);
            let (snapshots, newest) = SnapshotStore::open(
                disk,
                dir.join(SNAPSHOT_DIR),
                wal.clone(),
                log_blocking.clone(),
                version_max,
            )?;
            let state_machine = StateMachine::new(snapshots, newest, log_blocking, feed);
            let log_store = LogStore::new(wal.clone()).marking(used_marker);
            let newer = log_store
                .find_newer(version_max)
                .map_err(|error| StartError::Raft { reason: error.error_text() })?;
            if let Some((index, version)) = newer {
                return Err(StartError::Newer {
                    version,
                    version_max,
                    place: format!("position {index} of the log in {}", dir.display()),
                });
            }
            Ok::<_, StartError>((wal, Arc::new(admission), log_store, state_machine))
        });
        let (wal, admission, log_store, state_machine) =
            opened.await.map_err(|error| StartError::Raft { reason: error.to_string() })??;

        let contacts = Arc::new(PeerContacts::new());
        let backoff = Duration::from_millis(config.heartbeat_ms);
        let network = Network { transport: transport.clone(), contacts: contacts.clone(), backoff };
        let (manifests, removed, feed) =
            (state_machine.watch(), state_machine.removed(), state_machine.feed());
        let versions = CommandVersions::new(state_machine.command_version());
        let expiry = LeaseExpiry::new(Duration::from_millis(config.lease_ms));
        let raft_config = Arc::new(raft_config(&config)?);
        let raft = Raft::new(node_id, raft_config, network, log_store.clone(), state_machine).await;
        let raft = raft.map_err(|error| StartError::Raft { reason: error.error_text() })?;
        let inner = Arc::new(Inner {
            config,
            raft,
            wal,
            admission,
            log_store,
            transport,
            contacts,
            metrics: NodeMetrics::default(),
            manifests,
            removed,
            feed,
            versions,
            expiry,
            incarnation,
            fatal,
            is_stalled: AtomicBool::new(false),
            stalls: DiskStalls::default(),
            is_transferring_lead: AtomicBool::new(false),
            is_handing_over: AtomicBool::new(false),
            change_gate: Arc::default(),
            transfer_gate: tokio::sync::Mutex::default(),
            is_campaign_requested: AtomicBool::new(false),
            rejection: OnceLock::new(),
            blocking,
            clock,
            tasks: Mutex::new(Vec::new()),
        });
        let node = Self { inner };
        if let Err(error) = node.begin(seed).await {
            node.shutdown().await;
            return Err(error);
        }
        Ok(node)
    }

    async fn begin(&self, seed: u64) -> Result<(), StartError> {
        let Inner { config, raft, .. } = self.inner.as_ref();
        // The Raft task only responds after reading its storage, so the status reflects the stored state from
        // here on.
        let is_initialized =
            raft.is_initialized().await.map_err(|error| StartError::Raft { reason: error.error_text() })?;
        // A group that started with one member may have grown since.
        let is_alone =
            raft.metrics().borrow_watched().membership_config.membership().voter_ids().eq([config.node_id]);
        let is_single = config.members.len() == 1 && (is_alone || !is_initialized);
        if is_single && !is_initialized {
            let members: BTreeMap<u64, BasicNode> =
                config.members.iter().map(|(id, addr)| (*id, BasicNode { addr: addr.clone() })).collect();
            match raft.initialize(members).await {
                // `NotAllowed` means that the group is already initialized.
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
                Err(error) => return Err(StartError::Raft { reason: error.error_text() }),
            }
        } else if !is_single && !config.members.is_empty() {
            let inner = self.inner.clone();
            self.inner.tasks.lock().push(tokio::spawn(async move { inner.bootstrap().await }));
        }
        self.inner.tasks.lock().extend([
            Supervisor::spawn(&self.inner),
            Elector::spawn(&self.inner, seed),
            CommandVersions::spawn(&self.inner),
        ]);
        self.inner.tasks.lock().extend([
            LeaseExpiry::spawn(&self.inner),
            removal::spawn(&self.inner),
            proposal_block::spawn(&self.inner),
        ]);
        if is_single {
            // No other member can be the leader, so skip the election timeout. Any error surfaces in the wait
            // below.
            let _ = raft.trigger().elect(false).await;
            self.wait_ready(SINGLE_READY_TIMEOUT).await?;
            // There are no other members to query. If this fails, the first newer command reports the reason.
            let _ = self.inner.raise_version(COMMAND_VERSION_BASE).await;
        }
        Ok(())
    }
}

fn raft_config(config: &NodeConfig) -> Result<openraft::Config, StartError> {
    let raft = openraft::Config {
        cluster_name: "siltstone".to_owned(),
        heartbeat_interval: config.heartbeat_ms,
        // The elector starts elections. openraft still uses these values as the vote timeout, and as the time
        // after hearing from a leader during which a member denies votes. Both should be the minimum election
        // timeout.
        enable_elect: false,
        enable_leader_restore: Some(false),
        election_timeout_min: config.election_ms_min,
        election_timeout_max: config.election_ms_min + 1,
        // A snapshot is sent as a whole, so the transfer time grows with the manifest.
        install_snapshot_timeout: 60_000,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_entries),
        max_in_snapshot_log_to_keep: config.log_entries_kept,
        removed_leader_step_down: StepDownPolicy::After(0),
        ..openraft::Config::default()
    };
    raft.validate().map_err(|error| StartError::Raft { reason: error.to_string() })
}
