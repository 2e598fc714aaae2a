//! Decides which chunks get a [`TokenIndex`]: those whose scans have cost about as much as building it.
//! The cost is recorded in the cached chunk, so data that is evicted between searches is never indexed.

use super::Evaluator;
use crate::error::SegmentError;
use crate::source::Derived;
use crate::token_index::{INDEXED_BYTES_MAX, TokenIndex, TokenIndexBuilder};
use siltstone_format::pack::StoredChunk;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The relative costs per row of a scan for a long id, of one for any number, and of reading a line.
pub(super) const ID_COST: u32 = 1;
pub(super) const NUMBER_COST: u32 = 4;
pub(super) const LINE_COST: u32 = 16;

/// The relative cost per row of building an index.
const INDEX_COST: u32 = 96;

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
        let entry = stored.entry();
        // The thresholds differ, so that no query builds the indexes of all its chunks.
        let threshold = entry.rows * (INDEX_COST + entry.chunk.0.wrapping_mul(37) as u32 % INDEX_COST);
        if entry.body_bytes > INDEXED_BYTES_MAX as u64
            || stored.scan_cost.fetch_add(cost, Ordering::Relaxed) < threshold
        {
            return Ok(());
        }
        stored.scan_cost.store(0, Ordering::Relaxed);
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
        self.reader.segment.file.cached(Derived::TokenIndex(ordinal), build).map(drop)
    }
}
