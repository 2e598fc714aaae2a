//! The patterns of a version 1 or 2 pack. Those used by two or more chunks are *shared*: they are stored
//! once, in byte order, in a separate block. The rest are stored in their chunk's body block, so reading one
//! chunk never loads text that is unique to another.

use crate::compress::{BlockCompressor, decompress};
use crate::rows::{Pattern, ROWS_BYTES_MAX};
use crate::wire::{DecodeError, WireReader, put_bytes, put_varint};
use hashbrown::HashTable;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::pattern::PatternHash;
use std::sync::Arc;

const SHARED: &str = "a pack's shared patterns";
const OWN: &str = "a chunk's patterns";

/// Maximum decompressed size of the shared patterns, which a reader must hold. Patterns beyond the limit are
/// written to each chunk that uses them.
const SHARED_BYTES_MAX: usize = 64 << 20;

/// The decoded shared patterns of a pack.
#[derive(Clone, Debug, Default)]
pub struct PackPatterns {
    patterns: Arc<[Box<[u8]>]>,
}

impl PackPatterns {
    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.patterns.iter().map(|pattern| pattern.len() + 32).sum()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let raw = decompress(SHARED, bytes)?;
        let mut reader = WireReader::new(SHARED, &raw);
        let count = reader.count(1)?;
        let patterns = (0..count).map(|_| reader.prefixed().map(Box::from)).collect::<Result<_, _>>()?;
        reader.end()?;
        Ok(Self { patterns })
    }

    /// Returns a chunk's patterns, indexed by their local numbers.
    pub(super) fn of_chunk<'a>(&'a self, raw: &'a [u8]) -> Result<Vec<&'a [u8]>, DecodeError> {
        let mut reader = WireReader::new(OWN, raw);
        let count = reader.varint_max(CHUNK_ROWS_MAX)?;
        let references = (0..count).map(|_| reader.varint_u32()).collect::<Result<Vec<_>, _>>()?;
        let mut bytes = 0;
        let mut find = |reference: &u32| {
            let Some(shared) = reference.checked_sub(1) else { return reader.prefixed() };
            let pattern = self
                .patterns
                .get(shared as usize)
                .ok_or_else(|| reader.corrupt("a shared pattern reference is out of range"))?;
            bytes += pattern.len();
            // A valid chunk lists each pattern once, but the input is untrusted.
            if bytes <= ROWS_BYTES_MAX {
                Ok(&**pattern)
            } else {
                Err(reader.corrupt("the patterns are too large for a block of rows"))
            }
        };
        let patterns = references.iter().map(&mut find).collect::<Result<_, _>>()?;
        reader.end()?;
        Ok(patterns)
    }
}

/// Collects the patterns of a pack as chunks are added.
#[derive(Default)]
pub(super) struct PatternCollector {
    table: HashTable<u32>,
    patterns: Vec<CollectedPattern>,
}

struct CollectedPattern {
    hash: PatternHash,
    bytes: bytes::Bytes,
    chunks: u32,
}

impl PatternCollector {
    /// Records the distinct patterns of a chunk and returns their collector numbers.
    pub(super) fn add(&mut self, patterns: &[Pattern]) -> Vec<u32> {
        let place = |hash: PatternHash| hash.0 as u64;
        let mut numbers = Vec::with_capacity(patterns.len());
        for pattern in patterns {
            let known = &self.patterns;
            let is_same = |number: &u32| {
                let other = &known[*number as usize];
                other.hash == pattern.hash && other.bytes == pattern.bytes
            };
            let number = self.table.find(place(pattern.hash), is_same).copied().unwrap_or_else(|| {
                let number = self.patterns.len() as u32;
                self.patterns.push(CollectedPattern {
                    hash: pattern.hash,
                    bytes: pattern.bytes.clone(),
                    chunks: 0,
                });
                self.table.insert_unique(place(pattern.hash), number, |number| {
                    place(self.patterns[*number as usize].hash)
                });
                number
            });
            self.patterns[number as usize].chunks += 1;
            numbers.push(number);
        }
        numbers
    }

    /// Appends the shared pattern block to `out` and returns the state needed to write each chunk's pattern
    /// block.
    pub(super) fn finish(self, compressor: &mut BlockCompressor, out: &mut Vec<u8>) -> SharedPatterns {
        let mut shared =
            (0..self.patterns.len()).filter(|number| self.patterns[*number].chunks > 1).collect::<Vec<_>>();
        shared.sort_unstable_by(|left, right| self.patterns[*left].bytes.cmp(&self.patterns[*right].bytes));
        let mut bytes = 0;
        shared.retain(|number| {
            let len = self.patterns[*number].bytes.len();
            let has_room = bytes + len <= SHARED_BYTES_MAX;
            bytes += if has_room { len } else { 0 };
            has_room
        });
        let mut references = vec![0; self.patterns.len()];
        let mut raw = Vec::new();
        put_varint(&mut raw, shared.len() as u64);
        for (reference, number) in shared.into_iter().enumerate() {
            references[number] = reference as u32 + 1;
            put_bytes(&mut raw, &self.patterns[number].bytes);
        }
        compressor.block(&raw, out);
        SharedPatterns { references, patterns: self.patterns }
    }
}

/// Tracks which patterns are shared while a pack's chunks are written.
pub(super) struct SharedPatterns {
    /// By collector number: the shared pattern index plus one, or 0 if not shared.
    references: Vec<u32>,
    patterns: Vec<CollectedPattern>,
}

impl SharedPatterns {
    /// Appends the pattern block of a chunk, whose patterns have these numbers, to `out`.
    pub(super) fn put_chunk(&self, numbers: &[u32], compressor: &mut BlockCompressor, out: &mut Vec<u8>) {
        let mut raw = Vec::new();
        put_varint(&mut raw, numbers.len() as u64);
        for number in numbers {
            put_varint(&mut raw, u64::from(self.references[*number as usize]));
        }
        for number in numbers.iter().filter(|number| self.references[**number as usize] == 0) {
            put_bytes(&mut raw, &self.patterns[*number as usize].bytes);
        }
        compressor.block(&raw, out);
    }
}
