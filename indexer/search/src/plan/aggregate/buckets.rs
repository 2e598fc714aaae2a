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

    /// Returns buckets that divide the times within some bounds in the same way, and the amount by which
    /// their numbers are lower. A dashboard's refresh moves its cuts, but not those around a segment.
    pub(super) fn within(&self, (first_ns, last_ns): (i64, i64)) -> (Self, i64) {
        let (Self::Cuts(cuts_ns) | Self::CutsWithGaps(cuts_ns, _)) = self else { return (self.clone(), 0) };
        let first = cuts_ns.partition_point(|cut_ns| *cut_ns <= first_ns).saturating_sub(1);
        let end = cuts_ns.len().min(cuts_ns.partition_point(|cut_ns| *cut_ns <= last_ns) + 1);
        let gaps = (first..end.saturating_sub(1)).map(|bucket| self.is_gap(bucket as i64)).collect();
        let near = cuts_ns[first..end].iter().map(|cut_ns| match *cut_ns {
            cut_ns if cut_ns <= first_ns => i64::MIN,
            cut_ns if cut_ns > last_ns => i64::MAX,
            cut_ns => cut_ns,
        });
        (Self::CutsWithGaps(near.collect(), gaps), first as i64)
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

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_testkit::Rng;

    #[test]
    fn buckets_within_bounds_divide_those_times_in_the_same_way() {
        let mut random = Rng::new(1);
        let bucket = |buckets: &Buckets, time_ns| {
            buckets.find(time_ns).map(|(bucket, _)| bucket).filter(|bucket| !buckets.is_gap(*bucket))
        };
        for _ in 0..2_000 {
            let cuts_ns = Vec::from_iter((0..12).chain([i64::MAX]).filter(|_| random.index(3) == 0));
            let gaps = cuts_ns.iter().map(|_| random.index(3) == 0).collect();
            let all = Buckets::CutsWithGaps(cuts_ns, gaps);
            let first_ns = random.index(14) as i64 - 1;
            let last_ns = first_ns + random.index(6) as i64;
            let (near, first) = all.within((first_ns, last_ns));
            for time_ns in first_ns..=last_ns {
                assert_eq!(bucket(&near, time_ns).map(|bucket| bucket + first), bucket(&all, time_ns));
            }
        }
    }

    #[test]
    fn cuts_outside_the_bounds_change_only_the_first_bucket() {
        let within = |cuts_ns: &[i64]| {
            let (near, first) = Buckets::Cuts(cuts_ns.to_vec()).within((25, 35));
            (siltstone_runtime::cluster::encode(&near).unwrap(), first)
        };
        assert_eq!(within(&[0, 10, 20, 30, 40]), (within(&[21, 30, 41, 50]).0, 2));
    }
}
