//! Reading patterns: iterating over literals and slots.

use super::{ESCAPE_BYTE, SLOT_BYTE};
use crate::bytes::{ByteClass, LANES, for_each_bit, lanes_at};

/// The bytes of a body that its pattern escapes.
pub(super) const SPECIAL_BYTES: ByteClass<1> = ByteClass([[ESCAPE_BYTE, SLOT_BYTE]]);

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
    count_plain_slots(pattern.strip_suffix(&[ESCAPE_BYTE]).unwrap_or(pattern))
        .unwrap_or_else(|| pieces(pattern).filter(|piece| *piece == PatternPiece::Slot).count())
}

/// Returns the number of body bytes that a pattern has outside its slots.
#[must_use]
pub fn literal_bytes(pattern: &[u8]) -> usize {
    let length = |piece| if let PatternPiece::Literal(bytes) = piece { bytes.len() } else { 0 };
    count_plain_slots(pattern)
        .map_or_else(|| pieces(pattern).map(length).sum(), |slots| pattern.len() - slots)
}

/// Counts the slots of a pattern without escapes.
fn count_plain_slots(pattern: &[u8]) -> Option<usize> {
    // Most patterns are short, and a call of `memchr` would cost more than this loop.
    let (mut slots, mut escapes) = (0, 0);
    for start in (0..pattern.len()).step_by(LANES) {
        let bytes = lanes_at(pattern, start);
        slots += usize::from(bytes.iter().map(|byte| u8::from(*byte == SLOT_BYTE)).sum::<u8>());
        escapes |= ByteClass::of(ESCAPE_BYTE).matches(&bytes);
    }
    (escapes == 0).then_some(slots)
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
        let end = SPECIAL_BYTES.find(literal, from..literal.len()).unwrap_or(literal.len());
        let (piece, rest) = literal.split_at(end);
        self.rest = rest;
        Some(PatternPiece::Literal(piece))
    }
}

/// Calls `each` with the position of every slot byte in a pattern.
#[inline]
pub fn for_each_slot(pattern: &[u8], each: impl FnMut(usize)) {
    for_each_bit(pattern, |at| ByteClass::of(SLOT_BYTE).mask(pattern, at), each);
}

const _: () = assert!(SLOT_BYTE & 0xfe == ESCAPE_BYTE, "one comparison finds both bytes");
