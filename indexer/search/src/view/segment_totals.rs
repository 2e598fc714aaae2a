//! Remembers sums over the segments of each namespace, so that opening a view does not visit every segment.

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use siltstone_core::NamespaceId;
use siltstone_format::manifest::NamespaceManifest;
use siltstone_runtime::read::SegmentCache;
use std::sync::{Arc, Weak};

const NAMESPACES_MAX: usize = 16_384;

/// The weak pointer identifies the version of a namespace. While it exists, no other version can have that
/// address.
#[derive(Default)]
pub(super) struct SegmentTotalsCache(Mutex<FxHashMap<NamespaceId, (Weak<NamespaceManifest>, u64)>>);

impl SegmentTotalsCache {
    /// The memory that searching all segments of the namespaces may hold.
    pub(super) fn memory_bytes(&self, namespaces: &[Arc<NamespaceManifest>]) -> u64 {
        let mut known = self.0.lock();
        if known.len() > NAMESPACES_MAX {
            known.clear();
        }
        let totals_of = |namespace: &Arc<NamespaceManifest>| {
            let (version, totals) = known.entry(namespace.id).or_default();
            if version.as_ptr() != Arc::as_ptr(namespace) {
                *version = Arc::downgrade(namespace);
                *totals = namespace.segments.values().map(|record| SegmentCache::memory_bytes(record)).sum();
            }
            *totals
        };
        namespaces.iter().map(totals_of).sum()
    }
}
