//! Builds the pack and segment of one unit from the slices of its chunks. CPU-bound, with no I/O. The sealer
//! uses it, and so does a writer for bulk imports.

use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::{ChunkId, ErrorKind, NamespaceId, ObjectId, PackId, SegmentId};
use siltstone_format::Rows;
use siltstone_format::container::{ObjectWriter, SectionKind};
use siltstone_format::manifest::{
    ByteRange, CheckedRange, ChunkList, PackChunk, PackChunks, PackRecord, SegmentRecord, StorageVersion,
};
use siltstone_format::pack::PackWriter;
use siltstone_segment::{SegmentBuilder, SegmentBytes};
use std::sync::Arc;

/// A failure to build a pack or a segment.
#[derive(Debug, thiserror::Error)]
pub enum SealingError {
    /// A segment can't be built.
    #[error("failed to build packs and segments: {0}")]
    Segment(#[from] siltstone_segment::SegmentError),
    /// The slices of a chunk are inconsistent. This is a bug.
    #[error("failed to join the slices of a chunk: {0}")]
    Rows(#[from] siltstone_format::RowsError),
    /// A pack can't be built. This is a bug.
    #[error("failed to build packs and segments: {0}")]
    Pack(#[from] siltstone_format::pack::PackError),
    /// The new records are inconsistent. This is a bug.
    #[error("failed to build packs and segments: {0}")]
    Record(String),
}

impl SealingError {
    /// Returns the error category.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        if let Self::Segment(error) = self { error.kind() } else { ErrorKind::Internal }
    }
}

/// Returns the version of the built-in `default` index, which covers body text, tags, severity, time and
/// attributes. It equals the version of its segments: 1 used the first analyzer and did not index words
/// within attributes, 2 was read whole, and 3 had unmasked patterns.
pub const fn definition_version(version: StorageVersion) -> u32 {
    match version {
        StorageVersion::V1 => 2,
        StorageVersion::V2 => 3,
        StorageVersion::V3 | StorageVersion::V4 => 4,
    }
}
const _: () = assert!(ANALYZER_VERSION == 2, "a new analyzer version needs a new index version");

/// A chunk with the rows of its slices and their first offsets.
pub type ChunkSlices = (PackChunk, Vec<(u16, Arc<Rows>)>);

/// The pack and segment of a unit. Their ranges become relative to the object when the sections are added to
/// it.
pub struct BuiltUnit {
    pack: UnplacedPack,
    pack_bytes: Vec<u8>,
    segment: SegmentRecord,
    segment_bytes: SegmentBytes,
}

impl BuiltUnit {
    /// Adds units to their object, and returns their records. The segments are adjacent, so that one request
    /// reads those of many namespaces.
    pub fn place(mut units: Vec<Self>, object: &mut ObjectWriter) -> (Vec<PackRecord>, Vec<SegmentRecord>) {
        for unit in &mut units {
            unit.pack.place(object.add(SectionKind::Pack, &std::mem::take(&mut unit.pack_bytes)));
        }
        let place = |mut unit: Self| {
            (unit.segment.range, unit.segment.footer) =
                add_segment(object, &unit.segment_bytes.bytes, unit.segment_bytes.footer_at);
            (unit.pack.0, unit.segment)
        };
        units.into_iter().map(place).unzip()
    }
}

/// Adds a segment whose footer starts at `footer_at`, and returns the ranges of both.
pub fn add_segment(object: &mut ObjectWriter, bytes: &[u8], footer_at: usize) -> (ByteRange, CheckedRange) {
    let (at, footer) = (object.add(SectionKind::Segment, bytes), bytes.get(footer_at..).unwrap_or_default());
    (
        at.range(),
        CheckedRange {
            offset: at.offset + footer_at as u64,
            len: footer.len() as u32,
            crc32c: crc32c::crc32c(footer),
        },
    )
}

/// A pack record whose ranges are still relative to the start of the pack.
pub struct UnplacedPack(pub PackRecord);

impl UnplacedPack {
    /// Shifts the ranges to the pack's position in its object.
    pub fn place(&mut self, at: CheckedRange) {
        self.0.range = at.range();
        self.0.footer.offset += at.offset;
    }
}

/// Builds the pack and the segment of some chunks, which must be in ascending order. `also` receives each
/// chunk's rows and offsets.
pub fn build_unit(
    (namespace, version): (NamespaceId, StorageVersion),
    chunks: Vec<ChunkSlices>,
    object: ObjectId,
    pack: PackId,
    segment: SegmentId,
    also: &mut dyn FnMut(ChunkId, &Rows, &[u16]),
) -> Result<BuiltUnit, SealingError> {
    let mut writer = PackWriter::new(namespace, version);
    let mut index = SegmentBuilder::new(namespace, version);
    let mut sealed = Vec::with_capacity(chunks.len());
    let mut rows_total = 0;
    for (record @ PackChunk { chunk: id, .. }, slices) in &chunks {
        let parts: Vec<&Rows> = slices.iter().map(|(_, rows)| rows.as_ref()).collect();
        let joined;
        let rows = match parts.as_slice() {
            [only] => *only,
            parts => {
                joined = Rows::concat(parts)?;
                &joined
            }
        };
        let offsets: Vec<u16> =
            slices.iter().flat_map(|(first, rows)| *first..*first + rows.len() as u16).collect();
        if rows.namespace != namespace || rows.len() != usize::from(record.rows) {
            return Err(SealingError::Record(format!(
                "chunk {id} has {} rows of namespace {}, which does not match the manifest",
                rows.len(),
                rows.namespace
            )));
        }
        writer.add_chunk(*id, rows, &offsets)?;
        index.add(*id, rows, &offsets)?;
        also(*id, rows, &offsets);
        sealed.push(*record);
        rows_total += u64::from(record.rows);
    }
    let finished = writer.finish();
    let pack = PackRecord {
        id: pack,
        object,
        range: ByteRange::default(),
        footer: finished.footer,
        chunks: PackChunks::new(&sealed).map_err(|error| SealingError::Record(error.to_string()))?,
    };
    let ids: Vec<ChunkId> = sealed.iter().map(|chunk| chunk.chunk).collect();
    let segment = SegmentRecord {
        id: segment,
        object,
        range: ByteRange::default(),
        footer: CheckedRange::default(),
        definition_version: definition_version(version),
        rows: rows_total,
        chunks: ChunkList::new(&ids).map_err(|error| SealingError::Record(error.to_string()))?,
    };
    Ok(BuiltUnit {
        pack: UnplacedPack(pack),
        pack_bytes: finished.bytes,
        segment,
        segment_bytes: index.finish()?,
    })
}
