//! The time buckets of an aggregation.

use serde::{Deserialize, Serialize};
use siltstone_core::bitmap::Block;
use siltstone_query::{TimeBuckets, TimeRange};
use siltstone_segment::{Batch, SegmentError};
use std::num::NonZero;

/// How an aggregation divides time.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Buckets {
    /// One bucket, 0, for all time.
    All,
    /// Bucket `n` starts at `n` times this many nanoseconds.
    Step(NonZero<u64>),
    /// Bucket `n` is from cut `n` until the next, and other times are not counted. The cuts ascend, and a
    /// final `i64::MAX` is unbounded.
    Cuts(Vec<i64>),
    /// Like `Cuts`, without the buckets that are marked as gaps.
    CutsWithGaps(Vec<i64>, Vec<bool>),
    /// A bucket is identified by its start in nanoseconds.
    Calendar(TimeBuckets),
}

/// The buckets of a batch's rows.
pub(super) struct BatchBuckets {
    /// For each row, an index into `buckets`. Empty if there is only one.
    pub(super) codes: Vec<u16>,
    pub(super) buckets: Vec<i64>,
}

impl Buckets {
    /// Returns the bucket of a time, and the times that it covers.
    fn find(&self, time_ns: i64) -> Option<(i64, TimeRange)> {
        match self {
            Self::All => Some((0, TimeRange::ALL)),
            Self::Calendar(buckets) => Some(buckets.find(time_ns)).map(|range| (range.start_ns, range)),
            Self::Step(step_ns) => {
                let step_ns = i64::try_from(step_ns.get()).unwrap_or(i64::MAX);
                let past_ns = time_ns.rem_euclid(step_ns);
                // An end of `i64::MAX` would be unbounded.
                let end_ns = time_ns.saturating_add(step_ns - past_ns).min(i64::MAX - 1);
                Some((
                    time_ns.div_euclid(step_ns),
                    TimeRange { start_ns: time_ns.saturating_sub(past_ns), end_ns },
                ))
            }
            Self::Cuts(cuts_ns) | Self::CutsWithGaps(cuts_ns, _) => {
                let bucket = cuts_ns
                    .partition_point(|cut_ns| *cut_ns <= time_ns && *cut_ns != i64::MAX)
                    .checked_sub(1)?;
                Some((
                    bucket as i64,
                    TimeRange { start_ns: cuts_ns[bucket], end_ns: *cuts_ns.get(bucket + 1)? },
                ))
            }
        }
    }

    fn is_gap(&self, bucket: i64) -> bool {
        matches!(self, Self::CutsWithGaps(_, gaps) if gaps.get(bucket as usize) == Some(&true))
    }

    /// Assigns some rows to buckets, and removes those that are in none. Timestamps are read only if the
    /// batch spans several buckets.
    pub(super) fn assign(&self, batch: &dyn Batch, rows: &mut Block) -> Result<BatchBuckets, SegmentError> {
        let bounds_ns = batch.time_bounds_ns();
        if let Some((bucket, _)) = self.find(bounds_ns.0).filter(|(_, range)| range.covers(bounds_ns)) {
            if self.is_gap(bucket) {
                *rows = Block::EMPTY;
            }
            return Ok(BatchBuckets { codes: Vec::new(), buckets: vec![bucket] });
        }
        let (times, mut found) =
            (batch.timestamps()?, BatchBuckets { codes: vec![0; batch.row_count()], buckets: Vec::new() });
        // Rows are nearly in time order, so a new code is rarely needed. Several codes may have the same
        // bucket.
        let mut current = TimeRange { start_ns: 0, end_ns: 0 };
        for row in &{ *rows } {
            let time_ns = times[usize::from(row)];
            if !current.contains(time_ns) {
                let Some((bucket, range)) = self.find(time_ns).filter(|(bucket, _)| !self.is_gap(*bucket))
                else {
                    rows.remove(row);
                    continue;
                };
                found.buckets.push(bucket);
                current = range;
            }
            found.codes[usize::from(row)] = found.buckets.len() as u16 - 1;
        }
        Ok(found)
    }
}

impl BatchBuckets {
    pub(super) fn of(&self, row: u16) -> i64 {
        self.buckets[self.codes.get(usize::from(row)).map_or(0, |code| usize::from(*code))]
    }
}
