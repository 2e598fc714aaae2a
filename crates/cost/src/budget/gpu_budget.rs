//! Policy and ledger as one record, so that one compare-and-swap covers both: no block is given by a cap that has been lowered meanwhile.

use crate::budget::ledger::BLOCKS_MAX;
use crate::budget::{Account, Block, BudgetError, Day, Ledger, Money, Policy};
use serde::{Deserialize, Serialize};
use siltstone_core::CommitIndex;
use siltstone_format::envelope::Kind;
use siltstone_format::manifest::Manifest;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The key of the setting.
pub const BUDGET_KEY: &str = "gpu/budget";

/// No worker is started for less.
pub const UPTIME_MIN: Duration = Duration::from_secs(60);

/// The end of a block of uptime is kept for its worker to finish its searches and stop.
pub const DRAIN_MS: i64 = 15_000;

/// Long enough for queries to go on through any election or restart of the metadata group.
const QUERY_BLOCK_LIFE_MS: i64 = 600_000;

pub(crate) const RECORD: Kind = Kind { what: "the GPU pool's budget", magic: *b"SLbg", version: 1 };

/// The value of the setting. The default is that of a cluster which never had a pool.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Budget {
    /// Without one there is no pool.
    pub policy: Option<Policy>,
    /// It outlives policies: turning the pool off and on makes no money.
    pub ledger: Ledger,
}

impl Budget {
    /// The budget in a manifest, and the position that a compare-and-swap of it expects.
    pub fn of(manifest: &Manifest) -> Result<(Self, CommitIndex), BudgetError> {
        let Some(setting) = manifest.settings.get(BUDGET_KEY) else { return Ok(Default::default()) };
        Ok((Self::decode(&setting.value)?, setting.changed_at))
    }

    /// From the stored form.
    pub fn decode(bytes: &[u8]) -> Result<Self, BudgetError> {
        Ok(RECORD.decode(bytes)?)
    }

    /// The stored form.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        RECORD.encode(self).expect("some hundred numbers fit one record")
    }

    /// Gives a block for as much of this worker time as the caps leave, or none where that is less than the least (BG-1). It may be spent once the
    /// budget is written back. Uptime runs from now on, and ends with the day that pays for it.
    pub fn reserve(&mut self, account: Account, time: RangeInclusive<Duration>, now_ms: i64) -> Option<Block> {
        let Policy { schedule, price_per_hour, .. } = self.policy.as_ref()?;
        let (mut granted, mut life_ms) = (self.time_left(account, now_ms).min(*time.end()), QUERY_BLOCK_LIFE_MS);
        if account == Account::Uptime {
            life_ms = i64::try_from(granted.as_millis()).ok()?.min(schedule.day_end_ms(now_ms).saturating_sub(now_ms));
            granted = Duration::from_millis(life_ms.try_into().ok()?);
        }
        self.ledger.expire(account, now_ms);
        if granted < *time.start() || self.ledger.blocks.len() >= BLOCKS_MAX {
            return None;
        }
        self.ledger.last_id = self.ledger.last_id.checked_add(1)?;
        let block = Block {
            id: self.ledger.last_id,
            account,
            day: schedule.day(now_ms),
            amount: Money::for_time(granted, *price_per_hour),
            price_per_hour: *price_per_hour,
            granted_at_ms: now_ms,
            expires_at_ms: now_ms.saturating_add(life_ms),
        };
        self.ledger.blocks.push(block);
        Some(block)
    }

    /// The worker time that can still be reserved today.
    #[must_use]
    pub fn time_left(&self, account: Account, now_ms: i64) -> Duration {
        let Some(policy) = &self.policy else { return Duration::ZERO };
        let day = policy.schedule.day(now_ms);
        let left = (policy.daily_cap - self.ledger.of_day(account, day).total()).min(self.month_left(policy, account, day));
        left.buys(policy.price_per_hour)
    }

    fn month_left(&self, policy: &Policy, account: Account, day: Day) -> Money {
        if day.month() <= self.ledger.closed_month { Money(0) } else { policy.monthly_cap - self.ledger.of_month(account, day).total() }
    }

    /// Whether the holder of a block is to go on spending it: not on another day, at another price, or under a cap that was lowered too far.
    pub(crate) fn honours(&self, block: &Block, now_ms: i64) -> bool {
        self.policy.as_ref().is_some_and(|policy| {
            (block.day, block.price_per_hour) == (policy.schedule.day(now_ms), policy.price_per_hour)
                && self.ledger.of_day(block.account, block.day).total() <= policy.daily_cap
                && self.ledger.of_month(block.account, block.day).total() <= policy.monthly_cap
        })
    }

    /// Where the caps do not leave so much time, what people are told: until when that lasts, which is the first peak hour with new money.
    #[must_use]
    pub fn shortage(&self, account: Account, needed: Duration, now_ms: i64) -> Option<String> {
        let policy = self.policy.as_ref().filter(|_| self.time_left(account, now_ms) < needed)?;
        let schedule = &policy.schedule;
        let is_month_spent = self.month_left(policy, account, schedule.day(now_ms)).buys(policy.price_per_hour) < needed;
        let renewed_ms = if is_month_spent { schedule.month_end_ms(now_ms) } else { schedule.day_end_ms(now_ms) };
        Some(format!("budget spent until {}", schedule.format(schedule.peak_ms(renewed_ms).start.max(renewed_ms))))
    }

    /// The same where no worker is paid for, and none can be.
    #[must_use]
    pub fn uptime_shortage(&self, now_ms: i64) -> Option<String> {
        let is_paid = self.ledger.blocks(Account::Uptime).any(|block| now_ms < block.expires_at_ms.saturating_sub(DRAIN_MS));
        self.shortage(Account::Uptime, UPTIME_MIN, now_ms).filter(|_| !is_paid)
    }
}
