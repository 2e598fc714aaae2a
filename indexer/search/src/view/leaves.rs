//! The leaves of a view. A segment is opened when a plan needs it and held only while it is searched, so a view may be larger than the memory.
//!
//! While memory is plentiful, the view retains its opened segments for the query's later rounds.

use super::Views;
use super::chunks::SealedChunks;
use super::pins::{PinId, PinnedMemory};
use super::placement::{Placement, ViewSize};
use futures::stream::{self, StreamExt, TryStreamExt};
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::{Epoch, NamespaceId, SegmentId};
use siltstone_format::manifest::{Manifest, NamespaceManifest, SegmentRecord};
use siltstone_runtime::read::{ReadError, SegmentCache};
use siltstone_runtime::usage::WorkContext;
use siltstone_segment::{Leaf, OutdatedSegment, SegmentLeaf};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;

/// The number of segments that are read concurrently.
const CONCURRENT_READS: usize = 64;

/// A segment, or the live rows of a namespace, as the manifest describes it.
#[derive(Clone)]
pub(crate) struct LeafRef {
    pub(crate) rows: u64,
    /// The first and the last timestamp.
    pub(crate) bounds_ns: (i64, i64),
    pub(super) data: LeafData,
}

#[derive(Clone)]
pub(super) enum LeafData {
    Live(Arc<dyn Leaf>),
    Segment(Arc<SegmentRecord>, Arc<SealedChunks>),
}

impl LeafRef {
    /// Returns the segment's record, or `None` for live rows.
    pub(crate) fn segment(&self) -> Option<&SegmentRecord> {
        match &self.data {
            LeafData::Live(_) => None,
            LeafData::Segment(record, _) => Some(record),
        }
    }
}

/// An open leaf. Its memory stays reserved until all clones are dropped.
#[derive(Clone)]
pub(crate) struct OpenLeaf {
    pub(crate) leaf: Arc<dyn Leaf>,
    _pin: Option<Arc<PinnedMemory>>,
}

/// The peers that took part in a query so far.
#[derive(Default)]
pub(crate) struct PeerStats {
    pub(crate) peers: BTreeSet<Epoch>,
    pub(crate) retries: u32,
    /// The namespaces for which this view was counted as needing peers.
    pub(crate) namespaces: FxHashSet<NamespaceId>,
}

/// The state that the namespaces of one view share.
pub(crate) struct ViewContext {
    pub(crate) views: Views,
    pub(crate) manifest: Manifest,
    pub(crate) size: ViewSize,
    pub(crate) runtime: Handle,
    pub(crate) peer_stats: Mutex<PeerStats>,
    /// The memory reserved for live rows and for the result.
    pub(super) pinned: Arc<PinnedMemory>,
    may_retain: AtomicBool,
    retained: Mutex<(FxHashMap<SegmentId, OpenLeaf>, u64)>,
}

impl ViewContext {
    pub(super) fn new(views: &Views, manifest: &Manifest, size: ViewSize, pinned: PinnedMemory) -> Arc<Self> {
        let (views, manifest, pinned) = (views.clone(), manifest.clone(), Arc::new(pinned));
        Arc::new(Self {
            views,
            manifest,
            size,
            runtime: Handle::current(),
            peer_stats: Mutex::default(),
            pinned,
            may_retain: true.into(),
            retained: Mutex::default(),
        })
    }

    /// Returns the cluster's placement, or `None` in a standalone process.
    pub(crate) fn placement(&self) -> Option<&Arc<Placement>> {
        self.views.inner.placement.get()
    }

    /// Whether a leaf can be searched without reading its segment.
    pub(crate) fn is_open(&self, leaf: &LeafRef) -> bool {
        leaf.segment().is_none_or(|record| self.views.inner.segments.is_open(record.id) || self.retained.lock().0.contains_key(&record.id))
    }

    /// Blocks a query thread until a read completes or the query is stopped.
    pub(crate) fn wait<T>(&self, read: impl Future<Output = Result<T, ReadError>>) -> Result<T, ReadError> {
        let query = WorkContext::current();
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                result = read => result,
                reason = query.cancelled() => Err(reason.into()),
            }
        })
    }

    /// Opens as many of these leaves concurrently as the view can retain.
    pub(crate) async fn prefetch(&self, leaves: &[&LeafRef], stop: &AtomicBool) -> Result<(), ReadError> {
        let opening: Vec<_> = leaves.iter().map(|leaf| self.open_retained(leaf)).collect();
        stream::iter(opening)
            .take_while(|_| std::future::ready(!stop.load(Ordering::Relaxed)))
            .buffer_unordered(CONCURRENT_READS)
            .try_for_each(|_| async { Ok(()) })
            .await
    }

    /// Opens a leaf, waiting for memory if necessary.
    pub(crate) async fn open(&self, leaf: &LeafRef) -> Result<OpenLeaf, ReadError> {
        let (record, chunks) = match &leaf.data {
            LeafData::Live(live) => return Ok(OpenLeaf { leaf: Arc::clone(live), _pin: None }),
            LeafData::Segment(record, chunks) => (record, chunks),
        };
        if let Some(opened) = self.open_retained(leaf).await? {
            return Ok(opened);
        }
        let (inner, wanted) = (&self.views.inner, (PinId::Segment(record.id), SegmentCache::memory_bytes(record)));
        if !inner.pins.has_room(wanted.1) {
            // Otherwise the query could wait for itself.
            self.may_retain.store(false, Ordering::Relaxed);
            self.release();
        }
        self.read(record, chunks, inner.pins.pin(vec![wanted], Duration::from_millis(inner.config.min_commit_wait_ms)).await?).await
    }

    /// Releases the retained segments.
    pub(crate) fn release(&self) {
        drop(std::mem::take(&mut *self.retained.lock()));
        self.pinned.set_retained(0);
    }

    /// Returns `None` unless the leaf is a segment that the view can retain.
    async fn open_retained(&self, leaf: &LeafRef) -> Result<Option<OpenLeaf>, ReadError> {
        let LeafData::Segment(record, chunks) = &leaf.data else { return Ok(None) };
        let bytes = SegmentCache::memory_bytes(record);
        let pin = {
            let (retained, retained_bytes) = &mut *self.retained.lock();
            if let Some(opened) = retained.get(&record.id) {
                return Ok(Some(opened.clone()));
            }
            let fits = self.may_retain.load(Ordering::Relaxed) && *retained_bytes + bytes <= WorkContext::current().memory_bytes_max() / 4;
            let Some(pin) = fits.then(|| self.views.inner.pins.pin_spare((PinId::Segment(record.id), bytes))).flatten() else { return Ok(None) };
            *retained_bytes += bytes;
            self.pinned.set_retained(*retained_bytes);
            pin
        };
        let opened = self.read(record, chunks, pin).await?;
        self.retained.lock().0.extend(self.may_retain.load(Ordering::Relaxed).then(|| (record.id, opened.clone())));
        Ok(Some(opened))
    }

    async fn read(&self, record: &SegmentRecord, chunks: &Arc<SealedChunks>, pin: PinnedMemory) -> Result<OpenLeaf, ReadError> {
        let inner = &self.views.inner;
        let reader = inner.segments.open(&self.manifest, chunks.namespace(), record).await.inspect_err(|error| inner.packs.forget_damaged(error))?;
        let leaf: Arc<dyn Leaf> = match reader.analyzer_version() {
            ANALYZER_VERSION => Arc::new(SegmentLeaf::new(reader, chunks.clone())),
            _ => Arc::new(OutdatedSegment::new(reader, chunks.clone())),
        };
        Ok(OpenLeaf { leaf, _pin: Some(Arc::new(pin)) })
    }
}

impl Views {
    /// Describes segments of a namespace from the manifest alone.
    pub(super) fn segment_leaves<'r>(
        &self,
        namespace: &NamespaceManifest,
        chunks: &Arc<SealedChunks>,
        records: impl Iterator<Item = &'r Arc<SegmentRecord>>,
    ) -> Vec<LeafRef> {
        let of_chunks = LazyCell::new(|| -> FxHashMap<_, _> {
            namespace.sealed_chunks().map(|(_, chunk)| (chunk.chunk, (chunk.timestamp_min_ns, chunk.timestamp_max_ns))).collect()
        });
        let leaf = |record: &Arc<SegmentRecord>| {
            let bounds_ns = self.inner.bounds_ns.get(&record.id).unwrap_or_else(|| {
                // An unknown chunk rules out no time.
                let any = (i64::MIN, i64::MAX);
                let bounds = record.chunks.iter().map(|chunk| of_chunks.get(&chunk).copied().unwrap_or(any));
                let bounds_ns = bounds.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1))).unwrap_or(any);
                self.inner.bounds_ns.insert(record.id, bounds_ns);
                bounds_ns
            });
            LeafRef { rows: record.rows, bounds_ns, data: LeafData::Segment(record.clone(), chunks.clone()) }
        };
        records.map(leaf).collect()
    }
}
