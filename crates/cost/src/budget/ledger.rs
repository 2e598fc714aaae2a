//! What was spent on each calendar day, and the blocks that are out.
//!
//! Nothing is reset when a day ends. So no clock, however it jumps, makes the ledger forget what a day or a month has cost (BG-1).

use crate::budget::{Day, Money};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Five months of both accounts. With [`BLOCKS_MAX`] blocks they fit one setting.
const SUMS_MAX: usize = 310;
pub(crate) const BLOCKS_MAX: usize = 224;

/// What worker time is counted for. Busy time is a part of uptime, so the two are not added up: each stays within the caps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Account {
    /// The lives of workers' pods, starts and idle time included. The operator takes these blocks.
    Uptime,
    /// The time that workers are busy with queries. Indexers take these blocks.
    Queries,
}

impl Account {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Uptime, Self::Queries];

    /// Its name in output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Uptime => "uptime",
            Self::Queries => "queries",
        }
    }
}

/// Money that one holder may spend without asking.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Block {
    /// Given once.
    pub id: u64,
    /// What it is for.
    pub account: Account,
    /// The day that pays.
    pub day: Day,
    /// How much.
    pub amount: Money,
    /// The price when it was given.
    pub price_per_hour: Money,
    /// When it was given.
    pub granted_at_ms: i64,
    /// When it counts as spent in full, unless it has come back.
    pub expires_at_ms: i64,
}

impl Block {
    /// The worker time that it buys.
    #[must_use]
    pub fn time(&self) -> Duration {
        self.amount.buys(self.price_per_hour)
    }
}

/// What a period costs an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Spending {
    /// Spent.
    pub settled: Money,
    /// In blocks that are out.
    pub reserved: Money,
}

impl Spending {
    /// What counts against the cap.
    #[must_use]
    pub fn total(self) -> Money {
        self.settled + self.reserved
    }
}

/// All that is settled or reserved.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Ledger {
    pub(crate) last_id: u64,
    /// The sums up to this month were dropped, so these months give no more blocks.
    pub(crate) closed_month: i32,
    settled: BTreeMap<(Day, Account), Money>,
    pub(crate) blocks: Vec<Block>,
}

impl Ledger {
    /// The blocks of an account that are out.
    pub fn blocks(&self, account: Account) -> impl Iterator<Item = &Block> {
        self.blocks.iter().filter(move |block| block.account == account)
    }

    /// What an account has settled, day by day.
    pub fn settled(&self, account: Account) -> impl Iterator<Item = (Day, Money)> {
        self.settled.iter().filter(move |((_, of), _)| *of == account).map(|((day, _), amount)| (*day, *amount))
    }

    /// What a day costs.
    #[must_use]
    pub fn of_day(&self, account: Account, day: Day) -> Spending {
        self.spending(account, |other| other == day)
    }

    /// What the month of a day costs.
    #[must_use]
    pub fn of_month(&self, account: Account, day: Day) -> Spending {
        self.spending(account, |other| other.month() == day.month())
    }

    fn spending(&self, account: Account, counts: impl Fn(Day) -> bool) -> Spending {
        Spending {
            settled: self.settled(account).filter(|(day, _)| counts(*day)).map(|(_, amount)| amount).sum(),
            reserved: self.blocks(account).filter(|block| counts(block.day)).map(|block| block.amount).sum(),
        }
    }

    /// Takes a block back, of which so much time was used. Nothing happens where it is no longer out, so this can be repeated.
    pub fn settle(&mut self, block: &Block, used: Duration) {
        self.close(block, Money::for_time(used, block.price_per_hour).min(block.amount));
    }

    /// One account only: an indexer whose clock is ahead must not end the workers.
    pub(crate) fn expire(&mut self, account: Account, now_ms: i64) {
        let expired: Vec<Block> = self.blocks(account).filter(|block| block.expires_at_ms <= now_ms).copied().collect();
        expired.iter().for_each(|block| self.close(block, block.amount));
    }

    fn close(&mut self, block: &Block, spent: Money) {
        let Some(at) = self.blocks.iter().position(|known| known == block) else { return };
        self.blocks.remove(at);
        let sum = self.settled.entry((block.day, block.account)).or_default();
        *sum = *sum + spent;
        if self.settled.len() > SUMS_MAX
            && let Some((oldest, _)) = self.settled.keys().next()
        {
            self.closed_month = self.closed_month.max(oldest.month());
            self.settled.retain(|(day, _), _| day.month() > self.closed_month);
        }
    }
}
