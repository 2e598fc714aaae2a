//! Real TLS servers and clients on loopback.

#![allow(clippy::unwrap_used, reason = "tests may panic")]
#![allow(unreachable_pub, reason = "in a test binary, `pub` is equivalent to `pub(crate)`")]

mod faults;
mod renewal;
mod support;
