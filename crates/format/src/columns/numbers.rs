//! Delta encoding of signed numbers.

use crate::wire::{DecodeError, WireReader, put_varint, unzigzag, zigzag};

/// Appends each number's wrapping difference from the previous one (from 0 for the first) as a zigzag varint.
pub(crate) fn put_deltas(out: &mut Vec<u8>, values: &[i64]) {
    let mut before = 0_i64;
    for value in values {
        put_varint(out, zigzag(value.wrapping_sub(before)));
        before = *value;
    }
}

/// Reads `count` numbers.
pub(crate) fn get_deltas(reader: &mut WireReader<'_>, count: usize) -> Result<Vec<i64>, DecodeError> {
    if count > reader.remaining() {
        return Err(reader.corrupt("a count exceeds the remaining data"));
    }
    let mut before = 0_i64;
    let mut next = || {
        before = before.wrapping_add(unzigzag(reader.varint()?));
        Ok(before)
    };
    (0..count).map(|_| next()).collect()
}
