//! The patterns of matching rows: how many rows each has, of all of them at once; the rest where somebody wants to see it.

use super::PatternCount;
use crate::error::SegmentError;
use serde::{Deserialize, Serialize};
use siltstone_core::pattern::PatternHash;

/// How many matching rows of a source have a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PatternRows {
    /// The pattern's identity: rows of one pattern over sources add up by it.
    pub hash: PatternHash,
    /// How many matching rows have it, 1 or more.
    pub rows: u64,
    /// None of them is later. It is the time of the latest, but where only some rows of a pattern match: then it is as late as its chunk at most.
    pub latest_ns: i64,
    /// What the source calls the pattern.
    pub number: u32,
}

/// The patterns of the matching rows of one source.
pub struct SourcePatterns<'a> {
    /// Each of them, in no order.
    pub rows: Vec<PatternRows>,
    /// What else there is to know.
    pub lookup: Box<dyn PatternLookup + 'a>,
}

/// Tells of single patterns what costs more than a count, by the number that their source gave them.
pub trait PatternLookup {
    /// The pattern, as `siltstone_core::pattern` writes it.
    ///
    /// # Errors
    /// [`SegmentError`] where the pattern table is damaged.
    ///
    /// # Panics
    /// For a number that the source did not give.
    fn bytes(&self, number: u32) -> Result<&[u8], SegmentError>;

    /// All that is known of its matching rows. Where only some rows of a pattern match, some of their timestamps are looked at.
    ///
    /// # Errors
    /// [`SegmentError`]
    ///
    /// # Panics
    /// As [`bytes`](Self::bytes).
    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError>;
}

/// Patterns of rows that were looked at one by one, so that all is known.
struct Scanned(Vec<PatternCount>);

impl PatternLookup for Scanned {
    fn bytes(&self, number: u32) -> Result<&[u8], SegmentError> {
        Ok(&self.0[number as usize].bytes)
    }

    fn pattern(&self, number: u32) -> Result<PatternCount, SegmentError> {
        Ok(self.0[number as usize].clone())
    }
}

impl SourcePatterns<'_> {
    pub(super) fn of_scan(patterns: Vec<PatternCount>) -> Self {
        let rows = (0..).zip(&patterns);
        let rows = rows.map(|(number, of)| PatternRows { hash: of.hash, rows: of.count, latest_ns: of.last_ns, number }).collect();
        Self { rows, lookup: Box::new(Scanned(patterns)) }
    }
}
