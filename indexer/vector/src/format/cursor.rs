//! A sequential reader for a block. Missing or invalid data produces an error that names the block.

use crate::error::VectorError;
use siltstone_core::varint;

/// A position in the bytes of a block.
pub(crate) struct Cursor<'a> {
    rest: &'a [u8],
    block: &'a str,
}

impl<'a> Cursor<'a> {
    pub(crate) const fn new(block: &'a str, bytes: &'a [u8]) -> Self {
        Self { rest: bytes, block }
    }

    pub(crate) fn corrupt(&self, reason: &'static str) -> VectorError {
        VectorError::corrupt(self.block, reason)
    }

    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], VectorError> {
        let (taken, rest) =
            self.rest.split_at_checked(length).ok_or_else(|| self.corrupt("unexpected end of data"))?;
        self.rest = rest;
        Ok(taken)
    }

    pub(crate) fn u16s(&mut self, count: usize) -> Result<Vec<u16>, VectorError> {
        Ok(self.take(2 * count)?.as_chunks().0.iter().map(|bytes| u16::from_le_bytes(*bytes)).collect())
    }

    pub(crate) fn u32(&mut self) -> Result<u32, VectorError> {
        let mut word = [0; 4];
        word.copy_from_slice(self.take(4)?);
        Ok(u32::from_le_bytes(word))
    }

    /// Reads a varint of up to 32 bits, accepting padded encodings.
    #[inline]
    pub(crate) fn varint(&mut self) -> Result<u32, VectorError> {
        let value = varint::take_padded(&mut self.rest).map_err(|error| self.corrupt(error.what()))?;
        u32::try_from(value).map_err(|_| self.corrupt("integer overflow"))
    }

    pub(crate) fn finish(&self) -> Result<(), VectorError> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.corrupt("trailing bytes")) }
    }
}
