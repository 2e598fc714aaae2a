//! The clustered layout: rows are grouped into lists of similar vectors, and coded as their difference from
//! the list's centre.
//!
//! A build rotates the vectors (`rotation`), groups them (`kmeans`) and codes them (`encode`). A search takes
//! lists from an HNSW graph over the centres (`router`), scans their 1-bit codes until its `effort` is spent,
//! and refines the best rows with 4-bit codes. It covers any number of indexes with one threshold, and
//! returns candidates. The caller scores those from the full vectors, which an index does not contain (RK-1).
//!
//! The codes are those of RaBitQ (Gao and Long, arXiv 2405.12497). Their error bounds are statistical, so
//! counts never use them (CT-1).

mod build;
mod candidates;
mod effort;
mod eligible;
mod encode;
mod flat_codes;
mod group_walk;
mod head;
mod kmeans;
mod labels;
mod query;
mod rotation;
mod router;
mod row_lists;
mod search;
mod sections;
mod shared_router;
mod time_lists;
mod times;

pub use build::ClusteredBuilder;
pub use candidates::ClusteredCandidate;
pub use effort::RECALL_DEFAULT;
pub use eligible::SearchedIndex;
pub use flat_codes::{FlatCodes, FlatQuery};
pub use head::{ClusteredIndex, IndexSummary};
pub use labels::RowLabels;
pub use search::{ClusteredRequest, ClusteredSearch, ClusteredWork, SearchEstimate};
pub use sections::{Section, SectionSource};
pub use shared_router::{RouterGroups, SharedRouter};
pub use times::RowTimes;

pub(crate) use rotation::{round_within, sum_of};
