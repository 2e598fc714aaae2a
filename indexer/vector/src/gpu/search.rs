//! A search of a table, and its result.

use super::TableQuery;
use siltstone_core::{CommitIndex, NamespaceId, VectorIndexId};
use std::ops::RangeInclusive;

/// Identifies a *part* of a table: the rows of one index. It includes the namespace, so a search cannot reach
/// the rows of another (NS-1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PartKey {
    pub namespace: NamespaceId,
    pub index: VectorIndexId,
}

/// A part that a search covers.
#[derive(Clone, Debug)]
pub struct SearchedPart {
    pub key: PartKey,
    /// One bit for each row, or `None` for all. Rows past its end are excluded.
    pub filter: Option<Vec<u64>>,
}

/// A search for the nearest rows of any number of parts.
#[derive(Clone, Debug)]
pub struct TableSearch {
    pub query: TableQuery,
    pub limit: u32,
    /// Restricts the search to rows whose cosine distance is below this.
    pub within: Option<f32>,
    pub times: RangeInclusive<i64>,
    /// The caller's manifest version. Rows that were deleted after it must still be found.
    pub version: CommitIndex,
    pub parts: Vec<SearchedPart>,
}

impl TableSearch {
    /// The size of its filters.
    #[must_use]
    pub fn filter_bytes(&self) -> usize {
        self.parts.iter().filter_map(|part| part.filter.as_deref()).map(size_of_val).sum()
    }
}

/// A row that may be among the nearest.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Candidate {
    pub part: PartKey,
    pub row: u32,
    /// A lower bound on its cosine distance.
    pub distance_min: f32,
}

/// The result of a search.
#[derive(Clone, PartialEq, Debug)]
pub struct Shortlist {
    /// They include the nearest rows and their ties. `None` if too many rows are equally near.
    pub candidates: Option<Vec<Candidate>>,
    /// The positions of the parts that were not searched, in ascending order.
    pub missing: Vec<u32>,
}
