//! Writes segments, either from the rows of packs or from other segments.

use super::pack::read_without;
use super::plan::PlacedChunk;
use crate::commit::NewObject;
use crate::named_index::{IndexBuilders, NewCoverage};
use crate::seal::SealError;
use siltstone_core::{ChunkId, NamespaceId, SegmentId};
use siltstone_format::manifest::{ChunkList, DeletedRows, Manifest, SegmentRecord};
use siltstone_runtime::read::{PackCache, PackedChunk, ReadError, SegmentCache};
use siltstone_runtime::sealing::{SealingError, add_segment, definition_version};
use siltstone_runtime::usage;
use siltstone_segment::SegmentBuilder;
use std::sync::Arc;

/// Builds a segment over chunks of one namespace, which must be sorted by id, without the `purged` rows, and
/// adds it to an object. Also builds its named indexes. The backfill retries and reports those that fail.
pub(super) async fn build_segment(
    packs: &PackCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    (chunks, purged): (&[PlacedChunk], &DeletedRows),
    object: &mut NewObject,
) -> Result<(SegmentRecord, Option<NewCoverage>), SealError> {
    let segment = SegmentId(object.next_id());
    let mut indexes = IndexBuilders::new(manifest, namespace, segment, chunks.len());
    let (mut builder, mut row_count) = (SegmentBuilder::new(namespace, manifest.storage_version()), 0);
    for (chunk, pack) in chunks {
        let (id, at) = (chunk.chunk, PackedChunk { namespace, pack, chunk: chunk.chunk });
        let rows = match purged.of_chunk(id) {
            None => packs.chunk_texts_once(manifest, at).await?,
            Some(offsets) => read_without(packs, manifest, at, *offsets).await?,
        };
        row_count += rows.rows.len() as u64;
        let add = move || {
            indexes.take_if(|indexes| indexes.add(id, &rows.rows, &rows.offsets).is_err());
            builder.add(id, &rows.rows, &rows.offsets).map(|()| (builder, indexes))
        };
        (builder, indexes) =
            usage::spawn_blocking(add).await.map_err(ReadError::from)?.map_err(SealingError::from)?;
    }
    let finish =
        move || builder.finish().map(|bytes| (bytes, indexes.and_then(|indexes| indexes.finish().ok())));
    let (bytes, coverage) =
        usage::spawn_blocking(finish).await.map_err(ReadError::from)?.map_err(SealingError::from)?;
    let (range, footer) = add_segment(object.writer(), &bytes.bytes, bytes.footer_at);
    let ids: Vec<ChunkId> = chunks.iter().map(|(chunk, _)| chunk.chunk).collect();
    let record = SegmentRecord {
        id: segment,
        object: object.id(),
        range,
        footer,
        definition_version: definition_version(manifest.storage_version()),
        rows: row_count,
        chunks: ChunkList::new(&ids).map_err(|error| SealingError::Record(error.to_string()))?,
    };
    Ok((record, coverage))
}

/// Merges segments of one namespace and version into an object.
pub(super) async fn merge_segments(
    segments: &SegmentCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    inputs: &[Arc<SegmentRecord>],
    object: &mut NewObject,
) -> Result<SegmentRecord, SealError> {
    let mut readers = Vec::with_capacity(inputs.len());
    for input in inputs {
        readers.push(segments.read_whole(manifest, namespace, input).await?.0);
    }
    let merged = usage::spawn_blocking(move || siltstone_segment::merge(&Vec::from_iter(&readers)))
        .await
        .map_err(ReadError::from)?
        .map_err(SealingError::from)?;
    let (range, footer) = add_segment(object.writer(), &merged.bytes, merged.footer_at);
    let mut chunks: Vec<_> = inputs.iter().flat_map(|input| input.chunks.iter()).collect();
    chunks.sort_unstable();
    Ok(SegmentRecord {
        id: SegmentId(object.next_id()),
        object: object.id(),
        range,
        footer,
        definition_version: inputs.first().map_or(0, |input| input.definition_version),
        rows: inputs.iter().map(|input| input.rows).sum(),
        chunks: ChunkList::new(&chunks).map_err(|error| SealingError::Record(error.to_string()))?,
    })
}
