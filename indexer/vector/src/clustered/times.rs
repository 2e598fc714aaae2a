//! A coarse timestamp for each row of an index, so that a time range rarely needs the exact ones in the
//! packs.

use crate::error::VectorError;
use crate::format::Cursor;
use std::ops::RangeInclusive;

const WORD_ROWS: usize = 64;

/// The times of an index's rows.
#[derive(Debug)]
pub struct RowTimes {
    /// The earliest and the latest time of every 64 rows.
    bounds: Vec<[i64; 2]>,
    codes: Vec<u16>,
}

/// The number of low bits that the code of a time within these bounds lacks.
const fn shift_of([min, max]: [i64; 2]) -> u32 {
    (u64::BITS - u16::BITS).saturating_sub(max.abs_diff(min).leading_zeros())
}

/// Returns the 16 highest bits that can differ between times within these bounds.
pub(super) const fn code_of(time: i64, bounds: [i64; 2]) -> u16 {
    (time.abs_diff(bounds[0]) >> shift_of(bounds)) as u16
}

/// Returns the first and the last time that have a code.
fn times_of(code: u16, bounds @ [min, max]: [i64; 2]) -> [i64; 2] {
    let first = min.saturating_add_unsigned(u64::from(code) << shift_of(bounds));
    [first, first.saturating_add((1 << shift_of(bounds)) - 1)].map(|time| time.min(max))
}

impl RowTimes {
    pub(super) fn new(times: &[i64]) -> Self {
        let mut coded = Self { bounds: Vec::new(), codes: Vec::with_capacity(times.len()) };
        for times in times.chunks(WORD_ROWS) {
            let bounds =
                times.iter().fold([i64::MAX, i64::MIN], |[min, max], time| [min.min(*time), max.max(*time)]);
            coded.bounds.push(bounds);
            coded.codes.extend(times.iter().map(|time| code_of(*time, bounds)));
        }
        coded
    }

    /// Whether a row is within a range, or `None` if its time is too near an end of the range to decide.
    #[must_use]
    pub fn is_within(&self, row: u32, range: &RangeInclusive<i64>) -> Option<bool> {
        let [first, last] = times_of(*self.codes.get(row as usize)?, self.bounds[row as usize / WORD_ROWS]);
        let is_outside = last < *range.start() || first > *range.end();
        (is_outside || range.contains(&first) && range.contains(&last)).then_some(!is_outside)
    }

    /// Returns the first and the last time of all rows.
    pub(super) fn bounds(&self) -> [i64; 2] {
        self.bounds.iter().fold([i64::MAX, i64::MIN], |all, word| [all[0].min(word[0]), all[1].max(word[1])])
    }

    /// Returns the time of each row, rounded down to its code.
    pub(super) fn rounded(&self) -> impl Iterator<Item = i64> {
        let words = self.codes.chunks(WORD_ROWS).zip(&self.bounds);
        words.flat_map(|(codes, bounds)| codes.iter().map(|code| times_of(*code, *bounds)[0]))
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of_val(self.bounds.as_slice()) + size_of_val(self.codes.as_slice())
    }

    pub(super) fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.bounds.as_flattened().iter().flat_map(|time| time.to_le_bytes()));
        bytes.extend(self.codes.iter().flat_map(|code| code.to_le_bytes()));
    }

    pub(super) fn decode(cursor: &mut Cursor<'_>, rows: usize) -> Result<Self, VectorError> {
        let bounds = cursor.take(16 * rows.div_ceil(WORD_ROWS))?.as_chunks().0.as_chunks().0;
        Ok(Self {
            bounds: bounds.iter().map(|pair| pair.map(i64::from_le_bytes)).collect(),
            codes: cursor.u16s(rows)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn rows_are_exact_and_undecided_only_near_an_end(
            mut times in vec(
                prop_oneof![50 => any::<i64>(), 1 => Just(i64::MIN), 1 => Just(i64::MAX)],
                3..200,
            ),
            shift in prop_oneof![Just(0), 0..64],
            is_sorted: bool,
        ) {
            times.iter_mut().for_each(|time| *time >>= shift);
            let ends = times.split_off(times.len() - 2);
            if is_sorted {
                times.sort_unstable();
            }
            let coded = RowTimes::new(&times);
            let after_row = times[times.len() / 2].saturating_add(1);
            for range in [ends[0]..=ends[1], ends[1]..=ends[0], after_row..=ends[0], ends[0]..=after_row] {
                for (row, time) in (0..).zip(&times) {
                    let is_near = |end: &i64| time.abs_diff(*end) <= u64::MAX >> shift >> 16;
                    match coded.is_within(row, &range) {
                        Some(is_within) => prop_assert_eq!(is_within, range.contains(time)),
                        None => prop_assert!(is_near(range.start()) || is_near(range.end())),
                    }
                }
            }
        }
    }
}
