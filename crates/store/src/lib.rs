//! The object store: immutable objects under keys, on S3 or in a directory, behind one small trait.
//!
//! - [`ObjectStore`] is the trait, [`ObjectKey`] is a validated key, and [`paths`] is the only place that builds and parses keys.
//! - [`ObjectStoreConfig`] parses `s3://bucket/prefix` or a path and opens the store with metrics and retries.
//! - [`DirectoryStore`], [`S3Store`] and [`MemoryStore`] are backends; [`PrefixStore`], [`CountingStore`] and [`RetryStore`] wrap a store.
//! - [`ForeignBucket`] reads external buckets with arbitrary keys.
//! - The `s3` feature provides the S3 client. Without it, bucket URLs can be parsed but not opened.
//! - The `internals` feature adds test support: the conformance suite, a fault-injecting store and a real S3 server.
//!
//! Not handled here: content checksums (`siltstone-format`), caching, and deciding what may be deleted.

#![deny(missing_docs)]

mod bucket;
mod config;
#[cfg(any(test, feature = "internals"))]
pub mod conformance;
mod decorate;
mod directory;
mod error;
mod foreign;
mod key;
mod memory;
mod object_store;
pub mod paths;
#[cfg(feature = "s3")]
mod s3;
#[cfg(not(feature = "s3"))]
#[path = "s3_disabled.rs"]
mod s3;

pub use bucket::{S3Config, S3Credentials, S3Timeouts};
pub use config::{ObjectStoreConfig, StoreConfigError, StoreOptions};
pub use decorate::{CountingStore, OperationCounts, PrefixStore, RetryPolicy, RetryStore, StoreMetrics};
#[cfg(any(test, feature = "internals"))]
pub use decorate::{FaultEffect, FaultRule, FaultyStore};
pub use directory::DirectoryStore;
pub use error::{StoreError, StoreFault, StoreOperation};
pub use foreign::{ForeignBucket, ForeignObject, ForeignObjectReader, ForeignPage, ForeignUri};
pub use key::{InvalidKey, ObjectKey};
pub use memory::MemoryStore;
pub use object_store::{ListPage, ObjectMeta, ObjectStore, list_all};
#[cfg(feature = "s3")]
pub use s3::S3Store;
#[cfg(feature = "internals")]
pub use s3::{SeaweedError, SeaweedServer};
