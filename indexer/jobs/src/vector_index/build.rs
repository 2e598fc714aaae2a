//! Builds an index of the planned layout and metric from the vectors in packs.

use super::{IndexError, IndexPlan, IndexTarget};
use futures::TryStreamExt;
use siltstone_core::{NamespaceId, RowAddress};
use siltstone_format::manifest::{Manifest, StorageVersion};
use siltstone_runtime::read::{FieldVectors, PackCache, ReadError, stored_metric};
use siltstone_runtime::usage;
use siltstone_vector::clustered::ClusteredBuilder;
use siltstone_vector::{BuildOptions, IndexLayout, Threads, VectorError, VectorSpace, Vectors};

enum Builder {
    Clustered(ClusteredBuilder),
    Rows(Vectors),
}

impl Builder {
    fn extend(&mut self, part: &FieldVectors, version: StorageVersion) -> Result<(), VectorError> {
        let values = part.values();
        match self {
            Self::Clustered(builder) => {
                if version >= StorageVersion::V3 {
                    builder.extend_labels(part.deployments());
                }
                builder.extend(values)
            }
            Self::Rows(set) => {
                values.chunks(set.space().dimension()).try_for_each(|vector| set.push(vector).map(drop))
            }
        }
    }

    fn finish(self, layout: IndexLayout, threads: Threads) -> Result<Vec<u8>, VectorError> {
        match self {
            Self::Clustered(builder) => builder.finish(threads),
            Self::Rows(set) if layout == IndexLayout::Usearch => Ok(siltstone_vector::write_exact(&set)),
            Self::Rows(set) => {
                Ok(siltstone_vector::write(&set, &BuildOptions { threads, ..BuildOptions::default() }))
            }
        }
    }
}

/// Returns the addresses of the rows and the bytes of their index, or `None` if the chunks have no vectors
/// for the field.
pub(super) async fn build(
    packs: &PackCache,
    manifest: &Manifest,
    namespace: NamespaceId,
    plan: &IndexPlan,
) -> Result<Option<(Vec<RowAddress>, Vec<u8>)>, IndexError> {
    let IndexTarget { ref field, role, layout } = plan.target;
    let space = VectorSpace::new(namespace, &field.name, field.dimension.into(), stored_metric(role))?;
    let mut builder = match layout {
        IndexLayout::Clustered => Builder::Clustered(ClusteredBuilder::new(space, plan.vectors as usize)),
        IndexLayout::Graph | IndexLayout::Usearch => Builder::Rows(Vectors::new(space)),
    };
    let (mut addresses, chunks) = (Vec::new(), plan.chunks.clone().into_iter().collect());
    let mut parts =
        std::pin::pin!(packs.field_vectors(manifest, namespace, (&field.name, field.dimension), chunks));
    let version = manifest.storage_version();
    while let Some(part) = parts.try_next().await? {
        addresses.extend_from_slice(&part.addresses);
        builder = usage::spawn_blocking(move || builder.extend(&part, version).map(|()| builder))
            .await
            .map_err(ReadError::from)??;
    }
    if addresses.is_empty() {
        return Ok(None);
    }
    let threads = Threads {
        count: std::thread::available_parallelism().map_or(1, usize::from),
        run: usage::on_threads,
    };
    Ok(Some((
        addresses,
        usage::spawn_blocking(move || builder.finish(layout, threads)).await.map_err(ReadError::from)??,
    )))
}
