//! Executes one run from a seed.

use crate::archive;
use crate::audit;
use crate::cases::Case;
use crate::checks::InvariantViolation;
use crate::event;
use crate::faults::calm;
use crate::member;
use crate::plan::Plan;
use crate::rng::{Rng, Stream};
use crate::sabotage::Sabotage;
use crate::workload::Client;
use crate::world::World;
use openraft::rt::WatchReceiver;
use siltstone_raft::MetadataNode;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, RngSeed};

/// The deadline for a commit after the last fault. It allows for restarts, an election, and another after a
/// split vote.
const CALM_COMMIT: Duration = Duration::from_secs(15);

/// The deadline for removed members that were not stopped to notice their removal and exit.
const REMOVED_END: Duration = Duration::from_secs(15);

/// The deadline for all members to catch up after that commit.
const CALM_CATCH_UP: Duration = Duration::from_secs(15);

/// The options of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RunOptions {
    /// The number of members. Default: drawn from the seed.
    pub members: Option<u64>,
    /// The scenario.
    pub case: Case,
    /// The injected bug.
    pub sabotage: Sabotage,
    /// Print each event.
    pub trace: bool,
}

/// The result of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunOutcome {
    /// The seed.
    pub seed: u64,
    /// The failure, if any.
    pub failure: Option<InvariantViolation>,
    /// The hash of all events.
    pub hash: u64,
    /// The number of events.
    pub events: u64,
    /// Virtual milliseconds.
    pub virtual_ms: u64,
    /// The number of acknowledged commands.
    pub acknowledged: usize,
    /// The number of leaders.
    pub leaders: usize,
    /// The newest events.
    pub recent: Vec<String>,
}

/// Runs a seed. Equal seeds and options give equal outcomes.
///
/// # Panics
/// If the runtime cannot be created.
#[must_use]
pub fn run(seed: u64, options: RunOptions) -> RunOutcome {
    let mut builder = Builder::new_current_thread();
    builder.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
    let runtime = builder.build().expect("a runtime without I/O needs nothing");
    runtime.block_on(play(seed, options))
}

async fn play(seed: u64, options: RunOptions) -> RunOutcome {
    siltstone_raft::sabotage(options.sabotage.in_the_group());
    let plan = options.case.plan(Plan::of(seed, options.members.or(options.case.members())));
    let world = World::new(seed, plan, options.sabotage, options.trace);
    event!(world.trace, "seed {seed} case {} sabotage {} {:?}", options.case, options.sabotage, world.plan);
    tokio::select! {
        biased;
        () = world.failed() => {}
        outcome = script(&world, options.case) => world.require(outcome),
    }
    let outcome = RunOutcome {
        seed,
        failure: world.failure(),
        hash: world.trace.hash(),
        events: world.trace.count(),
        virtual_ms: world.trace.now_ms(),
        acknowledged: world.acknowledged.lock().len(),
        leaders: world.log.lock().leaders(),
        recent: world.trace.recent(),
    };
    world.members.values().for_each(|member| member.let_go());
    outcome
}

async fn script(world: &Arc<World>, case: Case) -> Result<(), InvariantViolation> {
    member::spawn_all(world);
    let auditor = tokio::spawn(audit::run(world.clone()));
    let clients: Vec<_> =
        (0..world.plan.clients).map(|number| tokio::spawn(Client::new(world, number).run())).collect();
    case.play(world).await;
    calm(world);
    let mut client = Client::new(world, 2_000);
    recover(world, &mut client).await?;
    clients.iter().for_each(tokio::task::JoinHandle::abort);
    auditor.abort();
    client.read_all().await;
    // A client may see the last command before the member's metrics do.
    tokio::time::sleep(Duration::from_millis(50)).await;
    world.observe();
    audit::check_invariants(world, &mut Rng::new(world.seed, Stream::Audit, 1))?;
    world.acknowledged.lock().compare(&world.log.lock())?;
    world.history.lock().check()?;
    archive::check_at_end(world).await
}

/// LV-1: without faults the group commits, and all members catch up.
async fn recover(world: &Arc<World>, client: &mut Client) -> Result<(), InvariantViolation> {
    // A member's metrics may briefly lag behind what a client has seen.
    let committed = async {
        while !client.probe().await || world.log.lock().committed_last().is_none() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let limit = CALM_COMMIT;
    tokio::time::timeout(limit, committed).await.map_err(|_| {
        InvariantViolation::new(
            "LV-1",
            format!("nothing was committed within {} s after the last fault", limit.as_secs()),
        )
    })?;
    let Some(target) = world.log.lock().committed_last() else {
        return Err(InvariantViolation::new("LV-1", "nothing was ever committed"));
    };
    let caught_up = async {
        while !is_caught_up(world, target.index) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let limit = CALM_CATCH_UP;
    tokio::time::timeout(limit, caught_up).await.map_err(|_| {
        let applied = world
            .all_running()
            .iter()
            .map(|(life, _)| format!("{}: {:?}", life.member, life.seen.lock().applied_index))
            .collect::<Vec<_>>();
        let what = format!(
            "not all members had applied position {} within {} s: {}",
            target.index,
            limit.as_secs(),
            applied.join(", ")
        );
        InvariantViolation::new("LV-1", what)
    })?;
    tokio::time::timeout(REMOVED_END, async {
        while removed_and_running(world).is_some() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await
    .map_err(|_| {
        InvariantViolation::new(
            "LV-1",
            format!(
                "member {:?} was removed but is still running after {} s",
                removed_and_running(world),
                REMOVED_END.as_secs()
            ),
        )
    })
}

/// Returns a removed member that is still running, although a member that it knows could inform it.
fn removed_and_running(world: &World) -> Option<u64> {
    // At command version 1, snapshots stay readable by older binaries, so removed ids are forgotten after a
    // restart.
    if !world.plan.old_ids.is_empty() {
        return None;
    }
    let ids = world.ids();
    let removed = world.all_running().into_iter().filter(|(life, _)| !ids.contains(&life.member));
    let knows_some = |node: &MetadataNode| {
        node.raft().metrics().borrow_watched().membership_config.nodes().any(|(id, _)| ids.contains(id))
    };
    removed.filter(|(_, node)| knows_some(node)).map(|(life, _)| life.member).next()
}

fn is_caught_up(world: &World, index: u64) -> bool {
    let leader = world.leader().and_then(|leader| world.running(leader));
    let members = leader.map(|(_, node)| node.raft().metrics().borrow_watched().membership_config.clone());
    let has_applied =
        |id: u64| world.running(id).is_some_and(|(life, _)| life.seen.lock().applied_index >= Some(index));
    members.is_some_and(|members| members.nodes().all(|(id, _)| has_applied(*id)))
}
