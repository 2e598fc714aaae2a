//! Variable-length unsigned integers (LEB128): seven bits per byte, least significant first, with the top bit
//! as a continuation flag.
//!
//! [`take`] accepts only the shortest encoding of a number, so equal values have equal bytes and more
//! corruption is detected. Version 1 segments and vector indexes have always been read with the more lenient
//! [`take_padded`]. Nothing else uses it: new formats and new versions of existing formats must use [`take`].
//!
//! Not handled here: naming the block that contains a corrupt number (each format's reader does that), and
//! the numbers in commands and manifests, which postcard encodes.

/// Maximum encoded length of a 64-bit value.
const LEN_MAX: usize = 10;

/// The reason the input does not start with a valid varint.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("failed to decode a varint: {}", self.what())]
pub enum VarintError {
    /// The input ends in the middle of the number.
    CutOff,
    /// It has more than 64 bits.
    TooLarge,
    /// It is not in its shortest encoding.
    Padded,
}

impl VarintError {
    /// A description for use in a block's error message.
    #[must_use]
    pub const fn what(self) -> &'static str {
        match self {
            Self::CutOff => "a number is truncated",
            Self::TooLarge => "a number has more than 64 bits",
            Self::Padded => "a number has an overlong encoding",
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

/// Consumes a number, which must be in its shortest encoding, from the front of `bytes`. Consumes nothing on
/// error.
#[inline]
pub fn take(bytes: &mut &[u8]) -> Result<u64, VarintError> {
    match take_short(bytes) {
        Some(value) => Ok(value),
        None => take_long(bytes, false),
    }
}

/// Like [`take`], but accepts zero padding up to the maximum length, as version 1 segments and vector indexes
/// require.
///
/// # Errors
/// Never returns [`VarintError::Padded`].
#[inline]
pub fn take_padded(bytes: &mut &[u8]) -> Result<u64, VarintError> {
    match take_short(bytes) {
        Some(value) => Ok(value),
        None => take_long(bytes, true),
    }
}

/// Inlined fast path for numbers of one or two bytes, the most common cases.
#[inline]
fn take_short(bytes: &mut &[u8]) -> Option<u64> {
    let value;
    (value, *bytes) = match *bytes {
        [low @ ..0x80, rest @ ..] => (u64::from(*low), rest),
        [low, high @ 1..0x80, rest @ ..] => (u64::from(low & 0x7f) | u64::from(*high) << 7, rest),
        _ => return None,
    };
    Some(value)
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

/// Zigzag encoding: maps signed numbers of small magnitude to small unsigned numbers.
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
