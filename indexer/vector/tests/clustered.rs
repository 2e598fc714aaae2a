//! Searches of clustered indexes, compared with a scan.

use crate::common::clustered::{
    Access, Corpus, LIMIT, Source, Stored, request, write, write_labelled, write_tagged,
};
use crate::common::{distance, space};
use siltstone_testkit::Rng;
use siltstone_vector::clustered::{
    ClusteredBuilder, ClusteredRequest, ClusteredSearch, RouterGroups, SearchedIndex, SharedRouter,
};
use siltstone_vector::kernels::{KernelLevel, force_level};
use siltstone_vector::{Metric, Threads, VectorError};
use std::sync::LazyLock;

const METRICS: [Metric; 3] = [Metric::Cosine, Metric::L2, Metric::InnerProduct];

/// Enough that an index has a graph over its centres, and that a search does not scan every list.
const ROWS: usize = 36_000;
const DIMENSION: usize = 16;
const QUERIES: usize = 20;
const RECALL_MIN: f64 = 0.98;

/// Generates vectors in overlapping groups, so that the neighbours of a row are in several lists. Their
/// lengths differ.
fn grouped(count: usize, dimension: usize) -> Vec<Vec<f32>> {
    let mut random = Rng::new(41);
    let centres: Vec<Vec<f32>> =
        (0..count.div_ceil(200)).map(|_| (0..dimension).map(|_| random.signed()).collect()).collect();
    let vector = |_| {
        let (centre, scale) = (&centres[random.next() as usize % centres.len()], 1.0 + 0.5 * random.signed());
        centre.iter().map(|element| scale * (element + 0.5 * random.signed())).collect()
    };
    (0..count).map(vector).collect()
}

/// One large index, with queries that are not in it and their scans.
struct Large {
    corpus: Corpus,
    queries: Vec<(Vec<f32>, Vec<f64>)>,
}

static LARGE: LazyLock<Large> = LazyLock::new(|| {
    let mut vectors = grouped(ROWS + QUERIES, DIMENSION);
    let (queries, corpus) = (vectors.split_off(ROWS), Corpus::new(vectors, 1));
    let queries = queries
        .iter()
        .map(|query| (query.clone(), corpus.scan(&request(query, Metric::Cosine), |_| true)))
        .collect();
    Large { corpus, queries }
});

/// Returns the mean recall of an unfiltered search of the large set of vectors, and the mean rows scanned and
/// centres compared.
fn measure(corpus: &Corpus, recall: f32) -> (f64, usize, usize) {
    let (mut sum, mut rows, mut centres) = (0.0, 0, 0);
    for (query, scanned) in &LARGE.queries {
        let request = ClusteredRequest { recall, ..request(query, Metric::Cosine) };
        let (found, work) = corpus.search(&request, |_| true, Access::Resident).unwrap();
        assert!(found.len() <= 10 * LIMIT, "{} candidates", found.len());
        sum += corpus.recall_of(&request, scanned, &found);
        (rows, centres) = (rows + work.rows_scanned as usize, centres + work.centres_compared as usize);
    }
    (sum / QUERIES as f64, rows / QUERIES, centres / QUERIES)
}

fn assert_access_does_not_matter(corpus: &Corpus) {
    for ((query, _), every) in LARGE.queries.iter().zip([1, 1, 7]) {
        let search = |access| {
            corpus.search(&request(query, Metric::Cosine), |row| row % every == 0, access).unwrap().0
        };
        let expected = search(Access::Resident);
        for access in [Access::Mixed, Access::Local, Access::Remote] {
            assert_eq!(search(access), expected, "{access:?}");
        }
    }
}

#[test]
fn a_large_index_reaches_the_recall_target_without_scanning_most_rows() {
    let (recall, rows, centres) = measure(&LARGE.corpus, 0.98);
    assert!(recall >= RECALL_MIN && rows < ROWS / 2, "recall {recall} from {rows} rows");
    assert!(centres < LARGE.corpus.parts[0].index.list_count(), "the graph avoids some centres");
    let (strict_recall, strict_rows, _) = measure(&LARGE.corpus, 0.999);
    assert!(strict_recall >= 0.995 && strict_rows > rows, "recall {strict_recall} from {strict_rows} rows");
}

#[test]
fn version_2_index_is_searched_with_more_effort() {
    let vectors = LARGE.corpus.vectors.clone();
    let parts = vec![Stored::open(write_labelled(&vectors, &[], Threads::new(2)).into()).unwrap()];
    let corpus = Corpus { vectors, parts, router: None };
    assert!(measure(&corpus, 0.98).0 >= RECALL_MIN);
    let rows = measure(&corpus, 0.998).1;
    assert!(rows > measure(&LARGE.corpus, 0.998).1 * 5 / 4, "{rows} rows");
}

#[test]
fn filters_keep_the_recall() {
    for per_mille in [500, 100, 10, 1] {
        let mut random = Rng::new(per_mille);
        let matches: Vec<bool> = (0..ROWS).map(|_| random.next() % 1_000 < per_mille).collect();
        let recalls = LARGE.queries.iter().map(|(query, _)| {
            let request = request(query, Metric::Cosine);
            let (found, _) = LARGE.corpus.search(&request, |row| matches[row], Access::Resident).unwrap();
            LARGE.corpus.recall(&request, |row| matches[row], &found)
        });
        let recall = recalls.sum::<f64>() / QUERIES as f64;
        assert!(recall >= RECALL_MIN, "{per_mille} of 1,000 rows: recall {recall}");
    }
}

#[test]
fn labels_bitmaps_and_deleted_rows_together_keep_the_recall() {
    const LABELS: usize = 7;
    // Labels follow the groups, as deployments do, apart from some stray rows.
    let vectors = &LARGE.corpus.vectors;
    let label_of = |row: usize| {
        let signs =
            vectors[row][..3].iter().fold(0, |signs, element| 2 * signs + usize::from(*element > 0.0));
        (if row.is_multiple_of(50) { row } else { signs }) % LABELS
    };
    let labels: Vec<_> = (0..ROWS).map(|row| label_of(row).to_string()).collect();
    let parts = [Stored::open(write_labelled(vectors, &labels, Threads::new(2)).into()).unwrap()];
    let index = &parts[0].index;
    let is_deleted = |row: u32| row.is_multiple_of(9);
    // No bitmap, a dense one and a sparse one.
    let bitmaps = [ROWS, ROWS / 4 * 3, ROWS / 10];
    for (rows, wanted) in bitmaps.into_iter().flat_map(|rows| [(rows, [2, 5]), (rows, [5, 5])]) {
        let names = index.labels().unwrap().names();
        let selected: Vec<_> = names.iter().map(|name| wanted.contains(&name.parse().unwrap())).collect();
        let words: Vec<u64> =
            (0..ROWS.div_ceil(64)).map(|word| if word < rows / 64 { u64::MAX } else { 0 }).collect();
        let filter = (rows < ROWS).then_some(words.as_slice());
        let keep = |row: usize| {
            (filter.is_none() || row / 64 < rows / 64)
                && wanted.contains(&label_of(row))
                && !is_deleted(row as u32)
        };
        let indexes = [SearchedIndex { filter, labels: Some(&selected), ..SearchedIndex::new(0, index) }];
        let recalls = LARGE.queries.iter().map(|(query, _)| {
            let request = request(query, Metric::Cosine);
            let search = ClusteredSearch::new(&indexes, None, &request).unwrap();
            let (found, _) = search.run(&Source(&parts, Access::Resident, &is_deleted, &|_| true)).unwrap();
            let found: Vec<_> = found.iter().map(|candidate| candidate.row as usize).collect();
            LARGE.corpus.recall(&request, keep, &found)
        });
        let recall = recalls.sum::<f64>() / QUERIES as f64;
        assert!(recall >= RECALL_MIN, "{rows} rows, labels {wanted:?}: recall {recall}");
    }
}

#[test]
fn time_ranges_of_any_length_keep_the_recall_with_late_rows_and_unset_clocks() {
    const SECOND: i64 = 1_000_000_000;
    const START: i64 = 1_772_323_200 * SECOND;
    let vectors = &LARGE.corpus.vectors;
    let label_of = |row: usize| ["web", "db"][usize::from(row.is_multiple_of(3))];
    for has_unset_clocks in [false, true] {
        let time_of = |row: usize| match row {
            _ if has_unset_clocks && row % 1_000 == 999 => 0,
            _ if row % 50 == 49 => START + (row * 7 % ROWS) as i64 * SECOND,
            _ => START + row as i64 * SECOND,
        };
        let tags = (0..ROWS).map(|row| (label_of(row), time_of(row)));
        let parts = [Stored::open(write_tagged(vectors, tags, Threads::new(2)).into()).unwrap()];
        let index = &parts[0].index;
        for (rows, only_web) in [(ROWS / 4 * 3, false), (ROWS / 30, false), (ROWS / 30, true), (15, false)] {
            // The range begins at a row's time and ends just before another's.
            let times = time_of(1_001)..=time_of(1_001) + rows as i64 * SECOND - 1;
            let is_within = |row: u32| times.contains(&time_of(row as usize));
            let keep = |row: usize| is_within(row as u32) && (!only_web || label_of(row) == "web");
            let labels = only_web.then_some([false, true].as_slice());
            let indexes = [SearchedIndex { labels, times: Some(&times), ..SearchedIndex::new(0, index) }];
            let recalls = LARGE.queries.iter().map(|(query, _)| {
                let request = request(query, Metric::Cosine);
                let search = ClusteredSearch::new(&indexes, None, &request).unwrap();
                let (found, _) =
                    search.run(&Source(&parts, Access::Resident, &|_| false, &is_within)).unwrap();
                let found: Vec<_> = found.iter().map(|candidate| candidate.row as usize).collect();
                LARGE.corpus.recall(&request, keep, &found)
            });
            let recall = recalls.sum::<f64>() / QUERIES as f64;
            assert!(recall >= RECALL_MIN, "{rows} rows, {only_web}, {has_unset_clocks}: recall {recall}");
        }
    }
}

#[test]
fn lists_of_deleted_rows_do_not_end_a_search_with_a_distance_threshold() {
    let request =
        ClusteredRequest { within: Some(1.0), recall: 0.5, ..request(&LARGE.queries[0].0, Metric::Cosine) };
    let limit = LARGE.queries[0].1[ROWS / 3];
    let is_deleted =
        |row: u32| distance(Metric::Cosine, request.vector, &LARGE.corpus.vectors[row as usize]) < limit;
    let indexes = [SearchedIndex::new(0, &LARGE.corpus.parts[0].index)];
    let search = ClusteredSearch::new(&indexes, None, &request).unwrap();
    let (found, _) =
        search.run(&Source(&LARGE.corpus.parts, Access::Resident, &is_deleted, &|_| true)).unwrap();
    assert!(found.len() >= LIMIT && !found.iter().any(|candidate| is_deleted(candidate.row)), "{found:?}");
}

#[test]
fn large_index_keeps_the_rows_just_below_a_distance_threshold() {
    let (mut found, mut total) = (0.0, 0.0);
    for (vector, scanned) in &LARGE.queries {
        let within = Some(scanned[9].midpoint(scanned[10]) as f32);
        let request = ClusteredRequest { within, limit: 100, ..request(vector, Metric::Cosine) };
        let (rows, _) = LARGE.corpus.search(&request, |_| true, Access::Resident).unwrap();
        found += LARGE.corpus.recall_of(&ClusteredRequest { limit: 10, ..request }, scanned, &rows);
        total += 1.0;
    }
    assert!(found / total >= 0.99, "{found} of {total}");
}

#[test]
fn search_continues_through_lists_of_near_duplicates() {
    let mut random = Rng::new(5);
    let template = random.vector(64);
    let mut duplicate = || template.iter().map(|element| element + 0.1 * random.signed()).collect::<Vec<_>>();
    let corpus = Corpus::new((0..24_000).map(|_| duplicate()).collect(), 1);
    let mut sum = 0.0;
    for vector in (0..QUERIES).map(|_| duplicate()) {
        let request = request(&vector, Metric::Cosine);
        let (rows, _) = corpus.search(&request, |_| true, Access::Resident).unwrap();
        sum += corpus.recall_of(&request, &corpus.scan(&request, |_| true), &rows);
    }
    assert!(sum / QUERIES as f64 >= 0.95, "{sum} of {QUERIES}");
}

#[test]
fn index_with_too_many_or_missing_labels_has_none() {
    let vectors = grouped(3, 4);
    let has_labels = |labels: &[String]| {
        Stored::open(write_labelled(&vectors, labels, Threads::new(1)).into())
            .unwrap()
            .index
            .labels()
            .is_some()
    };
    assert!(has_labels(&["a", "b", "a"].map(String::from)));
    assert!(!has_labels(&["a", "b"].map(String::from)));
    assert!(!has_labels(&["a", "b", "c"].map(|name| name.repeat(400_000))));
}

#[test]
fn a_large_index_finds_vectors_of_different_lengths_by_every_metric() {
    for metric in [Metric::L2, Metric::InnerProduct] {
        let recalls = LARGE.queries[..10].iter().map(|(query, _)| {
            let request = request(query, metric);
            LARGE.corpus.recall(
                &request,
                |_| true,
                &LARGE.corpus.search(&request, |_| true, Access::Resident).unwrap().0,
            )
        });
        let recall = recalls.sum::<f64>() / 10.0;
        assert!(recall >= RECALL_MIN, "{metric:?}: recall {recall}");
    }
}

#[test]
fn the_candidates_do_not_depend_on_what_is_in_memory() {
    assert_access_does_not_matter(&LARGE.corpus);
}

#[test]
fn many_small_indexes_have_the_recall_of_a_large_one() {
    let (mut corpus, large) = (Corpus::new(LARGE.corpus.vectors.clone(), 24), measure(&LARGE.corpus, 0.98).0);
    let mut groups = RouterGroups::default();
    // No router, a new one that lacks four indexes, and one that gains those and loses another.
    for members in [0..0, 0..20, 1..24] {
        let indexes: Vec<_> = members.clone().map(|id| (id as u64, &corpus.parts[id].index)).collect();
        let (router, next) = SharedRouter::build(&indexes, &groups, Threads::new(2)).unzip();
        assert_eq!(router.is_some(), !members.is_empty());
        (corpus.router, groups) = (router, next.unwrap_or_default());
        let (recall, rows, _) = measure(&corpus, 0.98);
        assert!(
            recall >= RECALL_MIN.max(large - 0.015) && rows < ROWS / 2,
            "router over {members:?}: recall {recall} from {rows} rows"
        );
        assert_access_does_not_matter(&corpus);

        // The filter excludes whole indexes, whose lists are still in the router.
        let (request, keep) = (request(&LARGE.queries[0].0, Metric::Cosine), |row: usize| row >= ROWS / 2);
        assert!(
            corpus.recall(&request, keep, &corpus.search(&request, keep, Access::Resident).unwrap().0) >= 0.9
        );
    }
}

#[test]
fn shared_router_reaches_every_list_once() {
    let mut corpus = Corpus::new(LARGE.corpus.vectors.clone(), 24);
    let indexes: Vec<_> = (0..).zip(corpus.parts.iter().map(|part| &part.index)).skip(2).collect();
    corpus.router = SharedRouter::build(&indexes, &RouterGroups::default(), Threads::new(2)).unzip().0;
    assert!(corpus.router.is_some());
    // The lengths differ, so this metric scans all lists.
    let request = request(&LARGE.queries[0].0, Metric::L2);
    let (_, work) = corpus.search(&request, |_| true, Access::Resident).unwrap();
    assert_eq!(work.rows_scanned, ROWS as u64);
}

#[test]
fn outliers_are_found_by_queries_far_from_their_group() {
    const DIMENSION: usize = 64;
    let (mut vectors, mut random) = (grouped(ROWS, DIMENSION), Rng::new(7));
    let directions: Vec<Vec<f32>> =
        (0..60).map(|_| (0..DIMENSION).map(|_| random.signed()).collect()).collect();
    // Each direction is a rare error that some rows of any group contain.
    for (vector, direction) in vectors.iter_mut().step_by(30).zip(directions.iter().cycle()) {
        let length = vector.iter().map(|element| element * element).sum::<f32>().sqrt();
        vector.iter_mut().zip(direction).for_each(|(element, other)| *element += 0.18 * length * other);
    }
    let corpus = Corpus::new(vectors, 1);
    let recalls = directions.iter().map(|direction| {
        let request = ClusteredRequest { recall: 0.9, ..request(direction, Metric::Cosine) };
        corpus.recall(&request, |_| true, &corpus.search(&request, |_| true, Access::Resident).unwrap().0)
    });
    let recall = recalls.sum::<f64>() / directions.len() as f64;
    assert!(recall >= 0.9, "recall {recall}");
}

#[test]
fn small_indexes_of_any_dimension_and_metric_find_all_nearest_rows() {
    for (dimension, rows) in [(1, 300), (3, 300), (100, 300), (384, 150), (1_000, 100), (4_096, 60)] {
        let mut vectors = grouped(rows + 2, dimension);
        let (queries, corpus) = (vectors.split_off(rows), Corpus::new(vectors, 1));
        for request in queries.iter().flat_map(|query| METRICS.map(|metric| request(query, metric))) {
            let (found, _) = corpus.search(&request, |_| true, Access::Local).unwrap();
            let case = format!("{dimension} dimensions, {:?}, {} candidates", request.metric, found.len());
            assert!(corpus.recall(&request, |_| true, &found) >= 1.0, "{case}");
            // In one dimension, most cosines are equal.
            assert!(
                found.len() < rows * 2 / 3 || (dimension, request.metric) == (1, Metric::Cosine),
                "{case}"
            );
        }
    }
}

#[test]
fn a_distance_threshold_keeps_the_rows_below_it() {
    let corpus = Corpus::new(grouped(600, 40), 2);
    for metric in METRICS {
        let nearest = request(&corpus.vectors[5], metric);
        let scanned = corpus.scan(&nearest, |_| true);
        for (below, limit) in [(3, LIMIT), (50, LIMIT), (50, 600)] {
            let request = ClusteredRequest {
                within: Some(scanned[below - 1].midpoint(scanned[below]) as f32),
                limit,
                ..nearest
            };
            let (found, _) = corpus.search(&request, |_| true, Access::Resident).unwrap();
            assert!(
                corpus.recall_of(&request, &scanned, &found) >= 1.0 && found.len() < 200,
                "{metric:?}, {below} rows: {found:?}"
            );
        }
        let request = ClusteredRequest { within: Some(scanned[0] as f32 - 5.0), ..nearest };
        assert!(
            corpus.search(&request, |_| true, Access::Resident).unwrap().0.len()
                <= usize::from(metric == Metric::L2),
            "{metric:?}"
        );
    }
}

#[test]
fn equal_vectors_fill_the_limit_and_do_not_hide_a_nearer_one() {
    let mut vectors = vec![vec![1.0, 2.0, 3.0]; 1_000];
    vectors[123] = vec![1.0, 2.1, 3.0];
    let corpus = Corpus::new(vectors, 1);
    for metric in METRICS {
        let (found, _) =
            corpus.search(&request(&corpus.vectors[123], metric), |_| true, Access::Resident).unwrap();
        assert!(found.contains(&123) && found.len() >= LIMIT, "{metric:?}: {found:?}");
        let request = request(&corpus.vectors[0], metric);
        assert!(
            corpus.recall(
                &request,
                |_| true,
                &corpus.search(&request, |_| true, Access::Resident).unwrap().0
            ) >= 1.0,
            "{metric:?}"
        );
    }
}

#[test]
fn a_search_may_have_fewer_rows_than_its_limit() {
    let corpus = Corpus::new(vec![vec![1.0, 2.0]], 1);
    let request = request(&[-1.0, 0.5], Metric::Cosine);
    assert_eq!(corpus.search(&request, |_| true, Access::Remote).unwrap().0, [0]);
    assert!(corpus.search(&request, |_| false, Access::Remote).unwrap().0.is_empty());
    assert!(
        corpus
            .search(&ClusteredRequest { limit: 0, ..request }, |_| true, Access::Remote)
            .unwrap()
            .0
            .is_empty()
    );
}

#[test]
fn invalid_vectors_and_requests_are_rejected() {
    let builder = || ClusteredBuilder::new(space(2, Metric::Cosine), 0);
    assert!(matches!(builder().finish(Threads::new(1)), Err(VectorError::Request { .. })));
    let [two, three] = [2, 3].map(|dimension| Corpus::new(grouped(5, dimension), 1));
    for vector in [&[0.0, 0.0][..], &[f32::NAN, 1.0], &[f32::INFINITY, 1.0], &[1.0]] {
        assert!(matches!(builder().extend(vector), Err(VectorError::Input { .. })), "{vector:?}");
        assert!(
            matches!(
                two.search(&request(vector, Metric::Cosine), |_| true, Access::Local),
                Err(VectorError::Query { .. })
            ),
            "{vector:?}"
        );
    }
    let valid = request(&[1.0, 1.0], Metric::Cosine);
    let indexes = [(0, &two), (1, &three)].map(|(id, corpus)| SearchedIndex::new(id, &corpus.parts[0].index));
    for (indexes, within) in [(&indexes[..0], None), (&indexes[..], None), (&indexes[..1], Some(f32::NAN))] {
        assert!(matches!(
            ClusteredSearch::new(indexes, None, &ClusteredRequest { within, ..valid }),
            Err(VectorError::Request { .. })
        ));
    }
}

#[test]
fn bytes_and_candidates_do_not_depend_on_threads_or_kernel_level() {
    let corpus = Corpus::new(grouped(400, 100), 1);
    let search = || {
        METRICS.map(|metric| {
            corpus.search(&request(&corpus.vectors[9], metric), |_| true, Access::Resident).unwrap()
        })
    };
    let expected = search();
    for threads in [1, 3, 16] {
        assert!(write(&corpus.vectors, Threads::new(threads)) == corpus.parts[0].bytes, "{threads} threads");
    }
    // The level also changes for concurrent tests, whose results do not depend on it either.
    for level in KernelLevel::available() {
        force_level(Some(level)).unwrap();
        let (bytes, found) = (write(&corpus.vectors, Threads::new(1)), search());
        force_level(None).unwrap();
        assert!(bytes == corpus.parts[0].bytes, "{level:?}");
        assert_eq!(found, expected, "{level:?}");
    }
}
