//! A member's persistent state, behind openraft's storage traits: the log, the vote, the state machine and
//! its snapshots.
//!
//! Not handled here: the log files and writer thread (`siltstone-wal`), command semantics
//! (`siltstone-machine`), and the encoding of commands and manifests (`siltstone-format`).

#[cfg(test)]
mod conformance_test;
mod directory;
mod dump;
mod encoding;
mod entry_cache;
mod log_store;
mod snapshot_store;
mod state_machine;
mod used_marker;

pub(crate) use directory::{LOG_DIR, MEMBER_FILE, SNAPSHOT_DIR, read_file, write_whole};
pub use dump::{describe_record, describe_snapshot};
pub(crate) use encoding::{ENTRY_OVERHEAD_BYTES, MemberIdentity};
pub(crate) use encoding::{decode_entry, decode_log_id, decode_snapshot_file, decode_vote};
pub(crate) use encoding::{encode_entry, encode_log_id, encode_snapshot_file, encode_vote};
pub(crate) use log_store::{LogStore, READ_BYTES_MAX};
pub(crate) use snapshot_store::{SnapshotStore, has_snapshots, read_newest, write_first};
pub use state_machine::StateMachine;
pub(crate) use used_marker::UsedMarker;
