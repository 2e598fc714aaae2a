//! What an indexer asks of a worker, and the answer.

use serde::{Deserialize, Serialize};
use siltstone_core::{CommitIndex, NamespaceId, VectorIndexId};
use std::time::Duration;

/// An exact search of one index.
#[derive(Serialize, Deserialize)]
pub(crate) struct Scan {
    pub namespace: NamespaceId,
    pub index: VectorIndexId,
    pub vector: Vec<f32>,
    pub limit: usize,
    pub(crate) within: Option<f32>,
    /// A bit for each row of the index; none where all rows are searched.
    #[serde(with = "serde_bytes")]
    pub filter: Option<Vec<u8>>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ScanRequest {
    /// The caller's manifest. A worker that is behind may not know the index yet.
    pub(super) version: CommitIndex,
    pub(super) scan: Scan,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ScanResponse {
    /// Every row whose error bound reaches the nearest ones, ascending.
    pub(super) rows: Vec<u32>,
    /// This search's share of the time that its batch took.
    pub(super) busy: Duration,
}
