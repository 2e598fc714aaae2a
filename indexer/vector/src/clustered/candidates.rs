//! The rows that may still be among the nearest, given the bounds of their scores. A larger score is nearer.

use super::query::CentreTerms;
use crate::top::{Scored, TopScoredRows};
use std::cmp::Ordering;

/// At most this many candidates are kept, plus some for each requested row. Only equal vectors or a huge
/// range come near it.
const CANDIDATES_MAX: usize = 1 << 15;

/// Most searches keep fewer, and never grow their list.
const CANDIDATES_EXPECTED: usize = 512;

/// A row to score from its full vector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClusteredCandidate {
    /// The position of its index in the request.
    pub index: usize,
    pub row: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct BoundedRow {
    pub(super) high: f32,
    pub(super) index: u32,
    pub(super) row: u32,
    /// The position of its refinement.
    pub(super) slot: u32,
    pub(super) centre: CentreTerms,
}

impl BoundedRow {
    /// Ties go to the later row.
    fn best_first(&self, other: &Self) -> Ordering {
        other.high.total_cmp(&self.high).then_with(|| (other.index, other.row).cmp(&(self.index, self.row)))
    }
}

/// Collects candidates.
pub(super) struct CandidatePool {
    rows: Vec<BoundedRow>,
    rows_max: usize,
    /// The best lower bounds, negated.
    lows: TopScoredRows,
    /// A row whose upper bound is below this is not a candidate.
    pub(super) threshold: f32,
}

impl CandidatePool {
    pub(super) fn new(limit: usize, score_min: f32) -> Self {
        Self {
            rows: Vec::with_capacity(CANDIDATES_EXPECTED),
            rows_max: CANDIDATES_MAX + 4 * limit,
            lows: TopScoredRows::new(limit),
            threshold: score_min,
        }
    }

    /// Offers a row with its lower bound. Returns whether it is among the best so far.
    #[inline]
    pub(super) fn offer(&mut self, row: BoundedRow, low: f32) -> bool {
        if row.high >= self.threshold {
            self.rows.push(row);
            if self.rows.len() >= 2 * self.rows_max {
                self.prune(self.rows_max);
            }
        }
        let is_better = low > self.threshold;
        if is_better {
            self.lows.offer(Scored { key: -low, row: row.row });
            self.threshold = self.threshold.max(-self.lows.bound());
        }
        is_better
    }

    fn prune(&mut self, count: usize) {
        self.rows.retain(|row| row.high >= self.threshold);
        self.rows.sort_unstable_by(BoundedRow::best_first);
        self.rows.truncate(count);
    }

    /// Returns at most `count` candidates by descending upper bound.
    pub(super) fn finish(mut self, count: usize) -> Vec<BoundedRow> {
        self.prune(count.min(self.rows_max));
        self.rows
    }
}
