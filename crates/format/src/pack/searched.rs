//! The parts of a chunk that searches have decoded. Searches for other values of a field read the same few
//! parts, and with a copy of those they need not read and open the chunk.

use super::bodies::parts::DecodedParts;
use super::chunk::StoredChunk;
use super::footer::PackColumn;
use super::substring::Substring;
use super::windows::RowMatches;
use siltstone_core::bitmap::Block;

/// The limit for the columns of one search. Larger copies would evict many field columns, and would be
/// evicted before their next use.
const SEARCH_BYTES_MAX: usize = 64 << 10;

/// A search that decodes more values is a scan of ids or numbers, which reads too many chunks to be cached.
const VALUE_BYTES_MAX: usize = 16 << 10;

/// Has room for the columns of several typical searches, which would otherwise replace each other.
const COPY_BYTES_MAX: usize = 2 * SEARCH_BYTES_MAX;

/// Some decoded columns and patterns of a chunk. A search returns `None` if it needs any others.
#[derive(Debug)]
pub struct SearchedColumns {
    parts: DecodedParts,
    /// Identifies the encoding, which a rewrite of the pack may change: the body block's CRC and columns.
    encoding: (u32, usize),
    bytes: usize,
}

impl SearchedColumns {
    /// Copies the decoded parts of a chunk, with those of an earlier copy if there is room for both. Returns
    /// `None` if too much of the chunk is decoded.
    #[must_use]
    pub fn copy_of(chunk: &StoredChunk, earlier: Option<&Self>) -> Option<Self> {
        let bodies = chunk.bodies().ok()?;
        let (value_bytes, bytes) = bodies.decoded_bytes();
        if value_bytes > VALUE_BYTES_MAX || bytes > SEARCH_BYTES_MAX {
            return None;
        }
        let encoding = (chunk.entry().range(PackColumn::Body).crc32c, bodies.all_columns().count());
        let earlier = earlier.filter(|earlier| earlier.encoding == encoding);
        let both = earlier.and_then(|earlier| bodies.decoded_parts(Some(&earlier.parts), COPY_BYTES_MAX));
        let (parts, bytes) = both.or_else(|| bodies.decoded_parts(None, COPY_BYTES_MAX))?;
        Some(Self { parts, encoding, bytes })
    }

    /// Returns the memory usage in bytes, which searches do not change.
    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        self.bytes
    }

    /// Like [`ChunkBodies::rows_containing`](super::ChunkBodies::rows_containing).
    #[must_use]
    pub fn rows_containing(&self, substring: &Substring, wanted: &Block) -> Option<Block> {
        self.parts.to_bodies().rows_containing(substring, wanted).ok()
    }

    /// Like [`ChunkBodies::rows_with_phrase`](super::ChunkBodies::rows_with_phrase), if it decides all rows.
    #[must_use]
    pub fn rows_with_phrase(&self, words: &[String], wanted: &Block) -> Option<Block> {
        let RowMatches { found, undecided } = self.parts.to_bodies().rows_with_phrase(words, wanted).ok()?;
        undecided.is_empty().then_some(found)
    }
}
