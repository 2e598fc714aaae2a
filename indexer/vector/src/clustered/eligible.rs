//! The filter of an index, and the lists and blocks that it leaves.

use super::encode::block_bytes;
use super::head::ClusteredIndex;
use super::labels::LabelTest;
use crate::kernels::{BLOCK_ROWS, bits_of, prefetch};
use std::borrow::Cow;
use std::ops::Range;

/// A bitmap that has at least 1/N of the rows excludes too few lists to be worth walking.
const DENSE_SHARE: u64 = 2;

/// A bitmap's word that lacks at most this many rows counts as full, which is faster than testing its bits.
/// A time range with a few deleted rows consists of such words.
const HOLES_MAX: u32 = 4;

/// An index in a search.
#[derive(Clone, Copy)]
pub struct SearchedIndex<'a> {
    /// Identifies it in a [`SharedRouter`](super::SharedRouter).
    pub id: u64,
    pub index: &'a ClusteredIndex,
    /// One bit for each row that may be returned, or `None` for all rows.
    pub filter: Option<&'a [u64]>,
    /// For each of the index's [labels](ClusteredIndex::labels), whether its rows may be returned. `None`
    /// selects all.
    pub labels: Option<&'a [bool]>,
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
}

/// The lists of an index that may have a matching row.
pub(super) struct EligibleLists<'a> {
    index: &'a ClusteredIndex,
    bitmap: Option<&'a [u64]>,
    labels: Option<LabelTest<'a>>,
    /// Empty if all may have one.
    flags: Vec<bool>,
    /// The lists whose flag is set.
    flagged: Vec<u32>,
    pub(super) count: usize,
    /// An estimate for a dense bitmap together with labels, and otherwise exact.
    pub(super) matching_rows: u64,
    /// The rows of these lists, matching or not.
    pub(super) rows: u64,
    /// Contains all matching rows. A time range makes it short, because rows are nearly in time order.
    span: Range<u32>,
}

impl<'a> EligibleLists<'a> {
    #[inline(always)]
    pub(super) fn of(searched: &SearchedIndex<'a>) -> Self {
        let SearchedIndex { index, filter: bitmap, labels: selected, .. } = *searched;
        let labels = selected.and_then(|selected| Some(LabelTest::new(index.labels()?, selected)));
        let rows = u64::from(index.rows());
        let span_of = |words: &[u64]| {
            let first = words.iter().position(|word| *word != 0).unwrap_or(0);
            first..words.iter().rposition(|word| *word != 0).map_or(0, |last| last + 1)
        };
        let occupied = bitmap.map_or(0..0, span_of);
        let filter = bitmap.map(|words| &words[occupied.clone()]);
        let count_bits = |words: &[u64]| words.iter().map(|word| u64::from(word.count_ones())).sum::<u64>();
        let in_bitmap = filter.map_or(rows, count_bits).min(rows);
        let sparse = filter.filter(|_| in_bitmap * DENSE_SHARE < rows);
        let span = sparse.map_or(0..index.rows(), |_| 64 * occupied.start as u32..64 * occupied.end as u32);
        if sparse.is_none() && selected.is_none() {
            return Self {
                index,
                bitmap,
                labels,
                flags: Vec::new(),
                flagged: Vec::new(),
                count: index.lists.len(),
                matching_rows: in_bitmap,
                rows,
                span,
            };
        }
        let mut flags = vec![false; index.lists.len()];
        let mut matching_rows = 0;
        if let Some(words) = sparse {
            let lists = index.list_of_row.chunks(64).enumerate().skip(occupied.start);
            for (mut word, (at, lists)) in words.iter().copied().zip(lists).filter(|(word, _)| *word != 0) {
                if selected.is_some() {
                    word &= labels.map_or(0, |labels| labels.word_bits(at));
                }
                matching_rows += u64::from(word.count_ones());
                if word.count_zeros() <= HOLES_MAX {
                    lists.iter().for_each(|list| flags[usize::from(*list)] = true);
                    continue;
                }
                while let Some(list) = lists.get(word.trailing_zeros() as usize) {
                    flags[usize::from(*list)] = true;
                    word &= word - 1;
                }
            }
        } else if let (Some(selected), Some(all)) = (selected, index.labels()) {
            for (label_rows, lists) in all.selected(selected) {
                lists.iter().for_each(|list| flags[usize::from(*list)] = true);
                matching_rows += (u64::from(label_rows) * in_bitmap).div_ceil(rows);
            }
        }
        let count = flags.iter().map(|flag| usize::from(*flag)).sum();
        let mut flagged = Vec::with_capacity(count);
        for (first, flags) in (0..).step_by(64).zip(flags.chunks(64)) {
            let mut word = bits_of(flags, |flag| flag);
            while word != 0 {
                flagged.push(first + word.trailing_zeros());
                word &= word - 1;
            }
        }
        let rows = flagged.iter().map(|list| u64::from(index.lists[*list as usize].rows)).sum();
        Self { index, bitmap, labels, count, rows, matching_rows, flags, flagged, span }
    }

    /// Returns the numbers of the lists in ascending order.
    pub(super) fn numbers(&self) -> Cow<'_, [u32]> {
        if self.flags.is_empty() { (0..self.count as u32).collect() } else { Cow::from(&self.flagged) }
    }

    /// Prefetches what [`blocks`](Self::blocks) reads.
    pub(super) fn prefetch_filter(&self, list: u32, bytes: &[u8]) {
        if let Some(labels) = self.labels {
            let list = self.index.lists[list as usize];
            labels.prefetch_slots(list.first_slot as usize..(list.first_slot + list.rows) as usize);
        }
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
            if let Some(words) = self.bitmap.filter(|_| mask != 0) {
                let numbers = bytes[bytes.len() - 4 * BLOCK_ROWS..].as_chunks::<4>().0;
                let row = |at: usize| u32::from_le_bytes(numbers[at]);
                // The rows of a list ascend.
                if row(0) >= self.span.end || row(rows - 1) < self.span.start {
                    return None;
                }
                let bit =
                    |row: u32| words.get(row as usize / 64).map_or(0, |word| (word >> (row % 64)) as u16 & 1);
                mask &= (0..BLOCK_ROWS).fold(0, |mask, at| mask | bit(row(at)) << at);
            }
            (mask != 0).then_some(MatchingBlock { bytes, slot, rows, mask })
        })
    }

    #[inline]
    pub(super) fn contains(&self, list: u32) -> bool {
        self.flags.get(list as usize).is_none_or(|is_eligible| *is_eligible)
    }
}
