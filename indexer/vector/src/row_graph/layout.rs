//! The setting that selects how vector indexes are searched.

use crate::error::VectorError;
use std::str::FromStr;

/// How vector indexes are searched.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum IndexLayout {
    /// Through their stored lists.
    #[default]
    Clustered,
    /// Through an HNSW graph over the 8-bit codes of all rows.
    Graph,
    /// Through usearch's HNSW graph over all full vectors.
    Usearch,
}

impl IndexLayout {
    /// Whether this binary contains usearch.
    pub const HAS_USEARCH: bool = cfg!(feature = "usearch");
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
