//! Vector searches across many namespaces and indexers, compared with brute force. Also the upgrade of
//! indexes and the cost of their builds.

use siltstone_core::{Entry, EntryVector, NamespaceId};
use siltstone_disk::RealDisk;
use siltstone_format::manifest::StorageVersion;
use siltstone_metadata_client::MetadataClient;
use siltstone_runtime::cluster::PeerMethod;
use siltstone_runtime::read::PackedChunk;
use siltstone_runtime::usage::{Resource, WorkKind};
use siltstone_search::native::{QueryRequest, QueryResponse, RowsRequest};
use siltstone_search::query::{EntryVectorQuery, VectorSource};
use siltstone_search::view::SearchStats;
use siltstone_store::{
    CountingStore, DirectoryStore, FaultEffect, FaultRule, FaultyStore, MemoryStore, ObjectKey, ObjectStore,
    StoreFault, StoreMetrics, StoreOperation,
};
use siltstone_testkit::Rng;
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin, line, until, until_async};
use siltstone_vector::clustered::Section;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

const DIMENSION: usize = 16;
const LIMIT: usize = 10;
pub(crate) const WRITER_ROLES: &str = "ingest,build,search";

/// The uniformly random vector of a row.
pub(crate) fn vector_of(row: usize, dimension: usize) -> Vec<f32> {
    Rng::new(row as u64).vector(dimension)
}

/// Like the embedding of a log line, the vector of a row is near that of its template.
fn log_vector_of(row: usize, dimension: usize) -> Vec<f32> {
    const TEMPLATES: usize = 200;
    let template = vector_of(usize::MAX - row % TEMPLATES, dimension);
    template.iter().zip(vector_of(row, dimension)).map(|(centre, noise)| centre + 0.3 * noise).collect()
}

const fn is_declined(row: usize) -> bool {
    row.is_multiple_of(3)
}

/// An entry whose timestamp identifies its row.
pub(crate) fn entry_of(namespace: &str, row: usize, dimension: usize) -> Entry {
    Entry {
        namespace: namespace.into(),
        body: format!("order {row} {}", if is_declined(row) { "declined" } else { "paid" }).into(),
        timestamp_ns: Some(MONDAY_NS + row as i64),
        vectors: vec![EntryVector { field: "text".into(), values: vector_of(row, dimension) }],
        ..Entry::default()
    }
}

pub(crate) fn cosine_distance(left: &[f32], right: &[f32]) -> f64 {
    let dot = |left: &[f32], right: &[f32]| {
        left.iter().zip(right).map(|(left, right)| f64::from(*left) * f64::from(*right)).sum::<f64>()
    };
    1.0 - dot(left, right) / (dot(left, left) * dot(right, right)).sqrt()
}

fn name_of(namespace: usize) -> String {
    format!("team-{namespace}")
}

/// Namespaces of equal size, whose rows are numbered consecutively.
struct VectorData {
    namespace_rows: usize,
    vector_of: fn(usize, usize) -> Vec<f32>,
    /// The recall target of searches.
    recall: Option<f32>,
}

impl VectorData {
    fn uniform(namespace_rows: usize) -> Self {
        Self { namespace_rows, vector_of, recall: None }
    }

    fn vector(&self, row: usize) -> Vec<f32> {
        (self.vector_of)(row, DIMENSION)
    }

    fn rows_of(&self, namespaces: &Range<usize>) -> Range<usize> {
        namespaces.start * self.namespace_rows..namespaces.end * self.namespace_rows
    }

    async fn fill(&self, writer: &TestIndexer, namespaces: usize) {
        for namespace in 0..namespaces {
            let entry = |row| Entry {
                vectors: vec![EntryVector { field: "text".into(), values: self.vector(row) }],
                ..entry_of(&name_of(namespace), row, 0)
            };
            writer.write(self.rows_of(&(namespace..namespace + 1)).map(entry)).await;
        }
        writer.compact().await;
    }

    /// A search for the rows nearest to the vector of the row `like`.
    fn request(&self, namespaces: Range<usize>, filter: &str, like: usize) -> QueryRequest {
        let nearest = EntryVectorQuery::nearest(VectorSource::Vector(self.vector(like)));
        QueryRequest {
            namespaces: namespaces.map(name_of).collect(),
            query: filter.to_owned(),
            entry_vectors: Some(EntryVectorQuery { recall: self.recall, ..nearest }),
            ..QueryRequest::default()
        }
    }

    async fn plan(&self, at: &TestIndexer) -> String {
        at.engine.explain(&admin(), self.request(0..1, "*", 0)).await.unwrap().found.plan
    }

    /// Searches with the filter `*` or `declined`, and checks every row. Returns how many of the true nearest
    /// rows were found.
    async fn hits(
        &self,
        at: &TestIndexer,
        namespaces: Range<usize>,
        filter: &str,
        like: usize,
    ) -> (usize, SearchStats) {
        let query = self.vector(like);
        let rows = self.rows_of(&namespaces);
        let distance_of = |row: usize| cosine_distance(&query, &self.vector(row));
        let is_match = |row: &usize| rows.contains(row) && (filter == "*" || is_declined(*row));
        let mut truth: Vec<f64> = rows.clone().filter(is_match).map(distance_of).collect();
        let last = *truth.select_nth_unstable_by(LIMIT - 1, f64::total_cmp).1;
        let request = RowsRequest { limit: LIMIT as u32, ..self.request(namespaces, filter, like).into() };
        let QueryResponse { found, info } = at.search(request).await;
        assert!(
            info.degraded.is_empty() && found.is_sorted_by_key(|row| row.distance),
            "{:?} {found:?}",
            info.degraded
        );
        let mut seen = BTreeSet::new();
        for found in found {
            let row = (found.entry.timestamp_ns.unwrap() - MONDAY_NS) as usize;
            assert!(
                is_match(&row) && found.entry.namespace == name_of(row / self.namespace_rows),
                "NS-2: {found:?}"
            );
            assert!(
                seen.insert(row) && (f64::from(found.distance.unwrap()) - distance_of(row)).abs() < 1e-5,
                "{found:?}"
            );
        }
        assert_eq!(seen.len(), LIMIT);
        (seen.into_iter().filter(|row| distance_of(*row) <= last + 1e-6).count(), info.searched)
    }

    /// Like [`hits`](Self::hits), for so few rows that the result must be exact.
    async fn check_exact(
        &self,
        at: &TestIndexer,
        namespaces: Range<usize>,
        filter: &str,
        like: usize,
    ) -> SearchStats {
        let (hits, searched) = self.hits(at, namespaces, filter, like).await;
        assert_eq!(hits, LIMIT, "{filter} near row {like}");
        searched
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn multi_namespace_search_keeps_recall_and_isolation_ns_2() {
    check_routed_search(VectorData { vector_of: log_vector_of, ..VectorData::uniform(ROUTED_ROWS) }).await;
}

/// The default target is calibrated on logs. Vectors that do not cluster need a higher one for the same
/// recall.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn higher_target_keeps_recall_on_uniform_vectors() {
    check_routed_search(VectorData { recall: Some(0.998), ..VectorData::uniform(ROUTED_ROWS) }).await;
}

/// The rows of each of 25 namespaces. A router is built only over more than 768 lists, and a small index has
/// about 32 rows per list.
const ROUTED_ROWS: usize = 1_100;

async fn check_routed_search(data: VectorData) {
    let cluster = TestCluster::default();
    let indexer = cluster.start_as(WRITER_ROLES).await;
    data.fill(&indexer, 25).await;
    let manifest = cluster.group.manifest();
    let cache = indexer.views().readers().indexes;
    let mut opened = Vec::new();
    for namespace in manifest.namespaces.values() {
        for record in namespace.vector_indexes.values() {
            opened.push(cache.open(&manifest, namespace.id, record).await.unwrap());
        }
    }
    // The first search runs without the router. The router then includes namespaces that later searches do
    // not request.
    assert!(data.hits(&indexer, 0..25, "*", 7).await.0 >= LIMIT - 1);
    let opened: Vec<_> = opened.iter().collect();
    let has_all = || {
        cache
            .shared_router(&opened, false)
            .is_some_and(|router| opened.iter().all(|index| router.covers(index.record.id.0)))
    };
    until("the shared router is built", has_all).await;
    assert!(
        cache.shared_router(&[opened[0]; 16], false).is_none(),
        "NS-1: not for a search in one namespace"
    );
    for filter in ["*", "declined"] {
        let mut hits = 0;
        // Each query is the vector of a matching row in a namespace that is not requested.
        for like in data.rows_of(&(0..3)).step_by(330) {
            hits += data.hits(&indexer, 3..25, filter, like).await.0;
        }
        assert!(hits >= 98, "{filter}: {hits} of 100");
    }

    // A purge removes only its own indexes from the router.
    indexer.write([Entry { vectors: Vec::new(), ..entry_of("plain", 0, 0) }]).await;
    let router_after_purge = async |namespace: &str| {
        indexer.engine.delete_namespace(&admin(), namespace, false).await.unwrap();
        indexer.views().readers().evict_unreferenced(indexer.views().metadata()).await;
        cache.shared_router(&opened, false).unwrap()
    };
    let router = cache.shared_router(&opened, false).unwrap();
    assert!(Arc::ptr_eq(&router_after_purge("plain").await, &router));
    let router = router_after_purge("team-0").await;
    let purged = manifest.namespace_by_name("team-0").unwrap().id;
    for index in &opened {
        assert_eq!(router.covers(index.record.id.0), index.index.space().namespace() != purged, "DL-2");
    }
    let index = opened.iter().find(|index| index.index.space().namespace() == purged).unwrap();
    until("nothing holds the purged index", || Arc::strong_count(index) == 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_namespace_has_its_own_router_until_it_is_purged_dl_2() {
    // Enough for an index to have a graph.
    const INDEX_ROWS: usize = 10 * 2_048;
    let cluster = TestCluster::default().with_config(|config| config.index.vectors_max = INDEX_ROWS as u64);
    let indexer = cluster.start_as(WRITER_ROLES).await;
    let data = VectorData { vector_of: log_vector_of, ..VectorData::uniform(3 * INDEX_ROWS + 4_096) };
    data.fill(&indexer, 1).await;
    let (manifest, readers) = (cluster.group.manifest(), indexer.views().readers());
    let namespace = manifest.namespace_by_name("team-0").unwrap();
    let mut opened = Vec::new();
    for record in namespace.vector_indexes.values() {
        opened.push(readers.indexes.open(&manifest, namespace.id, record).await.unwrap());
    }
    let opened: Vec<_> = opened.iter().collect();
    let lists: Vec<_> = opened.iter().map(|opened| opened.index.list_count()).collect();
    assert!(opened.iter().filter(|opened| opened.index.has_graph()).count() >= 3, "{lists:?}");
    until("the router is built", || readers.indexes.shared_router(&opened, false).is_some()).await;
    assert!(readers.indexes.shared_router(&opened[..2], false).is_none(), "two graphs are searched directly");
    let mut hits = 0;
    for like in 1_000_000..1_000_010 {
        hits += data.hits(&indexer, 0..1, "*", like).await.0;
    }
    assert!(hits >= 98, "{hits} of 100");

    let router = Arc::downgrade(&readers.indexes.shared_router(&opened, false).unwrap());
    indexer.engine.delete_namespace(&admin(), "team-0", false).await.unwrap();
    until_async("the memory of the indexes and the router is released", async || {
        readers.evict_unreferenced(indexer.views().metadata()).await;
        readers.indexes.held().bytes == 0
    })
    .await;
    assert!(router.upgrade().is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_are_loaded_again_after_a_store_outage() {
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new())));
    let metrics = Arc::new(StoreMetrics::default());
    let cluster =
        TestCluster::default().with_store(Arc::new(CountingStore::new(store.clone(), metrics.clone())));
    VectorData::uniform(100).fill(&cluster.start_as(WRITER_ROLES).await, 1).await;
    let (manifest, searcher) = (cluster.group.manifest(), cluster.start_as("search").await);
    let (namespace, indexes) =
        (manifest.namespace_by_name("team-0").unwrap(), searcher.views().readers().indexes);
    let record = namespace.vector_indexes.values().next().unwrap();
    let opened = indexes.open(&manifest, namespace.id, record).await.unwrap();
    let lists = || indexes.section(&tokio::runtime::Handle::current(), &manifest, &opened, Section::Lists);

    let fault = StoreFault::Unreachable { place: "the store".into(), detail: "refused".into() };
    store.inject(FaultRule::new(FaultEffect::Fail(fault)).on_keys_with(opened.key.to_string()));
    assert!(lists().is_none());
    until("the load fails", || metrics.of(StoreOperation::GetRange).failures > 0).await;
    store.heal();
    until("the lists are in memory", || lists().is_some()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slot_from_the_page_cache_equals_the_awaited_one_ns_1() {
    let directory = tempfile::tempdir().unwrap();
    let store = Arc::new(DirectoryStore::open(Arc::new(RealDisk), directory.path()).await.unwrap());
    let cluster = TestCluster::default().with_store(store.clone());
    let indexer = cluster.start_as(WRITER_ROLES).await;
    indexer.write((0..20).map(|row| entry_of("shop", row, 128))).await;
    indexer.compact().await;
    // Some file systems have no nonblocking reads.
    let probe = ObjectKey::parse("probe").unwrap();
    store.put(&probe, vec![0].into()).await.unwrap();
    let is_supported = store.try_get_range(&probe, 0..1).is_some();
    let (manifest, packs) = (cluster.group.manifest(), indexer.views().readers().packs);
    let namespace = manifest.namespace_by_name("shop").unwrap();
    let pack = namespace.packs.values().next().unwrap();
    let at = PackedChunk { namespace: namespace.id, pack, chunk: pack.chunks.iter().next().unwrap().chunk };
    for offset in 0..20 {
        let awaited = packs.row_slot(&manifest, at, offset).await.unwrap().unwrap();
        let direct = packs.try_row_slot(&manifest, at, offset).map(|slot| (slot.vector(), slot.entry()));
        assert_eq!(direct, is_supported.then(|| (awaited.vector(), awaited.entry())));
    }
    assert!(packs.try_row_slot(&manifest, at, 20).is_none());
    let other = PackedChunk { namespace: NamespaceId(namespace.id.0 + 1), ..at };
    assert!(packs.try_row_slot(&manifest, other, 0).is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn indexes_exceeding_cache_are_distributed_and_tolerate_indexer_loss() {
    const NAMESPACES: usize = 30;
    let cluster = TestCluster::default();
    let data = VectorData::uniform(60);
    let writer = cluster.start_as(WRITER_ROLES).await;
    data.fill(&writer, NAMESPACES).await;
    let index_bytes = writer.views().readers().indexes.stored_bytes(&cluster.group.manifest());
    let ample =
        cluster.with_config(|config| config.view.cache_bytes_max = 100 * index_bytes).join_searchers(2).await;
    assert_eq!(
        data.check_exact(&ample[0], 0..NAMESPACES, "*", 0).await.indexers,
        1,
        "indexes that fit are searched locally"
    );
    for indexer in ample {
        indexer.cluster().leave().await;
    }

    let mut indexers =
        cluster.with_config(|config| config.view.cache_bytes_max = index_bytes / 2).join_searchers(3).await;
    for (like, indexer) in indexers.iter().enumerate() {
        let searched = data.check_exact(indexer, 0..NAMESPACES, "*", like).await;
        assert!(searched.indexers > 1, "{searched:?}");
        data.check_exact(indexer, 5..NAMESPACES, "declined", like).await;
    }
    // The indexers disappear without leaving the cluster. Their open connections may last a moment longer.
    while indexers.len() > 1 {
        drop(indexers.pop());
        until_async("the stopped indexer no longer takes part", async || {
            data.check_exact(&indexers[0], 0..NAMESPACES, "*", 100).await.indexers as usize <= indexers.len()
        })
        .await;
        data.check_exact(&indexers[0], 5..NAMESPACES, "declined", 100).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_completes_while_the_holder_of_its_indexes_hangs() {
    const NAMESPACES: usize = 30;
    let cluster = TestCluster::default();
    let data = VectorData::uniform(20);
    let writer = cluster.start_as(WRITER_ROLES).await;
    data.fill(&writer, NAMESPACES).await;
    let index_bytes = writer.views().readers().indexes.stored_bytes(&cluster.group.manifest());
    let cluster = cluster.with_config(|config| {
        config.view.cache_bytes_max = index_bytes / 2;
        config.usage.limits.timeout = Duration::from_secs(10);
    });
    let indexers = cluster.join_searchers(2).await;
    indexers[1].cluster().serve(PeerMethod::VectorSearch, |_| Box::pin(std::future::pending()));
    let searched = data.check_exact(&indexers[0], 0..NAMESPACES, "*", 0).await;
    assert!(searched.indexers == 1 && searched.retries > 0, "{searched:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn vectors_are_scanned_until_the_storage_version_allows_an_index() {
    let cluster = TestCluster::default();
    let data = VectorData::uniform(300);
    let older = cluster
        .with_config(|config| config.upgrade.version_max = StorageVersion::V1)
        .start_as(WRITER_ROLES)
        .await;
    data.fill(&older, 1).await;
    assert!(
        data.plan(&older).await.contains(" 300 rows without a usable index"),
        "SV-1: no clustered index before the storage version is raised"
    );
    drop(older);

    let searcher = cluster.start_as("search").await;
    data.check_exact(&searcher, 0..1, "declined", 7).await;

    let ids = || {
        cluster
            .group
            .manifest()
            .namespace_by_name(&name_of(0))
            .unwrap()
            .vector_indexes
            .keys()
            .copied()
            .collect::<Vec<_>>()
    };
    let before = ids();
    let _builder = cluster.start_as(WRITER_ROLES).await;
    until("the index is built without a request", || ids() != before).await;
    let plan = data.plan(&searcher).await;
    assert!(
        plan.contains(" matching lists are scanned") && plan.contains(" 0 rows without a usable index"),
        "{plan}"
    );
    data.check_exact(&searcher, 0..1, "declined", 7).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_build_is_charged_to_its_namespace() {
    let cluster = TestCluster::default();
    let data = VectorData::uniform(300);
    let indexer = cluster.start_as(WRITER_ROLES).await;
    indexer.write([line("plain")]).await;
    data.fill(&indexer, 2).await;
    let accounts = || {
        indexer
            .usage()
            .report()
            .namespaces
            .into_iter()
            .filter(|account| account.kind == WorkKind::Index)
            .collect::<Vec<_>>()
    };
    until("both builds are recorded", || accounts().len() >= 2).await;
    let accounts = accounts();
    let manifest = cluster.group.manifest();
    assert_eq!(
        accounts.iter().map(|account| account.namespace.clone()).collect::<Vec<_>>(),
        [name_of(0), name_of(1)]
    );
    for account in accounts {
        let index =
            manifest.namespace_by_name(&account.namespace).unwrap().vector_indexes.values().next().unwrap();
        assert!(
            account.cost[Resource::CpuNs] > 0
                && account.cost[Resource::WrittenBytes] > u64::from(index.range.len),
            "{account:?}"
        );
    }
}
