//! How a command ends when it does not end well.

use siltstone_core::{Incarnation, text_with_causes, with_causes};
use siltstone_disk::LockError;
use siltstone_metadata_publish::{LoadError, OwnerError};
use siltstone_raft::LifeError;
use siltstone_raft::serve::{ServeError, TlsError};
use siltstone_raft::{DirectoryError, StartError};
use siltstone_store::{ConfigError, StoreError};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use tonic::Status;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The command line was wrong.
    #[error("{0}")]
    Usage(String),
    /// The directory is in use, or not writable.
    #[error("{}", locked(.0))]
    Lock(#[from] LockError),
    /// The directory can't be made.
    #[error("make data directory {}: {source}; choose another with --data", path.display())]
    Data {
        /// The directory.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// The address is not there, or in use.
    #[error("listen on {addr}: {source}; choose another with {flag}, or stop what uses it")]
    Bind {
        /// The address.
        addr: SocketAddr,
        /// Where it comes from.
        flag: &'static str,
        /// Why not.
        source: io::Error,
    },
    /// The member does not start.
    #[error("{}{}", with_causes(.0), .0.help().map_or_else(String::new, |help| format!("\n  help: {help}")))]
    Start(#[from] StartError),
    /// The store is another's, or was taken meanwhile.
    #[error(transparent)]
    Owner(#[from] OwnerError),
    /// The new life can't begin.
    #[error(transparent)]
    Life(#[from] LifeError),
    /// The new member's directory is not made.
    #[error("{}", with_causes(.0))]
    Directory(#[from] DirectoryError),
    /// What would be done was told, and not agreed to.
    #[error("nothing was done: give {add} to do it, and to accept what is lost")]
    Unconfirmed {
        /// What to add to the command line.
        add: String,
    },
    /// The store belongs to a life that the operator does not know of.
    #[error(
        "nothing was done: {told}\n  help: the group was restored or recovered meanwhile, and this would supersede it ({known:016x} was to own the store): \
         use the group that lives. Where there is none, as after an attempt that failed and was removed, give --yes --owner {owner:016x}",
        known = .known.0, owner = .owner.0
    )]
    OtherOwner {
        /// The owner.
        owner: Incarnation,
        /// Who was to be it.
        known: Incarnation,
        /// What is known of the owner.
        told: String,
    },
    /// TLS is not set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Serving ended.
    #[error(transparent)]
    Serve(#[from] ServeError),
    /// The object store is not one, or not the group's.
    #[error("look for backups in {place}: {what}\n  help: give the --store that the group's members are started with")]
    NoStore {
        /// The store.
        place: String,
        /// What is wrong.
        what: &'static str,
    },
    /// The object store's directory can't be looked at.
    #[error("look for object store {}: {source}", path.display())]
    StoreDirectory {
        /// The directory.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// The object store is not named well.
    #[error("{0}")]
    StoreName(#[from] ConfigError),
    /// The object store can't be used.
    #[error("open the object store: {0}")]
    Store(#[from] StoreError),
    /// The backups in a store can't be learnt.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A backup was asked for and not made in time.
    #[error(
        "take backup {name:?}: it was asked for, and is not made after {waited_s} s{}; it will be once the object store takes it\n  help: look at \
         siltstone metadata backups, and at the leader's log",
        if reason.is_empty() { String::new() } else { format!(": {reason}") }
    )]
    BackupWaits {
        /// Its name.
        name: String,
        /// How long it was waited for.
        waited_s: u64,
        /// What the leader says, if it says anything.
        reason: String,
    },
    /// No member was reached.
    #[error("reach the metadata group {}", away(.0))]
    Unreachable(Vec<Away>),
    /// The group refused.
    #[error("{}", text_with_causes(.0.message().to_owned(), std::error::Error::source(.0)))]
    Refused(#[from] Status),
    /// The answer could not be written.
    #[error("write the answer: {0}")]
    Output(#[from] io::Error),
}

/// A member that was not reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Away {
    /// Where it was looked for.
    pub address: String,
    /// What is known of the cause.
    pub reason: String,
    /// What that likely means, and which flag mends it.
    pub hint: Option<&'static str>,
}

impl fmt::Display for Away {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hint {
            Some(hint) => write!(f, "{} ({hint})", self.reason),
            None => f.write_str(&self.reason),
        }
    }
}

/// Where members were looked for, why they were not found, and what to do.
fn away(members: &[Away]) -> String {
    let mut reasons = Vec::<(&str, Vec<&str>)>::new();
    for member in members {
        match reasons.iter_mut().find(|(reason, _)| *reason == member.reason) {
            Some((_, addresses)) => addresses.push(&member.address),
            None => reasons.push((&member.reason, vec![&member.address])),
        }
    }
    let reasons: Vec<String> = reasons.iter().map(|(reason, addresses)| format!("at {}: {reason}", addresses.join(", "))).collect();
    let hint = members.iter().find_map(|member| member.hint).unwrap_or("start its members, or say where they are with --group");
    format!("{}\n  help: {hint}", reasons.join("; "))
}

/// A directory that is in use wants another advice than one that can't be written.
fn locked(error: &LockError) -> String {
    match error {
        LockError::InUse { .. } => format!("{error}; a directory belongs to one member: stop the other process, or choose another with --data"),
        LockError::Io { path, source } if source.kind() == io::ErrorKind::PermissionDenied => {
            let path = path.display();
            format!(
                "write in data directory {path}: {source}\n  help: give it to the user that this process runs as (chown -R), or choose another with --data"
            )
        }
        LockError::Io { .. } => with_causes(error),
    }
}

impl CommandError {
    /// 1 failed, 2 usage, 4 told what would be done and waits for --yes. 3 is that of a member whose storage failed.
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
    fn a_directory_that_is_not_ours_is_told_from_one_that_is_in_use() {
        let path = PathBuf::from("/data/m1");
        let denied = CommandError::from(LockError::Io { path: path.clone(), source: io::Error::from(io::ErrorKind::PermissionDenied) }).to_string();
        assert!(denied.contains("/data/m1: permission denied") && !denied.contains("another process"), "{denied}");
        let full = CommandError::from(LockError::Io { path: path.clone(), source: io::Error::from(io::ErrorKind::StorageFull) }).to_string();
        assert_eq!(full, "lock data directory /data/m1: no storage space");
        let used = CommandError::from(LockError::InUse { path, process: "12".to_owned() }).to_string();
        assert!(used.contains("in use by process 12") && used.contains("stop the other process"), "{used}");
    }

    #[test]
    fn members_that_are_away_are_named_with_their_reasons() {
        let away = |address: &str, reason: &str, hint| Away { address: address.to_owned(), reason: reason.to_owned(), hint };
        let members = vec![away("a:1", "refused", None), away("b:1", "timed out", None), away("c:1", "refused", None)];
        let text = CommandError::Unreachable(members.clone()).to_string();
        assert!(text.starts_with("reach the metadata group at a:1, c:1: refused; at b:1: timed out\n  help: start its members"), "{text}");
        let text = CommandError::Unreachable([members, vec![away("d:1", "frame", Some("give --tls-ca"))]].concat()).to_string();
        assert!(text.ends_with("help: give --tls-ca"), "{text}");
    }
}
