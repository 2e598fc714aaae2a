//! A coarse timestamp for each row of an index, so that a time range rarely needs the exact ones in the
//! packs.

use crate::error::VectorError;
use crate::format::Cursor;
use crate::kernels::bits_of;
use std::ops::RangeInclusive;

const WORD_ROWS: usize = 64;

/// The times of an index's rows.
#[derive(Debug)]
pub struct RowTimes {
    /// The earliest and the latest time of the rows of each word of a bitmap.
    bounds: Vec<[i64; 2]>,
    codes: Vec<u16>,
}

/// Returns the 16 highest bits that can differ between times within these bounds.
const fn code_of(time: i64, [min, max]: [i64; 2]) -> u16 {
    let shift = (u64::BITS - u16::BITS).saturating_sub(max.abs_diff(min).leading_zeros());
    (time.abs_diff(min) >> shift) as u16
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

    /// Returns a word of the bitmap of the rows within a range, or `None` if the time of one of its rows is
    /// too near an end of the range to decide.
    #[must_use]
    pub fn word_within(&self, word: usize, range: &RangeInclusive<i64>) -> Option<u64> {
        let bounds @ [min, max] = *self.bounds.get(word)?;
        let (first, last) = (*range.start(), *range.end());
        if first > max || last < min {
            return Some(0);
        }
        let codes = self.codes.chunks(WORD_ROWS).nth(word)?;
        let mut bits = u64::MAX >> (WORD_ROWS - codes.len());
        let decisive_code = |time| Some(code_of(time, bounds)).filter(|code| !codes.contains(code));
        if first > min {
            let low = decisive_code(first)?;
            bits &= bits_of(codes, |code| code > low);
        }
        if last < max {
            let high = decisive_code(last)?;
            bits &= bits_of(codes, |code| code < high);
        }
        Some(bits)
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
        fn words_are_exact_and_undecided_only_near_an_end(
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
                for (word, times) in times.chunks(64).enumerate() {
                    let exact =
                        times.iter().rfold(0, |bits, time| bits << 1 | u64::from(range.contains(time)));
                    let step = u64::MAX >> shift >> 16;
                    let is_near = |end: &i64| times.iter().any(|time| time.abs_diff(*end) <= step);
                    match coded.word_within(word, &range) {
                        Some(bits) => prop_assert_eq!(bits, exact),
                        None => prop_assert!(is_near(range.start()) || is_near(range.end())),
                    }
                }
            }
        }
    }
}
