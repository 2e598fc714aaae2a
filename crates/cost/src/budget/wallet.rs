//! The blocks of one indexer. Queries spend from them at once; blocks are exchanged with the metadata group in the background.
//!
//! To ensure correctness (BG-1): a block is spent only after the group has confirmed it, and never after it was offered back, since a write whose
//! outcome is unknown may have happened.

use crate::budget::{Account, Block, Budget, Money};
use std::time::Duration;

/// A block is this part of a day's cap: about what a crash loses.
const BLOCKS_A_DAY: u64 = 200;
/// Less pays for no query.
const BLOCK_MIN: Duration = Duration::from_millis(1);
/// So long before a block expires its successor is taken,
const RENEW_MS: i64 = 120_000;
/// and so long before, it is given back.
const RETURN_MS: i64 = 60_000;

/// Blocks for queries, and what was used of them.
#[derive(Debug, Default)]
pub struct Wallet {
    balances: Vec<Balance>,
    /// The most that a query has asked for since the last block came.
    largest: Duration,
}

#[derive(Debug)]
struct Balance {
    block: Block,
    used: Duration,
    held: Duration,
    is_closed: bool,
}

impl Balance {
    fn free(&self) -> Duration {
        if self.is_closed { Duration::ZERO } else { self.block.time().saturating_sub(self.used + self.held) }
    }
}

/// Worker time that is set aside for a query under way.
#[derive(Debug)]
#[must_use = "its block is not given back until it is charged"]
pub struct Hold {
    block: Block,
    time: Duration,
}

impl Hold {
    /// The block that pays.
    #[must_use]
    pub const fn block(&self) -> &Block {
        &self.block
    }
}

/// Blocks to give back and one to take.
#[derive(Debug)]
pub struct Exchange {
    /// What is to be written, by compare-and-swap.
    pub budget: Budget,
    returned: Vec<Block>,
    taken: Option<Block>,
}

impl Wallet {
    /// Sets aside the most that a query may be charged; `None` where no block has so much.
    pub fn hold(&mut self, budget: &Budget, time: Duration, now_ms: i64) -> Option<Hold> {
        self.largest = self.largest.max(time);
        self.close_outdated(budget, now_ms);
        let balance = self.balances.iter_mut().find(|balance| !balance.is_closed && balance.free() >= time)?;
        balance.held += time;
        Some(Hold { block: balance.block, time })
    }

    /// Ends a hold, and returns what was charged: the time used, but no more than was held.
    pub fn charge(&mut self, hold: Hold, used: Duration) -> Duration {
        let charged = used.min(hold.time);
        if let Some(balance) = self.balances.iter_mut().find(|balance| balance.block == hold.block) {
            balance.held -= hold.time;
            balance.used += charged;
        }
        charged
    }

    /// What is to be exchanged now, if anything. Where no queries are expected, all goes back.
    pub fn plan(&mut self, budget: &Budget, expects_queries: bool, now_ms: i64) -> Option<Exchange> {
        self.close_outdated(budget, now_ms);
        let usual = budget.policy.as_ref().map(|policy| Money(policy.daily_cap.0 / BLOCKS_A_DAY).buys(policy.price_per_hour));
        let size = usual.unwrap_or_default().max(self.largest.max(BLOCK_MIN).saturating_mul(4));
        let is_ample = |balance: &Balance| balance.free() >= size / 2 && now_ms < balance.block.expires_at_ms.saturating_sub(RENEW_MS);
        let takes = expects_queries && !self.balances.iter().any(is_ample) && budget.time_left(Account::Queries, now_ms) >= BLOCK_MIN;
        let (mut next, mut returned) = (budget.clone(), Vec::new());
        for balance in &mut self.balances {
            // A small rest goes back only along with a new block: at the cap it would go back and forth for ever.
            balance.is_closed |= !expects_queries || (takes && balance.free() < self.largest);
            if balance.is_closed && balance.held.is_zero() {
                next.ledger.settle(&balance.block, balance.used);
                returned.push(balance.block);
            }
        }
        let taken = takes.then(|| next.reserve(Account::Queries, BLOCK_MIN..=size, now_ms)).flatten();
        (taken.is_some() || !returned.is_empty()).then_some(Exchange { budget: next, returned, taken })
    }

    /// The group has written an exchange. One that it has refused, or whose outcome is unknown, is just dropped.
    pub fn confirm(&mut self, exchange: Exchange) {
        self.balances.retain(|balance| !exchange.returned.contains(&balance.block));
        if let Some(block) = exchange.taken {
            self.balances.push(Balance { block, used: Duration::ZERO, held: Duration::ZERO, is_closed: false });
            self.largest = Duration::ZERO;
        }
    }

    fn close_outdated(&mut self, budget: &Budget, now_ms: i64) {
        for balance in &mut self.balances {
            balance.is_closed |= now_ms >= balance.block.expires_at_ms.saturating_sub(RETURN_MS) || !budget.honours(&balance.block, now_ms);
        }
    }
}
