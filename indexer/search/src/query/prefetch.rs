//! Prefetches the chunks of hits concurrently, since their rows are then read sequentially.

use super::Hit;
use crate::view::NamespaceView;
use siltstone_core::ChunkId;
use std::collections::BTreeSet;

/// The maximum number of chunks prefetched per result. A client that pages through a long result may never request the rest.
const CHUNKS_MAX: usize = 256;

/// Starts fetching the chunks of the first hits into the disk cache, without waiting.
pub fn prefetch(views: &[NamespaceView], hits: &[Hit]) {
    let mut seen: BTreeSet<ChunkId> = BTreeSet::new();
    for hit in hits.iter().filter(|hit| seen.insert(hit.address.chunk())).take(CHUNKS_MAX) {
        views[hit.namespace].prefetch(hit.address.chunk());
    }
}
