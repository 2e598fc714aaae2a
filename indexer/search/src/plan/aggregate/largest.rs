//! Finds the largest groups in one pass, even if all groups do not fit into memory.
//!
//! When memory runs out, the largest groups so far stay *tracked*, with exact counts. The rows of all others
//! go to counters shared by hash, which bound their sizes. The result is used only if those bounds prove it.

use super::{Aggregate, AggregateInput, FieldInput, Groups};
use crate::plan::{Collector, LeafInput, StateMemory};
use serde::{Deserialize, Serialize};
use siltstone_query::{Expr, TimeRange};
use siltstone_segment::SegmentError;
use xxhash_rust::xxh3::xxh3_64;

/// They take 128 KiB, which is not reserved.
const COUNTERS: usize = 1 << 14;

/// At most one group in this many stays tracked.
const TRACKED_SHARE: usize = 8;

/// Counts the rows of at least the `limit` largest groups.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CountLargest {
    /// Has no functions.
    pub(crate) aggregate: Aggregate<FieldInput>,
    pub(crate) limit: usize,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct LargestGroups {
    groups: Groups,
    /// The number of tracked groups, which come first. `None` while all are.
    tracked: Option<u32>,
    counters: Vec<u64>,
}

impl LargestGroups {
    /// Returns groups with exact counts, if they certainly include the largest `limit` and all their ties.
    pub(crate) fn into_proven(mut self, limit: usize) -> Option<Groups> {
        self.drop_untracked();
        let bound = self.counters.iter().copied().max().unwrap_or(0);
        let larger = self.groups.counts.iter().filter(|count| **count > bound).count();
        (self.tracked.is_none() || larger >= limit).then_some(self.groups)
    }

    /// Tracks only the groups whose number, key and count are accepted.
    fn retain(&mut self, is_kept: impl Fn(u32, &[u8], u64) -> bool) {
        self.counters.resize(COUNTERS, 0);
        self.groups.retain(|group, key, count| {
            let is_kept = is_kept(group, key, count);
            if !is_kept {
                let counter = &mut self.counters[xxh3_64(key) as usize % COUNTERS];
                *counter = counter.saturating_add(count);
            }
            is_kept
        });
        self.tracked = Some(self.groups.len() as u32);
    }

    /// Returns whether only some groups are tracked.
    fn drop_untracked(&mut self) -> bool {
        self.tracked.map(|tracked| self.retain(|group, _, _| group < tracked)).is_some()
    }

    fn shrink(&mut self) {
        let tracked = self.tracked.unwrap_or(self.groups.len() as u32);
        let mut counts = self.groups.counts[..tracked as usize].to_vec();
        let dropped = counts.len().checked_sub(self.groups.len() / TRACKED_SHARE + 1);
        let threshold = dropped.map_or(0, |last| *counts.select_nth_unstable(last).1);
        self.retain(|group, _, count| group < tracked && count > threshold);
    }

    fn fit(&mut self, memory: &StateMemory) {
        while !self.groups.reserve(memory) && self.groups.len() > 0 {
            self.shrink();
        }
    }

    /// A count stays exact only if neither state may have added the group's rows to a counter.
    fn merge(&mut self, mut other: Self) {
        let is_partial = self.drop_untracked();
        if other.drop_untracked() {
            self.retain(|_, key, _| other.groups.contains(key));
        }
        if is_partial {
            other.retain(|_, key, _| self.groups.contains(key));
        }
        for (counter, more) in self.counters.iter_mut().zip(other.counters) {
            *counter = counter.saturating_add(more);
        }
        self.groups.add_groups(other.groups, std::iter::empty());
        self.tracked = self.tracked.and(Some(self.groups.len() as u32));
    }
}

impl Collector for CountLargest {
    const NAME: &'static str = "largest groups";
    type State = LargestGroups;

    fn collect(&self, input: &LeafInput<'_>, state: &mut LargestGroups) -> Result<(), SegmentError> {
        let mut read = self.aggregate.input.reader(input)?;
        input.scan(|batch| {
            let mut rows = *batch.matches();
            let buckets = self.aggregate.buckets.assign(batch, &mut rows)?;
            if !rows.is_empty() {
                self.aggregate.add(batch, &buckets, read(batch, &rows)?, &mut state.groups)?;
                state.fit(input.memory);
            }
            Ok(self.remaining(state).is_some())
        })
    }

    fn merge(&self, state: &mut LargestGroups, other: LargestGroups, memory: &StateMemory) {
        state.merge(other);
        state.fit(memory);
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        true
    }

    /// No group becomes tracked later, so the search ends once too few are.
    fn remaining(&self, state: &LargestGroups) -> Option<TimeRange> {
        state.tracked.is_none_or(|tracked| tracked as usize >= self.limit).then_some(TimeRange::ALL)
    }

    fn is_valid(&self, state: &LargestGroups) -> bool {
        self.aggregate.is_valid(&state.groups)
            && state.counters.len() == state.tracked.map_or(0, |_| COUNTERS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_testkit::Rng;

    #[test]
    fn a_result_has_the_largest_groups_with_exact_counts() {
        let mut rng = Rng::new(1);
        let mut proven = 0;
        for _ in 0..200 {
            let mut expected = [0; 256];
            let mut merged = LargestGroups::default();
            for _ in 0..3 {
                let mut state = LargestGroups::default();
                let groups_max = [60, 60, 256][rng.index(3)];
                // Another key may become the most frequent one late.
                let shift = [0, 0, 0, 100][rng.index(4)];
                for row in 0..1_000 {
                    let skewed = (0..3).fold(255, |end, _| rng.index(end + 1));
                    let key = (skewed + if row > 400 { shift } else { 0 }) % 256;
                    expected[key] += 1;
                    let group = state.groups.insert(&(key as i64).to_le_bytes());
                    state.groups.counts[group as usize] += 1;
                    if state.groups.len() > groups_max {
                        state.shrink();
                    }
                }
                merged.merge(state);
            }
            let Some(groups) = merged.into_proven(2) else { continue };
            proven += 1;
            for group in 0..groups.len() as u32 {
                assert_eq!(groups.count(group), std::mem::take(&mut expected[groups.bucket(group) as usize]));
            }
            let omitted = expected.into_iter().max().unwrap();
            assert!(groups.counts.iter().filter(|count| **count > omitted).count() >= 2);
        }
        assert!((40..190).contains(&proven), "{proven}");
    }
}
