//! All integration tests share one binary, because each additional binary would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod faults;
mod power;
