//! The vector indexes of one field in a list of namespaces, with their cached headers and sections.
//!
//! Searches in many namespaces share this for up to a second. Otherwise each would take and release thousands
//! of references, whose counters all cores write to.

use bytes::Bytes;
use parking_lot::RwLock;
use siltstone_core::{ChunkId, NamespaceId, VectorIndexId};
use siltstone_format::manifest::{NamespaceManifest, VectorIndexRecord};
use siltstone_runtime::read::{LiveCodes, OpenedIndex};
use siltstone_vector::clustered::IndexSummary;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// The indexes are looked up again after this long, so that the memory cache sees them in use.
const SHARING_TIME_MAX: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct FieldIndexes {
    pub(crate) field: String,
    pub(crate) indexes: Vec<FieldIndex>,
    /// For each namespace, the sealed rows that are in none of its indexes.
    pub(crate) unindexed: Vec<u64>,
    pub(crate) live: Vec<LiveChunk>,
}

/// An unsealed chunk.
pub(crate) struct LiveChunk {
    pub(crate) id: ChunkId,
    /// The position of its namespace.
    pub(crate) view: usize,
    pub(crate) rows: u16,
    /// Its first and last timestamp.
    pub(crate) bounds_ns: (i64, i64),
    pub(super) next_offset: u16,
    pub(super) codes: OnceLock<Weak<LiveCodes>>,
}

pub(crate) struct FieldIndex {
    pub(crate) id: VectorIndexId,
    pub(crate) namespace: NamespaceId,
    /// A copy, which saves a cache miss.
    pub(crate) vectors: u32,
    /// The position of its namespace.
    pub(crate) view: usize,
    /// The stored rows of its namespace.
    pub(crate) namespace_rows: u64,
    pub(crate) record: Arc<VectorIndexRecord>,
    pub(crate) opened: OnceLock<(Arc<OpenedIndex>, IndexSummary)>,
    /// By [`Section`](siltstone_vector::clustered::Section).
    pub(crate) sections: [OnceLock<Bytes>; 2],
    /// One bit for each row that is not deleted.
    pub(crate) visible: OnceLock<Arc<[u64]>>,
    /// The first and last timestamp of its chunks.
    pub(super) bounds_ns: OnceLock<(i64, i64)>,
}

impl FieldIndex {
    pub(crate) fn new(view: usize, namespace: &NamespaceManifest, record: &Arc<VectorIndexRecord>) -> Self {
        Self {
            id: record.id,
            namespace: namespace.id,
            vectors: record.vectors,
            view,
            namespace_rows: namespace.totals.rows,
            record: Arc::clone(record),
            opened: OnceLock::new(),
            sections: Default::default(),
            visible: OnceLock::new(),
            bounds_ns: OnceLock::new(),
        }
    }

    pub(crate) fn set_opened(&self, opened: Arc<OpenedIndex>) {
        let summary = opened.index.summary();
        _ = self.opened.set((opened, summary));
    }
}

/// The indexes of the first field that was searched.
#[derive(Default)]
pub(super) struct SharedIndexes(RwLock<Option<Arc<FieldIndexes>>>);

impl SharedIndexes {
    pub(super) fn get(&self, field: &str) -> Option<Arc<FieldIndexes>> {
        self.0.read().clone().filter(|indexes| indexes.field == field)
    }

    /// Sharing ends early at an eviction, because only the memory cache accounts for the indexes, and a purge
    /// must release them (DL-2).
    pub(super) fn share(
        self: &Arc<Self>,
        indexes: &Arc<FieldIndexes>,
        runtime: &Handle,
        mut evictions: watch::Receiver<()>,
    ) {
        if !Arc::ptr_eq(self.0.write().get_or_insert_with(|| Arc::clone(indexes)), indexes) {
            return;
        }
        let shared = Arc::downgrade(self);
        runtime.spawn(async move {
            let _ = tokio::time::timeout(SHARING_TIME_MAX, evictions.changed()).await;
            drop(shared.upgrade().and_then(|shared| shared.0.write().take()));
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn indexes_are_released_at_an_eviction_or_after_a_while() {
        let (shared, evictions) = (Arc::<SharedIndexes>::default(), watch::Sender::new(()));
        let indexes = Arc::new(FieldIndexes { field: "text".to_owned(), ..FieldIndexes::default() });
        for is_evicted in [true, false] {
            shared.share(&indexes, &Handle::current(), evictions.subscribe());
            sleep(SHARING_TIME_MAX / 4).await;
            assert!(shared.get("text").is_some() && shared.get("image").is_none());
            evictions.send_if_modified(|()| is_evicted);
            sleep(if is_evicted { SHARING_TIME_MAX / 4 } else { SHARING_TIME_MAX }).await;
            assert_eq!(Arc::strong_count(&indexes), 1);
        }
    }
}
