//! All integration tests share one binary, because each additional binary would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod access;
#[path = "../../crates/tls/tests/support/authority.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is for several tests")]
mod authority;
mod roles;
