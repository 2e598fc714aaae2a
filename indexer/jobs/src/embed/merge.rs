//! Chooses the vector sets of a namespace and model to merge.
//!
//! A merge at least triples the size of each input, so a pattern is rewritten a logarithmic number of times.
//! A set that needs more than a third of the memory limit is never rewritten.

use siltstone_core::SharedSort;
use siltstone_format::manifest::VectorSetRecord;
use std::sync::Arc;

/// The minimum size of a merge's inputs, as a multiple of the largest one.
const GROWTH_MIN: u64 = 3;

/// The memory that merging takes per pattern, for two copies of its expanded tokens and for sorting.
const PATTERN_BYTES: u64 = 256;

/// Estimates the memory for merging a set. Its stored bytes are held as input, as output and encoded.
pub(super) fn memory_bytes(set: &VectorSetRecord) -> u64 {
    u64::from(set.patterns) * PATTERN_BYTES + 3 * u64::from(set.range.len)
}

/// Returns the smallest sets, if at least `sets_min` of them have a similar size and fit in `bytes_max` of
/// memory. Otherwise returns none.
pub(super) fn plan(
    mut sets: Vec<Arc<VectorSetRecord>>,
    sets_min: usize,
    bytes_max: u64,
) -> Vec<Arc<VectorSetRecord>> {
    sets.shared_sort_by_key(|set| (memory_bytes(set), set.id));
    sets.truncate(merge_count(sets.iter().map(|set| memory_bytes(set)), sets_min, bytes_max));
    sets
}

fn merge_count(ascending_sizes: impl Iterator<Item = u64>, sets_min: usize, bytes_max: u64) -> usize {
    let (mut total, mut best) = (0, 0);
    for (count, size) in (1..).zip(ascending_sizes) {
        total += size;
        if total > bytes_max {
            break;
        }
        if count >= sets_min && size * GROWTH_MIN <= total {
            best = count;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merges_are_bounded_and_leave_few_sets() {
        let (mut sets, mut written) = (Vec::<u64>::new(), 0);
        for _ in 0..10_000 {
            sets.insert(0, 1);
            let count = merge_count(sets.iter().copied(), 8, 2_000);
            let merged: u64 = sets.drain(..count).sum();
            sets.extend((merged > 0).then_some(merged));
            sets.sort_unstable();
            written += merged;
            assert!(merged <= 2_000 && sets.len() <= 32, "{sets:?}");
        }
        assert!(written <= 5 * 10_000, "{written}");
    }
}
