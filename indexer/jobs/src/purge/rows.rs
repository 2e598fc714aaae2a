//! Chooses the packs and segments to rewrite without their deleted rows, one segment per commit.

use super::{PurgeConfig, PurgeError, Purger};
use crate::rewrite::Step;
use crate::seal::SealError;
use siltstone_core::{ChunkId, NamespaceId, PackId, SharedSort};
use siltstone_format::command::DELETE_CHUNKS_MAX;
use siltstone_format::manifest::{
    ChunkList, DeletedRows, Manifest, NamespaceManifest, PackRecord, SegmentRecord,
};
use siltstone_runtime::assignment::Assignment;
use siltstone_runtime::usage;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most bytes of packs in one commit, unless a single pack is larger.
const PACK_BYTES_MAX: u64 = 64 << 20;

/// The inputs of one commit.
struct PurgePlan {
    /// The segments that cover the purged chunks.
    segments: Vec<Arc<SegmentRecord>>,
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
        Self { segments: Vec::from_iter(segment), packs, rows: deleted.within(chunks) }
    }

    /// Plans the purge of a sealed chunk without reading any chunk whose rows are all deleted, as those of a
    /// damaged one may be. Every such chunk in a rewritten pack or segment is dropped too, which in turn
    /// requires its own pack and segment to be rewritten.
    fn without_reading_emptied(namespace: &NamespaceManifest, first: ChunkId) -> Self {
        let emptied = namespace.sealed_chunks().filter(|(_, chunk)| {
            namespace.deleted.of_chunk(chunk.chunk).is_some_and(|rows| rows.count() >= chunk.rows.into())
        });
        let emptied: BTreeSet<ChunkId> = emptied.map(|(_, chunk)| chunk.chunk).collect();
        let mut purged = BTreeSet::from([first]);
        loop {
            let mut packs = Vec::from_iter(namespace.packs.values().cloned());
            packs.retain(|pack| pack.chunks.iter().any(|chunk| purged.contains(&chunk.chunk)));
            let mut segments = Vec::from_iter(namespace.segments.values().cloned());
            segments.retain(|segment| segment.chunks.iter().any(|chunk| purged.contains(&chunk)));
            let packed = packs.iter().flat_map(|pack| pack.chunks.iter().map(|chunk| chunk.chunk));
            let rewritten = packed.chain(segments.iter().flat_map(|segment| segment.chunks.iter()));
            let more = rewritten.filter(|chunk| emptied.contains(chunk) && !purged.contains(chunk));
            let more = Vec::from_iter(more.take(DELETE_CHUNKS_MAX - purged.len()));
            if more.is_empty() {
                let packs = packs.into_iter().map(|pack| (pack.id, pack)).collect();
                return Self { segments, packs, rows: namespace.deleted.within(purged) };
            }
            purged.extend(more);
        }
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
    /// more. A segment that cannot be purged is an error only after the others are done.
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
        let mut outcome = Ok(());
        while let Some(first) = wanted.first().copied() {
            let mut planned = DeletedRows::default();
            match usage::charge(&namespace.name, self.rewrite(id, first, &mut planned)).await {
                Ok(true) => {}
                Ok(false) => {
                    tokio::time::sleep(self.job.retry_policy().retry()).await;
                    continue;
                }
                Err(error) if error.is_caused_by_input() => outcome = Err(error),
                Err(error) => return Err(error.into()),
            }
            wanted.retain(|chunk| *chunk != first && planned.of_chunk(*chunk).is_none());
        }
        Ok(outcome?)
    }

    /// Purges one segment that consists largely of deleted rows, and returns whether there was one.
    pub(super) async fn rewrite_unrequested(&self, assignment: &Assignment) -> Result<bool, PurgeError> {
        let mut round = self.round.lock().await;
        let namespaces = self.job.metadata().manifest().namespaces;
        let mut candidates = namespaces.values().filter(|namespace| {
            !namespace.deleted.is_empty()
                && assignment.contains(namespace.id)
                && !round.backoff.is_waiting(&(namespace.id, None))
        });
        let Some((namespace, first)) =
            candidates.find_map(|namespace| Some((namespace, worthwhile_chunk(namespace, &self.config)?)))
        else {
            return Ok(false);
        };
        let _pause =
            if namespace.vector_fields.is_empty() { None } else { Some(self.vector_indexer.pause().await) };
        let mut planned = DeletedRows::default();
        let outcome = usage::charge(&namespace.name, self.rewrite(namespace.id, first, &mut planned)).await;
        if outcome.as_ref().is_err_and(SealError::is_caused_by_input) {
            round.backoff.note([(namespace.id, None)]);
        }
        Ok(outcome.map(|_| true)?)
    }

    /// Purges a sealed chunk and others of its segment, and sets `planned` to the rows of the attempt.
    /// Returns false after a conflicting commit.
    async fn rewrite(
        &self,
        id: NamespaceId,
        first: ChunkId,
        planned: &mut DeletedRows,
    ) -> Result<bool, SealError> {
        let _turn = self.rewriter.turn().await;
        let manifest = &self.job.metadata().manifest();
        let Some(namespace) =
            manifest.namespace(id).filter(|namespace| namespace.deleted.of_chunk(first).is_some())
        else {
            return Ok(true);
        };
        let pack_bytes_max = PACK_BYTES_MAX.min(self.rewriter.config.input_bytes_max());
        let mut plan = PurgePlan::of(namespace, first, pack_bytes_max);
        let mut outcome = self.execute(manifest, id, &plan).await;
        if matches!(&outcome, Err(SealError::View(error)) if error.is_damage()) {
            let wider = PurgePlan::without_reading_emptied(namespace, first);
            outcome = self.execute(manifest, id, &wider).await;
            if outcome.is_ok() {
                plan = wider;
            }
        }
        *planned = plan.rows;
        outcome
    }

    async fn execute(
        &self,
        manifest: &Manifest,
        id: NamespaceId,
        plan: &PurgePlan,
    ) -> Result<bool, SealError> {
        let mut steps = Vec::new();
        for pack in plan.packs.values() {
            steps.push((id, Step::Packs { inputs: vec![pack.clone()], split_ns: None }));
        }
        for segment in &plan.segments {
            steps.push((id, Step::Rebuild { inputs: vec![segment.clone()], split_ns: None }));
        }
        self.rewriter.rewrite_without(manifest, steps, &plan.rows).await
    }
}
