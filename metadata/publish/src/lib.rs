//! The metadata group's data in the object store: owner records, snapshots, the archived log and backups.
//!
//! - `owner`: one incarnation of a group owns a store at a time ([`claim_first`], [`claim_after`],
//!   [`check_owner`]).
//! - `publisher`: uploads roots and shards, and garbage-collects unneeded ones ([`Publisher`]). Between
//!   roots, it archives the log ([`Archiver`]).
//! - `load`: loads a manifest from a published root and the archived log ([`load_backup`]).
//! - `backup`: backups of a running group ([`request_backup`]). They can also be listed from the store alone
//!   ([`list_backups`]).
//! - `copy`: incremental, self-contained copies of backups in another store ([`BackupCopy`]).
//!
//! Not handled here: Raft, and the meaning of a manifest.

#![deny(missing_docs)]

mod backup;
mod copy;
mod load;
mod owner;
mod publisher;

pub use backup::{BackupError, adopt_backups, backups_of, remove_backup, request_backup};
pub use copy::{BackupCopy, CopyError, CopyStats};
pub use load::{BackupInfo, BackupSize, LoadError, RootKey, list_backups, load_backup, newest_change};
pub use owner::{
    OwnerError, StoreClaim, StoreOwner, check_claimed, check_owner, claim_after, claim_first, claim_for,
    claim_next, find_owner, fresh_incarnation, lives,
};
pub use publisher::{
    AppliedLog, Archiver, PUBLISHER_JOB, PublishConfig, PublishError, PublishMonitor, PublishState,
    Publisher, PublisherLeadership,
};
