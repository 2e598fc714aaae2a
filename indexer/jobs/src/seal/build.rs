//! Builds the pack and segment of one unit from the slices of its chunks. CPU-bound, with no I/O.

use super::SealError;
use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::{ChunkId, NamespaceId, ObjectId, PackId, SegmentId};
use siltstone_format::Rows;
use siltstone_format::manifest::{ByteRange, CheckedRange, ChunkList, ChunkRecord, PackChunks, PackRecord, SegmentRecord, StorageVersion};
use siltstone_format::pack::PackWriter;
use siltstone_segment::{SegmentBuilder, SegmentBytes};
use std::sync::Arc;

/// Returns the version of the built-in `default` index, which covers body text, tags, severity, time and attributes. It equals the version of
/// its segments: 1 used the first analyzer and did not index words within attributes, and 2 was read whole.
pub(crate) const fn definition_version(version: StorageVersion) -> u32 {
    match version {
        StorageVersion::V1 => 2,
        StorageVersion::V2 => 3,
    }
}
const _: () = assert!(ANALYZER_VERSION == 2, "a new analyzer version needs a new index version");

/// A chunk with the rows of its slices and their first offsets.
pub(super) type ChunkSlices = (ChunkId, Arc<ChunkRecord>, Vec<(u16, Arc<Rows>)>);

/// The pack and segment of a unit. Their ranges become relative to the object when the sections are added to it.
pub(super) struct BuiltUnit {
    pub(super) pack: UnplacedPack,
    pub(super) pack_bytes: Vec<u8>,
    pub(super) segment: SegmentRecord,
    pub(super) segment_bytes: SegmentBytes,
}

/// A pack record whose ranges are still relative to the start of the pack.
pub(crate) struct UnplacedPack(pub(crate) PackRecord);

impl UnplacedPack {
    /// Shifts the ranges to the pack's position in its object.
    pub(crate) fn place(&mut self, at: CheckedRange) {
        self.0.range = at.range();
        self.0.footer.offset += at.offset;
    }
}

pub(super) fn build_unit(
    (namespace, version): (NamespaceId, StorageVersion),
    chunks: Vec<ChunkSlices>,
    object: ObjectId,
    pack: PackId,
    segment: SegmentId,
) -> Result<BuiltUnit, SealError> {
    let mut writer = PackWriter::new(namespace, version);
    let mut index = SegmentBuilder::new(namespace, version);
    let mut sealed = Vec::with_capacity(chunks.len());
    let mut rows_total = 0;
    for (id, record, slices) in &chunks {
        let parts: Vec<&Rows> = slices.iter().map(|(_, rows)| rows.as_ref()).collect();
        let joined;
        let rows = match parts.as_slice() {
            [only] => *only,
            parts => {
                joined = Rows::concat(parts)?;
                &joined
            }
        };
        let offsets: Vec<u16> = slices.iter().flat_map(|(first, rows)| *first..*first + rows.len() as u16).collect();
        if rows.namespace != namespace || rows.len() != usize::from(record.rows) {
            return Err(SealError::Record(format!(
                "chunk {id} has {} rows of namespace {}, which does not match the manifest",
                rows.len(),
                rows.namespace
            )));
        }
        writer.add_chunk(*id, rows, &offsets)?;
        index.add(*id, rows, &offsets)?;
        sealed.push(record.sealed(*id));
        rows_total += u64::from(record.rows);
    }
    let finished = writer.finish();
    let pack = PackRecord {
        id: pack,
        object,
        range: ByteRange::default(),
        footer: finished.footer,
        chunks: PackChunks::new(&sealed).map_err(|error| SealError::Record(error.to_string()))?,
    };
    let ids: Vec<ChunkId> = sealed.iter().map(|chunk| chunk.chunk).collect();
    let segment = SegmentRecord {
        id: segment,
        object,
        range: ByteRange::default(),
        footer: CheckedRange::default(),
        definition_version: definition_version(version),
        rows: rows_total,
        chunks: ChunkList::new(&ids).map_err(|error| SealError::Record(error.to_string()))?,
    };
    Ok(BuiltUnit { pack: UnplacedPack(pack), pack_bytes: finished.bytes, segment, segment_bytes: index.finish()? })
}
