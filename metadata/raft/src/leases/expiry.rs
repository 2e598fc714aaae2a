//! Lease handling on the leader: accepts renewals and proposes commands that fence expired epochs.
//!
//! Not handled here: deciding which leases have expired (`table`), and sending renewals
//! (`siltstone_metadata_client::EpochKeeper`).

use super::table::{LeaderState, LeaseTable};
use crate::node::{Inner, Ticker};
use openraft::rt::WatchReceiver;
use parking_lot::Mutex;
use siltstone_core::Epoch;
use siltstone_format::command::CommandBody;
use siltstone_metadata_client::{ClientError, LeaseRenewal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// Expiry checks per lease duration.
const CHECKS_PER_LEASE: u32 = 20;

/// A member's lease table and its clock.
pub(crate) struct LeaseExpiry {
    leases: Mutex<LeaseTable>,
    begun: Instant,
    expired: AtomicU64,
    /// Set while fence commands are in flight.
    is_fencing: AtomicBool,
}

impl LeaseExpiry {
    pub(crate) fn new(lease: Duration) -> Self {
        let (leases, begun) = (Mutex::new(LeaseTable::new(lease)), Instant::now());
        Self { leases, begun, expired: AtomicU64::new(0), is_fencing: AtomicBool::new(false) }
    }

    /// Returns the numbers of active and expired leases on this member.
    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.leases.lock().len() as u64, self.expired.load(Ordering::Relaxed))
    }

    fn now(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Checks leases until the member is dropped or the task is aborted.
    pub(crate) fn spawn(inner: &Arc<Inner>) -> JoinHandle<()> {
        let every = (inner.expiry.leases.lock().lease() / CHECKS_PER_LEASE).max(Duration::from_millis(1));
        let mut ticker = Ticker::every(every, inner);
        tokio::spawn(async move {
            while let Some(inner) = ticker.next().await {
                inner.check_leases();
            }
        })
    }
}

impl Inner {
    /// Renews the leases of these epochs on the leader, and reports which have ended.
    pub(crate) fn renew(&self, epochs: &[Epoch]) -> Result<LeaseRenewal, ClientError> {
        self.check_accepts_proposals()?;
        let mut leases = self.expiry.leases.lock();
        leases.renew(self.expiry.now(), epochs);
        Ok(LeaseRenewal::of(&self.manifests.borrow(), epochs, leases.lease()))
    }

    fn check_leases(self: &Arc<Self>) {
        // Keep this borrow short: borrowing the metrics twice can deadlock with a writer that waits for the
        // first borrow.
        let term = self.raft.metrics().borrow_watched().current_term;
        let is_deaf = self.check_accepts_proposals().is_err();
        let lead = self.is_leader().then_some(LeaderState { term, is_deaf });
        let live: Vec<Epoch> = if lead.is_some() {
            self.manifests.borrow().epochs.keys().copied().collect()
        } else {
            Vec::new()
        };
        let run_out = self.expiry.leases.lock().poll(self.expiry.now(), lead, live);
        if run_out.is_empty() || self.expiry.is_fencing.swap(true, Ordering::AcqRel) {
            return;
        }
        let inner = self.clone();
        tokio::spawn(async move {
            for epoch in run_out {
                inner.fence(epoch).await;
            }
            inner.expiry.is_fencing.store(false, Ordering::Release);
        });
    }

    async fn fence(&self, epoch: Epoch) {
        // The lease may have been renewed while earlier fence commands ran.
        if !self.expiry.leases.lock().is_lease_expired(self.expiry.now(), epoch) {
            return;
        }
        let owner = self.manifests.borrow().epochs.get(&epoch).map(|record| format!("{:?}", record.owner));
        match self.propose(CommandBody::FenceEpoch { epoch }).await {
            Ok(_) => {
                self.expiry.expired.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(%epoch, owner, "lease expired; the epoch was fenced");
            }
            // The next check retries.
            Err(error) => tracing::warn!(%epoch, %error, "failed to fence an epoch whose lease expired"),
        }
    }
}
