//! Golden indexes of each kind and format version. Later binaries must read them and return the same results.

use crate::common::clustered::{Access, Corpus, Stored, request, write, write_labelled};
use crate::common::{log_vectors, run_search, set, space};
use bytes::Bytes;
use siltstone_testkit::Rng;
use siltstone_vector::{
    BuildOptions, IndexKind, Metric, Precision, Residency, Strategy, Threads, VectorIndexRequest, Vectors,
    open_bytes, write_exact, write_hnsw,
};
use std::path::PathBuf;

const DIMENSION: usize = 20;

/// The vectors that the golden files were written from.
fn vectors() -> Vec<Vec<f32>> {
    log_vectors(&mut Rng::new(11), 150, DIMENSION)
}

fn read(name: &str, written: &[u8]) -> Bytes {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    if std::env::var_os("SILTSTONE_BLESS").is_some() {
        std::fs::write(&path, written).expect("write the golden file");
    }
    std::fs::read(&path).unwrap_or_else(|error| panic!("read {}: {error}", path.display())).into()
}

fn check(bytes: &Bytes, set: &Vectors, kind: IndexKind) {
    let index = open_bytes(bytes, Residency::HEAD).expect("an index");
    assert_eq!(
        (index.space(), index.rows(), index.kind(), index.precision()),
        (set.space(), 150, kind, Precision::Single)
    );
    for row in [0, 77, 149] {
        let fetched =
            index.vector_range(row).map(|range| bytes.slice(range.start as usize..range.end as usize));
        assert_eq!(Some(index.vector(row, fetched.as_ref()).expect("a vector")), set.vector(row));
        let query = set.vector(row).expect("a vector");
        let request = VectorIndexRequest::nearest(&query, 5);
        let expected = set.search(&request).expect("an answer");
        assert_eq!(run_search(index.as_ref(), bytes, &request).expect("an answer").hits, expected.hits);
        if kind == IndexKind::Hnsw {
            let forced = VectorIndexRequest { strategy: Some(Strategy::GraphUnderBitmap), ..request };
            assert_eq!(run_search(index.as_ref(), bytes, &forced).expect("an answer").hits, expected.hits);
        }
    }
}

#[test]
fn version_1_indexes_are_read_and_written_unchanged() {
    let set = set(DIMENSION, Metric::Cosine, &vectors());
    let exact = write_exact(&set);
    let golden = read("exact-v1.bin", &exact);
    check(&golden, &set, IndexKind::Exact);
    assert_eq!(golden, exact, "a writer gives the same bytes on every machine");

    let hnsw = write_hnsw(&set, &BuildOptions { degree: 4, effort: 40, ..BuildOptions::default() });
    let golden = read("hnsw-v1.bin", &hnsw);
    check(&golden, &set, IndexKind::Hnsw);
    assert_eq!(golden, hnsw, "a builder gives the same graph on every machine");
}

#[test]
fn version_2_indexes_are_read_and_written_unchanged() {
    let vectors = vectors();
    let written = write(&vectors, Threads::new(1));
    let golden = Stored::open(read("clustered-v2.bin", &written)).expect("an index");
    assert_eq!((golden.index.space(), golden.index.rows()), (&space(DIMENSION, Metric::Cosine), 150));
    let corpus = Corpus { vectors, parts: vec![golden], router: None };
    for metric in [Metric::Cosine, Metric::L2, Metric::InnerProduct] {
        for row in [0, 77, 149] {
            let request = request(&corpus.vectors[row], metric);
            let (found, _) = corpus.search(&request, |_| true, Access::Local).expect("candidates");
            assert!(
                corpus.recall(&request, |_| true, &found) >= 1.0 && found.len() < 75,
                "{metric:?}, row {row}: {found:?}"
            );
        }
    }
    assert_eq!(corpus.parts[0].bytes, written, "a builder gives the same bytes on every machine");
}

#[test]
fn version_3_indexes_are_read_and_written_unchanged() {
    let names = ["web", "", "größe"];
    let labels: Vec<_> = (0..150).map(|row| names[row % 3].to_owned()).collect();
    let written = write_labelled(&vectors(), &labels, Threads::new(1));
    let golden = Stored::open(read("clustered-v3.bin", &written)).expect("an index");
    let stored = golden.index.labels().expect("labels");
    assert_eq!(stored.names(), names);
    assert!((0..150).all(|row| stored.is_selected(&[false, true, false], row) == (row % 3 == 1)));
    assert_eq!(golden.bytes, written);
}
