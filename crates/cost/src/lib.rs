//! From usage and prices to a cost report that adds up. Pure.
//!
//! A process's [`Meter`] makes records of what it used, a file of them a day. A [`Report`] reads the files of all processes and allocates each hour
//! by itself, so that periods add up as exactly as rows do. What is deliberately not here: clocks, the object store, and who may see what.

mod allocate;
pub mod budget;
mod day_file;
mod meter;
mod money;
mod record;
mod report;
mod settings;

pub use day_file::{DayFile, DayFileError};
pub use meter::{Meter, Terms};
pub use money::{Micros, ParseMicrosError};
pub use record::{Kind, Used};
pub use report::{Amount, Period, Report, Resource, RowKey, SUMMARY_METHOD, Summary};
pub use settings::{CostSettings, GPU_POOL, METADATA_POOL, PODS_KEY, PRICES_KEY, PodGroup, Prices, SETTINGS_PREFIX, TEAM_KEY_PREFIX};

/// An hour: the step in which costs are allocated.
pub const HOUR_MS: i64 = 3_600_000;
/// A day of UTC.
pub const DAY_MS: i64 = 24 * HOUR_MS;
/// Hours of a month, as price lists count them.
pub const MONTH_HOURS: u64 = 730;
/// Bytes of a GiB.
pub const GIB: u64 = 1 << 30;

/// The start of the hour or day that a time lies in.
const fn floor(time_ms: i64, step_ms: i64) -> i64 {
    time_ms.saturating_sub(time_ms.rem_euclid(step_ms))
}
