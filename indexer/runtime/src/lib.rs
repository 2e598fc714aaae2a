//! Services that every indexer role uses: cluster membership, object store access, cached readers, the
//! memory pool and usage accounting.
//!
//! The roles (`siltstone-ingest`, `siltstone-jobs`, `siltstone-search`) depend on this crate and not on each
//! other.

pub mod assignment;
pub mod cluster;
pub mod costs;
pub mod damage_monitor;
pub mod duplicate_writers;
pub mod keys;
pub mod log_throttle;
pub mod memory;
pub mod metrics;
pub mod models;
pub mod peer_handler;
pub mod problems;
pub mod read;
pub mod retry_policy;
pub mod roles;
mod runtime;
pub mod sealing;
pub mod storage;
pub mod task;
pub mod usage;

pub use runtime::Runtime;
