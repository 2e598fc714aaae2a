//! Recall of graphs over rows: without a filter and under filters of a half, a tenth, a hundredth and a
//! thousandth of the rows, by namespace, deployment and time.

use crate::common::{distance, space};
use siltstone_embedder::{Embedder, StaticModel};
use siltstone_testkit::Rng;
use siltstone_testkit::{Line, halves, own_lines, real_lines, singles};
use siltstone_vector::row_graph::RowGraph;
use siltstone_vector::{IndexLayout, InvalidVectorReason, Metric, Threads, VectorError};

const LIMIT: usize = 10;
/// The required recall.
const RECALL_MIN: f64 = 0.98;

/// The change in a cosine caused by rounding the vectors to f16.
const ROUNDED: f64 = 1e-4;

struct Corpus {
    lines: Vec<Line>,
    vectors: Vec<Vec<f32>>,
    queries: Vec<Vec<f32>>,
    /// For each query, the cosine of its last true neighbor, if known.
    worst: Option<Vec<f32>>,
}

/// Selects about `share` of all rows by taking whole groups, largest first, while they fit.
fn by_group<F>(lines: &[Line], share: f64, group_of: F) -> Vec<u32>
where
    F: Fn(&Line) -> String,
{
    let wanted = (lines.len() as f64 * share) as usize;
    let mut groups = std::collections::BTreeMap::<String, Vec<u32>>::new();
    for (row, line) in (0..).zip(lines) {
        groups.entry(group_of(line)).or_default().push(row);
    }
    let mut groups: Vec<Vec<u32>> = groups.into_values().collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.len()));
    let mut rows = Vec::new();
    for group in groups {
        if rows.len() + group.len() <= wanted {
            rows.extend(group);
        }
    }
    rows.sort_unstable();
    rows
}

/// Returns the rows of a time range that holds `share` of the rows with a timestamp.
fn by_time(lines: &[Line], share: f64) -> Vec<u32> {
    let mut times: Vec<(i64, u32)> =
        (0..).zip(lines).filter_map(|(row, line)| Some((line.timestamp_ms?, row))).collect();
    times.sort_unstable();
    let start = times.len() / 3;
    let mut rows: Vec<u32> =
        times[start..].iter().take((lines.len() as f64 * share) as usize).map(|(_, row)| *row).collect();
    rows.sort_unstable();
    rows
}

fn build(layout: IndexLayout, metric: Metric, vectors: &[Vec<f32>]) -> Box<dyn RowGraph> {
    let mut graph = layout.new_graph(space(vectors[0].len(), metric), vectors.len()).unwrap();
    // With one thread, usearch's graph is reproducible.
    vectors.chunks(200).for_each(|part| graph.extend(&part.concat(), Threads::new(1)).unwrap());
    graph.finish(Threads::new(2));
    graph
}

/// Returns the share of the nearest of some rows that a search finds, given the distances of all rows.
fn recall(graph: &dyn RowGraph, query: &[f32], distances: &[f64], rows: &[u32]) -> f64 {
    let mut words = vec![0; *rows.last().unwrap() as usize / 64 + 1];
    rows.iter().for_each(|row| words[*row as usize / 64] |= 1 << (row % 64));
    let found = graph.search(query, LIMIT, (rows.len() < distances.len()).then_some(&words)).unwrap();
    assert!(found.iter().all(|row| rows.binary_search(row).is_ok()), "{found:?}");
    let wanted = LIMIT.min(rows.len());
    let mut selected: Vec<_> = rows.iter().map(|row| distances[*row as usize]).collect();
    let worst = *selected.select_nth_unstable_by(wanted - 1, f64::total_cmp).1;
    let hits = found.iter().filter(|row| distances[**row as usize] <= worst + 1e-6);
    hits.take(wanted).count() as f64 / wanted as f64
}

fn check(corpus: &Corpus) {
    let Corpus { lines, vectors, queries, worst: known } = corpus;
    assert_eq!(lines.len(), vectors.len());
    let graph = build(IndexLayout::Graph, Metric::Cosine, vectors);
    let namespace = |line: &Line| line.namespace.clone();
    let deployment = |line: &Line| format!("{} {}", line.namespace, line.deployment);
    let filters = [
        ("all rows", (0..vectors.len() as u32).collect()),
        ("namespaces, 50 %", by_group(lines, 0.5, namespace)),
        ("deployments, 10 %", by_group(lines, 0.1, deployment)),
        ("time, 10 %", by_time(lines, 0.1)),
        ("deployments, 1 %", by_group(lines, 0.01, deployment)),
        ("time, 1 %", by_time(lines, 0.01)),
        ("time, 0.1 %", by_time(lines, 0.001)),
    ];
    let mut recalls = filters.each_ref().map(|(name, _)| (name, 0.0));
    for (number, query) in queries.iter().enumerate() {
        let mut distances: Vec<_> = vectors.iter().map(|row| distance(Metric::Cosine, query, row)).collect();
        for ((_, rows), (_, mean)) in filters.iter().zip(&mut recalls) {
            *mean += recall(&*graph, query, &distances, rows) / queries.len() as f64;
        }
        if let Some(known) = known {
            let worst = *distances.select_nth_unstable_by(LIMIT - 1, f64::total_cmp).1;
            assert!((1.0 - worst - f64::from(known[number])).abs() <= ROUNDED, "query {number}: {worst}");
        }
    }
    assert!(recalls.iter().all(|(_, mean)| *mean >= RECALL_MIN), "{recalls:?}");
}

#[test]
fn each_layout_and_metric_finds_the_rows_of_a_scan() {
    let mut random = Rng::new(22);
    let mut vectors: Vec<_> = (0..1_020).map(|_| random.vector(12)).collect();
    let queries = vectors.split_off(1_000);
    let usearch = IndexLayout::HAS_USEARCH.then_some(IndexLayout::Usearch);
    for layout in usearch.into_iter().chain([IndexLayout::Graph]) {
        for metric in [Metric::Cosine, Metric::L2, Metric::InnerProduct] {
            let graph = build(layout, metric, &vectors);
            assert!(graph.search(&queries[0], LIMIT, None).unwrap().len() <= 3 * LIMIT);
            for every in [1, 2, 10] {
                let rows: Vec<_> = (0..1_000).step_by(every).collect();
                let of_query = |query: &Vec<f32>| {
                    let distances: Vec<_> = vectors.iter().map(|row| distance(metric, query, row)).collect();
                    recall(&*graph, query, &distances, &rows)
                };
                let mean = queries.iter().map(of_query).sum::<f64>() / queries.len() as f64;
                assert!(mean >= RECALL_MIN, "{layout:?}, {metric:?}, every {every}: {mean}");
            }
        }
    }
}

#[test]
fn invalid_vectors_are_rejected_with_position() {
    let mut graph = build(IndexLayout::Graph, Metric::Cosine, &[vec![1.0, 0.0, 0.0]]);
    for (vector, reason) in [
        (vec![1.0, 2.0], InvalidVectorReason::Dimension { got: 2, expected: 3 }),
        (vec![1.0, f32::NAN, 2.0], InvalidVectorReason::NotFinite { element: 1 }),
        (vec![1.0, 0.0, f32::NEG_INFINITY], InvalidVectorReason::NotFinite { element: 2 }),
        (vec![0.0, -0.0, 0.0], InvalidVectorReason::Zero),
        (vec![1e-30, 0.0, 0.0], InvalidVectorReason::Length),
        (vec![3e38, 3e38, 0.0], InvalidVectorReason::Length),
    ] {
        assert_eq!(graph.extend(&vector, Threads::new(1)), Err(VectorError::Input { row: 1, reason }));
        assert_eq!(graph.search(&vector, 1, None), Err(VectorError::Query { reason }));
    }
}

#[test]
fn lines_are_found_under_every_filter() {
    let model = StaticModel::built_in();
    let lines = own_lines(4_000);
    let texts: Vec<&str> = lines.iter().map(|line| line.body.as_str()).collect();
    let vectors = model.embed(&texts).expect("the built-in model");
    // Many lines differ only in numbers, which the model barely distinguishes, so add some noise.
    let mut random = Rng::new(31);
    let mut noisy =
        |vector: &[f32]| vector.iter().map(|element| element + 0.02 * random.signed()).collect::<Vec<f32>>();
    let vectors: Vec<Vec<f32>> = vectors.chunks_exact(model.dimension()).map(&mut noisy).collect();
    let queries = vectors.iter().step_by(50).map(|vector| noisy(vector)).collect();
    check(&Corpus { lines, vectors, queries, worst: None });
}

#[test]
#[ignore = "needs shared/data/vectors_entries.jsonl.gz"]
fn real_lines_are_found_under_every_filter() {
    let real = real_lines("vectors_entries.jsonl.gz", 4_000);
    let queries = halves(&real.directory.join("queries.npy"), 384);
    let vectors = halves(&real.directory.join("vectors.npy"), 384).into_iter().step_by(real.step).collect();
    // The data set's exact results were computed before its vectors were rounded to f16.
    let similarities = singles(&real.directory.join("queries_similarities.npy"));
    let worst = real
        .is_whole()
        .then(|| similarities.as_chunks::<100>().0.iter().map(|best| best[LIMIT - 1]).collect());
    check(&Corpus {
        lines: real.lines,
        vectors,
        queries: queries.into_iter().step_by(real.step).collect(),
        worst,
    });
}
