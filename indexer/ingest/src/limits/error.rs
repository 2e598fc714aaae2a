//! Rejections by a write limit.

use super::ledger::RateUnit;
use siltstone_format::manifest::LimitTarget;
use std::fmt;
use std::time::Duration;

/// The longest suggested delay. A sender that waited longer would not notice that the limit was raised.
pub(super) const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);

/// The reason that the entries of a namespace, or of a whole request, were rejected.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LimitError {
    /// A rate was exceeded.
    #[error(
        "write rejected: the {target} is {per_s} {unit}/s (set by the {}), and the current rate is {offered_per_s} {unit}/s; no entries under this limit were stored, \
         so retry after {} ms",
        .target.owner.as_str(),
        .retry_after.as_millis()
    )]
    Rate {
        /// The limit that delays the request longest.
        target: LimitTarget,
        /// What it counts.
        unit: RateUnit,
        /// Its rate.
        per_s: u64,
        /// The rate that senders offered in the last second or two, including rejected requests.
        offered_per_s: u64,
        /// The time after which the request would be accepted, if no other took its place.
        retry_after: Duration,
    },
    /// A rate with the policy `drop` was exceeded. The sender must not retry.
    #[error(
        "entries discarded: the {target} is {per_s} {unit}/s with the policy drop (set by the {}), and the \
         current rate is {offered_per_s} {unit}/s; raise the limit or change its policy",
        .target.owner.as_str()
    )]
    Dropped {
        /// The limit.
        target: LimitTarget,
        /// What it counts.
        unit: RateUnit,
        /// Its rate.
        per_s: u64,
        /// The rate that senders offered in the last second or two.
        offered_per_s: u64,
    },
    /// A namespace has reached its storage quota.
    #[error(
        "write rejected: the {target} is {bytes_max} bytes (set by the {}), and the namespace uses {stored_bytes}; none of its entries were stored, so raise \
         the quota, delete entries or shorten the retention, and retry after {} s",
        .target.owner.as_str(),
        RETRY_AFTER_MAX.as_secs()
    )]
    Quota {
        /// The quota.
        target: LimitTarget,
        /// The namespace's size in the object store.
        stored_bytes: u64,
        /// The quota's size.
        bytes_max: u64,
    },
}

impl LimitError {
    /// How long the sender should wait.
    #[must_use]
    pub const fn retry_after(&self) -> Duration {
        match self {
            Self::Rate { retry_after, .. } => *retry_after,
            Self::Dropped { .. } | Self::Quota { .. } => RETRY_AFTER_MAX,
        }
    }

    /// A stable code for clients.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Rate { .. } | Self::Dropped { .. } => "write_limit",
            Self::Quota { .. } => "storage_quota",
        }
    }

    pub(crate) const fn target(&self) -> &LimitTarget {
        let (Self::Rate { target, .. } | Self::Dropped { target, .. } | Self::Quota { target, .. }) = self;
        target
    }
}

impl fmt::Display for RateUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Entries => "entries",
            Self::Bytes => "bytes",
        })
    }
}
