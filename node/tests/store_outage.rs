//! The object store stops responding. Rejected senders can retry, and every entry is stored exactly once.

use futures::FutureExt;
use siltstone_core::ErrorKind;
use siltstone_format::command::CommandBody;
use siltstone_ingest::WriteReceipt;
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_client::local::ProposalFault;
use siltstone_store::{
    CountingStore, FaultEffect, FaultRule, FaultyStore, MemoryStore, ObjectStore, StoreMetrics,
    StoreOperation,
};
use siltstone_testkit_system::{
    SECOND_NS, TIMEOUT, TestCluster, TestIndexer, line, query_in, until, until_async,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The timeout of senders.
const SENDERS_WAIT: Duration = Duration::from_secs(5);

/// The probe timeout. A loaded machine can stall a test for tens of milliseconds.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// Starts an indexer on a store that can fail. Also returns the cluster that uses that store.
async fn start_on(store: Arc<dyn ObjectStore>) -> (TestCluster, Arc<FaultyStore>, TestIndexer) {
    let store = Arc::new(FaultyStore::new(store));
    let cluster = TestCluster::at(1_700_000_000 * SECOND_NS)
        .with_store(store.clone())
        .with_config(|config| config.storage.probe_timeout_ms = PROBE_TIMEOUT.as_millis() as u64);
    let indexer = cluster.start_as("ingest,search").await;
    (cluster, store, indexer)
}

async fn start() -> (TestCluster, Arc<FaultyStore>, TestIndexer) {
    start_on(Arc::new(MemoryStore::new())).await
}

async fn write(indexer: &TestIndexer, namespaces: &[&str]) -> Result<WriteReceipt, ErrorKind> {
    indexer.try_write(None, namespaces.iter().copied().map(line)).await.map_err(|error| error.kind())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_during_store_outage_fail_fast_and_never_appear() {
    let (cluster, store, indexer) = start().await;
    write(&indexer, &["shop"]).await.unwrap();
    for round in 1..=3 {
        store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_secs(3_600))));
        // These writes are accepted before the outage is detected.
        let taken_in = futures::future::join_all((0..5).map(|_| write(&indexer, &["shop"])));
        let rejected = timeout(SENDERS_WAIT, taken_in).await.expect("they are not left waiting");
        assert!(rejected.iter().all(|rejected| *rejected == Err(ErrorKind::Unavailable)), "{rejected:?}");
        let outage = || indexer.ingest().unwrap().outage();
        until("the outage is detected", || {
            outage().is_some_and(|outage| outage.cause.contains("has not responded"))
        })
        .await;
        assert_eq!(
            write(&indexer, &["shop"]).now_or_never(),
            Some(Err(ErrorKind::Unavailable)),
            "rejected immediately"
        );
        store.heal();
        until_async("writes succeed again", async || {
            write(&indexer, &["shop"])
                .await
                .inspect_err(|kind| assert_eq!(*kind, ErrorKind::Unavailable))
                .is_ok()
        })
        .await;
        assert_eq!(cluster.group.manifest().totals.rows, 1 + round, "what was acknowledged, once");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hanging_put_is_retried_and_acknowledged_once() {
    let (cluster, store, indexer) = start().await;
    write(&indexer, &["shop"]).await.unwrap();
    store.inject(
        FaultRule::new(FaultEffect::Delay(Duration::from_secs(3_600))).on(StoreOperation::Put).nth(1),
    );
    assert_eq!(timeout(TIMEOUT, write(&indexer, &["shop"])).await.unwrap().unwrap().accepted, 1);
    assert_eq!(cluster.group.manifest().totals.rows, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_namespace_dropped_during_flush_is_rejected() {
    for fault in
        [ProposalFault::None, ProposalFault::RequestLost, ProposalFault::ReplyLost, ProposalFault::Late]
    {
        let (cluster, store, indexer) = start().await;
        write(&indexer, &["first", "gone", "last"]).await.unwrap();
        // Delay the next batch's upload until the namespace is dropped.
        store.inject(FaultRule::new(FaultEffect::Delay(PROBE_TIMEOUT)).on(StoreOperation::Put).nth(1));
        let mut seen = 0;
        cluster.group.set_faults(move |body| {
            seen += u32::from(matches!(body, CommandBody::CommitBatch(_)));
            if seen == 2 { fault } else { ProposalFault::None }
        });
        let dropped = cluster.group.propose(CommandBody::DropNamespace { name: "gone".to_owned() });
        // The order matters: the entries are already grouped by namespace when one namespace is dropped.
        let (written, dropped) =
            tokio::join!(biased; write(&indexer, &["first", "gone", "last", "gone"]), dropped);
        dropped.unwrap();
        let receipt = written.unwrap();
        let rejected: Vec<_> =
            receipt.rejections.iter().map(|rejection| (rejection.index, rejection.reason.code())).collect();
        assert_eq!(
            (receipt.accepted, rejected),
            (2, vec![(1, "namespace_dropped"), (3, "namespace_dropped")]),
            "{fault:?}"
        );
        let parts: Vec<_> = receipt.parts.iter().map(|part| part.namespace.as_str()).collect();
        assert_eq!((parts, cluster.group.manifest().totals.rows), (vec!["first", "last"], 4), "{fault:?}");
        assert_eq!(
            write(&indexer, &["first", "gone", "last"]).await.unwrap().accepted,
            3,
            "{fault:?}: all go on, the name anew"
        );
        let view = indexer.views().open(&["first".to_owned(), "gone".to_owned()], None).await.unwrap();
        let rows: Vec<_> = view.namespaces.iter().map(|namespace| namespace.live_rows).collect();
        assert_eq!((rows, view.searched().segments), (vec![3, 1], 0), "{fault:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_queries_after_startup_read_each_batch_once() {
    const BATCHES: u64 = 20;
    let metrics = Arc::new(StoreMetrics::default());
    let (cluster, store, indexer) =
        start_on(Arc::new(CountingStore::new(Arc::new(MemoryStore::new()), metrics.clone()))).await;
    for _ in 0..BATCHES {
        write(&indexer, &["shop"]).await.unwrap();
    }
    let next = cluster.start_as("search").await;
    store.inject(FaultRule::new(FaultEffect::Delay(PROBE_TIMEOUT / 5)).on(StoreOperation::GetRange));
    let counts = futures::future::join_all((0..10).map(|_| next.count(query_in(&["shop"], "-absent")))).await;
    assert_eq!(counts, [BATCHES; 10]);
    assert_eq!(metrics.of(StoreOperation::GetRange).requests, BATCHES);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_writers_in_one_group_are_reported() {
    let (cluster, _, indexer) = start().await;
    let other = cluster.start_as("ingest").await;
    assert_eq!(indexer.problems().latest(), Vec::<String>::new());
    let begun = Instant::now();
    while indexer.problems().latest().is_empty() {
        assert!(begun.elapsed() < TIMEOUT);
        // The write may fail because the writer is restarting.
        let _ = write(&indexer, &["shop"]).await;
    }
    let problems = indexer.problems().latest();
    assert!(
        problems[0]
            .starts_with("another process has taken over the work of this one since 2023-11-14T22:13:20Z"),
        "{problems:?}"
    );
    drop(other);
}
