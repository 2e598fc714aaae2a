//! Wakes a member's background task at intervals, for as long as the member exists.

use super::Inner;
use openraft::rt::WatchReceiver;
use siltstone_core::Incarnation;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior};

/// The period of a member that has no peers to time out, so that an idle server rarely wakes.
const PERIOD_ALONE: Duration = Duration::from_millis(250);

/// Ticks until the member is dropped, without keeping it alive. Missed ticks are not made up; the schedule
/// shifts instead.
pub(crate) struct Ticker {
    inner: Weak<Inner>,
    ticks: Interval,
}

impl Ticker {
    /// Creates a ticker whose first tick is immediate.
    pub(crate) fn every(period: Duration, inner: &Arc<Inner>) -> Self {
        let mut ticks = tokio::time::interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { inner: Arc::downgrade(inner), ticks }
    }

    /// Waits for the next tick and returns the member, or `None` once it has been dropped.
    pub(crate) async fn next(&mut self) -> Option<Arc<Inner>> {
        self.ticks.tick().await;
        self.inner.upgrade()
    }

    /// Postpones the next tick if the member is healthy and has no peers.
    pub(crate) fn slow_down_if_alone(&mut self, inner: &Inner) {
        if leads_alone(inner) && !inner.is_stalled.load(Ordering::Acquire) && !inner.contacts.is_silent() {
            self.ticks.reset_after(PERIOD_ALONE);
        }
    }
}

/// Whether a member leads an initialized group that has no other member, not even a learner.
fn leads_alone(inner: &Inner) -> bool {
    let is_alone = inner.raft.metrics().borrow_watched().membership_config.nodes().count() == 1;
    is_alone && inner.is_leader() && inner.manifests.borrow().incarnation != Incarnation(0)
}
