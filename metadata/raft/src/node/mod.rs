//! One running member of the group: the handle that others hold, and the state that all its tasks share.
//!
//! What is deliberately not here: storage, elections, membership and leases. Their folders add to [`Inner`] what they do with a running member.

mod propose;
mod readiness;
mod refusal;
mod start;
mod status;
mod supervisor;
mod ticker;

pub use status::{GroupStatus, MemberStatus, Role};
pub(crate) use ticker::Ticker;

use crate::blocking::Blocking;
use crate::config::{NodeConfig, NodeParts};
use crate::election::{Contacts, DiskStalls};
use crate::error::StartError;
use crate::error_text::ErrorText;
use crate::feed::{Deltas, Feed, FeedError};
use crate::leases::LeaseExpiry;
use crate::membership::{Admission, CommandVersions};
use crate::metrics::NodeMetrics;
use crate::network::{PeerError, PeerRequest, PeerResponse, Transport};
use crate::storage::LogStore;
use crate::types::{Raft, RaftTypes};
use futures::future::BoxFuture;
use openraft::ServerState;
use parking_lot::Mutex;
use readiness::Readiness;
use refusal::Refusal;
use siltstone_core::{Clock, CommitIndex, Incarnation, with_causes};
use siltstone_format::manifest::Manifest;
use siltstone_metadata_client::ClientError;
use siltstone_wal::{Wal, WalMetrics};
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use supervisor::Fatal;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// How often [`MetadataNode::wait_ready`] looks.
const READY_POLL: Duration = Duration::from_millis(5);

/// One running member. Clones are handles on the same member.
#[derive(Clone)]
pub struct MetadataNode {
    pub(crate) inner: Arc<Inner>,
}

/// What the handle and the supervisor share.
pub(crate) struct Inner {
    pub(crate) config: NodeConfig,
    pub(crate) raft: Raft,
    pub(crate) wal: Arc<Wal>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) log_store: LogStore,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) contacts: Arc<Contacts>,
    pub(crate) metrics: NodeMetrics,
    pub(crate) manifests: watch::Receiver<Manifest>,
    /// The numbers of members that were removed.
    pub(crate) removed: watch::Receiver<Arc<BTreeSet<u64>>>,
    pub(crate) feed: Feed,
    pub(crate) versions: CommandVersions,
    pub(crate) expiry: LeaseExpiry,
    pub(crate) incarnation: Incarnation,
    pub(crate) fatal: Arc<Fatal>,
    /// The disk stalls: no new proposals, no lead.
    pub(crate) is_stalled: AtomicBool,
    /// When it stalled lately.
    pub(crate) stalls: DiskStalls,
    /// The member gives up the lead because it was told to: no new proposals, no candidacy.
    pub(crate) is_transferring_lead: AtomicBool,
    /// The successor has the whole log, while this member hands its lead over: it says nothing more as a leader.
    pub(crate) is_handing_over: AtomicBool,
    /// Held while the membership changes.
    pub(crate) change_gate: Arc<tokio::sync::Mutex<()>>,
    /// Held while it gives up the lead.
    pub(crate) transfer_gate: tokio::sync::Mutex<()>,
    /// A leader that hands its lead over wants this member to stand for election.
    pub(crate) is_asked_to_campaign: AtomicBool,
    /// Why no proposals are taken in any more.
    pub(crate) refusal: OnceLock<Refusal>,
    pub(crate) blocking: Blocking,
    clock: Arc<dyn Clock>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl MetadataNode {
    /// Starts a member from what its directory holds, or as a member of a new group. A group of one is ready when this returns; of several
    /// members, see [`MetadataNode::wait_ready`]. Must run within a tokio runtime.
    ///
    /// # Errors
    /// [`StartError`]; nothing is left running then.
    pub fn start(config: NodeConfig, parts: NodeParts) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that it is compiled here once: an `async fn` is compiled anew in every crate that awaits it, and this one with all of Raft.
        Box::pin(Self::start_here(config, parts))
    }

    /// Waits until the group lives. A leader has then applied all that was committed before the call; a follower knows its leader, and
    /// callers that need more wait for a commit.
    ///
    /// # Errors
    /// [`StartError::NotReady`], at once when the member has failed.
    pub async fn wait_ready(&self, timeout: Duration) -> Result<(), StartError> {
        let started = Instant::now();
        loop {
            let reason = match self.inner.readiness().await {
                Readiness::Ready => return Ok(()),
                Readiness::Failed { reason } => return Err(StartError::NotReady { waited: started.elapsed(), reason }),
                Readiness::NotYet { reason } => reason,
            };
            if started.elapsed() >= timeout {
                return Err(StartError::NotReady { waited: timeout, reason });
            }
            tokio::time::sleep(READY_POLL).await;
        }
    }

    /// Ends the member: what it acknowledged is durable already. Idempotent.
    pub async fn shutdown(&self) {
        self.inner.fatal.disarm();
        for task in self.inner.tasks.lock().drain(..) {
            task.abort();
        }
        // An error means that Raft's task panicked: it is down as well then.
        let _ = self.inner.raft.shutdown().await;
        let wal = self.inner.wal.clone();
        // It cannot be refused; were the runtime shutting down, dropping the log would close it.
        let _ = self.inner.blocking.run(move || wal.close()).await;
    }

    /// Hands the lead, if this member has it, to the member with the longest log, so that the group need not find out by waiting. Returns whether
    /// another leads in the end. No proposals are taken in meanwhile, nor afterwards until [`MetadataNode::resume_after_transfer`] is called.
    /// Dropped before it is done, it leaves the member as it was.
    pub async fn transfer_leadership(&self) -> bool {
        self.inner.transfer_leadership().await
    }

    /// Takes in proposals and stands for election again, after [`MetadataNode::transfer_leadership`].
    pub fn resume_after_transfer(&self) {
        self.inner.resume_after_transfer();
    }

    /// Answers another member: the serving side of a [`Transport`]. `directory` is [`Peer::directory`](crate::Peer) as the other one meant it.
    pub async fn handle(&self, directory: u64, request: PeerRequest) -> Result<PeerResponse, PeerError> {
        self.inner.handle(directory, request).await
    }

    /// Refuses what is meant for another directory, as [`MetadataNode::handle`] does, before the whole of a long request is there.
    pub fn check_directory(&self, directory: u64) -> Result<(), PeerError> {
        self.inner.check_directory(directory)
    }

    /// What this member applied after a position, and what it will apply, without a gap.
    ///
    /// # Errors
    /// [`FeedError::TooFarBehind`]: take [the manifest](siltstone_metadata_client::MetadataClient::manifest) first, and follow from its version.
    pub fn deltas_from(&self, position: CommitIndex) -> Result<Deltas, FeedError> {
        self.inner.feed.deltas_from(position)
    }

    /// Whether this member has word of the group: it leads and a quorum answers, or it hears its leader. What it shows is fresh then.
    #[must_use]
    pub fn is_in_touch(&self) -> bool {
        self.inner.is_in_touch()
    }

    /// The member's Raft, for what looks at it from outside.
    #[must_use]
    pub fn raft(&self) -> &openraft::Raft<RaftTypes> {
        &self.inner.raft
    }

    /// Whether this member leads the group, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.inner.is_leader()
    }

    /// The member's own counters.
    #[must_use]
    pub fn metrics(&self) -> &NodeMetrics {
        &self.inner.metrics
    }

    /// Leases of epochs that run at this member (none unless it leads), and how many it has seen run out.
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
    /// Why the member has ended, if it has.
    pub(crate) fn end(&self) -> Option<String> {
        let failure = self.wal.failure().map(|error| with_causes(&error));
        failure.or_else(|| self.raft_end())
    }

    /// Why Raft has ended, if it has. Its task tells of an error, but not of a panic: then only its metrics have no source any more.
    pub(crate) fn raft_end(&self) -> Option<String> {
        let metrics = self.raft.metrics();
        let told = metrics.borrow().running_state.as_ref().err().map(ErrorText::error_text);
        told.or_else(|| metrics.has_changed().is_err().then(|| "its task has panicked".to_owned()))
    }

    pub(crate) async fn read_index_within(&self, limit: Duration) -> Result<CommitIndex, ClientError> {
        let unavailable = |reason: String| ClientError::Unavailable { reason };
        match tokio::time::timeout(limit, self.raft.get_read_log_id()).await {
            Ok(Ok((read, _))) => Ok(CommitIndex(read.map_or(0, |log_id| log_id.index))),
            Ok(Err(error)) => Err(unavailable(error.error_text())),
            Err(_) => Err(unavailable("no quorum answered in time".to_owned())),
        }
    }

    /// Whether a quorum answered this leader lately.
    pub(crate) fn has_quorum(&self) -> bool {
        let membership = self.raft.metrics().borrow().membership_config.clone();
        self.contacts.has_quorum(self.config.node_id, membership.membership(), self.config.election_timeout_max())
    }

    pub(crate) fn is_in_touch(&self) -> bool {
        match self.is_leader() {
            true => self.has_quorum(),
            false => self.contacts.leader_silence() <= self.config.election_timeout_max(),
        }
    }

    /// Whether this member leads. One that led and was removed keeps its vote for itself for ever, and leads nobody.
    pub(crate) fn is_leader(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        metrics.state == ServerState::Leader && metrics.current_leader == Some(self.config.node_id)
    }

    /// Who else leads, as far as this member knows.
    pub(crate) fn other_leader(&self) -> Option<u64> {
        self.raft.metrics().borrow().current_leader.filter(|leader| *leader != self.config.node_id)
    }
}
