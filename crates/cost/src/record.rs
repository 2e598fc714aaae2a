//! What was used in a span of time, with the prices that held in it.

use crate::{HOUR_MS, PodGroup, Prices, floor};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::AddAssign;

/// What money was spent for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Taking entries in, and building and merging their indexes.
    Ingest,
    /// Keeping and removing them.
    Storage,
    /// Queries on processors.
    Queries,
    /// Vectors of patterns.
    Embedding,
    /// Queries on the GPU pool.
    Gpu,
    /// What the cluster needs for itself.
    Overhead,
    /// What was requested and not used.
    Idle,
}

impl Kind {
    /// As a label.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ingest => "ingest",
            Self::Storage => "storage",
            Self::Queries => "queries",
            Self::Embedding => "embedding",
            Self::Gpu => "gpu",
            Self::Overhead => "overhead",
            Self::Idle => "idle",
        }
    }
}

/// What some work took.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Used {
    /// Of a core; for [`Kind::Gpu`], of a worker.
    pub busy_ns: u64,
    /// GET and HEAD requests.
    pub gets: u64,
    /// PUT and LIST requests.
    pub puts: u64,
}

impl AddAssign for Used {
    fn add_assign(&mut self, more: Self) {
        self.busy_ns = self.busy_ns.saturating_add(more.busy_ns);
        self.gets = self.gets.saturating_add(more.gets);
        self.puts = self.puts.saturating_add(more.puts);
    }
}

/// A span within one hour in which prices and pods stayed the same. The empty name stands for no namespace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Record {
    pub(crate) start_ms: i64,
    pub(crate) end_ms: i64,
    pub(crate) prices: Prices,
    pub(crate) pool: String,
    /// The process itself, where the cluster's pods do not include it.
    pub(crate) own_pod: Option<PodGroup>,
    pub(crate) work: BTreeMap<String, BTreeMap<Kind, Used>>,
    pub(crate) cluster: Option<ClusterUsage>,
}

/// What belongs to no one process. Several record it, and each moment is charged once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterUsage {
    pub(crate) pods: Vec<PodGroup>,
    pub(crate) stored_byte_ms: BTreeMap<String, u128>,
}

impl Record {
    pub(crate) const fn hour_ms(&self) -> i64 {
        floor(self.start_ms, HOUR_MS)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.start_ms == self.end_ms && self.work.is_empty()
    }
}
