//! What an indexer tells of its work: counters that it keeps as it goes, and what it knows when somebody asks.
//!
//! Labels have few values; what is told by namespace is in `usage`. What is deliberately not here: the port (`siltstone-metrics`), and
//! the counters of the object store, which `siltstone-node` has.

mod calls;
mod entries;
mod state;

pub(crate) use calls::Calls;
pub(crate) use entries::Entries;
pub(crate) use state::{memory_families, row_families};

use prometheus::core::Collector;
use prometheus::{IntCounter, IntCounterVec, Opts};
use siltstone_metrics::MetricFamily;

/// Upper bounds of how long something takes, in seconds: from an answer out of memory to one that a patient person gives up on.
const SECONDS: [f64; 12] = [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0];

/// What the names of all metrics begin with.
pub(crate) const PREFIX: &str = "siltstone_indexer";

/// What is counted as it happens.
pub(crate) struct Counters {
    pub(crate) calls: Calls,
    pub(crate) entries: Entries,
    jobs: IntCounterVec,
}

impl Default for Counters {
    fn default() -> Self {
        let jobs = Opts::new(format!("{PREFIX}_job_commits_total"), "Objects that background jobs have made and committed.");
        let jobs = IntCounterVec::new(jobs, &["job"]).expect("its name and label are constants");
        Self { calls: Calls::default(), entries: Entries::default(), jobs }
    }
}

impl Counters {
    /// Where a background job counts what it commits.
    pub(crate) fn of_job(&self, name: &str) -> IntCounter {
        self.jobs.with_label_values(&[name])
    }

    pub(crate) fn collect(&self) -> Vec<MetricFamily> {
        [self.calls.collect(), self.entries.collect(), self.jobs.collect()].concat()
    }
}
