//! Counts by time.

use rustc_hash::FxHashMap;

/// How many rows lie in each step of time. Bucket `n` holds the times from `n · step_ns` on, below the start of the next.
///
/// Only buckets with rows are here, so that a few rows of many years take no room. There are never more than the most that were allowed: then steps
/// get twice as long, and two buckets become one.
#[derive(Clone, Debug)]
pub struct TimeBuckets {
    step_ns: i64,
    buckets_max: usize,
    counts: FxHashMap<i64, u64>,
    /// The bucket that was counted in last: rows come nearly in the order of time.
    last: (i64, u64),
}

impl TimeBuckets {
    /// No rows yet, in steps of 1 ns or more, and room for four buckets at least: so many of the longest steps have all times.
    #[must_use]
    pub fn new(step_ns: u64, buckets_max: usize) -> Self {
        let step_ns = i64::try_from(step_ns).unwrap_or(i64::MAX).max(1);
        Self { step_ns, buckets_max: buckets_max.max(4), counts: FxHashMap::default(), last: (0, 0) }
    }

    /// Whether two times lie in one bucket.
    pub(crate) const fn is_one(&self, first_ns: i64, last_ns: i64) -> bool {
        first_ns.div_euclid(self.step_ns) == last_ns.div_euclid(self.step_ns)
    }

    /// Counts rows of one bucket, by one of their times.
    pub(crate) fn add(&mut self, time_ns: i64, rows: u64) {
        let number = time_ns.div_euclid(self.step_ns);
        if number == self.last.0 {
            self.last.1 += rows;
        } else {
            self.put_last();
            self.last = (time_ns.div_euclid(self.step_ns), rows);
        }
    }

    fn put_last(&mut self) {
        let (number, rows) = std::mem::take(&mut self.last);
        if rows > 0 {
            *self.counts.entry(number).or_default() += rows;
        }
        while self.counts.len() > self.buckets_max {
            self.double_step();
        }
    }

    fn double_step(&mut self) {
        self.step_ns = self.step_ns.saturating_mul(2);
        for (number, rows) in std::mem::take(&mut self.counts) {
            *self.counts.entry(number.div_euclid(2)).or_default() += rows;
        }
    }

    /// What [`new`](Self::new) takes for buckets that can be merged into these.
    #[must_use]
    pub const fn shape(&self) -> (u64, usize) {
        (self.step_ns.unsigned_abs(), self.buckets_max)
    }

    /// Adds what buckets of this [`shape`](Self::shape) have finished with.
    pub fn merge(&mut self, step_ns: u64, counts: &[(i64, u64)]) {
        let step_ns = i64::try_from(step_ns).unwrap_or(i64::MAX);
        self.put_last();
        while self.step_ns < step_ns {
            self.double_step();
        }
        for (number, rows) in counts {
            self.add(number.saturating_mul(step_ns), *rows);
        }
    }

    /// How wide a bucket has become, and the number and rows of each that has some, ascending.
    #[must_use]
    pub fn finish(mut self) -> (u64, Vec<(i64, u64)>) {
        self.put_last();
        let mut counts: Vec<(i64, u64)> = self.counts.into_iter().collect();
        counts.sort_unstable();
        (self.step_ns.unsigned_abs(), counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_get_longer_where_there_are_too_many_buckets() {
        let mut buckets = TimeBuckets::new(10, 4);
        for time_ns in [-1, 0, 9, 35, 10, 11, 20] {
            buckets.add(time_ns, 1);
        }
        assert_eq!(buckets.clone().finish(), (20, vec![(-1, 1), (0, 4), (1, 2)]));
        buckets.add(i64::MAX, 3);
        buckets.add(i64::MIN, 1);
        let (step_ns, counts) = buckets.finish();
        assert!(step_ns > 20 && counts.len() <= 4, "{step_ns}: {counts:?}");
        assert_eq!(counts.iter().map(|(_, rows)| rows).sum::<u64>(), 11);
    }

    #[test]
    fn buckets_that_were_counted_apart_merge_to_the_same() {
        let times = [-31, -1, 0, 9, 35, 10, 11, 20, 170, 55, 56];
        let count = |times: &[i64]| {
            let mut buckets = TimeBuckets::new(10, 4);
            times.iter().for_each(|time_ns| buckets.add(*time_ns, 1));
            buckets
        };
        for cut in 0..=times.len() {
            let (mut merged, (step_ns, counts)) = (count(&times[..cut]), count(&times[cut..]).finish());
            merged.merge(step_ns, &counts);
            assert_eq!(merged.finish(), count(&times).finish(), "cut at {cut}");
        }
    }

    #[test]
    fn the_longest_step_has_all_times() {
        let mut buckets = TimeBuckets::new(u64::MAX, 0);
        for time_ns in [i64::MIN, -1, 0, i64::MAX] {
            buckets.add(time_ns, 1);
        }
        let (_, counts) = buckets.finish();
        assert_eq!(counts.iter().map(|(_, rows)| rows).sum::<u64>(), 4);
    }
}
