//! Compares the cost report of restarting indexers with an independent count of the test's actions and the
//! store's requests.

use siltstone_core::Entry;
use siltstone_cost::{
    CostSettings, DAY_MS, GIB, HOUR_MS, Micros, Period, PodGroup, Prices, Report, Resource,
};
use siltstone_metadata_client::MetadataClientExt;
use siltstone_node::Roles;
use siltstone_store::{CountingStore, ObjectKey, StoreMetrics, StoreOperation, list_all};
use siltstone_testkit_system::{TestCluster, TestIndexer, line};
use std::sync::Arc;
use std::time::Duration;

const START_MS: i64 = 20_000 * DAY_MS - HOUR_MS;
const ALWAYS: Period = Period { start_ms: 0, end_ms: i64::MAX };

/// Starts an indexer of one core. Also returns the requests that reach the store from it.
async fn start(cluster: &TestCluster, roles: Roles) -> (TestIndexer, Arc<StoreMetrics>) {
    let seen = Arc::<StoreMetrics>::default();
    let store = Arc::new(CountingStore::new(cluster.store.clone(), seen.clone()));
    let cluster = cluster.with_store(store).with_config(|config| config.costs.cpu_millis = 1_000);
    (cluster.start_as(&roles.to_string()).await, seen)
}

fn cost_of(report: &Report, resource: Resource) -> u64 {
    report.rows.iter().filter(|(key, _)| key.resource == resource).map(|(_, amount)| amount.cost.0).sum()
}

/// Time is paused, so a sleep ends only after all other work, and no store probe runs between a count and a
/// save.
#[tokio::test(start_paused = true)]
async fn the_report_equals_an_independent_count_to_the_last_millionth() {
    let cluster = TestCluster::at(START_MS * 1_000_000);
    let mut counted = [0; 4];
    for (life, minutes) in [(1, 45), (2, 50), (3, 35)] {
        // A core-minute costs 1,000 millionths, a byte-minute 1, a GET 3 and a PUT 70, each multiplied by the
        // number of the run.
        let [cpu_core_hour, storage_gib_month, thousand_gets, thousand_puts] =
            [60_000, GIB * 730 * 60, 3_000, 70_000].map(|price| Micros(price * life));
        let prices =
            Prices { cpu_core_hour, storage_gib_month, thousand_gets, thousand_puts, ..Prices::default() };
        let members =
            PodGroup { pool: "metadata".to_owned(), count: 3, cpu_millis: 500, ..PodGroup::default() };
        for (key, value) in
            (CostSettings { prices: Some(prices), pods: Some(vec![members]), ..CostSettings::default() })
                .encode()
        {
            cluster.group.put_setting(&key, value, None).await.unwrap();
        }
        let (indexer, seen) = start(&cluster, Roles::ALL).await;
        let entry =
            |namespace| Entry { body: b"order 17 placed".into(), timestamp_ns: None, ..line(namespace) };
        indexer.write(["shop", "bank", "shop"].map(entry)).await;
        indexer.compact().await;
        indexer.costs().save().await.unwrap();
        tokio::time::sleep(Duration::from_millis(1_237)).await;
        let stored = list_all(cluster.store.as_ref(), "v1/").await.unwrap();
        let bytes: u64 = stored
            .iter()
            .filter(|object| object.key.as_str().contains("/objects/"))
            .map(|object| object.size)
            .sum();
        let requests = |operations: &[StoreOperation]| {
            operations.iter().map(|operation| seen.of(*operation).requests).sum::<u64>()
        };
        let gets = requests(&[StoreOperation::Get, StoreOperation::GetRange, StoreOperation::Head]);
        let puts = requests(&[StoreOperation::Put, StoreOperation::PutIfAbsent, StoreOperation::List]);
        counted
            .iter_mut()
            .zip([2_500 * minutes, bytes * minutes, 3 * gets, 70 * puts])
            .for_each(|(sum, cost)| *sum += cost * life);
        cluster.clock.advance_ns(minutes as i64 * 60_000_000_000);
        indexer.costs().save().await.unwrap();
    }
    assert_eq!(
        list_all(cluster.store.as_ref(), "usage/").await.unwrap().len(),
        4,
        "one for each life and day"
    );

    cluster.clock.advance_ns(DAY_MS * 1_000_000);
    let (reporter, _) = start(&cluster, "search".parse().unwrap()).await;
    let hours = async |from: i64, to: i64| {
        reporter
            .costs()
            .report(Period { start_ms: START_MS + from * HOUR_MS, end_ms: START_MS + to * HOUR_MS }, false)
            .await
            .unwrap()
    };
    let report = hours(0, 3).await;
    assert_eq!(
        [Resource::Pods, Resource::StoredBytes, Resource::GetRequests, Resource::PutRequests]
            .map(|of| cost_of(&report, of)),
        counted
    );
    assert!(
        counted.iter().all(|cost| *cost > 0) && report.prices.len() == 3 && report.warnings().is_empty(),
        "{report:?}"
    );
    assert_eq!(hours(0, 1).await.total().0 + hours(1, 3).await.total().0, counted.iter().sum::<u64>());

    cluster.store.put(&ObjectKey::parse("usage/00020000-ab-01").unwrap(), "damaged".into()).await.unwrap();
    let damaged = hours(0, 3).await;
    assert!(
        damaged.rows == report.rows && damaged.warnings()[0].starts_with("skipped usage/00020000-ab-01: ")
    );
}

#[tokio::test(start_paused = true)]
async fn an_idle_process_puts_one_object_an_hour() {
    let cluster = TestCluster::at(START_MS * 1_000_000);
    cluster.clock.advance_ns(HOUR_MS * 1_000_000);
    let (indexer, seen) = start(&cluster, "search".parse().unwrap()).await;
    tokio::spawn(indexer.costs().clone().run());
    for _ in 0..150 {
        cluster.clock.advance_ns(60_000_000_000);
        tokio::time::sleep(Duration::from_secs(60)).await;
    }
    assert_eq!(seen.of(StoreOperation::Put).requests, 2);
    assert_eq!(cost_of(&indexer.costs().report(ALWAYS, false).await.unwrap(), Resource::Pods), 80_000);
}
