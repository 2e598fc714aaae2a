//! A damaged batch or object affects only its own entries. Derived data is rebuilt, and unreadable entries
//! can be deleted.

use siltstone_core::{Entry, ErrorKind, ObjectId, SystemClock};
use siltstone_format::manifest::{DeleteState, NamespaceManifest};
use siltstone_metadata_client::MetadataClient;
use siltstone_runtime::keys;
use siltstone_search::native::{DeleteParams, QueryRequest};
use siltstone_store::ObjectKey;
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin, query_in, scope_of, until};
use std::ops::Range;
use std::sync::Arc;

type Cluster = TestCluster<SystemClock>;

fn cluster() -> Cluster {
    TestCluster::on_clock(SystemClock).with_config(|config| {
        config.seal.wait_ms_max = 10;
        config.retry_policy.failure_ms = 20;
        config.merge.garbage_bytes_min = u64::MAX;
    })
}

fn orders(namespace: &str, numbers: Range<i64>) -> impl Iterator<Item = Entry> {
    numbers.map(move |number| Entry {
        namespace: namespace.into(),
        body: format!("order {number} was paid").into(),
        timestamp_ns: Some(MONDAY_NS + number),
        ..Entry::default()
    })
}

fn namespace(cluster: &Cluster, name: &str) -> Arc<NamespaceManifest> {
    cluster.group.manifest().namespace_by_name(name).unwrap().clone()
}

fn key_of(cluster: &Cluster, object: ObjectId) -> ObjectKey {
    let manifest = cluster.group.manifest();
    keys::of_object(&manifest, manifest.objects[&object].record.epoch, object)
}

async fn flip(cluster: &Cluster, key: &ObjectKey, at: u64) {
    let mut bytes = cluster.store.get(key).await.unwrap().to_vec();
    bytes[at as usize] ^= 1;
    cluster.store.put(key, bytes.into()).await.unwrap();
}

/// Seals ten entries at a time into aaa and bbb, twice, each time into an object of their own.
async fn fill(cluster: &Cluster) {
    let indexer = cluster.start().await;
    for (name, first) in [("aaa", 0), ("aaa", 10), ("bbb", 0), ("bbb", 10)] {
        indexer.write(orders(name, first..first + 10)).await;
        indexer.compact().await;
    }
}

async fn stored(indexer: &TestIndexer, name: &str) -> usize {
    let found = indexer.search(query_in(&[name], "paid")).await.found.len();
    assert_eq!(indexer.count(query_in(&[name], "*")).await, found as u64);
    found
}

/// Waits until a delete needs only garbage collection.
async fn rewritten(cluster: &Cluster, id: Option<u64>) {
    let state = || cluster.group.manifest().delete_requests[&id.unwrap()].state;
    until("the purge waits for garbage collection", || state() >= DeleteState::Collecting).await;
}

async fn purge_one_order(cluster: &Cluster, indexer: &TestIndexer, name: &str) {
    let params = DeleteParams { namespace: name.into(), query: "\"order 3\"".into(), ..Default::default() };
    let outcome = indexer.engine.delete(&admin(), params).await.unwrap();
    assert_eq!(outcome.rows, 1);
    rewritten(cluster, outcome.id).await;
}

/// Follows the advice of the status, and checks that it deletes this many entries of aaa.
async fn give_up(cluster: &Cluster, indexer: &TestIndexer, key: &ObjectKey, entries: u64) {
    let advice = [format!("({entries} in aaa)"), format!("`siltstone delete damaged {key}`")];
    let has_advice = |problem: &String| advice.iter().all(|part| problem.contains(part));
    until("the status names the command", || indexer.problems().latest().iter().any(has_advice)).await;
    let denied = indexer.engine.delete_damaged(&scope_of(&["bbb"]), key.as_str(), false).await;
    assert_eq!(denied.unwrap_err().kind(), ErrorKind::PermissionDenied);
    for dry_run in [true, false] {
        let deletes =
            indexer.engine.delete_damaged(&scope_of(&["aaa"]), key.as_str(), dry_run).await.unwrap();
        let outcome = &deletes.outcomes["aaa"];
        assert_eq!((outcome.rows, outcome.id.is_none()), (entries, dry_run));
        if !dry_run {
            rewritten(cluster, outcome.id).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_batch_stops_no_other_seal_or_purge_and_can_be_given_up() {
    let cluster = cluster();
    let writer = cluster.start_as("ingest").await;
    writer.write(orders("aaa", 0..10)).await;
    writer.write(orders("aaa", 10..15)).await;
    drop(writer);
    let slice = *namespace(&cluster, "aaa").chunks.values().next().unwrap().slices.iter().next().unwrap();
    let manifest = cluster.group.manifest();
    let key = keys::of_batch(&manifest, manifest.batches[&slice.batch].record.epoch, slice.batch);
    flip(&cluster, &key, slice.range.offset + 5).await;

    let indexer = cluster.start().await;
    indexer.write(orders("bbb", 0..10)).await;
    indexer.ingest().unwrap().close_all().await.unwrap();
    until("bbb is sealed", || namespace(&cluster, "bbb").chunks.is_empty()).await;
    purge_one_order(&cluster, &indexer, "bbb").await;

    give_up(&cluster, &indexer, &key, 10).await;
    assert!(namespace(&cluster, "aaa").chunks.is_empty());
    assert_eq!(stored(&indexer, "aaa").await, 5);
    assert_eq!(namespace(&cluster, "aaa").totals.body_bytes, 5 * "order 10 was paid".len() as u64);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_pack_or_missing_object_stops_no_other_merge_or_purge_and_can_be_given_up() {
    for is_missing in [false, true] {
        let cluster = cluster();
        fill(&cluster).await;
        let pack = namespace(&cluster, "aaa").packs.values().next().unwrap().clone();
        let key = key_of(&cluster, pack.object);
        match is_missing {
            true => cluster.store.delete(&key).await.unwrap(),
            false => flip(&cluster, &key, pack.footer.offset).await,
        }
        let indexer = cluster.with_config(|config| config.merge.fan_in = 2).start().await;
        until("bbb is merged", || namespace(&cluster, "bbb").segments.size() == 1).await;
        purge_one_order(&cluster, &indexer, "bbb").await;
        // A merge need not have read the pack.
        assert!(indexer.engine.search(&admin(), query_in(&["aaa"], "paid").into()).await.is_err());
        give_up(&cluster, &indexer, &key, 10).await;
        assert_eq!([stored(&indexer, "aaa").await, stored(&indexer, "bbb").await], [10, 19]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_unreadable_chunks_of_a_pack_are_given_up_whichever_segments_cover_them() {
    for (is_missing, lost) in [(false, 10), (true, 20)] {
        let cluster = cluster().with_config(|config| {
            config.merge.fan_in = 2;
            config.merge.segment_rows_max = 1;
        });
        let writer = cluster.start().await;
        for first in [10, 20] {
            // The duplicate burns offsets before those of the last five entries.
            for sequence in [first, first, first + 5] {
                writer.try_write(Some(sequence as u64), orders("aaa", sequence..sequence + 5)).await.unwrap();
            }
            writer.compact().await;
        }
        let aaa = namespace(&cluster, "aaa");
        assert_eq!([aaa.packs.size(), aaa.segments.size()], [1, 2]);
        let pack = aaa.packs.values().next().unwrap();
        let key = key_of(&cluster, pack.object);
        let intact = writer.engine.delete_damaged(&admin(), key.as_str(), false).await.unwrap();
        assert!(intact.outcomes.is_empty());
        drop(writer);
        match is_missing {
            true => cluster.store.delete(&key).await.unwrap(),
            false => flip(&cluster, &key, pack.range.offset + 20).await,
        }
        let indexer = cluster.start().await;
        assert!(indexer.engine.search(&admin(), query_in(&["aaa"], "paid").into()).await.is_err());
        give_up(&cluster, &indexer, &key, lost).await;
        assert_eq!(stored(&indexer, "aaa").await as u64, 20 - lost);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_that_a_query_finds_damaged_is_rebuilt_by_another_indexer() {
    let cluster = cluster();
    fill(&cluster).await;
    let segment = namespace(&cluster, "aaa").segments.values().next().unwrap().clone();
    let key = key_of(&cluster, segment.object);
    flip(&cluster, &key, segment.footer.offset + 2).await;
    let builder = cluster.join("build").await;
    let searcher = cluster.join("search").await;
    let error = searcher.engine.search(&admin(), query_in(&["aaa"], "paid").into()).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    until("the segment is rebuilt", || !namespace(&cluster, "aaa").segments.contains_key(&segment.id)).await;
    assert_eq!(stored(&searcher, "aaa").await, 20);
    assert!(builder.problems().latest().iter().any(|problem| problem.contains(key.as_str())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_pattern_vectors_are_computed_again() {
    let cluster = cluster();
    fill(&cluster).await;
    let set = namespace(&cluster, "aaa").vectors.values().next().unwrap().clone();
    cluster.store.delete(&key_of(&cluster, set.object)).await.unwrap();
    let _indexer = cluster.start().await;
    until("the set is replaced", || {
        let aaa = namespace(&cluster, "aaa");
        !aaa.vectors.contains_key(&set.id) && aaa.totals.vectors == u64::from(set.patterns)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_segment_of_a_named_index_is_rebuilt() {
    let cluster = cluster();
    let writer = cluster.start().await;
    crate::named_indexes::create(&cluster.group, "prose", "shop/").await;
    writer.write(orders("shop", 0..10)).await;
    writer.compact().await;
    drop(writer);
    let object = || namespace(&cluster, "shop").index_segments().next().map(|built| built.segment.object);
    let lost = object().unwrap();
    cluster.store.delete(&key_of(&cluster, lost)).await.unwrap();
    let indexer = cluster.start().await;
    let request = || QueryRequest { index: "prose".to_owned(), ..query_in(&["shop"], "orders") };
    assert_eq!(indexer.count(request()).await, 10, "the query scans the rows instead");
    until("the index is rebuilt", || object().is_some_and(|object| object != lost)).await;
    assert_eq!(indexer.count(request()).await, 10);
}
