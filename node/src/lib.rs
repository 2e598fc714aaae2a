//! Assembles the processes that hold data: an indexer with a set of roles, or a `member` of the metadata
//! group. An indexer uses an embedded single-member group or an external one. `siltstone dev` runs all roles.
//!
//! ```text
//! DIR/LOCK        held while the process runs
//! DIR/metadata/   the group's log and snapshots, if it is embedded
//! DIR/objects/    batches, packs and segments, unless another store is configured
//! ```
//! A [`Process`] has the lock, the listeners and signal handling. Its [`Node`] opens the object store and the
//! group, and starts an [`Indexer`] on them. Not handled here: command lines (`siltstone`).

mod config;
mod descriptors;
mod error;
mod group;
mod indexer;
#[cfg(feature = "member")]
pub mod member;
mod memory;
mod node;
mod peers;
mod process;
mod report;
mod startup_wait;
mod unknown;
mod upgrade;

pub use config::{ConfigError, NodeConfig, NodeParts};
pub use error::{FatalNodeError, NodeError};
pub use indexer::{Indexer, IndexerConfig, IndexerError, LiveConfig};
pub use memory::{memory_limit, parse_bytes};
pub use node::Node;
pub use peers::{PeerConfig, PeerTls};
pub use process::{Process, ProcessConfig, ProcessError, Stop, wait_for_stop_signal};
pub use siltstone_api::{AuditConfig, AuditLevel, Authenticator, NamespacePolicy, RequestConfig};
pub use siltstone_metadata_client::remote::RemoteConfig;
pub use siltstone_runtime::problems::BackgroundErrors;
pub use siltstone_runtime::retry_policy::RetryPolicy;
pub use siltstone_runtime::roles::{Role, RoleError, Roles};
pub use siltstone_runtime::storage::{CacheConfig, CacheDirectory};
pub use siltstone_search::gpu::BackendKind;
pub use siltstone_search::query::IndexLayout;
