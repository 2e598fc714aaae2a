//! Word postings: the patterns that contain a word, with its frequency.

use crate::error::SegmentError;
use crate::wire::{Cursor, put_varint};

const BLOCK: &str = "words";

/// Layout: the total row count of the patterns; the number of patterns; then per pattern the gap since the
/// previous one with a flag for repeated words, followed by the frequency if the flag is set.
pub(crate) fn encode(patterns: &[(u32, u32)], rows: u64, out: &mut Vec<u8>) {
    put_varint(out, rows);
    put_varint(out, patterns.len() as u64);
    let mut next = 0;
    for (pattern, times) in patterns {
        put_varint(out, u64::from(pattern - next) << 1 | u64::from(*times > 1));
        if *times > 1 {
            put_varint(out, u64::from(*times));
        }
        next = pattern + 1;
    }
}

/// Returns a word's frequency in a pattern, given its [decoded](decode) posting.
pub(crate) fn frequency(words: &[(u32, u32)], pattern: u32) -> u32 {
    words.binary_search_by_key(&pattern, |(other, _)| *other).map_or(0, |index| words[index].1)
}

/// Returns the total row count of the patterns.
pub(crate) fn decode_rows(bytes: &[u8]) -> Result<u64, SegmentError> {
    Cursor::new(BLOCK, bytes).varint()
}

/// Returns the patterns in ascending order, each with the word's frequency.
pub(crate) fn decode(bytes: &[u8], patterns: usize) -> Result<Vec<(u32, u32)>, SegmentError> {
    let mut cursor = Cursor::new(BLOCK, bytes);
    cursor.varint()?;
    let count = cursor.count()?;
    let mut out = Vec::with_capacity(count);
    let mut next = 0_u64;
    for _ in 0..count {
        let head = cursor.varint()?;
        let pattern = next.saturating_add(head >> 1);
        if pattern >= patterns as u64 {
            return Err(cursor.corrupt("pattern out of range"));
        }
        let times = if head & 1 == 1 { cursor.u32()? } else { 1 };
        out.push((pattern as u32, times));
        next = pattern + 1;
    }
    Ok(out)
}
