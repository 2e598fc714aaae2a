//! One program for all tests of the crate: each further one is linked with all that the crate needs once more.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod answers;
mod cold;
mod costs;
mod damaged_indexes;
mod damaged_manifests;
mod dropped;
mod expire;
mod forwarding;
mod lives;
mod logql;
mod logql_fields;
mod otlp;
mod scatter;
mod store_away;
