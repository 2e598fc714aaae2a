//! Lifecycles of an indexer's roles: a writer with busy and idle namespaces, an unavailable group, fenced
//! jobs and a restored group.

use siltstone_core::{Clock, Entry, EntryVector, ErrorKind, Incarnation};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::Manifest;
use siltstone_ingest::{IncomingEntry, RequestKey};
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_metadata_publish::{
    BackupCopy, PublishConfig, Publisher, PublisherLeadership, backups_of, claim_first, claim_next,
    load_backup, remove_backup, request_backup,
};
use siltstone_node::IndexerConfig;
use siltstone_store::paths::{ObjectPath, PathKind, incarnation_prefix, kind_prefix};
use siltstone_store::{MemoryStore, ObjectStore, list_all};
use siltstone_testkit_system::{
    TIMEOUT, TestCluster, TestIndexer, admin, line, query_in, until, until_async,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

fn cluster() -> TestCluster {
    TestCluster::default().with_fast_retries().with_config(|config| {
        config.ingest.writer.chunk_age_ms_max = 200;
        config.seal.wait_ms_max = 1;
        config.gc.keep_ms = 0;
        config.gc.round_ms = 1_000_000;
    })
}

async fn try_write(indexer: &TestIndexer) -> Result<(), ErrorKind> {
    indexer.try_write(None, [line("shop")]).await.map(|_| ()).map_err(|error| error.kind())
}

fn line_with_vector() -> Entry {
    Entry { vectors: vec![EntryVector { field: "text".into(), values: vec![0.5, 1.0] }], ..line("shop") }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunk_closes_by_age_despite_other_namespace_writes() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    indexer.write([line("quiet")]).await;
    cluster.clock.advance_ns(1_000_000_000);
    let begun = Instant::now();
    while cluster.group.manifest().namespace_by_name("quiet").unwrap().totals.chunks_open != 0 {
        assert!(begun.elapsed() < TIMEOUT, "the chunk is still open");
        indexer.write([line("busy")]).await;
    }
}

/// The command that commits an object lists all its chunks, and the log limits the size of a command.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_small_chunks_are_sealed_in_several_objects() {
    let cluster = cluster();
    let indexer = cluster.with_config(|config| config.seal.chunks_max = 2).start().await;
    for number in 0..5 {
        indexer.write([line(&format!("n{number}"))]).await;
    }
    indexer.compact().await;
    let manifest = cluster.group.manifest();
    assert_eq!((manifest.sealable().count(), manifest.totals.rows), (0, 5));
    assert!(manifest.objects.size() >= 3, "{} objects for five chunks", manifest.objects.size());
}

/// The command that commits a flush includes the producer for each namespace.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_exceeding_namespaces_per_commit_is_rejected() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    let scope = admin().into();
    let entries = |numbers: std::ops::Range<u32>| {
        numbers.map(|number| IncomingEntry::from(line(&format!("n{number}"))))
    };
    let key = |sequence| Some(RequestKey { producer: "p".repeat(1_000), sequence, is_in_order: false });
    let error = indexer.ingest().unwrap().write(&scope, key(1), entries(0..1_200)).await.unwrap_err();
    assert!(
        error.kind() == ErrorKind::InvalidInput && error.to_string().contains("1200 namespaces"),
        "{error}"
    );
    assert_eq!(cluster.group.manifest().totals.rows, 0);
    let (first, second) = tokio::join!(
        indexer.ingest().unwrap().write(&scope, key(1), entries(0..600)),
        indexer.ingest().unwrap().write(&scope, key(2), entries(600..1_200))
    );
    first.and(second).unwrap();
    assert_eq!(cluster.group.manifest().totals.rows, 1_200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexer_shuts_down_fully_despite_unresponsive_group() {
    let cluster = cluster();
    let handle = Arc::downgrade(&cluster.store);
    let indexer = cluster.start().await;
    indexer.write([line("shop")]).await;
    let restarted = Arc::new(Notify::new());
    let notifier = restarted.clone();
    cluster.group.set_faults(move |command| {
        if matches!(command, CommandBody::RegisterWriter { .. }) {
            notifier.notify_one();
        }
        ProposalFault::Rejected
    });
    let sender = indexer.clone();
    let writing = tokio::spawn(async move { try_write(&sender).await });
    tokio::time::timeout(TIMEOUT, restarted.notified())
        .await
        .expect("a writer that cannot commit begins a new life");
    writing.abort();
    drop((indexer, cluster));
    until("all handles of the store are dropped", || handle.strong_count() == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn group_outage_rejects_writes_serves_queries_and_recovers() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    indexer.write([line("shop")]).await;
    // A definite rejection is reported immediately. An unknown outcome is reported only after the retries are
    // exhausted.
    for (fault, expected) in
        [(ProposalFault::Rejected, ErrorKind::Unavailable), (ProposalFault::RequestLost, ErrorKind::Unknown)]
    {
        cluster.group.set_faults(move |_| fault);
        assert_eq!(
            tokio::time::timeout(TIMEOUT, try_write(&indexer)).await.expect("an answer"),
            Err(expected),
            "{fault:?}"
        );
        until("the outage is detected", || indexer.ingest().unwrap().outage().is_some()).await;
        assert!(try_write(&indexer).await.unwrap_err().is_retryable(), "{fault:?}");
        let view = indexer.views().open(&["shop".to_owned()], None).await.unwrap();
        assert_eq!(
            view.manifest.namespace_by_name("shop").unwrap().totals.rows,
            1 + u64::from(expected == ErrorKind::Unknown),
            "{fault:?}"
        );
        cluster.group.set_faults(|_| ProposalFault::None);
        until_async("writes succeed again", async || {
            try_write(&indexer).await.inspect_err(|kind| assert!(kind.is_retryable(), "{kind:?}")).is_ok()
        })
        .await;
        assert_eq!(indexer.ingest().unwrap().outage(), None);
    }
}

/// For example, its disk stalls for half a second, or it elects a leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexer_starts_despite_brief_group_outage() {
    let cluster = cluster();
    let mut rejected = 0;
    cluster.group.set_faults(move |_| {
        rejected += 1;
        if rejected <= 3 { ProposalFault::Rejected } else { ProposalFault::None }
    });
    cluster.with_config(|config| *config = IndexerConfig::default()).start().await;
}

/// Otherwise its sender would retry and create duplicates.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn committed_batch_is_acknowledged_despite_lost_responses() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    cluster.group.set_faults(|command| {
        if matches!(command, CommandBody::CommitBatch(_)) {
            ProposalFault::ReplyLost
        } else {
            ProposalFault::None
        }
    });
    assert_eq!(try_write(&indexer).await, Ok(()), "the next life finds it in the manifest");
    assert_eq!(cluster.group.manifest().totals.rows, 1);
    cluster.group.set_faults(|command| {
        if matches!(command, CommandBody::CommitBatch(_)) {
            ProposalFault::RequestLost
        } else {
            ProposalFault::None
        }
    });
    assert_eq!(
        try_write(&indexer).await,
        Err(ErrorKind::Unavailable),
        "and what is not there is refused for certain"
    );
    assert_eq!(cluster.group.manifest().totals.rows, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fenced_collector_starts_new_epoch() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    indexer.write([line("shop")]).await;
    indexer.compact().await;
    cluster.clock.advance_ns(1_000_000_000);
    indexer.write([line("shop")]).await;
    assert_eq!(cluster.group.manifest().batches_retired_before(i64::MAX).count(), 1);
    let other = cluster.group.register_job("gc").await.unwrap();
    assert_eq!(indexer.collector().unwrap().collect(false).await.unwrap().retired, 1);
    assert!(cluster.group.manifest().is_fenced(other), "it saw the fence, and registered before its command");
    assert_eq!(cluster.group.manifest().batches_retired_before(i64::MAX).count(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_interrupted_before_commit_is_completed_by_next_process() {
    for fault in [ProposalFault::RequestLost, ProposalFault::ReplyLost, ProposalFault::Late] {
        let cluster = cluster();
        let indexer = cluster.start().await;
        indexer.write([line_with_vector()]).await;
        cluster.group.set_faults(move |command| {
            if command.name() == "commit_indexes" { fault } else { ProposalFault::None }
        });
        let lost = indexer.settle().await.unwrap_err();
        assert!(lost.to_string().contains("injected"), "{fault:?}: {lost}");
        drop(indexer);
        cluster.group.set_faults(|_| ProposalFault::None);
        // The next process fences the dead one's epoch first, so in-flight commands change nothing (EP-1).
        let next = cluster.start().await;
        next.compact().await;
        let manifest = cluster.group.manifest();
        let shop = manifest.namespace_by_name("shop").unwrap();
        let indexed: Vec<u32> = shop.vector_indexes.values().map(|index| index.vectors).collect();
        assert_eq!(indexed, [1], "{fault:?}");
        next.compact().await;
        assert_eq!(
            cluster.group.manifest().namespace_by_name("shop").unwrap().vector_indexes.size(),
            1,
            "{fault:?}: it is built once"
        );
        // Uncommitted uploads are garbage once their epoch is fenced (MF-1). Referenced objects remain.
        cluster.clock.advance_ns(1_000_000_000);
        next.write([line("shop")]).await;
        next.collector().unwrap().collect(true).await.unwrap();
        let manifest = cluster.group.manifest();
        for stored in
            list_all(&*cluster.store, &kind_prefix(PathKind::Object, manifest.incarnation)).await.unwrap()
        {
            let named = manifest
                .objects
                .values()
                .any(|object| stored.key.as_str().ends_with(&format!("{:016x}", object.record.id.0)));
            assert!(named, "{fault:?}: {} is named by nothing", stored.key);
        }
    }
}

/// The entries that are found by their words.
async fn count(indexer: &TestIndexer) -> u64 {
    indexer.count(query_in(&["shop"], "line")).await
}

/// The keys of the batches and objects of one incarnation.
async fn keys(store: &Arc<dyn ObjectStore>, incarnation: u64) -> BTreeSet<String> {
    let stored = list_all(&**store, &incarnation_prefix(Incarnation(incarnation))).await.unwrap();
    stored.into_iter().map(|object| object.key.to_string()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_group_reads_and_preserves_predecessor_objects() {
    let old = cluster();
    let predecessor = old.start().await;
    for _ in 0..2 {
        predecessor.write([line("shop")]).await;
        predecessor.compact().await;
    }
    predecessor.write([line("shop")]).await;
    let mut backup = old.group.machine();
    // Writes after the backup are lost. The predecessor is unaware of the restore and keeps running.
    predecessor.write([line("shop")]).await;
    predecessor.compact().await;

    backup.begin_life(Incarnation(8), 1).unwrap();
    let cluster =
        TestCluster { group: Arc::new(LocalMetadata::with_machine(backup, old.clock.clone())), ..old };
    let before = keys(&cluster.store, 7).await;
    let indexer = cluster.start().await;
    assert_eq!(count(&indexer).await, 3, "two in segments, one in a batch");
    indexer.write([line("shop")]).await;
    predecessor.write([line("shop")]).await;
    // Otherwise it would seal this at an unpredictable time after the clock advances.
    predecessor.compact().await;
    let both: BTreeSet<String> = &before | &keys(&cluster.store, 7).await;
    indexer.compact().await;
    cluster.clock.advance_ns(1_000_000_000);
    indexer.write([line("shop")]).await;
    assert_eq!(count(&indexer).await, 5);
    assert!(
        cluster
            .group
            .manifest()
            .batches_retired_before(i64::MAX)
            .any(|batch| cluster.group.manifest().is_from_former_incarnation(batch.epoch)),
        "the test meets the case"
    );
    let collected = indexer.collector().unwrap().collect(true).await.unwrap();
    assert!(collected.retired > 0, "{collected:?}");
    let later = indexer.collector().unwrap().collect(true).await.unwrap();
    assert_eq!(later.orphans, 0);
    assert_eq!(
        cluster.group.manifest().batches_retired_before(i64::MAX).count(),
        0,
        "their records are gone"
    );
    assert_eq!(
        keys(&cluster.store, 7).await,
        both,
        "all that the predecessor stored is there, and nothing new under its name"
    );
    assert!(!keys(&cluster.store, 8).await.is_empty());
    assert_eq!(count(&indexer).await, 5);
}

struct Leads;

impl PublisherLeadership for Leads {
    fn leads(&self) -> bool {
        true
    }

    fn reject(&self, reason: &str) {
        panic!("{reason}");
    }
}

pub(crate) async fn publisher<C: Clock>(cluster: &TestCluster<C>) -> Publisher {
    let TestCluster { clock, group, store, .. } = cluster;
    // A process does this before it starts its indexer.
    claim_first(store.as_ref(), group.incarnation(), 0).await.unwrap();
    Publisher::new(PublishConfig::default(), store.clone(), group.clone(), clock.clone(), Arc::new(Leads))
}

/// Whether every object that a manifest references and has not retired exists.
async fn is_whole(store: &dyn ObjectStore, manifest: &Manifest) -> bool {
    let incarnation = manifest.incarnation;
    let batches = manifest.batches.values().map(|batch| {
        (
            ObjectPath::Batch { incarnation, epoch: batch.record.epoch, batch: batch.record.id },
            batch.record.len_bytes,
        )
    });
    let objects =
        manifest.objects.values().filter(|object| object.retired_at_ms.is_none()).map(|object| object.record);
    let objects = objects.map(|record| {
        (ObjectPath::Object { incarnation, epoch: record.epoch, object: record.id }, record.len_bytes)
    });
    for (path, len) in batches.chain(objects) {
        match store.head(&path.key()).await {
            Ok(found) => assert_eq!(found, len, "{path}"),
            Err(_) => return false,
        }
    }
    true
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_objects_are_retained_until_backup_is_removed() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    let mut publisher = publisher(&cluster).await;
    // A pack, and a batch that is not sealed.
    indexer.write([line("shop")]).await;
    indexer.compact().await;
    indexer.write([line("shop")]).await;
    request_backup(cluster.group.as_ref(), "monday").await.unwrap();
    publisher.round().await.unwrap();
    let backup = load_backup(cluster.store.as_ref(), Some("monday")).await.unwrap();
    assert!(!backup.batches.is_empty() && !backup.objects.is_empty());
    assert!(backups_of(&cluster.group.manifest())[0].1.is_some());

    // Everything is retired, long ago.
    indexer.compact().await;
    cluster.group.drop_namespace("shop").await.unwrap();
    for _ in 0..100 {
        cluster.clock.advance_ns(3_600_000_000_000);
        cluster.group.put_setting("tick", None, None).await.unwrap();
        indexer.collector().unwrap().collect(true).await.unwrap();
    }
    assert!(is_whole(cluster.store.as_ref(), &backup).await, "what a backup names is kept");
    assert_eq!(load_backup(cluster.store.as_ref(), Some("monday")).await.unwrap(), backup);

    remove_backup(cluster.group.as_ref(), "monday").await.unwrap();
    let collected = indexer.collector().unwrap().collect(true).await.unwrap();
    let named = backup.batches.size()
        + backup.objects.values().filter(|object| object.retired_at_ms.is_none()).count();
    // This includes some later objects, whose ids come from blocks allocated before the backup.
    assert!(collected.retired as usize >= named, "{collected:?}: what the backup alone kept");
    assert!(!is_whole(cluster.store.as_ref(), &backup).await);
    let left = backup.batches.values().map(|batch| batch.record).map(|record| {
        ObjectPath::Batch { incarnation: backup.incarnation, epoch: record.epoch, batch: record.id }.key()
    });
    for key in left {
        assert!(cluster.store.head(&key).await.unwrap_err().is_not_found(), "{key} is left");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_superseded_group_collects_nothing() {
    let cluster = cluster();
    claim_first(cluster.store.as_ref(), cluster.group.incarnation(), 0).await.unwrap();
    let indexer = cluster.start().await;
    indexer.write([line("shop")]).await;
    indexer.compact().await;
    cluster.clock.advance_ns(1_000_000_000);
    indexer.write([line("shop")]).await;
    assert_eq!(cluster.group.manifest().batches_retired_before(i64::MAX).count(), 1);
    claim_next(cluster.store.as_ref(), 0, 5).await.unwrap();
    let error = indexer.collector().unwrap().collect(true).await.unwrap_err();
    assert!(error.to_string().contains("superseded") && error.kind() == ErrorKind::Fenced, "{error}");
    assert_eq!(cluster.group.manifest().batches_retired_before(i64::MAX).count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copied_backup_is_searched_without_the_original_store() {
    let cluster = cluster();
    let indexer = cluster.start().await;
    let mut publisher = publisher(&cluster).await;
    let target: Arc<dyn ObjectStore> = Arc::new(MemoryStore::new());
    for name in ["monday", "tuesday"] {
        indexer.write([line_with_vector()]).await;
        indexer.compact().await;
        indexer.write([line("shop")]).await;
        request_backup(&*cluster.group, name).await.unwrap();
        publisher.round().await.unwrap();
        let backup = backups_of(&cluster.group.manifest()).pop().unwrap().1.unwrap();
        let mut copy = BackupCopy::open(&*cluster.store, &*target).await.unwrap();
        copy.add(&backup).await.unwrap();
        copy.retain(&[name.to_owned()]).await.unwrap();
    }
    let TestCluster { clock, config, .. } = cluster.clone();
    drop((indexer, publisher, cluster));

    let manifest = load_backup(&*target, None).await.unwrap();
    assert!(is_whole(&*target, &manifest).await && load_backup(&*target, Some("monday")).await.is_err());
    let claim = claim_next(&*target, 0, 1).await.unwrap();
    let mut machine = siltstone_machine::Machine::of(manifest);
    machine.begin_life(claim.incarnation, claim.life).unwrap();
    let group = Arc::new(LocalMetadata::with_machine(machine, clock.clone()));
    let restored = TestCluster { clock, group, store: target, config }.start().await;
    assert_eq!(count(&restored).await, 4);
}

#[tokio::test(start_paused = true)]
async fn small_segments_of_many_namespaces_are_consolidated_at_intervals() {
    let indexer = TestIndexer::start().await;
    let names = Vec::from_iter((0..32).map(|number| format!("team-{number}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let segments_after = async |seconds| {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        indexer.group.manifest().namespaces.values().map(|namespace| namespace.segments.size()).sum::<usize>()
    };
    // The second step adds too few segments, and the last one is within the interval.
    for (written, segments) in [(0..32, 32), (0..31, 63), (31..32, 32), (0..32, 64)] {
        indexer.write(names[written].iter().copied().map(line)).await;
        indexer.compact().await;
        assert_eq!(segments_after(30).await, segments);
    }
    assert_eq!(segments_after(600).await, 32);
    assert_eq!(indexer.count(query_in(&names, "line")).await, 96);
}
