//! Vector fields that named indexes declare, compared with brute force.

use crate::vector_search::{WRITER_ROLES, vector_of};
use siltstone_core::{Entry, EntryVector, IndexId, RowAddress};
use siltstone_format::command::CommandBody;
use siltstone_format::manifest::{
    FieldKind, IndexDefinition, IndexField, IndexName, IndexStatus, KeyPrefix, StorageVersion, VectorLayout,
    VectorMetric,
};
use siltstone_metadata_client::{MetadataClient, MetadataClientExt};
use siltstone_query::DistanceRange;
use siltstone_search::native::{QueryRequest, QueryResponse, RowsRequest};
use siltstone_search::query::{EntryVectorQuery, VectorSearchMode, VectorSource};
use siltstone_testkit_system::{MONDAY_NS, TestCluster, TestIndexer, admin, query_in, until};
use siltstone_vector::row_graph::GRAPH_ROWS_MIN;
use siltstone_vector::{IndexLayout, Metric};
use std::ops::Range;

const DIMENSION: usize = 8;
const LIMIT: usize = 10;
const METRICS: [VectorMetric; 3] = [VectorMetric::Cosine, VectorMetric::InnerProduct, VectorMetric::L2];
const LAYOUTS: [VectorLayout; 3] = [VectorLayout::Clustered, VectorLayout::Graph, VectorLayout::Usearch];

/// The lengths differ, so that each metric has its own order.
fn vector(row: usize) -> Vec<f32> {
    vector_of(row, DIMENSION).into_iter().map(|element| element * (1 + row % 5) as f32).collect()
}

fn distance(metric: VectorMetric, left: &[f32], right: &[f32]) -> f64 {
    let dot = |left: &[f32], right: &[f32]| {
        left.iter().zip(right).map(|(left, right)| f64::from(*left) * f64::from(*right)).sum::<f64>()
    };
    match metric {
        VectorMetric::Cosine => 1.0 - dot(left, right) / (dot(left, left) * dot(right, right)).sqrt(),
        VectorMetric::InnerProduct => -dot(left, right),
        VectorMetric::L2 => (dot(left, left) + dot(right, right) - 2.0 * dot(left, right)).max(0.0).sqrt(),
    }
}

/// The rows of the deployment `web`. The others belong to `cron`.
const fn is_web(row: usize) -> bool {
    !row.is_multiple_of(3)
}

fn name_of(metric: VectorMetric, layout: VectorLayout) -> String {
    format!("{}-{}", metric.as_str(), layout.as_str())
}

fn variants() -> impl Iterator<Item = (VectorMetric, VectorLayout)> {
    METRICS.into_iter().flat_map(|metric| LAYOUTS.map(|layout| (metric, layout)))
}

fn near(row: usize) -> EntryVectorQuery {
    EntryVectorQuery::nearest(VectorSource::Vector(vector(row)))
}

fn request(namespaces: &[&str], index: &str, query: EntryVectorQuery) -> QueryRequest {
    QueryRequest { index: index.to_owned(), entry_vectors: Some(query), ..query_in(namespaces, "*") }
}

async fn write(writer: &TestIndexer, namespace: &str, rows: Range<usize>, fields: &[&str]) {
    let entry = |row: usize| Entry {
        namespace: namespace.into(),
        deployment: (if is_web(row) { "web" } else { "cron" }).into(),
        body: b"picture".into(),
        timestamp_ns: Some(MONDAY_NS + row as i64),
        vectors: fields
            .iter()
            .map(|field| EntryVector { field: (*field).to_owned(), values: vector(row) })
            .collect(),
        ..Entry::default()
    };
    writer.write(rows.map(entry)).await;
}

/// Defines or drops an index with the vector field `image`.
async fn put(cluster: &TestCluster, name: &str, declared: Option<(&str, VectorMetric, VectorLayout)>) {
    until("named indexes are enabled", || cluster.group.manifest().storage_version() >= StorageVersion::V2)
        .await;
    let definition = declared.map(|(prefix, metric, layout)| IndexDefinition {
        prefixes: vec![KeyPrefix::parse(prefix, None)],
        fields: vec![IndexField { name: "image".to_owned(), kind: FieldKind::Vector { metric, layout } }],
    });
    let name = index_name(name);
    let expected = cluster.group.manifest().indexes.get(&name).map_or(IndexId(0), |record| record.id);
    cluster.group.apply(CommandBody::PutIndex { name, definition, expected }).await.unwrap();
}

fn status(cluster: &TestCluster, name: &str) -> IndexStatus {
    let manifest = cluster.group.manifest();
    manifest.index_status(manifest.indexes.get(&index_name(name)).unwrap(), |_| true)
}

fn vector_indexes(cluster: &TestCluster) -> usize {
    cluster.group.manifest().namespace_by_name("shop").unwrap().vector_indexes.size()
}

/// Returns the rows with their distances and addresses, or the error.
async fn nearest(at: &TestIndexer, request: QueryRequest) -> Result<Vec<(usize, f64, RowAddress)>, String> {
    let response = at.engine.search(&admin(), RowsRequest { limit: LIMIT as u32, ..request.into() }).await;
    let QueryResponse { found, .. } = response.map_err(|error| error.to_string())?;
    Ok(found
        .iter()
        .map(|row| {
            (
                (row.entry.timestamp_ns.unwrap() - MONDAY_NS) as usize,
                row.distance.unwrap().into(),
                row.address,
            )
        })
        .collect())
}

async fn explained(at: &TestIndexer, index: &str) -> String {
    at.engine.explain(&admin(), request(&["shop"], index, near(0))).await.unwrap().found.plan
}

/// Checks searches, ranges and counts, for so few rows that all must be exact.
async fn check(at: &TestIndexer, index: &str, metric: VectorMetric, rows: &[usize]) {
    // The query is the vector of a row outside `web`.
    let truth = by_distance(metric, rows, 3);
    let above = |rank: usize| Some(truth[rank - 1].1.midpoint(truth[rank].1) as f32);
    let range = |beyond, within| EntryVectorQuery { distances: DistanceRange { beyond, within }, ..near(3) };
    let cases = [
        (near(3), 0..LIMIT),
        (EntryVectorQuery { recall: Some(1.0), ..near(3) }, 0..LIMIT),
        (range(None, above(4)), 0..4),
        (range(above(20), above(27)), 20..27),
    ];
    for (query, ranks) in cases {
        let found = nearest(at, request(&["shop"], index, query.clone())).await.unwrap();
        let is_equal = found
            .iter()
            .zip(&truth[ranks.clone()])
            .all(|(found, truth)| found.0 == truth.0 && (found.1 - truth.1).abs() < 1e-4);
        assert!(
            is_equal && found.len() == ranks.len(),
            "{index}, {query:?}: {found:?}, expected {:?}",
            &truth[ranks]
        );
    }
    let counts =
        at.engine.count(&admin(), request(&["shop"], index, range(None, above(50)))).await.unwrap().found;
    assert_eq!(counts.by_namespace, [("shop".to_owned(), 50)], "{index}");
}

/// `shop/a` is an index of a namespace, and `a` one of the cluster.
fn index_name(text: &str) -> IndexName {
    let (owner, name) =
        text.split_once('/').map_or((None, text), |(owner, name)| (Some(owner.to_owned()), name));
    IndexName { owner, name: name.to_owned() }
}

fn by_distance(metric: VectorMetric, rows: &[usize], like: usize) -> Vec<(usize, f64)> {
    let query = vector(like);
    let mut rows: Vec<_> = rows.iter().map(|row| (*row, distance(metric, &query, &vector(*row)))).collect();
    rows.sort_by(|left, right| left.1.total_cmp(&right.1));
    rows
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_metric_and_layout_matches_brute_force_without_a_backfill() {
    let cluster = TestCluster::default();
    let first = cluster.start_as(WRITER_ROLES).await;
    put(&cluster, "whole", Some(("shop/", VectorMetric::L2, VectorLayout::Clustered))).await;
    write(&first, "shop", 0..300, &["image"]).await;
    first.compact().await;
    first.cluster().leave().await;
    drop(first);

    // No process builds anything now.
    let searcher = cluster.start_as("search").await;
    for (metric, layout) in variants() {
        let name = name_of(metric, layout);
        put(&cluster, &name, Some(("shop/web/", metric, layout))).await;
        let status = status(&cluster, &name);
        assert_eq!((status.queued_entries, status.fields.vector, status.bytes), (0, 300, 0), "{name}");
        let plan = explained(&searcher, &name).await;
        assert!(plan.contains(" 0 rows without a usable"), "{plan}");
        let info = searcher.search(request(&["shop"], &name, near(3))).await.info;
        assert_eq!((info.unindexed_entries, info.degraded.len()), (0, 0), "{name}");
        check(&searcher, &name, metric, &Vec::from_iter((0..300).filter(|row| is_web(*row)))).await;
    }

    let writer = cluster.start_as(WRITER_ROLES).await;
    // Live rows first, then merged indexes.
    write(&writer, "shop", 300..400, &["image"]).await;
    for _ in 0..2 {
        for (metric, layout) in variants() {
            check(
                &writer,
                &name_of(metric, layout),
                metric,
                &Vec::from_iter((0..400).filter(|row| is_web(*row))),
            )
            .await;
        }
        check(&writer, "whole", VectorMetric::L2, &Vec::from_iter(0..400)).await;
        check(&writer, "default", VectorMetric::Cosine, &Vec::from_iter(0..400)).await;
        writer.compact().await;
    }
    assert_eq!(vector_indexes(&cluster), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn declared_graphs_find_the_nearest_rows_by_their_metric() {
    let cluster = TestCluster::default();
    let indexer = cluster.start_as(WRITER_ROLES).await;
    let declared =
        [(VectorMetric::InnerProduct, VectorLayout::Graph), (VectorMetric::L2, VectorLayout::Usearch)];
    for (metric, layout) in declared {
        put(&cluster, &name_of(metric, layout), Some(("shop/web/", metric, layout))).await;
    }
    write(&indexer, "shop", 0..GRAPH_ROWS_MIN, &["image"]).await;
    indexer.compact().await;
    let rows = Vec::from_iter((0..GRAPH_ROWS_MIN).filter(|row| is_web(*row)));
    for (metric, layout) in declared {
        let name = name_of(metric, layout);
        let mut hits = 0;
        for like in (0..30).step_by(3) {
            let truth = by_distance(metric, &rows, like);
            let found = nearest(
                &indexer,
                request(&["shop"], &name, EntryVectorQuery { way: VectorSearchMode::Graph, ..near(like) }),
            )
            .await
            .unwrap();
            assert!(found.iter().all(|(row, ..)| is_web(*row)), "{found:?}");
            hits +=
                found.iter().filter(|(row, ..)| truth[..LIMIT].iter().any(|(other, _)| other == row)).count();
        }
        assert!(hits >= 95, "{name}: {hits} of 100");
        let plan = explained(&indexer, &name).await;
        let has_graph = layout == VectorLayout::Graph || IndexLayout::HAS_USEARCH;
        assert_eq!(plan.contains("vectors, a graph"), has_graph, "{plan}");
    }

    let graph_bytes = IndexLayout::Graph.graph_bytes(GRAPH_ROWS_MIN, DIMENSION).unwrap() as u64;
    let small =
        cluster.with_config(|config| config.view.cache_bytes_max = graph_bytes).start_as("search").await;
    let name = name_of(VectorMetric::InnerProduct, VectorLayout::Graph);
    let forced = request(&["shop"], &name, EntryVectorQuery { way: VectorSearchMode::Graph, ..near(0) });
    let plan = small.engine.explain(&admin(), forced).await.unwrap().found.plan;
    assert!(plan.contains(" lists, "), "a graph that does not fit is not built: {plan}");

    let held = || indexer.views().readers().indexes.held().bytes;
    assert!(held() >= graph_bytes);
    write(&indexer, "shop", 0..1, &["image"]).await;
    indexer.compact().await;
    until("the graphs of a replaced index are dropped", || held() < graph_bytes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_search_the_declared_variant() {
    let cluster = TestCluster::default();
    let writer = cluster.with_config(|config| config.index.vectors_max = 40).start_as(WRITER_ROLES).await;
    put(&cluster, "near", Some(("shop/web/", VectorMetric::L2, VectorLayout::Graph))).await;
    for first in (0..240).step_by(40) {
        write(&writer, "shop", first..first + 40, &["image"]).await;
        writer.compact().await;
    }
    let mut peers_max = 0;
    let index_bytes = writer.views().readers().indexes.stored_bytes(&cluster.group.manifest());
    let cluster = cluster.with_config(|config| config.view.cache_bytes_max = index_bytes / 2);
    for searcher in &cluster.join_searchers(2).await {
        check(searcher, "near", VectorMetric::L2, &Vec::from_iter((0..240).filter(|row| is_web(*row)))).await;
        let response = searcher.search(request(&["shop"], "near", near(3))).await;
        peers_max = peers_max.max(response.info.searched.indexers);
    }
    assert!(peers_max > 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_declaration_selects_field_and_metric_and_conflicts_are_errors() {
    let cluster = TestCluster::default();
    let indexer = cluster.start_as(WRITER_ROLES).await;
    put(&cluster, "shop/near", Some(("shop/web/", VectorMetric::L2, VectorLayout::Graph))).await;
    put(&cluster, "cart/near", Some(("cart/", VectorMetric::InnerProduct, VectorLayout::Graph))).await;
    write(&indexer, "shop", 0..90, &["image", "text"]).await;
    write(&indexer, "cart", 90..99, &["image"]).await;
    indexer.compact().await;
    let found = |namespaces, index, query| nearest(&indexer, request(namespaces, index, query));
    let rows = Vec::from_iter((0..90).filter(|row| is_web(*row)));
    check(&indexer, "near", VectorMetric::L2, &rows).await;

    let text = EntryVectorQuery { field: Some("text".to_owned()), ..near(3) };
    let undeclared = found(&["shop"], "near", text.clone()).await.unwrap();
    assert!(
        undeclared
            .iter()
            .map(|row| row.0)
            .eq(by_distance(VectorMetric::Cosine, &rows, 3)[..LIMIT].iter().map(|row| row.0)),
        "{undeclared:?}"
    );

    let error = found(&["shop", "cart"], "near", near(3)).await.unwrap_err();
    assert!(error.contains("l2 in \"shop\"") && error.contains("inner_product in \"cart\""), "{error}");
    let error = found(&["shop"], "near", EntryVectorQuery { metric: Some(Metric::Cosine), ..near(3) })
        .await
        .unwrap_err();
    assert!(error.contains("with metric l2, not cosine"), "{error}");

    let like = |address| EntryVectorQuery::nearest(VectorSource::Row(address));
    let (inside, outside) = (undeclared[0], found(&["shop"], "default", text).await.unwrap()[0]);
    assert_eq!(found(&["shop"], "near", like(inside.2)).await.unwrap()[0].0, inside.0);
    assert!(found(&["shop"], "near", like(outside.2)).await.unwrap_err().contains("no entry in this index"));
}
