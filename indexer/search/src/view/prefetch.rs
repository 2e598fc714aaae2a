//! Reads what the search of many leaves needs first, all concurrently. Query threads then find it in a
//! cache, and a cold query takes a few round trips to the object store instead of several per segment.

use super::leaves::{LeafData, LeafRef, ViewContext};
use futures::future::try_join_all;
use futures::stream::{self, StreamExt, TryStreamExt};
use siltstone_query::{Expr, Text};
use siltstone_runtime::read::{ReadError, ReadSize};
use siltstone_segment::{TimeOrder, required_id};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// The number of segments that are prefetched concurrently. The disk cache limits the bytes in transit.
const CONCURRENT_SEGMENTS: usize = 1024;

/// The same for segments that are read whole, which are in memory until they are decoded.
const CONCURRENT_WHOLE_SEGMENTS: usize = 16;

/// The maximum number of chunks per segment that are prefetched because they may have an id.
const ID_CHUNKS_MAX: usize = 16;

/// The same for all segments of a search in time order, which needs only a few chunks of a common id.
const ID_CHUNKS_TOTAL_MAX: usize = 256;

/// The chunks that a plan is likely to read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PackReads {
    /// None, or those of a scan, which reads ahead by itself.
    None,
    /// The first of each segment in an order.
    First(TimeOrder),
    /// Any, one after another.
    Scattered,
}

impl ViewContext {
    /// Whether reads go to a remote store, so that threads spend their time waiting.
    pub(crate) fn has_disk_cache(&self) -> bool {
        self.views.inner.packs.disk_cache().is_some()
    }

    /// Prefetches for leaves, each with its filter. Skips those that would no longer fit into the cache.
    pub(crate) async fn prefetch(
        &self,
        leaves: &[(&LeafRef, &Expr)],
        packs: PackReads,
        stop: &AtomicBool,
    ) -> Result<(), ReadError> {
        let segments = leaves.iter().filter_map(|(leaf, _)| leaf.segment());
        self.views.inner.segments.fetch_small(&self.manifest, segments);
        let id_chunks = AtomicUsize::new(0);
        let (mut room, mut has_whole, mut reads) =
            (self.views.config().cache_bytes_max / 2, false, Vec::new());
        let (mut live_bytes, live_bytes_max) = (0, self.views.inner.live.held().bytes_max / 2);
        for (leaf, expr) in leaves.iter().filter(|(leaf, _)| self.has_disk_cache() || !self.is_open(leaf)) {
            if let LeafData::Live(live) = &leaf.data {
                live_bytes += live.bytes;
                if live_bytes <= live_bytes_max && !self.has_slices(live) {
                    reads.push(self.prefetch_leaf(leaf, expr, packs, &id_chunks));
                }
            }
            let Some(record) = leaf.segment() else { continue };
            // Footers that do not fit into memory stay in the disk cache. Whole segments are too large to be
            // decoded without a reservation.
            let is_whole = record.footer.len == record.range.len;
            room = room.saturating_sub(u64::from(record.footer.len));
            if room == 0 && (is_whole || !self.has_disk_cache()) {
                continue;
            }
            has_whole |= is_whole;
            reads.push(self.prefetch_leaf(leaf, expr, packs, &id_chunks));
        }
        stream::iter(reads)
            .take_while(|_| std::future::ready(!stop.load(Ordering::Relaxed)))
            .buffer_unordered(if has_whole { CONCURRENT_WHOLE_SEGMENTS } else { CONCURRENT_SEGMENTS })
            .try_for_each(|()| async { Ok(()) })
            .await
    }

    async fn prefetch_leaf(
        &self,
        leaf: &LeafRef,
        expr: &Expr,
        packs: PackReads,
        id_chunks: &AtomicUsize,
    ) -> Result<(), ReadError> {
        let (record, chunks) = match &leaf.data {
            LeafData::Live(live) => return self.read_slices(live.namespace, &live.slices).await.map(drop),
            LeafData::Uncovered(..) => return Ok(()),
            LeafData::Segment(record, chunks) => (record, chunks),
        };
        let segments = &self.views.inner.segments;
        if let Some(own) = leaf.index.as_ref().and_then(|index| index.segment.as_ref()) {
            // Its terms differ from the words of the filter, so only its footer and tables are known to be
            // needed. Opening it handles errors.
            let _ = segments.prefetch(&self.manifest, chunks.namespace(), own, &Expr::All).await;
        }
        let needs_packs = self.has_disk_cache() && required_id(expr).is_none();
        let first = match packs {
            PackReads::First(_) if !needs_packs || self.is_open(leaf) => None,
            // Chunks are nearly in time order.
            PackReads::First(TimeOrder::Newest) => record.chunks.iter().last(),
            PackReads::First(TimeOrder::Oldest) => record.chunks.iter().next(),
            PackReads::Scattered | PackReads::None => None,
        };
        if needs_packs && packs == PackReads::Scattered {
            chunks.read_ahead();
        }
        let first = try_join_all(first.map(|chunk| chunks.prefetch(chunk)));
        let (mut with_id, _) =
            tokio::try_join!(segments.prefetch(&self.manifest, chunks.namespace(), record, expr), first)?;
        if !with_id.is_empty() {
            with_id.truncate(ID_CHUNKS_MAX);
            let is_ordered = matches!(packs, PackReads::First(_));
            if is_ordered && id_chunks.fetch_add(with_id.len(), Ordering::Relaxed) >= ID_CHUNKS_TOTAL_MAX {
                with_id.clear();
            }
            let needs_patterns = !is_ordered || !matches!(expr, Expr::Text(Text::Term(_)));
            tokio::try_join!(
                segments.prefetch_tables(record.id, needs_patterns),
                try_join_all(with_id.iter().map(|chunk| chunks.load(*chunk, ReadSize::Exact)))
            )?;
        }
        Ok(())
    }
}
