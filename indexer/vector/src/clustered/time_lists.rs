//! The lists of an index by time, so that a time range selects lists and then their blocks without a bitmap.
//! Derived from the stored times when an index is opened. The rows may be in any order.

use super::row_lists::{ListSet, RowLists};
use super::times::{RowTimes, code_of};
use crate::kernels::{BLOCK_ROWS, bits_of, prefetch};
use std::ops::{Range, RangeInclusive};

/// The codes that share their high byte are a *period*. A *window* is one period or this many, and its lists
/// are also stored as one set.
const PERIODS: usize = 256;
const LONG_WINDOW: usize = 4;

/// A range of at least this many codes takes all lists of the periods at its ends.
const WIDE_CODES_MIN: u16 = 256;

/// A range that has at least 1/N of the rows excludes too few lists to be worth finding them.
const DENSE_SHARE: usize = 5;

/// A period of a small index has about this many rows.
const ROWS_AHEAD: usize = 128;

/// A time range as codes of one index.
#[derive(Clone, Copy)]
pub(super) struct CodeRange {
    /// The first and last code of the rows that may be within it, and of those that are.
    possible: [u16; 2],
    certain: [u16; 2],
}

impl CodeRange {
    /// `bounds` are the first and last time of the index. Returns `None` if no row is within the range.
    pub(super) fn new(range: &RangeInclusive<i64>, bounds @ [min, max]: [i64; 2]) -> Option<Self> {
        let first = min.max(*range.start());
        let last = max.min(*range.end());
        (first <= last).then(|| {
            let [low, high] = [first, last].map(|time| code_of(time, bounds));
            // A row's code is that of its stored time, which is rounded down by less than one code.
            let from = if first == min { Some(0) } else { low.checked_add(1) };
            let to = if last == max { Some(u16::MAX) } else { high.checked_sub(2) };
            Self { possible: [low.saturating_sub(1), high], certain: from.zip(to).map_or([1, 0], Into::into) }
        })
    }

    const fn is_wide(self) -> bool {
        self.possible[1] - self.possible[0] >= WIDE_CODES_MIN
    }

    fn window_length(self) -> usize {
        if self.periods().len() < LONG_WINDOW { 1 } else { LONG_WINDOW }
    }

    fn periods(self) -> Range<usize> {
        usize::from(self.possible[0] >> 8)..usize::from(self.possible[1] >> 8) + 1
    }
}

#[derive(Debug)]
pub(super) struct TimeLists {
    /// The code of each row in the order of the lists, padded by a block.
    of_slot: Vec<u16>,
    /// The code and the list of each row, ordered by code.
    by_time: Vec<[u16; 2]>,
    /// The short and then the long window from each period on. Each is a word with its start and end in
    /// `by_time`, and the words of its set, so that one cache miss gets both.
    windows: Vec<u64>,
    window_words: usize,
}

impl TimeLists {
    pub(super) fn new(times: &RowTimes, lists: &RowLists) -> Self {
        let bounds = times.bounds();
        let codes = times.rounded().map(|time| code_of(time, bounds));
        let mut by_time = Vec::from_iter(codes.zip(&lists.of_row).map(|(code, list)| [code, *list]));
        let mut slots = lists.sizes.clone();
        slots.iter_mut().fold(0, |first, slot| first + std::mem::replace(slot, first));
        let mut of_slot = vec![0; by_time.len() + BLOCK_ROWS];
        let window_words = 1 + lists.sizes.len().div_ceil(64);
        let mut windows = vec![0; 2 * PERIODS * window_words];
        let (short, long) = windows.split_at_mut(PERIODS * window_words);
        for [code, list] in by_time.iter().map(|row| row.map(usize::from)) {
            of_slot[slots[list] as usize] = code as u16;
            slots[list] += 1;
            short[(code >> 8) * window_words + 1 + list / 64] |= 1 << (list % 64);
        }
        // A stable sort is linear for the few ascending runs that rows usually form.
        by_time.sort_by_key(|[code, _]| *code);
        let start_of = |period| by_time.partition_point(|[code, _]| usize::from(code >> 8) < period) as u64;
        for (period, long) in long.chunks_mut(window_words).enumerate() {
            let own = &mut short[period * window_words..];
            for words in own.chunks(window_words).take(LONG_WINDOW) {
                long.iter_mut().zip(words).for_each(|(word, more)| *word |= more);
            }
            own[0] = start_of(period) | start_of(period + 1) << 32;
            long[0] = start_of(period) | start_of(period + LONG_WINDOW) << 32;
        }
        Self { of_slot, by_time, windows, window_words }
    }

    /// Returns the window that begins a range, and the one that ends it.
    #[inline(always)]
    fn ends(&self, range: CodeRange) -> [&[u64]; 2] {
        let periods = range.periods();
        let length = range.window_length();
        [periods.start, periods.end - length].map(|period| self.window(period, length))
    }

    #[inline(always)]
    fn window(&self, period: usize, length: usize) -> &[u64] {
        let number = if length == 1 { period } else { PERIODS + period };
        &self.windows[number * self.window_words..][..self.window_words]
    }

    /// Returns the rows of all periods that a range touches.
    #[inline(always)]
    fn rows_around(&self, range: CodeRange) -> &[[u16; 2]] {
        let [first, last] = self.ends(range);
        &self.by_time[first[0] as u32 as usize..(last[0] >> 32) as usize]
    }

    pub(super) fn prefetch_windows(&self, range: CodeRange) {
        let words = if range.is_wide() { self.window_words } else { 1 };
        self.ends(range).into_iter().for_each(|window| prefetch(&window[..words]));
    }

    pub(super) fn prefetch_rows(&self, range: CodeRange) {
        if !range.is_wide() {
            let rows = self.rows_around(range);
            prefetch(&rows[..rows.len().min(ROWS_AHEAD)]);
        }
    }

    /// Returns about the number of rows within a range. Unless they are many, it also returns their lists,
    /// and perhaps a few more.
    #[inline(always)]
    pub(super) fn select(&self, range: CodeRange) -> (u64, Option<ListSet>) {
        let [first, last] = range.possible;
        let rows = self.rows_around(range);
        if !range.is_wide() {
            let rows = rows[rows.partition_point(|[code, _]| *code < first)..].iter();
            let mut set = ListSet::empty(64 * (self.window_words - 1));
            let count = rows.take_while(|[code, _]| *code <= last).map(|[_, list]| set.insert(*list)).count();
            return (count as u64, Some(set));
        }
        let periods = range.periods();
        let count = (rows.len() * (usize::from(last - first) + 1)).div_ceil(periods.len() << 8) as u64;
        if rows.len() * DENSE_SHARE >= self.by_time.len() {
            return (count, None);
        }
        let mut set = ListSet::from_words(&self.ends(range)[1][1..]);
        let length = range.window_length();
        for period in (periods.start..periods.end - length).step_by(length) {
            set.insert_all(&self.window(period, length)[1..]);
        }
        (count, Some(set))
    }

    /// Returns one bit for each row of the block that starts at a slot: those that may be within a range, and
    /// those that are.
    #[inline(always)]
    pub(super) fn block_bits(&self, slot: usize, range: CodeRange) -> [u16; 2] {
        let Some(codes) = self.of_slot.get(slot..).and_then(<[u16]>::first_chunk::<BLOCK_ROWS>) else {
            return [0; 2];
        };
        let within = |[first, last]: [u16; 2]| bits_of(codes, |code| (first <= code) & (code <= last)) as u16;
        match within(range.possible) {
            0 => [0; 2],
            possible => [possible, within(range.certain)],
        }
    }

    pub(super) fn prefetch_slots(&self, slots: Range<usize>) {
        prefetch(self.of_slot.get(slots).unwrap_or_default());
    }

    pub(super) fn memory_bytes(&self) -> usize {
        2 * self.of_slot.len() + 4 * self.by_time.len() + 8 * self.windows.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn ranges_keep_every_row_within_them_and_are_certain_of_no_other(
            rows in vec((prop_oneof![300 => any::<i64>(), 1 => Just(i64::MIN), 1 => Just(i64::MAX)], 0..70_u16),
                1..300),
            shift in prop_oneof![Just(0), 0..64],
            is_sorted: bool,
            ends in [any::<prop::sample::Index>(), any::<prop::sample::Index>()],
            offsets in [-1..=1_i64, -1..=1_i64],
        ) {
            let (mut times, of_row): (Vec<_>, Vec<_>) =
                rows.into_iter().map(|(time, list)| (time >> shift, list)).unzip();
            if is_sorted {
                times.sort_unstable();
            }
            let [start, end] = [0, 1].map(|at| ends[at].get(&times).saturating_add(offsets[at]));
            let stored = RowTimes::new(&times);
            let lists = TimeLists::new(&stored, &RowLists::new(of_row.clone(), 70));
            let range = CodeRange::new(&(start..=end), stored.bounds());
            let set = range.and_then(|range| lists.select(range).1);
            let mut by_slot = Vec::from_iter(0..times.len());
            by_slot.sort_by_key(|row| of_row[*row]);
            for (slot, row) in by_slot.into_iter().enumerate() {
                let [possible, certain] = range.map_or([0; 2], |range| lists.block_bits(slot, range));
                if (start..=end).contains(&times[row]) {
                    prop_assert!(possible & 1 == 1 && set.as_ref().is_none_or(|set| set.contains(of_row[row].into())));
                } else {
                    prop_assert_eq!(certain & 1, 0);
                }
            }
        }
    }
}
