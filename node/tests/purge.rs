//! A purge leaves no trace of deleted entries in the store or the caches (DL-2), and peers and pages exclude
//! them before that (DL-1).

use crate::lifecycle::publisher;
use crate::named_indexes;
use crate::vector_search::{entry_of, vector_of};
use siltstone_core::{Clock, Entry, Incarnation, ObjectId, SystemClock, Value};
use siltstone_disk::RealDisk;
use siltstone_format::command::{CommandBody, CommitDelete, DeleteTarget};
use siltstone_format::manifest::{BackupRecord, DeleteState, backup_key};
use siltstone_metadata_client::local::{LocalMetadata, ProposalFault};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_metadata_publish::{adopt_backups, claim_next, list_backups, remove_backup, request_backup};
use siltstone_node::{CacheDirectory, Role};
use siltstone_search::native::{
    DeleteParams, DeleteStatus, ExportRequest, PageParams, PartSize, QueryRequest, RowsRequest, SearchEngine,
};
use siltstone_search::query::{EntryVectorQuery, Order, VectorSource};
use siltstone_store::paths::{ObjectPath, incarnation_prefix};
use siltstone_store::{ObjectStore, list_all};
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin, query_in, until};
use std::collections::BTreeSet;
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tempfile::TempDir;

/// No other word begins like it, so dictionaries store it whole.
const SECRET: &str = "zyxwvutsecret";
const HOUR_MS: i64 = 3_600_000;

fn cluster() -> TestCluster<SystemClock> {
    TestCluster::on_clock(SystemClock).with_config(|config| {
        config.seal.wait_ms_max = 10;
        config.retry_policy.failure_ms = 20;
        config.merge.fan_in = 2;
        config.merge.garbage_bytes_min = u64::MAX;
        // Only a purge deletes objects and evicts the disk cache within the test's time.
        config.gc.round_ms = 1_000_000_000;
        config.gc.keep_ms = 0;
        config.view.small_view_bytes_max = 0;
    })
}

/// Starts an indexer with a disk cache in this directory.
async fn start(cluster: &TestCluster<SystemClock>, cache: &TempDir) -> TestIndexer {
    let directory = CacheDirectory { disk: Arc::new(RealDisk), path: cache.path().to_owned() };
    cluster.start_with("ingest,build,search,embed", None, Some(directory)).await
}

fn engine(indexer: &TestIndexer, purge_deadline_ms: i64) -> SearchEngine {
    indexer.engine.clone().with_purge_deadline(purge_deadline_ms)
}

async fn delete(engine: &SearchEngine, query: &str) -> u64 {
    let params =
        DeleteParams { namespace: "shop".to_owned(), query: query.to_owned(), ..DeleteParams::default() };
    let outcome = engine.delete(&admin(), params).await.unwrap();
    assert_eq!(outcome.hints, Vec::<String>::new());
    outcome.rows
}

/// Whether the secret is in the bytes, or in any zstd frame among them.
fn has_secret(bytes: &[u8]) -> bool {
    let contains = |bytes: &[u8]| bytes.windows(SECRET.len()).any(|window| window == SECRET.as_bytes());
    let mut frames = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&[0x28, 0xb5, 0x2f, 0xfd]));
    contains(bytes)
        || frames.any(|at| {
            let mut decoded = Vec::new();
            let _ = zstd::Decoder::new(&bytes[at..]).unwrap().single_frame().read_to_end(&mut decoded);
            contains(&decoded)
        })
}

fn is_in_files(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| is_in_files(&entry.path())),
        Err(_) => has_secret(&std::fs::read(path).unwrap_or_default()),
    }
}

/// Writes rows to shop and bank in one batch. Every tenth row of shop has the secret in its body, its pod
/// and an attribute.
async fn write(indexer: &TestIndexer, rows: Range<usize>) {
    let leak = |row: usize| Entry {
        namespace: "shop".into(),
        body: format!("password {SECRET} of user {row}").into(),
        pod: SECRET.into(),
        attributes: vec![(SECRET.to_owned(), Value::Str(SECRET.to_owned()))].into(),
        timestamp_ns: Some(MONDAY_NS + row as i64),
        vectors: vec![siltstone_core::EntryVector { field: "text".into(), values: vector_of(row, 8) }],
        ..Entry::default()
    };
    let shop = |row: usize| {
        if row.is_multiple_of(10) { leak(row) } else { entry_of("shop", row, 8) }
    };
    indexer.write(rows.flat_map(|row| [shop(row), entry_of("bank", row, 8)])).await;
}

/// Two sealed and merged parts of 100 rows, and 100 live rows.
async fn fill(indexer: &TestIndexer) {
    for first in [0, 100] {
        write(indexer, first..first + 100).await;
        indexer.compact().await;
    }
    write(indexer, 200..300).await;
}

async fn keys_with_secret(store: &dyn ObjectStore) -> Vec<String> {
    let mut keys = Vec::new();
    for object in list_all(store, "").await.unwrap() {
        keys.extend(
            has_secret(&store.get(&object.key).await.unwrap_or_default()).then(|| object.key.to_string()),
        );
    }
    keys
}

/// Collects garbage until the last request is purged.
async fn purged(indexer: &TestIndexer) -> DeleteStatus {
    let state = || indexer.group.manifest().delete_requests.last().unwrap().1.state;
    until("the purge waits for garbage collection", || state() >= DeleteState::Collecting).await;
    let collect = async {
        loop {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
            indexer.collector().unwrap().collect(false).await.unwrap();
        }
    };
    tokio::select! {
        () = until("the purge ends", || state() == DeleteState::Purged) => {}
        () = collect => {}
    }
    assert_eq!(indexer.problems().latest(), Vec::<String>::new());
    indexer.engine.delete_status(&admin(), &admin(), None).unwrap().pop().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_leaves_no_trace_in_the_store_the_pattern_vectors_or_the_disk_cache() {
    let cluster = cluster();
    let cache = tempfile::tempdir().unwrap();
    let indexer = start(&cluster, &cache).await;
    named_indexes::create(&cluster.group, "prose", "shop/").await;
    fill(&indexer).await;
    let engine = engine(&indexer, HOUR_MS);
    assert_eq!(
        indexer.search(RowsRequest { limit: 100, ..query_in(&["shop"], SECRET).into() }).await.found.len(),
        30
    );
    // A job that lost a compare-and-swap leaves such an object.
    let epoch = cluster.group.register_job("loser").await.unwrap();
    let orphan = ObjectPath::Object {
        incarnation: Incarnation(7),
        epoch,
        object: ObjectId(cluster.group.allocate_ids(epoch, 1).await.unwrap()),
    };
    cluster.store.put(&orphan.key(), SECRET.into()).await.unwrap();
    let keys = keys_with_secret(&*cluster.store).await;
    assert!(
        ["batches", "objects"].iter().all(|kind| keys.iter().filter(|key| key.contains(kind)).count() >= 3),
        "{keys:?}"
    );
    until("the disk cache has the secret", || is_in_files(cache.path())).await;
    let patterns = || cluster.group.manifest().namespace_by_name("shop").unwrap().totals.vectors;
    assert_eq!(patterns(), 3);

    assert_eq!(delete(&engine, SECRET).await, 30);
    assert!(!engine.fields(&admin(), query_in(&["shop"], "*")).await.unwrap().found.contains(SECRET));
    let status = purged(&indexer).await;
    assert_eq!((status.rows, status.remaining, status.backups), (30, vec![], vec![]));
    assert_eq!((keys_with_secret(&*cluster.store).await, is_in_files(cache.path())), (vec![], false));
    indexer.compact().await;
    assert_eq!(named_indexes::status(&cluster.group, "prose").entries, 270, "IX-1");
    assert!(
        patterns() == 2 && cluster.group.manifest().namespace_by_name("shop").unwrap().deleted.is_empty()
    );
    for (namespace, rows) in [("shop", 270), ("bank", 300)] {
        let entry_vectors = Some(EntryVectorQuery::nearest(VectorSource::Vector(vector_of(1, 8))));
        let nearest = RowsRequest {
            limit: 1_000,
            ..QueryRequest { entry_vectors, ..query_in(&[namespace], "*") }.into()
        };
        let nearest = indexer.search(nearest).await;
        assert_eq!(
            (
                indexer.count(query_in(&[namespace], "order")).await,
                nearest.found.len() as u64,
                nearest.info.degraded
            ),
            (rows, rows, vec![])
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_purge_is_completed_by_next_process() {
    for (name, fault) in [
        ("commit_purge", ProposalFault::RequestLost),
        ("commit_purge", ProposalFault::ReplyLost),
        ("commit_merge", ProposalFault::Late),
    ] {
        let cluster = cluster();
        let cache = tempfile::tempdir().unwrap();
        let indexer = start(&cluster, &cache).await;
        write(&indexer, 0..100).await;
        // From the faulty command on, nothing reaches the group.
        let is_dead = Arc::new(AtomicBool::new(false));
        let flag = is_dead.clone();
        cluster.group.set_faults(move |command| {
            match flag.fetch_or(command.name() == name, Ordering::SeqCst) {
                true => ProposalFault::Rejected,
                false if command.name() == name => fault,
                false => ProposalFault::None,
            }
        });
        assert_eq!(delete(&engine(&indexer, HOUR_MS), SECRET).await, 10);
        until("the fault occurs", || is_dead.load(Ordering::SeqCst)).await;
        drop(indexer);
        cluster.group.set_faults(|_| ProposalFault::None);
        let indexer = start(&cluster, &cache).await;
        assert_eq!(indexer.count(query_in(&["shop"], "password OR order")).await, 90, "{name} {fault:?}");
        purged(&indexer).await;
        let counts = (
            indexer.count(query_in(&["shop"], "password OR order")).await,
            indexer.count(query_in(&["bank"], "order")).await,
        );
        assert_eq!(
            (counts, keys_with_secret(&*cluster.store).await),
            ((90, 100), vec![]),
            "{name} {fault:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_namespace_leaves_shared_objects_unless_a_backup_holds_them() {
    let cluster = cluster();
    let cache = tempfile::tempdir().unwrap();
    let indexer = start(&cluster, &cache).await;
    fill(&indexer).await;
    let backup = BackupRecord {
        incarnation: Incarnation(7),
        requested_at_ms: cluster.group.manifest().state_time_ms,
        root: None,
    };
    cluster.group.put_setting(&backup_key("nightly"), Some(backup.encode()), None).await.unwrap();
    let engine = engine(&indexer, HOUR_MS);
    assert_eq!(engine.delete_namespace(&admin(), "shop", false).await.unwrap().rows, 300);
    let status = purged(&indexer).await;
    assert_eq!((status.remaining, status.backups), (vec!["batches", "objects"], vec!["nightly".to_owned()]));
    assert!(!keys_with_secret(&*cluster.store).await.is_empty(), "MF-1");

    cluster.group.put_setting(&backup_key("nightly"), None, None).await.unwrap();
    let status = purged(&indexer).await;
    indexer.collector().unwrap().collect(false).await.unwrap();
    assert_eq!(
        (
            status.backups,
            keys_with_secret(&*cluster.store).await,
            indexer.count(query_in(&["bank"], "order")).await
        ),
        (vec![], vec![], 300)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_and_later_pages_exclude_deleted_rows_before_the_purge() {
    let cluster = cluster().with_config(|config| config.merge.segment_rows_max = 1);
    let cache = tempfile::tempdir().unwrap();
    let indexer = start(&cluster, &cache).await;
    fill(&indexer).await;
    // The second member holds no segment, so the first searches all of them for it.
    let members = [cluster.join("search").await, cluster.join("metadata").await];
    until("the members know each other", || members[1].cluster().members(Role::Search).len() == 1).await;
    let engine = engine(&members[1], 1_000 * HOUR_MS);
    let rows = RowsRequest { limit: 150, ..query_in(&["shop"], "*").into() };
    let scope = admin();
    let page = |after| {
        engine.search_page(
            &scope,
            rows.clone(),
            PageParams { after, size: PartSize::ALL, is_limit_per_page: true },
        )
    };
    let next = page(None).await.unwrap().found.next;

    assert_eq!(delete(&engine, SECRET).await, 30);
    let counted = engine.count(&admin(), query_in(&["shop"], "password OR order")).await.unwrap();
    assert_eq!(
        (
            counted.found.total(),
            counted.info.searched.indexers,
            members[1].count(query_in(&["shop"], "*")).await
        ),
        (270, 2, 270)
    );
    assert_eq!(page(next).await.unwrap().found.rows.len(), 135);
    let status = engine.delete_status(&admin(), &admin(), Some("shop")).unwrap().pop().unwrap();
    assert_eq!((status.state, status.remaining.len()), (DeleteState::Waiting, 6));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delete_stops_a_running_export() {
    let cluster = cluster();
    let cache = tempfile::tempdir().unwrap();
    let indexer = start(&cluster, &cache).await;
    fill(&indexer).await;
    let engine = engine(&indexer, 1_000 * HOUR_MS);
    // Rows this large need many parts, so the export waits for its reader.
    let encode = Arc::new(|_: &siltstone_search::query::FoundRow, out: &mut Vec<u8>| {
        out.resize(out.len() + 100_000, b'x')
    });
    let export = ExportRequest { request: query_in(&["shop"], "*"), is_oldest_first: true, limit: None };
    let mut parts = engine.export(&admin(), export, |_| encode).await.unwrap().into_inner();
    assert!(parts.recv().await.unwrap().is_ok());
    assert_eq!(delete(&engine, SECRET).await, 30);
    let buffered = parts.recv().await.unwrap();
    let error = if let Err(error) = buffered { error } else { parts.recv().await.unwrap().unwrap_err() };
    assert!(error.to_string().contains("entries were deleted"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_due_request_a_segment_is_purged_only_when_much_of_it_is_deleted() {
    let cluster = cluster().with_config(|config| config.purge.deleted_rows_min = 1);
    let cache = tempfile::tempdir().unwrap();
    let indexer = start(&cluster, &cache).await;
    fill(&indexer).await;
    indexer.compact().await;
    let shop = || cluster.group.manifest().namespace_by_name("shop").unwrap().clone();
    let mut rows = siltstone_format::manifest::DeletedRows::default();
    for (end, stored) in [(20, 300), (40, 180)] {
        shop().sealed_chunks().for_each(|(_, chunk)| rows.insert(chunk.chunk, &(0..end).collect()));
        let target = DeleteTarget::Rows { view: cluster.group.manifest().version, rows: rows.clone() };
        let delete = CommitDelete { id: 1, namespace: shop().id, purge_within_ms: 1_000 * HOUR_MS, target };
        cluster.group.apply(CommandBody::CommitDelete(delete)).await.unwrap();
        until("the share decides", || shop().totals.rows == stored).await;
        assert_eq!(indexer.count(query_in(&["shop"], "password OR order")).await, 300 - 3 * u64::from(end));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_keeps_the_named_index_of_another_namespace() {
    let indexer = cluster().start().await;
    named_indexes::create(&indexer.group, "prose", "shop/").await;
    // The index is of shop, and shares its objects with bank.
    indexer.group.set_faults(named_indexes::reject_backfill);
    write(&indexer, 0..100).await;
    indexer.compact().await;
    let segments = || indexer.group.manifest().namespace_by_name("shop").unwrap().segments.clone();
    let before = segments();
    let params =
        DeleteParams { namespace: "bank".to_owned(), query: "*".to_owned(), ..DeleteParams::default() };
    assert_eq!(engine(&indexer, HOUR_MS).delete(&admin(), params).await.unwrap().rows, 100);
    purged(&indexer).await;
    assert!(segments().keys().all(|segment| !before.contains_key(segment)), "the segment was moved");
    let status = named_indexes::status(&indexer.group, "prose");
    assert_eq!((status.queued_entries, status.entries), (0, 100));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_moves_only_the_objects_with_replaced_parts_of_its_namespace() {
    let indexer = cluster().with_config(|config| config.merge.fan_in = 1_000).start().await;
    for namespaces in [["shop", "bank", "jobs"], ["mail", "news", "chat"], ["ads", "blog", "wiki"]] {
        let rows = (0..100).flat_map(|row| namespaces.map(|namespace| entry_of(namespace, row, 8)));
        indexer.write(rows).await;
        indexer.compact().await;
    }
    let objects = |namespace: &str| -> BTreeSet<ObjectId> {
        let manifest = indexer.group.manifest();
        let namespace = manifest.namespace_by_name(namespace).unwrap();
        let packs = namespace.packs.values().map(|pack| pack.object);
        packs.chain(namespace.segments.values().map(|segment| segment.object)).collect()
    };
    let before = ["bank", "news", "blog"].map(objects);
    assert!(!objects("mail").is_disjoint(&before[1]), "two namespaces share an object");
    // These purges are not due, so their parts stay in the objects of news and blog.
    for namespace in ["mail", "ads"] {
        engine(&indexer, 1_000 * HOUR_MS).delete_namespace(&admin(), namespace, false).await.unwrap();
    }
    assert_eq!(delete(&engine(&indexer, HOUR_MS), "declined").await, 34);
    let state = || indexer.group.manifest().delete_requests.last().unwrap().1.state;
    until("the objects of shop are retired", || state() >= DeleteState::Collecting).await;
    assert!(objects("bank").is_disjoint(&before[0]));
    assert_eq!(objects("news"), before[1]);

    // The first purge has seen only parts of mail replaced in that object.
    engine(&indexer, HOUR_MS).delete_namespace(&admin(), "chat", false).await.unwrap();
    until("the objects of chat are retired", || state() >= DeleteState::Collecting).await;
    assert!(objects("news").is_disjoint(&before[1]));
    assert_eq!(objects("blog"), before[2]);

    // This forces the purge of ads, whose parts the earlier purges have already read.
    indexer.compact().await;
    assert!(objects("blog").is_disjoint(&before[2]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deletes_continue_beyond_the_limit_of_unpurged_requests() {
    let indexer = cluster().start().await;
    write(&indexer, 0..20).await;
    let (engine, bank) = (engine(&indexer, 1_000 * HOUR_MS), || query_in(&["bank"], "*"));
    for _ in 0..1_000 {
        delete(&engine, "password").await;
    }
    assert_eq!(indexer.group.manifest().delete_requests.size(), 1_000);
    let params =
        DeleteParams { namespace: "shop".to_owned(), query: "order".to_owned(), ..DeleteParams::default() };
    let outcome = engine.delete(&admin(), params).await.unwrap();
    assert!(outcome.rows == 18 && outcome.hints[0].contains("restarts its purge"), "{outcome:?}");
    assert_eq!((indexer.count(query_in(&["shop"], "*")).await, indexer.count(bank()).await), (0, 20));
    engine.delete_namespace(&admin(), "shop", false).await.unwrap();
    assert!(indexer.group.manifest().namespace_by_name("shop").is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ranked_pages_skip_nothing_after_a_delete() {
    let indexer = cluster().start().await;
    let entry = |row: usize| Entry {
        namespace: "shop".into(),
        body: format!("paid {} {}", ["odd", "even"][row % 2], "filler ".repeat(row)).into(),
        ..Entry::default()
    };
    indexer.write((0..30).map(entry)).await;
    let (engine, scope) = (engine(&indexer, 1_000 * HOUR_MS), admin());
    let page = async |limit, after| {
        let rows = RowsRequest { limit, order: Order::Best, ..query_in(&["shop"], "paid").into() };
        engine
            .search_page(&scope, rows, PageParams { after, size: PartSize::ALL, is_limit_per_page: true })
            .await
            .unwrap()
            .found
    };
    let mut found = page(10, None).await;
    assert_eq!(delete(&engine, "odd").await, 15);
    let mut remaining = 0;
    while found.next.is_some() {
        found = page(10, found.next).await;
        remaining += found.rows.len();
    }
    assert_eq!(remaining, 10);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_splits_a_segment_that_exceeds_its_memory_grant() {
    let cluster = cluster();
    let large = cluster.start().await;
    for first in [0, 100] {
        write(&large, first..first + 100).await;
        large.compact().await;
    }
    drop(large);
    let segments = || cluster.group.manifest().namespace_by_name("shop").unwrap().segments.size();
    assert_eq!(segments(), 1);
    // A memory limit lowers both. Otherwise the parts would be merged again.
    let small = cluster.with_config(|config| {
        config.rewrite.bytes_max = 1;
        config.merge.segment_bytes_max = 1;
    });
    let small = small.start().await;
    assert_eq!(delete(&engine(&small, HOUR_MS), SECRET).await, 20);
    purged(&small).await;
    assert_eq!((segments(), small.count(query_in(&["shop"], "*")).await), (2, 180));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_copies_shared_pattern_vectors_within_its_memory_grant() {
    for (bytes_max, objects) in [(1, 2), (1 << 20, 1)] {
        let cluster = cluster().with_config(|config| {
            config.rewrite.bytes_max = bytes_max;
            config.embed.commit_ms_max = 600_000;
        });
        // The embed job starts last, so that it stores all namespaces together.
        let writer = cluster.start_as("ingest,build,search").await;
        write(&writer, 0..100).await;
        writer.write([entry_of("mart", 0, 8)]).await;
        writer.compact().await;
        drop(writer);
        let indexer = cluster.start_as("ingest,build,search,embed").await;
        indexer.compact().await;
        let set_of = |name: &str| {
            let manifest = cluster.group.manifest();
            manifest.namespace_by_name(name).unwrap().vectors.values().next().unwrap().clone()
        };
        let shared = set_of("shop").object;
        assert_eq!(["bank", "mart"].map(|name| set_of(name).object), [shared; 2]);

        assert_eq!(delete(&engine(&indexer, HOUR_MS), SECRET).await, 10);
        purged(&indexer).await;
        let copies = BTreeSet::from(["bank", "mart"].map(|name| set_of(name).object));
        assert!(copies.len() == objects && !copies.contains(&shared), "{copies:?}");
        for name in ["bank", "mart"] {
            let response = indexer.search(query_in(&[name], "near:order")).await;
            assert!(!response.found.is_empty() && response.info.degraded.is_empty());
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deadline_counts_from_the_present_after_idle_days() {
    let cluster = TestCluster::default();
    let indexer = cluster.start_with("ingest,build,search", None, None).await;
    write(&indexer, 0..100).await;
    cluster.clock.advance_ns(100 * HOUR_MS * 1_000_000);
    let outcome = engine(&indexer, HOUR_MS).delete_namespace(&admin(), "shop", false).await.unwrap();
    assert_eq!(outcome.deadline_ms, Some(cluster.clock.now_ms() + HOUR_MS));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_purge_after_a_restore_reaches_former_objects_once_their_backups_are_removed() {
    let (old, caches) = (cluster(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let predecessor = start(&old, &caches[0]).await;
    fill(&predecessor).await;
    let mut manifest = old.group.manifest();
    write(&predecessor, 300..310).await;
    request_backup(&*old.group, "later").await.unwrap();
    publisher(&old).await.round().await.unwrap();
    drop(predecessor);

    let (store, prefix) = (old.store.clone(), incarnation_prefix(manifest.incarnation));
    let claim = claim_next(&*store, 0, 1).await.unwrap();
    adopt_backups(&*store, &mut manifest, claim.incarnation, old.clock.now_ms() - HOUR_MS).await.unwrap();
    let mut machine = siltstone_machine::Machine::of(manifest);
    machine.begin_life(claim.incarnation, claim.life).unwrap();
    let cluster =
        TestCluster { group: Arc::new(LocalMetadata::with_machine(machine, old.clock.clone())), ..old };
    let former = async || list_all(&*store, &prefix).await.unwrap().len();
    let before = former().await;
    let indexer = start(&cluster, &caches[1]).await;
    assert_eq!(delete(&engine(&indexer, HOUR_MS), SECRET).await, 30);
    assert_eq!(purged(&indexer).await.backups, ["later", "objects written before the last restore"]);

    // The backup and the grace period each retain everything.
    let mut publisher = publisher(&cluster).await;
    publisher.round().await.unwrap();
    indexer.collector().unwrap().collect(true).await.unwrap();
    drop(indexer);
    remove_backup(&*cluster.group, "later").await.unwrap();
    publisher.round().await.unwrap();
    assert_eq!(list_backups(&*store).await.unwrap(), []);
    let waiting = cluster.clone().with_config(|config| config.gc.keep_ms = 2 * HOUR_MS).start().await;
    waiting.collector().unwrap().collect(true).await.unwrap();
    assert!(former().await >= before && !keys_with_secret(&*store).await.is_empty());
    drop(waiting);

    let indexer = cluster.start().await;
    indexer.collector().unwrap().collect(true).await.unwrap();
    assert_eq!(keys_with_secret(&*store).await, Vec::<String>::new());
    let status = indexer.engine.delete_status(&admin(), &admin(), None).unwrap().pop().unwrap();
    assert_eq!(status.backups, Vec::<String>::new());
    assert_eq!(indexer.count(query_in(&["shop", "bank"], "-absent")).await, 570);
}
