//! Estimates the time of a search's exact scans, locally and on a GPU worker. Pure functions.

use siltstone_vector::plan::scan_ns;
use std::time::Duration;

/// Full vectors are four times the size of codes, and their cosine needs two sums.
const FULL_VECTORS_FACTOR: f64 = 8.0;

/// The time allowed to a worker per index, and its minimum rate of reading codes. A CPU core reaches this rate; a GPU is far faster.
const WORKER_INDEX_TIME: Duration = Duration::from_millis(1);
const WORKER_BYTES_PER_NS: u64 = 5;

/// The exact scans of one namespace's indexes. Graph searches are excluded, because they are fast and a scan would return different rows.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScanCost {
    pub(super) indexes: u32,
    /// Rows of these indexes.
    pub(super) rows: u64,
    /// The rows that pass the filter.
    pub(super) selected: u64,
    pub(super) dimension: usize,
    /// An exact search was requested, so the CPU would compare full vectors.
    pub(super) is_exact: bool,
    /// The current load of this process.
    pub(super) queries_per_core: f64,
}

impl ScanCost {
    /// The expected latency on the CPU.
    pub(super) fn cpu_ms(&self) -> f64 {
        let factor = if self.is_exact { FULL_VECTORS_FACTOR } else { 1.0 };
        scan_ns(self.selected, self.dimension) * factor * self.queries_per_core.max(1.0) / 1e6
    }

    pub(super) fn is_hard(&self, hard_query_ms: u32) -> bool {
        self.selected > 0 && self.cpu_ms() >= f64::from(hard_query_ms)
    }

    /// The maximum worker time charged. A GPU reads all rows regardless of the filter.
    pub(super) fn worker_time_max(&self) -> Duration {
        WORKER_INDEX_TIME * self.indexes + Duration::from_nanos(self.rows.saturating_mul(self.dimension as u64) / WORKER_BYTES_PER_NS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_dimension_recall_and_queue_each_make_a_search_hard() {
        let easy = ScanCost { indexes: 4, rows: 4_000_000, selected: 500_000, dimension: 384, is_exact: false, queries_per_core: 0.5 };
        assert!(!easy.is_hard(50) && !ScanCost { selected: 0, ..easy }.is_hard(0));
        for hard in [
            ScanCost { selected: 4_000_000, ..easy },
            ScanCost { dimension: 3_072, ..easy },
            ScanCost { is_exact: true, ..easy },
            ScanCost { queries_per_core: 4.0, ..easy },
        ] {
            assert!(hard.is_hard(50), "{hard:?}");
        }
    }
}
