//! Yields the lists of a [`SharedRouter`] in about the order of their distance.

use super::encode::block_bytes;
use super::query::PreparedQuery;
use super::rotation::round_within;
use super::router::{Node, key_of, node};
use super::shared_router::SharedRouter;
use crate::graph::NONE;
use crate::kernels::{BLOCK_ROWS, ScanTerms, prefetch, prefetch_pages};
use std::collections::BinaryHeap;

/// This many groups are scanned before the first list is yielded, and N further centres before each later
/// one.
const GROUPS_MIN: usize = 48;
const CENTRES_PER_LIST: isize = 10;

/// Centres are ordered by keys in steps of 1/N, which is less than the error of a key. Keys are at most 2.
const KEY_STEPS: usize = 1_024;
const BUCKETS: usize = 2 * KEY_STEPS;

/// The numbers of groups and of blocks that are prefetched ahead of their use.
const GROUPS_AHEAD: u32 = 8;
const BLOCKS_AHEAD: usize = 2;

pub(super) struct GroupWalk<'a> {
    query: &'a PreparedQuery,
    router: &'a SharedRouter,
    /// The groups that were not scanned yet.
    groups: BinaryHeap<Node>,
    /// The number of centres that are due to be scanned. It is negative after a large group.
    centres_due: isize,
    /// The newest entry of each bucket. Most centres are never yielded, so a heap would cost too much.
    buckets: Vec<u32>,
    /// A centre, and the previous entry of its bucket.
    entries: Vec<(u32, u32)>,
    /// No earlier bucket has an entry.
    lowest: usize,
}

impl<'a> GroupWalk<'a> {
    pub(super) fn new(query: &'a PreparedQuery, router: &'a SharedRouter) -> Self {
        let groups = 0..router.groups.len() as u32;
        let centres_due = GROUPS_MIN * router.list_count() / groups.len();
        let rank = |group: u32| {
            prefetch(router.groups.row((group + GROUPS_AHEAD).min(router.groups.len() as u32 - 1)));
            node(query.centre_key(&router.groups, group), group)
        };
        Self {
            query,
            router,
            groups: groups.map(rank).collect(),
            centres_due: centres_due as isize,
            buckets: vec![NONE; BUCKETS],
            entries: Vec::with_capacity(4 * centres_due),
            lowest: BUCKETS,
        }
    }

    pub(super) const fn centres_compared(&self) -> usize {
        self.entries.len()
    }

    /// Returns the member, the number and the key of the next list, if that key is at most `key_max`.
    pub(super) fn next(&mut self, key_max: f32) -> Option<(usize, u32, f32)> {
        while self.centres_due > 0
            && let Some(group) = self.groups.pop()
        {
            self.scan(group);
        }
        while *self.buckets.get(self.lowest)? == NONE {
            self.lowest += 1;
        }
        let key = Some(self.lowest as f32 / KEY_STEPS as f32).filter(|key| *key <= key_max)?;
        let (centre, previous) = self.entries[self.buckets[self.lowest] as usize];
        self.buckets[self.lowest] = previous;
        // More centres are scanned than yielded, so the buckets are empty only at the end.
        self.centres_due += CENTRES_PER_LIST;
        Some((centre as usize >> 16, centre & 0xffff, key))
    }

    fn scan(&mut self, group: Node) {
        let Self { query, router, .. } = *self;
        let (count, bytes) = &router.coded[group.0 as u32 as usize];
        let size = block_bytes(query.padded());
        let following = self.groups.peek().map_or(&[][..], |next| &router.coded[next.0 as u32 as usize].1);
        prefetch_pages(following);
        let mut ahead = bytes.chunks_exact(size).chain(following.chunks_exact(size)).skip(BLOCKS_AHEAD);
        let terms = ScanTerms {
            base: -key_of(group),
            scale: query.table_scale,
            offset: query.table_offset,
            threshold: f32::INFINITY,
        };
        let (mut scores, mut lowest) = ([0.0; BLOCK_ROWS], self.lowest);
        for (number, block) in bytes.chunks_exact(size).enumerate() {
            prefetch(ahead.next().unwrap_or_default());
            query.kernels.scan_block(block, &query.tables, &terms, &mut scores);
            let centres = block[size - 4 * BLOCK_ROWS..].as_chunks::<4>().0;
            let first = self.entries.len() as u32;
            let buckets = scores
                .map(|score| round_within(-score * KEY_STEPS as f32, 0.0, (BUCKETS - 1) as f32) as usize);
            let entries = (first..).zip(centres.iter().zip(buckets)).take(count - number * BLOCK_ROWS);
            self.entries.extend(entries.map(|(entry, (centre, bucket))| {
                lowest = lowest.min(bucket);
                (u32::from_le_bytes(*centre), std::mem::replace(&mut self.buckets[bucket], entry))
            }));
        }
        self.lowest = lowest;
        self.centres_due -= *count as isize;
    }
}
