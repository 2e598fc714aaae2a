//! The object store requests of a process with an empty disk cache, and what the cache retains.

use crate::vector_search::{entry_of, vector_of};
use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use siltstone_core::Entry;
use siltstone_disk::{Disk, RealDisk};
use siltstone_format::manifest::{Retention, retention_key};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_node::{CacheDirectory, IndexerConfig};
use siltstone_query::{Expr, TimeRange};
use siltstone_search::native::{QueryRequest, RowsRequest};
use siltstone_search::query::{self, EntryVectorQuery, FoundRow, Order, RowFilter, VectorSource};
use siltstone_store::{ListPage, ObjectKey, ObjectStore, S3Store, SeaweedServer, StoreError};
use siltstone_testkit_system::{
    MONDAY_NS, SECOND_NS, TestCluster, TestIndexer, line, query_in, until, until_threads_sleep,
};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::watch;

const NAMESPACES: [&str; 3] = ["shop", "bank", "mail"];

/// Packs per namespace: one fewer than would trigger a merge.
const PACKS: i64 = 7;

/// On a busy machine, the S3 server may exceed the default and be considered unavailable.
const PROBE_TIMEOUT_MS: u64 = 60_000;

/// Counts dependent round trips. It holds back all responses until the indexer can start no further read
/// without them, and then releases them together, however long each took.
struct RoundTrips {
    store: Arc<dyn ObjectStore>,
    /// The round trip and the range of each read.
    reads: Mutex<Vec<(u64, Range<u64>)>>,
    /// The reads that the inner store has not finished.
    in_flight: Arc<AtomicU64>,
    /// The number of finished round trips.
    finished: watch::Receiver<u64>,
    /// Receives the round trip that each read belongs to.
    started: mpsc::Sender<u64>,
}

impl RoundTrips {
    /// Must be called within [`run`].
    fn new(store: Arc<dyn ObjectStore>) -> Self {
        let test_threads = thread::current().name().unwrap().to_owned();
        let in_flight = Arc::new(AtomicU64::new(0));
        let (finish, finished) = watch::channel(0);
        let (started, round_trips) = mpsc::channel();
        let unfinished = in_flight.clone();
        let release = move || {
            for round_trip in round_trips {
                while *finish.borrow() < round_trip && !finish.is_closed() {
                    until_threads_sleep(&[&test_threads, "query"]);
                    match unfinished.load(Ordering::SeqCst) {
                        0 => _ = finish.send_replace(round_trip),
                        _ => thread::sleep(Duration::from_millis(1)),
                    }
                }
            }
        };
        thread::Builder::new().name("round-trips".to_owned()).spawn(release).unwrap();
        Self { store, reads: Mutex::default(), in_flight, finished, started }
    }

    /// Waits for the prefetches that outlive their query, provided that they need no more reads.
    async fn until_idle(&self) {
        let round_trip = *self.finished.borrow() + 1;
        self.until_finished(round_trip).await;
    }

    async fn until_finished(&self, round_trip: u64) {
        self.started.send(round_trip).unwrap();
        self.finished.clone().wait_for(|finished| *finished >= round_trip).await.unwrap();
    }
}

#[async_trait]
impl ObjectStore for RoundTrips {
    async fn get_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, StoreError> {
        let round_trip = *self.finished.borrow() + 1;
        self.reads.lock().push((round_trip, range.clone()));
        self.in_flight.fetch_add(1, Ordering::SeqCst);
        // In a task, so that a cancelled read also finishes.
        let (store, key, in_flight) = (self.store.clone(), key.clone(), self.in_flight.clone());
        let read = tokio::spawn(async move {
            let result = store.get_range(&key, range).await;
            in_flight.fetch_sub(1, Ordering::SeqCst);
            result
        });
        self.until_finished(round_trip).await;
        read.await.unwrap()
    }

    async fn get(&self, key: &ObjectKey) -> Result<Bytes, StoreError> {
        self.get_range(key, 0..self.store.head(key).await?).await
    }

    async fn put(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.store.put(key, bytes).await
    }

    async fn put_if_absent(&self, key: &ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.store.put_if_absent(key, bytes).await
    }

    async fn head(&self, key: &ObjectKey) -> Result<u64, StoreError> {
        self.store.head(key).await
    }

    async fn list(&self, prefix: &str, after: Option<&ObjectKey>) -> Result<ListPage, StoreError> {
        self.store.list(prefix, after).await
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.store.delete(key).await
    }

    fn place(&self) -> String {
        self.store.place()
    }
}

/// Runs a test on threads with a name of their own, by which [`RoundTrips`] tells them from those of other
/// tests. Paused time cannot be used instead, because it does not advance while a query blocks its thread.
fn run(test: impl AsyncFnOnce() + Send) {
    static TESTS: AtomicU64 = AtomicU64::new(0);
    let name = format!("cold-{}", TESTS.fetch_add(1, Ordering::Relaxed));
    let runtime =
        Builder::new_multi_thread().worker_threads(1).thread_name(&name).enable_all().build().unwrap();
    thread::scope(|scope| {
        thread::Builder::new().name(name).spawn_scoped(scope, || runtime.block_on(test())).unwrap();
    });
}

/// Writes namespaces whose packs share objects, with a rare line in each pack. The writer has no disk cache.
async fn fill(cluster: TestCluster) -> (TestCluster, TestIndexer) {
    let cluster = cluster.with_config(|config| config.storage.probe_timeout_ms = PROBE_TIMEOUT_MS);
    let writer = cluster.start().await;
    for pack in 0..PACKS {
        let entry = |namespace, row: i64| {
            let number = pack * 1_000 + row;
            let body = match row {
                7 => format!("connection refused{}", " again".repeat(pack as usize)),
                _ => format!("order {} placed", order_id(number)),
            };
            Entry { body: body.into(), timestamp_ns: Some(MONDAY_NS + number * SECOND_NS), ..line(namespace) }
        };
        writer
            .write(
                NAMESPACES.into_iter().flat_map(|namespace| (0..200).map(move |row| entry(namespace, row))),
            )
            .await;
        writer.compact().await;
    }
    (cluster, writer)
}

fn order_id(number: i64) -> String {
    format!("{:x}", number.wrapping_mul(0x1e37_79b9_7f4a_7c15))
}

async fn search(indexer: &TestIndexer, query: &str) -> Vec<FoundRow> {
    indexer.search(query_in(&NAMESPACES, query)).await.found
}

/// A process that only searches, and starts with an empty disk cache.
struct ColdSearcher {
    indexer: TestIndexer,
    store: Arc<RoundTrips>,
    directory: tempfile::TempDir,
}

impl ColdSearcher {
    async fn start(cluster: &TestCluster, change: impl FnOnce(&mut IndexerConfig)) -> Self {
        let store = Arc::new(RoundTrips::new(cluster.store.clone()));
        let cluster = cluster.with_store(store.clone()).with_config(|config| {
            // Packs and segments have several blocks, and rows and segments are never found in memory.
            config.cache.block_bytes = 1 << 10;
            config.view.cache_bytes_max = 1;
            change(config);
        });
        let directory = tempfile::tempdir().unwrap();
        let cache = CacheDirectory { disk: Arc::new(RealDisk), path: directory.path().to_owned() };
        Self { indexer: cluster.start_with("search", None, Some(cache)).await, store, directory }
    }

    fn round_trips(&self) -> u64 {
        *self.store.finished.borrow()
    }

    fn reads(&self) -> u64 {
        self.store.reads.lock().len() as u64
    }

    /// Excludes checksums. The fourth field of a file's name is the length of its block.
    fn cached_bytes(&self) -> u64 {
        RealDisk
            .list_names(self.directory.path())
            .unwrap()
            .iter()
            .map(|name| name.split('-').nth(3).unwrap().parse::<u64>().unwrap())
            .sum()
    }
}

#[test]
fn cold_query_needs_two_round_trips_and_warm_none() {
    run(async || {
        let (cluster, writer) = fill(TestCluster::default()).await;
        for (query, round_trips_max) in
            [("refused", 1), ("", 2), ("near:\"cannot connect\"", 2), ("near:\"cannot connect\" refused", 2)]
        {
            let searcher = ColdSearcher::start(&cluster, |_| ()).await;
            let expected = search(&writer, query).await;
            assert!(expected.len() >= 20, "{query}");
            assert_eq!(search(&searcher.indexer, query).await, expected, "{query}");
            assert!(
                (1..=round_trips_max).contains(&searcher.round_trips()),
                "{query}: {}",
                searcher.round_trips()
            );
            let cold_reads = searcher.reads();
            assert_eq!(search(&searcher.indexer, query).await, expected, "{query}");
            assert_eq!(searcher.reads(), cold_reads, "{query}");
        }
        let uncached = ColdSearcher::start(&cluster, |config| config.cache.bytes_max = 0).await;
        search(&uncached.indexer, "refused").await;
        assert!(
            uncached.round_trips() > 20 && uncached.cached_bytes() == 0,
            "the count sees reads that wait for each other"
        );
    });
}

#[test]
fn an_id_is_found_in_four_round_trips_that_read_few_packs() {
    run(async || {
        let (cluster, writer) = fill(TestCluster::default()).await;
        let query = order_id(3_100);
        let searcher = ColdSearcher::start(&cluster, |config| config.view.cache_bytes_max = 16 << 20).await;
        let found = search(&searcher.indexer, &query).await;
        assert_eq!((found.len(), &found), (NAMESPACES.len(), &search(&writer, &query).await));
        assert!(searcher.round_trips() <= 4, "{}", searcher.round_trips());
        let totals = cluster.group.manifest().totals;
        assert!(
            searcher.cached_bytes() < (totals.pack_bytes + totals.segment_bytes) / 2,
            "{} bytes of {totals:?}",
            searcher.cached_bytes()
        );
    });
}

#[test]
fn small_segments_of_all_namespaces_take_one_request_per_object() {
    run(async || {
        // Seven seals leave seven segments per namespace, or three if pairs are merged.
        for (fan_in, requests_max) in [(8, 7), (2, 3)] {
            let (cluster, _writer) =
                fill(TestCluster::default().with_config(|config| config.merge.fan_in = fan_in)).await;
            let searcher = ColdSearcher::start(&cluster, |config| {
                config.cache.block_bytes = 2 << 20;
                config.view.cache_bytes_max = 16 << 20;
            })
            .await;
            assert_eq!(search(&searcher.indexer, &order_id(3_100)).await.len(), NAMESPACES.len());
            let reads = searcher.store.reads.lock();
            let first = reads.iter().filter(|(round_trip, _)| *round_trip == 1).count();
            assert!((1..=requests_max).contains(&first) && searcher.round_trips() <= 3, "{reads:?}");
        }
    });
}

#[test]
fn the_nearest_vectors_and_their_rows_are_read_in_five_round_trips() {
    run(async || {
        const DIMENSION: usize = 128;
        const PACK_ROWS: usize = 1_200;
        let seaweed = SeaweedServer::start().await.unwrap();
        seaweed.create_bucket("logs").await;
        let store = Arc::new(S3Store::open(&seaweed.config("logs")).await.unwrap());
        let (cluster, writer) = fill(TestCluster::default().with_store(store)).await;
        for pack in 0..3 {
            writer
                .write(
                    (pack * PACK_ROWS..(pack + 1) * PACK_ROWS).map(|row| entry_of("shards", row, DIMENSION)),
                )
                .await;
            writer.compact().await;
        }
        let search = async |indexer: &TestIndexer| {
            let nearest = EntryVectorQuery::nearest(VectorSource::Vector(vector_of(usize::MAX, DIMENSION)));
            let request = QueryRequest { entry_vectors: Some(nearest), ..query_in(&["shards"], "") };
            indexer.search(RowsRequest { limit: 10, ..request.into() }).await.found
        };
        let expected = search(&writer).await;
        assert_eq!(expected.len(), 10);
        // This cache evicts a query's own prefetched rows, so the number of round trips varies.
        let searcher = ColdSearcher::start(&cluster, |config| {
            config.view.cache_bytes_max = 16 << 20;
            config.cache.bytes_max = 256 << 10;
            config.cache.block_bytes = 8 << 10;
        })
        .await;
        assert_eq!(search(&searcher.indexer).await, expected);
        // If the packs exceed the disk cache, exact ranges are read instead of blocks.
        let smaller_than_packs = cluster.group.manifest().totals.pack_bytes - 1;
        for disk_bytes in [1 << 30, smaller_than_packs] {
            let searcher = ColdSearcher::start(&cluster, |config| {
                config.view.cache_bytes_max = 16 << 20;
                config.cache.bytes_max = disk_bytes;
                // Small blocks keep one read from fetching what a later step needs.
                config.cache.block_bytes = 8 << 10;
            })
            .await;
            assert_eq!(search(&searcher.indexer).await, expected);
            let round_trips = searcher.round_trips();
            assert!(
                (1..=5).contains(&round_trips),
                "{round_trips} round trips with a disk cache of {disk_bytes} bytes: {:?}",
                searcher.store.reads.lock()
            );
        }
    });
}

#[test]
fn rows_of_remote_hits_are_fetched_concurrently() {
    run(async || {
        let (cluster, writer) = fill(TestCluster::default()).await;
        let names = NAMESPACES.map(str::to_owned);
        let view = writer.views().open(&names, None).await.unwrap();
        let filter = RowFilter { expr: Expr::All, range: TimeRange::ALL };
        let hits = tokio::task::spawn_blocking(move || {
            query::find(&view.namespaces, &filter, Order::Newest, 10_000, None)
        })
        .await
        .unwrap()
        .unwrap();
        let searcher = ColdSearcher::start(&cluster, |config| {
            config.cache.read_ahead_bytes_max = 0;
            config.cache.block_bytes = 1 << 20;
        })
        .await;
        let view = searcher.indexer.views().open(&names, None).await.unwrap();
        let (reads, round_trips) = (searcher.reads(), searcher.round_trips());
        query::prefetch(&view.namespaces, &hits);
        until("each pack is read", || {
            searcher.reads() == reads + cluster.group.manifest().totals.packs
                && searcher.round_trips() > round_trips
        })
        .await;
        assert_eq!(searcher.round_trips(), round_trips + 1);
    });
}

#[test]
fn other_process_evicts_only_expired_and_dropped_data() {
    run(async || {
        let (cluster, writer) = fill(TestCluster::default()).await;
        let searcher = ColdSearcher::start(&cluster, |config| config.gc.round_ms = 10).await;
        let is_as_named = || {
            let totals = cluster.group.manifest().totals;
            searcher.cached_bytes() == totals.pack_bytes + totals.segment_bytes
        };
        search(&searcher.indexer, "refused").await;
        until("all is cached", is_as_named).await;
        // A late prefetch would read blocks again after the sweep has removed them.
        searcher.store.until_idle().await;
        let (bytes, reads) = (searcher.cached_bytes(), searcher.reads());
        cluster
            .group
            .put_setting(&retention_key(Some("shop")), Some(Retention::Hours(1).encode()), None)
            .await
            .unwrap();
        cluster.group.drop_namespace("mail").await.unwrap();
        writer.compact().await;
        until("one namespace of three is left", || is_as_named() && searcher.cached_bytes() < bytes / 2)
            .await;
        assert_eq!(
            (search(&searcher.indexer, "refused").await.len(), searcher.reads()),
            (PACKS as usize, reads)
        );
    });
}
