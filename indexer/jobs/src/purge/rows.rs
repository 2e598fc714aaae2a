//! Chooses the packs and segments to rewrite without their deleted rows, one segment per commit.

use super::{PurgeConfig, PurgeError, Purger};
use crate::rewrite::Step;
use siltstone_core::{ChunkId, NamespaceId, PackId, SharedSort};
use siltstone_format::command::DELETE_CHUNKS_MAX;
use siltstone_format::manifest::{ChunkList, DeletedRows, NamespaceManifest, PackRecord, SegmentRecord};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::usage;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most bytes of packs in one commit, unless a single pack is larger.
const PACK_BYTES_MAX: u64 = 64 << 20;

/// The inputs of one commit.
struct PurgePlan {
    /// The segment that covers the purged chunks, if there is one.
    segment: Option<Arc<SegmentRecord>>,
    packs: BTreeMap<PackId, Arc<PackRecord>>,
    rows: DeletedRows,
}

impl PurgePlan {
    /// Plans the purge of a sealed chunk, and of as many others in its segment as the limits allow.
    fn of(namespace: &NamespaceManifest, first: ChunkId, pack_bytes_max: u64) -> Self {
        let segment = namespace
            .segments
            .values()
            .find(|segment| segment.chunks.iter().any(|chunk| chunk == first))
            .cloned();
        let deleted = segment.as_ref().map_or_else(
            || namespace.deleted.within([first]),
            |segment| namespace.deleted.within(segment.chunks.iter()),
        );
        let places = namespace
            .packs
            .values()
            .flat_map(|pack| pack.chunks.iter().map(move |chunk| (chunk.chunk, pack)));
        let mut places: Vec<_> = places.filter(|(chunk, _)| deleted.of_chunk(*chunk).is_some()).collect();
        places.shared_sort_by_key(|(chunk, _)| *chunk != first);
        let (mut packs, mut bytes, mut chunks) = (BTreeMap::new(), 0, Vec::new());
        for (chunk, pack) in places.into_iter().take(DELETE_CHUNKS_MAX) {
            if !packs.contains_key(&pack.id)
                && (packs.is_empty() || bytes + u64::from(pack.range.len) <= pack_bytes_max)
            {
                bytes += u64::from(pack.range.len);
                packs.insert(pack.id, pack.clone());
            }
            chunks.extend(packs.contains_key(&pack.id).then_some(chunk));
        }
        Self { segment, packs, rows: deleted.within(chunks) }
    }
}

/// Returns a chunk with deleted rows whose segment is worth rewriting without a request.
fn worthwhile_chunk(namespace: &NamespaceManifest, config: &PurgeConfig) -> Option<ChunkId> {
    let deleted_in = |chunks: &ChunkList| {
        chunks
            .iter()
            .filter_map(|chunk| namespace.deleted.of_chunk(chunk))
            .map(|rows| u64::from(rows.count()))
            .sum::<u64>()
    };
    let is_large_share = |deleted: u64, rows: u64| deleted.saturating_mul(config.deleted_share) >= rows;
    // A purge removes the vector indexes of its chunks, and rebuilding one may cost far more than the
    // segment.
    let intact = namespace
        .vector_indexes
        .values()
        .filter(|index| !is_large_share(deleted_in(&index.chunks), index.vectors.into()));
    let protected: BTreeSet<ChunkId> = intact.flat_map(|index| index.chunks.iter()).collect();
    namespace.segments.values().find_map(|segment| {
        let deleted = Some(deleted_in(&segment.chunks))
            .filter(|deleted| *deleted >= config.deleted_rows_min && is_large_share(*deleted, segment.rows));
        let chunks = || segment.chunks.iter().filter(|chunk| namespace.deleted.of_chunk(*chunk).is_some());
        deleted.filter(|_| !chunks().any(|chunk| protected.contains(&chunk))).and_then(|_| chunks().next())
    })
}

impl Purger {
    /// Purges all sealed rows of a namespace that are deleted now. It ends even if updates keep deleting
    /// more.
    pub(super) async fn rewrite_namespace(&self, id: NamespaceId) -> Result<(), PurgeError> {
        let Some(namespace) = self.job.metadata().manifest().namespace(id).cloned() else { return Ok(()) };
        let mut wanted: BTreeSet<_> = namespace
            .deleted
            .iter()
            .map(|(chunk, _)| chunk)
            .filter(|chunk| !namespace.chunks.contains_key(chunk))
            .collect();
        let _pause =
            if namespace.vector_fields.is_empty() { None } else { Some(self.vector_indexer.pause().await) };
        while let Some(first) = wanted.first().copied() {
            match usage::charge(&namespace.name, self.rewrite(id, first)).await? {
                Some(purged) => wanted.retain(|chunk| *chunk != first && purged.of_chunk(*chunk).is_none()),
                None => tokio::time::sleep(self.job.retry_policy().retry()).await,
            }
        }
        Ok(())
    }

    /// Purges one segment that consists largely of deleted rows, and returns whether there was one.
    pub(super) async fn rewrite_unrequested(&self, assignment: &Assignment) -> Result<bool, PurgeError> {
        let _round = self.round.lock().await;
        let namespaces = self.job.metadata().manifest().namespaces;
        let mut candidates = namespaces
            .values()
            .filter(|namespace| !namespace.deleted.is_empty() && assignment.contains(namespace.id));
        let Some((namespace, first)) =
            candidates.find_map(|namespace| Some((namespace, worthwhile_chunk(namespace, &self.config)?)))
        else {
            return Ok(false);
        };
        let _pause =
            if namespace.vector_fields.is_empty() { None } else { Some(self.vector_indexer.pause().await) };
        usage::charge(&namespace.name, self.rewrite(namespace.id, first)).await.map(|_| true)
    }

    /// Purges a sealed chunk and others of its segment. Returns the purged rows, or `None` after a
    /// conflicting commit.
    async fn rewrite(&self, id: NamespaceId, first: ChunkId) -> Result<Option<DeletedRows>, PurgeError> {
        let _turn = self.rewriter.turn().await;
        let manifest = &self.job.metadata().manifest();
        let Some(namespace) =
            manifest.namespace(id).filter(|namespace| namespace.deleted.of_chunk(first).is_some())
        else {
            return Ok(Some(DeletedRows::default()));
        };
        let pack_bytes_max = PACK_BYTES_MAX.min(self.rewriter.config.input_bytes_max());
        let PurgePlan { segment, packs, rows } = PurgePlan::of(namespace, first, pack_bytes_max);
        let packs = packs.into_values().map(|pack| Step::Packs { inputs: vec![pack], split_ns: None });
        let segment = segment.map(|segment| Step::Rebuild { inputs: vec![segment], split_ns: None });
        let steps = packs.chain(segment).map(|step| (id, step)).collect();
        Ok(self.rewriter.rewrite_without(manifest, steps, &rows).await?.then_some(rows))
    }
}
