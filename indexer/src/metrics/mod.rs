//! Metrics of the indexer as a whole: API calls, and state that is read at scrape time. Each role defines its own counters.

mod calls;
mod state;

pub use calls::CallMetrics;
pub(crate) use state::{index_families, memory_families, row_families};
