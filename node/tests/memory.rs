//! Results, exports and id lookups stay within their own shares of the memory pool.

use crate::export::entry;
use siltstone_core::{Entry, Value};
use siltstone_ingest::IncomingEntry;
use siltstone_logql::{Direction, parse};
use siltstone_runtime::memory::MemoryUse;
use siltstone_search::logql::LogQlEngine;
use siltstone_search::native::{ExportRequest, QueryRequest, RowsRequest, SearchError};
use siltstone_search::query::FoundRow;
use siltstone_testkit_system::{MONDAY_NS, SECOND_NS, TestCluster, TestIndexer, admin, query_in};
use std::sync::Arc;
use std::time::Duration;
use tokio_stream::StreamExt;

async fn with_small_results(entries: impl Iterator<Item = Entry>) -> TestIndexer {
    let indexer =
        TestCluster::default().with_config(|config| config.view.result_bytes_max = 1 << 20).start().await;
    indexer.write(entries).await;
    indexer
}

#[tokio::test]
async fn attributes_count_toward_the_result_limit() {
    let attributes = vec![("stack".to_owned(), Value::Str("x".repeat(30 << 10)))];
    let indexer = with_small_results(
        (0..50).map(|second| Entry { attributes: attributes.clone().into(), ..entry(second, "failed") }),
    )
    .await;
    let request = |limit| RowsRequest { limit, ..query_in(&["shop"], "*").into() };
    assert_eq!(indexer.search(request(5)).await.found.len(), 5);
    let error = indexer.engine.search(&admin(), request(50)).await.map(drop).unwrap_err();
    assert!(error.to_string().contains("result too large"), "{error}");
}

#[tokio::test]
async fn all_lines_of_a_logql_result_count_toward_its_limit() {
    let indexer = with_small_results((0..500).map(|second| entry(second, "x".repeat(4_000)))).await;
    let logql = LogQlEngine::new(indexer.engine.clone());
    let query = parse(r#"{namespace="shop"}"#).unwrap();
    let end_ns = MONDAY_NS + 500 * SECOND_NS;
    let lines = async |limit| {
        logql
            .query_range(&admin(), None, &query, MONDAY_NS, end_ns, SECOND_NS, limit, Direction::Backward)
            .await
            .map(drop)
    };
    lines(100).await.unwrap();
    let error = lines(500).await.unwrap_err();
    assert!(error.to_string().contains("result too large"), "{error}");
}

#[tokio::test]
async fn update_succeeds_while_queries_hold_all_their_memory() {
    let shares = [MemoryUse::Leaves, MemoryUse::Results];
    let cluster = TestCluster::default()
        .with_config(|config| shares.iter().for_each(|share| config.memory[*share] = 8 << 20));
    let indexer = cluster.start().await;
    let version = |body| [IncomingEntry { id: "a".to_owned(), ..entry(0, body).into() }];
    indexer.write(version("old")).await;
    indexer.compact().await;
    let pool = indexer.views().memory();
    let mut held = shares.map(|share| pool.reservation(share));
    held.iter_mut().for_each(|reservation| reservation.resize(64 << 20));
    assert!(pool.try_reserve(MemoryUse::Leaves, 1).is_none());
    indexer.write(version("new")).await;
    drop(held);
    for (word, count) in [("old", 0), ("new", 1)] {
        assert_eq!(indexer.count(query_in(&["shop"], word)).await, count, "{word}");
    }
}

#[tokio::test(start_paused = true)]
async fn unread_export_ends_with_an_error() {
    let indexer = TestIndexer::start().await;
    indexer.write((0..100).map(|second| entry(second, "paid"))).await;
    let encode = Arc::new(|_: &FoundRow, out: &mut Vec<u8>| out.extend_from_slice(&[b'x'; 100_000]));
    let export = ExportRequest { request: query_in(&["shop"], "*"), is_oldest_first: true, limit: None };
    let parts = indexer.engine.export(&admin(), export, |_| encode).await.unwrap();
    tokio::time::sleep(Duration::from_secs(310)).await;
    let end = parts.collect::<Vec<_>>().await.pop().unwrap().map(drop);
    assert!(matches!(end, Err(SearchError::Stalled(_))), "{end:?}");
}

#[tokio::test]
async fn live_slices_outside_the_time_range_are_not_loaded() {
    let cluster = TestCluster::default();
    let writer = cluster.start_as("ingest").await;
    for second in 0..10 {
        writer.write([entry(second, "paid")]).await;
    }
    let searcher = cluster.start_as("search").await;
    let loaded = || searcher.views().held().iter().find(|(of, _)| *of == "live_rows").unwrap().1.bytes;
    let all = || query_in(&["shop"], "paid");
    let [start_ns, end_ns] = [4, 6].map(|second| entry(second, "").timestamp_ns);
    assert_eq!(searcher.count(QueryRequest { start_ns, end_ns, ..all() }).await, 2);
    let of_two = loaded();
    assert_eq!(searcher.count(all()).await, 10);
    assert!(of_two > 0 && loaded() == 5 * of_two);
}

#[tokio::test]
async fn indexes_of_hot_chunks_take_a_part_of_the_cache() {
    const CACHE_BYTES: u64 = 8 << 20;
    let indexer =
        TestCluster::default().with_config(|config| config.view.cache_bytes_max = CACHE_BYTES).start().await;
    // The indexes of all rows would take 10 MB.
    let words = "a ".repeat(60);
    indexer.write((0..40_000).map(|row| entry(row % 100, format!("{words}{}", row % 50)))).await;
    indexer.compact().await;
    for number in 0..50 {
        assert_eq!(indexer.count(query_in(&["shop"], &number.to_string())).await, 800);
    }
    let bytes = indexer.views().held().iter().find(|(of, _)| *of == "segments").unwrap().1.bytes;
    assert!((CACHE_BYTES / 4..CACHE_BYTES * 3 / 4).contains(&bytes), "{bytes}");
}
