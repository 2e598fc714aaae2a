//! The first phase of an exact search, for callers that compare codes in batches or on another device: finds
//! the candidates for the nearest rows.
//!
//! The result does not depend on the order in which rows are offered, or on whether rows beyond the
//! [`Cutoff`] are offered.

use crate::codes::{CodedQuery, Codes};
use crate::error::VectorError;
use crate::kernels::{self, Lanes};
use crate::space::{Metric, VectorSpace};
use crate::top::{Scored, TopScoredRows};
use std::ops::Range;

/// A generous margin for a device's rounding differences. Keys range from −2 to 2 and take only a few
/// operations to compute.
const DEVICE_ROUNDING: f32 = 1e-5;

/// Fewer candidates than this are not pruned before the end.
const CANDIDATES_MIN: usize = 4_096;

/// The codes of all rows of an index.
#[derive(Clone, Copy, Debug)]
pub struct CodeTable<'a>(pub(crate) &'a Codes);

/// The codes of vectors without their full values.
#[derive(Clone, Debug)]
pub struct CodeSet {
    space: VectorSpace,
    codes: Codes,
}

impl CodeSet {
    /// Creates an empty set with room for this many rows.
    #[must_use]
    pub fn new(space: VectorSpace, rows: usize) -> Self {
        let mut codes = Codes::new(space.dimension());
        codes.reserve(rows);
        Self { space, codes }
    }

    /// Quantizes concatenated vectors and appends them.
    pub fn extend(&mut self, vectors: &[f32]) -> Result<(), VectorError> {
        for vector in vectors.chunks(self.space.dimension()) {
            let length = self
                .space
                .check(vector)
                .map_err(|reason| VectorError::Input { row: self.codes.len() as u64, reason })?;
            self.codes.push(self.space.metric(), vector, length);
        }
        Ok(())
    }

    /// Returns the vector space.
    #[must_use]
    pub const fn space(&self) -> &VectorSpace {
        &self.space
    }

    /// Returns the codes of all rows.
    #[must_use]
    pub const fn table(&self) -> CodeTable<'_> {
        CodeTable(&self.codes)
    }

    /// Returns the memory usage in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.codes.memory_bytes()
    }
}

impl<'a> CodeTable<'a> {
    /// Returns the number of rows.
    #[must_use]
    pub fn rows(self) -> u32 {
        self.0.len() as u32
    }

    /// The codes of a row.
    #[must_use]
    pub fn codes(self, row: u32) -> &'a [Lanes] {
        self.0.row(row)
    }

    /// Returns a row's scale and the length of its quantization error.
    #[must_use]
    pub fn scale_and_error(self, row: u32) -> [f32; 2] {
        let term = self.0.term(row);
        [term.scale, term.error]
    }
}

/// A row matters only if `dot × scale × its scale + error_factor × its error ≥ least`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Cutoff {
    /// The query's scale.
    pub scale: f32,
    /// The weight of a row's error.
    pub error_factor: f32,
    /// The threshold, which rises as nearer rows are found.
    pub least: f32,
}

/// A cosine query, and the rows so far that may be among its nearest given their error bounds.
#[derive(Clone, Debug)]
pub struct Shortlist {
    query: CodedQuery,
    filter: Option<Vec<u8>>,
    key_max: f32,
    /// The smallest upper bounds of the rows' keys.
    highs: TopScoredRows,
    /// Rows with the lower bounds of their keys.
    candidates: Vec<Scored>,
    prune_above: usize,
}

impl Shortlist {
    /// Creates a shortlist for the `limit` nearest rows below a distance. The filter has one bit per row,
    /// lowest first; rows past its end are excluded.
    ///
    /// # Errors
    /// [`VectorError::Query`] for an invalid query vector, [`VectorError::Request`] for a metric other than
    /// cosine.
    pub fn new(
        space: &VectorSpace,
        vector: &[f32],
        limit: usize,
        within: Option<f32>,
        filter: Option<Vec<u8>>,
    ) -> Result<Self, VectorError> {
        if space.metric() != Metric::Cosine {
            return Err(VectorError::Request { reason: "batch search only supports the cosine metric" });
        }
        Ok(Self {
            query: CodedQuery::new(space, vector)?,
            filter,
            key_max: within.map_or(f32::INFINITY, |distance| distance - 1.0 + DEVICE_ROUNDING),
            highs: TopScoredRows::new(limit),
            candidates: Vec::new(),
            prune_above: CANDIDATES_MIN,
        })
    }

    fn low_max(&self) -> f32 {
        self.highs.bound().min(self.key_max)
    }

    fn prune(&mut self) {
        let low_max = self.low_max();
        self.candidates.retain(|candidate| candidate.key <= low_max);
        self.prune_above = (2 * self.candidates.len()).max(CANDIDATES_MIN);
    }

    /// The query's codes.
    #[must_use]
    pub fn codes(&self) -> &[Lanes] {
        &self.query.codes
    }

    /// The filter.
    #[must_use]
    pub fn filter(&self) -> Option<&[u8]> {
        self.filter.as_deref()
    }

    /// Returns the current cutoff for relevant rows.
    #[must_use]
    pub fn cutoff(&self) -> Cutoff {
        let least = -self.low_max() - self.query.slack(&Default::default()) - DEVICE_ROUNDING;
        Cutoff { scale: self.query.term.scale, error_factor: 1.0 + self.query.term.error, least }
    }

    /// Offers a row with the dot product of its codes and the query's. The row must pass the filter and be
    /// offered only once.
    #[inline]
    pub fn offer(&mut self, table: CodeTable<'_>, row: u32, dot: i32) {
        let term = table.0.term(row);
        let (key, slack) = (self.query.estimate(dot, term), self.query.slack(term));
        if key - slack <= self.low_max() {
            self.highs.offer(Scored { key: key + slack, row });
            self.candidates.push(Scored { key: key - slack, row });
            if self.candidates.len() > self.prune_above {
                self.prune();
            }
        }
    }

    /// Compares and offers the rows of a range that pass the filter.
    pub fn scan(&mut self, table: CodeTable<'_>, rows: Range<u32>) {
        let kernels = kernels::active();
        for row in rows {
            if self
                .filter()
                .is_none_or(|bits| bits.get(row as usize / 8).is_some_and(|byte| byte >> (row % 8) & 1 == 1))
            {
                self.offer(table, row, kernels.dot_codes(self.codes(), table.codes(row)));
            }
        }
    }

    /// Returns the candidates to score by their full vectors in ascending order, each with a lower bound on
    /// its distance.
    #[must_use]
    pub fn finish(mut self) -> Vec<(u32, f32)> {
        self.prune();
        let mut rows: Vec<_> = self.candidates.iter().map(|found| (found.row, 1.0 + found.key)).collect();
        rows.sort_unstable_by_key(|(row, _)| *row);
        rows
    }
}
