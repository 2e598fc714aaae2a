//! Reading patterns: iterating over literals and slots.

use super::{ESCAPE_BYTE, SLOT_BYTE};

/// A part of a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PatternPiece<'a> {
    /// Bytes of the body. An escape may split a literal in two, but only before a byte that is not part of
    /// any token.
    Literal(&'a [u8]),
    /// The position of the next variable.
    Slot,
}

/// Iterates over the parts of a pattern. Accepts any bytes; a trailing escape is ignored.
#[derive(Clone, Debug)]
pub struct PatternPieces<'a> {
    rest: &'a [u8],
}

/// The parts of a pattern, in order.
#[must_use]
pub fn pieces(pattern: &[u8]) -> PatternPieces<'_> {
    PatternPieces { rest: pattern }
}

/// How many variables a pattern has.
#[must_use]
pub fn slot_count(pattern: &[u8]) -> usize {
    count_plain_slots(pattern)
        .unwrap_or_else(|| pieces(pattern).filter(|piece| *piece == PatternPiece::Slot).count())
}

/// Returns the number of body bytes that a pattern has outside its slots.
#[must_use]
pub fn literal_bytes(pattern: &[u8]) -> usize {
    let length = |piece| if let PatternPiece::Literal(bytes) = piece { bytes.len() } else { 0 };
    count_plain_slots(pattern)
        .map_or_else(|| pieces(pattern).map(length).sum(), |slots| pattern.len() - slots)
}

/// Counts the slots of a pattern without escapes. The counters are bytes, so that the loop is vectorized.
fn count_plain_slots(pattern: &[u8]) -> Option<usize> {
    pattern.chunks(224).try_fold(0, |total, part| {
        let count = |(slots, has_escape): (u8, bool), byte: &u8| {
            (slots + u8::from(*byte == SLOT_BYTE), has_escape | (*byte == ESCAPE_BYTE))
        };
        let (slots, has_escape) = part.iter().fold((0, false), count);
        (!has_escape).then_some(total + usize::from(slots))
    })
}

impl<'a> Iterator for PatternPieces<'a> {
    type Item = PatternPiece<'a>;

    #[inline]
    fn next(&mut self) -> Option<PatternPiece<'a>> {
        let (first, rest) = self.rest.split_first()?;
        // After an escape, the first byte of a literal is taken verbatim.
        let (literal, from) = match *first {
            SLOT_BYTE => {
                self.rest = rest;
                return Some(PatternPiece::Slot);
            }
            ESCAPE_BYTE if rest.is_empty() => {
                self.rest = rest;
                return None;
            }
            ESCAPE_BYTE => (rest, 1),
            _ => (self.rest, 1),
        };
        let end = find_special(&literal[from..]).map_or(literal.len(), |found| from + found);
        let (piece, rest) = literal.split_at(end);
        self.rest = rest;
        Some(PatternPiece::Literal(piece))
    }
}

/// Returns the position of the first slot or escape byte, testing eight bytes at a time.
#[inline]
fn find_special(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_ne_bytes([1; 8]);
    let (words, rest) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let differences = (u64::from_le_bytes(*word) & (0xfe * ONES)) ^ (u64::from(ESCAPE_BYTE) * ONES);
        // The lowest set bit marks the first zero byte.
        let zeros = differences.wrapping_sub(ONES) & !differences & (0x80 * ONES);
        if zeros != 0 {
            return Some(8 * index + zeros.trailing_zeros() as usize / 8);
        }
    }
    rest.iter().position(|byte| byte & 0xfe == ESCAPE_BYTE).map(|found| 8 * words.len() + found)
}

const _: () = assert!(SLOT_BYTE & 0xfe == ESCAPE_BYTE, "one comparison finds both bytes");
