//! Updates by id (UP-1) with racing writers, duplicates, lost replies and a damaged store.

use siltstone_core::entry::ID_ATTRIBUTE;
use siltstone_core::{Entry, Value, WriterId};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::StorageVersion;
use siltstone_ingest::{IncomingEntry, IngestError};
use siltstone_metadata_client::MetadataClient;
use siltstone_metadata_client::local::ProposalFault;
use siltstone_runtime::usage;
use siltstone_search::query::{RowFilter, count};
use siltstone_store::{FaultEffect, FaultRule, FaultyStore, StoreOperation};
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

fn cluster(version: StorageVersion) -> TestCluster {
    TestCluster::default().with_config(|config| {
        config.upgrade.version_max = version;
        config.ingest.writer.retry_policy.retry_ms = 1;
    })
}

/// Indexers with different writer ids write concurrently, as members do during a failover.
async fn start(cluster: &TestCluster, roles: &str, writer: u32) -> TestIndexer {
    cluster.with_config(|config| config.ingest.writer.writer = WriterId(writer)).start_as(roles).await
}

/// Starts the second writer, with store faults of its own.
async fn start_faulty(cluster: &TestCluster) -> (TestIndexer, Arc<FaultyStore>) {
    let store = Arc::new(FaultyStore::new(cluster.store.clone()));
    (start(&cluster.with_store(store.clone()), "ingest", 2).await, store)
}

fn entry(id: &str, body: &str) -> IncomingEntry {
    IncomingEntry {
        id: id.to_owned(),
        ..Entry { namespace: "shop".into(), body: body.into(), ..Entry::default() }.into()
    }
}

/// Counts the entries with each word, and then all entries.
async fn counts(indexer: &TestIndexer, words: &[&str]) -> Vec<u64> {
    use siltstone_query::{Expr, Text};
    let view = indexer.views().open(&["shop".to_owned()], None).await.unwrap();
    let filters: Vec<_> = words
        .iter()
        .map(|word| Expr::Text(Text::Term((*word).to_owned())))
        .chain([Expr::All])
        .map(RowFilter::from)
        .collect();
    usage::spawn_blocking(move || {
        filters.iter().map(|filter| count(&view.namespaces, filter).unwrap().total()).collect()
    })
    .await
    .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replacement_requires_exact_id_in_same_namespace() {
    for is_sealed in [false, true] {
        let indexer = start(&cluster(StorageVersion::V2), "ingest,build,search", 1).await;
        let with = |mut entry: IncomingEntry, attributes: Vec<(String, Value)>| {
            entry.entry.attributes = attributes.into();
            entry
        };
        let named = |id: &str| vec![(ID_ATTRIBUTE.to_owned(), Value::Str(id.to_owned()))];
        let many =
            (0..300).map(|number| (format!("a{number}"), Value::Int(number))).chain(named("other")).collect();
        let mut in_bank = entry("a", "bank");
        in_bank.entry.namespace = "bank".into();
        let mut future = entry("b", "old");
        future.entry.timestamp_ns = Some(2 * MONDAY_NS);
        let first = vec![
            entry("a", "old"),
            entry("a b", "kept"),
            entry("A", "kept"),
            entry("", "kept siltstone.id=a"),
            future,
            entry("b", "new"),
        ];
        indexer.write(first).await;
        indexer.write([with(entry("", "old"), named("a")), with(entry("c", "old"), many), in_bank]).await;
        if is_sealed {
            indexer.compact().await;
        }
        assert_eq!(counts(&indexer, &["old", "new", "kept"]).await, [3, 1, 3, 7]);
        indexer.write([entry("a", "old"), entry("c", "new"), entry("a", "new"), entry("other", "new")]).await;
        assert_eq!(counts(&indexer, &["old", "new", "kept"]).await, [0, 4, 3, 7]);
        assert_eq!(
            indexer.views().metadata().manifest().namespace_by_name("bank").unwrap().visible_rows(),
            1
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_masked_id_is_keyed_and_replaces_the_entry_with_its_plain_hash() {
    use siltstone_format::manifest::{IngestRule, MaskedValue, RuleAction, RuleSource};
    use siltstone_metadata_client::MetadataClientExt;
    const CARD: &str = "4111111111111111";
    const PLAIN: &str = "masked-4f3e5d0119f66340358d12e6f0dddbcf";
    let action = RuleAction::Mask(vec![MaskedValue::Card]);
    let rules =
        IngestRule::encode_all(&[IngestRule { name: "r".into(), query: "*".into(), action }]).unwrap();
    let mut ids = Vec::new();
    for version in [StorageVersion::V3, StorageVersion::V4, StorageVersion::V4] {
        let cluster = cluster(version);
        let indexer = start(&cluster, "ingest,build,search", 1).await;
        indexer.write([entry(PLAIN, "old")]).await;
        cluster.group.put_setting(&RuleSource::Api.key("shop"), Some(rules.clone()), None).await.unwrap();
        indexer.write([entry(CARD, "old"), entry("5555555555554444", "kept")]).await;
        start(&cluster, "ingest", 2).await.write([entry(CARD, "new")]).await;
        assert_eq!(counts(&indexer, &["old", "new", "kept"]).await, [0, 1, 1, 2]);
        let found = indexer.search(siltstone_testkit_system::query_in(&["shop"], "new")).await.found;
        ids.push(found[0].entry.attributes[0].1.to_string());
    }
    assert!(ids[0] == PLAIN && ids[1] != ids[2] && !ids[1].contains(&PLAIN["masked-".len()..]), "{ids:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ids_are_rejected_if_they_are_too_long_or_the_storage_version_is_too_old() {
    let (longest, too_long) = ("x".repeat(2_048), "x".repeat(2_049));
    for (version, expected) in [
        (StorageVersion::V1, vec!["id_too_long", "id_unsupported"]),
        (StorageVersion::V2, vec!["id_too_long"]),
    ] {
        let indexer = start(&cluster(version), "ingest", 1).await;
        let receipt = indexer.write([entry(&too_long, "a"), entry(&longest, "b"), entry("", "c")]).await;
        assert_eq!(
            receipt.rejections.iter().map(|rejection| rejection.reason.code()).collect::<Vec<_>>(),
            expected
        );
        assert_eq!(receipt.accepted, 3 - expected.len() as u64);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn racing_writers_leave_one_entry_despite_lost_commands() {
    let cluster = cluster(StorageVersion::V2);
    let one = start(&cluster, "ingest", 1).await;
    let other = start(&cluster, "ingest", 2).await;
    let writers = cluster.group.manifest().writers;
    let conflicts = Arc::new(AtomicU64::new(0));
    let counted = conflicts.clone();
    let mut counters = BTreeSet::new();
    let mut proposals = 0;
    cluster.group.set_faults(move |body| {
        let CommandBody::CommitUpdates(commit) = body else { return ProposalFault::None };
        // The same batch with another counter follows a conflict.
        let (batch, counter) = (commit.batch.batch.id, commit.parts[0].update_batches);
        if counters.insert((batch, counter)) && counters.range((batch, 0)..(batch, counter)).next().is_some()
        {
            counted.fetch_add(1, Ordering::Relaxed);
        }
        proposals += 1;
        [
            ProposalFault::RequestLost,
            ProposalFault::None,
            ProposalFault::ReplyLost,
            ProposalFault::None,
            ProposalFault::Late,
        ][proposals % 5]
    });
    for round in 0.. {
        let entries = || [entry("always", "always"), entry(&format!("first-{round}"), "first")];
        let (left, right) =
            tokio::join!(one.try_write(None, entries()), other.try_write(Some(round + 1), entries()));
        assert_eq!((left.unwrap().accepted, right.unwrap().accepted), (2, 2));
        assert_eq!(counts(&one, &["always", "first"]).await, [1, round + 1, round + 2]);
        if conflicts.load(Ordering::Relaxed) >= 10 {
            break;
        }
        assert!(round < 1_000, "the writers never conflict");
    }
    assert_eq!(cluster.group.manifest().writers, writers);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_duplicate_neither_deletes_a_later_version_nor_restores_its_own() {
    let cluster = cluster(StorageVersion::V2);
    let fast = start(&cluster, "ingest", 1).await;
    let (slow, store) = start_faulty(&cluster).await;
    fast.write([entry("a", "first")]).await;
    // The copy is past the early check for duplicates when the original is committed, so the commit detects
    // it.
    store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(300))).on(StoreOperation::Put));
    let overtake = async {
        let original = fast.try_write(Some(1), [entry("a", "second")]).await.unwrap();
        fast.write([entry("a", "third")]).await;
        original
    };
    let (copy, original) = tokio::join!(biased; slow.try_write(Some(1), [entry("a", "second")]), overtake);
    assert_eq!(copy.unwrap().duplicates + original.duplicates, 1);
    assert_eq!(slow.try_write(Some(1), [entry("a", "second")]).await.unwrap().duplicates, 1);
    assert_eq!(counts(&fast, &["third"]).await, [1, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_inserts_keep_the_version_that_is_committed_first() {
    let cluster = cluster(StorageVersion::V4);
    let fast = start(&cluster, "ingest", 1).await;
    let (slow, store) = start_faulty(&cluster).await;
    let insert = |body| [IncomingEntry { is_insert: true, ..entry("a", body) }];
    fast.write([entry("", "creates the namespace")]).await;
    // The slow insert has passed the check for its id when the other is committed.
    store.inject(FaultRule::new(FaultEffect::Delay(Duration::from_millis(300))).on(StoreOperation::Put));
    let (late, early) = tokio::join!(biased; slow.write(insert("late")), fast.write(insert("early")));
    let index = |receipt: &siltstone_ingest::WriteReceipt| receipt.token.map(|token| token.index);
    let is_early_first = early.accepted == 1 && (late.accepted == 0 || index(&early) < index(&late));
    assert_eq!(counts(&fast, &["early", "late"]).await, if is_early_first { [1, 0, 2] } else { [0, 1, 2] });

    let keyed =
        async || fast.try_write(Some(1), [IncomingEntry { is_insert: true, ..entry("b", "b") }]).await;
    assert_eq!((keyed().await.unwrap().accepted, keyed().await.unwrap().duplicates), (1, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_lookup_fails_only_its_own_request() {
    let cluster = cluster(StorageVersion::V2);
    let first = start(&cluster, "ingest,build", 1).await;
    first.write([entry("a", "old")]).await;
    first.compact().await;
    let (indexer, store) = start_faulty(&cluster).await;
    let writers = cluster.group.manifest().writers;
    store.inject(FaultRule::new(FaultEffect::Cut(1)).on(StoreOperation::GetRange));
    let mut in_bank = entry("a", "bank");
    in_bank.entry.namespace = "bank".into();
    let (failed, others) = tokio::join!(
        indexer.try_write(None, [entry("a", "new")]),
        indexer.try_write(None, [in_bank, entry("", "plain")])
    );
    assert!(matches!(failed, Err(IngestError::Lookup { .. })), "{failed:?}");
    assert_eq!((others.unwrap().accepted, cluster.group.manifest().writers), (2, writers));
    store.heal();
    indexer.write([entry("a", "new")]).await;
    assert_eq!(counts(&first, &["old", "new"]).await, [0, 1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_with_the_id_of_a_shard_does_not_remove_it() {
    let indexer = start(&cluster(StorageVersion::V2), "ingest,build,search", 1).await;
    let write_shard = async |body| {
        let mut shard = entry("s3://b/2", body);
        shard.entry.attributes = vec![("shard.uri".to_owned(), Value::Str("s3://b/2".to_owned()))].into();
        let permissions = siltstone_ingest::WritePermissions { writes: admin(), deletes: Some(admin()) };
        assert_eq!(
            indexer.ingest().unwrap().write(&permissions, None, vec![shard]).await.unwrap().accepted,
            1
        );
    };
    write_shard("old").await;
    indexer.write([entry("s3://b/2", "intruder")]).await;
    assert_eq!(counts(&indexer, &["old", "intruder"]).await, [1, 1, 2]);
    write_shard("new").await;
    assert_eq!(counts(&indexer, &["old", "new"]).await, [0, 1, 1]);
}
