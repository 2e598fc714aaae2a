//! Assembles a body from its pattern and variables.

use super::ESCAPE_BYTE;
use super::pieces::{PatternPiece, for_each_slot, pieces};
use crate::bytes::append_range;
use std::ops::Range;

/// Appends a body, given its pattern and the ranges of `bytes` that are its variables.
#[inline]
pub fn join(pattern: &[u8], bytes: &[u8], mut ranges: impl Iterator<Item = Range<usize>>, out: &mut Vec<u8>) {
    if memchr::memchr(ESCAPE_BYTE, pattern).is_some() {
        return pieces(pattern).for_each(|piece| match piece {
            PatternPiece::Literal(text) => out.extend_from_slice(text),
            PatternPiece::Slot => append_range(bytes, ranges.next().unwrap_or_default(), out),
        });
    }
    let mut copied = 0;
    for_each_slot(pattern, |slot| {
        append_range(pattern, copied..slot, out);
        append_range(bytes, ranges.next().unwrap_or_default(), out);
        copied = slot + 1;
    });
    out.extend_from_slice(&pattern[copied..]);
}
