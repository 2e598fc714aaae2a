//! Decides whether a request fits its rate limits, with the generic cell rate algorithm. Pure: the caller
//! supplies the time.
//!
//! A request passes when the requests before it are paid off, and then adds its own cost. Its size therefore
//! never decides whether it passes, only how long the next one waits.

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use siltstone_format::manifest::{LimitPolicy, LimitTarget};
use std::num::NonZeroU64;
use std::time::Duration;

/// How far ahead of a limit senders may run. This is 1 % of a 10 s window.
const BURST: Duration = Duration::from_millis(100);

/// The same under the policy `drop`, where no retry evens out a burst.
const DROP_BURST: Duration = Duration::from_secs(60);

/// The most debt that shared requests leave to a namespace's own requests.
const DEBT_MAX: Duration = Duration::from_secs(3_600);

/// The longest that the policy `retry` holds a request. A held request was admitted under the limits of its
/// arrival, so this also bounds the time for a change to apply. It leaves most of a sender's 5 s timeout for
/// the write.
pub(super) const HOLD_MAX: Duration = Duration::from_secs(1);

/// The offered rate is measured over one to two of these.
const RATE_WINDOW: Duration = Duration::from_secs(1);

/// Idle buckets are removed at this interval.
const SWEEP_EVERY: Duration = Duration::from_secs(10);

/// What a rate counts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RateUnit {
    Entries,
    Bytes,
}

/// Identifies the traffic that shares an allowance.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct BucketKey {
    pub(super) target: LimitTarget,
    /// The indexer, at the node and shard levels.
    pub(super) member: Option<u64>,
    pub(super) unit: RateUnit,
}

/// What a request costs against one rate. It carries the rate, so the ledger needs no configuration.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Charge {
    pub(super) key: BucketKey,
    pub(super) amount: u64,
    pub(super) per_s: NonZeroU64,
    pub(super) on_excess: ExcessAction,
}

/// What happens to a request that exceeds a rate. Peers of older releases know the first two.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum ExcessAction {
    /// It is held, or rejected if that would take too long.
    Hold,
    Reject,
    /// It is rejected after a longer burst, for the caller to discard.
    Drop,
    /// It passes and adds to the debt.
    Borrow,
}

impl From<LimitPolicy> for ExcessAction {
    fn from(policy: LimitPolicy) -> Self {
        match policy {
            LimitPolicy::Retry => Self::Hold,
            LimitPolicy::Reject => Self::Reject,
            LimitPolicy::Drop => Self::Drop,
        }
    }
}

/// The decision on a request. `charge` is the position of the charge that caused it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Verdict {
    Pass,
    /// The request was counted, and may proceed after `wait`.
    Hold {
        charge: usize,
        wait: Duration,
    },
    /// The request was counted against none of its limits.
    Reject {
        charge: usize,
        retry_after: Duration,
        offered_per_s: u64,
    },
    /// The request passes beyond a limit.
    Borrow {
        charge: usize,
    },
}

/// The state of all rate limits. Times are durations since any fixed instant.
#[derive(Default)]
pub(super) struct RateLedger {
    buckets: FxHashMap<BucketKey, Bucket>,
    swept_at: Duration,
}

struct Bucket {
    per_s: NonZeroU64,
    /// When the admitted requests are paid off.
    paid_at: Duration,
    /// Whether the limit had the policy `drop` at the last request.
    drops: bool,
    /// The start and the total of the previous and the current window. They include rejected requests.
    offered: [(Duration, u64); 2],
}

impl RateLedger {
    /// Counts a request against all of its limits, or against none. The keys must be distinct.
    pub(super) fn admit(&mut self, charges: &[Charge], hold_max: Duration, now: Duration) -> Verdict {
        if now.saturating_sub(self.swept_at) >= SWEEP_EVERY {
            self.buckets.retain(|_, bucket| bucket.paid_at.max(bucket.offered[1].0 + 2 * RATE_WINDOW) > now);
            self.swept_at = now;
        }
        let (mut held, mut rejected) = ((Duration::ZERO, 0), (Duration::ZERO, 0, 0));
        let mut borrowed = None;
        for (position, charge) in charges.iter().enumerate() {
            let bucket = self.buckets.entry(charge.key.clone()).or_insert(Bucket {
                per_s: charge.per_s,
                paid_at: now,
                drops: false,
                offered: [(now, 0); 2],
            });
            bucket.set_rate(charge.per_s, now);
            let offered_per_s = bucket.offer(charge.amount, now);
            let drops = charge.on_excess == ExcessAction::Drop;
            // Debt from another policy must not discard entries that are within the limit.
            if drops && !bucket.drops {
                bucket.paid_at = now;
            }
            bucket.drops = drops;
            let wait = bucket.paid_at.saturating_sub(now + if drops { DROP_BURST } else { BURST });
            let excess = match charge.on_excess {
                ExcessAction::Hold => wait.saturating_sub(hold_max),
                ExcessAction::Reject | ExcessAction::Drop => wait,
                ExcessAction::Borrow => {
                    borrowed = borrowed.or((!wait.is_zero()).then_some(position));
                    continue;
                }
            };
            held = held.max((wait, position));
            rejected = rejected.max((excess, position, offered_per_s));
        }
        if let (retry_after, charge, offered_per_s) = rejected
            && !retry_after.is_zero()
        {
            return Verdict::Reject { charge, retry_after, offered_per_s };
        }
        // A held request is charged now. Charging it at its release would make others wait for it in the
        // buckets that they share with it.
        for charge in charges {
            if let Some(bucket) = self.buckets.get_mut(&charge.key) {
                let cost = scaled(Duration::from_secs(1), charge.amount, charge.per_s);
                let paid_at = bucket.paid_at.max(now).saturating_add(cost);
                bucket.paid_at = match charge.on_excess {
                    ExcessAction::Borrow => paid_at.min(now + DEBT_MAX).max(bucket.paid_at),
                    _ => paid_at,
                };
            }
        }
        match held {
            (Duration::ZERO, _) => borrowed.map_or(Verdict::Pass, |charge| Verdict::Borrow { charge }),
            (wait, charge) => Verdict::Hold { charge, wait },
        }
    }
}

impl Bucket {
    /// A higher rate pays the debt off sooner. A lower one does not prolong it, because it was incurred
    /// within the former limit.
    fn set_rate(&mut self, per_s: NonZeroU64, now: Duration) {
        if per_s > self.per_s {
            self.paid_at =
                now.saturating_add(scaled(self.paid_at.saturating_sub(now), self.per_s.get(), per_s));
        }
        self.per_s = per_s;
    }

    /// Records an offered amount and returns the offered rate.
    fn offer(&mut self, amount: u64, now: Duration) -> u64 {
        let current = self.offered[1];
        match now.saturating_sub(current.0) {
            age if age >= 2 * RATE_WINDOW => self.offered = [(now, 0); 2],
            age if age >= RATE_WINDOW => self.offered = [current, (now, 0)],
            _ => {}
        }
        self.offered[1].1 = self.offered[1].1.saturating_add(amount);
        let [(since, previous), (_, current)] = self.offered;
        (previous.saturating_add(current) as f64 / now.saturating_sub(since).max(RATE_WINDOW).as_secs_f64())
            .round() as u64
    }
}

fn scaled(time: Duration, times: u64, divisor: NonZeroU64) -> Duration {
    Duration::from_nanos(
        u64::try_from(time.as_nanos().saturating_mul(times.into()) / u128::from(divisor.get()))
            .unwrap_or(u64::MAX),
    )
}

#[cfg(test)]
#[path = "ledger_test.rs"]
mod tests;
