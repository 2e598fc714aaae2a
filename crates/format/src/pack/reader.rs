//! Reads a pack: the footer provides byte ranges, and the reader decodes the bytes that the caller fetches
//! for them.

use super::chunk::StoredChunk;
use super::footer::{BLOCK, ChunkEntry, PackColumn, PackFooter};
use super::meta::{get_meta, get_meta_timestamps};
use super::patterns::PackPatterns;
use super::vectors::{FIELDS, VALUES, get_vector_directory, get_vectors};
use crate::manifest::{ByteRange, CheckedRange};
use crate::rows::{Rows, TagColumn, VectorColumn};
use crate::wire::{DecodeError, check_range};
use bytes::Bytes;
use siltstone_core::{ChunkId, NamespaceId};

const PATTERNS: &str = "a pack's shared patterns";

/// An opened pack. Every `decode_…` method verifies the checksum of its input.
#[derive(Debug)]
pub struct PackReader {
    footer: PackFooter,
    /// The ids of the chunks. Searching their large entries would miss the CPU cache at each step.
    ids: Box<[ChunkId]>,
}

impl PackReader {
    /// Opens a pack from the bytes of its footer. `pack` and `footer` are their ranges in the same object.
    pub fn open(bytes: &[u8], footer: &CheckedRange, pack: &ByteRange) -> Result<Self, DecodeError> {
        check_range(BLOCK, bytes, footer)?;
        let footer = PackFooter::decode(bytes, footer, pack)?;
        Ok(Self { ids: footer.chunks.iter().map(|entry| entry.chunk).collect(), footer })
    }

    /// The pack's namespace (NS-1).
    #[must_use]
    pub fn namespace(&self) -> NamespaceId {
        self.footer.namespace
    }

    /// The chunks in id order.
    #[must_use]
    pub fn chunks(&self) -> &[ChunkEntry] {
        &self.footer.chunks
    }

    /// A chunk; `None` when the pack does not hold it.
    #[must_use]
    pub fn chunk(&self, chunk: ChunkId) -> Option<&ChunkEntry> {
        self.footer.chunks.get(self.ids.binary_search(&chunk).ok()?)
    }

    /// The location of the shared patterns in the object, immediately before the footer. It is empty since
    /// version 3.
    #[must_use]
    pub fn patterns_range(&self) -> CheckedRange {
        self.footer.patterns
    }

    /// Decodes the shared patterns from the bytes of their range.
    pub fn decode_patterns(&self, bytes: &[u8]) -> Result<PackPatterns, DecodeError> {
        check_range(PATTERNS, bytes, &self.footer.patterns)?;
        if bytes.is_empty() { Ok(PackPatterns::default()) } else { PackPatterns::decode(bytes) }
    }

    /// Decodes only the timestamps from a chunk's meta block.
    pub fn decode_timestamps(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<i64>, DecodeError> {
        check_range("a pack's meta block", bytes, &entry.range(PackColumn::Meta))?;
        get_meta_timestamps(bytes, entry.rows as usize)
    }

    /// Decodes the deployments and timestamps from a chunk's meta block.
    pub fn decode_tags(
        &self,
        entry: &ChunkEntry,
        bytes: &[u8],
    ) -> Result<(TagColumn, Vec<i64>), DecodeError> {
        check_range("a pack's meta block", bytes, &entry.range(PackColumn::Meta))?;
        get_meta(bytes, entry.rows as usize).map(|meta| (meta.deployment, meta.timestamps_ns))
    }

    /// Reads the vectors of a chunk from the bytes of [`ChunkEntry::range_of_vectors`].
    pub fn decode_vectors(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<VectorColumn>, DecodeError> {
        let (fields, values) = split(bytes, entry.range(PackColumn::VectorFields).len)?;
        check_range(FIELDS, fields, &entry.range(PackColumn::VectorFields))?;
        check_range(VALUES, values, &entry.range(PackColumn::Vectors))?;
        let (mut columns, pages) = get_vector_directory(entry, fields)?;
        let values = &values[..values.len() - pages.iter().map(|page| page.len as usize).sum::<usize>()];
        get_vectors(entry, values, &mut columns).map(|()| columns)
    }

    /// Reads a whole chunk from the bytes of [`ChunkEntry::range_of_all`].
    pub fn decode_rows(
        &self,
        entry: &ChunkEntry,
        patterns: &PackPatterns,
        bytes: &[u8],
    ) -> Result<Rows, DecodeError> {
        let vectors = self.decode_vectors(entry, split(bytes, entry.columns_len())?.1)?;
        let columns = Bytes::copy_from_slice(split(bytes, entry.range_without_vectors().len)?.0);
        Ok(Rows { vectors, ..StoredChunk::new(self.namespace(), entry, patterns, columns).rows()? })
    }
}

fn split(bytes: &[u8], at: u32) -> Result<(&[u8], &[u8]), DecodeError> {
    bytes
        .split_at_checked(at as usize)
        .ok_or(DecodeError::Corrupt { block: "a pack's chunk", what: "the length does not match its blocks" })
}
