//! Copies the pieces of lines, most of which are a few bytes long.

use super::ESCAPE_BYTE;
use super::pieces::{PatternPiece, pieces};
use super::scan::for_each_slot;
use std::ops::Range;

/// Copying this many bytes and dropping the excess is faster than a call to copy fewer.
pub const SHORT_BYTES: usize = 32;

/// Appends a range of some bytes.
#[inline(always)]
pub fn append_range(bytes: &[u8], range: Range<usize>, out: &mut Vec<u8>) {
    match bytes[range.start..].first_chunk::<SHORT_BYTES>() {
        Some(short) if range.len() <= SHORT_BYTES => {
            out.extend_from_slice(short);
            out.truncate(out.len() - SHORT_BYTES + range.len());
        }
        _ => out.extend_from_slice(&bytes[range]),
    }
}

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
