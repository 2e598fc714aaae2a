//! A single test binary for the crate, because every additional one would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod aggregations;
mod alerts;
mod analysis;
#[path = "../../crates/tls/tests/support/authority.rs"]
#[allow(dead_code, unreachable_pub, reason = "shared by the tests of several crates")]
mod authority;
mod bulk_import;
mod changes;
mod cloud_stores;
mod collector;
mod completions;
mod costs;
mod delete_api;
mod deletes;
mod demo;
mod entry_vectors;
mod entry_vectors_recall;
mod export;
mod failures;
mod gpu_pool;
mod grafana;
mod group;
mod growing;
mod highlights;
mod import_files;
mod in_doubt;
mod incidents;
mod index_kills;
mod ingest_rules;
mod isolation;
mod kill;
mod large_index;
mod limits;
mod load;
mod log_shards;
mod logql;
mod logql_search;
mod memory;
mod metadata;
mod migration;
mod model_hub;
mod monitoring;
mod named_indexes;
mod ordinary_logs;
#[cfg(target_os = "linux")]
mod overload;
mod pattern_bytes;
mod pattern_groups;
mod pods;
mod queries;
mod released;
mod relevance;
mod retention;
mod rolling_upgrade;
mod s3;
mod s3_faults;
mod s3_outage;
mod same_entries;
mod same_results;
mod screen;
mod semantic;
mod senders;
mod session;
mod small;
mod support;
mod suspects;
mod suspects_soak;
mod syntax;
mod tables;
mod tls;
mod updates;
mod vector_queries;
mod write_limits;
mod writers;
