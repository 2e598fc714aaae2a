//! A single binary for the crate's tests, because each additional one would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod clustered;
mod clustered_damage;
mod common;
mod flat_codes;
mod golden;
mod gpu;
mod row_graph;
