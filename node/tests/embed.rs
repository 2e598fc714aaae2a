//! The embedding job: its memory limits, and vectors that outlive their patterns.

use siltstone_core::Entry;
use siltstone_format::manifest::{Retention, StorageVersion, retention_key};
use siltstone_logql::MetricResult;
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_search::logql::{LogQlEngine, LogQlResult};
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, TestCluster, admin, line, until};
use std::collections::BTreeSet;

const PATTERNS: usize = 3_000;

/// Each number has its own pattern.
fn order(number: usize) -> Entry {
    let word: Vec<u8> = number.to_string().bytes().map(|digit| digit - b'0' + b'a').collect();
    Entry { body: [&b"order "[..], &word].concat().into(), ..line("shop") }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_pattern_gets_a_vector_despite_evictions_and_a_restart_adds_none() {
    // 2,048 keys, and 64 token rows per commit.
    let cluster = TestCluster::default().with_config(|config| config.embed.commit_patterns_max = 8);
    let indexer = cluster.start().await;
    indexer.write((0..PATTERNS).map(order)).await;
    indexer.compact().await;

    let manifest = cluster.group.manifest();
    let readers = indexer.views().readers();
    let mut embedded = BTreeSet::new();
    for record in manifest.namespace_by_name("shop").unwrap().vectors.values() {
        embedded
            .extend(readers.vector_sets.open_once(&manifest, record).await.unwrap().hashes().iter().copied());
    }
    assert_eq!(embedded.len(), PATTERNS);

    drop(indexer);
    cluster.start().await.compact().await;
    assert_eq!(cluster.group.manifest().totals.vectors, manifest.totals.vectors);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unused_vectors_hide_no_pattern_and_the_upgrade_removes_them() {
    let cluster = TestCluster::at(MONDAY_NS);
    let older = cluster.with_config(|config| config.upgrade.version_max = StorageVersion::V2).start().await;
    let timestamp_ns = Some(MONDAY_NS - 10 * 86_400 * SECOND_NS);
    older.write((0..500).map(|number| Entry { timestamp_ns, ..order(number) })).await;
    older.compact().await;
    let timestamp_ns = Some(MONDAY_NS - SECOND_NS);
    older
        .write([Entry {
            body: b"msg=full disk=data host=north user=ann".into(),
            timestamp_ns,
            ..line("shop")
        }])
        .await;
    cluster.group.put_setting(&retention_key(None), Some(Retention::Hours(24).encode()), None).await.unwrap();
    older.compact().await;
    let totals = cluster.group.manifest().totals;
    assert!(totals.rows == 1 && totals.vectors > 500, "{totals:?}");

    let query = siltstone_logql::parse(r#"count_over_time({namespace="shop"} | near="order" [1h])"#).unwrap();
    let found = LogQlEngine::new(older.engine.clone()).query_at(&admin(), None, &query, MONDAY_NS).await;
    let Ok(LogQlResult::Metric(MetricResult::Vector(samples))) = found else { panic!("{found:?}") };
    assert_eq!(samples.len(), 1);

    drop(older);
    let _newer = cluster.start().await;
    until("only the remaining pattern has a vector", || cluster.group.manifest().totals.vectors == 1).await;
}
