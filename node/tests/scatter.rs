//! Queries across several indexers return the same results as a standalone one, whichever indexer is queried
//! and whichever is slow, faulty or gone.

use crate::logql::{END_NS, ENTRIES, QUERIES, entry};
use bytes::Bytes;
use siltstone_logql::{Direction, parse};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_node::Role;
use siltstone_runtime::cluster::PeerMethod;
use siltstone_search::logql::LogQlEngine;
use siltstone_search::native::{HistogramParams, PatternsParams, QueryRequest, RowsRequest, SearchEngine};
use siltstone_search::query::Order;
use siltstone_search::view::SearchStats;
use siltstone_store::MemoryStore;
use siltstone_testkit_system::{
    MONDAY_NS, SECOND_NS, TestCluster, TestIndexer, admin, query_in, until, until_async,
};
use std::sync::Arc;

const SEALS: i64 = 7;

const NAMESPACES: [&str; 3] = ["shop", "bank", "shop-test"];

/// Three namespaces, each with several segments and live rows, and the standalone indexer that wrote them.
async fn filled_cluster() -> (TestCluster, TestIndexer) {
    let cluster = TestCluster::at(END_NS).with_config(|config| config.merge.segment_rows_max = 1);
    let alone = cluster.start().await;
    for seal in 0..=SEALS {
        // The time ranges of neighbouring segments overlap.
        let numbers = (0..ENTRIES)
            .filter(|number| ((number + number % 5 * 20) * (SEALS + 1) / ENTRIES).min(SEALS) == seal);
        alone.write(numbers.map(entry)).await;
        if seal < SEALS {
            alone.compact().await;
        }
    }
    (cluster, alone)
}

/// The same cluster, with new members that query their peers instead of copying small segments.
fn without_copies(cluster: &TestCluster) -> TestCluster {
    cluster.with_config(|config| config.view.small_view_bytes_max = 0)
}

/// Starts a member that nothing is placed on.
async fn join_coordinator(cluster: &TestCluster) -> TestIndexer {
    cluster.join("metadata").await
}

fn request(query: &str) -> QueryRequest {
    QueryRequest { wait_pattern_vectors: true, ..query_in(&NAMESPACES, query) }
}

/// Counts, and compares with brute force.
async fn count(at: &TestIndexer) -> SearchStats {
    let response = at.engine.count(&admin(), request("happened")).await.unwrap();
    let expected = (0..ENTRIES).filter(|number| entry(*number).body == b"nothing happened").count();
    assert_eq!(response.found.total(), expected as u64);
    response.info.searched
}

/// Results of every query type, with their scores and hints.
async fn all_results(engine: SearchEngine) -> Vec<String> {
    let scope = admin();
    let mut all = Vec::new();
    for query in
        ["*", "refused OR cart OR took", "\"slow query\" -pod:web-1", "status>=500", "staus:200", "absent"]
    {
        for (start_ns, end_ns) in
            [(None, None), (Some(MONDAY_NS + 299 * SECOND_NS), Some(MONDAY_NS + 601 * SECOND_NS))]
        {
            let request = QueryRequest { start_ns, end_ns, ..request(query) };
            let counted = engine.count(&scope, request.clone()).await.unwrap();
            all.push(format!("{query}: {:?} {:?}", counted.found, counted.info.hints));
            for (order, limit) in [(Order::Best, 30), (Order::Newest, 3), (Order::Oldest, 10_000)] {
                let rows = engine
                    .search(&scope, RowsRequest { order, limit, ..request.clone().into() })
                    .await
                    .unwrap()
                    .found;
                assert_eq!(rows.len() as u64, counted.found.total().min(limit.into()), "CT-1: {query}");
                all.extend(
                    rows.iter().map(|row| format!("{query} {order:?}: {} {}", row.address, row.score)),
                );
            }
            all.push(format!(
                "{:?}",
                engine
                    .histogram(&scope, HistogramParams { request: request.clone(), step_ns: 0 })
                    .await
                    .unwrap()
                    .found
            ));
            all.push(format!(
                "{:?}",
                engine
                    .patterns(
                        &scope,
                        PatternsParams { request, limit: 5, group: true, rank_by_bytes: start_ns.is_some() }
                    )
                    .await
                    .unwrap()
                    .found
            ));
        }
    }
    for query in ["near:\"cannot connect\"", "why is the connection refused?"] {
        all.push(format!("{:?}", engine.search(&scope, request(query).into()).await.unwrap().found));
    }
    let logql = LogQlEngine::new(engine);
    for text in QUERIES {
        let query = parse(text).unwrap();
        let found = logql
            .query_range(
                &scope,
                None,
                &query,
                MONDAY_NS + 90 * SECOND_NS,
                END_NS,
                60 * SECOND_NS,
                300,
                Direction::Backward,
            )
            .await;
        all.push(format!("{text}: {:?}", found.unwrap()));
    }
    all
}

/// Makes an indexer accept parts and never respond. Each part holds a reference to the token until it is
/// cancelled.
fn hang(indexer: &TestIndexer) -> Arc<()> {
    let token = Arc::new(());
    let weak = Arc::downgrade(&token);
    indexer.cluster().serve(PeerMethod::Plan, move |request| {
        // Calls that only open segments belong to no query.
        let held = weak.upgrade().filter(|_| request.windows(8).any(|bytes| bytes == b"happened"));
        Box::pin(async move {
            let _held = held;
            std::future::pending().await
        })
    });
    token
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_and_scores_are_independent_of_placement() {
    let (cluster, alone) = filled_cluster().await;
    let expected = all_results(alone.engine.clone()).await;
    let mut indexers = without_copies(&cluster).join_searchers(3).await;
    indexers.push(cluster.join("search").await);
    indexers.push(join_coordinator(&without_copies(&cluster)).await);
    let searched = count(&indexers[4]).await;
    assert!(searched.indexers > 1 && searched.live_entries > 0, "{searched:?}");
    assert_eq!((searched.entries, searched.segments), (ENTRIES as u64, 3 * SEALS as u64));
    // The indexers disappear one by one without leaving the cluster.
    while indexers.len() > 2 {
        let member = indexers.pop().unwrap();
        // The standalone indexer has already loaded the model.
        let engine = SearchEngine::new(member.views().clone(), alone.models().clone(), cluster.clock.clone());
        let found = all_results(engine).await;
        found.iter().zip(&expected).for_each(|(found, expected)| assert_eq!(found, expected, "RK-1"));
        assert_eq!(found.len(), expected.len());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn part_falls_back_to_second_replica_then_store() {
    let (cluster, _alone) = filled_cluster().await;
    let holders = without_copies(&cluster).join_searchers(2).await;
    let coordinator = join_coordinator(&without_copies(&cluster)).await;
    let segment =
        *cluster.group.manifest().namespace_by_name("shop").unwrap().segments.keys().next().unwrap();
    let slow =
        hang(holders.iter().find(|holder| holder.cluster().is_first(Role::Search, segment.0)).unwrap());
    let searched = count(&coordinator).await;
    assert!(searched.indexers == 2 && searched.retries > 0, "{searched:?}");
    until("the call that lost is cancelled", || Arc::strong_count(&slow) == 1).await;

    // A response for no segments, and bytes that do not decode.
    for (holder, response) in holders.iter().zip([&[0; 5][..], &[0xff; 3]]) {
        holder
            .cluster()
            .serve(PeerMethod::Plan, move |_| Box::pin(async move { Ok(Bytes::from_static(response)) }));
    }
    assert_eq!(count(&coordinator).await.indexers, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelling_a_query_reaches_every_part() {
    let (cluster, _alone) = filled_cluster().await;
    let holders = without_copies(&cluster).join_searchers(2).await;
    let coordinator = join_coordinator(&without_copies(&cluster)).await;
    let parts: Vec<_> = holders.iter().map(hang).collect();
    tokio::select! {
        searched = count(&coordinator) => panic!("nobody answers: {searched:?}"),
        () = until("both are asked", || parts.iter().all(|part| Arc::strong_count(part) > 1)) => {}
    }
    until("both are cancelled", || parts.iter().all(|part| Arc::strong_count(part) == 1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn count_skips_store_for_data_cached_by_holders() {
    let (cluster, _alone) = filled_cluster().await;
    let holders = without_copies(&cluster).join_searchers(1).await;
    count(&holders[0]).await;
    let without_objects =
        join_coordinator(&without_copies(&cluster).with_store(Arc::new(MemoryStore::new()))).await;
    // The query does not wait for a holder that is slow to return live rows.
    until_async("the holder gives all", async || {
        without_objects.engine.count(&admin(), request("*")).await.is_ok()
    })
    .await;
    assert!(count(&without_objects).await.live_entries > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_hot_data_is_replicated() {
    let (cluster, _alone) = filled_cluster().await;
    let _holders = cluster.join_searchers(1).await;
    let coordinator = join_coordinator(&cluster).await;
    assert_eq!(count(&coordinator).await.indexers, 2);
    until_async("it answers by itself", async || count(&coordinator).await.indexers == 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn segments_exceeding_memory_are_searched_sequentially() {
    let (cluster, alone) = filled_cluster().await;
    alone.compact().await;
    let bytes_max = cluster.group.manifest().totals.segment_bytes / 3;
    let cluster = cluster.with_config(|config| {
        config.view.cache_bytes_max = bytes_max;
        config.memory[siltstone_runtime::memory::MemoryUse::Leaves] = bytes_max;
    });
    let small = cluster.join_searchers(1).await;
    assert_eq!(count(&small[0]).await.entries, ENTRIES as u64);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_rejoins_after_lease_loss_but_not_after_leaving() {
    let (cluster, _alone) = filled_cluster().await;
    let indexers = cluster.join_searchers(2).await;
    let id = indexers[1].cluster().id().unwrap();
    let leases = || cluster.group.manifest().jobs.keys().filter(|name| name.starts_with("member ")).count();
    let is_known = || indexers[0].cluster().roster().iter().any(|(member, _)| member.id == id);
    cluster.group.fence_epoch(id).await.unwrap();
    until("it is back", || leases() == 2 && is_known()).await;
    indexers[1].cluster().leave().await;
    until("it is gone", || leases() == 1 && !is_known()).await;
}
