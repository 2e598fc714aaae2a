//! Offline recovery of a group that lost its quorum or all of its members. Creates a new first member's
//! directory from a backup or from one surviving member.
//!
//! Not handled here: backups and store ownership (`siltstone-metadata-publish`), the CLI commands
//! (`cli/metadata`), and a normal restart (`node::start`).

mod directory_builder;
mod first_member;
mod surviving_member;

pub(crate) use directory_builder::check_finished;
pub use directory_builder::{DirectoryBuilder, earlier_attempt};
pub use first_member::{DirectoryError, FirstMember, check_empty};
pub use surviving_member::{SurvivingMember, read_surviving_member};
