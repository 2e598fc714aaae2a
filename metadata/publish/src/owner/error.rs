//! Errors claiming or checking ownership of a store.

use siltstone_core::{ErrorKind, Incarnation};
use siltstone_store::StoreError;

/// An error claiming or checking ownership of a store.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum OwnerError {
    /// The store is unavailable or denied access.
    #[error("failed to determine the owner of the object store: {0}")]
    Store(#[from] StoreError),
    /// The server ignores the condition on a conditional put.
    #[error(
        "failed to claim the object store: {place} ignores conditional puts (If-None-Match: *), so two \
         groups could both own it; use a server that supports them, such as AWS S3"
    )]
    Unconditional {
        /// The store.
        place: String,
    },
    /// Another group claimed it.
    #[error(
        "failed to claim the object store: {place} belongs to another group (incarnation {other:x}, this one is {mine:x}); \
         two groups cannot share a store: choose another location, or start with the data directory that belongs to this store",
        other = .other.0, mine = .incarnation.0
    )]
    OtherOwner {
        /// The store.
        place: String,
        /// The incarnation that claimed it.
        other: Incarnation,
        /// The caller's incarnation.
        incarnation: Incarnation,
    },
    /// A later incarnation of the group owns it.
    #[error(
        "this group has been superseded: incarnation {by:x} now owns {place}, this one is {mine:x}. The group was restored or recovered elsewhere; \
         stop this one and connect to the new group",
        by = .by.0, mine = .incarnation.0
    )]
    Superseded {
        /// The store.
        place: String,
        /// The current owner.
        by: Incarnation,
        /// The caller's incarnation.
        incarnation: Incarnation,
    },
    /// Another restore or recovery claimed the next incarnation first.
    #[error(
        "failed to take over the object store: another restore or recovery claimed incarnation {taken:x} of {place} first; \
         use the group that it created, or run the command again to supersede it",
        taken = .incarnation.0
    )]
    Lost {
        /// The store.
        place: String,
        /// The contested incarnation.
        incarnation: Incarnation,
    },
    /// There is no owner to take over from.
    #[error(
        "failed to take over the object store: no group has ever claimed {place}; is it the right store?"
    )]
    NoOwner {
        /// The store.
        place: String,
    },
    /// The store has no record of this incarnation.
    #[error(
        "failed to verify ownership of the object store: incarnation {mine:x} never claimed {place}; is it the wrong store, or was it emptied?",
        mine = .incarnation.0
    )]
    Unclaimed {
        /// The store.
        place: String,
        /// The caller's incarnation.
        incarnation: Incarnation,
    },
    /// The group has data, but in another store.
    #[error(
        "failed to use the object store: {place} has none of this group's data; restore the previous store \
         settings, or stop the cluster and copy all objects there first"
    )]
    Empty {
        /// The store.
        place: String,
    },
    /// An owner object is corrupt.
    #[error("failed to read owner object {key}: {detail}")]
    Damaged {
        /// The object key.
        key: String,
        /// The cause.
        detail: String,
    },
    /// No incarnation number is left.
    #[error("failed to take over the object store: incarnation {last:x} of {place} has no successor",
        last = .incarnation.0)]
    UsedUp {
        /// The store.
        place: String,
        /// The owner.
        incarnation: Incarnation,
    },
}

impl OwnerError {
    /// Returns the error category, which determines how the caller should react.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::OtherOwner { .. } | Self::Lost { .. } | Self::Empty { .. } => ErrorKind::Conflict,
            Self::Superseded { .. } => ErrorKind::Fenced,
            Self::NoOwner { .. } | Self::Unclaimed { .. } => ErrorKind::NotFound,
            Self::Damaged { .. } => ErrorKind::Corrupt,
            Self::UsedUp { .. } => ErrorKind::Exhausted,
            Self::Unconditional { .. } => ErrorKind::Unsupported,
        }
    }
}
