//! Indexers and an operator spend the GPU budget while the group has its faults. They crash, their clocks
//! jump, and the caps are lowered (BG-1).

use super::{Client, Outcome};
use crate::checks::{BudgetCheck, InvariantViolation};
use crate::faults::{Faults, calm};
use crate::sabotage::Sabotage;
use crate::world::World;
use parking_lot::Mutex;
use siltstone_core::CommitIndex;
use siltstone_cost::budget::{
    Account, BUDGET_KEY, Block, Budget, Hold, Money, Policy, Schedule, UPTIME_MIN, Wallet,
};
use siltstone_format::command::{CommandBody, Reply};
use siltstone_metadata_client::MetadataClient;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// 22:00 in Berlin on 2026-01-31: a day and a month end within the run.
const BEGIN_MS: i64 = 1_769_893_200_000;
/// Wall clocks run this many times faster than virtual time, so that blocks expire.
const CLOCK_SPEED: i64 = 500;
const INDEXERS: u64 = 3;
/// A second costs 1.
const PRICE: Money = Money(3_600_000_000);
/// A run continues until all of these have happened, so that it cannot pass vacuously.
const EVENTS: [&str; 7] =
    ["query", "uptime", "cap reached", "cap lowered below spending", "crash", "block expired", "clock jump"];

#[derive(Default)]
struct Seen {
    check: BudgetCheck,
    events: BTreeSet<&'static str>,
}

/// Runs the case.
pub async fn spend_budget(world: &Arc<World>) -> Result<(), InvariantViolation> {
    let seen = Arc::new(Mutex::new(Seen::default()));
    let spender = |number: u64| Spender {
        client: Client::new(world, 4_000 + number),
        seen: seen.clone(),
        clock_error_ms: 0,
    };
    let mut spenders = JoinSet::new();
    spenders.spawn(spender(0).operator());
    for number in 1..=INDEXERS {
        spenders.spawn(spender(number).indexer());
    }
    Faults::new(world).run().await;
    calm(world);
    let ended = timeout(Duration::from_secs(300), async {
        while !EVENTS.iter().all(|event| seen.lock().events.contains(event)) {
            sleep(Duration::from_millis(200)).await;
        }
        spenders.shutdown().await;
        let mut reader = Client::new(world, 4_100);
        loop {
            if let Outcome::Completed(Ok(last)) = reader.read(Budget::of).await {
                return last;
            }
            sleep(Duration::from_millis(50)).await;
        }
    });
    let (last, changed_at) = ended.await.map_err(|_| {
        InvariantViolation::new("LV-1", format!("the budget saw only {:?}", seen.lock().events))
    })?;
    let check = &mut seen.lock().check;
    check.read(changed_at, &last);
    check.check()
}

struct Spender {
    client: Client,
    seen: Arc<Mutex<Seen>>,
    clock_error_ms: i64,
}

impl Spender {
    async fn indexer(mut self) {
        let (mut wallet, mut holds) = (Wallet::default(), Vec::<Hold>::new());
        loop {
            let (budget, changed_at, now_ms) = self.read_budget(60).await;
            while self.client.rng.chance(750)
                && let Some(hold) = holds.pop()
            {
                let block = *hold.block();
                let charged = wallet.charge(hold, Duration::from_millis(self.client.rng.below(60_000)));
                self.seen.lock().check.used(&block, charged);
                self.note("query", true);
            }
            let time = Duration::from_secs(1 + self.client.rng.below(20));
            holds.extend(wallet.hold(&budget, time, now_ms));
            self.note("cap reached", budget.shortage(Account::Queries, time, now_ms).is_some());
            if self.client.rng.chance(15) {
                self.note("crash", !holds.is_empty());
                (wallet, holds) = Default::default();
            }
            if let Some(exchange) = wallet.plan(&budget, self.client.rng.chance(950), now_ms)
                && self.write(&exchange.budget, changed_at).await
            {
                let expired = |budget: &Budget| {
                    budget
                        .ledger
                        .blocks(Account::Queries)
                        .filter(|block| block.expires_at_ms <= now_ms)
                        .count()
                };
                self.note("block expired", expired(&exchange.budget) < expired(&budget));
                wallet.confirm(exchange);
            }
        }
    }

    async fn operator(mut self) {
        let schedule = Schedule::new(&["00:00-24:00"], "Europe/Berlin").expect("a schedule");
        let mut running: Option<(Block, Duration)> = None;
        loop {
            let (mut budget, changed_at, now_ms) = self.read_budget(400).await;
            let (rng, day) = (&mut self.client.rng, schedule.day(now_ms));
            let (today, month) = (
                budget.ledger.of_day(Account::Queries, day).total(),
                budget.ledger.of_month(Account::Queries, day).total(),
            );
            if budget.policy.is_none() || rng.chance(400) {
                // Set caps near the current spending, so that they are reached soon or already exceeded.
                let [daily_cap, monthly_cap] =
                    [today, month].map(|spent| spent + Money(rng.below(1_200_000_000)) - Money(200_000_000));
                let policy = Policy {
                    schedule: schedule.clone(),
                    price_per_hour: PRICE,
                    daily_cap,
                    monthly_cap,
                    hard_query_ms: 0,
                };
                budget.policy = rng.chance(950).then_some(policy);
            }
            if let Some((block, used)) = running.take() {
                budget.ledger.settle(&block, used);
            }
            let block = budget.reserve(Account::Uptime, UPTIME_MIN..=10 * UPTIME_MIN, now_ms);
            if self.write(&budget, changed_at).await {
                self.note(
                    "cap lowered below spending",
                    budget
                        .policy
                        .is_some_and(|policy| policy.daily_cap < today || policy.monthly_cap < month),
                );
                running = block.map(|block| (block, block.time() / (1 + self.client.rng.below(3) as u32)));
                running.iter().for_each(|(block, used)| self.seen.lock().check.used(block, *used));
                self.note("uptime", running.is_some());
            }
        }
    }

    /// Pauses, then returns one member's possibly stale view of the budget, and this spender's clock.
    async fn read_budget(&mut self, pause_ms_max: u64) -> (Budget, CommitIndex, i64) {
        loop {
            sleep(Duration::from_millis(1 + self.client.rng.below(pause_ms_max))).await;
            if self.client.rng.chance(30) {
                let range_ms = *self.client.rng.pick(&[0, 0, 0, 3_600_000, 86_400_000, 60 * 86_400_000]);
                self.clock_error_ms = self.client.rng.below(2 * range_ms) as i64 - range_ms as i64;
                self.note("clock jump", range_ms > 0);
            }
            if let Some((_, node)) = self.client.world.running(self.client.target) {
                let (budget, changed_at) =
                    Budget::of(&node.manifest()).expect("only budgets are written there");
                self.seen.lock().check.read(changed_at, &budget);
                return (
                    budget,
                    changed_at,
                    BEGIN_MS + self.client.world.trace.now_ms() as i64 * CLOCK_SPEED + self.clock_error_ms,
                );
            }
            self.client.switch_target();
        }
    }

    /// Returns whether the write is known to have succeeded.
    async fn write(&mut self, budget: &Budget, changed_at: CommitIndex) -> bool {
        let expected = (self.client.world.sabotage != Sabotage::BlindBudget).then_some(changed_at);
        let body =
            CommandBody::PutSetting { key: BUDGET_KEY.to_owned(), value: Some(budget.encode()), expected };
        matches!(self.client.propose(body).await, Outcome::Completed(Reply::Setting { .. }))
    }

    fn note(&self, event: &'static str, has_happened: bool) {
        self.seen.lock().events.extend(has_happened.then_some(event));
    }
}
