//! BG-1, judged by every version that the budget had and by what its spenders really used.
//!
//! A compare-and-swap succeeds only on a version that its proposer has read. So the versions that were read, and the last one, are all that there
//! were, at any log index.

use super::Failure;
use siltstone_core::CommitIndex;
use siltstone_cost::budget::{Account, Block, Budget, Day, Money};
use std::collections::BTreeMap;
use std::time::Duration;

/// What was seen of the budget.
#[derive(Debug, Default)]
pub struct BudgetCheck {
    versions: BTreeMap<CommitIndex, Budget>,
    used: BTreeMap<(Account, Day), Money>,
}

impl BudgetCheck {
    /// Somebody has read a version.
    pub fn read(&mut self, changed_at: CommitIndex, budget: &Budget) {
        self.versions.entry(changed_at).or_insert_with(|| budget.clone());
    }

    /// A worker has worked on a block.
    pub fn used(&mut self, block: &Block, time: Duration) {
        self.used.entry((block.account, block.day)).or_default().0 += time.as_millis() as u64 * block.price_per_hour.0 / 3_600_000;
    }

    /// No version raises a day or a month above its cap, and the last one accounts for all that was used.
    pub fn check(&self) -> Result<(), Failure> {
        let mut before = &Budget::default();
        for (index, after) in &self.versions {
            let (daily, monthly) = after.policy.as_ref().map_or((0, 0), |policy| (policy.daily_cap.0, policy.monthly_cap.0));
            for (cap, period_of) in [(daily, (|day| day.0) as fn(Day) -> i32), (monthly, Day::month)] {
                let known = sums(before, period_of);
                let is_raised_above = |(period, sum): &(_, u64)| *sum > cap.max(known.get(period).copied().unwrap_or(0));
                if let Some((period, sum)) = sums(after, period_of).into_iter().find(is_raised_above) {
                    return Err(Failure::new("BG-1", format!("position {index} raises {period:?} to {sum}, above the cap of {cap}")));
                }
            }
            before = after;
        }
        let booked = sums(before, |day| day.0);
        let unbooked = self.used.iter().find(|((account, day), used)| used.0 > booked.get(&(*account, day.0)).copied().unwrap_or(0));
        unbooked.map_or(Ok(()), |(period, used)| Err(Failure::new("BG-1", format!("{period:?} has used {used}, more than the ledger knows of"))))
    }
}

/// Settled and reserved together, by account and period.
fn sums(budget: &Budget, period_of: fn(Day) -> i32) -> BTreeMap<(Account, i32), u64> {
    let mut sums = BTreeMap::new();
    for account in Account::ALL {
        for (day, amount) in budget.ledger.settled(account).chain(budget.ledger.blocks(account).map(|block| (block.day, block.amount))) {
            *sums.entry((account, period_of(day))).or_default() += amount.0;
        }
    }
    sums
}
