//! The pack footer: the chunk summaries that a query reads first, and the location of every block.

use super::row_slots::SlotLayout;
use super::{PACK_VERSION, PACK_VERSION_FIELDS, PACK_VERSION_SLOTS, PACK_VERSION_VECTORS};
use crate::manifest::{ByteRange, CheckedRange};
use crate::wire::{DecodeError, WireReader, check_range, crc, put_varint, unzigzag, zigzag};
use siltstone_core::address::CHUNK_ID_MAX;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, NamespaceId};
use std::sync::Arc;

pub(super) const BLOCK: &str = "a pack's footer";

/// The footer ends with its own length.
const LENGTH_BYTES: usize = 4;

/// A block of a chunk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PackColumn {
    /// Bodies.
    Body,
    /// Times, severities, flags and tags.
    Meta,
    /// Attributes. The range is empty if no row has any, so nothing needs to be fetched.
    Attributes,
    /// Which rows have vectors in which fields. The range is empty if no row has any.
    VectorFields,
    /// Vector values. The range is empty if no row has any.
    Vectors,
}

impl PackColumn {
    /// All blocks, in storage order.
    pub const ALL: [Self; 5] = [Self::Body, Self::Meta, Self::Attributes, Self::VectorFields, Self::Vectors];

    /// The number of blocks per chunk in a given pack version.
    const fn count(version: u32) -> usize {
        if version == PACK_VERSION { 3 } else { Self::ALL.len() }
    }
}

/// The footer's entry for a chunk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChunkEntry {
    /// The chunk.
    pub chunk: ChunkId,
    /// How many rows it has.
    pub rows: u32,
    /// The smallest timestamp; 0 without rows.
    pub timestamp_min_ns: i64,
    /// The largest timestamp; 0 without rows.
    pub timestamp_max_ns: i64,
    /// Total size of its bodies in bytes.
    pub body_bytes: u64,
    /// Total decompressed size of its blocks in bytes.
    pub raw_bytes: u64,
    /// Whether its pack has version 3 or later, in which fields have columns and a chunk does not depend on
    /// the rest of the pack.
    pub has_field_columns: bool,
    /// The layout of its vector block, if that consists of slots. The vector field block is then empty.
    pub slots: Option<Arc<SlotLayout>>,
    /// Ascending runs of offsets that have rows, as (first offset, length).
    pub(super) runs: Vec<(u16, u16)>,
    /// By [`PackColumn`].
    pub(super) ranges: [CheckedRange; 5],
}

impl ChunkEntry {
    /// The location of one of the chunk's blocks in the object.
    #[must_use]
    pub fn range(&self, column: PackColumn) -> CheckedRange {
        self.ranges[column as usize]
    }

    /// The contiguous range of all blocks except the vector values, which is enough to display rows.
    #[must_use]
    pub fn range_without_vectors(&self) -> ByteRange {
        ByteRange {
            offset: self.ranges[0].offset,
            len: self.columns_len().saturating_add(self.range(PackColumn::VectorFields).len),
        }
    }

    /// Total size of the blocks that precede the vector blocks.
    pub(super) fn columns_len(&self) -> u32 {
        let ranges = &self.ranges[..PackColumn::VectorFields as usize];
        ranges.iter().fold(0, |len: u32, range| len.saturating_add(range.len))
    }

    /// Whether some rows have vectors.
    #[must_use]
    pub fn has_vectors(&self) -> bool {
        self.range(PackColumn::Vectors).len != 0
    }

    /// The contiguous range of the vector field and vector value blocks.
    #[must_use]
    pub fn range_of_vectors(&self) -> ByteRange {
        let (fields, vectors) = (self.range(PackColumn::VectorFields), self.range(PackColumn::Vectors));
        ByteRange { offset: fields.offset, len: fields.len.saturating_add(vectors.len) }
    }

    /// The contiguous range of all blocks of the chunk.
    #[must_use]
    pub fn range_of_all(&self) -> ByteRange {
        let len = self.ranges.iter().fold(0, |len: u32, range| len.saturating_add(range.len));
        ByteRange { offset: self.ranges[0].offset, len }
    }

    /// Verifies the checksums of the bytes of [`range_of_all`](Self::range_of_all), and returns the blocks.
    pub fn verify<'a>(&self, mut bytes: &'a [u8]) -> Result<[&'a [u8]; 5], DecodeError> {
        let blocks = self.ranges.map(|range| bytes.split_off(..range.len as usize).unwrap_or_default());
        blocks
            .iter()
            .zip(&self.ranges)
            .try_for_each(|(block, range)| check_range("a pack's chunk", block, range))
            .map(|()| blocks)
    }

    /// The offset of a row; `None` when there is no such row.
    #[must_use]
    pub fn offset_of(&self, row: usize) -> Option<usize> {
        let mut before = 0;
        for (first, length) in &self.runs {
            let length = usize::from(*length);
            if row < before + length {
                return Some(usize::from(*first) + row - before);
            }
            before += length;
        }
        None
    }

    /// The row at an offset; `None` if the offset was burned or never assigned.
    #[must_use]
    pub fn row_at(&self, offset: usize) -> Option<usize> {
        // Most chunks are full, and reading their runs would be a cache miss.
        if self.rows as usize == CHUNK_ROWS_MAX {
            return (offset < CHUNK_ROWS_MAX).then_some(offset);
        }
        let mut before = 0;
        for (first, length) in &self.runs {
            let (first, length) = (usize::from(*first), usize::from(*length));
            if (first..first + length).contains(&offset) {
                return Some(before + offset - first);
            }
            before += length;
        }
        None
    }

    /// The offsets of all rows, ascending.
    pub fn offsets(&self) -> impl Iterator<Item = usize> {
        self.runs
            .iter()
            .flat_map(|(first, length)| usize::from(*first)..usize::from(*first) + usize::from(*length))
    }
}

/// Returns the runs of consecutive offsets, or `None` if the offsets are not ascending or one is outside a
/// chunk.
pub(super) fn runs_of(offsets: &[u16]) -> Option<Vec<(u16, u16)>> {
    let is_rising = offsets.is_sorted_by(|left, right| left < right)
        && offsets.last().is_none_or(|last| usize::from(*last) < CHUNK_ROWS_MAX);
    let runs = offsets.chunk_by(|left, right| left + 1 == *right).map(|run| (run[0], run.len() as u16));
    is_rising.then(|| runs.collect())
}

#[derive(Debug)]
pub(super) struct PackFooter {
    pub(super) namespace: NamespaceId,
    pub(super) chunks: Vec<ChunkEntry>,
    pub(super) patterns: CheckedRange,
}

impl PackFooter {
    pub(super) fn encode(&self, is_newest: bool) -> Vec<u8> {
        // The oldest version that can represent the chunks.
        let version_of = |entry: &ChunkEntry| match entry {
            _ if is_newest || entry.slots.is_some() => PACK_VERSION_SLOTS,
            ChunkEntry { has_field_columns: true, .. } => PACK_VERSION_FIELDS,
            _ if entry.has_vectors() => PACK_VERSION_VECTORS,
            _ => PACK_VERSION,
        };
        let version = self.chunks.iter().map(version_of).max().unwrap_or(PACK_VERSION);
        let mut out = vec![version as u8];
        put_varint(&mut out, u64::from(self.namespace.0));
        put_range(&mut out, &self.patterns);
        put_varint(&mut out, self.chunks.len() as u64);
        let (mut chunk, mut time) = (0, 0_i64);
        for entry in &self.chunks {
            put_varint(&mut out, entry.chunk.0 - chunk);
            put_varint(&mut out, entry.runs.len() as u64);
            let mut end = 0;
            for (first, length) in &entry.runs {
                put_varint(&mut out, u64::from(first - end));
                put_varint(&mut out, u64::from(*length));
                end = first + length;
            }
            put_varint(&mut out, zigzag(entry.timestamp_min_ns.wrapping_sub(time)));
            put_varint(&mut out, entry.timestamp_max_ns.wrapping_sub(entry.timestamp_min_ns) as u64);
            put_varint(&mut out, entry.body_bytes);
            put_varint(&mut out, entry.raw_bytes);
            entry.ranges[..PackColumn::count(version)].iter().for_each(|range| put_range(&mut out, range));
            if version >= PACK_VERSION_SLOTS {
                SlotLayout::put(entry.slots.as_deref(), &mut out);
            }
            chunk = entry.chunk.0 + 1;
            time = entry.timestamp_min_ns;
        }
        let len = (out.len() + LENGTH_BYTES) as u32;
        out.extend_from_slice(&len.to_le_bytes());
        out
    }

    /// Decodes the footer of the pack located at `pack` in its object. The resulting ranges are relative to
    /// the object.
    pub(super) fn decode(bytes: &[u8], footer: &CheckedRange, pack: &ByteRange) -> Result<Self, DecodeError> {
        let mut reader = WireReader::new(BLOCK, bytes);
        let version = u32::from(reader.u8()?);
        if !(PACK_VERSION..=PACK_VERSION_SLOTS).contains(&version) {
            return Err(DecodeError::Version { block: BLOCK, found: version });
        }
        let namespace = NamespaceId(reader.varint_u32()?);
        let mut patterns = get_range(&mut reader)?;
        // An id, runs, two times, two sizes and three ranges of five bytes or more.
        const CHUNK_BYTES_MIN: usize = 6 + 3 * 5;
        let count = reader.count(CHUNK_BYTES_MIN)?;
        let mut chunks = Vec::with_capacity(count);
        let (mut chunk, mut time, mut offset) = (0_u64, 0_i64, pack.offset);
        for _ in 0..count {
            let entry = get_chunk(&mut reader, version, chunk, time, &mut offset)?;
            chunk = entry.chunk.0 + 1;
            time = entry.timestamp_min_ns;
            chunks.push(entry);
        }
        let len = reader.u32()?;
        reader.end()?;
        patterns.offset = offset;
        if len == footer.len && patterns.range().end() == footer.offset && footer.range().end() == pack.end()
        {
            Ok(Self { namespace, chunks, patterns })
        } else {
            Err(reader.corrupt("the blocks do not end at the footer"))
        }
    }
}

/// Locates the footer of a complete pack, for reading an object without a manifest. The pack begins at
/// `offset` in its object.
///
/// # Errors
/// [`DecodeError`] when the pack does not end with its footer's length.
pub fn footer_of_pack(pack: &[u8], offset: u64) -> Result<CheckedRange, DecodeError> {
    let error =
        DecodeError::Corrupt { block: BLOCK, what: "the pack does not end with a valid footer length" };
    let len = u32::from_le_bytes(*pack.last_chunk::<LENGTH_BYTES>().ok_or(error.clone())?);
    let before = pack.len().checked_sub(len as usize).ok_or(error)?;
    Ok(CheckedRange { offset: offset + before as u64, len, crc32c: crc(&pack[before..]) })
}

fn get_chunk(
    reader: &mut WireReader<'_>,
    version: u32,
    chunk: u64,
    time: i64,
    offset: &mut u64,
) -> Result<ChunkEntry, DecodeError> {
    let chunk = reader.varint()?.checked_add(chunk).filter(|chunk| *chunk <= CHUNK_ID_MAX);
    let chunk = ChunkId(chunk.ok_or_else(|| reader.corrupt("a chunk id has more than 53 bits"))?);
    let count = reader.varint_max(CHUNK_ROWS_MAX)?;
    let (mut runs, mut end, mut rows) = (Vec::new(), 0, 0);
    for run in 0..count {
        let first = reader.varint_max(CHUNK_ROWS_MAX)? + end;
        let length = reader.varint_max(CHUNK_ROWS_MAX)?;
        if length == 0 || (run > 0 && first == end) || first + length > CHUNK_ROWS_MAX {
            return Err(reader.corrupt("an offset run is empty, adjacent to another or out of range"));
        }
        end = first + length;
        rows += length as u32;
        runs.push((first as u16, length as u16));
    }
    let timestamp_min_ns = time.wrapping_add(unzigzag(reader.varint()?));
    let timestamp_max_ns = timestamp_min_ns.wrapping_add(reader.varint()? as i64);
    let (body_bytes, raw_bytes) = (reader.varint()?, reader.varint()?);
    let mut ranges = [CheckedRange::default(); PackColumn::ALL.len()];
    for (column, range) in ranges.iter_mut().enumerate() {
        let is_stored = column < PackColumn::count(version);
        *range = CheckedRange {
            offset: *offset,
            ..if is_stored { get_range(reader)? } else { CheckedRange::default() }
        };
        *offset = offset.saturating_add(u64::from(range.len));
    }
    let slots = match version {
        PACK_VERSION_SLOTS.. => SlotLayout::get(reader, rows, ranges[PackColumn::Vectors as usize].len)?,
        _ => None,
    };
    Ok(ChunkEntry {
        chunk,
        rows,
        timestamp_min_ns,
        timestamp_max_ns,
        body_bytes,
        raw_bytes,
        has_field_columns: version >= PACK_VERSION_FIELDS,
        slots: slots.map(Arc::new),
        runs,
        ranges,
    })
}

/// Writes a range without its offset, which is implied because ranges are contiguous.
fn put_range(out: &mut Vec<u8>, range: &CheckedRange) {
    put_varint(out, u64::from(range.len));
    out.extend_from_slice(&range.crc32c.to_le_bytes());
}

fn get_range(reader: &mut WireReader<'_>) -> Result<CheckedRange, DecodeError> {
    Ok(CheckedRange { offset: 0, len: reader.varint_u32()?, crc32c: reader.u32()? })
}
