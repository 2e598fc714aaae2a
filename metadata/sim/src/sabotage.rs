//! Deliberate bugs, injected to prove that the simulation can detect real ones.

use crate::cases::Case;
use std::fmt;
use std::str::FromStr;

/// A bug to inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Sabotage {
    /// No bug.
    #[default]
    None,
    /// Members acknowledge entries before they are durable (violates WA-1).
    AckBeforeDurable,
    /// Disks report a successful sync without syncing.
    LyingFsync,
    /// A vote is granted before it is durable, so a member may vote twice in a term (violates WA-1).
    ForgetVote,
    /// Clients read any member's local state as if it were current (violates LN-1).
    StaleReads,
    /// A leader without a quorum keeps sending heartbeats, so its followers never elect another (violates
    /// LV-1).
    StubbornLeader,
    /// The GPU budget is written without compare-and-swap (violates BG-1).
    BlindBudget,
}

impl Sabotage {
    /// All kinds.
    pub const ALL: [Self; 6] = [
        Self::AckBeforeDurable,
        Self::LyingFsync,
        Self::ForgetVote,
        Self::StaleReads,
        Self::StubbornLeader,
        Self::BlindBudget,
    ];

    /// Returns the number of seeds and the case within which this bug must be detected.
    #[must_use]
    pub const fn found_by(self) -> (u64, Case) {
        match self {
            Self::StubbornLeader => (20, Case::Bridge),
            Self::BlindBudget => (20, Case::Budget),
            _ => (300, Case::Random),
        }
    }

    /// The invariants that it may break first.
    #[must_use]
    pub const fn breaks(self) -> &'static [&'static str] {
        match self {
            Self::None => &[],
            Self::AckBeforeDurable => &["WA-1", "CP-1", "LN-1"],
            Self::LyingFsync => &["WA-1", "CP-1", "LN-1", "LV-1", "LD-1"],
            Self::ForgetVote => &["WA-1"],
            Self::BlindBudget => &["BG-1"],
            Self::StaleReads => &["LN-1"],
            Self::StubbornLeader => &["LV-1"],
        }
    }

    /// Returns the bug to inject into the Raft member. The others are injected into the disks or the
    /// clients.
    #[must_use]
    pub const fn in_the_group(self) -> Option<siltstone_raft::Sabotage> {
        use siltstone_raft::Sabotage as Inside;
        match self {
            Self::AckBeforeDurable => Some(Inside::AckBeforeDurable),
            Self::ForgetVote => Some(Inside::ForgetVote),
            Self::StubbornLeader => Some(Inside::StubbornLeader),
            Self::None | Self::LyingFsync | Self::StaleReads | Self::BlindBudget => None,
        }
    }

    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::AckBeforeDurable => "ack-before-durable",
            Self::LyingFsync => "lying-fsync",
            Self::ForgetVote => "forget-vote",
            Self::StaleReads => "stale-reads",
            Self::StubbornLeader => "stubborn-leader",
            Self::BlindBudget => "blind-budget",
        }
    }
}

impl fmt::Display for Sabotage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Sabotage {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let all = || Self::ALL.into_iter().chain([Self::None]);
        all().find(|kind| kind.name() == name).ok_or_else(|| {
            let names: Vec<&str> = all().map(Self::name).collect();
            format!("unknown sabotage {name:?}; expected one of {}", names.join(", "))
        })
    }
}
