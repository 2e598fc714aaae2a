//! The patterns of a list of texts, which can be read without its variables.

use super::error::{BLOCK, corrupt};
use super::slots::Span;
use crate::rows::{Pattern, ROWS_BYTES_MAX};
use crate::wire::{DecodeError, WireReader, put_varint};
use bytes::Bytes;
use siltstone_core::pattern::{Alphabet, SLOT_BYTE};

/// Ends a front-coded pattern, which compresses better than a length. No pattern has a digit.
const PATTERN_END: u8 = b'0';

/// Writes each pattern as the number of bytes to drop from the previous one, and the bytes to append.
pub(super) fn put_front_coded(patterns: &[Pattern], out: &mut Vec<u8>) {
    let mut previous: &[u8] = &[];
    for Pattern { bytes, .. } in patterns {
        let words = previous.as_chunks::<8>().0.iter().zip(bytes.as_chunks::<8>().0);
        let mut shared = 8 * words.take_while(|(left, right)| left == right).count();
        shared +=
            previous[shared..].iter().zip(&bytes[shared..]).take_while(|(left, right)| left == right).count();
        put_varint(out, (previous.len() - shared) as u64);
        out.extend_from_slice(&bytes[shared..]);
        out.push(PATTERN_END);
        previous = bytes;
    }
}

#[derive(Debug, Default)]
pub(super) struct PatternList {
    /// The patterns, with lengths or terminators between them.
    pub(super) bytes: Bytes,
    pub(super) spans: Vec<Span>,
}

impl PatternList {
    pub(super) fn open(bytes: Vec<u8>, count_max: usize) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(BLOCK, &bytes);
        let mut spans = Vec::new();
        while reader.remaining() > 0 && spans.len() < count_max {
            let length = reader.prefixed()?.len() as u32;
            let end = (bytes.len() - reader.remaining()) as u32;
            spans.push(Span { start: end - length, end });
        }
        reader.end()?;
        Ok(Self { bytes: bytes.into(), spans })
    }

    /// Opens the output of [`put_front_coded`].
    pub(super) fn open_front_coded(stored: &[u8], count_max: usize) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(BLOCK, stored);
        let mut parts = Vec::with_capacity(memchr::memchr_iter(PATTERN_END, stored).count().min(count_max));
        let (mut length, mut total) = (0, 0);
        while reader.remaining() > 0 && parts.len() < count_max {
            let shared = length - reader.varint_max(length)?;
            let added = memchr::memchr(PATTERN_END, &stored[stored.len() - reader.remaining()..]);
            let added = added.ok_or(corrupt("a pattern has no end"))?;
            parts.push((shared, reader.bytes(added + 1)?));
            length = shared + added;
            total += length;
        }
        reader.end()?;
        if total > ROWS_BYTES_MAX {
            return Err(corrupt("the patterns are too large for a block of rows"));
        }
        let mut bytes = Vec::with_capacity(total + parts.len());
        let mut start = 0;
        let spans = Vec::from_iter(parts.into_iter().map(|(shared, added)| {
            let previous = std::mem::replace(&mut start, bytes.len());
            bytes.extend_from_within(previous..previous + shared);
            bytes.extend_from_slice(added);
            Span { start: start as u32, end: bytes.len() as u32 - 1 }
        }));
        Ok(Self { bytes: bytes.into(), spans })
    }

    pub(super) const fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes.len() + self.spans.capacity() * size_of::<Span>()
    }

    pub(super) const fn len(&self) -> usize {
        self.spans.len()
    }

    pub(super) fn get(&self, id: u16) -> &[u8] {
        self.spans[usize::from(id)].of(&self.bytes)
    }

    /// Returns the ASCII bytes that texts with these patterns may have.
    pub(super) fn alphabet(&self) -> Alphabet {
        let mut has_byte = [false; 256];
        for span in &self.spans {
            span.of(&self.bytes).iter().for_each(|byte| has_byte[usize::from(*byte)] = true);
        }
        let literal = Alphabet::from_iter((0..0x80).filter(|byte| has_byte[usize::from(*byte)]));
        if literal.contains(SLOT_BYTE) { Alphabet(literal.0 | Alphabet::VARIABLE.0) } else { literal }
    }
}
