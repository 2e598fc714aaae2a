//! The list of each row, so that a filter finds the lists with matching rows without reading any list.

/// The lists of this many adjacent rows are also stored as one set.
const SLICE_WORDS: usize = 32;
const SLICE_ROWS: usize = 64 * SLICE_WORDS;

/// A slice that lacks at most this many rows counts as whole. A filter on time or an ascending id, with a
/// few deleted rows, consists of such slices.
const HOLES_MAX: u32 = 128;

/// A set of lists, with one bit for each.
pub(super) struct ListSet(Vec<u64>);

impl ListSet {
    pub(super) fn empty(lists: usize) -> Self {
        Self(vec![0; lists.div_ceil(64)])
    }

    pub(super) fn from_words(words: &[u64]) -> Self {
        Self(words.to_vec())
    }

    #[inline(always)]
    pub(super) fn insert(&mut self, list: u16) {
        self.0[usize::from(list / 64)] |= 1 << (list % 64);
    }

    /// Adds the lists of another set, given as its words.
    #[inline(always)]
    pub(super) fn insert_all(&mut self, words: &[u64]) {
        self.0.iter_mut().zip(words).for_each(|(word, more)| *word |= more);
    }

    #[inline(always)]
    pub(super) fn intersect(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= other);
    }

    #[inline(always)]
    pub(super) fn count(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    #[inline]
    pub(super) fn contains(&self, list: u32) -> bool {
        self.0[list as usize / 64] >> (list % 64) & 1 == 1
    }

    /// Visits the lists in ascending order.
    #[inline(always)]
    pub(super) fn for_each(&self, mut visit: impl FnMut(u32)) {
        for (first, mut word) in (0..).step_by(64).zip(self.0.iter().copied()) {
            while word != 0 {
                visit(first + word.trailing_zeros());
                word &= word - 1;
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct RowLists {
    pub(super) of_row: Vec<u16>,
    /// The words of each slice's set.
    of_slice: Vec<u64>,
    /// The number of rows of each list.
    pub(super) sizes: Vec<u32>,
}

impl RowLists {
    /// Every number must be below `lists`.
    pub(super) fn new(of_row: Vec<u16>, lists: usize) -> Self {
        let mut of_slice = Vec::with_capacity(of_row.len().div_ceil(SLICE_ROWS) * lists.div_ceil(64));
        let mut sizes = vec![0; lists];
        for slice in of_row.chunks(SLICE_ROWS) {
            let mut set = ListSet::empty(lists);
            for list in slice {
                set.insert(*list);
                sizes[usize::from(*list)] += 1;
            }
            of_slice.append(&mut set.0);
        }
        Self { of_row, of_slice, sizes }
    }

    /// Adds the lists of the rows in one word of a bitmap.
    #[inline(always)]
    pub(super) fn add_word(&self, at: usize, mut word: u64, set: &mut ListSet) {
        let lists = self.of_row.get(64 * at..).unwrap_or_default();
        while word != 0
            && let Some(list) = lists.get(word.trailing_zeros() as usize)
        {
            set.insert(*list);
            word &= word - 1;
        }
    }

    /// Returns the lists of the rows in a bitmap, and perhaps a few more. Words before `first_word` are zero.
    #[inline(always)]
    pub(super) fn of_bitmap(&self, words: &[u64], first_word: usize) -> ListSet {
        let mut set = ListSet::empty(self.sizes.len());
        let slices = words.chunks(SLICE_WORDS).zip(self.of_slice.chunks(set.0.len()));
        for (slice, (words, whole)) in slices.enumerate().skip(first_word / SLICE_WORDS) {
            match words.iter().map(|word| word.count_ones()).sum::<u32>() {
                0 => {}
                rows if rows + HOLES_MAX >= SLICE_ROWS as u32 => set.insert_all(whole),
                _ => (slice * SLICE_WORDS..)
                    .zip(words)
                    .for_each(|(at, word)| self.add_word(at, *word, &mut set)),
            }
        }
        set
    }

    pub(super) fn memory_bytes(&self) -> usize {
        2 * self.of_row.len() + 8 * self.of_slice.len() + 4 * self.sizes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        #[test]
        fn bitmap_selects_the_lists_of_its_rows_and_no_others_but_those_of_holes(
            of_row in vec(0..3_000_u16, 1..4 * SLICE_ROWS),
            [start, end] in [0..4 * SLICE_ROWS, 0..5 * SLICE_ROWS],
            step in prop_oneof![Just(1), 2..40_usize],
            holes in vec(0..4 * SLICE_ROWS, 0..20),
        ) {
            let is_set = |row: &usize| (start..end).contains(row) && row.is_multiple_of(step) && !holes.contains(row);
            let (mut words, mut found) = (vec![0; of_row.len().div_ceil(64)], BTreeSet::new());
            let rows: Vec<_> = (0..of_row.len()).filter(is_set).collect();
            rows.iter().for_each(|row| words[row / 64] |= 1 << (row % 64));
            let lists = RowLists::new(of_row.clone(), 3_000);
            lists.of_bitmap(&words, start / 64).for_each(|list| _ = found.insert(list as u16));
            let exact: BTreeSet<_> = rows.iter().map(|row| of_row[*row]).collect();
            let others_max = if step == 1 { 2 * HOLES_MAX as usize + holes.len() } else { 0 };
            prop_assert!(found.is_superset(&exact) && found.len() <= exact.len() + others_max);
        }
    }
}
