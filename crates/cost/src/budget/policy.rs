//! The configuration of the GPU pool.

use crate::budget::{Money, Schedule};
use serde::{Deserialize, Serialize};

/// Below this, a search saves little CPU time on the pool, and would take ten times as long.
pub const HARD_QUERY_MS_DEFAULT: u32 = 1;

/// The pool's schedule, price, spending caps and query threshold.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Policy {
    /// The peak hours. Its time zone also determines when days and months begin.
    pub schedule: Schedule,
    /// The hourly price of one worker.
    pub price_per_hour: Money,
    /// The maximum spending per calendar day.
    pub daily_cap: Money,
    /// The maximum spending per calendar month.
    pub monthly_cap: Money,
    /// The CPU time from which a search is hard, and runs on the pool if that is cheaper. With 0, all do.
    pub hard_query_ms: u32,
}
