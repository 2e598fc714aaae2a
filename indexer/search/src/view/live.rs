//! Divides the live rows of a namespace into leaves, from the manifest alone. A leaf's slices are loaded only
//! while it is searched, so the live rows may be larger than the memory.

use super::leaves::{LeafData, LeafRef, ViewContext};
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_core::{ChunkId, NamespaceId};
use siltstone_format::manifest::{DeletedRows, NamespaceManifest, SliceRef};
use siltstone_query::TimeRange;
use siltstone_runtime::read::ReadError;
use siltstone_segment::ScanSlice;
use std::sync::Arc;

/// The number of slices read concurrently. Slices are small and numerous: one per flush over the last minutes
/// or hours.
const CONCURRENT_SLICES: usize = 64;

/// The memory of a row, excluding its body.
pub(super) const ROW_BYTES: u64 = 64;

/// A slice and its chunk.
pub(super) type LiveSlice = (ChunkId, SliceRef);

/// Some live rows of one namespace.
pub(super) struct LiveLeaf {
    pub(super) namespace: NamespaceId,
    /// Sorted by chunk and offset. Not empty.
    pub(super) slices: Vec<LiveSlice>,
    /// The estimated memory of the slices.
    pub(super) bytes: u64,
    pub(super) deleted: DeletedRows,
}

/// Returns leaves that have one slice or at most `bytes_max` bytes.
pub(super) fn live_leaves(namespace: &NamespaceManifest, bytes_max: u64) -> Vec<LeafRef> {
    let (mut leaves, mut slices, mut bytes) = (Vec::new(), Vec::new(), 0);
    for (&chunk, record) in namespace.chunks.iter() {
        let row_bytes = record.body_bytes / u64::from(record.rows.max(1)) + ROW_BYTES;
        for slice in record.slices.iter() {
            // The manifest has only the compressed size of attributes and vectors.
            let slice_bytes = row_bytes * u64::from(slice.rows) + 2 * u64::from(slice.range.len);
            if bytes + slice_bytes > bytes_max && !slices.is_empty() {
                leaves.push(leaf_of(
                    namespace.id,
                    &namespace.deleted,
                    std::mem::take(&mut slices),
                    std::mem::take(&mut bytes),
                ));
            }
            slices.push((chunk, *slice));
            bytes += slice_bytes;
        }
    }
    if !slices.is_empty() {
        leaves.push(leaf_of(namespace.id, &namespace.deleted, slices, bytes));
    }
    leaves
}

fn leaf_of(namespace: NamespaceId, deleted: &DeletedRows, slices: Vec<LiveSlice>, bytes: u64) -> LeafRef {
    let chunks = slices.chunk_by(|one, next| one.0 == next.0).map(|slices| slices[0].0);
    let deleted = deleted.within(chunks);
    let (mut rows, mut bounds_ns) = (0, (i64::MAX, i64::MIN));
    for (chunk, slice) in &slices {
        let offsets = slice.first_offset..slice.first_offset.saturating_add(slice.rows);
        let deleted = deleted.of_chunk(*chunk);
        rows += deleted
            .map_or(offsets.len(), |deleted| offsets.filter(|offset| !deleted.contains(*offset)).count())
            as u64;
        bounds_ns = (bounds_ns.0.min(slice.timestamp_min_ns), bounds_ns.1.max(slice.timestamp_max_ns));
    }
    let data = LeafData::Live(Arc::new(LiveLeaf { namespace, slices, bytes, deleted }));
    LeafRef { rows, deleted: DeletedRows::default(), bounds_ns, index: None, data }
}

impl LeafRef {
    /// Removes the live slices outside a time range. A quiet namespace has hundreds of them in one leaf.
    pub(crate) fn narrowed_to(&self, range: TimeRange) -> Option<Self> {
        let live = match &self.data {
            LeafData::Live(live) if !range.covers(self.bounds_ns) => live,
            _ => return Some(self.clone()),
        };
        let overlaps =
            |(_, slice): &LiveSlice| range.overlaps((slice.timestamp_min_ns, slice.timestamp_max_ns));
        let slices = Vec::from_iter(live.slices.iter().copied().filter(overlaps));
        let rows = |slices: &[LiveSlice]| slices.iter().map(|(_, slice)| u64::from(slice.rows)).sum::<u64>();
        let bytes = live.bytes * rows(&slices) / rows(&live.slices).max(1);
        (!slices.is_empty()).then(|| Self {
            index: self.index.clone(),
            ..leaf_of(live.namespace, &live.deleted, slices, bytes)
        })
    }
}

impl ViewContext {
    /// Whether a leaf seems to be in memory. Checking every slice would cost as much as opening it.
    pub(super) fn has_slices(&self, leaf: &LiveLeaf) -> bool {
        let mut ends = leaf.slices.first().into_iter().chain(leaf.slices.last());
        ends.all(|(_, slice)| self.views.inner.live.contains(slice))
    }

    /// Returns the rows of slices in any order: from memory, or else from peers, or else from their batches.
    /// The future is large. Unless it is boxed, opening or prefetching any leaf copies that much.
    pub(super) fn read_slices<'a>(
        &'a self,
        namespace: NamespaceId,
        slices: &'a [LiveSlice],
    ) -> BoxFuture<'a, Result<Vec<ScanSlice>, ReadError>> {
        Box::pin(self.find_slices(namespace, slices))
    }

    async fn find_slices(
        &self,
        namespace: NamespaceId,
        slices: &[LiveSlice],
    ) -> Result<Vec<ScanSlice>, ReadError> {
        let (inner, mut found, mut missing) =
            (&self.views.inner, Vec::with_capacity(slices.len()), Vec::new());
        for &(chunk, slice) in slices {
            match inner.live.get_checked(namespace, &slice) {
                Some(rows) => found.push(ScanSlice { chunk, first_offset: slice.first_offset, rows }),
                None => missing.push((chunk, slice)),
            }
        }
        if missing.is_empty() {
            return Ok(found);
        }
        if let Some(placement) = self.placement() {
            placement.fetch_slices(namespace, &missing, &inner.live).await;
        }
        let read = |(chunk, slice): LiveSlice| async move {
            let rows = inner.packs.slice_rows(&self.manifest, namespace, &inner.live, &slice).await?;
            Ok::<_, ReadError>(ScanSlice { chunk, first_offset: slice.first_offset, rows })
        };
        let reads: Vec<_> = missing.into_iter().map(read).collect();
        found.extend(stream::iter(reads).buffered(CONCURRENT_SLICES).try_collect::<Vec<_>>().await?);
        Ok(found)
    }

    /// Returns the rows of a slice if they are in memory.
    pub(super) fn cached_slice(
        &self,
        namespace: NamespaceId,
        (chunk, slice): &LiveSlice,
    ) -> Option<ScanSlice> {
        let rows = self.views.inner.live.get_checked(namespace, slice)?;
        Some(ScanSlice { chunk: *chunk, first_offset: slice.first_offset, rows })
    }

    /// Like [`read_slices`](Self::read_slices). Blocks if they are not in memory.
    pub(super) fn slices(
        &self,
        namespace: NamespaceId,
        slices: &[LiveSlice],
    ) -> Result<Vec<ScanSlice>, ReadError> {
        match slices.iter().map(|slice| self.cached_slice(namespace, slice)).collect() {
            Some(found) => Ok(found),
            None => self.wait(self.read_slices(namespace, slices)),
        }
    }
}
