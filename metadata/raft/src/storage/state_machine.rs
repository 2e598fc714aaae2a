//! Adapts the pure state machine to openraft.
//!
//! The state is held in memory, and is rebuilt from the newest snapshot and the log after a restart. It
//! depends only on the committed entries, so it is the same on every member (CP-1).

use super::snapshot_store::{LoadedSnapshot, SnapshotStore};
use crate::blocking::BlockingMode;
use crate::feed::{Delta, Feed, FeedBounds, FeedWriter};
use crate::types::{Applied, Entry, LogId, Membership, RaftTypes, Snapshot, SnapshotBytes, SnapshotMeta};
use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use siltstone_core::CommitIndex;
use siltstone_format::manifest::Manifest;
use siltstone_machine::Machine;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use tokio::sync::watch;

/// The replicated state, as openraft drives it.
pub struct StateMachine {
    state: State,
    snapshots: SnapshotStore,
    blocking: BlockingMode,
    manifests: watch::Sender<Manifest>,
    removed: watch::Sender<Arc<BTreeSet<u64>>>,
    feed: FeedWriter,
    /// The state's command version, shared with readers.
    command_version: Arc<AtomicU16>,
}

/// Everything that a snapshot holds. Clones are cheap.
#[derive(Clone, Default)]
struct State {
    machine: Machine,
    last_applied: Option<LogId>,
    membership: Membership,
    /// The ids of removed members.
    removed: Arc<BTreeSet<u64>>,
    /// The newest applied command version.
    command_version: u16,
}

/// A point-in-time copy of the state, to be written as a snapshot.
pub struct SnapshotBuilder {
    state: State,
    snapshots: SnapshotStore,
    blocking: BlockingMode,
}

impl StateMachine {
    pub(crate) fn new(
        snapshots: SnapshotStore,
        newest: Option<LoadedSnapshot>,
        blocking: BlockingMode,
        feed: FeedBounds,
    ) -> Self {
        let state = newest.map_or_else(State::default, State::restored);
        let manifests = watch::Sender::new(state.machine.manifest().clone());
        let feed = FeedWriter::new(state.machine.manifest().version, feed);
        let removed = watch::Sender::new(state.removed.clone());
        let command_version = Arc::new(AtomicU16::new(state.command_version));
        Self { state, snapshots, blocking, manifests, removed, feed, command_version }
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Manifest> {
        self.manifests.subscribe()
    }

    /// Subscribes to the ids of removed members, as of the applied index.
    pub(crate) fn removed(&self) -> watch::Receiver<Arc<BTreeSet<u64>>> {
        self.removed.subscribe()
    }

    /// Returns a shared handle to the newest applied command version.
    pub(crate) fn command_version(&self) -> Arc<AtomicU16> {
        self.command_version.clone()
    }

    pub(crate) fn feed(&self) -> Feed {
        self.feed.reader()
    }
}

impl State {
    fn restored(LoadedSnapshot { meta, machine, command_version, removed }: LoadedSnapshot) -> Self {
        Self {
            machine,
            last_applied: meta.last_log_id,
            membership: meta.last_membership,
            removed,
            command_version,
        }
    }

    /// Sets the membership, and records the members that it drops as removed.
    fn set_membership(&mut self, membership: Membership) {
        let stays = |id: &u64| membership.membership().get_node(id).is_some();
        let gone: Vec<u64> =
            self.membership.membership().nodes().map(|(id, _)| *id).filter(|id| !stays(id)).collect();
        if !gone.is_empty() {
            Arc::make_mut(&mut self.removed).extend(gone);
        }
        self.membership = membership;
    }

    fn apply(&mut self, entry: Entry) -> Applied {
        let index = CommitIndex(entry.log_id.index);
        self.last_applied = Some(entry.log_id);
        if let EntryPayload::Membership(membership) = &entry.payload {
            self.set_membership(Membership::new(Some(entry.log_id), membership.clone()));
        }
        match entry.payload {
            EntryPayload::Normal(proposal) => {
                self.command_version = self.command_version.max(proposal.version());
                Applied(Some(self.machine.apply(index, proposal.command())))
            }
            EntryPayload::Blank | EntryPayload::Membership(_) => {
                // The state machine starts at index 0, which is always the initial membership entry.
                if index > CommitIndex(0) {
                    self.machine.skip(index);
                }
                Applied(None)
            }
        }
    }
}

/// Returns the delta that watchers receive for an entry. Index 0 has none, because the state machine starts
/// there.
fn delta(entry: &Entry) -> Option<Delta> {
    let command = match &entry.payload {
        EntryPayload::Normal(proposal) => Some(proposal.encoded().clone()),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    };
    (entry.log_id.index > 0).then_some(Delta { index: CommitIndex(entry.log_id.index), command })
}

impl RaftStateMachine<RaftTypes> for StateMachine {
    type SnapshotData = SnapshotBytes;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.state.last_applied, self.state.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<RaftTypes>>> + Unpin + OptionalSend,
    {
        let (mut replies, mut places) = (Vec::new(), Vec::new());
        while let Some((entry, responder)) = entries.try_next().await? {
            places.extend(delta(&entry));
            let reply = self.state.apply(entry);
            replies.extend(responder.map(|responder| (responder, reply)));
        }
        self.feed.push(places);
        self.removed.send_if_modified(|removed| {
            let is_new = !Arc::ptr_eq(removed, &self.state.removed);
            *removed = self.state.removed.clone();
            is_new
        });
        self.command_version.store(self.state.command_version, Ordering::Release);
        // Publish before replying, so that a caller with a reply sees a manifest that includes its command.
        self.manifests.send_replace(self.state.machine.manifest().clone());
        for (responder, reply) in replies {
            responder.send(reply);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            state: self.state.clone(),
            snapshots: self.snapshots.clone(),
            blocking: self.blocking.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotBytes) -> io::Result<()> {
        let SnapshotBytes { machine: bytes, command_version, removed } = snapshot.clone();
        let machine = self.blocking.run(move || Machine::restore(&bytes).map_err(io::Error::other)).await??;
        self.snapshots.keep(meta, snapshot).await?;
        self.state =
            State::restored(LoadedSnapshot { meta: meta.clone(), machine, command_version, removed });
        self.command_version.store(command_version, Ordering::Release);
        self.feed.reset(self.state.machine.manifest().version);
        self.removed.send_replace(self.state.removed.clone());
        self.manifests.send_replace(self.state.machine.manifest().clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshots.read_current().await?.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

impl RaftSnapshotBuilder<RaftTypes> for SnapshotBuilder {
    type SnapshotData = SnapshotBytes;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let State { machine, last_applied, membership, removed, command_version } = self.state.clone();
        let meta = SnapshotMeta { last_log_id: last_applied, last_membership: membership };
        let machine = self.blocking.run(move || machine.snapshot().map_err(io::Error::other)).await??;
        let snapshot = SnapshotBytes { machine: Bytes::from(machine), command_version, removed };
        self.snapshots.keep(&meta, snapshot.clone()).await?;
        Ok(Snapshot { meta, snapshot })
    }
}
