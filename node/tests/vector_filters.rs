//! Vector searches with filters on deployment and time, over sealed, replaced and live rows, compared with
//! brute force.

use crate::vector_search::{WRITER_ROLES, cosine_distance, vector_of};
use siltstone_core::{Entry, EntryVector};
use siltstone_disk::RealDisk;
use siltstone_format::manifest::StorageVersion;
use siltstone_ingest::IncomingEntry;
use siltstone_metadata_client::MetadataClient;
use siltstone_node::CacheDirectory;
use siltstone_search::native::{QueryRequest, RowsRequest};
use siltstone_search::query::{EntryVectorQuery, VectorSource};
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin, query_in};
use std::ops::Range;
use std::sync::Arc;

/// Long enough for slots and row pages.
const DIMENSION: usize = 128;

/// Three chunks, and some live rows.
const SEALED: usize = 4_500;
const ROWS: usize = SEALED + 60;

const DEPLOYMENTS: [&str; 4] = ["web", "worker", "db", ""];

/// A query, and the deployments that it matches.
const FILTERS: [(&str, &[&str]); 8] = [
    ("*", &DEPLOYMENTS),
    ("deployment:db", &["db"]),
    ("deployment:w*", &["web", "worker"]),
    ("-deployment:web", &["worker", "db", ""]),
    ("deployment:db OR -deployment:*", &["db", ""]),
    ("deployment:other", &[]),
    ("shard deployment:db", &["db"]),
    ("shard deployment:worker", &["worker"]),
];

const fn is_replaced(row: usize) -> bool {
    row < SEALED && row % 50 == 7
}

/// A replacement has another deployment, but nearly the same vector, so both versions are candidates.
fn entry_of(row: usize, is_replacement: bool) -> Entry {
    let mut values = vector_of(row, DIMENSION);
    values[0] += 0.1 * f32::from(is_replacement);
    Entry {
        namespace: "shop".into(),
        deployment: DEPLOYMENTS[(row + usize::from(is_replacement)) % DEPLOYMENTS.len()].into(),
        body: format!("shard {row} {is_replacement}").into(),
        timestamp_ns: Some(MONDAY_NS + 4 * row as i64),
        vectors: vec![EntryVector { field: "text".into(), values }],
        ..Entry::default()
    }
}

fn incoming(row: usize, is_replacement: bool) -> IncomingEntry {
    let id = if is_replaced(row) { row.to_string() } else { String::new() };
    IncomingEntry { id, ..entry_of(row, is_replacement).into() }
}

fn request(query: &str, times: &Range<usize>, like: usize) -> QueryRequest {
    // An odd bound is between two rows, where the times in an index suffice.
    let bound = |row: usize| (*times != (0..ROWS)).then_some(MONDAY_NS + (4 * row - row % 2) as i64);
    QueryRequest {
        start_ns: bound(times.start),
        end_ns: bound(times.end),
        entry_vectors: Some(EntryVectorQuery::nearest(VectorSource::Vector(vector_of(like, DIMENSION)))),
        ..query_in(&["shop"], query)
    }
}

/// With so few rows, the results must be exact.
async fn check(indexer: &TestIndexer) {
    let entries: Vec<_> = (0..ROWS).map(|row| entry_of(row, is_replaced(row))).collect();
    for like in [2_057, SEALED + 2] {
        let vector = vector_of(like, DIMENSION);
        let distances: Vec<_> =
            entries.iter().map(|entry| cosine_distance(&vector, &entry.vectors[0].values)).collect();
        let mut nearest: Vec<_> = (0..ROWS).collect();
        nearest.sort_by(|left, right| distances[*left].total_cmp(&distances[*right]));
        for times in [0..ROWS, 0..ROWS + 1, 2_000..2_100, 2_043..2_051, 100..SEALED + 30] {
            for (query, deployments) in FILTERS {
                let is_match =
                    |row: &&usize| times.contains(row) && deployments.contains(&&*entries[**row].deployment);
                let shown = |entry: &Entry| {
                    (
                        String::from_utf8_lossy(&entry.body).into_owned(),
                        entry.deployment.clone(),
                        entry.timestamp_ns,
                    )
                };
                let expected: Vec<_> =
                    nearest.iter().filter(is_match).take(10).map(|row| shown(&entries[*row])).collect();
                let response =
                    indexer.search(RowsRequest { limit: 10, ..request(query, &times, like).into() }).await;
                let found: Vec<_> = response.found.iter().map(|row| shown(&row.entry)).collect();
                assert_eq!((found, response.info.degraded), (expected, Vec::new()), "{query}, {times:?}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tag_filters_match_brute_force_and_need_no_segment_since_storage_version_3() {
    for version in [StorageVersion::V2, StorageVersion::V3] {
        let cache = tempfile::tempdir().unwrap();
        let directory = CacheDirectory { disk: Arc::new(RealDisk), path: cache.path().to_owned() };
        let cluster = TestCluster::default().with_config(|config| config.upgrade.version_max = version);
        let indexer = cluster.start_with(WRITER_ROLES, None, Some(directory)).await;
        indexer.write((0..SEALED).map(|row| incoming(row, false))).await;
        indexer.compact().await;
        // Searches cache deleted rows and bitmaps, which the later replacements outdate.
        indexer.write([incoming(7, true)]).await;
        for (query, _) in FILTERS {
            indexer.search(RowsRequest::from(request(query, &(0..ROWS), 0))).await;
        }
        indexer.write((0..SEALED).filter(|row| is_replaced(*row)).map(|row| incoming(row, true))).await;
        // Each search extends the codes of the live chunk by a slice.
        for first in (SEALED..ROWS).step_by(20) {
            indexer.write((first..first + 20).map(|row| incoming(row, false))).await;
            let response = indexer.search(RowsRequest::from(request("*", &(0..ROWS), first))).await;
            assert_eq!(response.found[0].entry.body, entry_of(first, false).body);
        }
        check(&indexer).await;

        let stages = indexer
            .engine
            .analyze(&admin(), request("*", &(0..ROWS), SEALED + 2))
            .await
            .unwrap()
            .found
            .stages;
        let compared = stages.iter().find(|stage| stage.name == "vector scan").unwrap().rows;
        assert!((1..75).contains(&compared), "{compared} of 150 live vectors were compared");

        let analyzed = indexer.engine.analyze(&admin(), request("deployment:db", &(100..3_000), 0)).await;
        let has_bitmaps = analyzed.unwrap().found.stages.iter().any(|stage| stage.name == "filter bitmaps");
        assert_eq!(has_bitmaps, version == StorageVersion::V2);

        for is_repeat in [false, true] {
            let analyzed = indexer.engine.analyze(&admin(), request("shard -absent", &(0..ROWS), 0)).await;
            let stages = analyzed.unwrap().found.stages;
            assert_eq!(stages.iter().any(|stage| stage.name == "state cache"), is_repeat);
        }

        // Slots are read from the disk cache without its checksums.
        let files: Vec<_> =
            std::fs::read_dir(cache.path()).unwrap().map(|file| file.unwrap().path()).collect();
        assert!(!files.is_empty());
        for path in files {
            if let Ok(mut bytes) = std::fs::read(&path) {
                bytes.iter_mut().step_by(100).for_each(|byte| *byte ^= 1);
                std::fs::write(&path, bytes).unwrap();
            }
        }
        check(&indexer).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn time_range_excludes_a_chunk_between_two_that_it_covers() {
    let cluster = TestCluster::default();
    let writer = cluster.start_as(WRITER_ROLES).await;
    for row in [0, 100, 1] {
        writer.write([incoming(row, false)]).await;
        writer.compact().await;
    }
    // The indexes do not fit, so at least one searcher sends a part to another indexer.
    let bytes = writer.views().readers().indexes.stored_bytes(&cluster.group.manifest());
    let searchers =
        cluster.with_config(|config| config.view.cache_bytes_max = bytes / 2).join_searchers(2).await;
    let mut is_distributed = false;
    for indexer in searchers.iter().chain([&writer]) {
        let response = indexer.search(RowsRequest { limit: 10, ..request("*", &(0..50), 100).into() }).await;
        let mut found =
            Vec::from_iter(response.found.iter().map(|row| (&row.entry.body[..], row.address.chunk())));
        found.sort_unstable();
        assert_eq!(Vec::from_iter(found.iter().map(|(body, _)| *body)), [b"shard 0 false", b"shard 1 false"]);
        assert_ne!(found[0].1, found[1].1);
        is_distributed |= response.info.searched.indexers > 1;
    }
    assert!(is_distributed);
}

/// DL-2.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn codes_of_a_chunk_are_unreferenced_once_it_is_sealed() {
    let indexer = TestCluster::default().start_with(WRITER_ROLES, None, None).await;
    indexer.write([incoming(0, false)]).await;
    let response = indexer.search(RowsRequest::from(request("*", &(0..ROWS), 0))).await;
    let (readers, metadata) = (indexer.views().readers(), indexer.views().metadata());
    let chunk =
        (metadata.manifest().namespace_by_name("shop").unwrap().id, response.found[0].address.chunk(), 1);
    for is_live in [true, false] {
        readers.evict_unreferenced(metadata).await;
        // Without slices, only cached codes have a row.
        let codes = readers.indexes.live_codes(chunk, ("text", DIMENSION), &|_| Ok(Vec::new())).unwrap();
        assert_eq!(codes.vectors.memory_bytes() > 0, is_live);
        indexer.compact().await;
    }
}
