//! A single binary for the crate's tests, because each additional one would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod body_columns;
mod columns;
mod common;
mod damage;
mod differential;
mod expansions;
mod fields;
mod golden;
mod lines;
mod masked;
mod named;
mod partial_reads;
mod patterns;
mod predicates;
