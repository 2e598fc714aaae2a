//! A view pins one manifest version and the data that it references. A query runs on exactly one view.
//!
//! Opening a view loads the segments and live slices of the requested namespaces. Rows are fetched when a result needs them. Not handled here:
//! query execution (`query`) and authorization (`native` and `logql`).

mod chunks;
mod entry_vectors;
mod follow;
mod namespace;
mod pins;
mod reservation;
mod scatter;

pub use follow::TailCursor;
pub use namespace::NamespaceView;

pub(crate) use reservation::Reservation;

use futures::future::try_join_all;
use futures::stream::{self, StreamExt, TryStreamExt};
use pins::{PinId, PinnedMemory, QueryMemoryPool};
use scatter::{Placement, SegmentSplit};
use siltstone_core::{CommitToken, ModelId};
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_runtime::read::{LiveRows, MemoryUsage, PackCache, ReadError, Readers, SegmentCache, VectorIndexCache, VectorSet, VectorSetCache};
use siltstone_runtime::storage::DiskCache;
use siltstone_store::ObjectStore;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The number of namespaces of one view that are read concurrently.
const NAMESPACES_AT_ONCE: usize = 32;

/// Memory limits for views.
#[derive(Clone, Copy, Debug)]
pub struct ViewConfig {
    /// Bytes of opened segments.
    pub segment_bytes_max: u64,
    /// Bytes of decoded chunks of packs.
    pub chunk_bytes_max: u64,
    /// Bytes of opened entry vector indexes.
    pub index_bytes_max: u64,
    /// Bytes of opened sets of pattern vectors.
    pub vector_set_bytes_max: u64,
    /// Bytes of segments and live rows held open by all running queries, including cached ones.
    pub query_bytes_max: u64,
    /// A view whose opened segments fit into this many bytes uses the locally available ones. Larger views are searched on all indexers in parallel.
    pub small_view_bytes_max: u64,
    /// Bytes of the entries of one result.
    pub answer_bytes_max: u64,
    /// How long a query waits for its requested commit, and for memory.
    pub min_commit_wait_ms: u64,
}

impl Default for ViewConfig {
    fn default() -> Self {
        Self {
            segment_bytes_max: 1 << 30,
            chunk_bytes_max: 256 << 20,
            index_bytes_max: 1 << 30,
            vector_set_bytes_max: 256 << 20,
            query_bytes_max: u64::MAX,
            small_view_bytes_max: 128 << 20,
            answer_bytes_max: u64::MAX,
            min_commit_wait_ms: 10_000,
        }
    }
}

/// Opens views.
#[derive(Clone)]
pub struct Views {
    inner: Arc<Inner>,
}

struct Inner {
    config: ViewConfig,
    metadata: Arc<dyn MetadataClient>,
    segments: Arc<SegmentCache>,
    packs: Arc<PackCache>,
    vector_sets: Arc<VectorSetCache>,
    indexes: Arc<VectorIndexCache>,
    live: Arc<LiveRows>,
    pins: Arc<QueryMemoryPool>,
    /// Unset in a standalone process.
    placement: OnceLock<Arc<Placement>>,
}

/// One version of some namespaces.
pub struct View {
    /// The manifest's version.
    pub token: CommitToken,
    /// The manifest.
    pub manifest: Manifest,
    /// The requested namespaces that exist, in request order.
    pub namespaces: Vec<NamespaceView>,
    /// The requested namespaces that do not exist. They are treated as empty.
    pub unknown: Vec<String>,
    /// The time since the last contact with the metadata group when the view was opened.
    pub age: Duration,
}

/// The data that a view covers and the indexers that searched it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SearchStats {
    /// Entries, matching or not.
    pub entries: u64,
    /// The entries that are not sealed yet.
    pub live_entries: u64,
    /// Segments.
    pub segments: u64,
    /// The number of indexers that searched part of it, including this one.
    pub indexers: u32,
    /// The number of parts sent to another indexer because the first was slow or unavailable.
    pub retries: u32,
}

impl View {
    /// Returns the search statistics so far.
    #[must_use]
    pub fn searched(&self) -> SearchStats {
        let (mut searched, mut peers) = (SearchStats::default(), BTreeSet::new());
        for namespace in &self.namespaces {
            let answered = namespace.gather.as_ref().map(|gather| gather.answered()).unwrap_or_default();
            searched.entries += namespace.manifest().totals.rows;
            searched.live_entries += namespace.live_rows;
            searched.segments += namespace.manifest().totals.segments;
            searched.retries += answered.retries;
            peers.extend(answered.peers);
        }
        SearchStats { indexers: 1 + peers.len() as u32, ..searched }
    }

    /// Resets the result memory before the next part of a response that is sent in parts.
    pub(crate) fn begin_part(&self) {
        self.namespaces.iter().for_each(NamespaceView::begin_part);
    }
}

impl Views {
    /// Views over a store.
    #[must_use]
    pub fn new(config: ViewConfig, metadata: Arc<dyn MetadataClient>, store: Arc<dyn ObjectStore>, live: Arc<LiveRows>) -> Self {
        Self::with_cache(config, metadata, store, None, live)
    }

    /// Like `new`, but reads through the disk cache if there is one.
    pub fn with_cache(
        config: ViewConfig,
        metadata: Arc<dyn MetadataClient>,
        store: Arc<dyn ObjectStore>,
        cache: Option<DiskCache>,
        live: Arc<LiveRows>,
    ) -> Self {
        let store = cache.clone().map_or(store, |cache| Arc::new(cache));
        let segments = Arc::new(SegmentCache::new(store.clone(), config.segment_bytes_max));
        let vector_sets = Arc::new(VectorSetCache::new(store.clone(), config.vector_set_bytes_max));
        let indexes = Arc::new(VectorIndexCache::new(store.clone(), config.index_bytes_max));
        let packs = Arc::new(PackCache::new(store, cache, config.chunk_bytes_max));
        let pins = Arc::new(QueryMemoryPool::new(config.query_bytes_max, config.answer_bytes_max));
        Self { inner: Arc::new(Inner { config, metadata, segments, packs, vector_sets, indexes, live, pins, placement: OnceLock::new() }) }
    }

    /// Opens the newest view of these namespaces that covers `min_commit`.
    pub async fn open(&self, names: &[String], min_commit: Option<CommitToken>) -> Result<View, ReadError> {
        let manifest = self.manifest(min_commit).await?;
        self.open_at(&manifest, names).await
    }

    /// Opens a view of these namespaces at the given manifest version.
    pub async fn open_at(&self, manifest: &Manifest, names: &[String]) -> Result<View, ReadError> {
        let (mut known, mut unknown) = (Vec::new(), Vec::new());
        for (at, name) in names.iter().enumerate() {
            if names[..at].contains(name) {
                continue;
            }
            match manifest.namespace_by_name(name) {
                Some(namespace) => known.push(namespace),
                None => unknown.push(name.clone()),
            }
        }
        let (known, age) = (self.split(&known), self.inner.metadata.manifest_age());
        let pinned = self.pin(&known).await?;
        let opening: Vec<_> = known.into_iter().map(|namespace| self.open_namespace(manifest, namespace, pinned.clone())).collect();
        let namespaces = self.side_by_side(opening).await?;
        Ok(View { token: manifest.token(), manifest: manifest.clone(), namespaces, unknown, age })
    }

    /// Reserves memory for everything that a view of these namespaces holds open.
    async fn pin(&self, namespaces: &[SegmentSplit]) -> Result<Arc<PinnedMemory>, ReadError> {
        let mut wanted = Vec::new();
        for SegmentSplit { namespace, here, .. } in namespaces {
            wanted.push((PinId::Live(namespace.id), live_bytes(namespace)));
            wanted.extend(here.iter().map(|record| (PinId::Segment(record.id), SegmentCache::memory_bytes(record))));
        }
        Ok(Arc::new(self.inner.pins.pin(wanted, Duration::from_millis(self.inner.config.min_commit_wait_ms)).await?))
    }

    /// Returns the newest manifest, waiting until it covers `min_commit`.
    ///
    /// # Errors
    /// [`ReadError::Behind`] if the commit does not arrive in time.
    pub async fn manifest(&self, min_commit: Option<CommitToken>) -> Result<Manifest, ReadError> {
        let Some(token) = min_commit else {
            return Ok(self.inner.metadata.manifest());
        };
        let waited_ms = self.inner.config.min_commit_wait_ms;
        match tokio::time::timeout(Duration::from_millis(waited_ms), self.inner.metadata.wait_for_commit(token)).await {
            Ok(manifest) => Ok(manifest?),
            Err(_) => Err(ReadError::Behind { token, newest: self.inner.metadata.manifest().token(), waited_ms }),
        }
    }

    /// Returns the memory usage by purpose.
    pub fn held(&self) -> [(&'static str, MemoryUsage); 6] {
        let Inner { segments, packs, vector_sets, indexes, live, pins, .. } = self.inner.as_ref();
        [
            ("live_rows", live.held()),
            ("chunks", packs.held()),
            ("segments", segments.held()),
            ("vector_indexes", indexes.held()),
            ("vector_sets", vector_sets.held()),
            ("queries", pins.held()),
        ]
    }

    /// The readers behind these views, for background jobs to share.
    #[must_use]
    pub fn readers(&self) -> Readers {
        let Inner { live, packs, segments, vector_sets, indexes, .. } = self.inner.as_ref();
        Readers { live: live.clone(), packs: packs.clone(), segments: segments.clone(), vector_sets: vector_sets.clone(), indexes: indexes.clone() }
    }

    /// Opens a model's pattern vectors for one namespace of a view.
    pub async fn pattern_vectors(&self, view: &View, namespace: &NamespaceView, model: &ModelId) -> Result<Vec<VectorSet>, ReadError> {
        let records = namespace.manifest().vectors.values().filter(|record| record.model == *model);
        let opening: Vec<_> = records.map(|record| self.inner.vector_sets.open_named(&view.manifest, record)).collect();
        try_join_all(opening).await
    }

    /// Opens a model's pattern vectors for all namespaces of a view, in order.
    pub(crate) async fn pattern_vectors_by_namespace(&self, view: &View, model: &ModelId) -> Result<Vec<Vec<VectorSet>>, ReadError> {
        self.side_by_side(view.namespaces.iter().map(|namespace| self.pattern_vectors(view, namespace, model)).collect()).await
    }

    /// Runs one read per namespace, concurrently.
    async fn side_by_side<T>(&self, reads: Vec<impl Future<Output = Result<T, ReadError>>>) -> Result<Vec<T>, ReadError> {
        stream::iter(reads).buffered(NAMESPACES_AT_ONCE).try_collect().await.inspect_err(|error| self.inner.packs.forget_damaged(error))
    }

    /// The metadata group behind these views.
    #[must_use]
    pub fn metadata(&self) -> &Arc<dyn MetadataClient> {
        &self.inner.metadata
    }
}

/// Estimates the memory used by the unsealed rows of a namespace.
fn live_bytes(namespace: &NamespaceManifest) -> u64 {
    const ROW_BYTES: u64 = 64;
    namespace.chunks.values().map(|chunk| chunk.body_bytes + ROW_BYTES * u64::from(chunk.rows)).sum()
}
