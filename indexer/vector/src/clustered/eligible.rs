//! The filter of an index, and the lists that it leaves.

use super::head::ClusteredIndex;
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

impl SearchedIndex<'_> {
    #[inline]
    pub(super) fn has_label(&self, row: u32) -> bool {
        self.labels
            .is_none_or(|selected| self.index.labels().is_some_and(|all| all.is_selected(selected, row)))
    }
}

/// The lists of an index that may have a matching row.
pub(super) struct EligibleLists {
    /// Empty if all may have one.
    flags: Vec<bool>,
    pub(super) count: usize,
    /// An estimate for a dense bitmap together with labels, and otherwise exact.
    pub(super) matching_rows: u64,
    /// The rows of these lists, matching or not.
    pub(super) rows: u64,
    /// Contains all matching rows. A time range makes it short, because rows are nearly in time order.
    pub(super) span: Range<u32>,
}

impl EligibleLists {
    pub(super) fn of(searched: &SearchedIndex<'_>) -> Self {
        let SearchedIndex { index, filter, labels, .. } = searched;
        let rows = u64::from(index.rows());
        let span_of = |words: &[u64]| {
            let first = words.iter().position(|word| *word != 0).unwrap_or(0);
            first..words.iter().rposition(|word| *word != 0).map_or(0, |last| last + 1)
        };
        let occupied = filter.map_or(0..0, span_of);
        let filter = filter.map(|words| &words[occupied.clone()]);
        let count_bits = |words: &[u64]| words.iter().map(|word| u64::from(word.count_ones())).sum::<u64>();
        let in_bitmap = filter.map_or(rows, count_bits).min(rows);
        let sparse = filter.filter(|_| in_bitmap * DENSE_SHARE < rows);
        let span = sparse.map_or(0..index.rows(), |_| 64 * occupied.start as u32..64 * occupied.end as u32);
        if sparse.is_none() && labels.is_none() {
            return Self {
                flags: Vec::new(),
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
                if let Some(selected) = labels {
                    word &= index.labels().map_or(0, |all| all.selected_bits(selected, at));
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
        } else if let (Some(selected), Some(all)) = (labels, index.labels()) {
            for (label_rows, lists) in all.selected(selected) {
                lists.iter().for_each(|list| flags[usize::from(*list)] = true);
                matching_rows += (u64::from(label_rows) * in_bitmap).div_ceil(rows);
            }
        }
        // The flags are too irregular for a branch.
        let sizes =
            flags.iter().zip(&index.lists).map(|(flag, list)| u64::from(*flag) * u64::from(list.rows));
        let count = flags.iter().map(|flag| usize::from(*flag)).sum();
        Self { count, rows: sizes.sum(), matching_rows, flags, span }
    }

    /// Returns the numbers of the lists in ascending order.
    pub(super) fn numbers(&self) -> Vec<u32> {
        let mut numbers: Vec<u32> = (0..=self.count as u32).collect();
        let mut next = 0;
        for (list, flag) in (0..).zip(&self.flags) {
            numbers[next] = list;
            next += usize::from(*flag);
        }
        numbers.truncate(self.count);
        numbers
    }

    #[inline]
    pub(super) fn contains(&self, list: u32) -> bool {
        self.flags.get(list as usize).is_none_or(|is_eligible| *is_eligible)
    }
}
