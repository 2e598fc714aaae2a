//! Assembles an indexer from its roles: `siltstone-ingest`, `siltstone-jobs` and `siltstone-search`, on top of `siltstone-runtime`.
//!
//! `siltstone-api` serves an [`Indexer`] over the network.

mod config;
mod deletes;
mod error;
mod metrics;
mod node;
mod row_finder;
mod settle;

pub use config::{IndexerConfig, LiveConfig, RequestConfig};
pub use error::IndexerError;
pub use metrics::CallMetrics;
pub use node::Indexer;
pub use siltstone_runtime::problems::BackgroundErrors;
pub use siltstone_runtime::retry_policy::RetryPolicy;
pub use siltstone_runtime::roles::{Role, RoleError, Roles};
pub use siltstone_runtime::storage::{CacheConfig, CacheDirectory};
