//! A running member: its public handle, and the state that its tasks share.
//!
//! Storage, elections, membership and leases are in their own modules, which add methods to [`Inner`].

#[cfg(feature = "archive")]
mod applied_log;
mod proposal_block;
mod propose;
mod readiness;
mod start;
mod status;
mod supervisor;
mod ticker;

pub use status::{GroupStatus, MemberStatus, RaftRole};
pub(crate) use ticker::Ticker;

use crate::blocking::BlockingMode;
use crate::config::{NodeConfig, NodeParts};
use crate::election::{DiskStalls, PeerContacts};
use crate::error::StartError;
use crate::error_text::ErrorText;
use crate::feed::{DeltaCursor, Feed, FeedError};
use crate::leases::LeaseExpiry;
use crate::membership::{Admission, CommandVersions};
use crate::metrics::NodeMetrics;
use crate::network::{PeerError, PeerRequest, PeerResponse, Transport};
use crate::storage::{LogStore, StateMachine};
use crate::types::RaftTypes;
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::rt::WatchReceiver;
use openraft::{Raft, ReadPolicy, ServerState};
use parking_lot::Mutex;
use proposal_block::ProposalBlock;
use readiness::Readiness;
use siltstone_core::{Clock, CommitIndex, Incarnation, with_causes};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::ClientError;
use siltstone_wal::{Wal, WalMetrics};
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use supervisor::FatalReporter;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The polling interval of [`MetadataNode::wait_ready`].
const READY_POLL: Duration = Duration::from_millis(5);

/// A running member. Clones are handles to the same member.
#[derive(Clone)]
pub struct MetadataNode {
    pub(crate) inner: Arc<Inner>,
}

/// State shared by the handle and the background tasks.
pub(crate) struct Inner {
    pub(crate) config: NodeConfig,
    pub(crate) raft: Raft<RaftTypes, StateMachine>,
    pub(crate) wal: Arc<Wal>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) log_store: LogStore,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) contacts: Arc<PeerContacts>,
    pub(crate) metrics: NodeMetrics,
    pub(crate) manifests: watch::Receiver<Manifest>,
    /// The ids of removed members.
    pub(crate) removed: watch::Receiver<Arc<BTreeSet<u64>>>,
    pub(crate) feed: Feed,
    pub(crate) versions: CommandVersions,
    pub(crate) expiry: LeaseExpiry,
    pub(crate) incarnation: Incarnation,
    pub(crate) fatal: Arc<FatalReporter>,
    /// Set while the disk is stalled. The member then neither accepts proposals nor leads.
    pub(crate) is_stalled: AtomicBool,
    /// Recent disk stalls.
    pub(crate) stalls: DiskStalls,
    /// Set during a leadership transfer. The member then neither accepts proposals nor campaigns.
    pub(crate) is_transferring_lead: AtomicBool,
    /// Set once the successor in a transfer has caught up. The member then stops sending messages as leader.
    pub(crate) is_handing_over: AtomicBool,
    /// Held during a membership change.
    pub(crate) change_gate: Arc<tokio::sync::Mutex<()>>,
    /// Held during a leadership transfer.
    pub(crate) transfer_gate: tokio::sync::Mutex<()>,
    /// Set when the leader asks this member to campaign as part of a leadership transfer.
    pub(crate) is_campaign_requested: AtomicBool,
    /// The reason why this member permanently rejects proposals.
    pub(crate) rejection: OnceLock<ProposalBlock>,
    pub(crate) blocking: BlockingMode,
    clock: Arc<dyn Clock>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl MetadataNode {
    /// Starts a member from its directory, or as a member of a new group. A single-member group is ready when
    /// this returns; otherwise see [`MetadataNode::wait_ready`]. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// On [`StartError`], nothing is left running.
    pub fn start(config: NodeConfig, parts: NodeParts) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed so that it is compiled once. An `async fn` is compiled again in every crate that awaits it,
        // and this one pulls in all of openraft.
        Box::pin(Self::start_here(config, parts))
    }

    /// Waits until the group is ready. A leader has then applied everything committed before the call. A
    /// follower only knows its leader; callers that need more must wait for a commit.
    ///
    /// # Errors
    /// [`StartError::NotReady`] on timeout, or immediately if the member has failed.
    pub async fn wait_ready(&self, timeout: Duration) -> Result<(), StartError> {
        let started = Instant::now();
        loop {
            let reason = match self.inner.readiness().await {
                Readiness::Ready => return Ok(()),
                Readiness::Failed { reason } => {
                    return Err(StartError::NotReady { waited: started.elapsed(), reason });
                }
                Readiness::NotYet { reason } => reason,
            };
            if started.elapsed() >= timeout {
                return Err(StartError::NotReady { waited: timeout, reason });
            }
            tokio::time::sleep(READY_POLL).await;
        }
    }

    /// Stops the member. Everything it acknowledged is already durable. Idempotent.
    pub async fn shutdown(&self) {
        self.inner.fatal.disarm();
        for task in self.inner.tasks.lock().drain(..) {
            task.abort();
        }
        // An error means that the Raft task panicked, so it has stopped anyway.
        let _ = self.inner.raft.shutdown().await;
        let wal = self.inner.wal.clone();
        // This only fails if the runtime is shutting down, in which case dropping the log closes it.
        let _ = self.inner.blocking.run(move || wal.close()).await;
    }

    /// If this member is the leader, transfers leadership to the member with the longest log, which avoids an
    /// election timeout. Returns whether another member is now the leader. Proposals are rejected during the
    /// transfer and afterwards, until [`MetadataNode::resume_after_transfer`] is called. Dropping the future
    /// early leaves the member as it was.
    pub async fn transfer_leadership(&self) -> bool {
        self.inner.transfer_leadership().await
    }

    /// Resumes accepting proposals and campaigning after [`MetadataNode::transfer_leadership`].
    pub fn resume_after_transfer(&self) {
        self.inner.resume_after_transfer();
    }

    /// Handles a peer's request: the server side of a [`Transport`]. `directory` is the
    /// [`Peer::directory`](crate::Peer) that the sender expects.
    pub async fn handle(&self, directory: u64, request: PeerRequest) -> Result<PeerResponse, PeerError> {
        self.inner.handle(directory, request).await
    }

    /// Rejects a request meant for another directory, like [`MetadataNode::handle`], but before a large
    /// request has been fully received.
    pub fn check_directory(&self, directory: u64) -> Result<(), PeerError> {
        self.inner.check_directory(directory)
    }

    /// Returns a gapless stream of the entries applied after `position`, including future ones.
    ///
    /// # Errors
    /// On [`FeedError::TooFarBehind`], load [the
    /// manifest](siltstone_metadata_client::MetadataClient::manifest) and follow from its version.
    pub fn deltas_from(&self, position: CommitIndex) -> Result<DeltaCursor, FeedError> {
        self.inner.feed.deltas_from(position)
    }

    /// Returns whether this member is a leader with a responsive quorum, or a follower that hears from its
    /// leader. If so, its state is fresh.
    #[must_use]
    pub fn is_in_touch(&self) -> bool {
        self.inner.is_in_touch()
    }

    /// Returns the member's openraft instance, for inspection.
    #[must_use]
    pub fn raft(&self) -> &Raft<RaftTypes, StateMachine> {
        &self.inner.raft
    }

    /// Returns the reason why Raft has stopped, if it has.
    #[must_use]
    pub fn raft_end(&self) -> Option<String> {
        self.inner.raft_end()
    }

    /// Returns whether this member believes that it is the leader.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.inner.is_leader()
    }

    /// The member's own counters.
    #[must_use]
    pub fn metrics(&self) -> &NodeMetrics {
        &self.inner.metrics
    }

    /// Returns the number of active epoch leases (0 unless this member is the leader) and the number that it
    /// has seen expire.
    #[must_use]
    pub fn leases(&self) -> (u64, u64) {
        self.inner.expiry.counts()
    }

    /// The counters of the member's log.
    #[must_use]
    pub fn wal_metrics(&self) -> Arc<WalMetrics> {
        self.inner.wal.metrics().clone()
    }
}

impl Inner {
    /// Returns the reason why the member has stopped, if it has.
    pub(crate) fn end(&self) -> Option<String> {
        let failure = self.wal.failure().map(|error| with_causes(&error));
        failure.or_else(|| self.raft_end())
    }

    /// Returns the reason why Raft has stopped, if it has. Its task reports errors but not panics; a panic
    /// only closes the metrics channel.
    pub(crate) fn raft_end(&self) -> Option<String> {
        let mut metrics = self.raft.metrics();
        let error = metrics.borrow_and_update().running_state.as_ref().err().map(ErrorText::error_text);
        let is_closed = matches!(metrics.changed().now_or_never(), Some(Err(_)));
        error.or_else(|| is_closed.then(|| "the Raft task panicked".to_owned()))
    }

    pub(crate) async fn read_index_within(&self, limit: Duration) -> Result<CommitIndex, ClientError> {
        let unavailable = |reason: String| ClientError::Unavailable { reason };
        match tokio::time::timeout(limit, self.raft.get_read_log_id(ReadPolicy::ReadIndex)).await {
            Ok(Ok((read, _))) => Ok(CommitIndex(read.log_id().index)),
            Ok(Err(error)) => Err(unavailable(error.error_text())),
            Err(_) => Err(unavailable("timed out waiting for a quorum".to_owned())),
        }
    }

    /// Returns whether a quorum responded to this leader recently.
    pub(crate) fn has_quorum(&self) -> bool {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        self.contacts.has_quorum(
            self.config.node_id,
            membership.membership(),
            self.config.election_timeout_max(),
        )
    }

    pub(crate) fn is_in_touch(&self) -> bool {
        match self.is_leader() {
            true => self.has_quorum(),
            false => self.contacts.leader_silence() <= self.config.election_timeout_max(),
        }
    }

    /// Returns whether this member is the leader. A removed leader keeps its vote for itself forever, so the
    /// vote alone is not enough.
    pub(crate) fn is_leader(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.state == ServerState::Leader && metrics.current_leader == Some(self.config.node_id)
    }

    /// Returns the known leader, unless it is this member.
    pub(crate) fn other_leader(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().current_leader.filter(|leader| *leader != self.config.node_id)
    }
}
