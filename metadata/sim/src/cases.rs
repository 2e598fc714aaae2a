//! Named scenarios: topologies and faults that are known to break Raft implementations, with their required
//! outcomes. The seed picks the details.

use crate::audit;
use crate::checks::InvariantViolation;
use crate::event;
use crate::faults::{Faults, calm};
use crate::plan::Plan;
use crate::rng::{Rng, Stream};
use crate::workload::{Client, Holder, burst, change_indexes, spend_budget};
use crate::world::World;
use openraft::rt::WatchReceiver;
use siltstone_core::ErrorKind;
use siltstone_metadata_client::MetadataClient;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

/// The time limit for the first election.
const BOOT_MS: u64 = 10_000;

/// The scenario of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Case {
    /// Random faults of all kinds.
    #[default]
    Random,
    /// Of five members, the old leader reaches only one, which the others also reach (openraft issue 2080).
    /// They must elect a new leader.
    Bridge,
    /// The leader can send but not receive.
    DeafLeader,
    /// The leader can receive but not send.
    MuteLeader,
    /// A disk takes 100 ms per sync. This must not cause an election.
    SlowDisk,
    /// A leader whose disk hangs loses leadership within two election timeouts.
    StuckDisk,
    /// Every sync of the leader stalls, optionally with another member unreachable. It must transfer
    /// leadership while commits continue.
    StutteringDisk,
    /// The leader is killed. Writes must resume within three seconds.
    KilledLeader,
    /// All members lose power at the same time, repeatedly.
    Blackout,
    /// A partitioned follower reconnects. It must not depose the leader.
    Returning,
    /// The leader becomes the only voter while clients write, then loses power. Any entry committed before it
    /// was durable would be lost.
    Shrinking,
    /// All syncs take longer than a heartbeat under continuous load. Commands must commit during the load,
    /// not only after it.
    SteadyLoad,
    /// Holders renew their epochs during faults, and those epochs must stay live. One holder stops renewing,
    /// and its epoch must end.
    Leases,
    /// A disk loses power at its n-th operation. Consecutive seeds cover consecutive operations, starting
    /// with the first.
    EachOperation,
    /// The GPU budget is spent during faults. No cap may be exceeded.
    Budget,
    /// The storage version is raised, and named indexes are changed and built during faults. No index may
    /// lose or repeat a chunk.
    NamedIndexes,
}

impl Case {
    /// All cases.
    pub const ALL: [Self; 16] = [
        Self::Random,
        Self::Bridge,
        Self::DeafLeader,
        Self::MuteLeader,
        Self::SlowDisk,
        Self::StuckDisk,
        Self::StutteringDisk,
        Self::KilledLeader,
        Self::Blackout,
        Self::Returning,
        Self::Shrinking,
        Self::SteadyLoad,
        Self::Leases,
        Self::EachOperation,
        Self::Budget,
        Self::NamedIndexes,
    ];

    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Random => "random",
            Self::Bridge => "bridge",
            Self::DeafLeader => "deaf-leader",
            Self::MuteLeader => "mute-leader",
            Self::SlowDisk => "slow-disk",
            Self::StuckDisk => "stuck-disk",
            Self::StutteringDisk => "stuttering-disk",
            Self::KilledLeader => "killed-leader",
            Self::Blackout => "blackout",
            Self::Returning => "returning",
            Self::Shrinking => "shrinking",
            Self::SteadyLoad => "steady-load",
            Self::Leases => "leases",
            Self::EachOperation => "each-operation",
            Self::Budget => "budget",
            Self::NamedIndexes => "named-indexes",
        }
    }

    /// Returns the required number of members, or `None` if any number works.
    #[must_use]
    pub const fn members(self) -> Option<u64> {
        match self {
            Self::Bridge => Some(5),
            _ => None,
        }
    }

    /// Adapts a seed's plan to this case.
    #[must_use]
    pub fn plan(self, mut plan: Plan) -> Plan {
        if matches!(self, Self::Budget | Self::NamedIndexes) {
            // The oldest binaries support neither settings nor indexes.
            plan.old_ids.clear();
        }
        if self == Self::Leases { plan.with_leases() } else { plan }
    }

    /// Runs the case. Failures are recorded in the world.
    pub async fn play(self, world: &Arc<World>) {
        if self == Self::Random {
            Faults::new(world).run().await;
            return;
        }
        if self == Self::Budget {
            world.require(spend_budget(world).await);
            return;
        }
        if self == Self::NamedIndexes {
            world.require(change_indexes(world).await);
            return;
        }
        let mut stage = CaseContext {
            world: world.clone(),
            rng: Rng::new(world.seed, Stream::Faults, 1),
            client: Client::new(world, 1_000),
        };
        if self == Self::Leases {
            stage.leases().await;
            return;
        }
        if self == Self::EachOperation {
            // Before anything is written.
            world.members[&(1 + world.seed % world.plan.members)]
                .crash_at_operation(1 + world.seed / world.plan.members);
            stage.begin().await;
            // The operation happens within this time, often on the leader, which leaves the group leaderless
            // for a while.
            tokio::time::sleep(Duration::from_secs(6)).await;
            return;
        }
        let Some(leader) = stage.boot().await else { return };
        match self {
            Self::Random | Self::Leases | Self::EachOperation | Self::Budget | Self::NamedIndexes => {}
            Self::Bridge => stage.bridge(leader).await,
            Self::DeafLeader => stage.one_way(leader, false).await,
            Self::MuteLeader => stage.one_way(leader, true).await,
            Self::SlowDisk => stage.slow_disk(leader).await,
            Self::StuckDisk => stage.stuck_disk(leader).await,
            Self::StutteringDisk => stage.stuttering_disk(leader).await,
            Self::KilledLeader => stage.killed_leader(leader).await,
            Self::Blackout => stage.blackout().await,
            Self::Returning => stage.returning(leader).await,
            Self::Shrinking => stage.shrinking(leader).await,
            Self::SteadyLoad => stage.steady_load().await,
        }
    }
}

/// The context of a running case.
struct CaseContext {
    world: Arc<World>,
    rng: Rng,
    client: Client,
}

impl CaseContext {
    async fn begin(&mut self) {
        self.set_disks(0..=3);
        self.commit_within(BOOT_MS, "after the start").await;
    }

    async fn boot(&mut self) -> Option<u64> {
        self.begin().await;
        // The current leader may not be the one that initialized the group.
        tokio::time::sleep(Duration::from_millis(500 + self.rng.below(2_000))).await;
        let leader = self.world.leader();
        if leader.is_none() {
            self.world.fail(InvariantViolation::new("LV-1", "a group without faults has no leader"));
        }
        leader
    }

    fn set_disks(&self, latency_ms: RangeInclusive<u64>) {
        self.world.members.values().for_each(|member| member.pace.set(latency_ms.clone()));
    }

    fn others(&self, leader: u64) -> Vec<u64> {
        self.world.plan.ids().into_iter().filter(|id| *id != leader).collect()
    }

    /// Requires a commit within the time limit.
    async fn commit_within(&mut self, limit_ms: u64, when: &str) {
        let begin_ms = self.world.trace.now_ms();
        let committed = async {
            while !self.client.probe().await {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        match tokio::time::timeout(Duration::from_millis(limit_ms), committed).await {
            Ok(()) => {
                event!(self.world.trace, "committed {} ms {when}", self.world.trace.now_ms() - begin_ms)
            }
            Err(_) => self.world.fail(InvariantViolation::new(
                "LV-1",
                format!("nothing was committed within {limit_ms} ms {when}"),
            )),
        }
    }

    /// Requires a new leader within the time limit.
    async fn other_leads_within(&self, old: u64, limit_ms: u64, when: &str) {
        let other_leads = async {
            while self.world.leader().is_none_or(|leader| leader == old) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        if tokio::time::timeout(Duration::from_millis(limit_ms), other_leads).await.is_err() {
            self.world.fail(InvariantViolation::new(
                "LV-1",
                format!("member {old} has no successor within {limit_ms} ms {when}"),
            ));
        }
    }

    async fn bridge(&mut self, leader: u64) {
        let mut others = self.others(leader);
        self.rng.shuffle(&mut others);
        let bridge = others.remove(0);
        event!(self.world.trace, "case: {leader} reaches {bridge} alone, {others:?} reach {bridge}");
        self.world.net.split(&[leader], &others);
        if self.rng.chance(500) {
            // Then the bridge is needed for every quorum.
            let lost = others.remove(0);
            event!(self.world.trace, "case: {lost} is cut off");
            self.world.net.split(&[lost], &self.world.plan.ids());
        }
        let limit_ms = 4 * self.world.plan.config(1).election_ms_max;
        self.other_leads_within(leader, limit_ms, "behind a bridge").await;
        self.commit_within(limit_ms, "behind a bridge").await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        self.commit_within(limit_ms, "later behind a bridge").await;
    }

    async fn one_way(&mut self, leader: u64, is_mute: bool) {
        for other in self.others(leader) {
            let (from, to) = if is_mute { (leader, other) } else { (other, leader) };
            self.world.net.cut(from, to);
        }
        let limit_ms = 4 * self.world.plan.config(1).election_ms_max;
        self.other_leads_within(leader, limit_ms, "after one direction was cut").await;
        self.commit_within(limit_ms, "after one direction was cut").await;
    }

    async fn slow_disk(&mut self, leader: u64) {
        let victim = if self.rng.chance(500) { leader } else { *self.rng.pick(&self.others(leader)) };
        let leaders = self.world.log.lock().leaders();
        event!(self.world.trace, "case: the disk of {victim} takes 100 ms for a sync");
        self.world.members[&victim].pace.set(100..=100);
        for _ in 0..20 {
            self.commit_within(2_000, "with a slow disk").await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        if self.world.log.lock().leaders() != leaders {
            self.world.fail(InvariantViolation::new(
                "LV-1",
                format!(
                    "a disk of member {victim} that takes 100 ms caused an election; member {leader} led"
                ),
            ));
        }
    }

    async fn stuck_disk(&mut self, leader: u64) {
        event!(self.world.trace, "case: the disk of {leader} hangs");
        self.world.members[&leader].pace.stick();
        // A hung disk is only noticed when it is used, and an old binary may reject the clients' writes.
        drop(tokio::spawn(burst(self.world.clone(), 1, 0)));
        let limit_ms = 2 * self.world.plan.config(1).election_ms_max + self.world.plan.think_ms.end();
        self.other_leads_within(leader, limit_ms, "after its disk hung").await;
        self.commit_within(limit_ms, "after the leader's disk hung").await;
        tokio::time::sleep(Duration::from_millis(self.rng.below(8_000))).await;
    }

    async fn stuttering_disk(&mut self, leader: u64) {
        if self.rng.chance(500) {
            let isolated = *self.rng.pick(&self.others(leader));
            event!(self.world.trace, "case: {isolated} is cut off");
            self.world.net.split(&[isolated], &self.world.plan.ids());
        }
        event!(self.world.trace, "case: each sync of {leader} takes half a second");
        self.world.members[&leader].pace.set(450..=550);
        for _ in 0..30 {
            // Allow for a half-second sync on each side, and an occasional election.
            self.commit_within(4_000, "with a leader whose disk stalled").await;
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
    }

    async fn killed_leader(&mut self, leader: u64) {
        let member = &self.world.members[&leader];
        member.set_may_run(self.rng.chance(500));
        member.crash("it is killed");
        self.commit_within(3_000, "after the leader was killed").await;
    }

    async fn blackout(&mut self) {
        for _ in 0..4 {
            self.world.members.values().for_each(|member| member.crash("all lose power"));
            tokio::time::sleep(Duration::from_millis(100 + self.rng.below(3_000))).await;
        }
        let limit_ms = self.world.plan.down_ms.end() + BOOT_MS;
        self.commit_within(limit_ms, "after the power came back").await;
    }

    async fn returning(&mut self, leader: u64) {
        let victim = *self.rng.pick(&self.others(leader));
        event!(self.world.trace, "case: {victim} is cut off");
        self.world.net.split(&[victim], &self.world.plan.ids());
        tokio::time::sleep(Duration::from_millis(3_000 + self.rng.below(5_000))).await;
        let leaders = self.world.log.lock().leaders();
        self.world.net.heal();
        tokio::time::sleep(Duration::from_secs(5)).await;
        if self.world.log.lock().leaders() != leaders {
            self.world.fail(InvariantViolation::new(
                "LV-1",
                format!("member {victim} came back and caused an election; member {leader} led"),
            ));
        }
    }

    async fn steady_load(&mut self) {
        let sync_ms = self.rng.within(&(110..=200));
        event!(self.world.trace, "case: syncs take {sync_ms} ms");
        self.set_disks(sync_ms..=sync_ms);
        let load = tokio::spawn(burst(self.world.clone(), 500, 10));
        tokio::time::sleep(Duration::from_secs(1)).await;
        for _ in 0..3 {
            self.commit_within(2_000, "while commands kept coming and disks were slow").await;
        }
        let is_over = load.is_finished();
        let acknowledged = load.await.unwrap_or(0);
        if is_over || acknowledged < 400 {
            self.world.fail(InvariantViolation::new(
                "LV-1",
                format!("{acknowledged} of 500 commands under steady load were acknowledged"),
            ));
        }
    }

    async fn leases(&mut self) {
        let world = self.world.clone();
        let holders: Vec<_> = (0..3).map(|number| tokio::spawn(Holder::new(&world, number).run())).collect();
        Faults::new(&world).run().await;
        calm(&world);
        let silent = Holder::new(&world, 3).register_and_fall_silent().await;
        // A new leader waits a whole lease, and the leader may change once more.
        let limit = 3 * Duration::from_millis(world.plan.config(1).lease_ms);
        let is_live = || {
            world
                .leader()
                .and_then(|id| world.running(id))
                .is_none_or(|(_, node)| node.watch().borrow().epochs.contains_key(&silent))
        };
        let over = async {
            while is_live() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        if tokio::time::timeout(limit, over).await.is_err() {
            world.fail(InvariantViolation::new(
                "LE-1",
                format!("epoch {silent} is not renewed, but is still live after {} ms", limit.as_millis()),
            ));
        }
        holders.iter().for_each(tokio::task::JoinHandle::abort);
    }

    async fn shrinking(&mut self, leader: u64) {
        let member = &self.world.members[&leader];
        let Some((_, node)) = self.world.running(leader) else { return };
        // Widen the window between appending an entry and making it durable.
        member.pace.set(10..=60);
        let voters = BTreeSet::from([leader]);
        let change = {
            let (node, voters) = (node.clone(), voters.clone());
            tokio::spawn(async move {
                while node
                    .change_voters(&voters)
                    .await
                    .is_err_and(|error| error.kind() == ErrorKind::Unavailable)
                {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            })
        };
        let is_alone = || {
            node.raft().metrics().borrow_watched().membership_config.voter_ids().eq(voters.iter().copied())
        };
        let shrunk = async {
            while !is_alone() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        // An earlier leader may have returned in the meantime, in which case there is nothing to check.
        let has_shrunk = tokio::time::timeout(Duration::from_secs(3), shrunk).await.is_ok();
        event!(self.world.trace, "case: {leader} is the only voter: {has_shrunk}");
        for _ in 0..self.rng.below(60) {
            self.world.require(audit::check_invariants(&self.world, &mut self.rng));
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        member.crash("the only voter loses power");
        member.pace.set(0..=3);
        change.abort();
        self.commit_within(self.world.plan.down_ms.end() + BOOT_MS, "after the only voter came back").await;
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Case {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|case| case.name() == name).ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.into_iter().map(Self::name).collect();
            format!("unknown case {name:?}; expected one of {}", names.join(", "))
        })
    }
}
