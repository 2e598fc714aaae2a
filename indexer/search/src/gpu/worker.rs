//! The `gpu` role. Computes the 8-bit codes of indexed vectors from their packs, and searches them for other
//! members.

use super::GpuBatcher;
use super::message::ScanRequest;
use bytes::Bytes;
use siltstone_core::{ErrorKind, SharedSort};
use siltstone_metadata_client::MetadataClient;
use siltstone_runtime::Runtime;
use siltstone_runtime::cluster::{Cluster, PeerError, PeerMethod, decode, encode};
use siltstone_runtime::peer_handler::{rejected, serve_with};
use siltstone_runtime::read::{PackCache, VectorIndexCache};
use siltstone_runtime::roles::Role;
use siltstone_vector::Shortlist;
use std::sync::Arc;
use tokio::task::JoinSet;

#[derive(Clone)]
pub struct GpuWorker {
    metadata: Arc<dyn MetadataClient>,
    indexes: Arc<VectorIndexCache>,
    packs: Arc<PackCache>,
    batcher: GpuBatcher,
}

impl GpuWorker {
    pub fn start(batcher: GpuBatcher, runtime: &Runtime, tasks: &mut JoinSet<()>) {
        let worker = Self {
            metadata: runtime.metadata.clone(),
            indexes: runtime.readers.indexes.clone(),
            packs: runtime.readers.packs.clone(),
            batcher,
        };
        serve_with(&runtime.cluster, PeerMethod::Scan, &worker, Self::scan);
        tasks.spawn(worker.warm_up(runtime.cluster.clone()));
    }

    async fn scan(self, request: Bytes) -> Result<Bytes, PeerError> {
        let ScanRequest { version, scan } = decode(&request)?;
        let manifest =
            self.metadata.wait_for(version).await.map_err(|error| rejected(error.kind(), &error))?;
        let namespace = manifest.namespaces.get(&scan.namespace).cloned();
        let found = namespace
            .and_then(|namespace| Some((namespace.vector_indexes.get(&scan.index)?.clone(), namespace)));
        let (record, namespace) = found.ok_or_else(|| {
            rejected(ErrorKind::NotFound, &format!("vector index {} has been replaced", scan.index))
        })?;
        // Spawned, so that a load that outlasts this query still completes for later ones.
        let (indexes, packs) = (self.indexes, self.packs);
        let reading =
            tokio::spawn(async move { indexes.codes(&packs, &manifest, &namespace, &record).await });
        let codes = reading
            .await
            .map_err(|error| rejected(ErrorKind::Internal, &error))?
            .map_err(|error| rejected(error.kind(), &error))?;
        let query = Shortlist::new(codes.space(), &scan.vector, scan.limit, scan.within, scan.filter);
        let query = query.map_err(|error| rejected(ErrorKind::InvalidInput, &error))?;
        encode(
            &self
                .batcher
                .search(scan.index, codes, query)
                .await
                .map_err(|error| rejected(error.kind(), &error))?,
        )
    }

    /// Preloads the default indexes placed on this worker, largest first, until half of the memory is used.
    /// Others are loaded on demand.
    async fn warm_up(self, cluster: Cluster) {
        let manifest = self.metadata.manifest();
        let mut records: Vec<_> = manifest
            .namespaces
            .values()
            .flat_map(|of| of.vector_indexes.values().map(move |record| (of, record)))
            .collect();
        records.retain(|(_, record)| record.role.declared().is_none());
        records.shared_sort_by_key(|(_, record)| std::cmp::Reverse(record.vectors));
        for (namespace, record) in records {
            let held = self.indexes.held();
            if held.bytes < held.bytes_max / 2 && cluster.is_first(Role::Gpu, record.id.0) {
                match self.indexes.codes(&self.packs, &manifest, namespace, record).await {
                    Ok(codes) => self.batcher.load(record.id, codes),
                    Err(error) => tracing::warn!(%error, "failed to preload a vector index"),
                }
            }
        }
    }
}
