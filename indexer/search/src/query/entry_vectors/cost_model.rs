//! Estimates the time of a search on the CPU and on the GPU pool. Pure functions.

use std::time::Duration;

/// The time to compare a full vector, with AVX-512.
const SCAN_ROW_NS: f64 = 64.0;
const SCAN_ELEMENT_NS: f64 = 0.4;

/// The time allowed to a worker per index, and its minimum rate of reading codes. A CPU core reaches this
/// rate; a GPU is far faster.
const WORKER_INDEX_TIME: Duration = Duration::from_millis(1);
const WORKER_BYTES_PER_NS: u64 = 5;

/// The part of a search that the pool could take over. Walks of a graph over rows are excluded, because they
/// are fast.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SearchCost {
    indexes: u32,
    /// The size of their codes.
    bytes: u64,
    cpu_ns: f64,
}

impl SearchCost {
    /// Adds an index whose time on the CPU is added separately.
    pub(super) const fn add_index(&mut self, rows: u32, dimension: usize) {
        self.indexes += 1;
        self.bytes += rows as u64 * dimension as u64;
    }

    /// Adds the comparison of some rows by their full vectors.
    pub(super) fn add_scan(&mut self, rows: u64, dimension: usize) {
        self.add_cpu_ns(rows as f64 * (SCAN_ROW_NS + SCAN_ELEMENT_NS * dimension as f64));
    }

    pub(super) const fn add_cpu_ns(&mut self, ns: f64) {
        self.cpu_ns += ns;
    }

    /// The expected latency on the CPU under the current load of this process.
    pub(super) fn cpu_ms(&self, queries_per_core: f64) -> f64 {
        self.cpu_ns * queries_per_core.max(1.0) / 1e6
    }

    pub(super) fn is_hard(&self, queries_per_core: f64, hard_query_ms: u32) -> bool {
        self.cpu_ns > 0.0 && self.cpu_ms(queries_per_core) >= f64::from(hard_query_ms)
    }

    /// The maximum worker time charged. A GPU reads all rows regardless of the filter.
    pub(super) fn worker_time_max(&self) -> Duration {
        WORKER_INDEX_TIME * self.indexes + Duration::from_nanos(self.bytes / WORKER_BYTES_PER_NS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_dimension_and_queue_raise_scan_cost() {
        let is_hard = |rows, dimension, queries_per_core| {
            let mut cost = SearchCost::default();
            cost.add_scan(rows, dimension);
            cost.is_hard(queries_per_core, 50)
        };
        assert!(!is_hard(62_500, 384, 0.5) && !SearchCost::default().is_hard(1.0, 0));
        assert!(is_hard(500_000, 384, 0.5) && is_hard(62_500, 3_072, 0.5));
        assert!(is_hard(62_500, 384, 4.0));
    }
}
