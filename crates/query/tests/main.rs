//! A single test binary for the crate, because every additional one would link all dependencies again.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod docs;
mod expressions;
mod properties;
mod stages;
mod syntax;
mod templates;
