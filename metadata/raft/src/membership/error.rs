//! Errors of membership changes.

use siltstone_core::{ErrorKind, Incarnation};

/// An error changing the membership.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MembershipError {
    /// Only the leader can change the membership.
    #[error("failed to change the metadata group's membership: {}",
        .leader.map_or_else(|| "it has no leader; try again".to_owned(),
        |id| format!("member {id} is the leader; send the request there")))]
    NotLeader {
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// The leader cannot reach a quorum, or its disk is stalled.
    #[error(
        "failed to change the metadata group's membership: the leader cannot reach a quorum, or its disk is \
         stalled; try again"
    )]
    NoQuorum,
    /// Another change is in progress.
    #[error(
        "failed to change the metadata group's membership: another change is in progress; try again when it \
         is done"
    )]
    Busy,
    /// The id belongs to another member.
    #[error(
        "failed to add metadata member {id} at {address}: that id belongs to the member at {known}, and ids \
         are never reused; choose a new id or, if the same member has moved, run siltstone metadata members \
         move"
    )]
    Taken {
        /// The member id.
        id: u64,
        /// The requested address.
        address: String,
        /// The address of the member that has this id.
        known: String,
    },
    /// The id belonged to a removed member.
    #[error(
        "failed to add metadata member {id} at {address}: a member with that id was removed, and ids are \
         never reused; choose a new id"
    )]
    Removed {
        /// The member id.
        id: u64,
        /// The requested address.
        address: String,
    },
    /// The member is unreachable at its new address.
    #[error(
        "failed to move metadata member {id} to {address}: it does not respond there; start it at that \
         address with its own directory"
    )]
    NotThere {
        /// The member id.
        id: u64,
        /// The new address.
        address: String,
    },
    /// The process at the new address has a different directory.
    #[error(
        "failed to move metadata member {id} to {address}: the process there has a different directory; \
         remove the member and add it with a new id"
    )]
    OtherDirectory {
        /// The member id.
        id: u64,
        /// The new address.
        address: String,
    },
    /// The member exists, but its directory has changed.
    #[error(
        "failed to add metadata member {id} at {address}: it is already a member, but the process there has \
         a different directory, so the original was emptied or replaced; remove member {id}, and add this \
         one with a new id"
    )]
    Emptied {
        /// The member id.
        id: u64,
        /// Its address.
        address: String,
    },
    /// It belongs to another group.
    #[error(
        "failed to add metadata member {id} at {address}: the process there belongs to another group, or to another incarnation of this one \
         (incarnation {other:x}); start it on an empty directory: siltstone metadata serve --join --id {id}",
        other = .other.0
    )]
    OtherGroup {
        /// The member id.
        id: u64,
        /// Its address.
        address: String,
        /// The incarnation of its group.
        other: Incarnation,
    },
    /// Its binary is too old.
    #[error(
        "failed to add metadata member {id} at {address}: its binary supports commands up to version \
         {version}, but the group uses version {needed}; start it with a newer binary"
    )]
    OldProgram {
        /// The member id.
        id: u64,
        /// Its address.
        address: String,
        /// The newest command version that it supports.
        version: u16,
        /// The required version.
        needed: u16,
    },
    /// The new member is unreachable.
    #[error(
        "failed to add metadata member {id} at {address}: it does not respond there, and may still be \
         starting. Without the operator, start it on an empty directory: siltstone metadata serve --join \
         --id {id}. If it is already running, the leader's log output shows why it is unreachable"
    )]
    Silent {
        /// The member id.
        id: u64,
        /// The address that was tried.
        address: String,
    },
    /// No such member.
    #[error(
        "failed to change the metadata group's membership: there is no member {id}; list members with \
         siltstone metadata status, or add one with members add"
    )]
    Unknown {
        /// The member id.
        id: u64,
    },
    /// The member was removed.
    #[error(
        "failed to change the metadata group's membership: member {id} was removed, and ids are never \
         reused; to replace it, add a member with a new id"
    )]
    Gone {
        /// The member id.
        id: u64,
    },
    /// The learner must catch up first.
    #[error(
        "failed to promote metadata member {id} to voter: it is {lag} entries behind; wait until it has \
         caught up"
    )]
    Behind {
        /// The member id.
        id: u64,
        /// The number of entries that it has not acknowledged.
        lag: u64,
    },
    /// The member is still a voter.
    #[error(
        "failed to remove metadata member {id}: it is a voter; demote it first: siltstone metadata members \
         vote, with the ids of all other voters"
    )]
    HasVote {
        /// The member id.
        id: u64,
    },
    /// The member is the leader.
    #[error(
        "failed to remove metadata member {id}: it is the leader; transfer leadership first: siltstone \
         metadata transfer-lead"
    )]
    Leads {
        /// The member id.
        id: u64,
    },
    /// A group needs at least one voter.
    #[error("failed to change the metadata group's membership: no voter would be left; specify at least one")]
    NoVoters,
    /// The outcome of the change is unknown.
    #[error(
        "the outcome of the metadata group's membership change is unknown: {reason}; check siltstone \
         metadata status"
    )]
    Unknowable {
        /// The cause, as far as it is known.
        reason: String,
    },
}

impl MembershipError {
    /// Returns the error category, which determines how the caller should react.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::NotLeader { .. } | Self::NoQuorum | Self::Busy => ErrorKind::Unavailable,
            Self::Taken { .. }
            | Self::Removed { .. }
            | Self::NotThere { .. }
            | Self::OtherDirectory { .. }
            | Self::Emptied { .. }
            | Self::OtherGroup { .. }
            | Self::Silent { .. }
            | Self::OldProgram { .. }
            | Self::HasVote { .. }
            | Self::Leads { .. }
            | Self::Behind { .. } => ErrorKind::Conflict,
            Self::Unknown { .. } | Self::Gone { .. } => ErrorKind::NotFound,
            Self::NoVoters => ErrorKind::InvalidInput,
            Self::Unknowable { .. } => ErrorKind::Unknown,
        }
    }
}
