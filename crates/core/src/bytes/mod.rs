//! Searching and interning for the short parts of a line.
//!
//! A part is given as a range of a longer text, so that 16 bytes can be read regardless of its length. Loops
//! over single bytes would mispredict that length, and a call of `memchr` costs more than such a search.

mod interner;
mod kernel;

pub use interner::Interner;
pub use kernel::{SHORT_BYTES, append_range, prefetch};

use kernel::array_at;
use std::ops::Range;

/// The number of bytes that are compared at a time.
pub const LANES: usize = 16;

/// ASCII digits.
pub const DIGITS: ByteClass<1> = ByteClass([*b"09"]);

/// Returns the bytes from a position, padded with zeros.
#[inline(always)]
#[must_use]
pub fn lanes_at(text: &[u8], at: usize) -> [u8; LANES] {
    let tail;
    *match array_at(text, at) {
        Some(block) => block,
        None => {
            tail = padded(text, at).to_le_bytes();
            &tail
        }
    }
}

/// Overlapping loads avoid a call of `memcpy`.
#[cold]
fn padded(text: &[u8], at: usize) -> u128 {
    let short = &text[at..];
    if let (Some(first), Some(last)) = (short.first_chunk(), short.last_chunk()) {
        let high = u64::from_le_bytes(*last) >> 8 >> (8 * (LANES - 1 - short.len()));
        return u128::from(u64::from_le_bytes(*first)) | u128::from(high) << 64;
    }
    if let (Some(first), Some(last)) = (short.first_chunk(), short.last_chunk()) {
        let high = u64::from(u32::from_le_bytes(*last)) << (8 * (short.len() - 4));
        return (u64::from(u32::from_le_bytes(*first)) | high).into();
    }
    let Some(last) = short.len().checked_sub(1) else { return 0 };
    [0, last / 2, last].iter().fold(0, |word, at| word | u32::from(short[*at]) << (8 * at)).into()
}

/// Whether a text has a part of another at a position.
#[inline(always)]
#[must_use]
pub fn has_at(text: &[u8], mut at: usize, other: &[u8], Range { mut start, end }: Range<usize>) -> bool {
    if text.len().saturating_sub(at) < end - start {
        return false;
    }
    loop {
        let [own, expected] = [lanes_at(text, at), lanes_at(other, start)].map(u128::from_le_bytes);
        let equal = (own ^ expected).trailing_zeros() as usize / 8;
        if equal >= end - start || equal < LANES {
            return equal >= end - start;
        }
        (at, start) = (at + LANES, start + LANES);
    }
}

/// A set of bytes, as inclusive ranges.
#[derive(Clone, Copy, Debug)]
pub struct ByteClass<const N: usize>(pub [[u8; 2]; N]);

impl ByteClass<1> {
    /// The class of a single byte.
    #[must_use]
    pub const fn of(byte: u8) -> Self {
        Self([[byte; 2]])
    }
}

impl<const N: usize> ByteClass<N> {
    /// Returns a bit for each byte, lowest first, that is set if the byte is in the class.
    #[inline(always)]
    #[must_use]
    pub fn matches(self, block: &[u8; LANES]) -> u32 {
        kernel::matches(block, self.0)
    }

    /// Like [`matches`](Self::matches), for up to 64 bytes from a position.
    #[inline(always)]
    #[must_use]
    pub fn mask(self, text: &[u8], start: usize) -> u64 {
        let of_blocks = |bytes: &[u8; 64]| {
            bytes.as_chunks().0.iter().rfold(0, |mask, block| mask << LANES | u64::from(self.matches(block)))
        };
        if let Some(bytes) = array_at(text, start) {
            return of_blocks(bytes);
        }
        let length = text[start..].len();
        if let Some(bytes) = text.last_chunk() {
            return of_blocks(bytes) >> 1 >> (63 - length);
        }
        let blocks =
            (0..length.div_ceil(LANES)).map(|index| self.matches(&lanes_at(text, start + index * LANES)));
        blocks.rfold(0, |mask, block| mask << LANES | u64::from(block)) & ((1 << length) - 1)
    }

    /// Returns the first position in a range whose byte is in the class.
    #[inline(always)]
    #[must_use]
    pub fn find(self, text: &[u8], range: Range<usize>) -> Option<usize> {
        Some(self.first(text, range.clone(), 0)).filter(|at| *at < range.end)
    }

    /// Returns the first position in a range whose byte is not in the class, or its end.
    #[inline(always)]
    #[must_use]
    pub fn skip(self, text: &[u8], range: Range<usize>) -> usize {
        self.first(text, range.clone(), u16::MAX.into()).min(range.end)
    }

    /// The result may exceed the range.
    #[inline(always)]
    fn first(self, text: &[u8], Range { mut start, end }: Range<usize>, inverted: u32) -> usize {
        loop {
            let found = self.matches(&lanes_at(text, start)) ^ inverted;
            if found != 0 {
                return start + found.trailing_zeros() as usize;
            }
            start += LANES;
            if start >= end {
                return end;
            }
        }
    }
}

/// Calls `each` with the positions of the set bits in the masks of a text. `mask_of` gets every 64th
/// position.
#[inline(always)]
pub fn for_each_bit(text: &[u8], mut mask_of: impl FnMut(usize) -> u64, mut each: impl FnMut(usize)) {
    for start in (0..text.len()).step_by(64) {
        let mut mask = mask_of(start);
        while mask != 0 {
            each(start + mask.trailing_zeros() as usize);
            mask &= mask - 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn searches_agree_with_loops_over_bytes(
            text in prop::collection::vec(any::<u8>(), 0..100),
            mut bounds: [[u8; 2]; 2],
            ends: [prop::sample::Index; 2],
        ) {
            bounds.iter_mut().for_each(|pair| pair.sort_unstable());
            let [one, other] = ends.map(|end| end.index(text.len() + 1));
            let range = || one.min(other)..one.max(other);
            let class = ByteClass(bounds);
            let is_in = |at: &usize| bounds.iter().any(|[first, last]| (*first..=*last).contains(&text[*at]));
            prop_assert_eq!(class.find(&text, range()), range().find(is_in));
            let end = range().find(|at| !is_in(at)).unwrap_or(range().end);
            prop_assert_eq!(class.skip(&text, range()), end);
            let mask: u64 = (one..text.len()).take(64).filter(is_in).map(|at| 1 << (at - one)).sum();
            prop_assert_eq!(class.mask(&text, one), mask);
            for other in [&text, &text.iter().map(|byte| byte & 0xfe).collect()] {
                let expected = text[one..].starts_with(&other[range()]);
                prop_assert_eq!(has_at(&text, one, other, range()), expected);
            }
            // It has no result, but must return for any alignment and for an empty slice.
            prefetch(&text[range()]);
            let mut out = Vec::with_capacity(other);
            out.push(7);
            append_range(&text, range(), &mut out);
            prop_assert_eq!(out, [&[7], &text[range()]].concat());
            let block = lanes_at(&text, one);
            prop_assert_eq!(&block, &[&text[one..], &[0; LANES]].concat()[..LANES]);
            prop_assert_eq!(class.matches(&block), kernel::portable(&block, bounds));
        }
    }
}
