//! The type configuration for openraft.

use bytes::Bytes;
use openraft::type_config::alias;
use siltstone_format::{
    command::{COMMAND_VERSION, Command, Reply},
    envelope::EnvelopeError,
};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, OnceLock};

openraft::declare_raft_types!(
    /// The group's openraft type configuration.
    pub RaftTypes:
        D = Proposal,
        R = Applied,
        NodeId = u64,
        Node = openraft::BasicNode,
);

pub(crate) type Entry = alias::EntryOf<RaftTypes>;
pub(crate) type LogId = alias::LogIdOf<RaftTypes>;
pub(crate) type Membership = alias::StoredMembershipOf<RaftTypes>;
pub(crate) type Snapshot = alias::SnapshotOf<RaftTypes, SnapshotBytes>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<RaftTypes>;
pub(crate) type Vote = alias::VoteOf<RaftTypes>;

/// A proposed command with its cached encodings, so that each is computed once. Clones share the data.
#[derive(Clone, Debug)]
pub struct Proposal(Arc<ProposalParts>);

#[derive(Debug)]
struct ProposalParts {
    command: Command,
    encoded: Bytes,
    /// The log id and encoding of the whole log entry.
    entry: OnceLock<(LogId, Bytes)>,
}

impl Proposal {
    /// Creates a proposal from a command.
    ///
    /// # Errors
    /// [`EnvelopeError::TooLong`] if the encoding exceeds 4 GiB.
    pub fn new(command: Command) -> Result<Self, EnvelopeError> {
        let encoded = command.encode()?.into();
        Ok(Self(Arc::new(ProposalParts { command, encoded, entry: OnceLock::new() })))
    }

    /// Returns the version that introduced the command. It must not be sent to a member that only supports
    /// older ones.
    pub(crate) fn version(&self) -> u16 {
        // Any command that this binary encoded or decoded has a version.
        Command::version_of(self.encoded()).unwrap_or(COMMAND_VERSION)
    }

    /// Decodes the command of a log entry.
    pub(crate) fn decode(encoded: Bytes) -> Result<Self, EnvelopeError> {
        let command = Command::decode(&encoded)?;
        Ok(Self(Arc::new(ProposalParts { command, encoded, entry: OnceLock::new() })))
    }

    pub(crate) fn command(&self) -> &Command {
        &self.0.command
    }

    /// Returns the encoded command.
    pub(crate) fn encoded(&self) -> &Bytes {
        &self.0.encoded
    }

    /// Returns the cached encoding of the log entry, if it was cached for this log id.
    pub(crate) fn entry_at(&self, place: LogId) -> Option<Bytes> {
        self.0.entry.get().filter(|(known, _)| *known == place).map(|(_, bytes)| bytes.clone())
    }

    /// Caches the encoding of the log entry. Only the first log id is cached; in practice a command has just
    /// one.
    pub(crate) fn note_entry(&self, place: LogId, bytes: &Bytes) {
        let _ = self.0.entry.set((place, bytes.clone()));
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.command().body.name())
    }
}

/// The result of applying a log entry: a reply, or `None` for Raft's internal entries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Applied(pub(crate) Option<Reply>);

/// A snapshot's payload, without Raft's metadata. Clones are cheap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SnapshotBytes {
    /// The encoded state machine.
    pub machine: Bytes,
    /// The newest command version in the log that the snapshot covers, or 0 if it has no commands.
    pub command_version: u16,
    /// The ids of removed members, which are never reused.
    pub removed: Arc<BTreeSet<u64>>,
}
