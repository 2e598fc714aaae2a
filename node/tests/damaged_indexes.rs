//! Corrupts only a stored entry vector index: by flipping each byte, truncating it, or substituting another
//! index. The stored vectors are intact, so every query still returns the correct result and reports that it
//! ran without the index (RQ-1).

use bytes::Bytes;
use siltstone_core::{Entry, EntryVector, RowAddress};
use siltstone_format::manifest::VectorIndexRecord;
use siltstone_metadata_client::MetadataClient;
use siltstone_query::{Expr, TimeRange};
use siltstone_runtime::read::LiveRows;
use siltstone_search::gpu::GpuPool;
use siltstone_search::query::{
    EntryVectorQuery, RowFilter, VectorSearchMode, VectorSource, explain_entry_vectors, search_entry_vectors,
};
use siltstone_search::view::{ViewConfig, Views};
use siltstone_store::ObjectKey;
use siltstone_store::paths::ObjectPath;
use siltstone_testkit::Rng;
use siltstone_testkit_system::{TestCluster, TestIndexer, until};
use siltstone_vector::clustered::{ClusteredIndex, Section};
use std::ops::Range;
use std::sync::Arc;

const DIMENSION: usize = 4;
const LIMIT: usize = 12;

/// Memory limits. With little memory, lists are fetched by each search.
const WHOLE: u64 = 1 << 30;
const LITTLE: u64 = 1;

/// Distances and addresses, and the degradation messages.
type SearchOutcome = (Vec<(f32, RowAddress)>, Vec<String>);

/// An index as it is stored.
struct Stored {
    record: VectorIndexRecord,
    key: ObjectKey,
    bytes: Bytes,
}

impl Stored {
    /// The bytes that a reader of the index may read.
    fn ranges(&self) -> [Range<usize>; 2] {
        [self.record.addresses.range(), self.record.range]
            .map(|range| range.offset as usize..range.end() as usize)
    }

    /// The addresses, header, lists and refinements of a clustered index.
    fn clustered_parts(&self) -> [Range<usize>; 4] {
        let [addresses, index] = self.ranges();
        let opened = ClusteredIndex::open(&self.bytes[index.clone()], index.len() as u64).unwrap();
        let sections = [Section::Lists, Section::Refinements].map(|section| opened.section_range(section));
        let [lists, refinements] =
            sections.map(|range| index.start + range.start as usize..index.start + range.end as usize);
        [addresses, index.start..lists.start, lists, refinements]
    }

    fn flipped(&self, at: usize) -> Bytes {
        let mut bytes = self.bytes.to_vec();
        bytes[at] ^= 1 << (at % 8);
        bytes.into()
    }

    async fn read(cluster: &TestCluster, namespace: &str) -> Self {
        let manifest = cluster.group.manifest();
        let indexes: Vec<_> =
            manifest.namespace_by_name(namespace).unwrap().vector_indexes.values().collect();
        assert_eq!(indexes.len(), 1);
        let record = indexes[0].as_ref().clone();
        let epoch = manifest.objects.get(&record.object).unwrap().record.epoch;
        let path =
            ObjectPath::Object { incarnation: manifest.incarnation_of(epoch), epoch, object: record.object };
        let key = path.key();
        Self { bytes: cluster.store.get(&key).await.unwrap(), record, key }
    }
}

/// The index of the namespace `shop`, and the results of a search before it is damaged.
struct IndexedShop {
    cluster: TestCluster,
    indexer: TestIndexer,
    stored: Stored,
    /// The result with the intact index.
    sound: SearchOutcome,
    /// The result of a scan.
    exact: SearchOutcome,
}

impl IndexedShop {
    /// Writes and indexes the same vectors in each namespace.
    async fn new(namespaces: &[&str], rows: usize) -> Self {
        let cluster = TestCluster::default();
        let indexer = cluster.start_as("metadata,ingest,build,search").await;
        for namespace in namespaces {
            let mut random = Rng::new(0);
            let entry = |row: usize| Entry {
                namespace: (*namespace).into(),
                timestamp_ns: Some(row as i64),
                vectors: vec![EntryVector { field: "text".into(), values: random.vector(DIMENSION) }],
                ..Entry::default()
            };
            for part in Vec::from_iter((0..rows).map(entry)).chunks(1_000) {
                indexer.write(part.to_vec()).await;
            }
        }
        indexer.compact().await;
        let stored = Stored::read(&cluster, "shop").await;
        let sound = search(&cold_views(&cluster, WHOLE), VectorSearchMode::Planned).await;
        let exact = search(&cold_views(&cluster, WHOLE), VectorSearchMode::Exact).await;
        Self { cluster, indexer, stored, sound, exact }
    }

    async fn replace_index(&self, damaged: Bytes) {
        self.cluster.store.put(&self.stored.key, damaged).await.unwrap();
    }

    /// Replaces the index with damaged bytes and runs a query. Returns whether the damage was detected.
    async fn is_noticed(&self, damaged: Bytes, cache_bytes_max: u64, what: &str) -> bool {
        self.replace_index(damaged).await;
        let (rows, degraded) =
            search(&cold_views(&self.cluster, cache_bytes_max), VectorSearchMode::Planned).await;
        if degraded.is_empty() {
            assert_eq!(rows, self.sound.0, "{what}: not noticed, so it must be without effect");
            return false;
        }
        assert_eq!(rows, self.exact.0, "{what}: the result is that of a scan");
        assert!(
            degraded.len() == 1 && degraded[0].contains(self.stored.key.as_str()),
            "{what}: the object is named: {degraded:?}"
        );
        assert!(degraded[0].contains("compared one by one"), "{what}: {degraded:?}");
        true
    }
}

fn cold_views(cluster: &TestCluster, cache_bytes_max: u64) -> Views {
    let config = ViewConfig { cache_bytes_max, ..ViewConfig::default() };
    Views::new(config, cluster.group.clone(), cluster.store.clone(), Arc::new(LiveRows::new(0)))
}

fn query(way: VectorSearchMode) -> (RowFilter, EntryVectorQuery) {
    let like = VectorSource::Vector(Rng::new(99).vector(DIMENSION));
    (
        RowFilter { expr: Expr::All, range: TimeRange::ALL },
        EntryVectorQuery { way, ..EntryVectorQuery::nearest(like) },
    )
}

async fn search(views: &Views, way: VectorSearchMode) -> SearchOutcome {
    let view = views.open(&["shop".to_owned()], None).await.unwrap();
    let (filter, query) = query(way);
    let found =
        tokio::task::spawn_blocking(move || search_entry_vectors(&view.namespaces, &filter, &query, LIMIT))
            .await
            .expect("no panic");
    let found = found.expect("the stored vectors are sound, so there is an answer");
    (found.rows.iter().map(|row| (row.distance.unwrap(), row.address)).collect(), found.degraded)
}

async fn explain(views: &Views) -> String {
    let view = views.open(&["shop".to_owned()], None).await.unwrap();
    let (filter, query) = query(VectorSearchMode::Planned);
    tokio::task::spawn_blocking(move || {
        explain_entry_vectors(&view.namespaces, &filter, &query, LIMIT, &GpuPool::default())
    })
    .await
    .unwrap()
    .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn swapped_or_missing_index_is_never_used_ns_1() {
    let shop = IndexedShop::new(&["shop", "bank"], 60).await;
    let stored = &shop.stored;
    let other = Stored::read(&shop.cluster, "bank").await;
    assert!(shop.is_noticed(other.bytes.clone(), WHOLE, "the other namespace's object").await);
    // NS-1: an intact index with the same rows, field and dimension. Only the namespace in its header
    // differs.
    let ([_, own], [_, foreign]) = (stored.ranges(), other.ranges());
    assert_eq!(own.len(), foreign.len());
    let mut mixed = stored.bytes.to_vec();
    mixed[own].copy_from_slice(&other.bytes[foreign]);
    assert!(shop.is_noticed(mixed.into(), WHOLE, "the other namespace's index").await);
    shop.cluster.store.delete(&stored.key).await.unwrap();
    let (rows, degraded) = search(&cold_views(&shop.cluster, WHOLE), VectorSearchMode::Planned).await;
    assert!(
        rows == shop.exact.0 && degraded[0].contains(stored.key.as_str()),
        "an object that is gone: {degraded:?}"
    );
    let plan = explain(&cold_views(&shop.cluster, WHOLE)).await;
    assert!(plan.contains("damaged: ") && plan.contains("60 rows without a usable index"), "{plan}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corruption_of_open_index_is_detected_on_read() {
    let shop = IndexedShop::new(&["shop"], 60).await;
    let stored = &shop.stored;
    let views = cold_views(&shop.cluster, LITTLE);
    let exact = search(&views, VectorSearchMode::Exact).await;
    assert_eq!(search(&views, VectorSearchMode::Planned).await, exact);
    // Lists are fetched for each query.
    let at = stored.clustered_parts()[2].start;
    shop.replace_index(stored.flipped(at)).await;
    for _ in 0..2 {
        let (rows, degraded) = search(&views, VectorSearchMode::Planned).await;
        assert!(
            rows == exact.0 && degraded.len() == 1 && degraded[0].contains(stored.key.as_str()),
            "{degraded:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clustered_index_corruption_is_detected_or_harmless() {
    let shop = IndexedShop::new(&["shop"], 60).await;
    let stored = &shop.stored;
    assert_eq!(
        (shop.sound.0.len(), &shop.sound),
        (LIMIT, &shop.exact),
        "all lists of a small index are scanned"
    );
    for (name, part) in
        ["addresses", "header", "lists", "refinements"].into_iter().zip(stored.clustered_parts())
    {
        let mut noticed = 0;
        // The fixed fields of the header byte by byte, and then a step that reaches every bit position.
        for (turn, at) in
            part.clone().take(64).chain(part.clone().step_by(29)).chain([part.end - 1]).enumerate()
        {
            let (memory, what) =
                (if turn % 2 == 0 { LITTLE } else { WHOLE }, format!("byte {at}, in the {name}"));
            let is = shop.is_noticed(stored.flipped(at), memory, &what).await;
            assert!(is || name == "refinements", "{what}: only pages of refinements may be left unread");
            noticed += usize::from(is);
        }
        assert!(noticed > 0, "{name}");
        assert!(
            shop.is_noticed(stored.bytes.slice(..part.start), WHOLE, &format!("cut before the {name}")).await
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_clustered_index_with_any_part_damaged_is_reported_and_rebuilt() {
    for part in 0..4 {
        let shop = IndexedShop::new(&["shop"], 60).await;
        let stored = &shop.stored;
        let mut damaged = stored.bytes.to_vec();
        damaged[stored.clustered_parts()[part].clone()].iter_mut().for_each(|byte| *byte ^= 0x55);
        check_rebuild(&shop, damaged.into()).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_that_exceeds_the_memory_is_rebuilt_in_parts() {
    let IndexedShop { cluster, indexer, stored, exact, .. } = IndexedShop::new(&["shop"], 5_000).await;
    drop(indexer);
    cluster.store.put(&stored.key, stored.flipped(stored.ranges()[1].start + 40)).await.unwrap();
    let small = cluster.with_config(|config| config.index.bytes_max = 1).start_as("build,search").await;
    assert_eq!(search(small.views(), VectorSearchMode::Planned).await.1.len(), 1);
    let indexes = || cluster.group.manifest().namespace_by_name("shop").unwrap().vector_indexes.size();
    until("each chunk has an index", || indexes() == 3).await;
    assert_eq!(search(small.views(), VectorSearchMode::Planned).await, exact);
}

async fn check_rebuild(shop: &IndexedShop, damaged: Bytes) {
    let stored = &shop.stored;
    let views = shop.indexer.views();
    let exact = search(views, VectorSearchMode::Exact).await;
    shop.replace_index(damaged).await;
    let (rows, degraded) = search(views, VectorSearchMode::Planned).await;
    assert!(rows == exact.0 && degraded.len() == 1, "{degraded:?}");
    let namespace = || shop.cluster.group.manifest().namespace_by_name("shop").unwrap().clone();
    until("the damaged index is replaced", || !namespace().vector_indexes.contains_key(&stored.record.id))
        .await;
    let rebuilt = Stored::read(&shop.cluster, "shop").await;
    let content = |stored: &Stored| stored.ranges().map(|range| stored.bytes.slice(range));
    assert_eq!(content(&rebuilt), content(stored), "the same entries give the same index");
    assert_eq!(search(views, VectorSearchMode::Planned).await, exact, "and nothing more is said of answers");
    let names_object = |problem: &String| problem.contains(stored.key.as_str());
    until("the status reports the damage", || shop.indexer.problems().latest().iter().any(names_object))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_index_version_is_skipped_and_preserved() {
    let shop = IndexedShop::new(&["shop"], 60).await;
    let stored = &shop.stored;
    let views = shop.indexer.views();
    let exact = search(views, VectorSearchMode::Exact).await;
    // The version follows the magic number.
    let mut later = stored.bytes.to_vec();
    later[stored.ranges()[1].start + 8] = 4;
    shop.replace_index(later.into()).await;
    for _ in 0..2 {
        let (rows, degraded) = search(views, VectorSearchMode::Planned).await;
        assert!(rows == exact.0 && degraded.len() == 1, "{degraded:?}");
        assert!(
            degraded[0].contains("version 4: this binary supports versions up to 3")
                && !degraded[0].contains("rebuilt"),
            "{degraded:?}"
        );
        shop.indexer.compact().await;
    }
    assert_eq!(Stored::read(&shop.cluster, "shop").await.record.id, stored.record.id);
}
