//! Remembers what queries derive from one version of a namespace, so that opening a view visits neither every
//! segment nor every pack.

use super::chunk_places::ChunkPlaces;
use quick_cache::sync::Cache;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::NamespaceManifest;
use siltstone_runtime::read::SegmentCache;
use std::sync::{Arc, Weak};

const NAMESPACES_MAX: usize = 16_384;

pub(super) struct NamespaceSummary {
    /// While the weak pointer exists, no other version can have that address.
    version: Weak<NamespaceManifest>,
    /// The memory that searching all segments may hold.
    pub(super) segment_bytes: u64,
    /// Shared only if most rows have vectors, whose searches look up scattered chunks. Other namespaces can
    /// have millions of chunks.
    pub(super) places: Option<Arc<ChunkPlaces>>,
}

pub(super) struct NamespaceSummaries(Cache<NamespaceId, Arc<NamespaceSummary>>);

impl Default for NamespaceSummaries {
    fn default() -> Self {
        Self(Cache::new(NAMESPACES_MAX))
    }
}

impl NamespaceSummaries {
    /// Returns the summary of this version, if it is the one that was resolved last.
    pub(super) fn get(&self, namespace: &Arc<NamespaceManifest>) -> Option<Arc<NamespaceSummary>> {
        self.0.get(&namespace.id).filter(|summary| summary.version.as_ptr() == Arc::as_ptr(namespace))
    }

    pub(super) fn resolve(&self, namespace: &Arc<NamespaceManifest>) -> Arc<NamespaceSummary> {
        self.get(namespace).unwrap_or_else(|| {
            let vectors: u64 = namespace.vector_indexes.values().map(|index| u64::from(index.vectors)).sum();
            let summary = Arc::new(NamespaceSummary {
                version: Arc::downgrade(namespace),
                segment_bytes: namespace
                    .segments
                    .values()
                    .map(|record| SegmentCache::memory_bytes(record))
                    .sum(),
                places: (2 * vectors > namespace.totals.rows).then(Arc::default),
            });
            self.0.insert(namespace.id, Arc::clone(&summary));
            summary
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_is_shared_only_within_one_version() {
        let summaries = NamespaceSummaries::default();
        let [old, new] = [(); 2].map(|()| Arc::new(NamespaceManifest::new(NamespaceId(1), "shop".into(), 0)));
        let first = summaries.resolve(&old);
        assert!(Arc::ptr_eq(&first, &summaries.resolve(&old)));
        assert!(!Arc::ptr_eq(&first, &summaries.resolve(&new)) && summaries.get(&old).is_none());
    }
}
