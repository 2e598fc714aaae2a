//! How much memory a process may take, and what it takes it for.
//!
//! A process that passes the limit of its container is killed, so everything that grows has a bound of its own, and the bounds together stay below.
//! What is deliberately not here: keeping the bounds (each part keeps its own: senders wait, queries are refused).

mod huge_pages;
mod limit;
mod shares;

pub(crate) use huge_pages::limit_huge_pages;
pub use limit::{memory_limit, parse_bytes};
pub(crate) use shares::fit;
