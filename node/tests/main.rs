//! All integration tests share one binary, because each additional binary would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod access;
#[path = "../../crates/tls/tests/support/authority.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is for several tests")]
mod authority;
mod cold;
mod costs;
mod crash;
mod damaged_indexes;
mod damaged_manifests;
mod damaged_objects;
mod declared_vectors;
mod dropped;
mod embed;
mod expire;
mod export;
mod forwarding;
mod lifecycle;
mod logql;
mod logql_fields;
mod memory;
mod named_indexes;
mod otlp;
mod plans;
mod prepared;
mod purge;
mod queries;
mod roles;
mod scatter;
mod store_outage;
mod updates;
mod vector_filters;
mod vector_search;
mod writer_panic;
