//! Merges segments without reading rows. Chunks keep their offsets and cells, so a chunk's part of a posting is copied unchanged; only ordinals
//! and pattern numbers are rewritten.

mod chunks;
mod keys;
mod patterns;
mod postings;

use crate::build::{SegmentParts, SegmentWriter};
use crate::error::SegmentError;
use crate::reader::SegmentReader;
use chunks::MergedChunks;
use patterns::MergedPatterns;
use siltstone_core::ChunkId;

/// Merges segments of one namespace. The merged segment returns the same results and scores as the inputs together (RK-1).
///
/// # Errors
/// [`SegmentError::Input`] if there are no segments, a chunk is in two of them, or their namespaces or versions differ; [`SegmentError::Corrupt`]
/// if one is corrupt; [`SegmentError::TooLarge`] if there are too many chunks.
pub fn merge(segments: &[&SegmentReader]) -> Result<Vec<u8>, SegmentError> {
    let first_chunk = |segment: &SegmentReader| segment.chunks().first().map_or(ChunkId(0), |chunk| chunk.id);
    let Some(first) = segments.first() else {
        return Err(SegmentError::Input { chunk: ChunkId(0), reason: "there are no segments to merge" });
    };
    for segment in segments {
        if segment.namespace() != first.namespace() {
            return Err(SegmentError::Input { chunk: first_chunk(segment), reason: "NS-1: its segment belongs to another namespace" });
        }
        if (segment.splitter_version(), segment.analyzer_version()) != (first.splitter_version(), first.analyzer_version()) {
            return Err(SegmentError::Input { chunk: first_chunk(segment), reason: "its segment has a different splitter or analyzer version" });
        }
    }
    let patterns = MergedPatterns::new(segments)?;
    let chunks = MergedChunks::new(segments, &patterns)?;
    let mut writer = SegmentWriter::default();
    keys::merge_keys(segments, &chunks, &patterns, &mut writer)?;
    Ok(writer.finish(SegmentParts {
        namespace: first.namespace(),
        splitter_version: first.splitter_version(),
        analyzer_version: first.analyzer_version(),
        chunks: &chunks.table,
        cells: &chunks.cells,
        forward: chunks.forward,
        patterns: patterns.writer,
        irregular: &chunks.irregular,
        length: segments.iter().map(|segment| segment.token_count()).sum(),
    }))
}
