//! The indexer: entries in, batches, packs and segments on the object store, answers out.
//!
//! The folders follow an entry: `ingest` → `seal` → `merge` → `index` → `embed`, and on the way back `view` → `query` → `answer` → `serve`,
//! or `logql` in place of `answer`;
//! `expire` removes what is older than the retention, `gc` deletes what nobody can read any more. What is deliberately not here: the metadata
//! group (only its client), the object store's kinds, and the inside of a segment.

pub mod answer;
mod assignment;
mod build;
pub mod cluster;
mod commit;
pub mod costs;
pub mod embed;
pub mod expire;
pub mod gc;
pub mod gpu;
pub mod index;
pub mod ingest;
mod job;
mod keys;
pub mod logql;
pub mod merge;
mod metrics;
pub mod node;
mod patience;
mod peer_handler;
mod problems;
pub mod query;
mod repeats;
mod rivals;
mod roles;
pub mod seal;
pub mod serve;
mod settle;
mod storage;
pub mod usage;
pub mod view;

pub use node::{Indexer, IndexerConfig, IndexerError, RequestConfig};
pub use patience::Patience;
pub use problems::Problems;
pub use roles::{Role, RoleError, Roles};
pub use storage::{CacheConfig, CacheDirectory, StorageConfig, StorageTrouble, StoreAway};
