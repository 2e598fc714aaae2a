//! Supervises a running member: disk stalls, Raft shutdown, initializing a new group, interrupted membership
//! changes, and log size.
//!
//! Heartbeats do not wait for the disk, so a leader with a hung disk could stay leader forever. Three limits
//! prevent that. After 100 ms, the log counts the stall in a metric. After
//! [`stall_ms_yield`](crate::NodeConfig::stall_ms_yield), the elector stops the leader's heartbeats. After
//! [`stall_ms_fatal`](crate::NodeConfig::stall_ms_fatal), the process exits.

use super::Inner;
use super::ticker::Ticker;
use crate::config::OnFatal;
use crate::error::FatalError;
use openraft::rt::WatchReceiver;
use parking_lot::Mutex;
use siltstone_core::{FailureLogLimiter, Incarnation, with_causes};
use siltstone_format::command::CommandBody;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The check interval with peers: one eighth of the stall after which a leader stops its heartbeats.
const TICK: Duration = Duration::from_millis(50);

/// How often an ineligible leader retries the leadership transfer.
const TRANSFER_EVERY: Duration = Duration::from_secs(10);

/// Reports a fatal error at most once.
pub(crate) struct FatalReporter(Mutex<Option<OnFatal>>);

impl FatalReporter {
    pub(crate) fn new(on_fatal: OnFatal) -> Self {
        Self(Mutex::new(Some(on_fatal)))
    }

    pub(crate) fn report(&self, error: &FatalError) {
        let on_fatal = self.0.lock().take();
        if let Some(on_fatal) = on_fatal {
            tracing::error!(error = with_causes(error), "fatal error; the metadata member must exit");
            on_fatal(error);
        }
    }

    /// Ignores all later errors, because the member is shutting down.
    pub(crate) fn disarm(&self) {
        self.0.lock().take();
    }
}

pub(crate) struct Supervisor {
    /// The last known leader.
    leader: Option<u64>,
    /// The log size that triggers the next snapshot.
    snapshot_at_bytes: usize,
    stalls: FailureLogLimiter<()>,
    /// When this leader, being ineligible, last tried to transfer leadership.
    unfit_transfer: Option<Instant>,
}

impl Supervisor {
    /// Runs until the member is dropped or the task is aborted.
    pub(crate) fn spawn(inner: &Arc<Inner>) -> JoinHandle<()> {
        let snapshot_at_bytes = inner.config.snapshot_log_bytes;
        let mut supervisor = Self {
            leader: None,
            snapshot_at_bytes,
            stalls: FailureLogLimiter::default(),
            unfit_transfer: None,
        };
        let mut ticker = Ticker::every(TICK, inner);
        tokio::spawn(async move {
            while let Some(inner) = ticker.next().await {
                supervisor.poll(&inner).await;
                ticker.slow_down_if_alone(&inner);
            }
        })
    }

    async fn poll(&mut self, inner: &Arc<Inner>) {
        if self.watch_disk(inner) && inner.is_leader() && inner.stalls.needs_action() {
            let inner = inner.clone();
            drop(tokio::spawn(async move { inner.transfer_lead_for_disk().await }));
        }
        if inner.is_unfit_to_lead()
            && inner.is_leader()
            && self.unfit_transfer.is_none_or(|since| since.elapsed() >= TRANSFER_EVERY)
        {
            self.unfit_transfer = Some(Instant::now());
            let inner = inner.clone();
            drop(tokio::spawn(async move { inner.transfer_lead_as_unfit().await }));
        }
        if let Some(reason) = inner.raft_end() {
            inner.fatal.report(&FatalError::Raft { reason });
            return;
        }
        let leader = inner.raft.metrics().borrow_watched().current_leader;
        if leader.is_some() && leader != self.leader {
            inner.metrics.count_leader_change();
            self.leader = leader;
        }
        if inner.is_leader() && inner.manifests.borrow().incarnation == Incarnation(0) {
            // A failure is retried at the next tick. The command is idempotent.
            if let Err(error) =
                inner.propose(CommandBody::FoundGroup { incarnation: inner.incarnation }).await
            {
                tracing::info!(%error, "failed to initialize the metadata group");
            }
        }
        inner.finish_change();
        self.bound_log(inner).await;
    }

    /// Triggers a snapshot when the log exceeds its size limit, and again each time it grows by that much. A
    /// snapshot leaves some entries in the log, and those alone may exceed the limit.
    async fn bound_log(&mut self, inner: &Inner) {
        let (bytes, limit) = (inner.wal.payload_bytes(), inner.config.snapshot_log_bytes);
        if bytes >= self.snapshot_at_bytes {
            self.snapshot_at_bytes = bytes.saturating_add(limit);
            // An error means that Raft has stopped, which the next check reports.
            let _ = inner.raft.trigger().snapshot().await;
        } else if bytes < limit {
            self.snapshot_at_bytes = limit;
        }
    }

    /// Updates the stall state, and returns whether a new stall has started.
    fn watch_disk(&mut self, inner: &Inner) -> bool {
        let stall = inner.wal.metrics().stall().unwrap_or_default();
        if stall >= Duration::from_millis(inner.config.stall_ms_fatal) {
            inner.fatal.report(&FatalError::Stalled { stall });
        }
        let (now, is_stalled) =
            (Instant::now().into_std(), stall >= Duration::from_millis(inner.config.stall_ms_yield));
        let was_stalled = inner.is_stalled.swap(is_stalled, Ordering::AcqRel);
        if is_stalled {
            if self.stalls.note((), "", now).is_some() {
                tracing::warn!(
                    stall_ms = stall.as_millis(),
                    "the disk is stalled; this member stops sending heartbeats if it is the leader, and \
                     does not campaign"
                );
            }
        } else if let Some(lasted) = self.stalls.end(&(), now) {
            tracing::warn!(lasted_ms = lasted.as_millis(), "the disk has recovered");
        }
        let begins = is_stalled && !was_stalled;
        if begins {
            inner.stalls.note();
        }
        begins
    }
}
