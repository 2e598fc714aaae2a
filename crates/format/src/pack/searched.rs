//! The parts of a chunk that searches have decoded. Searches for other values of a field read the same few
//! parts, and with a copy of those they need not read and open the chunk.

use super::bodies::ChunkBodies;
use super::chunk::StoredChunk;
use super::footer::PackColumn;
use super::substring::Substring;
use super::windows::RowMatches;
use crate::wire::DecodeError;
use siltstone_core::bitmap::Block;

/// Some decoded columns and patterns of a chunk. A search returns `None` if it needs any others.
#[derive(Debug)]
pub struct SearchedColumns {
    bodies: ChunkBodies,
    /// Identifies the encoding, which a rewrite of the pack may change: the body block's CRC and columns.
    encoding: (u32, usize),
    bytes: usize,
}

impl SearchedColumns {
    /// Copies the decoded parts of a chunk, and adds those of an earlier copy.
    pub fn of(chunk: &StoredChunk, earlier: Option<&Self>) -> Result<Self, DecodeError> {
        let bodies = chunk.bodies()?;
        let encoding = (chunk.entry().range(PackColumn::Body).crc32c, bodies.all_columns().count());
        let earlier = earlier.filter(|earlier| earlier.encoding == encoding);
        let (bodies, bytes) = bodies.decoded_parts(earlier.map(|earlier| &earlier.bodies));
        Ok(Self { bodies, encoding, bytes })
    }

    /// Returns the memory usage in bytes, which searches do not change.
    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        self.bytes
    }

    /// Like [`ChunkBodies::rows_containing`].
    #[must_use]
    pub fn rows_containing(&self, substring: &Substring, wanted: &Block) -> Option<Block> {
        self.bodies.rows_containing(substring, wanted).ok()
    }

    /// Like [`ChunkBodies::rows_with_phrase`], if that decides all rows.
    #[must_use]
    pub fn rows_with_phrase(&self, words: &[String], wanted: &Block) -> Option<Block> {
        let RowMatches { found, undecided } = self.bodies.rows_with_phrase(words, wanted).ok()?;
        undecided.is_empty().then_some(found)
    }
}
