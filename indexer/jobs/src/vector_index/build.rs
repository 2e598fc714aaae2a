//! Builds indexes from the vectors in packs.

use super::{IndexError, IndexPlan};
use futures::TryStreamExt;
use siltstone_core::{CHUNK_ROWS_MAX, ChunkId, NamespaceId, RowAddress};
use siltstone_format::manifest::{Manifest, StorageVersion};
use siltstone_runtime::read::{PackCache, ReadError};
use siltstone_runtime::usage;
use siltstone_vector::clustered::ClusteredBuilder;
use siltstone_vector::{Metric, Threads, VectorSpace};

#[derive(Default)]
pub(super) struct BuiltIndex {
    pub(super) chunks: Vec<ChunkId>,
    pub(super) addresses: Vec<RowAddress>,
    pub(super) bytes: Vec<u8>,
}

/// Indexes chunks in order until the index has `vectors_max` vectors. Returns `None` if the chunks have no
/// vectors for the field.
pub(super) async fn build(
    packs: &PackCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    plan: &IndexPlan,
    vectors_max: usize,
) -> Result<Option<BuiltIndex>, IndexError> {
    let field = &plan.field;
    let space = VectorSpace::new(namespace, &field.name, field.dimension.into(), Metric::Cosine)?;
    let rows_max = (vectors_max + CHUNK_ROWS_MAX).min(plan.vectors as usize);
    let mut builder = ClusteredBuilder::new(space, rows_max);
    let mut index = BuiltIndex::default();
    let chunks = plan.chunks.clone().into_iter().collect();
    let mut parts =
        std::pin::pin!(packs.field_vectors(manifest, namespace, (&field.name, field.dimension), chunks));
    let version = manifest.storage_version();
    for &chunk in plan.chunks.keys() {
        let part = parts.try_next().await?.ok_or(ReadError::NoChunk { chunk })?;
        if index.addresses.len() >= vectors_max && !part.addresses.is_empty() {
            break;
        }
        index.chunks.push(chunk);
        index.addresses.extend_from_slice(&part.addresses);
        let extend = move || {
            if version >= StorageVersion::V3 {
                builder.extend_tags(part.tags());
            }
            builder.extend(part.values()).map(|()| builder)
        };
        builder = usage::spawn_blocking(extend).await.map_err(ReadError::from)??;
    }
    if index.addresses.is_empty() {
        return Ok(None);
    }
    let threads = Threads {
        count: std::thread::available_parallelism().map_or(1, usize::from),
        run: usage::on_threads,
    };
    let bytes = usage::spawn_blocking(move || builder.finish(threads)).await.map_err(ReadError::from)??;
    Ok(Some(BuiltIndex { bytes, ..index }))
}
