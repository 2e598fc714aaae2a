//! Errors of the metadata commands, and their exit codes.

use siltstone_core::{Incarnation, text_with_causes, with_causes};
use siltstone_metadata_publish::{CopyError, LoadError, OwnerError};
use siltstone_node::member::MemberError;
use siltstone_raft::DirectoryError;
use siltstone_raft::IncarnationError;
use siltstone_raft::serve::TlsError;
use siltstone_store::{StoreConfigError, StoreError};
use std::fmt;
use std::io;
use std::path::PathBuf;
use tonic::Status;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The command line is invalid.
    #[error("{0}")]
    Usage(String),
    /// A member or its data directory failed.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// Another group owns the store, or claimed it in the meantime.
    #[error(transparent)]
    Owner(#[from] OwnerError),
    /// The new incarnation could not be started.
    #[error(transparent)]
    Life(#[from] IncarnationError),
    /// The new member's data directory could not be created.
    #[error("{}", with_causes(.0))]
    Directory(#[from] DirectoryError),
    /// The plan was printed, but not confirmed.
    #[error("no changes made: pass {add} to proceed and accept the data loss")]
    Unconfirmed {
        /// The flags to add to the command line.
        add: String,
    },
    /// Deleted entries could come back, for this reason.
    #[error(
        "no changes made, because deleted entries could come back: {0}\n  help: restore a later state, or \
         pass --undo-deletes and delete them again"
    )]
    UndoesDeletes(String),
    /// The store is owned by a different incarnation than the user expected.
    #[error(
        "no changes made: {description}\n  help: the group was restored or recovered in the meantime, and this would supersede it (expected owner \
         {known:016x}); use the current group. If there is none, for example because a failed attempt was deleted, pass --yes --owner {owner:016x}",
        known = .known.0, owner = .owner.0
    )]
    OtherOwner {
        /// The actual owner.
        owner: Incarnation,
        /// The expected owner.
        known: Incarnation,
        /// A description of the actual owner.
        description: String,
    },
    /// TLS could not be configured.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The object store does not exist, or no group has used it.
    #[error(
        "failed to find backups in {place}: {what}\n  help: pass the same --store that the group's members \
         use"
    )]
    NoStore {
        /// The store.
        place: String,
        /// The reason.
        what: &'static str,
    },
    /// The object store's directory could not be accessed.
    #[error("failed to access object store {}: {source}", path.display())]
    StoreDirectory {
        /// The directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The object store URL is invalid.
    #[error("{0}")]
    StoreName(#[from] StoreConfigError),
    /// The object store could not be opened.
    #[error("failed to open the object store: {0}")]
    Store(#[from] StoreError),
    /// The backups in a store could not be read.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// Backups could not be copied.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// A requested backup did not complete in time.
    #[error(
        "backup {name:?} was requested but has not completed after {waited_s} s{}; it will complete once the object store accepts it\n  help: check \
         siltstone metadata backups and the leader's log",
        if reason.is_empty() { String::new() } else { format!(": {reason}") }
    )]
    BackupWaits {
        /// The backup's name.
        name: String,
        /// The time waited, in seconds.
        waited_s: u64,
        /// The failure reported by the leader, if any.
        reason: String,
    },
    /// No member was reachable.
    #[error("failed to reach the metadata group {}", describe_failures(.0))]
    Unreachable(Vec<MemberConnectFailure>),
    /// The group rejected the request.
    #[error("{}", text_with_causes(.0.message().to_owned(), std::error::Error::source(.0)))]
    Rejected(#[from] Status),
    /// The output could not be written.
    #[error("failed to write output: {0}")]
    Output(#[from] io::Error),
}

/// A member that could not be reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberConnectFailure {
    /// The address that was tried.
    pub address: String,
    /// The cause, as far as it is known.
    pub reason: String,
    /// The likely explanation, and the flag that fixes it.
    pub hint: Option<&'static str>,
}

impl fmt::Display for MemberConnectFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hint {
            Some(hint) => write!(f, "{} ({hint})", self.reason),
            None => f.write_str(&self.reason),
        }
    }
}

/// Formats the addresses that were tried, why each failed, and a hint.
fn describe_failures(members: &[MemberConnectFailure]) -> String {
    let mut reasons = Vec::<(&str, Vec<&str>)>::new();
    for member in members {
        match reasons.iter_mut().find(|(reason, _)| *reason == member.reason) {
            Some((_, addresses)) => addresses.push(&member.address),
            None => reasons.push((&member.reason, vec![&member.address])),
        }
    }
    let reasons: Vec<String> =
        reasons.iter().map(|(reason, addresses)| format!("at {}: {reason}", addresses.join(", "))).collect();
    let hint = members
        .iter()
        .find_map(|member| member.hint)
        .unwrap_or("start its members, or specify their addresses with --group");
    format!("{}\n  help: {hint}", reasons.join("; "))
}

impl CommandError {
    /// Returns 1 for a failure, 2 for a usage error, and 4 if --yes is required. A member whose storage
    /// failed exits with 3.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) | Self::StoreName(_) => 2,
            Self::Unconfirmed { .. } => 4,
            _ => 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_members_are_listed_with_reasons() {
        let failure = |address: &str, reason: &str, hint| MemberConnectFailure {
            address: address.to_owned(),
            reason: reason.to_owned(),
            hint,
        };
        let members = vec![
            failure("a:1", "refused", None),
            failure("b:1", "timed out", None),
            failure("c:1", "refused", None),
        ];
        let text = CommandError::Unreachable(members.clone()).to_string();
        assert!(
            text.starts_with(
                "failed to reach the metadata group at a:1, c:1: refused; at b:1: timed out\n  help: start \
                 its members"
            ),
            "{text}"
        );
        let text = CommandError::Unreachable(
            [members, vec![failure("d:1", "frame", Some("pass --tls-ca"))]].concat(),
        )
        .to_string();
        assert!(text.ends_with("help: pass --tls-ca"), "{text}");
    }
}
