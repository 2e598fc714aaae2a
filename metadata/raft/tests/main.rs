//! One program for all tests of the crate: each further one is linked with all that the crate needs once more.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod damage;
mod directory;
mod faults;
mod group;
mod leases;
mod local;
mod membership;
mod model;
mod promises;
mod remote;
mod serve;
mod single;
mod support;
mod versions;
