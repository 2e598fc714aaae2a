//! The masked form of each pattern of a block, by which rows are listed and embedded.

use super::splitter::trim;
use super::{Pattern, Rows};
use siltstone_core::bytes::prefetch;
use siltstone_core::pattern::PatternHash;
use siltstone_line::{mask, masked_ranges};
use std::borrow::Cow;
use std::ops::Range;

/// Structured lines rarely share a pattern, so the ranges of all patterns are in one list.
#[derive(Debug, Default)]
pub struct PatternMasks {
    /// The hash of each masked pattern, and its part of `ranges`.
    patterns: Vec<(PatternHash, Range<u32>)>,
    ranges: Vec<Range<u32>>,
}

impl PatternMasks {
    /// The memory for each pattern, without its ranges.
    pub(super) const PATTERN_BYTES: usize = size_of::<(PatternHash, Range<u32>)>();

    fn of(patterns: &[Pattern]) -> Self {
        let mut masks = Self { patterns: Vec::with_capacity(patterns.len()), ranges: Vec::new() };
        let (mut ranges, mut masked) = (Vec::new(), Vec::new());
        for (done, pattern) in (1..).zip(patterns) {
            patterns.get(done).inspect(|next| prefetch(&next.bytes));
            masked_ranges(&pattern.bytes, &mut ranges);
            let hash = match ranges.is_empty() {
                true => pattern.hash,
                false => PatternHash::of(mask(&pattern.bytes, ranges.iter().cloned(), &mut masked)),
            };
            if masks.ranges.capacity() - masks.ranges.len() < ranges.len() {
                // The other patterns probably resemble the previous ones.
                let mean = (masks.ranges.len() + ranges.len()).div_ceil(done).min(RESERVED_RANGES_MAX);
                masks.ranges.reserve(ranges.len() + mean * (patterns.len() - done));
            }
            masks.push(hash, ranges.iter().map(|range| range.start as u32..range.end as u32));
        }
        trim(&mut masks.ranges);
        masks
    }

    fn push(&mut self, hash: PatternHash, ranges: impl Iterator<Item = Range<u32>>) {
        let start = self.ranges.len() as u32;
        self.ranges.extend(ranges);
        self.patterns.push((hash, start..self.ranges.len() as u32));
    }

    /// Reserves room for the masks of some blocks.
    pub(super) fn with_room_for(parts: &[&Rows]) -> Self {
        Self {
            patterns: Vec::with_capacity(parts.iter().map(|part| part.patterns.len()).sum()),
            ranges: Vec::with_capacity(parts.iter().map(|part| part.masks().ranges.len()).sum()),
        }
    }

    /// Appends the mask of a pattern of another block.
    pub(super) fn push_copy(&mut self, other: &Self, pattern: usize) {
        self.push(other.patterns[pattern].0, other.ranges_of(pattern).iter().cloned());
    }

    fn ranges_of(&self, pattern: usize) -> &[Range<u32>] {
        let (_, Range { start, end }) = self.patterns[pattern];
        &self.ranges[start as usize..end as usize]
    }
}

/// Limits the waste if the first pattern of a block is unusual.
const RESERVED_RANGES_MAX: usize = 32;

impl Rows {
    pub(super) fn masks(&self) -> &PatternMasks {
        self.masks.0.get_or_init(|| PatternMasks::of(&self.patterns))
    }

    /// Returns the hash of a pattern's masked form, given its local number.
    #[inline]
    #[must_use]
    pub fn masked_hash(&self, pattern: usize) -> PatternHash {
        self.masks().patterns[pattern].0
    }

    /// Returns the ranges of a pattern that are masked.
    #[inline]
    pub fn masked_ranges(&self, pattern: usize) -> impl ExactSizeIterator<Item = Range<usize>> {
        self.masks().ranges_of(pattern).iter().map(|range| range.start as usize..range.end as usize)
    }

    /// Returns a pattern's masked form.
    #[must_use]
    pub fn masked(&self, pattern: usize) -> Cow<'_, [u8]> {
        let (bytes, mut masked) = (&*self.patterns[pattern].bytes, Vec::new());
        mask(bytes, self.masked_ranges(pattern), &mut masked);
        if masked.is_empty() { bytes.into() } else { masked.into() }
    }
}
