//! Splits a body into a pattern and the positions of its variables.

use super::pieces::SPECIAL_BYTES;
use super::{ESCAPE_BYTE, RUN_BYTES, SLOT_BYTE};
use crate::bytes::{DIGITS, LANES, append_range, lanes_at};
use std::ops::Range;

const BLOCK_BYTES: usize = 64;

/// The longest body that can be split, because variable positions are 32-bit.
pub const BODY_BYTES_MAX: usize = u32::MAX as usize;

/// The result of splitting a body. Reuse it across bodies to keep its buffers.
#[derive(Clone, Debug, Default)]
pub struct Split {
    pattern: Vec<u8>,
    variables: Vec<Variable>,
}

/// The position of a variable in the body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Variable {
    start: u32,
    end: u32,
}

impl Split {
    /// The pattern of the most recently split body.
    #[must_use]
    pub fn pattern(&self) -> &[u8] {
        &self.pattern
    }

    /// How many variables it has.
    #[must_use]
    pub fn slots(&self) -> usize {
        self.variables.len()
    }

    /// Its variables, in order, as slices of the same body that was split.
    ///
    /// # Panics
    /// When `body` is shorter than the body that was split.
    pub fn variables<'a>(&'a self, body: &'a [u8]) -> impl ExactSizeIterator<Item = &'a [u8]> {
        self.ranges().map(|range| &body[range])
    }

    /// The positions of its variables.
    #[inline]
    pub fn ranges(&self) -> impl ExactSizeIterator<Item = Range<usize>> {
        self.variables.iter().map(|variable| variable.start as usize..variable.end as usize)
    }
}

/// Splits `body` into `out`, reusing its buffers.
///
/// # Panics
/// If `body` is longer than [`BODY_BYTES_MAX`]. Ingest rejects such bodies earlier.
pub fn split(body: &[u8], out: &mut Split) {
    out.pattern.clear();
    out.variables.clear();
    split_range(body, 0..body.len(), &mut out.pattern, |Range { start, end }| {
        out.variables.push(Variable { start: start as u32, end: end as u32 });
    });
}

/// Appends the pattern of a part of a text, and calls `each` with the position of each variable in the text.
#[inline]
pub(super) fn split_range(
    body: &[u8],
    Range { start, end }: Range<usize>,
    pattern: &mut Vec<u8>,
    each: impl FnMut(Range<usize>),
) {
    assert!(body.len() <= BODY_BYTES_MAX, "a body of {} bytes should have been rejected", body.len());
    let mut cutter = Cutter { body, pattern, each, copied: start, run_start: start, open_with_digit: false };
    // The last block is never full, so it closes any open run.
    for base in (start..end + 1).step_by(BLOCK_BYTES) {
        cutter.block(base, ByteClasses::of(body, base, BLOCK_BYTES.min(end - base)));
    }
    cutter.literal_until(end);
}

/// The byte classes of a block. Bit `i` describes byte `i`.
#[derive(Default)]
struct ByteClasses {
    run: u64,
    digit: u64,
    special: u64,
}

impl ByteClasses {
    #[inline(always)]
    fn of(body: &[u8], base: usize, length: usize) -> Self {
        let mut classes = Self::default();
        let mut add = |at: usize, bytes: &[u8; LANES]| {
            classes.run |= u64::from(RUN_BYTES.matches(bytes)) << at;
            classes.digit |= u64::from(DIGITS.matches(bytes)) << at;
            classes.special |= u64::from(SPECIAL_BYTES.matches(bytes)) << at;
        };
        if length == BLOCK_BYTES {
            let blocks = body[base..][..BLOCK_BYTES].as_chunks().0;
            blocks.iter().enumerate().for_each(|(index, bytes)| add(index * LANES, bytes));
            return classes;
        }
        (0..length.div_ceil(LANES))
            .for_each(|index| add(index * LANES, &lanes_at(body, base + index * LANES)));
        let within = (1 << length) - 1;
        Self { run: classes.run & within, digit: classes.digit & within, special: classes.special & within }
    }
}

struct Cutter<'a, F> {
    body: &'a [u8],
    pattern: &'a mut Vec<u8>,
    each: F,
    /// Number of body bytes already assigned to the pattern or a variable.
    copied: usize,
    /// Start of the run that reaches the end of the previous block, or the end of that block if there is
    /// none.
    run_start: usize,
    /// Whether a run with a digit reaches the end of the previous block.
    open_with_digit: bool,
}

impl<F: FnMut(Range<usize>)> Cutter<'_, F> {
    #[inline(always)]
    fn block(&mut self, base: usize, classes: ByteClasses) {
        // Adding a run's digit bits to the run carries a bit to the position just past its end; a run without
        // digits is unchanged. A run from the previous block that already had a digit carries into bit 0.
        let (sum, carry) = classes.run.carrying_add(classes.digit, self.open_with_digit);
        let mut ends = sum & !classes.run;
        if classes.special != 0 {
            self.block_with_specials(base, classes.run, classes.special, ends);
        } else {
            while ends != 0 {
                let end = ends.trailing_zeros();
                self.variable(base, classes.run, end);
                ends &= ends - 1;
            }
        }
        self.open_with_digit = carry;
        if classes.run != u64::MAX {
            self.run_start = base + BLOCK_BYTES - classes.run.leading_ones() as usize;
        }
    }

    #[inline(always)]
    fn variable(&mut self, base: usize, run: u64, end: u32) {
        // Zeros of `run` below `end`: the highest is just before the run that ends there.
        let before = !run & ((1 << end) - 1);
        let start =
            if before == 0 { self.run_start } else { base + (u64::BITS - before.leading_zeros()) as usize };
        let end = base + end as usize;
        self.literal_until(start);
        self.pattern.push(SLOT_BYTE);
        (self.each)(start..end);
        self.copied = end;
    }

    #[cold]
    fn block_with_specials(&mut self, base: usize, run: u64, special: u64, ends: u64) {
        let mut events = special | ends;
        while events != 0 {
            let event = events.trailing_zeros();
            // A variable may end exactly at a special byte, so emit the variable first.
            if ends >> event & 1 == 1 {
                self.variable(base, run, event);
            }
            if special >> event & 1 == 1 {
                self.literal_until(base + event as usize);
                self.pattern.push(ESCAPE_BYTE);
            }
            events &= events - 1;
        }
    }

    #[inline(always)]
    fn literal_until(&mut self, end: usize) {
        append_range(self.body, self.copied..end, self.pattern);
        self.copied = end;
    }
}
