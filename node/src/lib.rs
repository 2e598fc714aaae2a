//! What every Siltstone process is made of: some roles on a directory, under a metadata group of one inside or one that is followed where it is.
//! `siltstone dev` has all of them.
//!
//! ```text
//! DIR/LOCK        held while the process lives
//! DIR/metadata/   the group's log and snapshots, if it is inside
//! DIR/objects/    batches, packs and segments, unless another store is named
//! ```
//! A [`Process`] is the whole of it, with its lock, its listeners and its signals; a [`Node`] the roles alone. What is deliberately not here: command
//! lines and terminals (`siltstone`), and members of a group that other processes reach (`siltstone-metadata-cli`).

mod config;
mod descriptors;
mod error;
mod group;
mod memory;
mod node;
mod patience;
mod peers;
mod process;
mod report;
mod unknown;

pub use config::{ConfigError, NodeConfig, NodeParts};
pub use error::{NodeEnd, NodeError};
pub use memory::{memory_limit, parse_bytes};
pub use node::Node;
pub use peers::{PeerConfig, PeerTls};
pub use process::{Process, ProcessConfig, ProcessError, Stop, told_to_stop};
pub use siltstone_api::Authenticator;
pub use siltstone_indexer::{Role, RoleError, Roles};
pub use siltstone_metadata_client::remote::RemoteConfig;
pub use siltstone_search::gpu::BackendKind;
