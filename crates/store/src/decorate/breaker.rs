//! A circuit breaker for a store that denies access, so that a wrong credential does not cause a stream of
//! billed requests.
//!
//! Each operation has its own breaker, because a policy may allow reads but deny deletes.

use crate::error::{StoreFault, StoreOperation};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Consecutive denials that open a breaker. A single object may be denied for its own reasons, such as its
/// encryption key.
const DENIALS_MAX: u32 = 3;

/// The breakers of all operations. While closed, requests pass. While open, they fail immediately with the
/// store's last error, except for one probe per pause that checks whether access was restored.
pub(super) struct AccessBreaker {
    pause: Duration,
    states: Mutex<[State; StoreOperation::ALL.len()]>,
    /// Until the first denial, requests take no lock.
    was_denied: AtomicBool,
}

#[derive(Default)]
struct State {
    /// Denials since the last permitted request.
    denials: u32,
    /// Set while the breaker is open.
    open: Option<Open>,
}

struct Open {
    denied: StoreFault,
    next_try: Instant,
}

impl AccessBreaker {
    pub(super) fn new(pause: Duration) -> Self {
        Self { pause, states: Mutex::default(), was_denied: AtomicBool::new(false) }
    }

    /// Whether a request may be sent.
    pub(super) fn check(&self, operation: StoreOperation) -> Result<(), StoreFault> {
        if !self.was_denied.load(Ordering::Relaxed) {
            return Ok(());
        }
        let now = Instant::now();
        match &mut self.states.lock()[operation as usize].open {
            Some(open) if now < open.next_try => Err(open.denied.clone()),
            Some(open) => {
                open.next_try = now + self.pause;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Records the outcome of a request. Returns the state change, if any.
    pub(super) fn learn(
        &self,
        operation: StoreOperation,
        outcome: Result<(), &StoreFault>,
    ) -> Option<BreakerTransition> {
        if matches!(outcome, Err(StoreFault::AccessDenied { .. })) {
            self.was_denied.store(true, Ordering::Relaxed);
        } else if !self.was_denied.load(Ordering::Relaxed) {
            return None;
        }
        let state = &mut self.states.lock()[operation as usize];
        match outcome {
            Err(denied @ StoreFault::AccessDenied { .. }) => {
                state.denials = state.denials.saturating_add(1);
                if state.denials < DENIALS_MAX {
                    return None;
                }
                let opened = state.open.is_none().then_some(BreakerTransition::Opened);
                state.open = Some(Open { denied: denied.clone(), next_try: Instant::now() + self.pause });
                opened
            }
            // The store evaluated the request, so access was granted.
            Ok(())
            | Err(StoreFault::NotFound | StoreFault::AlreadyExists | StoreFault::RangeBeyondEnd { .. }) => {
                state.denials = 0;
                state.open.take().map(|_| BreakerTransition::Closed)
            }
            // Other errors carry no information about access.
            Err(_) => None,
        }
    }
}

/// A breaker state change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BreakerTransition {
    Opened,
    Closed,
}
