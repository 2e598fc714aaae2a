//! What tests read: lines that the project makes itself, the same ones in every run, and real ones where they lie beside the repository.
//!
//! A test shows what it must on [`own_lines`], which every clone has. Where it can show more on real lines, a second one takes [`real_lines`] or
//! [`shared_data`], and is skipped, by name, where there are none.
//!
//! What is deliberately not here: Siltstone's own types. So the tests of every crate can use this one, those of `siltstone-core` too.

mod line;
mod npy;
mod queries;
mod referee;
pub mod s3_proxy;
mod shared;
mod words;

pub use line::{Line, RealLines, all_real_lines, own_lines, real_lines, write_ndjson};
pub use npy::{halves, singles};
pub use queries::{QueryKind, TextQuery, own_queries, real_queries};
pub use referee::{Referee, Tokenize, ascii_tokens, tokens};
pub use shared::{find_shared_data, shared_data, skip};
pub use words::words;
