//! A sequential reader for a block. Missing or invalid data produces an error that names the block.

use crate::error::SegmentError;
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
