//! Unsigned integers in as few bytes as they need: seven bits a byte, the lowest first; the top bit says that more follow (LEB128).
//!
//! Each number has one form, the shortest, and [`take`] reads no other: so equal things have equal bytes, and more damage is found. Segments and
//! vector indexes of version 1 were always read by a more lenient rule, which is [`take_padded`]. Nothing else uses it: a new format, or a new
//! version of an old one, is read by [`take`].
//!
//! What is deliberately not here: the block that a damaged number lies in (each format's reader names it), and the numbers within commands and
//! manifests, which postcard reads and writes.

/// Bytes that 64 bits take.
const LEN_MAX: usize = 10;

/// Why bytes do not begin with a number.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("read a number: {}", self.what())]
pub enum VarintError {
    /// The bytes end before it does.
    CutOff,
    /// It has more than 64 bits.
    TooLarge,
    /// It has a shorter form.
    Padded,
}

impl VarintError {
    /// What is wrong, for the error of a block.
    #[must_use]
    pub const fn what(self) -> &'static str {
        match self {
            Self::CutOff => "a number is cut off",
            Self::TooLarge => "a number has more than 64 bits",
            Self::Padded => "a number is longer than it need be",
        }
    }
}

/// Appends a number in its shortest form.
#[inline]
pub fn put(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Takes a number off the front, which must be in its shortest form. After an error, nothing is taken.
#[inline]
pub fn take(bytes: &mut &[u8]) -> Result<u64, VarintError> {
    match take_short(bytes) {
        Some(value) => Ok(value),
        None => take_long(bytes, false),
    }
}

/// As [`take`], but the number may be followed by zeros up to the length of the longest: the rule of segments and vector indexes of version 1.
///
/// # Errors
/// [`VarintError`], never [`VarintError::Padded`].
#[inline]
pub fn take_padded(bytes: &mut &[u8]) -> Result<u64, VarintError> {
    match take_short(bytes) {
        Some(value) => Ok(value),
        None => take_long(bytes, true),
    }
}

/// Most numbers have one byte: these are read where they are asked for, without a call.
#[inline]
fn take_short(bytes: &mut &[u8]) -> Option<u64> {
    let (first, rest) = bytes.split_first()?;
    if *first >= 0x80 {
        return None;
    }
    *bytes = rest;
    Some(u64::from(*first))
}

fn take_long(bytes: &mut &[u8], may_be_padded: bool) -> Result<u64, VarintError> {
    let mut value = 0;
    for (index, &byte) in bytes.iter().enumerate().take(LEN_MAX) {
        if index == LEN_MAX - 1 && byte > 1 {
            return Err(VarintError::TooLarge);
        }
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte < 0x80 {
            if byte == 0 && !may_be_padded {
                return Err(VarintError::Padded);
            }
            *bytes = &bytes[index + 1..];
            return Ok(value);
        }
    }
    Err(VarintError::CutOff)
}

/// Small numbers of either sign become small numbers without one.
#[must_use]
#[inline]
pub const fn zigzag(value: i64) -> u64 {
    (value << 1 ^ value >> 63).cast_unsigned()
}

/// The inverse of [`zigzag`].
#[must_use]
#[inline]
pub const fn unzigzag(value: u64) -> i64 {
    (value >> 1).cast_signed() ^ -(value & 1).cast_signed()
}

#[cfg(test)]
#[path = "varint_test.rs"]
mod tests;
