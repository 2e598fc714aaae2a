//! Finds the unsealed chunks that a purge must wait for, because their batches may hold deleted rows. Pure
//! functions.

use siltstone_core::NamespaceId;
use siltstone_format::manifest::{Manifest, SliceRef};

/// The state time at which a namespace's oldest unsealed chunk was opened.
pub(super) fn oldest_own_ms(manifest: &Manifest, namespace: NamespaceId) -> Option<i64> {
    manifest.namespace(namespace)?.chunks.values().map(|chunk| chunk.opened_at_ms).min()
}

/// The same for the chunks of all namespaces that retain a batch with slices that are no longer referenced.
/// The manifest does not record the namespaces of those slices.
pub(super) fn oldest_sharing_ms(manifest: &Manifest) -> Option<i64> {
    let is_shared = |slice: &SliceRef| {
        manifest.batches.get(&slice.batch).is_none_or(|batch| batch.live_slices < batch.slices)
    };
    let chunks = manifest.unsealed_namespaces().flat_map(|namespace| namespace.chunks.values());
    chunks.fold(None, |oldest, chunk| {
        let is_older = oldest.is_none_or(|oldest_ms| chunk.opened_at_ms < oldest_ms);
        if is_older && chunk.slices.iter().any(is_shared) { Some(chunk.opened_at_ms) } else { oldest }
    })
}
