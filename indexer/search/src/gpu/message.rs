//! Requests and responses between an indexer and a GPU worker.

use crate::plan::ChunkBitmap;
use serde::{Deserialize, Serialize};
use siltstone_core::{CommitIndex, NamespaceId, RowAddress, VectorIndexId};
use std::ops::RangeInclusive;
use std::time::Duration;

/// What an exact search asks of all its indexes.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct VectorScan {
    /// The caller's manifest version.
    pub(crate) version: CommitIndex,
    pub(crate) vector: Vec<f32>,
    pub(crate) limit: u32,
    pub(crate) within: Option<f32>,
    pub(crate) times_ns: RangeInclusive<i64>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ScannedIndex {
    pub(crate) namespace: NamespaceId,
    pub(crate) id: VectorIndexId,
    /// The matches in the order of their chunks, or `None` for all rows.
    pub(crate) filter: Option<Vec<ChunkBitmap>>,
}

/// The part of a search that is placed on one worker.
#[derive(Serialize, Deserialize)]
pub(super) struct ScanRequest {
    pub(super) scan: VectorScan,
    pub(super) indexes: Vec<ScannedIndex>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct ScannedRow {
    /// A position in the request.
    pub(crate) index: u32,
    pub(crate) address: RowAddress,
    /// A lower bound on its distance.
    pub(crate) distance_min: f32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ScanResponse {
    /// They include the nearest rows, some of which may have been deleted in the last seconds. `None` if too
    /// many rows are equally near.
    pub(crate) rows: Option<Vec<ScannedRow>>,
    /// The positions of the indexes that were not searched, in ascending order.
    pub(crate) missing: Vec<u32>,
    pub(super) times: PassTimes,
}

/// What a search took on a worker.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct PassTimes {
    pub(super) queued: Duration,
    pub(super) pass: Duration,
    /// Its share of the pass.
    pub(super) busy: Duration,
}
