//! Time-ordered results and histograms. Chunk time bounds are checked first; timestamps are fetched only where the bounds are inconclusive.

use super::Evaluator;
use crate::error::SegmentError;
use crate::rank::TopKHeap;
use crate::source::{RowPosition, TimeBuckets, TimeOrder};
use siltstone_core::RowAddress;
use siltstone_query::Expr;

impl Evaluator<'_> {
    pub(crate) fn by_time(&self, expr: &Expr, order: TimeOrder, limit: usize, after: Option<RowPosition>) -> Result<Vec<RowPosition>, SegmentError> {
        let found = self.found(expr)?;
        let after = after.map(|after| order.turn(after));
        let mut top = TopKHeap::new(limit);
        let mut is_chosen = Vec::new();
        if found.is_empty() || limit == 0 {
            return Ok(Vec::new());
        }
        for ordinal in self.reader.chunks_by_time(order).iter().copied() {
            let chunk = self.reader.chunks()[ordinal as usize];
            let (last, first) = order.turn_bounds((chunk.first_ns, chunk.last_ns));
            if top.least().is_some_and(|least: &RowPosition| first < least.timestamp_ns) {
                // All remaining chunks start at or after this point in the requested order.
                break;
            }
            if after.is_some_and(|after| last > after.timestamp_ns) {
                continue;
            }
            let Some(block) = self.block_of(&found, ordinal, &mut is_chosen)? else { continue };
            let times = self.timestamps(ordinal)?;
            // Rows are nearly in time order, so starting at the right end causes few evictions from the top-k set.
            let mut offsets: Vec<u16> = block.iter().collect();
            if order == TimeOrder::Newest {
                offsets.reverse();
            }
            for offset in offsets {
                let timestamp_ns = self.time_of(ordinal, offset, &times)?;
                let position = order.turn(RowPosition { timestamp_ns, address: RowAddress::new(chunk.id, usize::from(offset)) });
                if after.is_none_or(|after| position < after) {
                    top.push(position);
                }
            }
        }
        Ok(top.into_sorted().into_iter().map(|position| order.turn(position)).collect())
    }

    pub(crate) fn histogram(&self, expr: &Expr, buckets: &mut TimeBuckets) -> Result<(), SegmentError> {
        let found = self.found(expr)?;
        let mut is_chosen = Vec::new();
        for (ordinal, chunk) in (0_u32..).zip(self.reader.chunks()) {
            if buckets.is_one(chunk.first_ns, chunk.last_ns) {
                buckets.add(chunk.first_ns, self.count_in_chunk(&found, ordinal, &mut is_chosen)?);
                continue;
            }
            let Some(block) = self.block_of(&found, ordinal, &mut is_chosen)? else { continue };
            let times = self.timestamps(ordinal)?;
            for offset in &block {
                buckets.add(self.time_of(ordinal, offset, &times)?, 1);
            }
        }
        Ok(())
    }
}
