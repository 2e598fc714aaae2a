//! One binary for all tests of the crate, because each additional binary would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod answers;
mod cold;
mod costs;
mod damaged_indexes;
mod damaged_manifests;
mod declared_vectors;
mod dropped;
mod embed;
mod expire;
mod export;
mod forwarding;
mod lifecycle;
mod logql;
mod logql_fields;
mod named_indexes;
mod otlp;
mod plans;
mod prepared;
mod purge;
mod scatter;
mod store_outage;
mod updates;
mod vector_search;
mod writer_panic;
