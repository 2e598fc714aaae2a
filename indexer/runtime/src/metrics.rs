//! Conventions shared by the metrics of all roles.

/// The prefix of every indexer metric name.
pub const PREFIX: &str = "siltstone_indexer";

/// Latency histogram buckets in seconds, from an in-memory query to one that a user gives up on.
pub const SECONDS: [f64; 12] = [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0];
