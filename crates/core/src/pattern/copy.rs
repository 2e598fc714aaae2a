//! Copies the pieces of lines, most of which are a few bytes long.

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
