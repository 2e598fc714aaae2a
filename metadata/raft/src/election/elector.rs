//! Starts elections with pre-vote, and silences a leader that has lost its quorum or whose disk stalls.
//!
//! openraft's election timer is disabled, and this task replaces it. openraft's pre-vote and leadership
//! transfer need messages that released members do not know, and ignore the state of the disk.
//! - After a randomized election timeout, a member runs a pre-vote and campaigns only if a quorum would vote
//!   for it. So a fully or partly partitioned member does not depose the leader when it reconnects (Ongaro's
//!   thesis, section 9.6).
//! - A member whose disk stalls does not campaign. If it is the leader, it goes silent: it stops sending
//!   heartbeats and entries.
//! - A leader without a quorum goes silent for a while, so that the members it can still reach do not follow
//!   it forever (LV-1).
//! - A leader that transfers leadership goes silent and asks the member with the longest log to campaign
//!   immediately.
//!
//! The vote itself is handled by openraft.

use super::contact::is_quorum;
use crate::error::FatalError;
use crate::network::{Peer, PeerRequest, PeerResponse, PreVote};
use crate::node::{Inner, Ticker};
use crate::sabotage::{Sabotage, is_sabotaged};
use openraft::ServerState;
use openraft::rt::WatchReceiver;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use siltstone_core::FailureLogLimiter;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

/// The check interval with peers: about one thirtieth of the minimum election timeout.
const TICK: Duration = Duration::from_millis(25);

/// The grace period in heartbeats after a leader was silenced for another reason or the process was paused.
/// By then a leader has heard from a quorum if there is one, and a follower from its leader.
const HEARTBEATS_TO_RESPOND: u32 = 3;

fn response_time(inner: &Inner) -> Duration {
    HEARTBEATS_TO_RESPOND * Duration::from_millis(inner.config.heartbeat_ms)
}

pub(crate) struct Elector {
    random: StdRng,
    /// The current randomized election timeout.
    timeout: Duration,
    /// The earliest time of the next attempt.
    next_attempt: Instant,
    /// When this member became leader.
    leads_since: Option<Instant>,
    /// A leader without a quorum stays silent until this time.
    silent_until: Option<Instant>,
    /// The end of the grace period. Until then missing responses prove nothing, because this member was
    /// silent, or its process or host was paused.
    excused_until: Option<Instant>,
    /// When this member last campaigned.
    stood: Option<Instant>,
    /// Rate-limits warnings about leading without a quorum.
    quorum_losses: FailureLogLimiter<()>,
    /// When the last check ended.
    last_check: Instant,
}

impl Elector {
    /// Runs until the member is dropped or the task is aborted.
    pub(crate) fn spawn(inner: &Arc<Inner>, seed: u64) -> JoinHandle<()> {
        let mut elector = Self {
            random: StdRng::seed_from_u64(seed),
            timeout: Duration::ZERO,
            next_attempt: Instant::now(),
            leads_since: None,
            silent_until: None,
            excused_until: None,
            stood: None,
            quorum_losses: FailureLogLimiter::default(),
            last_check: Instant::now(),
        };
        elector.timeout = elector.draw_timeout(inner);
        let mut ticker = Ticker::every(TICK, inner);
        tokio::spawn(async move {
            while let Some(inner) = ticker.next().await {
                elector.detect_pause(&inner);
                if inner.raft.metrics().borrow_watched().state == ServerState::Leader {
                    elector.tick_as_leader(&inner);
                } else {
                    elector.tick_as_follower(&inner).await;
                }
                elector.last_check = Instant::now();
                ticker.slow_down_if_alone(&inner);
            }
        })
    }

    fn detect_pause(&mut self, inner: &Inner) {
        let now = Instant::now();
        // Limit repeated grace periods: even if checks are always late, elections must happen and an isolated
        // leader must go silent.
        let may_excuse =
            self.excused_until.is_none_or(|until| now > until + inner.config.election_timeout_max());
        if may_excuse && now - self.last_check > response_time(inner) {
            self.excused_until = Some(now + response_time(inner));
        }
    }

    fn is_excused(&self, now: Instant) -> bool {
        self.excused_until.is_some_and(|until| now <= until)
    }

    fn draw_timeout(&mut self, inner: &Inner) -> Duration {
        Duration::from_millis(
            self.random.random_range(inner.config.election_ms_min..=inner.config.election_ms_max),
        )
    }

    fn tick_as_leader(&mut self, inner: &Inner) {
        let now = Instant::now();
        // The previous leader may repeat its transfer request. That must not trigger a later election.
        inner.is_campaign_requested.store(false, Ordering::Release);
        let leads_since = *self.leads_since.get_or_insert_with(|| {
            inner.contacts.begin_leading();
            now
        });
        let election_timeout = inner.config.election_timeout_max();
        let is_held_back =
            inner.is_stalled.load(Ordering::Acquire) || inner.is_handing_over.load(Ordering::Acquire);
        if is_held_back {
            self.excused_until = Some(now + response_time(inner));
        }
        let may_judge = now - leads_since > election_timeout && !self.is_excused(now);
        if self.silent_until.is_some_and(|until| now >= until) {
            // The others have had time for two elections. Any remaining followers may respond again.
            self.silent_until = None;
            self.leads_since = Some(now);
        } else if self.silent_until.is_none()
            && may_judge
            && !inner.has_quorum()
            && !is_sabotaged(Sabotage::StubbornLeader)
        {
            if let Some(lasts) = self.quorum_losses.note((), "", now.into_std()) {
                let (node_id, lasts_s) = (inner.config.node_id, lasts.as_secs());
                tracing::warn!(
                    node_id,
                    lasts_s,
                    "leader cannot reach a quorum; pausing heartbeats periodically until it can"
                );
            }
            self.silent_until = Some(now + 2 * election_timeout);
        } else if self.silent_until.is_none() && may_judge {
            self.note_quorum("leader can reach a quorum again");
        }
        let is_silent = self.silent_until.is_some() || is_held_back;
        if is_silent && !inner.contacts.is_silent() {
            inner.metrics.count_silence();
        }
        inner.contacts.set_silent(is_silent);
    }

    fn note_quorum(&mut self, what: &str) {
        if let Some(lasted) = self.quorum_losses.end(&(), Instant::now().into_std()) {
            tracing::warn!(lasted_s = lasted.as_secs(), "{what}");
        }
    }

    async fn tick_as_follower(&mut self, inner: &Arc<Inner>) {
        (self.leads_since, self.silent_until) = (None, None);
        self.note_quorum("this member lost its quorum and is no longer the leader");
        inner.contacts.set_silent(false);
        let (now, is_requested) = (Instant::now(), inner.is_campaign_requested.swap(false, Ordering::AcqRel));
        // A leader repeats its transfer request. Campaigning again would discard the votes in flight, which
        // take long on slow disks.
        let is_standing = self.stood.is_some_and(|stood| now - stood < inner.config.election_timeout_min());
        let is_requested = is_requested && !is_standing;
        let silence = inner.contacts.leader_silence();
        let is_due =
            is_requested || (silence >= self.timeout && now >= self.next_attempt && !self.is_excused(now));
        if !is_due
            || inner.is_stalled.load(Ordering::Acquire)
            || inner.is_transferring_lead.load(Ordering::Acquire)
            || inner.is_unfit_to_lead()
        {
            return;
        }
        let metrics = inner.raft.metrics().borrow_watched().clone();
        let (membership, own_id) = (metrics.membership_config.membership(), inner.config.node_id);
        // LV-1: a demoted voter campaigns until its demotion is committed. The remaining voters may lack that
        // entry, and then need the vote of this member, which has the longer log.
        if !membership
            .voter_ids()
            .chain(metrics.committed_membership_config.voter_ids())
            .any(|id| id == own_id)
        {
            return;
        }
        self.timeout = self.draw_timeout(inner);
        let is_granted = is_requested || self.run_pre_vote(inner, membership).await;
        // A vote in progress takes precedence. Its candidate may have timed out, but only if the disk stalls.
        let gate = tokio::time::timeout(inner.config.pre_vote_timeout(), inner.contacts.vote_gate()).await;
        let can_stand = gate.is_ok() && !inner.is_stalled.load(Ordering::Acquire);
        // Another leader may have been elected in the meantime.
        let is_wanted =
            can_stand && (is_requested || (is_granted && inner.contacts.leader_silence() >= silence));
        // Wait a full timeout before the next attempt, so that a failed election is not repeated immediately.
        self.next_attempt = Instant::now() + self.timeout;
        if is_wanted {
            inner.metrics.count_candidacy();
            tracing::info!(
                node_id = own_id,
                silent_ms = silence.as_millis(),
                is_requested,
                "starting an election"
            );
            self.stood = Some(Instant::now());
            // An error means that Raft has stopped, which the supervisor reports.
            let _ = inner.raft.trigger().elect(false).await;
        }
    }

    /// Runs a pre-vote and returns whether a quorum would vote for this member.
    async fn run_pre_vote(
        &self,
        inner: &Arc<Inner>,
        membership: &openraft::Membership<u64, openraft::BasicNode>,
    ) -> bool {
        let Ok(last_log_id) = inner.log_store.last_log_id() else { return false };
        let own_id = inner.config.node_id;
        let own_address = membership
            .get_node(&own_id)
            .map(|node| Peer::from_text(own_id, &node.addr).address)
            .unwrap_or_default();
        let candidate = inner.as_candidate(own_address);
        let mut granted = BTreeSet::from([own_id]);
        let mut responses = JoinSet::new();
        for id in membership.voter_ids().filter(|id| *id != own_id) {
            let Some(node) = membership.get_node(&id) else { continue };
            let (peer, transport, candidate) =
                (Peer::from_text(id, &node.addr), inner.transport.clone(), candidate.clone());
            responses.spawn(async move {
                match transport.call(&peer, PeerRequest::PreVote(PreVote { last_log_id, candidate })).await {
                    Ok(PeerResponse::PreVote { is_granted, is_copy }) => Some((id, is_granted, is_copy)),
                    _ => None,
                }
            });
        }
        let timeout = tokio::time::sleep(inner.config.pre_vote_timeout());
        tokio::pin!(timeout);
        loop {
            if is_quorum(membership, |id| granted.contains(&id)) {
                return true;
            }
            let response = tokio::select! {
                biased;
                response = responses.join_next() => response,
                () = &mut timeout => return false,
            };
            match response {
                Some(Ok(Some((_, _, true)))) => {
                    inner.fatal.report(&FatalError::Copied { node_id: own_id, address: candidate.address });
                    return false;
                }
                Some(Ok(Some((id, true, false)))) => drop(granted.insert(id)),
                Some(_) => {}
                None => return false,
            }
        }
    }
}
