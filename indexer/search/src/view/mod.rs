//! A view pins one manifest version and the data that it references. A query runs on exactly one view.
//!
//! Opening a view reads nothing. Segments and live rows are loaded when a plan needs them, and rows are
//! fetched when a result does. Not handled here: query execution (`executor`) and
//! authorization (`native` and `logql`).

mod chunk_places;
mod chunks;
mod entry_vectors;
mod field_indexes;
mod follow;
mod hedge;
mod index;
mod leaves;
mod live;
mod namespace;
mod namespace_summaries;
mod pins;
mod placement;
mod prefetch;
mod resolved;
mod result_memory;
mod slices;
mod streams;

pub use follow::TailCursor;
pub use namespace::NamespaceView;

pub(crate) use field_indexes::{FieldIndex, FieldIndexes, LiveChunk};
pub(crate) use leaves::{LeafRef, ViewContext};
pub(crate) use namespace::LastChunk;
pub(crate) use placement::{Placement, ViewSize};
pub(crate) use prefetch::PackReads;
pub(crate) use resolved::ResolvedNamespaces;
pub(crate) use result_memory::StateReservation;

use futures::future::try_join_all;
use futures::stream::{self, StreamExt, TryStreamExt};
use pins::LeafPins;
use quick_cache::sync::Cache;
use resolved::NamespaceResolver;
use siltstone_core::{CommitToken, ModelId, SegmentId};
use siltstone_format::manifest::{DeletedRows, Manifest, NamespaceManifest, SegmentRecord};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_runtime::memory::{MemoryPool, MemoryShares, MemoryUse};
use siltstone_runtime::read::{
    LiveRows, MemoryCache, MemoryUsage, PackCache, PartReader, ReadError, Readers, SegmentCache,
    VectorIndexCache, VectorSet, VectorSetCache,
};
use siltstone_runtime::storage::DiskCache;
use siltstone_runtime::usage::StageTimer;
use siltstone_store::ObjectStore;
use siltstone_vector::IndexLayout;
use std::num::NonZero;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use streams::StreamSlots;
use tokio::sync::{Semaphore, SemaphorePermit};

/// All queries together get twice as many additional threads as one query may use, and at least this many,
/// because some only wait for reads.
const HELPERS_MIN: usize = 8;

/// The number of segments whose time bounds are cached.
const BOUNDS_MAX: usize = 1 << 16;

/// The number of segments whose deleted rows are cached. An entry outlives its segment until it is evicted.
const DELETED_MAX: usize = 1 << 10;

/// The number of namespaces of one view that are read concurrently.
const NAMESPACES_AT_ONCE: usize = 32;

/// Limits for views and the queries on them.
#[derive(Clone, Copy, Debug)]
pub struct ViewConfig {
    /// Bytes of the cache of segment pages, columns, chunks and vectors, together with the live rows.
    pub cache_bytes_max: u64,
    /// A view whose opened segments fit into this many bytes uses the locally available ones. Larger views
    /// are searched on all indexers in parallel.
    pub small_view_bytes_max: u64,
    /// Bytes of the entries of one result.
    pub result_bytes_max: u64,
    /// How long a query waits for its requested commit.
    pub min_commit_wait_ms: u64,
    /// The number of threads of one query.
    pub threads: usize,
    /// Work on fewer rows than this is not split across threads.
    pub split_rows: u64,
    /// Bytes of one thread's aggregation state. A larger aggregation uses sketches, and then several passes.
    pub state_bytes_max: u64,
    /// How the vector indexes of undeclared fields are searched.
    pub vector_layout: IndexLayout,
}

impl Default for ViewConfig {
    fn default() -> Self {
        Self {
            cache_bytes_max: 2 << 30,
            small_view_bytes_max: 128 << 20,
            result_bytes_max: u64::MAX,
            min_commit_wait_ms: 10_000,
            threads: std::thread::available_parallelism().map_or(1, NonZero::get),
            split_rows: 1 << 17,
            state_bytes_max: 256 << 20,
            vector_layout: IndexLayout::default(),
        }
    }
}

/// A namespace and some of its segments, each with the rows that are deleted in a peer's view.
pub(crate) type NamespaceSegments = (Arc<NamespaceManifest>, Vec<(Arc<SegmentRecord>, DeletedRows)>);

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
    memory: Arc<MemoryPool>,
    query_pins: Arc<LeafPins>,
    lookup_pins: Arc<LeafPins>,
    streams: StreamSlots,
    /// The first and last timestamp of segments. Computing them walks all chunks of a namespace.
    bounds_ns: Cache<SegmentId, (i64, i64)>,
    /// The deleted rows of segments, each with the version of the namespace's set that they were taken from.
    deleted: Cache<SegmentId, (u64, DeletedRows)>,
    resolver: NamespaceResolver,
    helpers: Semaphore,
    /// Unset in a standalone process.
    placement: OnceLock<Arc<Placement>>,
}

/// One version of some namespaces.
pub struct View {
    /// The manifest's version.
    pub token: CommitToken,
    /// The manifest.
    pub manifest: Arc<Manifest>,
    /// The requested namespaces that exist, in request order.
    pub namespaces: Vec<NamespaceView>,
    /// The requested namespaces that do not exist. They are treated as empty.
    pub unknown: Vec<String>,
    /// The time since the last contact with the metadata group when the view was opened.
    pub age: Duration,
    stats: SearchStats,
    pub(crate) context: Arc<ViewContext>,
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

impl SearchStats {
    /// Sums namespaces, each with its live rows.
    fn of<'a>(namespaces: impl Iterator<Item = (&'a Arc<NamespaceManifest>, u64)>) -> Self {
        let mut stats = Self::default();
        for (namespace, live_rows) in namespaces {
            stats.entries += namespace.visible_rows();
            stats.live_entries += live_rows;
            stats.segments += namespace.totals.segments;
        }
        stats
    }
}

impl View {
    /// Returns the search statistics so far.
    #[must_use]
    pub fn searched(&self) -> SearchStats {
        let peer_stats = self.context.peer_stats.lock();
        SearchStats { indexers: 1 + peer_stats.peers.len() as u32, retries: peer_stats.retries, ..self.stats }
    }

    /// Resets the result memory before the next part of a response that is sent in parts.
    pub(crate) fn begin_part(&self) {
        self.context.results.begin_part();
    }

    /// Counts the entries that were read since `begin_part` as retained until the query ends.
    pub(crate) fn keep_part(&self) {
        self.context.results.keep_part();
    }
}

impl Views {
    /// Views over a store.
    #[must_use]
    pub fn new(
        config: ViewConfig,
        metadata: Arc<dyn MetadataClient>,
        store: Arc<dyn ObjectStore>,
        live: Arc<LiveRows>,
    ) -> Self {
        Self::with_cache(config, MemoryShares::default(), metadata, store, None, live)
    }

    /// Like `new`, but with a limited memory pool, and reads through the disk cache if there is one.
    pub fn with_cache(
        config: ViewConfig,
        shares: MemoryShares,
        metadata: Arc<dyn MetadataClient>,
        store: Arc<dyn ObjectStore>,
        cache: Option<DiskCache>,
        live: Arc<LiveRows>,
    ) -> Self {
        let (memory, reader) = (
            Arc::new(MemoryCache::new(config.cache_bytes_max)),
            PartReader { store: store.clone(), disk_cache: cache.clone(), damaged: Arc::default() },
        );
        let pool = MemoryPool::new(shares, memory.clone(), live.clone());
        let store = cache.map_or(store, |cache| Arc::new(cache));
        let vector_sets = Arc::new(VectorSetCache::new(store, reader.damaged.clone(), memory.clone()));
        let indexes = Arc::new(VectorIndexCache::new(reader.clone(), memory.clone()));
        let (segments, packs) = (
            Arc::new(SegmentCache::new(reader.clone(), memory.clone())),
            Arc::new(PackCache::new(reader, memory)),
        );
        let (bounds_ns, helpers, placement) =
            (Cache::new(BOUNDS_MAX), Semaphore::new(HELPERS_MIN.max(2 * config.threads)), OnceLock::new());
        Self {
            inner: Arc::new(Inner {
                config,
                metadata,
                segments,
                packs,
                vector_sets,
                indexes,
                live,
                query_pins: LeafPins::new(pool.clone(), MemoryUse::Leaves),
                lookup_pins: LeafPins::new(pool.clone(), MemoryUse::Lookups),
                streams: StreamSlots::new(pool.clone()),
                memory: pool,
                bounds_ns,
                deleted: Cache::new(DELETED_MAX),
                resolver: NamespaceResolver::default(),
                helpers,
                placement,
            }),
        }
    }

    /// Opens the newest view of these namespaces that covers `min_commit`.
    pub async fn open(&self, names: &[String], min_commit: Option<CommitToken>) -> Result<View, ReadError> {
        let manifest = self.manifest(min_commit).await?;
        Ok(self.open_at(&manifest, names))
    }

    /// Opens a view of these namespaces at the given manifest version.
    #[must_use]
    pub fn open_at(&self, manifest: &Manifest, names: &[String]) -> View {
        self.open_with(&self.inner.query_pins, manifest.clone(), self.resolve(manifest, names))
    }

    /// Opens the newest view of names that were resolved before, at a version that covers the query's commit.
    pub(crate) fn open_resolved(&self, names: &[String], mut resolved: Arc<ResolvedNamespaces>) -> View {
        let manifest = self.inner.metadata.manifest();
        if resolved.token != manifest.token() {
            resolved = self.resolve(&manifest, names);
        }
        self.open_with(&self.inner.query_pins, manifest, resolved)
    }

    /// Like [`open_at`](Self::open_at), for the id lookups of a write, which never wait for queries.
    #[must_use]
    pub fn open_for_lookup(&self, manifest: &Manifest, name: &str) -> View {
        self.open_with(&self.inner.lookup_pins, manifest.clone(), self.resolve(manifest, &[name.to_owned()]))
    }

    /// Looks up namespaces by name.
    pub(crate) fn resolve(&self, manifest: &Manifest, names: &[String]) -> Arc<ResolvedNamespaces> {
        self.inner.resolver.resolve(manifest, names)
    }

    fn open_with(&self, pins: &Arc<LeafPins>, manifest: Manifest, resolved: Arc<ResolvedNamespaces>) -> View {
        let (timer, age) = (StageTimer::start("open"), self.inner.metadata.manifest_age());
        let size = self.size_of(resolved.segment_bytes);
        let (pins, known) = (Arc::clone(pins), Arc::clone(&resolved.known));
        let context = ViewContext::new(self, manifest, size, pins, known, Some(Arc::clone(&resolved)));
        let live_rows = resolved.live_rows.iter().enumerate();
        let namespaces = live_rows.map(|(at, rows)| NamespaceView::new(&context, at, *rows)).collect();
        let (unknown, stats) = (resolved.unknown.clone(), resolved.stats);
        timer.finish(stats.live_entries);
        let manifest = Arc::clone(&context.manifest);
        View { token: manifest.token(), manifest, namespaces, unknown, age, stats, context }
    }

    /// Opens a view of only some segments, for a part of a peer's query or id lookup.
    pub(crate) fn open_segments(
        &self,
        manifest: &Manifest,
        segments: &[NamespaceSegments],
        is_lookup: bool,
    ) -> Vec<NamespaceView> {
        let pins = if is_lookup { &self.inner.lookup_pins } else { &self.inner.query_pins };
        let known = segments.iter().map(|(namespace, _)| Arc::clone(namespace)).collect();
        let context =
            ViewContext::new(self, manifest.clone(), ViewSize::Large, Arc::clone(pins), known, None);
        let open = |(at, (namespace, records)): (usize, &NamespaceSegments)| {
            let mut view = NamespaceView::new(&context, at, 0);
            let records = records.iter().map(|(record, deleted)| (record, deleted.clone()));
            view.leaves = self.leaves_of(namespace, view.chunks(), records).into();
            view
        };
        segments.iter().enumerate().map(open).collect()
    }

    /// Reserves up to `wanted` additional threads for a query. When many queries run, they already use all
    /// cores and get none.
    pub(crate) fn helper_threads(&self, wanted: usize) -> Option<SemaphorePermit<'_>> {
        let helpers = &self.inner.helpers;
        helpers.try_acquire_many(wanted.min(helpers.available_permits()) as u32).ok()
    }

    /// Returns the cluster's placement, or `None` in a standalone process.
    pub(crate) fn placement(&self) -> Option<&Arc<Placement>> {
        self.inner.placement.get()
    }

    pub(crate) fn config(&self) -> &ViewConfig {
        &self.inner.config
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
        match tokio::time::timeout(
            Duration::from_millis(waited_ms),
            self.inner.metadata.wait_for_commit(token),
        )
        .await
        {
            Ok(manifest) => Ok(manifest?),
            Err(_) => {
                Err(ReadError::Behind { token, newest: self.inner.metadata.manifest().token(), waited_ms })
            }
        }
    }

    /// Returns the memory usage by purpose.
    pub fn held(&self) -> Vec<(&'static str, MemoryUsage)> {
        let Inner { segments, packs, vector_sets, indexes, live, memory, .. } = self.inner.as_ref();
        let cached = [
            ("live_rows", live.held()),
            ("chunks", packs.held()),
            ("segments", segments.held()),
            ("vector_indexes", indexes.held()),
            ("vector_sets", vector_sets.held()),
        ];
        cached
            .into_iter()
            .chain(MemoryUse::ALL.map(|purpose| (purpose.name(), memory.held(purpose))))
            .collect()
    }

    pub(crate) fn streams(&self) -> &StreamSlots {
        &self.inner.streams
    }

    /// The memory pool of the process.
    #[must_use]
    pub fn memory(&self) -> &Arc<MemoryPool> {
        &self.inner.memory
    }

    /// The readers behind these views, for background jobs to share.
    #[must_use]
    pub fn readers(&self) -> Readers {
        let Inner { live, packs, segments, vector_sets, indexes, .. } = self.inner.as_ref();
        Readers {
            live: live.clone(),
            packs: packs.clone(),
            segments: segments.clone(),
            vector_sets: vector_sets.clone(),
            indexes: indexes.clone(),
        }
    }

    /// Opens a model's pattern vectors for one namespace of a view.
    pub async fn pattern_vectors(
        &self,
        view: &View,
        namespace: &NamespaceView,
        model: &ModelId,
    ) -> Result<Vec<VectorSet>, ReadError> {
        let records = namespace.manifest().vectors.values().filter(|record| record.model == *model);
        let opening: Vec<_> =
            records.map(|record| self.inner.vector_sets.open_named(&view.manifest, record)).collect();
        try_join_all(opening).await
    }

    /// Opens a model's pattern vectors for all namespaces of a view, in order.
    pub(crate) async fn pattern_vectors_by_namespace(
        &self,
        view: &View,
        model: &ModelId,
    ) -> Result<Vec<Vec<VectorSet>>, ReadError> {
        let reads: Vec<_> =
            view.namespaces.iter().map(|namespace| self.pattern_vectors(view, namespace, model)).collect();
        stream::iter(reads)
            .buffered(NAMESPACES_AT_ONCE)
            .try_collect()
            .await
            .inspect_err(|error| self.inner.packs.forget_damaged(error))
    }

    /// The metadata group behind these views.
    #[must_use]
    pub fn metadata(&self) -> &Arc<dyn MetadataClient> {
        &self.inner.metadata
    }
}
