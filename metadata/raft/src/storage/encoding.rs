//! The on-disk encoding of Raft's data: log entries, votes, log ids, snapshot files and the snapshot pointer.
//! See `docs/internals/formats/raft.md`.
//!
//! These are our own types instead of openraft's, so that a library upgrade cannot change the on-disk format.

use crate::types::{Entry, LogId, Membership, Proposal, SnapshotBytes, SnapshotMeta, Vote};
use bytes::Bytes;
use openraft::vote::leader_id_adv::LeaderId;
use openraft::{BasicNode, EntryPayload};
use serde::{Deserialize, Serialize};
use siltstone_format::command::Command;
use siltstone_format::envelope::{EnvelopeError, EnvelopeKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const ENTRY: EnvelopeKind = EnvelopeKind { what: "log entry", magic: *b"SLre", version: 1 };
const VOTE: EnvelopeKind = EnvelopeKind { what: "vote", magic: *b"SLrv", version: 1 };
const LOG_ID: EnvelopeKind = EnvelopeKind { what: "log id", magic: *b"SLri", version: 1 };
const SNAPSHOT: EnvelopeKind = EnvelopeKind { what: "snapshot file", magic: *b"SLrs", version: 3 };
/// Written if no member was ever removed.
const SNAPSHOT_V2: EnvelopeKind = EnvelopeKind { version: 2, ..SNAPSHOT };
/// Written if the log only has version 1 commands, so that binaries limited to that version can still read
/// it.
const SNAPSHOT_V1: EnvelopeKind = EnvelopeKind { version: 1, ..SNAPSHOT };
const POINTER: EnvelopeKind = EnvelopeKind { what: "snapshot pointer", magic: *b"SLrq", version: 1 };
const MEMBER: EnvelopeKind = EnvelopeKind { what: "member file", magic: *b"SLrm", version: 2 };
const MEMBER_V1: EnvelopeKind = EnvelopeKind { version: 1, ..MEMBER };

/// The maximum size of an entry without its command: an envelope and four integers.
pub(crate) const ENTRY_OVERHEAD_BYTES: usize = 64;

#[derive(Clone, Copy, Serialize, Deserialize)]
struct StoredLogId {
    term: u64,
    leader: u64,
    index: u64,
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    log_id: StoredLogId,
    payload: StoredPayload,
}

#[derive(Serialize, Deserialize)]
enum StoredPayload {
    Blank,
    /// The command's own envelope follows.
    Command,
    Membership(StoredMembers),
}

#[derive(Serialize, Deserialize)]
struct StoredMembers {
    /// One set of voters, or two during a change.
    configs: Vec<BTreeSet<u64>>,
    /// All members and their addresses, learners included.
    nodes: BTreeMap<u64, String>,
}

#[derive(Serialize, Deserialize)]
struct StoredVote {
    term: u64,
    node: u64,
    committed: bool,
}

#[derive(Serialize, Deserialize)]
struct StoredSnapshotV1 {
    last_log_id: Option<StoredLogId>,
    membership_log_id: Option<StoredLogId>,
    members: StoredMembers,
    /// Unused.
    snapshot_id: String,
}

#[derive(Serialize, Deserialize)]
struct StoredSnapshotV2 {
    /// As in version 1.
    known: StoredSnapshotV1,
    /// The newest command version in the log that the snapshot covers.
    command_version: u16,
}

#[derive(Serialize, Deserialize)]
struct StoredSnapshot {
    /// As in version 2.
    known: StoredSnapshotV2,
    /// The ids of removed members.
    removed: BTreeSet<u64>,
}

/// Points to the snapshot that replaces the earlier log entries.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotPointer {
    /// The file name within the snapshot directory.
    pub(crate) file: String,
    /// The file's length in bytes.
    pub(crate) len: u64,
    /// The index of the last entry that it covers.
    pub(crate) last_index: Option<u64>,
}

/// A member's identity.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct MemberIdentity {
    pub(crate) node_id: u64,
    /// The directory id, drawn at creation. 0 for a version 1 directory.
    pub(crate) directory: u64,
}

#[derive(Deserialize)]
struct MemberIdentityV1 {
    node_id: u64,
}

pub(crate) fn encode_entry(entry: &Entry) -> Result<Bytes, EnvelopeError> {
    let (payload, command): (_, &[u8]) = match &entry.payload {
        EntryPayload::Blank => (StoredPayload::Blank, &[]),
        EntryPayload::Normal(proposal) => match proposal.entry_at(entry.log_id) {
            Some(bytes) => return Ok(bytes),
            None => (StoredPayload::Command, proposal.encoded()),
        },
        EntryPayload::Membership(membership) => {
            (StoredPayload::Membership(StoredMembers::of(membership)), &[])
        }
    };
    let mut bytes = ENTRY.encode(&StoredEntry { log_id: entry.log_id.into(), payload })?;
    bytes.extend_from_slice(command);
    let bytes = Bytes::from(bytes);
    if let EntryPayload::Normal(proposal) = &entry.payload {
        proposal.note_entry(entry.log_id, &bytes);
    }
    Ok(bytes)
}

pub(crate) fn decode_entry(bytes: &Bytes) -> Result<Entry, EnvelopeError> {
    let (stored, rest): (StoredEntry, _) = ENTRY.decode_prefix(bytes)?;
    let payload = match stored.payload {
        StoredPayload::Command => {
            let (log_id, proposal) = (stored.log_id.into(), Proposal::decode(bytes.slice_ref(rest))?);
            proposal.note_entry(log_id, bytes);
            return Ok(Entry { log_id, payload: EntryPayload::Normal(proposal) });
        }
        StoredPayload::Blank => EntryPayload::Blank,
        StoredPayload::Membership(members) => EntryPayload::Membership(members.into()),
    };
    if !rest.is_empty() {
        return Err(EnvelopeError::Trailing { what: ENTRY.what, extra: rest.len() });
    }
    Ok(Entry { log_id: stored.log_id.into(), payload })
}

/// Decodes only an entry's log id, which is cheaper than decoding the entry.
pub(crate) fn decode_entry_log_id(bytes: &[u8]) -> Result<LogId, EnvelopeError> {
    let (stored, _): (StoredEntry, _) = ENTRY.decode_prefix(bytes)?;
    Ok(stored.log_id.into())
}

/// Returns the version of an entry's command, if it has one. The command is not decoded, so this also works
/// for versions that this binary does not support.
pub(crate) fn decode_entry_version(bytes: &[u8]) -> Result<Option<u16>, EnvelopeError> {
    let (stored, rest): (StoredEntry, _) = ENTRY.decode_prefix(bytes)?;
    match stored.payload {
        StoredPayload::Blank | StoredPayload::Membership(_) => Ok(None),
        StoredPayload::Command => {
            Command::version_of(rest).map(Some).ok_or(EnvelopeError::Magic { what: "command" })
        }
    }
}

pub(crate) fn encode_vote(vote: &Vote) -> Result<Bytes, EnvelopeError> {
    let stored =
        StoredVote { term: vote.leader_id.term, node: vote.leader_id.node_id, committed: vote.committed };
    Ok(VOTE.encode(&stored)?.into())
}

pub(crate) fn decode_vote(bytes: &[u8]) -> Result<Vote, EnvelopeError> {
    let stored: StoredVote = VOTE.decode(bytes)?;
    let vote = if stored.committed { Vote::new_committed } else { Vote::new };
    Ok(vote(stored.term, stored.node))
}

pub(crate) fn encode_log_id(log_id: LogId) -> Result<Bytes, EnvelopeError> {
    Ok(LOG_ID.encode(&StoredLogId::from(log_id))?.into())
}

pub(crate) fn decode_log_id(bytes: &[u8]) -> Result<LogId, EnvelopeError> {
    LOG_ID.decode::<StoredLogId>(bytes).map(Into::into)
}

/// Encodes a snapshot file: the Raft metadata, then the state machine's snapshot, which has its own
/// checksums. Uses the oldest file version that can represent the content. While the log only has version 1
/// commands, that is version 1, which omits removed member ids: until the group is upgraded, members may be
/// downgraded to binaries that neither read later versions nor track those ids.
pub(crate) fn encode_snapshot_file(
    meta: &SnapshotMeta,
    content: &SnapshotBytes,
) -> Result<Vec<u8>, EnvelopeError> {
    let known = StoredSnapshotV1 {
        last_log_id: meta.last_log_id.map(Into::into),
        membership_log_id: meta.last_membership.log_id().map(Into::into),
        members: StoredMembers::of(meta.last_membership.membership()),
        snapshot_id: "id".to_owned(),
    };
    let SnapshotBytes { machine, command_version, removed } = content;
    let mut bytes = match (*command_version, removed.is_empty()) {
        (0..2, _) => SNAPSHOT_V1.encode(&known)?,
        (command_version, true) => SNAPSHOT_V2.encode(&StoredSnapshotV2 { known, command_version })?,
        (command_version, false) => {
            let known = StoredSnapshotV2 { known, command_version };
            SNAPSHOT.encode(&StoredSnapshot { known, removed: removed.as_ref().clone() })?
        }
    };
    bytes.extend_from_slice(machine);
    Ok(bytes)
}

/// Decodes a snapshot file into its Raft metadata and payload.
pub(crate) fn decode_snapshot_file(bytes: &Bytes) -> Result<(SnapshotMeta, SnapshotBytes), EnvelopeError> {
    let of_v2 = |known| StoredSnapshot { known, removed: BTreeSet::new() };
    let of_v1 = |known| of_v2(StoredSnapshotV2 { known, command_version: 1 });
    let (stored, machine) = match SNAPSHOT.version_of(bytes) {
        Some(1) => SNAPSHOT_V1.decode_prefix(bytes).map(|(known, machine)| (of_v1(known), machine)),
        Some(2) => SNAPSHOT_V2.decode_prefix(bytes).map(|(known, machine)| (of_v2(known), machine)),
        // The current version, a newer one, or an invalid file. The decoder reports which.
        _ => SNAPSHOT.decode_prefix(bytes),
    }?;
    let StoredSnapshot { known: StoredSnapshotV2 { known, command_version }, removed } = stored;
    let meta = SnapshotMeta {
        last_log_id: known.last_log_id.map(Into::into),
        last_membership: Membership::new(known.membership_log_id.map(Into::into), known.members.into()),
    };
    Ok((
        meta,
        SnapshotBytes { machine: bytes.slice_ref(machine), command_version, removed: Arc::new(removed) },
    ))
}

impl SnapshotPointer {
    pub(crate) fn encode(&self) -> Result<Bytes, EnvelopeError> {
        Ok(POINTER.encode(self)?.into())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        POINTER.decode(bytes)
    }
}

impl MemberIdentity {
    pub(crate) fn encode(self) -> Result<Bytes, EnvelopeError> {
        Ok(MEMBER.encode(&self)?.into())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        match MEMBER_V1.decode::<MemberIdentityV1>(bytes) {
            Ok(MemberIdentityV1 { node_id }) => Ok(Self { node_id, directory: 0 }),
            Err(EnvelopeError::Version { .. }) => MEMBER.decode(bytes),
            Err(error) => Err(error),
        }
    }
}

impl From<LogId> for StoredLogId {
    fn from(log_id: LogId) -> Self {
        Self { term: log_id.leader_id.term, leader: log_id.leader_id.node_id, index: log_id.index }
    }
}

impl From<StoredLogId> for LogId {
    fn from(stored: StoredLogId) -> Self {
        Self::new(LeaderId { term: stored.term, node_id: stored.leader }, stored.index)
    }
}

impl StoredMembers {
    fn of(membership: &openraft::Membership<u64, BasicNode>) -> Self {
        Self {
            configs: membership.get_joint_config().clone(),
            nodes: membership.nodes().map(|(id, node)| (*id, node.addr.clone())).collect(),
        }
    }
}

impl From<StoredMembers> for openraft::Membership<u64, BasicNode> {
    fn from(stored: StoredMembers) -> Self {
        let mut nodes: BTreeMap<u64, BasicNode> =
            stored.configs.iter().flatten().map(|id| (*id, BasicNode::default())).collect();
        nodes.extend(stored.nodes.into_iter().map(|(id, addr)| (id, BasicNode { addr })));
        Self::new(stored.configs, nodes).expect("every voter has a node")
    }
}

#[cfg(test)]
#[path = "encoding_test.rs"]
mod tests;
