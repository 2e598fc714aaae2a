//! The filter of an index, and the lists and blocks that it leaves.

use super::encode::block_bytes;
use super::head::{ClusteredIndex, IndexSummary};
use super::labels::LabelTest;
use super::row_lists::ListSet;
use super::time_lists::{CodeRange, TimeLists};
use crate::kernels::{BLOCK_ROWS, prefetch};
use std::ops::{Range, RangeInclusive};

/// A bitmap that has at least 1/N of the rows excludes too few lists to be worth walking.
const DENSE_SHARE: u64 = 2;

const INDEXES_AHEAD: usize = 32;

/// An index in a search.
#[derive(Clone, Copy)]
pub struct SearchedIndex<'a> {
    /// Identifies it in a [`SharedRouter`](super::SharedRouter).
    pub id: u64,
    pub index: &'a ClusteredIndex,
    pub summary: IndexSummary,
    /// One bit for each row that may be returned, or `None` for all rows.
    pub filter: Option<&'a [u64]>,
    /// For each of the index's [labels](ClusteredIndex::labels), whether its rows may be returned. `None`
    /// selects all.
    pub labels: Option<&'a [bool]>,
    /// The range of the times that may be returned. The index must have [times](IndexSummary::times).
    pub times: Option<&'a RangeInclusive<i64>>,
}

impl<'a> SearchedIndex<'a> {
    /// Returns an index without a filter.
    #[must_use]
    pub fn new(id: u64, index: &'a ClusteredIndex) -> Self {
        Self { id, index, summary: index.summary(), filter: None, labels: None, times: None }
    }

    /// Returns what tests the time range, if there is one, and its codes unless it has no row.
    #[inline(always)]
    fn time_lists(&self) -> Option<(&'a TimeLists, Option<CodeRange>)> {
        let range = CodeRange::new(self.times?, self.summary.times?);
        Some((&self.index.time_lists.as_ref()?.1, range))
    }
}

/// A block of a list.
#[derive(Clone, Copy)]
pub(super) struct MatchingBlock<'b> {
    pub(super) bytes: &'b [u8],
    /// The slot of its first row.
    pub(super) slot: u32,
    pub(super) rows: usize,
    /// One bit for each row that passes the filter.
    pub(super) mask: u16,
    /// Those of them that are near an end of the time range, and may be outside it.
    pub(super) undecided: u16,
}

impl MatchingBlock<'_> {
    /// Returns the number of one of its rows.
    #[inline]
    pub(super) fn row(&self, at: usize) -> u32 {
        u32::from_le_bytes(self.bytes[self.bytes.len() - 4 * BLOCK_ROWS..].as_chunks::<4>().0[at])
    }
}

/// The lists of an index that may have a matching row.
pub(super) struct EligibleLists<'a> {
    index: &'a ClusteredIndex,
    bitmap: Option<&'a [u64]>,
    labels: Option<LabelTest<'a>>,
    times: Option<(&'a TimeLists, CodeRange)>,
    /// `None` if all may have one.
    set: Option<ListSet>,
    pub(super) count: usize,
    /// The same without the time range.
    pub(super) count_at_any_time: usize,
    /// An estimate for a time range, or a dense bitmap together with labels, and otherwise exact.
    pub(super) matching_rows: u64,
    /// The rows of these lists, matching or not.
    pub(super) rows: u64,
    /// Contains all matching rows. A filter that follows time makes it short, as rows nearly do too.
    span: Range<u32>,
}

impl<'a> EligibleLists<'a> {
    /// A time range takes a chain of cache misses in each index. Each link has its own loop over a few
    /// indexes, so that their misses overlap and their pages stay in the TLB.
    #[inline(always)]
    pub(super) fn of_all(indexes: &[SearchedIndex<'a>]) -> Vec<Self> {
        let mut all = Vec::with_capacity(indexes.len());
        for indexes in indexes.chunks(INDEXES_AHEAD) {
            for searched in indexes.iter().filter(|searched| searched.times.is_some()) {
                prefetch(std::slice::from_ref(&searched.index.time_lists));
            }
            for step in [TimeLists::prefetch_windows, TimeLists::prefetch_rows] {
                for searched in indexes {
                    if let Some((lists, Some(range))) = searched.time_lists() {
                        step(lists, range);
                    }
                }
            }
            for searched in indexes {
                all.push(Self::of(searched));
            }
        }
        all
    }

    #[inline(always)]
    fn of(searched: &SearchedIndex<'a>) -> Self {
        let all = Self::at_any_time(searched);
        let Some((lists, range)) = searched.time_lists() else { return all };
        let Some(range) = range else {
            let set = Some(ListSet::empty(searched.summary.lists as usize));
            return Self { set, count: 0, matching_rows: 0, rows: 0, ..all };
        };
        let (within, set) = lists.select(range);
        let times = Some((lists, range));
        let matching_rows = (all.matching_rows * within).div_ceil(searched.summary.rows.into());
        let Some(mut set) = set else { return Self { times, matching_rows, ..all } };
        all.set.iter().for_each(|other| set.intersect(other));
        // Adding the sizes of a quarter of a million lists would take a fifth of their search.
        let count = set.count();
        let rows = matching_rows.max(all.rows * count as u64 / all.count.max(1) as u64);
        Self { times, set: Some(set), count, matching_rows, rows, ..all }
    }

    #[inline(always)]
    fn at_any_time(searched: &SearchedIndex<'a>) -> Self {
        let SearchedIndex { index, summary, filter: bitmap, labels: selected, .. } = *searched;
        let labels = selected.and_then(|selected| Some(LabelTest::new(index.labels()?, selected)));
        let rows = u64::from(summary.rows);
        let (count, span) = (summary.lists as usize, 0..summary.rows);
        let mut eligible = Self {
            index,
            bitmap,
            labels,
            times: None,
            set: None,
            count,
            count_at_any_time: count,
            matching_rows: rows,
            rows,
            span,
        };
        let occupied = bitmap.map_or(0..0, occupied_words);
        if let Some(words) = bitmap {
            let bits = words[occupied.clone()].iter().map(|word| u64::from(word.count_ones()));
            eligible.matching_rows = bits.sum::<u64>().min(rows);
        }
        let sparse = bitmap.filter(|_| eligible.matching_rows * DENSE_SHARE < rows);
        let set = match (sparse, selected) {
            (None, None) => return eligible,
            (Some(words), None) => index.row_lists.of_bitmap(&words[..occupied.end], occupied.start),
            (Some(words), Some(_)) => {
                let mut set = ListSet::empty(count);
                eligible.matching_rows = 0;
                for at in occupied.clone().filter(|at| words[*at] != 0) {
                    let word = words[at] & labels.map_or(0, |labels| labels.word_bits(at));
                    eligible.matching_rows += u64::from(word.count_ones());
                    index.row_lists.add_word(at, word, &mut set);
                }
                set
            }
            (None, Some(selected)) => {
                let (mut set, in_bitmap) =
                    (ListSet::empty(count), std::mem::take(&mut eligible.matching_rows));
                for (label_rows, lists) in index.labels().into_iter().flat_map(|all| all.selected(selected)) {
                    lists.iter().for_each(|list| set.insert(*list));
                    eligible.matching_rows += (u64::from(label_rows) * in_bitmap).div_ceil(rows);
                }
                set
            }
        };
        if sparse.is_some() {
            eligible.span = 64 * occupied.start as u32..64 * occupied.end as u32;
        }
        let (mut count, mut rows) = (0, 0);
        set.for_each(|list| {
            (count, rows) = (count + 1, rows + u64::from(index.row_lists.sizes[list as usize]))
        });
        Self { set: Some(set), count, count_at_any_time: count, rows, ..eligible }
    }

    pub(super) const fn has_all(&self) -> bool {
        self.set.is_none()
    }

    /// Returns the numbers of the lists in ascending order.
    pub(super) fn numbers(&self) -> Vec<u32> {
        let mut numbers = Vec::with_capacity(self.count);
        match &self.set {
            Some(set) => set.for_each(|list| numbers.push(list)),
            None => numbers.extend(0..self.count as u32),
        }
        numbers
    }

    /// Prefetches what [`blocks`](Self::blocks) reads.
    pub(super) fn prefetch_filter(&self, list: u32, bytes: &[u8]) {
        let list = &self.index.lists[list as usize];
        let slots = || list.first_slot as usize..(list.first_slot + list.rows) as usize;
        self.labels.iter().for_each(|labels| labels.prefetch_slots(slots()));
        self.times.iter().for_each(|(times, _)| times.prefetch_slots(slots()));
        if self.bitmap.is_some() {
            let blocks = bytes.chunks_exact(block_bytes(self.index.padded()));
            blocks.for_each(|block| prefetch(&block[block.len() - 4 * BLOCK_ROWS..]));
        }
    }

    /// Returns the blocks of a list that have a matching row.
    #[inline]
    pub(super) fn blocks<'b>(&self, list: u32, bytes: &'b [u8]) -> impl Iterator<Item = MatchingBlock<'b>> {
        let list = self.index.lists[list as usize];
        let blocks = bytes.chunks_exact(block_bytes(self.index.padded()));
        (0..list.rows).step_by(BLOCK_ROWS).zip(blocks).filter_map(move |(first, bytes)| {
            let slot = list.first_slot + first;
            let rows = BLOCK_ROWS.min((list.rows - first) as usize);
            let mut mask = u16::MAX >> (BLOCK_ROWS - rows);
            if let Some(labels) = self.labels {
                mask &= labels.block_bits(slot as usize);
            }
            let mut block = MatchingBlock { bytes, slot, rows, mask, undecided: 0 };
            if let Some((times, range)) = self.times.filter(|_| mask != 0) {
                let [possible, certain] = times.block_bits(slot as usize, range);
                block.mask &= possible;
                block.undecided = !certain;
            }
            if let Some(words) = self.bitmap.filter(|_| block.mask != 0) {
                let row = |at: usize| block.row(at);
                // The rows of a list ascend.
                if row(0) >= self.span.end || row(rows - 1) < self.span.start {
                    return None;
                }
                let bit =
                    |row: u32| words.get(row as usize / 64).map_or(0, |word| (word >> (row % 64)) as u16 & 1);
                block.mask &= (0..BLOCK_ROWS).fold(0, |mask, at| mask | bit(row(at)) << at);
            }
            block.undecided &= block.mask;
            (block.mask != 0).then_some(block)
        })
    }

    #[inline]
    pub(super) fn contains(&self, list: u32) -> bool {
        self.set.as_ref().is_none_or(|set| set.contains(list))
    }
}

/// Returns a range that contains all words that are not zero.
#[inline(always)]
fn occupied_words(words: &[u64]) -> Range<usize> {
    const STEP: usize = 16;
    let is_occupied = |words: &[u64]| words.iter().fold(0, |any, word| any | word) != 0;
    let Some(first) = words.chunks(STEP).position(is_occupied) else { return 0..0 };
    let last = words.chunks(STEP).rposition(is_occupied).unwrap_or(first);
    first * STEP..words.len().min((last + 1) * STEP)
}
