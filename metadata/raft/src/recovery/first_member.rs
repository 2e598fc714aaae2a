//! Writes the directory of a restored or recovered group's first member, which starts from a snapshot instead
//! of an empty log.
//!
//! ```text
//! snapshot ─► log: vote, pointer to the snapshot, purge up to it ─► member
//! ```
//! Not handled here: atomicity (`directory_builder`), and where the state comes from (`surviving_member` or
//! the object store).

use super::directory_builder::DirectoryBuilder;
use crate::membership::write_identity;
use crate::network::Peer;
use crate::storage::{LOG_DIR, MemberIdentity, SNAPSHOT_DIR, encode_log_id, encode_vote, write_first};
use crate::types::{LogId, Membership, SnapshotBytes, SnapshotMeta};
use openraft::vote::leader_id_adv::LeaderId;
use openraft::{BasicNode, Vote};
use siltstone_core::ErrorKind;
use siltstone_disk::Disk;
use siltstone_format::{envelope::EnvelopeError, snapshot::SnapshotError};
use siltstone_machine::Machine;
use siltstone_wal::{CompletionCallback, Slot, Wal, WalConfig, WalError, WalParts};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};

/// Entries allowed in an otherwise empty directory: the caller's lock file, and one that file systems create.
const NOTHING: [&str; 2] = ["LOCK", "lost+found"];

/// The initial, only member of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FirstMember {
    /// Its member id.
    pub node_id: u64,
    /// Its address.
    pub address: String,
    /// Its directory id: a non-zero random number.
    pub directory: u64,
    /// The first term of its log. It must exceed every term in the log that the state came from, if any.
    pub term: u64,
}

/// An error creating a member's directory.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// The directory is not empty.
    #[error("failed to create the metadata member's directory {}: it contains {found}; choose an empty or new directory", path.display())]
    NotEmpty {
        /// The directory.
        path: PathBuf,
        /// The name of one entry in it.
        found: String,
    },
    /// A file operation failed.
    #[error("failed to {verb} {}: {source}; fix the cause and run the same command again", path.display())]
    Io {
        /// The operation.
        verb: &'static str,
        /// The directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The log could not be written.
    #[error("failed to write the log of the metadata member")]
    Log(#[from] WalError),
    /// A record could not be encoded.
    #[error("failed to encode the log of the metadata member")]
    Record(#[from] EnvelopeError),
    /// The state could not be encoded.
    #[error("failed to encode the state of the metadata group")]
    State(#[from] SnapshotError),
}

impl DirectoryError {
    /// Returns the error category, which determines how the caller should react.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotEmpty { .. } => ErrorKind::Conflict,
            Self::Io { source, .. } => match source.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ErrorKind::Exhausted,
                io::ErrorKind::PermissionDenied => ErrorKind::PermissionDenied,
                _ => ErrorKind::Unavailable,
            },
            Self::Log(error) => error.kind(),
            Self::Record(error) => error.kind(),
            Self::State(error) => error.kind(),
        }
    }
}

/// Checks that a directory is empty or missing.
///
/// # Errors
/// [`DirectoryError::NotEmpty`] if it has contents, [`DirectoryError::Io`] if it cannot be listed.
pub fn check_empty(disk: &dyn Disk, dir: &Path) -> Result<(), DirectoryError> {
    let entries = match disk.list_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(failed("list", dir))?,
    };
    match entries.into_iter().find(|entry| !NOTHING.contains(&entry.name.as_str())) {
        Some(entry) => Err(DirectoryError::NotEmpty { path: dir.to_owned(), found: entry.name }),
        None => Ok(()),
    }
}

impl DirectoryBuilder {
    /// Writes the directory of a single-member group that continues from this state. Performs blocking I/O.
    ///
    /// The state machine must be at a log index of its own, which no entry of another log has; see
    /// [`Machine::begin_life`].
    ///
    /// # Errors
    /// After a [`DirectoryError`], the next attempt starts over.
    pub fn fill(&self, member: &FirstMember, machine: &Machine) -> Result<(), DirectoryError> {
        let Self { disk, dir, .. } = self;
        let last =
            LogId::new(LeaderId { term: member.term, node_id: member.node_id }, machine.manifest().version.0);
        let meta = SnapshotMeta { last_log_id: Some(last), last_membership: membership(member, last) };
        // Older binaries cannot read a state with earlier incarnations, so they must not join.
        let command_version = machine.manifest().storage_version().command_version();
        let content = SnapshotBytes {
            machine: machine.snapshot()?.into(),
            command_version,
            ..SnapshotBytes::default()
        };
        let pointer = write_first(disk.clone(), &dir.join(SNAPSHOT_DIR), &meta, &content)
            .map_err(failed("write the snapshot in", dir))?;
        write_log(disk, dir, |wal, done| {
            let [vote_done, pointer_done, purge_done] = done;
            wal.set(Slot::Vote, encode_vote(&Vote::new(member.term, member.node_id))?, Some(vote_done))?;
            wal.set(Slot::Snapshot, pointer.encode()?, Some(pointer_done))?;
            wal.purge_to(last.index, encode_log_id(last)?, Some(purge_done))?;
            Ok(())
        })?;
        let identity = MemberIdentity { node_id: member.node_id, directory: member.directory };
        write_identity(disk.as_ref(), dir, identity).map_err(failed("write the member's id in", dir))
    }
}

fn membership(member: &FirstMember, at: LogId) -> Membership {
    let peer = Peer { id: member.node_id, address: member.address.clone(), directory: member.directory };
    let nodes = BTreeMap::from([(member.node_id, BasicNode { addr: peer.to_text() })]);
    Membership::new(Some(at), nodes.into())
}

/// Creates a log, applies `change`, and waits until it is durable. Uses no writer thread, since there is
/// nothing else to do.
fn write_log<F>(disk: &Arc<dyn Disk>, dir: &Path, change: F) -> Result<(), DirectoryError>
where
    F: FnOnce(&Wal, [CompletionCallback; 3]) -> Result<(), DirectoryError>,
{
    // Failures are reported through the completion callbacks.
    let parts = WalParts::new(disk.clone(), &dir.join(LOG_DIR), WalConfig::default(), |_| {});
    let (wal, stepper, _) = Wal::open_stepped(parts, || {})?;
    let (sender, outcomes) = mpsc::channel();
    let done = [(); 3].map(|()| {
        let sender = sender.clone();
        // The receiver outlives all callbacks.
        Box::new(move |outcome: Result<(), WalError>| drop(sender.send(outcome))) as CompletionCallback
    });
    drop(sender);
    change(&wal, done)?;
    stepper.step();
    wal.close();
    let durable = outcomes.iter().try_fold(0, |count, outcome| outcome.map(|()| count + 1))?;
    if durable == 3 { Ok(()) } else { Err(wal.failure().unwrap_or(WalError::Closed).into()) }
}

pub(crate) fn failed<'a>(verb: &'static str, dir: &'a Path) -> impl FnOnce(io::Error) -> DirectoryError + 'a {
    move |source| DirectoryError::Io { verb, path: dir.to_owned(), source }
}
