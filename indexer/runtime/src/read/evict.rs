//! Evicts replaced data from all caches of a process, because a purge must not leave deleted entries in them
//! (DL-2).

use super::Readers;
use super::memory::CacheKey;
use crate::usage;
use rustc_hash::FxHashSet;
use siltstone_core::{PackId, SegmentId, VectorIndexId};
use siltstone_metadata_client::MetadataClient;
use std::sync::Arc;

impl Readers {
    /// Evicts replaced packs and segments from memory.
    pub fn forget(&self, packs: &[PackId], segments: &[SegmentId]) {
        let packs = FxHashSet::from_iter(packs);
        let segments = FxHashSet::from_iter(segments);
        self.packs.memory.forget(|key| match key {
            CacheKey::Pack(id) | CacheKey::Chunk(_, id, ..) => packs.contains(id),
            CacheKey::Footer(id) | CacheKey::OfSegment(id, _) | CacheKey::PlanState(id, _) => {
                segments.contains(id)
            }
            _ => false,
        });
    }

    /// Evicts everything that the newest manifest does not reference, in memory and on disk. Running queries
    /// retain their references.
    pub async fn evict_unreferenced(&self, metadata: &Arc<dyn MetadataClient>) {
        let manifest = metadata.manifest();
        // All kinds of parts share one id counter.
        let mut parts = FxHashSet::default();
        for namespace in manifest.namespaces.values() {
            parts.extend(
                namespace.packs.keys().map(|id| id.0).chain(namespace.segments.keys().map(|id| id.0)),
            );
            parts.extend(namespace.index_segments().map(|built| built.segment.id.0));
            parts.extend(
                namespace.vectors.keys().map(|id| id.0).chain(namespace.vector_indexes.keys().map(|id| id.0)),
            );
        }
        self.packs.memory.forget(|key| {
            !parts.contains(match key {
                CacheKey::GivenUp => return false,
                CacheKey::Footer(id) | CacheKey::OfSegment(id, _) | CacheKey::PlanState(id, _) => &id.0,
                CacheKey::Pack(id) | CacheKey::Chunk(_, id, ..) => &id.0,
                CacheKey::LiveCodes(namespace, chunk, _) => {
                    return manifest
                        .namespace(*namespace)
                        .is_none_or(|found| found.chunks.get(chunk).is_none());
                }
                CacheKey::VectorSet(id) => &id.0,
                CacheKey::VectorRouter(ids) => return ids.iter().any(|id| !parts.contains(&id.0)),
                CacheKey::VectorIndex(id) | CacheKey::VectorSection(id, _) => &id.0,
            })
        });
        self.indexes.graphs.retain(|index| parts.contains(&index.0));
        self.live.sweep_once(&manifest, &self.live.sweep_once(&manifest, &FxHashSet::default()));
        if let Some(cache) = self.packs.disk_cache() {
            cache.sweep_once(metadata.clone()).await;
        }
        // The routers come last, because rebuilding them takes seconds.
        let purged: FxHashSet<_> =
            manifest.delete_requests.values().map(|request| request.namespace).collect();
        let indexes = Arc::clone(&self.indexes);
        let is_purged =
            move |namespace, index: VectorIndexId| purged.contains(&namespace) && !parts.contains(&index.0);
        let forget = move || {
            indexes.namespace_routers.wait();
            indexes.routers.forget(is_purged);
        };
        // This fails only when the runtime shuts down.
        let _ = usage::spawn_blocking(forget).await;
    }
}
