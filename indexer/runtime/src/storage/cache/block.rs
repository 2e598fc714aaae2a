//! How parts of objects are cut into blocks. Pure.

use siltstone_store::ObjectKey;
use std::ops::Range;

/// A range of an object that is fetched and kept as one. Never empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Block {
    pub(super) key: ObjectKey,
    pub(super) range: Range<u64>,
}

impl Block {
    /// The blocks of `part` that hold `wanted`, ascending; none where that is empty or does not lie in the part.
    ///
    /// They are counted from the part's end, so that one block has a pack's footer, its patterns and its newest chunks.
    pub(super) fn covering(key: &ObjectKey, part: &Range<u64>, wanted: &Range<u64>, block_bytes: u64) -> Vec<Self> {
        if wanted.is_empty() || wanted.start < part.start || wanted.end > part.end {
            return Vec::new();
        }
        let numbers = (part.end - wanted.end) / block_bytes..(part.end - wanted.start).div_ceil(block_bytes);
        let ends = numbers.rev().map(|number| part.end - number * block_bytes);
        ends.map(|end| Self { key: key.clone(), range: end.saturating_sub(block_bytes).max(part.start)..end }).collect()
    }

    pub(super) const fn len(&self) -> u64 {
        self.range.end - self.range.start
    }
}
