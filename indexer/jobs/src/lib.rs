//! Background jobs, in the order in which data passes them: `seal`, `merge`, `named_index`, `vector_index`
//! and `embed`, then `expire`, `purge` and `gc`.
//!
//! `merge`, `expire` and `purge` only choose inputs, and `rewrite` replaces them.
//!
//! Each job runs under an epoch (`job`) and commits its objects through `commit`. [`BuildJobs`] runs all of
//! them except `embed`, which is a role of its own.

mod backoff;
mod build;
mod commit;
pub mod embed;
pub mod expire;
pub mod gc;
mod job;
pub mod merge;
mod metrics;
mod named_index;
pub mod purge;
mod rewrite;
pub mod seal;
pub mod vector_index;

pub use build::{BuildConfig, BuildError, BuildJobs, build_threads};
pub use metrics::JobMetrics;
pub use rewrite::RewriteConfig;
