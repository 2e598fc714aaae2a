//! Reads a pack: the footer provides byte ranges, and the reader decodes the bytes that the caller fetches for them.

use super::bodies::{BodySelection, ChunkBodies};
use super::footer::{BLOCK, ChunkEntry, PackColumn, PackFooter};
use super::meta::{ChunkMeta, get_meta, get_meta_timestamps};
use super::patterns::PackPatterns;
use crate::columns::{get_attributes, get_vector_heads, get_vector_values};
use crate::compress::decompress;
use crate::manifest::{ByteRange, CheckedRange};
use crate::rows::{AttributeColumn, Rows, VectorColumn};
use crate::wire::{DecodeError, WireReader, check_range};
use siltstone_core::{ChunkId, NamespaceId};

const ATTRIBUTES: &str = "a pack's attribute block";
const FIELDS: &str = "a pack's vector field block";
const VECTORS: &str = "a pack's vector block";
const PATTERNS: &str = "a pack's shared patterns";

/// An opened pack. Every `decode_…` method verifies the checksum of its input.
#[derive(Debug)]
pub struct PackReader {
    footer: PackFooter,
}

impl PackReader {
    /// Opens a pack from the bytes of its footer. `pack` and `footer` are their ranges in the same object.
    pub fn open(bytes: &[u8], footer: &CheckedRange, pack: &ByteRange) -> Result<Self, DecodeError> {
        check_range(BLOCK, bytes, footer)?;
        Ok(Self { footer: PackFooter::decode(bytes, footer, pack)? })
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
        let place = self.footer.chunks.binary_search_by_key(&chunk, |entry| entry.chunk).ok()?;
        self.footer.chunks.get(place)
    }

    /// The location of the shared patterns in the object, immediately before the footer.
    #[must_use]
    pub fn patterns_range(&self) -> CheckedRange {
        self.footer.patterns
    }

    /// Decodes the shared patterns from the bytes of their range.
    pub fn decode_patterns(&self, bytes: &[u8]) -> Result<PackPatterns, DecodeError> {
        check_range(PATTERNS, bytes, &self.footer.patterns)?;
        PackPatterns::decode(bytes)
    }

    /// Reads the bodies of a chunk from the bytes of its body block: all of them, or of `wanted` rows.
    pub fn decode_bodies(
        &self,
        entry: &ChunkEntry,
        patterns: &PackPatterns,
        bytes: &[u8],
        wanted: Option<&[usize]>,
    ) -> Result<ChunkBodies, DecodeError> {
        check_range("a pack's body block", bytes, &entry.range(PackColumn::Body))?;
        ChunkBodies::decode(bytes, patterns, entry.rows as usize, wanted.map_or(BodySelection::All, BodySelection::Rows))
    }

    /// Decodes individual variables from a chunk's body block. `wanted` lists slots, each with a row that identifies their pattern.
    pub fn decode_slots(
        &self,
        entry: &ChunkEntry,
        patterns: &PackPatterns,
        bytes: &[u8],
        wanted: &[(usize, Vec<u32>)],
    ) -> Result<ChunkBodies, DecodeError> {
        check_range("a pack's body block", bytes, &entry.range(PackColumn::Body))?;
        ChunkBodies::decode(bytes, patterns, entry.rows as usize, BodySelection::Slots(wanted))
    }

    /// Reads the meta block of a chunk.
    pub fn decode_meta(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<ChunkMeta, DecodeError> {
        check_range("a pack's meta block", bytes, &entry.range(PackColumn::Meta))?;
        get_meta(bytes, entry.rows as usize)
    }

    /// Decodes only the timestamps from a chunk's meta block.
    pub fn decode_timestamps(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<i64>, DecodeError> {
        check_range("a pack's meta block", bytes, &entry.range(PackColumn::Meta))?;
        get_meta_timestamps(bytes, entry.rows as usize)
    }

    /// Decodes the attributes of a chunk. An empty block means no attributes.
    pub fn decode_attributes(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<AttributeColumn>, DecodeError> {
        check_range(ATTRIBUTES, bytes, &entry.range(PackColumn::Attributes))?;
        if bytes.is_empty() {
            return Ok(Vec::new());
        }
        let raw = decompress(ATTRIBUTES, bytes)?;
        let mut reader = WireReader::new(ATTRIBUTES, &raw);
        let columns = get_attributes(&mut reader, entry.rows as usize)?;
        reader.end()?;
        Ok(columns)
    }

    /// Decodes which rows of a chunk have vectors in which fields. An empty block means no vectors.
    pub fn decode_vector_fields(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<VectorColumn>, DecodeError> {
        check_range(FIELDS, bytes, &entry.range(PackColumn::VectorFields))?;
        if bytes.is_empty() {
            return Ok(Vec::new());
        }
        let raw = decompress(FIELDS, bytes)?;
        let mut reader = WireReader::new(FIELDS, &raw);
        let columns = get_vector_heads(&mut reader, entry.rows as usize)?;
        reader.end()?;
        let is_ordered = columns.is_sorted_by(|left, right| left.field < right.field);
        if is_ordered { Ok(columns) } else { Err(reader.corrupt("its columns are out of order")) }
    }

    /// Reads the vectors of a chunk from the bytes of [`ChunkEntry::range_of_vectors`].
    pub fn decode_vectors(&self, entry: &ChunkEntry, bytes: &[u8]) -> Result<Vec<VectorColumn>, DecodeError> {
        let (fields, values) = split(bytes, entry.range(PackColumn::VectorFields).len)?;
        let mut columns = self.decode_vector_fields(entry, fields)?;
        check_range(VECTORS, values, &entry.range(PackColumn::Vectors))?;
        if !values.is_empty() {
            let raw = decompress(VECTORS, values)?;
            let mut reader = WireReader::new(VECTORS, &raw);
            get_vector_values(&mut reader, &mut columns)?;
            reader.end()?;
        }
        if columns.iter().all(VectorColumn::is_loaded) {
            return Ok(columns);
        }
        Err(DecodeError::Corrupt { block: VECTORS, what: "vector fields have no values" })
    }

    /// Reads a whole chunk from the bytes of [`ChunkEntry::range_of_all`].
    pub fn decode_rows(&self, entry: &ChunkEntry, patterns: &PackPatterns, bytes: &[u8]) -> Result<Rows, DecodeError> {
        let (bytes, vectors) = split(bytes, entry.columns_len())?;
        self.decode_columns(entry, patterns, bytes, self.decode_vectors(entry, vectors)?)
    }

    /// Decodes a chunk from the bytes of [`ChunkEntry::range_without_vectors`], with vector fields but no vector values.
    pub fn decode_rows_without_vectors(&self, entry: &ChunkEntry, patterns: &PackPatterns, bytes: &[u8]) -> Result<Rows, DecodeError> {
        let (bytes, fields) = split(bytes, entry.columns_len())?;
        self.decode_columns(entry, patterns, bytes, self.decode_vector_fields(entry, fields)?)
    }

    fn decode_columns(&self, entry: &ChunkEntry, patterns: &PackPatterns, bytes: &[u8], vectors: Vec<VectorColumn>) -> Result<Rows, DecodeError> {
        let (body, rest) = split(bytes, entry.range(PackColumn::Body).len)?;
        let (meta, attributes) = split(rest, entry.range(PackColumn::Meta).len)?;
        let bodies = self.decode_bodies(entry, patterns, body, None)?;
        let ChunkMeta { timestamps_ns, severities, flags, deployment, pod, container } = self.decode_meta(entry, meta)?;
        let attributes = self.decode_attributes(entry, attributes)?;
        let namespace = self.namespace();
        let mut rows = Rows { namespace, timestamps_ns, severities, flags, deployment, pod, container, attributes, vectors, ..Rows::default() };
        bodies.into_rows(&mut rows)?;
        rows.check().map_err(|_| corrupt("the columns are inconsistent"))?;
        Ok(rows)
    }
}

fn corrupt(what: &'static str) -> DecodeError {
    DecodeError::Corrupt { block: "a pack's chunk", what }
}

fn split(bytes: &[u8], at: u32) -> Result<(&[u8], &[u8]), DecodeError> {
    bytes.split_at_checked(at as usize).ok_or_else(|| corrupt("the length does not match its blocks"))
}
