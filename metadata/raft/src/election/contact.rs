//! Tracks the last contact with the leader and with each follower, and whether this member may send messages
//! as leader.

use openraft::{BasicNode, Membership};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// The times of the last contact with other members.
#[derive(Debug)]
pub(crate) struct PeerContacts {
    state: Mutex<State>,
    /// While set, the leader sends neither heartbeats nor entries, so that the others elect a new leader.
    is_silent: AtomicBool,
    /// Held while this member makes a decision about a term.
    vote_gate: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct State {
    /// The last contact with a leader, or with a candidate that this member voted for. Initially the start
    /// time.
    leader: Instant,
    /// For each follower, the send time of the newest message that it acknowledged.
    followers: BTreeMap<u64, Instant>,
    /// The id and new address of the member that is being moved.
    moving: Weak<(u64, String)>,
}

impl PeerContacts {
    pub(crate) fn new() -> Self {
        let state =
            Mutex::new(State { leader: Instant::now(), followers: BTreeMap::new(), moving: Weak::new() });
        Self { state, is_silent: AtomicBool::new(false), vote_gate: tokio::sync::Mutex::default() }
    }

    /// Held while this member votes, handles a new leader's first message, or decides to campaign. Persisting
    /// a vote takes a disk sync, and campaigning during that time would override the vote with a newer term.
    pub(crate) async fn vote_gate(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.vote_gate.lock().await
    }

    /// Sends a member's messages to another address until the returned guard is dropped.
    pub(crate) fn redirect(&self, id: u64, address: &str) -> Arc<(u64, String)> {
        let guard = Arc::new((id, address.to_owned()));
        self.state.lock().moving = Arc::downgrade(&guard);
        guard
    }

    /// Returns the address that a member is [redirected](Self::redirect) to.
    pub(crate) fn redirected(&self, id: u64) -> Option<String> {
        self.state.lock().moving.upgrade().filter(|moving| moving.0 == id).map(|moving| moving.1.clone())
    }

    /// Stops or resumes sending messages as leader.
    pub(crate) fn set_silent(&self, is_silent: bool) {
        self.is_silent.store(is_silent, Ordering::Release);
    }

    /// Returns whether this member has stopped sending messages as leader.
    pub(crate) fn is_silent(&self) -> bool {
        self.is_silent.load(Ordering::Acquire)
    }

    /// Records contact with a leader, or with a candidate that this member voted for.
    pub(crate) fn heard_leader(&self) {
        self.state.lock().leader = Instant::now();
    }

    /// Returns the time since the last contact with a leader.
    pub(crate) fn leader_silence(&self) -> Duration {
        self.state.lock().leader.elapsed()
    }

    /// Records that a follower acknowledged the message sent at `sent`.
    pub(crate) fn heard_follower(&self, id: u64, sent: Instant) {
        let mut state = self.state.lock();
        let heard = state.followers.entry(id).or_insert(sent);
        *heard = (*heard).max(sent);
    }

    /// Returns the age of the newest message that a follower acknowledged.
    pub(crate) fn follower_silence(&self, id: u64) -> Option<Duration> {
        self.state.lock().followers.get(&id).map(Instant::elapsed)
    }

    /// Resets the contacts when this member becomes leader, because older ones do not apply to its term.
    pub(crate) fn begin_leading(&self) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        state.leader = now;
        state.followers.clear();
    }

    /// Returns whether a quorum, including this member, responded within `limit`.
    pub(crate) fn has_quorum(
        &self,
        own_id: u64,
        membership: &Membership<u64, BasicNode>,
        limit: Duration,
    ) -> bool {
        let state = self.state.lock();
        let is_heard =
            |id: u64| id == own_id || state.followers.get(&id).is_some_and(|heard| heard.elapsed() <= limit);
        is_quorum(membership, is_heard)
    }
}

/// Returns whether the members for which `has` is true are a majority in every voter set.
pub(crate) fn is_quorum<F>(membership: &Membership<u64, BasicNode>, has: F) -> bool
where
    F: Fn(u64) -> bool,
{
    let mut configs = membership.get_joint_config().iter();
    configs.all(|voters| voters.iter().filter(|id| has(**id)).count() > voters.len() / 2)
}
