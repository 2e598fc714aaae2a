//! Decides which chunks get a [`TokenIndex`]: those whose scans have cost about as much as building it.

use super::Evaluator;
use crate::error::SegmentError;
use crate::source::Derived;
use crate::token_index::{INDEXED_BYTES_MAX, TokenIndex, TokenIndexBuilder};
use siltstone_format::pack::StoredChunk;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The relative costs per row of a scan for a long id, of one for any number, and of reading a line.
pub(super) const ID_COST: u32 = 1;
pub(super) const NUMBER_COST: u32 = 4;
pub(super) const LINE_COST: u32 = 16;

/// The relative cost per row of building an index.
const INDEX_COST: u64 = 96;

/// An evicted index is rebuilt when the total cost has grown by this factor.
const REBUILD_FACTOR: u64 = 4;

impl Evaluator<'_> {
    pub(super) fn token_index(&self, ordinal: u32) -> Option<Arc<TokenIndex>> {
        self.reader.segment.file.get(Derived::TokenIndex(ordinal))
    }

    /// Records the cost of a scan, and builds the chunk's index if it is due. Needs version 4.
    pub(super) fn record_scan(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        cost: u32,
    ) -> Result<(), SegmentError> {
        let (file, entry) = (&self.reader.segment.file, stored.entry());
        if entry.body_bytes > INDEXED_BYTES_MAX as u64 || !file.has_room_for_index() {
            return Ok(());
        }
        let costs = file.cached(Derived::ScanCosts, || {
            let chunks = self.reader.chunks();
            Ok((Vec::from_iter(chunks.iter().map(|_| AtomicU64::new(0))), 8 * chunks.len()))
        })?;
        // The thresholds differ, so that the builds are spread over many searches.
        let threshold = u64::from(entry.rows) * (INDEX_COST + entry.chunk.0.wrapping_mul(37) % INDEX_COST);
        let level = |total: u64| total.checked_div(threshold)?.checked_ilog(REBUILD_FACTOR);
        let before = costs[ordinal as usize].fetch_add(cost.into(), Ordering::Relaxed);
        if level(before) == level(before + u64::from(cost)) {
            return Ok(());
        }
        let build = || {
            let (mut builder, mut line) = (TokenIndexBuilder::default(), Vec::new());
            for (rank, offset) in self.reader.layout.chunks.block(ordinal).iter().enumerate() {
                let read = stored.bodies().and_then(|bodies| bodies.read(rank, &mut line));
                read.map_err(SegmentError::of_chunk(entry.chunk))?;
                if !builder.push(offset, &line) {
                    return Err(SegmentError::Mismatch { chunk: entry.chunk, what: "bodies" });
                }
            }
            let index = builder.finish();
            let bytes = index.memory_bytes();
            Ok((index, bytes))
        };
        file.cached(Derived::TokenIndex(ordinal), build).map(drop)
    }
}
