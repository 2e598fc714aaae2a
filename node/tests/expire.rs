//! Expired entries and their bytes are removed, and other entries remain searchable (RT-2).

use siltstone_access::AllowAllOnLoopback;
use siltstone_core::{Entry, EntryVector, Incarnation};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{Manifest, Retention, retention_key};
use siltstone_metadata_client::local::ProposalFault;
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_proto::v1::{SetRetentionRequest, admin_client::AdminClient};
use siltstone_query::{ParseOptions, TimeRange, parse};
use siltstone_search::query::{
    EntryVectorQuery, Order, PatternRank, RowFilter, VectorSource, count, patterns, search,
    search_entry_vectors,
};
use siltstone_store::list_all;
use siltstone_store::paths::{PathKind, kind_prefix};
use siltstone_testkit_system::{TestCluster, TestIndexer, TestServer};
use std::sync::Arc;

const HOUR_NS: i64 = 3_600_000_000_000;
const DAY_NS: i64 = 24 * HOUR_NS;
const NOW_NS: i64 = 1_700_000_000_000_000_000;

/// The number of entries per day. The days are ten days apart.
const ENTRIES: u64 = 50;
const DAYS: [&str; 4] = ["monday", "tuesday", "wednesday", "thursday"];

fn cluster() -> TestCluster {
    TestCluster::at(NOW_NS).with_fast_retries().with_config(|config| {
        // Merge the days, so that packs and segments have both expired and unexpired chunks.
        config.merge.fan_in = 2;
        config.rewrite.segment_chunks_max = 1;
        config.gc.round_ms = 1_000_000_000;
    })
}

async fn set_retention(cluster: &TestCluster, namespace: Option<&str>, retention: Retention) {
    cluster.group.put_setting(&retention_key(namespace), Some(retention.encode()), None).await.unwrap();
}

/// Bytes of all batches and objects.
async fn stored_bytes(cluster: &TestCluster) -> u64 {
    let mut bytes = 0;
    for kind in [PathKind::Batch, PathKind::Object] {
        let objects = list_all(&*cluster.store, &kind_prefix(kind, Incarnation(7))).await.unwrap();
        bytes += objects.iter().map(|object| object.size).sum::<u64>();
    }
    bytes
}

/// Writes entries from 40, 30, 20 and 10 days ago, one chunk per day.
async fn write_days(indexer: &TestIndexer, namespace: &str) {
    for (day, name) in (0..).zip(DAYS) {
        let entry = |number: u64| Entry {
            namespace: namespace.into(),
            body: format!("{name} order {} of the shop is done", 1_000 + number).into(),
            timestamp_ns: Some(
                NOW_NS - (DAYS.len() as i64 - day) * 10 * DAY_NS + number as i64 * 1_000_000_000,
            ),
            vectors: vec![EntryVector {
                field: "text".into(),
                values: vec![1.0 + day as f32, number as f32],
            }],
            ..Entry::default()
        };
        indexer.write((0..ENTRIES).map(entry)).await;
        indexer.compact().await;
    }
}

/// The result counts of a namespace: entries by words, search rows, patterns, and rows by vector.
async fn counts(indexer: &TestIndexer, namespace: &str) -> [u64; 4] {
    let view = indexer.views().open(&[namespace.to_owned()], None).await.unwrap();
    let filter = |text: &str| RowFilter {
        expr: parse(text, &ParseOptions { now_ns: 0 }).unwrap().expr,
        range: TimeRange::ALL,
    };
    let (words, all) = (filter("order"), filter("*"));
    let near = EntryVectorQuery::nearest(VectorSource::Vector(vec![1.0, 1.0]));
    let run = move || {
        let found = search(&view.namespaces, &all, Order::Newest, 1_000).unwrap();
        let by_vector = search_entry_vectors(&view.namespaces, &all, &near, 1_000).unwrap();
        assert_eq!(by_vector.degraded, Vec::<String>::new());
        let patterns = patterns(&view.namespaces, &all, PatternRank::Count, 1_000, false).unwrap();
        [
            count(&view.namespaces, &words).unwrap().total(),
            found.len() as u64,
            patterns.patterns_total,
            by_vector.rows.len() as u64,
        ]
    };
    tokio::task::spawn_blocking(run).await.unwrap()
}

fn days(count: u64) -> [u64; 4] {
    [count * ENTRIES, count * ENTRIES, count, count * ENTRIES]
}

/// Every sealed chunk is covered by a segment.
fn is_covered(manifest: &Manifest, namespace: &str) -> bool {
    let namespace = manifest.namespace_by_name(namespace).unwrap();
    namespace.segments.values().map(|segment| segment.rows).sum::<u64>() == namespace.totals.rows
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_entries_are_deleted_and_others_remain_searchable() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    write_days(&indexer, "shop").await;
    write_days(&indexer, "audit").await;
    let shop = cluster.group.manifest().namespace_by_name("shop").unwrap().clone();
    assert!(
        shop.packs.values().any(|pack| pack.chunks.len() > 2)
            && shop.segments.values().any(|segment| segment.chunks.len() > 2)
    );
    assert_eq!(counts(&indexer, "shop").await, days(4));

    set_retention(&cluster, Some("audit"), Retention::Forever).await;
    set_retention(&cluster, None, Retention::Hours(25 * 24)).await;
    indexer.compact().await;
    assert_eq!(counts(&indexer, "shop").await, days(2));
    assert_eq!(counts(&indexer, "audit").await, days(4), "it has a retention of its own");
    let manifest = cluster.group.manifest();
    assert!(is_covered(&manifest, "shop") && manifest.totals.rows == 6 * ENTRIES);

    // There are no more writes from here on.
    let before = stored_bytes(&cluster).await;
    cluster.clock.advance_ns(2 * DAY_NS);
    assert!(indexer.collector().unwrap().collect(true).await.unwrap().retired > 0);
    let manifest = cluster.group.manifest();
    let named = manifest.objects.values().map(|object| object.record.len_bytes).sum::<u64>();
    assert_eq!(
        (stored_bytes(&cluster).await, manifest.batches.size()),
        (named, 0),
        "nothing is left but what is named"
    );
    assert!(named < before);
    assert_eq!((counts(&indexer, "shop").await, counts(&indexer, "audit").await), (days(2), days(4)));

    cluster.clock.advance_ns(20 * DAY_NS);
    indexer.compact().await;
    assert_eq!(
        (counts(&indexer, "shop").await, counts(&indexer, "audit").await),
        (days(0), days(4)),
        "the rest got too old"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_expiry_is_completed_by_next_process() {
    for fault in [ProposalFault::RequestLost, ProposalFault::ReplyLost, ProposalFault::Late] {
        let cluster = cluster();
        let indexer = cluster.start().await;
        write_days(&indexer, "shop").await;
        cluster.group.set_faults(move |command| match command {
            CommandBody::CommitExpiry(commit) if !commit.parts.is_empty() => fault,
            _ => ProposalFault::None,
        });
        set_retention(&cluster, None, Retention::Hours(25 * 24)).await;
        // The background job may have hit the fault first and already removed the expired data.
        let _ = indexer.settle().await;
        drop(indexer);
        cluster.group.set_faults(|_| ProposalFault::None);
        let next = cluster.start().await;
        next.compact().await;
        assert_eq!(counts(&next, "shop").await, days(2), "{fault:?}");
        assert!(is_covered(&cluster.group.manifest(), "shop"), "{fault:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shorter_retention_deletes_after_a_day_unless_it_is_undone() {
    let cluster = cluster();
    let access = Arc::new(AllowAllOnLoopback::for_binds(&[]).unwrap());
    let server = TestServer::start(cluster.start().await, access).await;
    write_days(&server.indexer, "shop").await;
    let set = async |namespace: &str, retention: &str| {
        let (namespace, retention) = (namespace.to_owned(), retention.to_owned());
        let request = SetRetentionRequest { namespace, retention, confirm: false };
        AdminClient::new(server.channel.clone()).set_retention(request).await.unwrap().into_inner()
    };
    let after_hours = async |hours: i64| {
        cluster.clock.advance_ns(hours * HOUR_NS);
        server.indexer.compact().await;
        counts(&server.indexer, "shop").await
    };
    set("shop", "1y").await;
    assert_eq!(set("", "25d").await.entries, 0, "the override protects every entry");
    let removed = set("shop", "").await;
    assert_eq!((removed.entries, removed.retention.as_str()), (2 * ENTRIES, "365d"));
    assert_eq!(after_hours(23).await, days(4));
    assert_eq!(set("shop", "1y").await.pending, None);
    assert_eq!(after_hours(2).await, days(4));

    let pending = set("shop", "25d").await.pending;
    assert_eq!(after_hours(23).await, days(4));
    assert_eq!(set("shop", "25d").await.pending, pending, "a repeat does not restart the delay");
    assert_eq!(after_hours(1).await, days(2));

    set("", "forever").await;
    set("shop", "").await;
    assert!(set("shop", "15d").await.pending.is_some());
    assert!(set("", "7d").await.pending.is_some(), "the default protects the namespace until then");
    assert_eq!(after_hours(23).await, days(2));
}
