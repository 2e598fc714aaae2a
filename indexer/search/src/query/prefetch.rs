//! Rows of hits are read one after the other; their bytes are fetched side by side before.

use super::Hit;
use crate::view::NamespaceView;
use siltstone_core::ChunkId;
use std::collections::BTreeSet;

/// Chunks of one answer that are fetched ahead: whoever takes a long answer in pages may never ask for the rest.
const CHUNKS_MAX: usize = 256;

/// Begins to fetch the chunks of the first hits into the disk cache, and does not wait.
pub fn prefetch(views: &[NamespaceView], hits: &[Hit]) {
    let mut seen: BTreeSet<ChunkId> = BTreeSet::new();
    for hit in hits.iter().filter(|hit| seen.insert(hit.address.chunk())).take(CHUNKS_MAX) {
        views[hit.namespace].prefetch(hit.address.chunk());
    }
}
