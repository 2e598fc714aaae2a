//! The patterns of matching rows. Counts are computed for all patterns; details only on request.

use super::PatternCount;
use crate::error::SegmentError;
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;

/// The number of matching rows of a source that have a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PatternRows {
    /// The pattern's identity, by which counts are summed across sources.
    pub hash: PatternHash,
    /// The number of matching rows, at least 1.
    pub rows: u64,
    /// An upper bound on their timestamps. Exact if the whole pattern matches; otherwise at most the latest timestamp of the chunk.
    pub latest_ns: i64,
    /// The pattern's number within the source.
    pub number: u32,
}

/// The patterns of the matching rows of one source.
pub struct LeafPatterns<'a> {
    /// The patterns, in unspecified order.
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
    fn bytes(&self, number: u32) -> Result<&[u8], SegmentError>;

    /// Returns all details about the pattern's matching rows. If only some of its rows match, this reads some timestamps.
    ///
    /// # Panics
    /// As [`bytes`](Self::bytes).
    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError>;
}

/// The patterns of scanned rows, for which all details are already known.
struct Scanned(Vec<PatternCount>);

impl PatternLookup for Scanned {
    fn bytes(&self, number: u32) -> Result<&[u8], SegmentError> {
        Ok(&self.0[number as usize].bytes)
    }

    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError> {
        Ok(self.0[number as usize].clone())
    }
}

impl LeafPatterns<'_> {
    pub(super) fn of_scan(patterns: Vec<PatternCount>) -> Self {
        let rows = (0..).zip(&patterns);
        let rows = rows.map(|(number, of)| PatternRows { hash: of.hash, rows: of.count, latest_ns: of.last_ns, number }).collect();
        Self { rows, lookup: Box::new(Scanned(patterns)) }
    }
}
