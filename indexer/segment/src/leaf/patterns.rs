//! The patterns of matching rows. Counts are computed for all patterns; details only on request.

use super::PatternCount;
use crate::error::SegmentError;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use siltstone_core::RowAddress;
use siltstone_core::bitmap::Block;
use siltstone_core::pattern::PatternHash;
use siltstone_format::Rows;
use std::borrow::Cow;

/// The number of matching rows of a source that have a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PatternRows {
    /// The pattern's identity, by which counts are summed across sources.
    pub hash: PatternHash,
    /// The number of matching rows, at least 1.
    pub rows: u64,
    /// An upper bound on their timestamps. Exact if the whole pattern matches; otherwise at most the latest
    /// timestamp of the chunk.
    pub latest_ns: i64,
    /// The pattern's number within the source.
    pub number: u32,
}

/// The patterns of the matching rows of one source.
pub struct LeafPatterns<'a> {
    /// The patterns, in unspecified order. Before segment version 4, a hash can repeat.
    pub rows: Vec<PatternRows>,
    /// Provides further details.
    pub lookup: Box<dyn PatternLookup + 'a>,
}

/// Looks up the more expensive details of a pattern by its number within the source.
pub trait PatternLookup {
    /// The pattern, as `siltstone_core::pattern` writes it.
    ///
    /// # Errors
    /// Fails if the pattern table is corrupt.
    ///
    /// # Panics
    /// If the number did not come from this source.
    fn bytes(&self, number: u32) -> Result<Cow<'_, [u8]>, SegmentError>;

    /// Returns all details about the pattern's matching rows. If only some of its rows match, this reads some
    /// timestamps.
    ///
    /// # Panics
    /// As [`bytes`](Self::bytes).
    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError>;
}

/// The patterns of scanned rows, for which all details are already known.
struct Scanned(Vec<PatternCount>);

impl PatternLookup for Scanned {
    fn bytes(&self, number: u32) -> Result<Cow<'_, [u8]>, SegmentError> {
        Ok(Cow::Borrowed(&self.0[number as usize].bytes))
    }

    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError> {
        Ok(self.0[number as usize].clone())
    }
}

/// Counts the patterns of scanned rows.
#[derive(Default)]
pub(crate) struct ScannedPatterns(FxHashMap<PatternHash, PatternCount>);

impl ScannedPatterns {
    pub(crate) fn add(&mut self, rows: &Rows, matches: &Block, address_of: impl Fn(u16) -> RowAddress) {
        for row in matches {
            let (pattern, time_ns, example) = (
                rows.pattern_ids[usize::from(row)] as usize,
                rows.timestamps_ns[usize::from(row)],
                address_of(row),
            );
            let none = || PatternCount {
                hash: rows.masked_hash(pattern),
                bytes: rows.masked(pattern).into(),
                count: 0,
                first_ns: time_ns,
                last_ns: time_ns,
                example,
            };
            self.0.entry(rows.masked_hash(pattern)).or_insert_with(none).add(time_ns, example);
        }
    }

    pub(crate) fn finish(self) -> LeafPatterns<'static> {
        let patterns: Vec<_> = self.0.into_values().collect();
        let rows = (0..)
            .zip(&patterns)
            .map(|(number, of)| PatternRows { hash: of.hash, rows: of.count, latest_ns: of.last_ns, number })
            .collect();
        LeafPatterns { rows, lookup: Box::new(Scanned(patterns)) }
    }
}
