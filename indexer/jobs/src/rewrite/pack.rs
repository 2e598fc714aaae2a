//! Writes chunks of existing packs as a new pack.

use super::plan::PlacedChunk;
use crate::commit::NewObject;
use crate::seal::SealError;
use siltstone_core::bitmap::Block;
use siltstone_core::{NamespaceId, PackId};
use siltstone_format::container::SectionKind;
use siltstone_format::manifest::{ByteRange, DeletedRows, Manifest, PackChunk, PackChunks, PackRecord};
use siltstone_format::pack::PackWriter;
use siltstone_runtime::read::{CopiedChunk, PackCache, PackedChunk, ReadError};
use siltstone_runtime::sealing::{SealingError, UnplacedPack};
use siltstone_runtime::usage;
use siltstone_segment::ChunkRows;
use std::sync::Arc;

/// Reads a chunk without the rows at some offsets.
pub(super) async fn read_without(
    packs: &PackCache,
    manifest: &Manifest,
    at: PackedChunk<'_>,
    purged: Block,
) -> Result<ChunkRows, SealError> {
    let ChunkRows { rows, offsets } = packs.chunk_with_vectors(manifest, at).await?;
    let select = move || {
        let kept = offsets.iter().copied().enumerate().filter(|(_, offset)| !purged.contains(*offset));
        let rows = rows.select(kept.clone().map(|(row, _)| row))?;
        Ok::<_, SealingError>(ChunkRows {
            rows: Arc::new(rows),
            offsets: kept.map(|(_, offset)| offset).collect(),
        })
    };
    Ok(usage::spawn_blocking(select).await.map_err(ReadError::from)??)
}

/// Adds chunks of one namespace, which must be sorted by id, to an object as one pack without the `purged`
/// rows. Each chunk must have another row.
pub(super) async fn write_pack(
    packs: &PackCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    (mut chunks, purged): (Vec<PlacedChunk>, &DeletedRows),
    object: &mut NewObject,
) -> Result<PackRecord, SealError> {
    let mut writer = PackWriter::new(namespace, manifest.storage_version());
    // One chunk at a time, because a fully decoded pack would be many times its stored size.
    for (chunk, pack) in &mut chunks {
        let (id, at) = (chunk.chunk, PackedChunk { namespace, pack, chunk: chunk.chunk });
        let copied = match purged.of_chunk(id) {
            None => packs.chunk_to_copy(manifest, at).await?,
            Some(offsets) => {
                let kept = read_without(packs, manifest, at, *offsets).await?;
                (chunk.rows, chunk.body_bytes) = (kept.rows.len() as u16, kept.rows.body_bytes());
                (chunk.timestamp_min_ns, chunk.timestamp_max_ns) =
                    kept.rows.time_range_ns().unwrap_or((i64::MAX, i64::MIN));
                CopiedChunk::Decoded(kept)
            }
        };
        match copied {
            CopiedChunk::Encoded(entry, bytes) => {
                writer.copy_chunk(&entry, &bytes).map_err(SealingError::from)?
            }
            CopiedChunk::Decoded(rows) => {
                let added = usage::spawn_blocking(move || {
                    writer.add_chunk(id, &rows.rows, &rows.offsets).map(|()| writer)
                });
                writer = added.await.map_err(ReadError::from)?.map_err(SealingError::from)?;
            }
        }
    }
    let finished = usage::spawn_blocking(move || writer.finish()).await.map_err(ReadError::from)?;
    let sealed: Vec<PackChunk> = chunks.into_iter().map(|(chunk, _)| chunk).collect();
    let mut pack = UnplacedPack(PackRecord {
        id: PackId(object.next_id()),
        object: object.id(),
        range: ByteRange::default(),
        footer: finished.footer,
        chunks: PackChunks::new(&sealed).map_err(|error| SealingError::Record(error.to_string()))?,
    });
    pack.place(object.add(SectionKind::Pack, &finished.bytes));
    Ok(pack.0)
}
