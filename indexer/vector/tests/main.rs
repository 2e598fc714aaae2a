//! One program for all tests of the crate: each further one is linked with all that the crate needs once more.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod common;
mod damage;
mod exact;
mod golden;
mod gpu;
mod merge;
mod recall;
