//! Merges segments without reading rows. Chunks keep their offsets and cells, so a chunk's part of a posting
//! is copied unchanged; only ordinals and pattern numbers are rewritten.

mod chunks;
mod keys;
mod patterns;
mod postings;

use crate::build::{SegmentParts, SegmentWriter};
use crate::error::SegmentError;
use crate::footer::{SegmentBytes, SegmentSummary};
use crate::ids;
use crate::reader::SegmentReader;
use crate::wire::{BlockKind, Compression};
use chunks::MergedChunks;
use patterns::MergedPatterns;
use siltstone_core::ChunkId;

/// Merges segments of one namespace. The merged segment returns the same results and scores as the inputs
/// together (RK-1).
///
/// # Errors
/// [`SegmentError::Input`] if there are no segments, a chunk is in two of them, or their namespaces or
/// versions differ; [`SegmentError::Corrupt`] if one is corrupt; [`SegmentError::TooLarge`] if there are too
/// many chunks.
pub fn merge(segments: &[&SegmentReader]) -> Result<SegmentBytes, SegmentError> {
    let first_chunk = |segment: &SegmentReader| segment.chunks().first().map_or(ChunkId(0), |chunk| chunk.id);
    let Some(first) = segments.first() else {
        return Err(SegmentError::Input { chunk: ChunkId(0), reason: "there are no segments to merge" });
    };
    for segment in segments {
        if segment.namespace() != first.namespace() {
            return Err(SegmentError::Input {
                chunk: first_chunk(segment),
                reason: "NS-1: its segment belongs to another namespace",
            });
        }
        if versions(segment) != versions(first) {
            return Err(SegmentError::Input {
                chunk: first_chunk(segment),
                reason: "its segment has a different format, splitter or analyzer version",
            });
        }
    }
    let patterns = MergedPatterns::new(segments)?;
    let chunks = MergedChunks::new(segments, &patterns)?;
    let mut writer = SegmentWriter::new(first.segment.footer.summary.version, Compression::Size);
    keys::merge_keys(segments, &chunks, &patterns, &mut writer)?;
    let tokens = segments.iter().map(|segment| segment.token_count()).fold(0, u64::saturating_add);
    let summaries = || segments.iter().map(|each| &each.segment.footer.summary);
    let summary = SegmentSummary {
        tokens,
        has_preceding_letters: summaries().all(|summary| summary.has_preceding_letters),
        has_normalized_words: summaries().all(|summary| summary.has_normalized_words),
        ..first.segment.footer.summary.clone()
    };
    let ids = merge_ids(segments, &chunks)?;
    let MergedChunks { table, cells, forward, irregular, .. } = chunks;
    Ok(writer.finish(SegmentParts {
        summary,
        chunks: &table,
        cells: &cells,
        forward,
        patterns: patterns.writer,
        irregular: &irregular,
        ids,
    }))
}

fn versions(segment: &SegmentReader) -> [u32; 3] {
    let summary = &segment.segment.footer.summary;
    [summary.version, summary.splitter_version, summary.analyzer_version]
}

fn merge_ids(segments: &[&SegmentReader], chunks: &MergedChunks) -> Result<Vec<u64>, SegmentError> {
    let mut entries = Vec::new();
    for (number, reader) in segments.iter().enumerate() {
        let file = &reader.segment.file;
        let version = reader.segment.footer.summary.version;
        for page in 0..file.table(BlockKind::Ids).len() {
            ids::decode(
                &file.page(BlockKind::Ids, page)?,
                reader.chunks().len(),
                version,
                |hash, ordinal| {
                    chunks
                        .ordinal(number, ordinal)
                        .map(|ordinal| entries.push(ids::id_entry(hash, ordinal)))
                        .is_ok()
                },
            )?;
        }
    }
    Ok(entries)
}
