//! Metrics of following a group.

use siltstone_core::CommitIndex;
use std::time::Duration;
use tokio::time::Instant;

/// Metrics of following a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FollowMetrics {
    /// The address of the followed member.
    pub address: String,
    /// The applied index that the member last reported.
    pub member_index: CommitIndex,
    /// The locally applied index.
    pub index: CommitIndex,
    /// The time since the member's last message.
    pub silence: Duration,
    /// Snapshots installed.
    pub states: u64,
    /// Log entries received.
    pub places: u64,
    /// Connections lost or abandoned.
    pub reconnects: u64,
    /// The reason for the last reconnect.
    pub last_error: Option<String>,
}

impl FollowMetrics {
    /// Returns how many log entries this client is behind the followed member.
    #[must_use]
    pub const fn lag(&self) -> u64 {
        self.member_index.0.saturating_sub(self.index.0)
    }
}

/// The live counters.
pub(crate) struct FollowCounters {
    pub(crate) address: String,
    pub(crate) member_index: CommitIndex,
    pub(crate) heard: Instant,
    pub(crate) states: u64,
    pub(crate) places: u64,
    pub(crate) reconnects: u64,
    pub(crate) last_error: Option<String>,
}

impl FollowCounters {
    pub(crate) fn new() -> Self {
        let (address, member_index, heard) = (String::new(), CommitIndex(0), Instant::now());
        Self { address, member_index, heard, states: 0, places: 0, reconnects: 0, last_error: None }
    }

    pub(crate) fn snapshot(&self, index: CommitIndex) -> FollowMetrics {
        FollowMetrics {
            address: self.address.clone(),
            member_index: self.member_index,
            index,
            silence: self.heard.elapsed(),
            states: self.states,
            places: self.places,
            reconnects: self.reconnects,
            last_error: self.last_error.clone(),
        }
    }
}
