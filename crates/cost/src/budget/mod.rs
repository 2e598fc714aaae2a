//! The budget of the GPU pool (BG-1). Pure: the time comes from the caller.
//!
//! A [`Budget`] is one setting of the metadata group: the pool's [`Policy`] and its ledger. Whoever wants worker time reads it, reserves a [`Block`]
//! and writes it back by compare-and-swap. An indexer spends its blocks from a [`Wallet`], without asking anybody. What is deliberately not here:
//! reading and writing the setting, and which queries are hard.

mod error;
mod gpu_budget;
mod ledger;
mod money;
mod policy;
mod schedule;
mod wallet;

#[cfg(test)]
mod budget_test;

pub use error::BudgetError;
pub use gpu_budget::{BUDGET_KEY, Budget, DRAIN_MS, UPTIME_MIN};
pub use ledger::{Account, Block, Ledger, Spending};
pub use money::Money;
pub use policy::{HARD_QUERY_MS_DEFAULT, Policy};
pub use schedule::{Day, Schedule};
pub use wallet::{Exchange, Hold, Wallet};
