//! The leaves of a view. A leaf is opened when a plan needs it and held only while it is searched, so a
//! view may be larger than the memory.

use super::Views;
use super::chunks::SealedChunks;
use super::index::LeafIndex;
use super::live::{LiveLeaf, ROW_BYTES, live_leaves};
use super::pins::{LeafId, LeafPin, LeafPins};
use super::placement::{Placement, ViewSize};
use super::resolved::ResolvedNamespaces;
use super::result_memory::{ResultMemory, StateReservation};
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use siltstone_core::analyze::ANALYZER_VERSION;
use siltstone_core::{ChunkId, Epoch, ErrorKind, NamespaceId};
use siltstone_format::manifest::{DeletedRows, Manifest, NamespaceManifest, PackChunk, SegmentRecord};
use siltstone_runtime::memory::MemoryUse;
use siltstone_runtime::read::{self, ReadError, SegmentCache, VectorIndexCache};
use siltstone_runtime::usage::{self, WorkContext};
use siltstone_segment::{IndexLeaf, IndexMapping, Leaf, OutdatedSegment, ScanLeaf, SegmentLeaf};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::runtime::Handle;

/// Live rows are divided into leaves of at most this size, so that a short time range loads few of them.
const LIVE_LEAF_BYTES_MAX: u64 = 16 << 20;

/// A segment that is read whole may take this many times the share of leaves. It is then searched alone.
const WHOLE_SEGMENT_SHARES_MAX: u64 = 3;

/// A segment, or some rows that no segment has, as the manifest describes them.
#[derive(Clone)]
pub(crate) struct LeafRef {
    /// Without the deleted rows.
    pub(crate) rows: u64,
    /// The deleted rows of a segment. A live leaf already excludes its own.
    pub(crate) deleted: DeletedRows,
    /// The first and the last timestamp.
    pub(crate) bounds_ns: (i64, i64),
    pub(super) index: Option<LeafIndex>,
    pub(super) data: LeafData,
}

#[derive(Clone)]
pub(super) enum LeafData {
    Live(Arc<LiveLeaf>),
    /// A sealed chunk that no segment covers. It is scanned instead of silently omitted.
    Uncovered(PackChunk, Arc<SealedChunks>),
    Segment(Arc<SegmentRecord>, Arc<SealedChunks>),
}

impl LeafRef {
    /// The named index through which it is searched.
    pub(crate) fn index(&self) -> Option<&IndexMapping> {
        self.index.as_ref().map(|index| &*index.mapping)
    }

    /// Whether all of its rows are entries of the selected index.
    pub(crate) fn is_whole(&self) -> bool {
        self.index().is_none_or(|index| *index.membership() == siltstone_query::Expr::All)
    }

    /// Returns the segment's record, or `None` for live rows.
    pub(crate) fn segment(&self) -> Option<&SegmentRecord> {
        match &self.data {
            LeafData::Live(_) | LeafData::Uncovered(..) => None,
            LeafData::Segment(record, _) => Some(record),
        }
    }

    pub(crate) fn id(&self) -> LeafId {
        match &self.data {
            LeafData::Live(live) => {
                LeafId::Scanned(live.slices[0].0, live.slices[0].1.first_offset, self.rows)
            }
            LeafData::Uncovered(chunk, _) => LeafId::Scanned(chunk.chunk, 0, self.rows),
            LeafData::Segment(record, _) => LeafId::Segment(record.id),
        }
    }

    /// Whether it has rows of any of these chunks.
    pub(crate) fn has_any(&self, chunks: &FxHashSet<ChunkId>) -> bool {
        match &self.data {
            LeafData::Live(live) => live.slices.iter().any(|(chunk, _)| chunks.contains(chunk)),
            LeafData::Uncovered(chunk, _) => chunks.contains(&chunk.chunk),
            LeafData::Segment(record, _) => record.chunks.iter().any(|chunk| chunks.contains(&chunk)),
        }
    }
}

/// An open leaf. Its memory stays reserved until it is dropped.
pub(crate) struct OpenLeaf {
    pub(crate) leaf: Arc<dyn Leaf>,
    _pin: Arc<LeafPin>,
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
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) size: ViewSize,
    pub(crate) runtime: Handle,
    pub(crate) peer_stats: Mutex<PeerStats>,
    pub(super) namespaces: Arc<[Arc<NamespaceManifest>]>,
    /// `None` for a part of a peer's query.
    pub(super) resolved: Option<Arc<ResolvedNamespaces>>,
    pins: Arc<LeafPins>,
    pub(super) results: Arc<ResultMemory>,
}

impl ViewContext {
    pub(super) fn new(
        views: &Views,
        manifest: Manifest,
        size: ViewSize,
        pins: Arc<LeafPins>,
        namespaces: Arc<[Arc<NamespaceManifest>]>,
        resolved: Option<Arc<ResolvedNamespaces>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            views: views.clone(),
            manifest: Arc::new(manifest),
            size,
            runtime: Handle::current(),
            peer_stats: Mutex::default(),
            namespaces,
            resolved,
            pins,
            results: ResultMemory::new(views.memory(), views.config().result_bytes_max),
        })
    }

    /// Creates an empty reservation for an intermediate result of this view's query.
    pub(crate) fn reservation(&self) -> StateReservation {
        StateReservation::new(Arc::clone(&self.results))
    }

    /// The memory for the search of one leaf. With borrowing, four such searches run concurrently.
    fn leaf_bytes_max(&self) -> u64 {
        (self.pins.share() / 2).min(WorkContext::current().memory_bytes_max() / 4)
    }

    /// Returns the cluster's placement, or `None` in a standalone process.
    pub(crate) fn placement(&self) -> Option<&Arc<Placement>> {
        self.views.placement()
    }

    pub(crate) fn segments(&self) -> &SegmentCache {
        &self.views.inner.segments
    }

    pub(crate) fn vector_indexes(&self) -> &Arc<VectorIndexCache> {
        &self.views.inner.indexes
    }

    /// Whether a leaf can be searched without reading its segment's footer or its slices.
    pub(crate) fn is_open(&self, leaf: &LeafRef) -> bool {
        match &leaf.data {
            LeafData::Live(live) => self.has_slices(live),
            LeafData::Uncovered(..) => false,
            LeafData::Segment(record, _) => self.views.inner.segments.is_open(record.id),
        }
    }

    async fn pin(&self, id: LeafId, bytes: u64) -> Result<Arc<LeafPin>, ReadError> {
        WorkContext::current().check_memory(bytes)?;
        Ok(self.pins.pin(id, bytes).await)
    }

    /// Blocks a query thread until a read completes or the query is stopped.
    pub(crate) fn wait<T>(&self, read: impl Future<Output = Result<T, ReadError>>) -> Result<T, ReadError> {
        read::wait(&self.runtime, read)
    }

    /// Opens a leaf, waiting for memory if necessary. It excludes the rows that are deleted in this view
    /// (DL-1).
    pub(crate) async fn open(&self, leaf: &LeafRef) -> Result<OpenLeaf, ReadError> {
        let scanned = |rows: Arc<dyn Leaf>| {
            leaf.index
                .iter()
                .fold(rows, |rows, index| Arc::new(IndexLeaf::scanning(Arc::clone(&index.mapping), rows)))
        };
        let (record, chunks) = match &leaf.data {
            LeafData::Live(live) => {
                let pin = self.pin(leaf.id(), live.bytes).await?;
                let rows =
                    ScanLeaf::new(live.namespace, self.read_slices(live.namespace, &live.slices).await?);
                return Ok(OpenLeaf {
                    leaf: scanned(Arc::new(rows.excluding(live.deleted.clone()))),
                    _pin: pin,
                });
            }
            LeafData::Uncovered(chunk, chunks) => {
                let pin = self.pin(leaf.id(), chunk.body_bytes + ROW_BYTES * u64::from(chunk.rows)).await?;
                let (namespace, id, chunks) = (chunks.namespace(), chunk.chunk, Arc::clone(chunks));
                let rows =
                    ScanLeaf::new(namespace, usage::spawn_blocking(move || chunks.scan_slices(id)).await??);
                return Ok(OpenLeaf {
                    leaf: scanned(Arc::new(rows.excluding(leaf.deleted.clone()))),
                    _pin: pin,
                });
            }
            LeafData::Segment(record, chunks) => (record, chunks),
        };
        let inner = &self.views.inner;
        let built = leaf.index.as_ref().and_then(|index| Some((&index.mapping, index.segment.as_ref()?)));
        let records = || [record].into_iter().chain(built.map(|(_, record)| record));
        // A search reads only a part of a large segment, unless its footer is the whole segment.
        let footer_bytes: u64 = records().map(|record| 2 * u64::from(record.footer.len)).sum();
        let bytes_max = self.pins.share().saturating_mul(WHOLE_SEGMENT_SHARES_MAX);
        if footer_bytes > bytes_max && self.pins.purpose == MemoryUse::Leaves {
            return Err(ReadError::TooLarge { bytes: footer_bytes, bytes_max });
        }
        let bytes: u64 = records().map(|record| SegmentCache::memory_bytes(record)).sum();
        let id = LeafId::Segment(built.map_or(record.id, |(_, record)| record.id));
        let pin = self.pin(id, bytes.min(self.leaf_bytes_max().max(footer_bytes))).await?;
        let segment = inner.segments.open(&self.manifest, chunks.namespace(), record).await?;
        let current = |segment| SegmentLeaf::new(segment, chunks.clone()).excluding(leaf.deleted.clone());
        let leaf: Arc<dyn Leaf> = match (segment.footer().analyzer_version(), built) {
            (ANALYZER_VERSION, Some((mapping, record))) => {
                match inner.segments.open(&self.manifest, chunks.namespace(), record).await {
                    Err(error) if error.kind() == ErrorKind::Corrupt => {
                        tracing::warn!(%error, index = %mapping.record().name,
                            "scanning instead of using a corrupt segment until it is rebuilt");
                        scanned(Arc::new(current(segment)))
                    }
                    own => Arc::new(IndexLeaf::new(Arc::clone(mapping), current(segment), own?)),
                }
            }
            (ANALYZER_VERSION, None) => scanned(Arc::new(current(segment))),
            _ => scanned(Arc::new(
                OutdatedSegment::new(segment, chunks.clone()).excluding(leaf.deleted.clone()),
            )),
        };
        Ok(OpenLeaf { leaf, _pin: pin })
    }
}

impl ViewContext {
    /// Describes all leaves of a namespace from the manifest alone.
    pub(super) fn all_leaves(
        &self,
        namespace: &NamespaceManifest,
        chunks: &Arc<SealedChunks>,
    ) -> Vec<LeafRef> {
        let segments = || namespace.segments.values();
        let records = segments().map(|record| (record, self.views.deleted_in(record, &namespace.deleted)));
        let mut leaves = self.views.leaves_of(namespace, chunks, records);
        let live_rows: u64 = namespace.chunks.values().map(|chunk| u64::from(chunk.rows)).sum();
        if segments().map(|segment| segment.rows).sum::<u64>() + live_rows != namespace.totals.rows {
            let covered: FxHashSet<ChunkId> = segments().flat_map(|segment| segment.chunks.iter()).collect();
            let sealed = namespace.sealed_chunks().map(|(_, chunk)| chunk);
            leaves.extend(sealed.filter(|chunk| chunk.rows > 0 && !covered.contains(&chunk.chunk)).map(
                |chunk| {
                    let deleted = namespace.deleted.within([chunk.chunk]);
                    LeafRef {
                        rows: u64::from(chunk.rows).saturating_sub(deleted.rows()),
                        deleted,
                        bounds_ns: (chunk.timestamp_min_ns, chunk.timestamp_max_ns),
                        index: None,
                        data: LeafData::Uncovered(chunk, Arc::clone(chunks)),
                    }
                },
            ));
        }
        leaves.extend(live_leaves(namespace, self.leaf_bytes_max().min(LIVE_LEAF_BYTES_MAX)));
        leaves
    }
}

impl Views {
    /// Describes some segments, given their deleted rows.
    pub(super) fn leaves_of<'r>(
        &self,
        namespace: &NamespaceManifest,
        chunks: &Arc<SealedChunks>,
        records: impl Iterator<Item = (&'r Arc<SegmentRecord>, DeletedRows)>,
    ) -> Vec<LeafRef> {
        let of_chunks = LazyCell::new(|| -> FxHashMap<_, _> {
            namespace
                .sealed_chunks()
                .map(|(_, chunk)| (chunk.chunk, (chunk.timestamp_min_ns, chunk.timestamp_max_ns)))
                .collect()
        });
        let leaf = |(record, deleted): (&Arc<SegmentRecord>, DeletedRows)| {
            let bounds_ns = self.inner.bounds_ns.get(&record.id).unwrap_or_else(|| {
                // An unknown chunk rules out no time.
                let any = (i64::MIN, i64::MAX);
                let bounds = record.chunks.iter().map(|chunk| of_chunks.get(&chunk).copied().unwrap_or(any));
                let bounds_ns = bounds.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1))).unwrap_or(any);
                self.inner.bounds_ns.insert(record.id, bounds_ns);
                bounds_ns
            });
            LeafRef {
                rows: record.rows.saturating_sub(deleted.rows()),
                deleted,
                bounds_ns,
                index: None,
                data: LeafData::Segment(record.clone(), chunks.clone()),
            }
        };
        records.map(leaf).collect()
    }

    /// Returns the part of a namespace's deleted rows that is in a segment. Its version changes only with
    /// that part, so caches outlast other deletes.
    fn deleted_in(&self, segment: &SegmentRecord, deleted: &DeletedRows) -> DeletedRows {
        if deleted.is_empty() {
            return DeletedRows::default();
        }
        let known = self.inner.deleted.get(&segment.id).filter(|(version, _)| *version == deleted.version());
        known.map(|(_, rows)| rows).unwrap_or_else(|| {
            let rows = deleted.within(segment.chunks.iter());
            self.inner.deleted.insert(segment.id, (deleted.version(), rows.clone()));
            rows
        })
    }
}
