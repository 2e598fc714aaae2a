//! Calls to the metadata group by those who administer it: people's commands and the operator. What one member says of itself ([`Group::ask`]), and
//! what the leader alone does ([`Group::leader`], and a function for each call).
//!
//! What is deliberately not here: following the group's state (`siltstone-metadata-remote`), files of certificates, and what to tell people of an
//! error.

mod budget;
mod error;
mod group;
mod requests;
mod said;

pub use error::{AdminError, Away};
pub use group::{Client, Group};
pub use requests::Setting;
