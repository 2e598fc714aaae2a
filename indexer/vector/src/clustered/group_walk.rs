//! Yields the lists of a [`SharedRouter`] in about the order of their distance.

use super::encode::block_bytes;
use super::query::PreparedQuery;
use super::rotation::round_within;
use super::router::{Node, key_of, node};
use super::shared_router::SharedRouter;
use crate::kernels::{BLOCK_ROWS, ScanTerms, bits_of, prefetch, prefetch_pages};
use std::collections::BinaryHeap;

/// 1/N of the groups, within these limits, are scanned before the first list is yielded.
const GROUPS_SHARE: usize = 24;
const GROUPS_MIN: usize = 16;
const GROUPS_MAX: usize = 48;

/// This many further centres are scanned for each list that is yielded. With fewer, a search must scan more
/// lists for the same recall.
const CENTRES_PER_LIST: f32 = 20.0;

/// A time range skips most lists, and needs as many centres only for the others, down to this limit.
const CENTRES_PER_LIST_MIN: f32 = 4.0;

/// Centres are ordered by keys in steps of 1/N, which is less than the error of a key. Keys are at most 2.
const KEY_STEPS: usize = 1_024;
const KEYS: usize = 2 * KEY_STEPS;

/// Replaces the key of a centre that was taken.
const TAKEN: u16 = u16::MAX;

/// Lists are taken in batches of at least this many, or 1/N of the earlier ones. Each batch is a pass over
/// all keys. Most centres are never taken, so a heap would cost more.
const BATCH_MIN: usize = 32;
const BATCH_SHARE: usize = 4;

/// The numbers of groups and of blocks that are prefetched ahead of their use.
const GROUPS_AHEAD: u32 = 8;
const BLOCKS_AHEAD: usize = 2;

pub(super) struct GroupWalk<'a> {
    query: &'a PreparedQuery,
    router: &'a SharedRouter,
    /// The groups that were not scanned yet.
    groups: BinaryHeap<Node>,
    /// The scanned centres and their keys.
    centres: Vec<u32>,
    keys: Vec<u16>,
    /// The number of centres with each key.
    counts: Box<[u32; KEYS]>,
    taken: usize,
    centres_per_list: usize,
    /// The keys and centres that were taken but not yielded, in descending order.
    batch: Vec<(u16, u32)>,
}

impl<'a> GroupWalk<'a> {
    /// `timed_share` is the part of the lists that have rows within the search's time range.
    pub(super) fn new(query: &'a PreparedQuery, router: &'a SharedRouter, timed_share: f32) -> Self {
        let groups = 0..router.groups.len() as u32;
        let expected = 4 * Self::centres_min(router);
        let rank = |group: u32| {
            prefetch(router.groups.row((group + GROUPS_AHEAD).min(router.groups.len() as u32 - 1)));
            node(query.centre_key(&router.groups, group), group)
        };
        Self {
            query,
            router,
            groups: groups.map(rank).collect(),
            centres: Vec::with_capacity(expected),
            keys: Vec::with_capacity(expected),
            counts: Box::new([0; KEYS]),
            taken: 0,
            centres_per_list: (CENTRES_PER_LIST * timed_share).max(CENTRES_PER_LIST_MIN) as usize,
            batch: Vec::with_capacity(2 * BATCH_MIN),
        }
    }

    fn centres_min(router: &SharedRouter) -> usize {
        let groups = router.groups.len();
        (groups / GROUPS_SHARE).clamp(GROUPS_MIN, GROUPS_MAX) * router.list_count() / groups
    }

    pub(super) const fn centres_compared(&self) -> usize {
        self.centres.len()
    }

    /// Returns the member, the number and the key of the next wanted list, if that key is at most `key_max`.
    pub(super) fn next(
        &mut self,
        key_max: f32,
        is_wanted: impl Fn(usize, u32) -> bool,
    ) -> Option<(usize, u32, f32)> {
        while self.batch.is_empty() && self.taken < self.router.list_count() {
            self.take_batch();
            // Without a branch, so that the lookups overlap.
            let mut kept = 0;
            for at in 0..self.batch.len() {
                let (_, centre) = self.batch[at];
                self.batch[kept] = self.batch[at];
                kept += usize::from(is_wanted(centre as usize >> 16, centre & 0xffff));
            }
            self.batch.truncate(kept);
            self.batch.sort_unstable_by(|left, right| right.cmp(left));
        }
        let to_float = |key: u16| f32::from(key) / KEY_STEPS as f32;
        let (key, centre) = self.batch.pop_if(|(key, _)| to_float(*key) <= key_max)?;
        Some((centre as usize >> 16, centre & 0xffff, to_float(key)))
    }

    fn take_batch(&mut self) {
        let wanted = BATCH_MIN.max(self.taken / BATCH_SHARE);
        let due = Self::centres_min(self.router) + self.centres_per_list * (self.taken + wanted / 2);
        while self.centres.len() < due
            && let Some(group) = self.groups.pop()
        {
            self.scan(group);
        }
        let mut found = 0;
        let last = self.counts.iter_mut().position(|count| {
            found += std::mem::take(count) as usize;
            found >= wanted
        });
        let last = last.unwrap_or(KEYS) as u16;
        self.keys.resize(self.centres.len().next_multiple_of(64), TAKEN);
        self.query.kernels.vectorized(
            #[inline(always)]
            || {
                for (keys, centres) in
                    self.keys.as_chunks_mut::<64>().0.iter_mut().zip(self.centres.chunks(64))
                {
                    if keys.iter().fold(TAKEN, |min, key| min.min(*key)) > last {
                        continue;
                    }
                    let mut bits = bits_of(keys, |key| key <= last);
                    while let Some(key) = keys.get_mut(bits.trailing_zeros() as usize) {
                        self.batch
                            .push((std::mem::replace(key, TAKEN), centres[bits.trailing_zeros() as usize]));
                        bits &= bits - 1;
                    }
                }
            },
        );
        self.keys.truncate(self.centres.len());
        self.taken += self.batch.len();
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
        let (mut scores, first) = ([0.0; BLOCK_ROWS], self.keys.len());
        for block in bytes.chunks_exact(size) {
            prefetch(ahead.next().unwrap_or_default());
            query.kernels.scan_block(block, &query.tables, &terms, &mut scores);
            let key_of = |score: f32| round_within(-score * KEY_STEPS as f32, 0.0, (KEYS - 1) as f32) as u16;
            self.keys.extend(scores.map(key_of));
            let centres = block[size - 4 * BLOCK_ROWS..].as_chunks::<4>().0;
            self.centres.extend(centres.iter().copied().map(u32::from_le_bytes));
        }
        // The last block is padded.
        self.keys.truncate(first + count);
        self.centres.truncate(first + count);
        self.keys[first..].iter().for_each(|key| self.counts[usize::from(*key) % KEYS] += 1);
    }
}
