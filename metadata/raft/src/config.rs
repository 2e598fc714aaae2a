//! A member's configuration and dependencies.

use crate::blocking::BlockingMode;
use crate::error::{FatalError, StartError};
use crate::feed::FeedBounds;
use crate::network::Transport;
use crate::storage::READ_BYTES_MAX;
use siltstone_core::{Clock, Incarnation};
use siltstone_disk::Disk;
use siltstone_format::command::COMMAND_VERSION;
use siltstone_wal::WalConfig;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// A member's configuration.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// This member's id in the group.
    pub node_id: u64,
    /// The initial members of a new group and their addresses, including this one. An existing group uses the
    /// membership in its log. Empty for a member that joins later.
    pub members: BTreeMap<u64, String>,
    /// The leader's heartbeat interval.
    pub heartbeat_ms: u64,
    /// The minimum election timeout. It should be at least 10 × a typical append, and more than twice the
    /// heartbeat interval.
    pub election_ms_min: u64,
    /// The maximum election timeout. Each election draws a random timeout from the range.
    pub election_ms_max: u64,
    /// Take a snapshot after this many entries were applied since the last one.
    pub snapshot_entries: u64,
    /// Take a snapshot when the log entries use this much memory.
    pub snapshot_log_bytes: usize,
    /// Entries retained in the log before a snapshot, so that a slightly lagging follower needs no snapshot.
    pub log_entries_kept: u64,
    /// Applied entries retained in memory for watchers. A watcher that is further behind gets the full state.
    pub feed_entries_max: usize,
    /// The maximum size of those entries in bytes.
    pub feed_bytes_max: usize,
    /// How long a proposal waits before its outcome is reported as unknown.
    pub propose_ms_max: u64,
    /// After a disk stall of this length, the member gives up leadership and does not campaign. Half the
    /// minimum election timeout.
    pub stall_ms_yield: u64,
    /// After a disk stall of this length, the process exits.
    pub stall_ms_fatal: u64,
    /// How long a writer's or job's epoch stays live without a renewal. More than three times the maximum
    /// election timeout.
    pub lease_ms: u64,
    /// The newest command version that this member supports, normally the binary's own. A lower value
    /// simulates an older binary in mixed-version tests.
    pub command_version_max: u16,
    /// Limits of the write-ahead log.
    pub wal: WalConfig,
}

impl NodeConfig {
    /// The configuration of a single-member group.
    #[must_use]
    pub fn single() -> Self {
        // There are no followers that could need entries before a snapshot.
        Self { log_entries_kept: 0, ..Self::member(1, BTreeMap::from([(1, String::new())])) }
    }

    /// The configuration of one of several members, with defaults for a group within one region.
    #[must_use]
    pub fn member(node_id: u64, members: BTreeMap<u64, String>) -> Self {
        Self {
            node_id,
            members,
            heartbeat_ms: 100,
            election_ms_min: 800,
            election_ms_max: 1_200,
            snapshot_entries: 5_000,
            snapshot_log_bytes: 64 << 20,
            log_entries_kept: 1_000,
            // A few minutes of 20 writers that flush twice a second.
            feed_entries_max: 16_384,
            feed_bytes_max: 32 << 20,
            propose_ms_max: 10_000,
            stall_ms_yield: 400,
            stall_ms_fatal: 10_000,
            lease_ms: 10_000,
            command_version_max: COMMAND_VERSION,
            wal: WalConfig::default(),
        }
    }

    /// Checks that the timeouts satisfy the constraints of a stable group.
    ///
    /// # Errors
    /// [`StartError::Config`] with the first violated constraint.
    pub fn check(&self) -> Result<(), StartError> {
        let relations = [
            (self.heartbeat_ms > 0, "the heartbeat interval must be at least 1 ms"),
            (
                self.election_ms_min > 2 * self.heartbeat_ms,
                "the minimum election timeout must be more than two heartbeats, or one lost message starts \
                 an election",
            ),
            (
                self.election_ms_max > self.election_ms_min,
                "the maximum election timeout must be greater than the minimum, or split votes repeat",
            ),
            (
                self.stall_ms_yield > self.heartbeat_ms,
                "the disk stall limit for leadership must be longer than a heartbeat",
            ),
            (
                self.stall_ms_yield <= self.election_ms_min,
                "the disk stall limit for leadership must not exceed the minimum election timeout",
            ),
            (
                self.stall_ms_fatal > self.election_ms_max,
                "the fatal disk stall limit must be longer than the maximum election timeout",
            ),
            (
                self.propose_ms_max > self.election_ms_max,
                "the proposal timeout must be longer than the maximum election timeout",
            ),
            (
                self.lease_ms > 3 * self.election_ms_max,
                "a third of a lease must be longer than the maximum election timeout, so that renewals \
                 reach the next leader in time",
            ),
            (
                (1..=COMMAND_VERSION).contains(&self.command_version_max),
                "the command version must be one that this binary supports",
            ),
            (
                self.members.is_empty() || self.members.contains_key(&self.node_id),
                "the members of a new group must include this one",
            ),
        ];
        relations
            .iter()
            .find(|(holds, _)| !holds)
            .map_or(Ok(()), |(_, relation)| Err(StartError::Config { relation }))
    }

    pub(crate) const fn feed_bounds(&self) -> FeedBounds {
        FeedBounds { entries_max: self.feed_entries_max, bytes_max: self.feed_bytes_max }
    }

    /// The maximum entry size. An entry must reach a follower within one heartbeat, because it blocks all
    /// other messages and could trigger an election. 4 MB take about 40 ms at 1 Gbit/s.
    pub(crate) fn command_bytes_max(&self) -> usize {
        READ_BYTES_MAX.min(self.wal.payload_bytes_max as usize)
    }

    pub(crate) const fn propose_timeout(&self) -> Duration {
        Duration::from_millis(self.propose_ms_max)
    }

    pub(crate) const fn election_timeout_min(&self) -> Duration {
        Duration::from_millis(self.election_ms_min)
    }

    pub(crate) const fn election_timeout_max(&self) -> Duration {
        Duration::from_millis(self.election_ms_max)
    }

    /// After this time, a follower acknowledges the prefix of the received entries that is already durable.
    /// The leader waits one heartbeat for a response.
    pub(crate) const fn part_timeout(&self) -> Duration {
        Duration::from_millis(self.heartbeat_ms / 2)
    }

    /// How long to wait for pre-vote responses.
    pub(crate) const fn pre_vote_timeout(&self) -> Duration {
        Duration::from_millis(self.election_ms_min / 2)
    }
}

/// Called once when the process must exit. It must not block, because it may run on the log's thread.
pub type OnFatal = Arc<dyn Fn(&FatalError) + Send + Sync>;

/// The dependencies of a member.
pub struct NodeParts {
    /// The disk for its log and snapshots.
    pub disk: Arc<dyn Disk>,
    /// Its data directory. It needs exclusive access; see `siltstone_disk::lock_dir`.
    pub dir: PathBuf,
    /// The clock used to timestamp proposals.
    pub clock: Arc<dyn Clock>,
    /// The transport to the other members.
    pub transport: Arc<dyn Transport>,
    /// The incarnation of a new group: a fresh, non-zero random number. An existing group ignores it.
    pub incarnation: Incarnation,
    /// The seed for randomized election timeouts. Members of a group need different seeds.
    pub seed: u64,
    /// Where blocking disk I/O runs.
    pub blocking: BlockingMode,
    /// Terminates the process.
    pub on_fatal: OnFatal,
}
