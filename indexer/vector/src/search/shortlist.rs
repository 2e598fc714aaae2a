//! The first half of an exact search, for whoever compares codes in batches or on another device: which rows can be among the nearest.
//!
//! The outcome does not depend on the order in which rows are offered, nor on whether rows beyond the [`Cutoff`] are offered at all.

use super::bounds::{Bounds, Within};
use crate::codes::{CodedQuery, Codes};
use crate::error::VectorError;
use crate::kernels::{self, Lanes};
use crate::space::{Metric, VectorSpace};
use std::ops::Range;

/// What a device may round otherwise, many times over: keys lie between −2 and 2, and a few operations make one.
const DEVICE_ROUNDING: f32 = 1e-5;

/// The codes of all rows of an index.
#[derive(Clone, Copy, Debug)]
pub struct CodeTable<'a>(pub(crate) &'a Codes);

impl<'a> CodeTable<'a> {
    /// How many rows there are.
    #[must_use]
    pub fn rows(self) -> u32 {
        self.0.len() as u32
    }

    /// The codes of a row.
    #[must_use]
    pub fn codes(self, row: u32) -> &'a [Lanes] {
        self.0.row(row)
    }

    /// What a row's codes are multiplied by, and the length of what coding lost.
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
    /// How much a row's error counts.
    pub error_factor: f32,
    /// It rises as nearer rows are found.
    pub least: f32,
}

/// A query by cosine, and the rows so far whose error bound reaches its nearest ones.
#[derive(Clone, Debug)]
pub struct Shortlist {
    query: CodedQuery,
    filter: Option<Vec<u8>>,
    bounds: Bounds,
}

impl Shortlist {
    /// For the `limit` nearest rows below a distance. A filter has a bit a row, the lowest first; rows past its end are left out.
    ///
    /// # Errors
    /// [`VectorError::Query`] for a vector that cannot be compared, [`VectorError::Request`] for another metric.
    pub fn new(space: &VectorSpace, vector: &[f32], limit: usize, within: Option<f32>, filter: Option<Vec<u8>>) -> Result<Self, VectorError> {
        if space.metric() != Metric::Cosine {
            return Err(VectorError::Request { reason: "batches are searched by cosine only" });
        }
        let bounds = Bounds::new(within.map(|distance| Within::new(Metric::Cosine, distance)), false, limit);
        Ok(Self { query: crate::vectors::coded_query(space, vector)?, filter, bounds })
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

    /// Which rows still matter.
    #[must_use]
    pub fn cutoff(&self) -> Cutoff {
        let least = -self.bounds.low_max() - self.query.slack(&Default::default()) - DEVICE_ROUNDING;
        Cutoff { scale: self.query.term.scale, error_factor: 1.0 + self.query.term.error, least }
    }

    /// Takes a row that the filter leaves, once, with the dot product of its codes and the query's.
    #[inline]
    pub fn offer(&mut self, table: CodeTable<'_>, row: u32, dot: i32) {
        self.bounds.offer(&self.query, row, dot, table.0.term(row));
    }

    /// Compares and offers those of some rows that the filter leaves.
    pub fn scan(&mut self, table: CodeTable<'_>, rows: Range<u32>) {
        let kernels = kernels::active();
        for row in rows {
            if self.filter().is_none_or(|bits| bits.get(row as usize / 8).is_some_and(|byte| byte >> (row % 8) & 1 == 1)) {
                self.offer(table, row, kernels.dot_codes(self.codes(), table.codes(row)));
            }
        }
    }

    /// The rows whose full vectors decide, ascending.
    #[must_use]
    pub fn finish(self) -> Vec<u32> {
        let mut rows: Vec<u32> = self.bounds.finish().0.iter().map(|candidate| candidate.row).collect();
        rows.sort_unstable();
        rows
    }
}
