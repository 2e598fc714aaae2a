//! The setting that selects how vectors are indexed.

use crate::error::VectorError;
use std::str::FromStr;

/// How vectors are indexed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum IndexLayout {
    /// Lists of residual codes, with a graph over their centres.
    #[default]
    Clustered,
    /// A stored HNSW graph over all rows.
    Graph,
    /// An HNSW graph over all rows that usearch builds in memory when the index is opened.
    Usearch,
}

impl IndexLayout {
    /// Whether this binary contains usearch.
    pub const HAS_USEARCH: bool = cfg!(feature = "usearch");

    /// Whether an index that was built with another layout serves this one. usearch ignores a stored graph.
    #[must_use]
    pub fn accepts(self, built: Self) -> bool {
        self == built || (self, built) == (Self::Usearch, Self::Graph)
    }
}

impl FromStr for IndexLayout {
    type Err = VectorError;

    fn from_str(name: &str) -> Result<Self, VectorError> {
        match name {
            "clustered" => Ok(Self::Clustered),
            "graph" => Ok(Self::Graph),
            "usearch" if Self::HAS_USEARCH => Ok(Self::Usearch),
            "usearch" => Err(VectorError::Layout { reason: "this binary was built without usearch" }),
            _ => Err(VectorError::Layout { reason: "expected clustered, graph or usearch" }),
        }
    }
}
