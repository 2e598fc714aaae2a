//! Divides parts of objects into blocks. Pure functions.

use bytes::Bytes;
use siltstone_store::ObjectKey;
use std::ops::Range;

/// A range of an object that is fetched and cached as a unit. Never empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct CacheBlock {
    pub(super) key: ObjectKey,
    pub(super) range: Range<u64>,
}

impl CacheBlock {
    /// Returns the blocks of `part` that cover `wanted`, in ascending order. Returns none if `wanted` is
    /// empty or not within the part.
    ///
    /// Blocks are aligned to the end of the part, so that one block holds a pack's footer, its patterns and
    /// its newest chunks.
    pub(super) fn covering(
        key: &ObjectKey,
        part: &Range<u64>,
        wanted: &Range<u64>,
        block_bytes: u64,
    ) -> Vec<Self> {
        if wanted.is_empty() || wanted.start < part.start || wanted.end > part.end {
            return Vec::new();
        }
        let numbers = (part.end - wanted.end) / block_bytes..(part.end - wanted.start).div_ceil(block_bytes);
        let ends = numbers.rev().map(|number| part.end - number * block_bytes);
        ends.map(|end| Self { key: key.clone(), range: end.saturating_sub(block_bytes).max(part.start)..end })
            .collect()
    }

    /// Groups blocks into runs that one request can fetch. A run spans at most `bytes_max`, and its blocks
    /// make up at least half of it.
    pub(super) fn runs(mut blocks: Vec<Self>, bytes_max: u64) -> Vec<Vec<Self>> {
        blocks
            .sort_unstable_by(|one, other| (&one.key, one.range.start).cmp(&(&other.key, other.range.start)));
        blocks.dedup();
        let mut runs: Vec<Vec<Self>> = Vec::new();
        let mut wanted_bytes = 0;
        for block in blocks {
            wanted_bytes += block.len();
            let span_max = bytes_max.min(2 * wanted_bytes);
            match runs.last_mut() {
                Some(run) if run[0].key == block.key && block.range.end - run[0].range.start <= span_max => {
                    run.push(block);
                }
                _ => {
                    wanted_bytes = block.len();
                    runs.push(vec![block]);
                }
            }
        }
        runs
    }

    /// Returns the block's share of the bytes of a span, without keeping the rest in memory.
    pub(super) fn cut_from(&self, span: &Self, bytes: &Bytes) -> Bytes {
        if self == span {
            return bytes.clone();
        }
        Bytes::copy_from_slice(
            &bytes[(self.range.start - span.range.start) as usize..][..self.len() as usize],
        )
    }

    pub(super) const fn len(&self) -> u64 {
        self.range.end - self.range.start
    }
}
