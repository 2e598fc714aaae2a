//! Random queries on random entries equal a brute-force evaluator, for any split into segments, threads,
//! passes and peers.
//!
//! `SILTSTONE_PLAN_SEEDS` sets the number of seeds. To repeat a failure, set it to 1 and
//! `SILTSTONE_PLAN_SEED` to the reported seed.

mod buckets;
mod changes;
mod data;
mod entries;
mod filter;
mod metrics;
mod oracle;
mod scenario;
mod stages;
mod stats;

use data::Choices;
use scenario::{Scenario, random_view, request};
use siltstone_core::ErrorKind;
use siltstone_runtime::cluster::{PeerError, PeerMethod};
use siltstone_search::native::DeleteParams;
use siltstone_search::view::ViewConfig;
use siltstone_testkit::Rng;
use siltstone_testkit_system::{admin, query_in};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const SEEDS_DEFAULT: u64 = 4;

/// One seed in this many also runs on a large scenario.
const SEEDS_PER_LARGE_SCENARIO: usize = 20;

/// Runs `check` on a new scenario for each seed.
fn for_each_seed(is_large: bool, check: impl AsyncFn(&Scenario, &mut Rng)) {
    let variable = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().expect(name));
    let (first, count) =
        (variable("SILTSTONE_PLAN_SEED", 0), variable("SILTSTONE_PLAN_SEEDS", SEEDS_DEFAULT));
    for seed in (first..first + count).step_by(if is_large { SEEDS_PER_LARGE_SCENARIO } else { 1 }) {
        // Dropping the runtime stops the indexers' tasks.
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        runtime.block_on(async {
            let random = &mut Rng::new(seed);
            // Exactly one of the two targets has a small state.
            let is_standalone_small = seed.count_ones() % 2 == 1;
            let (standalone, cluster) =
                (random_view(random, is_standalone_small), random_view(random, !is_standalone_small));
            let mut scenario = Scenario::start(seed, random, standalone, is_large).await;
            // Nothing is placed on a member that has only the metadata role.
            let mut roles = vec!["search"; 1 + random.index(2)];
            roles.push(random.pick(&["search", "metadata"]));
            scenario.add_cluster(&roles, cluster).await;
            check(&scenario, random).await;
        });
    }
}

#[test]
fn aggregations_equal_brute_force() {
    for_each_seed(false, async |scenario, random| {
        for _ in 0..50 {
            stats::check_random(scenario, random).await;
        }
    });
}

#[test]
fn searches_exports_and_counts_equal_brute_force() {
    for_each_seed(false, async |scenario, random| {
        for _ in 0..10 {
            entries::check_search(scenario, random).await;
            entries::check_search(scenario, random).await;
            entries::check_export(scenario, random).await;
            entries::check_counts(scenario, random).await;
        }
    });
}

#[test]
fn logql_metrics_equal_a_full_scan() {
    for_each_seed(false, async |scenario, random| {
        for _ in 0..25 {
            metrics::check_random(scenario, random).await;
        }
    });
}

#[test]
fn segments_of_several_chunks_give_the_same_results() {
    for_each_seed(true, async |scenario, random| {
        stats::check_sketches(scenario).await;
        metrics::check_refreshes(scenario).await;
        let engine = &scenario.targets[0].engine;
        for is_repeat in [false, true] {
            let query = request("refused | stats count(), max(ms) by pod");
            let stages = engine.analyze(&admin(), query).await.unwrap().found.stages;
            assert_eq!(stages.iter().any(|stage| stage.name == "state cache"), is_repeat);
        }
        for _ in 0..4 {
            for _ in 0..3 {
                stats::check_random(scenario, random).await;
            }
            entries::check_search(scenario, random).await;
            entries::check_export(scenario, random).await;
            entries::check_counts(scenario, random).await;
            metrics::check_random(scenario, random).await;
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delete_invalidates_cached_states() {
    let scenario = Scenario::start(0, &mut Rng::new(0), ViewConfig::default(), true).await;
    let (engine, query) =
        (&scenario.targets[0].engine, query_in(&["shop"], "refused | stats max(ms) by pod"));
    let groups = async || engine.table(&admin(), query.clone().into()).await.unwrap().found.rows.len();
    assert_ne!(groups().await, 0);
    let stages = engine.analyze(&admin(), query.clone()).await.unwrap().found.stages;
    assert!(stages.iter().any(|stage| stage.name == "state cache"));

    let params =
        DeleteParams { namespace: "shop".to_owned(), query: "refused".to_owned(), ..DeleteParams::default() };
    engine.delete(&admin(), params).await.unwrap();
    assert_eq!(groups().await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_aggregation_over_three_namespaces_sends_a_peer_one_request() {
    let random = &mut Rng::new(0);
    let view = random_view(random, false);
    let mut scenario = Scenario::start(0, random, view, false).await;
    scenario.indexers[0].compact().await;
    scenario.add_cluster(&["search", "metadata"], view).await;

    // The peer counts and rejects its requests, so the queried indexer does the work itself.
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    scenario.indexers[1].cluster().serve(PeerMethod::Plan, move |request| {
        // Requests that only open segments belong to no query.
        counter
            .fetch_add(usize::from(request.windows(7).any(|bytes| bytes == b"timeout")), Ordering::Relaxed);
        Box::pin(async {
            Err(PeerError::Rejected { kind: ErrorKind::NotFound, message: "rejected by the test".to_owned() })
        })
    });
    let query = request("timeout | stats count(), sum(took), p99(ms) by namespace");
    let table = scenario.targets[1].engine.table(&admin(), query.into()).await.unwrap().found;
    assert_eq!((table.rows.len(), requests.load(Ordering::Relaxed)), (3, 1));
}
