//! Stable sorting for short or rarely sorted lists.
//!
//! The standard library compiles about 12 KB of code for each call site of a sort with a closure. These
//! methods share one instance. That costs two allocations per sort, and an indirect call per comparison.

use std::cmp::Ordering;

/// Like the slice methods `sort_by` and `sort_by_key`. Not for hot paths.
pub trait SharedSort<T> {
    /// Sorts by a comparison, and keeps the order of equal items.
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key, and keeps the order of items with equal keys.
    fn shared_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.shared_sort_by(|left, right| key(left).cmp(&key(right)));
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let targets = sorting_swaps(self.len(), &mut |left, right| compare(&self[left], &self[right]));
        for (position, target) in targets.into_iter().enumerate() {
            self.swap(position, target);
        }
    }
}

/// Returns, for each position in turn, the position with which to swap its item.
fn sorting_swaps(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut sources: Vec<usize> = (0..count).collect();
    sources.sort_by(|left, right| compare(*left, *right));
    for position in 0..count {
        // An earlier swap has moved the item.
        while sources[position] < position {
            sources[position] = sources[sources[position]];
        }
    }
    sources
}

#[cfg(test)]
mod tests {
    use super::SharedSort;

    proptest::proptest! {
        #[test]
        fn order_equals_the_standard_stable_sort(mut items: Vec<(u8, u8)>) {
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| key % 16);
            items.shared_sort_by_key(|(key, _)| key % 16);
            assert_eq!(items, expected);
        }
    }
}
