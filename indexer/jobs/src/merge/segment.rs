//! Builds segments from the rows of packs. Shared by rebuilding and expiry.

use super::PlacedChunk;
use crate::commit::NewObject;
use crate::seal::{DEFAULT_DEFINITION_VERSION, SealError};
use rustc_hash::FxHashSet;
use siltstone_core::{ChunkId, NamespaceId, SegmentId};
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ChunkList, Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::read::{PackCache, PackedChunk, ReadError};
use siltstone_runtime::usage;
use siltstone_segment::SegmentBuilder;

/// Returns the chunks of the segments with their packs, sorted by id.
pub(crate) fn chunks_of<'a>(namespace: &NamespaceManifest, segments: impl IntoIterator<Item = &'a SegmentRecord>) -> Vec<PlacedChunk> {
    let covered: FxHashSet<ChunkId> = segments.into_iter().flat_map(|segment| segment.chunks.iter()).collect();
    let places = namespace.packs.values().flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk, pack.clone())));
    let mut chunks: Vec<PlacedChunk> = places.filter(|(chunk, _)| covered.contains(&chunk.chunk)).collect();
    chunks.sort_unstable_by_key(|(chunk, _)| chunk.chunk);
    chunks
}

/// Builds a segment over chunks of one namespace, which must be sorted by id, and adds it to an object.
pub(crate) async fn write_segment(
    packs: &PackCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    chunks: &[PlacedChunk],
    object: &mut NewObject,
) -> Result<SegmentRecord, SealError> {
    let mut builder = SegmentBuilder::new(namespace);
    for (chunk, pack) in chunks {
        let id = chunk.chunk;
        let rows = packs.chunk_texts_once(manifest, PackedChunk { namespace, pack, chunk: id }).await?;
        let added = usage::spawn_blocking(move || builder.add(id, &rows.rows, &rows.offsets).map(|()| builder));
        builder = added.await.map_err(ReadError::from)??;
    }
    let bytes = usage::spawn_blocking(move || builder.finish()).await.map_err(ReadError::from)??;
    let at = object.add(SectionKind::Segment, &bytes);
    let ids: Vec<ChunkId> = chunks.iter().map(|(chunk, _)| chunk.chunk).collect();
    Ok(SegmentRecord {
        id: SegmentId(object.next_id()),
        object: object.id(),
        range: at.range(),
        footer: at,
        definition_version: DEFAULT_DEFINITION_VERSION,
        rows: chunks.iter().map(|(chunk, _)| u64::from(chunk.rows)).sum(),
        chunks: ChunkList::new(&ids).map_err(|error| SealError::Record(error.to_string()))?,
    })
}
