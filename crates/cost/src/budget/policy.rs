//! What an administrator decides about the GPU pool.

use crate::budget::{Money, Schedule};
use serde::{Deserialize, Serialize};

/// Below this, the way to a worker and the wait for its next batch eat most of the gain.
pub const HARD_QUERY_MS_DEFAULT: u32 = 50;

/// When the pool runs, what it costs and may cost, and what it is used for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Policy {
    /// The peak hours. Its time zone also says when days and months begin.
    pub schedule: Schedule,
    /// What one worker costs.
    pub price_per_hour: Money,
    /// The most that a calendar day may cost.
    pub daily_cap: Money,
    /// The most that a calendar month may cost.
    pub monthly_cap: Money,
    /// A search is hard when the CPU is expected to take so long for it.
    pub hard_query_ms: u32,
}
