//! Top-k selection.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Keeps the `limit` greatest items pushed to it.
pub(crate) struct TopKHeap<T> {
    limit: usize,
    heap: BinaryHeap<Reverse<T>>,
}

impl<T> TopKHeap<T>
where
    T: Ord,
{
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit, heap: BinaryHeap::new() }
    }

    pub(crate) fn push(&mut self, item: T) {
        if self.heap.len() < self.limit {
            self.heap.push(Reverse(item));
        } else if let Some(mut least) = self.heap.peek_mut()
            && least.0 < item
        {
            least.0 = item;
        }
    }

    /// Returns the item that a new one must exceed to be kept, or `None` while there is room.
    pub(crate) fn least(&self) -> Option<&T> {
        if self.heap.len() < self.limit { None } else { self.heap.peek().map(|least| &least.0) }
    }

    /// Returns the items, greatest first.
    pub(crate) fn into_sorted(self) -> Vec<T> {
        self.heap.into_sorted_vec().into_iter().map(|item| item.0).collect()
    }
}
