//! A chunk that was read from a pack. Its blocks are verified and decoded when they are first needed.

use super::bodies::{ChunkBodies, decoded};
use super::error::{BLOCK, corrupt};
use super::footer::{ChunkEntry, PackColumn};
use super::meta::{ChunkMeta, get_meta};
use super::patterns::PackPatterns;
use super::vectors::get_vector_directory;
use crate::columns::get_attributes;
use crate::compress::decompress;
use crate::rows::{AttributeColumn, BodySplitter, ROWS_BYTES_MAX, Rows};
use crate::wire::{DecodeError, WireReader, check_range};
use bytes::Bytes;
use siltstone_core::NamespaceId;
use std::sync::OnceLock;

const META: &str = "a pack's meta block";
const ATTRIBUTES: &str = "a pack's attribute block";

/// The stored columns of a chunk, except the values of its vectors.
#[derive(Debug)]
pub struct StoredChunk {
    namespace: NamespaceId,
    entry: ChunkEntry,
    patterns: PackPatterns,
    bytes: Bytes,
    bodies: OnceLock<ChunkBodies>,
    columns: OnceLock<Rows>,
}

impl StoredChunk {
    /// Wraps the bytes of [`ChunkEntry::range_without_vectors`].
    #[must_use]
    pub fn new(namespace: NamespaceId, entry: &ChunkEntry, patterns: &PackPatterns, bytes: Bytes) -> Self {
        Self {
            namespace,
            entry: entry.clone(),
            patterns: patterns.clone(),
            bytes,
            bodies: OnceLock::new(),
            columns: OnceLock::new(),
        }
    }

    /// Returns the footer's entry.
    #[must_use]
    pub const fn entry(&self) -> &ChunkEntry {
        &self.entry
    }

    /// Estimates the memory usage once everything is decoded.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        /// Timestamps, tags, and the codes and positions in a dozen columns.
        const ROW_BYTES: usize = 96;
        let raw_bytes = match self.entry.has_field_columns || !self.entry.has_vectors() {
            true => self
                .entry
                .raw_bytes
                .saturating_sub(self.entry.range(PackColumn::Vectors).len.into())
                .saturating_mul(2),
            false => self.entry.body_bytes,
        };
        // The footer is not trusted, and no real chunk is near this limit.
        4096 + self.bytes.len()
            + raw_bytes.min(u64::from(u32::MAX)) as usize
            + self.entry.rows as usize * ROW_BYTES
    }

    fn block(&self, column: PackColumn, name: &'static str) -> Result<Bytes, DecodeError> {
        let range = self.entry.range(column);
        let start = (range.offset - self.entry.range(PackColumn::Body).offset) as usize;
        let bytes =
            self.bytes.slice(start.min(self.bytes.len())..(start + range.len as usize).min(self.bytes.len()));
        check_range(name, &bytes, &range).map(|()| bytes)
    }

    /// Returns the bodies.
    pub fn bodies(&self) -> Result<&ChunkBodies, DecodeError> {
        decoded(&self.bodies, || {
            let (bytes, rows) = (self.block(PackColumn::Body, BLOCK)?, self.entry.rows as usize);
            match self.entry.has_field_columns {
                true => ChunkBodies::open(&bytes, self.block(PackColumn::Meta, META)?, rows),
                false => ChunkBodies::open_without_fields(&bytes, &self.patterns, rows),
            }
        })
    }

    /// Returns all columns except the bodies, so methods of the result that read patterns or variables must
    /// not be called.
    pub fn columns(&self) -> Result<&Rows, DecodeError> {
        decoded(&self.columns, || self.decode_columns())
    }

    fn decode_columns(&self) -> Result<Rows, DecodeError> {
        let meta = get_meta(&self.block(PackColumn::Meta, META)?, self.entry.rows as usize)?;
        let ChunkMeta { timestamps_ns, severities, flags, deployment, pod, container } = meta;
        let (vectors, _) = get_vector_directory(
            &self.entry,
            &self.block(PackColumn::VectorFields, super::vectors::FIELDS)?,
        )?;
        let (namespace, attributes) = (self.namespace, self.attributes()?);
        Ok(Rows {
            namespace,
            timestamps_ns,
            severities,
            flags,
            deployment,
            pod,
            container,
            attributes,
            vectors,
            ..Rows::default()
        })
    }

    fn attributes(&self) -> Result<Vec<AttributeColumn>, DecodeError> {
        let bytes = self.block(PackColumn::Attributes, ATTRIBUTES)?;
        if bytes.is_empty() {
            return Ok(Vec::new());
        }
        let raw = decompress(ATTRIBUTES, &bytes)?;
        let mut reader = WireReader::new(ATTRIBUTES, &raw);
        let columns = get_attributes(&mut reader, self.entry.rows as usize)?;
        reader.end().map(|()| columns)
    }

    /// Decodes everything, and splits each body into its pattern and variables.
    pub fn rows(&self) -> Result<Rows, DecodeError> {
        let (bodies, mut rows) = (self.bodies()?, self.decode_columns()?);
        let (mut splitter, mut line, mut bytes) = (BodySplitter::default(), Vec::new(), 0);
        for row in 0..bodies.len() {
            bodies.read(row, &mut line)?;
            bytes += splitter.push(&mut rows, &line, 0..line.len());
            if bytes > ROWS_BYTES_MAX {
                return Err(corrupt("the bodies are too large for a block of rows"));
            }
        }
        splitter.finish(&mut rows);
        rows.check().map_err(|_| corrupt("the columns are inconsistent"))?;
        Ok(rows)
    }
}
