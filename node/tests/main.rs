//! One program for all tests of the crate: each further one is linked with all that the crate needs once more.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod access;
#[path = "../../crates/tls/tests/support/authority.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is for several tests")]
mod authority;
mod roles;
