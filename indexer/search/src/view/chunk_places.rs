//! Finds the pack of a sealed chunk, and the time range of a vector index. Most queries look up no chunk or a
//! few, so a table of all chunks is built only after many lookups.

use rustc_hash::FxHashMap;
use siltstone_core::{ChunkId, VectorIndexId};
use siltstone_format::manifest::{NamespaceManifest, PackRecord, VectorIndexRecord};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// The table is built once lookups have searched this many packs.
const SEARCHED_PACKS_MAX: usize = 128;

#[derive(Default)]
pub(super) struct ChunkPlaces {
    /// The packs, ordered by their first chunk.
    packs: OnceLock<Vec<(ChunkId, Arc<PackRecord>)>>,
    searched: AtomicUsize,
    table: OnceLock<FxHashMap<ChunkId, usize>>,
    index_bounds: OnceLock<FxHashMap<VectorIndexId, (i64, i64)>>,
}

/// `namespace` must be the same in every call.
impl ChunkPlaces {
    /// Returns the first and last timestamp of the chunks of a vector index.
    pub(super) fn index_bounds(&self, namespace: &NamespaceManifest, index: VectorIndexId) -> (i64, i64) {
        let of_all = || {
            let chunks = namespace.sealed_chunks().map(|(_, chunk)| (chunk.chunk, chunk));
            let chunks: FxHashMap<_, _> = chunks.filter(|(_, chunk)| chunk.rows > 0).collect();
            let bounds_of = |record: &VectorIndexRecord| {
                let own = record.chunks.iter().filter_map(|chunk| chunks.get(&chunk));
                own.fold((i64::MAX, i64::MIN), |(first, last), chunk| {
                    (chunk.timestamp_min_ns.min(first), chunk.timestamp_max_ns.max(last))
                })
            };
            namespace.vector_indexes.values().map(|record| (record.id, bounds_of(record))).collect()
        };
        self.index_bounds.get_or_init(of_all).get(&index).copied().unwrap_or((i64::MIN, i64::MAX))
    }

    pub(super) fn pack_of(&self, namespace: &NamespaceManifest, chunk: ChunkId) -> Option<&PackRecord> {
        let packs = self.packs.get_or_init(|| {
            let mut packs: Vec<_> = namespace
                .packs
                .values()
                .filter_map(|pack| Some((pack.chunks.iter().next()?.chunk, pack.clone())))
                .collect();
            packs.sort_unstable_by_key(|(first, _)| *first);
            packs
        });
        // The chunk ranges of packs seldom overlap, so the first pack that is tried usually has the chunk.
        for (_, pack) in packs[..packs.partition_point(|(first, _)| *first <= chunk)].iter().rev() {
            if self.table.get().is_some()
                || self.searched.fetch_add(1, Ordering::Relaxed) >= SEARCHED_PACKS_MAX
            {
                let all = || {
                    packs
                        .iter()
                        .enumerate()
                        .flat_map(|(at, (_, pack))| pack.chunks.iter().map(move |chunk| (chunk.chunk, at)))
                        .collect()
                };
                return self.table.get_or_init(all).get(&chunk).map(|at| &*packs[*at].1);
            }
            if pack.chunks.get(chunk).is_some() {
                return Some(pack);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{NamespaceId, ObjectId, PackId};
    use siltstone_format::manifest::{PackChunk, PackChunks};

    #[test]
    fn interleaved_packs_are_found_before_and_after_the_table_is_built() {
        let mut namespace = NamespaceManifest::new(NamespaceId(1), "shop".into(), 0);
        for id in 0..3 {
            let chunk = |chunk| PackChunk {
                chunk: ChunkId(chunk),
                rows: 1,
                end_offset: 1,
                timestamp_min_ns: 0,
                timestamp_max_ns: 0,
                body_bytes: 1,
            };
            let chunks = PackChunks::new(&(id..400).step_by(4).map(chunk).collect::<Vec<_>>()).unwrap();
            let pack = PackRecord {
                id: PackId(id),
                object: ObjectId(1),
                range: Default::default(),
                footer: Default::default(),
                chunks,
            };
            namespace.packs.insert_mut(pack.id, Arc::new(pack));
        }
        let places = ChunkPlaces::default();
        for chunk in 0..400 {
            assert_eq!(
                places.pack_of(&namespace, ChunkId(chunk)).map(|pack| pack.id.0),
                Some(chunk % 4).filter(|id| *id < 3),
                "{chunk}"
            );
        }
        assert!(places.table.get().is_some());
    }
}
