//! A sequential reader for a block. Missing or invalid data produces an error that names the block.

use crate::error::SegmentError;
use siltstone_core::bytes::{LANES, lanes_at};
use siltstone_core::varint;

/// A position in the bytes of a block.
#[derive(Clone, Debug)]
pub(crate) struct Cursor<'a> {
    rest: &'a [u8],
    block: &'static str,
}

impl<'a> Cursor<'a> {
    pub(crate) const fn new(block: &'static str, bytes: &'a [u8]) -> Self {
        Self { rest: bytes, block }
    }

    pub(crate) const fn corrupt(&self, reason: &'static str) -> SegmentError {
        SegmentError::corrupt(self.block, reason)
    }

    pub(crate) const fn rest(&self) -> &'a [u8] {
        self.rest
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    pub(crate) fn u8(&mut self) -> Result<u8, SegmentError> {
        let (first, rest) = self.rest.split_first().ok_or_else(|| self.corrupt("unexpected end of data"))?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads a varint, accepting padded encodings as format version 1 does.
    #[inline]
    pub(crate) fn varint(&mut self) -> Result<u64, SegmentError> {
        varint::take_padded(&mut self.rest).map_err(|error| self.corrupt(error.what()))
    }

    /// Reads a varint that must be at most `max`.
    #[inline]
    pub(crate) fn bounded(&mut self, max: u64, reason: &'static str) -> Result<u64, SegmentError> {
        let value = self.varint()?;
        if value > max { Err(self.corrupt(reason)) } else { Ok(value) }
    }

    #[inline]
    pub(crate) fn u32(&mut self) -> Result<u32, SegmentError> {
        u32::try_from(self.varint()?).map_err(|_| self.corrupt("integer overflow"))
    }

    /// Replaces the contents of `out` with this many varints. It is fastest if most have one byte.
    pub(crate) fn u32s(&mut self, count: usize, out: &mut Vec<u32>) -> Result<(), SegmentError> {
        out.clear();
        while out.len() < count {
            let bytes = lanes_at(self.rest, 0);
            let continued = u128::from_le_bytes(bytes) & u128::from_le_bytes([0x80; LANES]);
            let short = (continued.trailing_zeros() as usize / 8).min(count - out.len());
            self.take(short)?;
            out.extend_from_slice(&bytes.map(u32::from));
            out.truncate(out.len() - LANES + short);
            if short < LANES && out.len() < count {
                out.push(self.u32()?);
            }
        }
        Ok(())
    }

    /// Reads a count of items that each take at least one of the remaining bytes, so that a corrupt count
    /// cannot cause a large allocation.
    pub(crate) fn count(&mut self) -> Result<usize, SegmentError> {
        let count = self.varint()?;
        if count > self.rest.len() as u64 {
            Err(self.corrupt("count exceeds the available bytes"))
        } else {
            Ok(count as usize)
        }
    }

    #[inline]
    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], SegmentError> {
        if length > self.rest.len() {
            return Err(self.corrupt("unexpected end of data"));
        }
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        Ok(taken)
    }

    /// Reads a little-endian number.
    #[inline]
    pub(crate) fn fixed_u32(&mut self) -> Result<u32, SegmentError> {
        Ok(self.take(4)?.iter().rev().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    /// Reads length-prefixed bytes.
    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], SegmentError> {
        let length = self.count()?;
        self.take(length)
    }

    pub(crate) fn finish(&self) -> Result<(), SegmentError> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.corrupt("trailing bytes")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_list_of_varints_is_read_like_single_ones(
            bytes in proptest::collection::vec(prop_oneof![9 => 0..0x80_u8, 2 => any::<u8>()], 0..100),
            count in 0..80_usize,
        ) {
            let (mut single, mut list) = (Cursor::new("test", &bytes), Cursor::new("test", &bytes));
            let expected = (0..count).map(|_| single.u32().ok()).collect::<Option<Vec<_>>>();
            let mut numbers = vec![7];
            let read = list.u32s(count, &mut numbers).ok().map(|()| (numbers, list.rest()));
            prop_assert_eq!(read, expected.map(|numbers| (numbers, single.rest())));
        }
    }
}
