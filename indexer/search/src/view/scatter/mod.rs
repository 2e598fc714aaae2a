//! Views over a cluster: which segments the process that is asked searches itself, and which it asks of those that they are placed on.
//!
//! A call of a peer costs about as much as a small search. So little data that is asked for often is copied to whoever is asked; all else stays on
//! its two holders, and the cluster's memory grows with its members. What is deliberately not here: who the members are (`cluster`).

mod gather;
mod hedge;
mod holder;
mod part;
mod patterns;
mod slices;
mod source;

pub(super) use gather::Gather;
pub(super) use holder::SegmentHolder;
pub(super) use source::ScatteredSource;

use super::{ReadError, SegmentCache, Views};
use gather::PlacedSegment;
use hedge::Hedges;
use quick_cache::sync::Cache;
use rustc_hash::FxHashMap;
use siltstone_core::{Epoch, ErrorKind, NamespaceId, SegmentId};
use siltstone_format::manifest::{NamespaceManifest, SegmentRecord};
use siltstone_runtime::cluster::{Cluster, Member, PeerMethod};
use siltstone_runtime::usage::UsageTracker;
use siltstone_segment::{FetchError, SegmentError};
use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A small view takes one part in so many of the memory for segments at most.
const SMALL_SHARE: u64 = 4;

/// A namespace is copied here when so many small views of it had to ask peers within this time: a dashboard or two.
const HOT_VIEWS: u32 = 32;
const HOT_WITHIN: Duration = Duration::from_secs(30);

/// Segments and namespaces of which something is remembered.
const REMEMBERED_MAX: usize = 16_384;

/// What a process knows of where segments are.
pub(super) struct Placement {
    cluster: Cluster,
    usage: UsageTracker,
    hedges: Hedges,
    /// The first and last time of segments, which take a walk over all chunks of their namespace to find.
    bounds_ns: Cache<SegmentId, (i64, i64)>,
    /// Which holder was told to open which segment.
    told: Cache<(SegmentId, Epoch), ()>,
    /// Since when, and how many views of a namespace have asked peers.
    asked: Cache<NamespaceId, (Instant, u32)>,
}

/// How much memory all segments of a view take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ViewSize {
    /// What this process has of them, it searches itself.
    Small,
    /// They are searched on all members side by side, which open them at once.
    Medium,
    /// More than one process keeps: they are opened only when they are asked.
    Large,
}

/// Where the segments of one namespace of a view are searched.
pub(super) struct SegmentSplit {
    pub(super) namespace: Arc<NamespaceManifest>,
    pub(super) here: Vec<Arc<SegmentRecord>>,
    scattered: Vec<Arc<SegmentRecord>>,
    size: ViewSize,
}

impl Views {
    /// From now on views ask the peers of a cluster, and these are answered.
    pub fn join(&self, cluster: &Cluster, usage: &UsageTracker) {
        if cluster.id().is_none() {
            return;
        }
        self.inner.placement.get_or_init(|| {
            let (bounds_ns, told, asked) = (Cache::new(REMEMBERED_MAX), Cache::new(REMEMBERED_MAX), Cache::new(REMEMBERED_MAX));
            Arc::new(Placement { cluster: cluster.clone(), usage: usage.clone(), hedges: Hedges::default(), bounds_ns, told, asked })
        });
        let (views, usage, live) = (self.clone(), usage.clone(), self.inner.live.clone());
        cluster.serve(PeerMethod::Part, move |request| Box::pin(holder::serve(views.clone(), usage.clone(), request)));
        cluster.serve(PeerMethod::FetchSlices, move |request| Box::pin(slices::serve(live.clone(), request)));
    }

    pub(super) fn split(&self, namespaces: &[&Arc<NamespaceManifest>]) -> Vec<SegmentSplit> {
        let config = &self.inner.config;
        let bytes: u64 = namespaces.iter().flat_map(|namespace| namespace.segments.values()).map(|record| SegmentCache::memory_bytes(record)).sum();
        let size = match bytes {
            _ if bytes <= config.small_view_bytes_max.min(config.segment_bytes_max / SMALL_SHARE) => ViewSize::Small,
            _ if bytes <= config.segment_bytes_max => ViewSize::Medium,
            _ => ViewSize::Large,
        };
        let is_here = |record: &Arc<SegmentRecord>| {
            let Some(Placement { cluster, .. }) = self.inner.placement.get().map(Arc::as_ref) else { return true };
            size == ViewSize::Small
                && (self.inner.segments.is_open(record.id) || cluster.holders(record.id.0).iter().any(|holder| cluster.is_me(holder)))
        };
        let split = |namespace: &&Arc<NamespaceManifest>| {
            let (here, scattered) = namespace.segments.values().cloned().partition(is_here);
            SegmentSplit { namespace: Arc::clone(namespace), here, scattered, size }
        };
        namespaces.iter().map(split).collect()
    }
}

impl Placement {
    /// What asks the scattered segments of a namespace, if it has any.
    pub(super) fn scatter(self: &Arc<Self>, split: &SegmentSplit, here: impl FnOnce() -> SegmentHolder) -> Option<Arc<Gather>> {
        if split.scattered.is_empty() {
            return None;
        }
        let (segments, runtime) = (self.place(split), tokio::runtime::Handle::current());
        let gather = Arc::new(Gather { placement: self.clone(), here: here(), segments, runtime, answered: Default::default() });
        if split.size != ViewSize::Large {
            gather.warm(&Vec::from_iter(&gather.segments));
        }
        if split.size == ViewSize::Small && self.has_become_hot(split.namespace.id) {
            gather.open_in_background(None, split.scattered.clone());
        }
        Some(gather)
    }

    fn place(&self, split: &SegmentSplit) -> Vec<PlacedSegment> {
        let chunks = LazyCell::new(|| -> FxHashMap<_, _> {
            split.namespace.sealed_chunks().map(|(_, chunk)| (chunk.chunk, (chunk.timestamp_min_ns, chunk.timestamp_max_ns))).collect()
        });
        let place = |record: &Arc<SegmentRecord>| {
            let bounds_ns = self.bounds_ns.get(&record.id).unwrap_or_else(|| {
                // What is not known rules no time out.
                let any = (i64::MIN, i64::MAX);
                let bounds_ns = record.chunks.iter().map(|chunk| chunks.get(&chunk).copied().unwrap_or(any)).reduce(span).unwrap_or(any);
                self.bounds_ns.insert(record.id, bounds_ns);
                bounds_ns
            });
            PlacedSegment { record: record.clone(), bounds_ns, holders: self.cluster.holders(record.id.0) }
        };
        split.scattered.iter().map(place).collect()
    }

    /// Whether a holder has not been told of a segment. It counts as told from now on.
    fn mark_warmed(&self, segment: SegmentId, holder: &Member) -> bool {
        let mark_warmed = self.told.get(&(segment, holder.id)).is_none();
        if mark_warmed {
            self.told.insert((segment, holder.id), ());
        }
        mark_warmed
    }

    /// Counts a view. Two at the same moment may count as one.
    fn has_become_hot(&self, namespace: NamespaceId) -> bool {
        let recent = self.asked.get(&namespace).filter(|(since, _)| since.elapsed() < HOT_WITHIN);
        let (since, views) = recent.unwrap_or_else(|| (Instant::now(), 0));
        self.asked.insert(namespace, (since, views + 1));
        (views + 1) % HOT_VIEWS == 0
    }
}

/// The closed interval around two.
fn span(one: (i64, i64), other: (i64, i64)) -> (i64, i64) {
    (one.0.min(other.0), one.1.max(other.1))
}

fn unanswered(error: ReadError) -> SegmentError {
    SegmentError::Unanswered(FetchError { kind: error.kind(), source: Box::new(error) })
}

fn wrong_reply() -> SegmentError {
    SegmentError::Unanswered(FetchError { kind: ErrorKind::Internal, source: "failed to merge query parts: a reply does not match its call".into() })
}
