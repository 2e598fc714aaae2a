//! The usage in a span of time, and the prices in effect during it.

use crate::{HOUR_MS, PodGroup, Prices, floor};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::AddAssign;

/// The kind of work that a cost is attributed to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Ingesting entries, and building and merging their indexes.
    Ingest,
    /// Storing and removing entries.
    Storage,
    /// Queries on CPUs.
    Queries,
    /// Embedding patterns.
    Embedding,
    /// Queries on the GPU pool.
    Gpu,
    /// The cluster's own overhead.
    Overhead,
    /// Resources that were requested but not used.
    Idle,
}

impl Kind {
    /// The label value.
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

/// The resources consumed by some work.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct WorkUsage {
    /// Busy time of a core or, for [`Kind::Gpu`], of a worker.
    pub busy_ns: u64,
    /// GET and HEAD requests.
    pub gets: u64,
    /// PUT and LIST requests.
    pub puts: u64,
}

impl AddAssign for WorkUsage {
    fn add_assign(&mut self, more: Self) {
        self.busy_ns = self.busy_ns.saturating_add(more.busy_ns);
        self.gets = self.gets.saturating_add(more.gets);
        self.puts = self.puts.saturating_add(more.puts);
    }
}

/// Quantities by namespace and named index.
pub(crate) type ByIndex = BTreeMap<String, BTreeMap<String, u128>>;

/// A span within one hour during which prices and pods did not change. An empty name means no namespace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Record {
    pub(crate) start_ms: i64,
    pub(crate) end_ms: i64,
    pub(crate) prices: Prices,
    pub(crate) pool: String,
    /// The process itself, if the cluster's declared pods do not include it.
    pub(crate) own_pod: Option<PodGroup>,
    pub(crate) work: BTreeMap<String, BTreeMap<Kind, WorkUsage>>,
    /// The part of the ingest work's busy time that built named indexes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) index_busy_ns: ByIndex,
    pub(crate) cluster: Option<ClusterUsage>,
}

/// Usage that belongs to no single process. Several processes record it, but each moment is charged once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterUsage {
    pub(crate) pods: Vec<PodGroup>,
    pub(crate) stored_byte_ms: BTreeMap<String, u128>,
    /// The part of `stored_byte_ms` that named indexes occupied.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) index_byte_ms: ByIndex,
}

impl Record {
    pub(crate) const fn hour_ms(&self) -> i64 {
        floor(self.start_ms, HOUR_MS)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.start_ms == self.end_ms && self.work.is_empty()
    }
}
