//! Reads a namespace's newest packs into the disk cache while its segments are opened.
//!
//! Ranking asks for timestamps one chunk after the other, each depending on what the last one held. Without this, each would be a round trip to the
//! object store. Packs are about as large as the segments that a cold query reads anyway.

use crate::keys;
use crate::storage::DiskCache;
use quick_cache::sync::Cache;
use siltstone_core::{NamespaceId, PackId};
use siltstone_format::manifest::{Manifest, NamespaceManifest};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A pack is not read ahead again within this time: where the cache is too small for all namespaces, each query would fetch its own anew.
const REPEAT_AFTER: Duration = Duration::from_secs(600);

/// Packs of one namespace that are read ahead.
const PACKS_MAX: usize = 64;

/// Namespaces of which it is remembered.
const NAMESPACES_MAX: usize = 8_192;

/// What was read ahead of a namespace.
struct Done {
    since: Instant,
    packs: Vec<PackId>,
    /// The number and the bytes of all its packs, if nothing was left to do: most queries look no further.
    totals: Option<(u64, u64)>,
}

/// Knows what was read ahead.
pub(crate) struct ReadAhead {
    done: Cache<NamespaceId, Arc<Done>>,
}

impl ReadAhead {
    pub(super) fn new() -> Self {
        Self { done: Cache::new(NAMESPACES_MAX) }
    }

    /// Begins the reads and does not wait for them. What there is no room for is left to the next query.
    pub(super) fn begin(&self, cache: &DiskCache, manifest: &Manifest, namespace: &NamespaceManifest) {
        let totals = Some((namespace.totals.packs, namespace.totals.pack_bytes));
        let before = self.done.get(&namespace.id).filter(|done| done.since.elapsed() < REPEAT_AFTER);
        if before.as_ref().is_some_and(|done| done.totals == totals) {
            return;
        }
        let mut done = Done { since: before.as_ref().map_or_else(Instant::now, |done| done.since), packs: Vec::new(), totals };
        let mut packs: Vec<_> = namespace.packs.values().collect();
        packs.sort_by_cached_key(|pack| Reverse(pack.chunks.iter().next().map(|chunk| chunk.timestamp_max_ns)));
        let mut room_bytes = cache.read_ahead_bytes_max();
        for pack in packs.into_iter().take(PACKS_MAX) {
            let part = pack.range.offset..pack.range.end();
            let bytes = room_bytes.min(part.end - part.start);
            room_bytes -= bytes;
            let is_done = before.as_ref().is_some_and(|done| done.packs.contains(&pack.id));
            if is_done || cache.prefetch(&keys::of_named_object(manifest, pack.object), &part, &(part.end - bytes..part.end)) {
                done.packs.push(pack.id);
            } else {
                done.totals = None;
            }
        }
        self.done.insert(namespace.id, Arc::new(done));
    }
}
