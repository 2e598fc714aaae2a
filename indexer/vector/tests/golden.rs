//! Golden indexes of each clustered version. Later binaries must read them and return the same results.

use crate::common::clustered::{Access, Corpus, Stored, request, write_labelled};
use crate::common::{log_vectors, space};
use siltstone_testkit::Rng;
use siltstone_vector::{Metric, Threads};
use std::path::PathBuf;

const DIMENSION: usize = 20;

/// The vectors that the golden files were written from.
fn vectors() -> Vec<Vec<f32>> {
    log_vectors(&mut Rng::new(11), 150, DIMENSION)
}

fn path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

fn open(name: &str) -> Stored {
    let bytes = std::fs::read(path(name)).unwrap_or_else(|error| panic!("read {name}: {error}"));
    Stored::open(bytes.into()).expect("an index")
}

#[test]
fn indexes_of_each_version_are_searched() {
    ["clustered-v2.bin", "clustered-v3.bin"].map(open).into_iter().for_each(assert_finds_nearest_rows);
}

fn assert_finds_nearest_rows(golden: Stored) {
    assert_eq!((golden.index.space(), golden.index.rows()), (&space(DIMENSION, Metric::Cosine), 150));
    let corpus = Corpus { vectors: vectors(), parts: vec![golden], router: None };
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
}

#[test]
fn version_2_indexes_are_written_unchanged() {
    assert_eq!(open("clustered-v2.bin").bytes, write_labelled(&vectors(), &[], Threads::new(1)));
}

#[test]
fn version_3_indexes_are_read_and_written_unchanged() {
    let names = ["web", "", "größe"];
    let labels: Vec<_> = (0..150).map(|row| names[row % 3].to_owned()).collect();
    let written = write_labelled(&vectors(), &labels, Threads::new(1));
    if std::env::var_os("SILTSTONE_BLESS").is_some() {
        std::fs::write(path("clustered-v3.bin"), &written).expect("write the golden file");
    }
    let golden = open("clustered-v3.bin");
    let stored = golden.index.labels().expect("labels");
    assert_eq!(stored.names(), names);
    assert!((0..150).all(|row| stored.is_selected(&[false, true, false], row) == (row % 3 == 1)));
    let times = golden.index.times().expect("times");
    let within = (64..70).map(|row| times.is_within(row, &(65_500_000..=68_500_000)).unwrap());
    assert_eq!(Vec::from_iter(within), [false, false, true, true, true, false]);
    assert_eq!(golden.bytes, written, "a builder gives the same bytes on every machine");
}
