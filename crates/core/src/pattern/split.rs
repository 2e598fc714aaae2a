//! Splits a body into a pattern and the positions of its variables.

use super::scan::{BLOCK_BYTES, ByteClasses, classify};
use super::{ESCAPE_BYTE, SLOT_BYTE};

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
    pub fn ranges(&self) -> impl ExactSizeIterator<Item = std::ops::Range<usize>> {
        self.variables.iter().map(|variable| variable.start as usize..variable.end as usize)
    }
}

/// Splits `body` into `out`, reusing its buffers.
///
/// # Panics
/// If `body` is longer than [`BODY_BYTES_MAX`]. Ingest rejects such bodies earlier.
pub fn split(body: &[u8], out: &mut Split) {
    assert!(body.len() <= BODY_BYTES_MAX, "a body of {} bytes should have been rejected", body.len());
    out.pattern.clear();
    out.variables.clear();
    let mut cutter = Cutter { body, out, copied: 0, run_start: 0, open_with_digit: 0 };
    let (blocks, rest) = body.as_chunks::<BLOCK_BYTES>();
    for (index, block) in blocks.iter().enumerate() {
        cutter.block(index * BLOCK_BYTES, classify(block));
    }
    // Zero padding closes any open run. There is always at least one byte of padding.
    let mut last = [0; BLOCK_BYTES];
    last[..rest.len()].copy_from_slice(rest);
    cutter.block(blocks.len() * BLOCK_BYTES, classify(&last[..rest.len().next_multiple_of(8)]));
    cutter.literal_until(body.len());
}

struct Cutter<'a> {
    body: &'a [u8],
    out: &'a mut Split,
    /// Number of body bytes already assigned to the pattern or a variable.
    copied: usize,
    /// Start of the run that reaches the end of the previous block, or the end of that block if there is
    /// none.
    run_start: usize,
    /// 1 if a run with a digit reaches the end of the previous block, otherwise 0.
    open_with_digit: u64,
}

impl Cutter<'_> {
    fn block(&mut self, base: usize, classes: ByteClasses) {
        // Adding a run's digit bits to the run carries a bit to the position just past its end; a run without
        // digits is unchanged. A run from the previous block that already had a digit carries into bit 0.
        let (sum, carry) = classes.run.carrying_add_once(classes.digit, self.open_with_digit);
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
        self.out.pattern.push(SLOT_BYTE);
        self.out.variables.push(Variable { start: start as u32, end: end as u32 });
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
                self.out.pattern.push(ESCAPE_BYTE);
            }
            events &= events - 1;
        }
    }

    #[inline(always)]
    fn literal_until(&mut self, end: usize) {
        super::append_range(self.body, self.copied..end, &mut self.out.pattern);
        self.copied = end;
    }
}

trait CarryingAddOnce {
    fn carrying_add_once(self, other: u64, carry: u64) -> (u64, u64);
}

impl CarryingAddOnce for u64 {
    /// The sum with a carry in and a carry out, both 0 or 1.
    fn carrying_add_once(self, other: u64, carry: u64) -> (u64, u64) {
        let (sum, first) = self.overflowing_add(other);
        let (sum, second) = sum.overflowing_add(carry);
        (sum, u64::from(first | second))
    }
}
