//! Purge settings, and the deadlines that garbage collection allows.

use crate::gc::GcConfig;

/// The time that the default deadline allows for sealing, rewriting and moving.
const WORK_MS: i64 = 3_600_000;

/// The shortest deadline of a process that is the only reader of its store.
const SOLE_READER_DEADLINE_MS_MIN: i64 = 60_000;

/// Purge configuration.
#[derive(Clone, Copy, Debug)]
pub struct PurgeConfig {
    /// The time from a delete until its bytes should be gone. `None` is the grace period of garbage
    /// collection plus an hour.
    pub deadline_ms: Option<i64>,
    /// Without a delete request, a segment is purged when at least 1/N of its rows are deleted.
    pub deleted_share: u64,
    /// It must also have this many deleted rows, so that a few updates do not cause a rewrite.
    pub deleted_rows_min: u64,
}

impl Default for PurgeConfig {
    fn default() -> Self {
        Self { deadline_ms: None, deleted_share: 4, deleted_rows_min: 2_048 }
    }
}

impl PurgeConfig {
    /// The effective deadline.
    #[must_use]
    pub fn deadline_ms(&self, gc: &GcConfig) -> i64 {
        self.deadline_ms.unwrap_or_else(|| default_deadline_ms(gc))
    }

    /// The shortest deadline that can be met. If other processes read the store, retired objects must stay
    /// for the grace period (MF-1).
    #[must_use]
    pub const fn deadline_ms_min(gc: &GcConfig) -> i64 {
        if gc.is_sole_reader { SOLE_READER_DEADLINE_MS_MIN } else { default_deadline_ms(gc) }
    }
}

pub(super) const fn default_deadline_ms(gc: &GcConfig) -> i64 {
    if gc.is_sole_reader { WORK_MS } else { gc.keep_ms.saturating_add(WORK_MS) }
}
