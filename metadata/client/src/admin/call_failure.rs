//! Selects the most informative error when a call fails on several members.

use crate::admin::error::AdminError;
use siltstone_proto::metadata::v1 as pb;
use tonic::{Code, Status};

/// The source of an error, ordered from least to most informative.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum FailureSource {
    /// No member's status could be fetched for this call.
    NoMember,
    /// A member that is not the leader.
    Follower,
    /// The leader.
    Leader,
    /// A member that permanently rejects requests, for example because its group was superseded.
    Rejecting,
}

/// A failed call and the source of its error.
#[derive(Debug)]
pub(crate) struct CallFailure {
    by: FailureSource,
    pub(crate) error: AdminError,
}

impl CallFailure {
    /// `member` is the status fetched just before the call.
    pub(crate) fn by_member(member: &pb::StatusResponse, status: Status) -> Self {
        let by = match member.role.as_str() {
            _ if !member.refusal.is_empty() => FailureSource::Rejecting,
            "leader" => FailureSource::Leader,
            _ => FailureSource::Follower,
        };
        Self { by, error: status.into() }
    }

    pub(crate) const fn without_member(error: AdminError) -> Self {
        Self { by: FailureSource::NoMember, error }
    }

    /// Returns whether the failure may be transient, for example during an election.
    pub(crate) fn may_change(&self) -> bool {
        let is_unavailable =
            matches!(&self.error, AdminError::Rejected(status) if status.code() == Code::Unavailable);
        is_unavailable && self.by != FailureSource::Rejecting
    }

    /// Picks the error to report. On a tie the later one wins, unless neither came from a member.
    pub(crate) fn or(self, later: Self) -> Self {
        if later.by > self.by || (later.by == self.by && later.by != FailureSource::NoMember) {
            later
        } else {
            self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(role: &str, refusal: &str, message: &str) -> CallFailure {
        let member = pb::StatusResponse {
            role: role.to_owned(),
            refusal: refusal.to_owned(),
            ..pb::StatusResponse::default()
        };
        CallFailure::by_member(&member, Status::unavailable(message))
    }

    fn unreachable_at(reason: &str) -> CallFailure {
        CallFailure::without_member(AdminError::Form { call: "ask", reason: reason.to_owned() })
    }

    #[test]
    fn leader_error_is_reported_regardless_of_call_order() {
        let reported = |failures: [CallFailure; 3]| {
            failures.into_iter().reduce(CallFailure::or).map(|failure| failure.error.to_string())
        };
        let leader = || member("leader", "", "no quorum answers");
        let follower = || member("follower", "", "member 2 leads the group");
        assert_eq!(
            reported([leader(), follower(), unreachable_at("a")]).as_deref(),
            Some("no quorum answers")
        );
        assert_eq!(
            reported([unreachable_at("a"), follower(), leader()]).as_deref(),
            Some("no quorum answers")
        );
        assert_eq!(
            reported([unreachable_at("a"), follower(), unreachable_at("b")]).as_deref(),
            Some("member 2 leads the group")
        );
        assert_eq!(
            reported([unreachable_at("a"), unreachable_at("b"), unreachable_at("c")]).as_deref(),
            Some("failed to ask: a")
        );
        let superseded = || member("follower", "superseded", "this group has been superseded");
        assert_eq!(
            reported([superseded(), leader(), follower()]).as_deref(),
            Some("this group has been superseded")
        );
    }

    #[test]
    fn superseded_group_is_not_awaited() {
        assert!(member("follower", "", "the group has no leader").may_change());
        assert!(!member("leader", "superseded", "this group has been superseded").may_change());
    }
}
