//! Builds packs from chunks.

use super::PackError;
use super::body_writer::BodyWriter;
use super::footer::{ChunkEntry, PackFooter, runs_of};
use super::meta::put_meta;
use super::patterns::PatternCollector;
use super::row_pages::put_row_pages;
use super::row_slots::SlotLayout;
use super::streams::BodyStreams;
use super::text_writer::TextWriter;
use super::vectors::put_vectors;
use crate::columns::{put_attributes, put_planes, put_vector_heads, put_vector_values, width_of};
use crate::compress::BlockCompressor;
use crate::manifest::{CheckedRange, StorageVersion};
use crate::rows::{Rows, VectorColumn};
use crate::wire::{DecodeError, crc, put_bytes};
use siltstone_core::{ChunkId, NamespaceId};
use std::sync::Arc;

/// The zstd level for packs. Keeping up with ingest takes priority: on 37.6 MB of real bodies, level 6
/// compresses to 5.9 % at 250 MB/s and level 3 to 6.3 % at 315 MB/s.
const ZSTD_LEVEL: i32 = 3;

/// Version 4 has other compressors for most of the bytes. The rest gains from longer searches.
const VERSION_4_ZSTD_LEVEL: i32 = 5;

/// The room reserved for the footer, so that appending it does not copy the pack.
const FOOTER_BYTES_PER_CHUNK: usize = 96;

/// Builds one pack, buffering its compressed chunks and distinct patterns.
pub struct PackWriter {
    namespace: NamespaceId,
    compressor: BlockCompressor,
    has_field_columns: bool,
    is_version_4: bool,
    bodies: BodyWriter,
    lines: TextWriter,
    streams: BodyStreams,
    patterns: PatternCollector,
    chunks: Vec<PendingPackChunk>,
    bytes: usize,
}

/// A chunk whose pattern block is deferred until the shared patterns are known.
struct PendingPackChunk {
    entry: ChunkEntry,
    patterns: Vec<u32>,
    streams: Vec<u8>,
    meta: Vec<u8>,
    attributes: Vec<u8>,
    vector_fields: Vec<u8>,
    vectors: Vec<u8>,
}

/// A complete pack and the location of its footer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PackBytes {
    /// All bytes, to be added to an object as a section.
    pub bytes: Vec<u8>,
    /// The footer, relative to the pack's first byte.
    pub footer: CheckedRange,
}

impl PackBytes {
    /// The footer's range in an object in which the pack begins at `offset`.
    #[must_use]
    pub const fn footer_at(&self, offset: u64) -> CheckedRange {
        CheckedRange { offset: offset + self.footer.offset, ..self.footer }
    }
}

impl PackWriter {
    /// A pack without chunks.
    #[must_use]
    pub fn new(namespace: NamespaceId, version: StorageVersion) -> Self {
        Self {
            namespace,
            compressor: if version >= StorageVersion::V3 {
                BlockCompressor::new(VERSION_4_ZSTD_LEVEL).bare(true)
            } else {
                BlockCompressor::new(ZSTD_LEVEL)
            },
            has_field_columns: version >= StorageVersion::V2,
            is_version_4: version >= StorageVersion::V3,
            bodies: BodyWriter::new(version),
            lines: TextWriter::default(),
            streams: BodyStreams::default(),
            patterns: PatternCollector::default(),
            chunks: Vec::new(),
            bytes: 0,
        }
    }

    /// Appends a chunk. `offsets` has the chunk offset of each row, ascending, with gaps for burned offsets.
    ///
    /// # Errors
    /// [`PackError`] if the rows belong to another namespace, the chunk is out of order, the offsets do not
    /// match the rows, or the rows were decoded without their vectors.
    pub fn add_chunk(&mut self, chunk: ChunkId, rows: &Rows, offsets: &[u16]) -> Result<(), PackError> {
        if rows.namespace != self.namespace {
            return Err(PackError::Namespace { chunk, rows: rows.namespace, pack: self.namespace });
        }
        self.check_order(chunk)?;
        let runs =
            runs_of(offsets).filter(|_| offsets.len() == rows.len()).ok_or(PackError::Offsets { chunk })?;
        if !rows.vectors.iter().all(VectorColumn::is_loaded) {
            return Err(PackError::Vectors { chunk });
        }

        let (mut streams, mut meta, mut attributes) = (Vec::new(), Vec::new(), Vec::new());
        let ((mut raw_bytes, body_bytes), patterns) = if self.has_field_columns {
            (self.bodies.put(rows, &mut self.compressor, &mut streams), Vec::new())
        } else {
            self.streams.clear();
            let ids = Vec::from_iter(rows.pattern_ids.iter().copied().map(u64::from));
            put_planes(&mut self.streams.ids, &ids, width_of(rows.patterns.len().saturating_sub(1) as u64));
            self.lines.put(rows, false, &[], &mut self.streams);
            let raw_bytes = self.streams.compress(&mut self.compressor, &mut streams);
            ((raw_bytes, rows.body_bytes()), self.patterns.add(&rows.patterns))
        };
        raw_bytes += put_meta(rows, self.is_version_4, &mut self.compressor, &mut meta);
        if !rows.attributes.is_empty() {
            let mut raw = Vec::new();
            put_attributes(&mut raw, &rows.attributes, rows.len());
            raw_bytes += raw.len();
            self.compressor.block(&raw, &mut attributes);
        }
        let (mut vector_fields, mut vectors) = (Vec::new(), Vec::new());
        let slots =
            self.is_version_4.then(|| SlotLayout::put_slots(chunk, rows, offsets, &mut vectors)).flatten();
        if slots.is_some() {
            raw_bytes += vectors.len();
        } else if !rows.vectors.is_empty() {
            let (mut heads, mut values) = (Vec::new(), Vec::new());
            put_vector_heads(&mut heads, &rows.vectors, rows.len());
            if self.has_field_columns {
                put_vectors(&rows.vectors, &mut vectors);
                put_row_pages(rows, &mut self.compressor, &mut heads, &mut vectors);
            } else {
                put_vector_values(&mut values, &rows.vectors);
                self.compressor.block(&values, &mut vectors);
            }
            self.compressor.block(&heads, &mut vector_fields);
            raw_bytes += heads.len() + if self.has_field_columns { vectors.len() } else { values.len() };
        }
        let (timestamp_min_ns, timestamp_max_ns) = rows.time_range_ns().unwrap_or((0, 0));
        let entry = ChunkEntry {
            chunk,
            rows: rows.len() as u32,
            timestamp_min_ns,
            timestamp_max_ns,
            body_bytes,
            raw_bytes: raw_bytes as u64,
            has_field_columns: self.has_field_columns,
            slots: slots.map(Arc::new),
            runs,
            ranges: Default::default(),
        };
        self.bytes += streams.len() + meta.len() + attributes.len() + vector_fields.len() + vectors.len();
        self.chunks.push(PendingPackChunk {
            entry,
            patterns,
            streams,
            meta,
            attributes,
            vector_fields,
            vectors,
        });
        Ok(())
    }

    /// Appends a chunk of another pack of this namespace without decoding it. `bytes` are those of
    /// [`ChunkEntry::range_of_all`].
    ///
    /// # Errors
    /// [`PackError`] if the chunk is out of order or corrupt, or if either pack has a version before 3.
    pub fn copy_chunk(&mut self, entry: &ChunkEntry, bytes: &[u8]) -> Result<(), PackError> {
        self.check_order(entry.chunk)?;
        let failed = |source| PackError::Copy { chunk: entry.chunk, source };
        if !self.has_field_columns || !entry.has_field_columns {
            return Err(failed(DecodeError::Corrupt {
                block: "a pack's chunk",
                what: "it depends on the patterns of its pack",
            }));
        }
        self.bytes += bytes.len();
        let [streams, meta, attributes, vector_fields, vectors] =
            entry.verify(bytes).map_err(failed)?.map(<[u8]>::to_vec);
        self.chunks.push(PendingPackChunk {
            entry: entry.clone(),
            patterns: Vec::new(),
            streams,
            meta,
            attributes,
            vector_fields,
            vectors,
        });
        Ok(())
    }

    fn check_order(&self, chunk: ChunkId) -> Result<(), PackError> {
        let before = self.chunks.last().map(|pending| pending.entry.chunk).filter(|before| *before >= chunk);
        before.map_or(Ok(()), |before| Err(PackError::Order { chunk, before }))
    }

    /// The approximate size of the pack so far, excluding patterns.
    #[must_use]
    pub fn len_bytes(&self) -> usize {
        self.bytes
    }

    /// How many chunks it has.
    #[must_use]
    pub fn chunks(&self) -> usize {
        self.chunks.len()
    }

    /// Returns the complete pack.
    #[must_use]
    pub fn finish(mut self) -> PackBytes {
        let mut patterns = Vec::new();
        let shared =
            (!self.has_field_columns).then(|| self.patterns.finish(&mut self.compressor, &mut patterns));
        let layouts = self.chunks.iter().filter_map(|chunk| chunk.entry.slots.as_deref());
        let footer_bytes = FOOTER_BYTES_PER_CHUNK * (self.chunks.len() + 1)
            + layouts.map(SlotLayout::memory_bytes).sum::<usize>();
        let mut bytes = Vec::with_capacity(self.bytes + footer_bytes);
        let mut footer =
            PackFooter { namespace: self.namespace, chunks: Vec::new(), patterns: CheckedRange::default() };
        let (mut body, mut own) = (Vec::new(), Vec::new());
        for PendingPackChunk { mut entry, patterns, streams, meta, attributes, vector_fields, vectors } in
            self.chunks
        {
            body.clear();
            if let Some(shared) = &shared {
                own.clear();
                shared.put_chunk(&patterns, &mut self.compressor, &mut own);
                put_bytes(&mut body, &own);
            }
            body.extend_from_slice(&streams);
            entry.ranges =
                [&body, &meta, &attributes, &vector_fields, &vectors].map(|block| append(&mut bytes, block));
            footer.chunks.push(entry);
        }
        footer.patterns = append(&mut bytes, &patterns);
        let footer = append(&mut bytes, &footer.encode(self.is_version_4));
        PackBytes { bytes, footer }
    }
}

/// Appends a block and returns its range.
fn append(bytes: &mut Vec<u8>, block: &[u8]) -> CheckedRange {
    let len = u32::try_from(block.len())
        .expect("a block is bounded by the size limit for rows, which is below 4 GiB");
    let range = CheckedRange { offset: bytes.len() as u64, len, crc32c: crc(block) };
    bytes.extend_from_slice(block);
    range
}
