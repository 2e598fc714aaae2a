//! The core of every Siltstone process: a set of roles on a data directory, with an embedded single-member metadata group or an external one.
//! `siltstone dev` runs all roles.
//!
//! ```text
//! DIR/LOCK        held while the process runs
//! DIR/metadata/   the group's log and snapshots, if it is embedded
//! DIR/objects/    batches, packs and segments, unless another store is configured
//! ```
//! A [`Process`] includes the lock, the listeners and signal handling; a [`Node`] is only the roles. Not handled here: command lines and terminal
//! output (`siltstone`), and group members that serve other processes (`siltstone metadata serve`).

mod config;
mod descriptors;
mod error;
mod group;
mod memory;
mod node;
mod peers;
mod process;
mod report;
mod startup_wait;
mod unknown;

pub use config::{ConfigError, NodeConfig, NodeParts};
pub use error::{FatalNodeError, NodeError};
pub use memory::{memory_limit, parse_bytes};
pub use node::Node;
pub use peers::{PeerConfig, PeerTls};
pub use process::{Process, ProcessConfig, ProcessError, Stop, wait_for_stop_signal};
pub use siltstone_api::{AuditConfig, AuditLevel, Authenticator, NamespacePolicy};
pub use siltstone_indexer::{Role, RoleError, Roles};
pub use siltstone_metadata_client::remote::RemoteConfig;
pub use siltstone_search::gpu::BackendKind;
pub use siltstone_search::query::IndexLayout;
