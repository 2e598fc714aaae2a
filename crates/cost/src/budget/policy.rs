//! The configuration of the GPU pool.

use crate::budget::{Money, Schedule};
use serde::{Deserialize, Serialize};

/// Below this, the round trip to a worker and the wait for its next batch cancel most of the gain.
pub const HARD_QUERY_MS_DEFAULT: u32 = 50;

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
    /// The estimated CPU time at which a search counts as hard.
    pub hard_query_ms: u32,
}
