//! Admin client for the metadata group, used by the CLI and the operator. It reads a member's status ([`Group::ask`]) and calls the leader
//! ([`Group::leader`], plus one function per call).
//!
//! Not handled here: following the group's state (`siltstone-metadata-remote`), loading certificates, and presenting errors to users.

mod budget;
mod error;
mod group;
mod requests;
mod said;

pub use error::{AdminError, Away};
pub use group::{Client, Group};
pub use requests::Setting;
