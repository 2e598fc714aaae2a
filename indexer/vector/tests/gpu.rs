//! Every backend against a plain loop. CUDA runs on `cuda/emulator.cpp`; `SILTSTONE_CUDA_DRIVER=libcuda.so.1`
//! runs it on a GPU, with the kernels for old devices too.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use siltstone_core::{CommitIndex, NamespaceId, VectorIndexId};
use siltstone_vector::gpu::{
    BackendKind, CodedRows, GpuError, PartKey, SearchedPart, Shortlist, TableQuery, TableSearch, VectorTable,
};
use std::collections::BTreeSet;
use std::process::Command;
use std::sync::LazyLock;

/// Building the emulator also checks that the embedded PTX matches the source and assembles for common GPU
/// architectures.
static EMULATOR: LazyLock<&str> = LazyLock::new(|| {
    let emulator = concat!(env!("CARGO_TARGET_TMPDIR"), "/cuda-emulator.so");
    let built = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/cuda/build"))
        .args(["--check", "--emulator", emulator])
        .status();
    assert!(built.unwrap().success());
    emulator
});

fn tables() -> Vec<VectorTable> {
    let mut tables = match std::env::var("SILTSTONE_CUDA_DRIVER") {
        Ok(driver) => Vec::from([75, u32::MAX].map(|max| VectorTable::open_cuda(&driver, max).unwrap())),
        Err(_) => vec![VectorTable::open_cuda(&EMULATOR, u32::MAX).unwrap()],
    };
    tables.push(VectorTable::open(BackendKind::Cpu, 1 << 30).unwrap());
    tables
}

struct TestPart {
    key: PartKey,
    vectors: Vec<Vec<f32>>,
    times: Vec<i64>,
    visible: Vec<u64>,
}

impl TestPart {
    fn new(number: u32, vectors: Vec<Vec<f32>>) -> Self {
        let key = PartKey { namespace: NamespaceId(number / 2), index: VectorIndexId(number.into()) };
        let visible = vec![u64::MAX; vectors.len().div_ceil(64)];
        Self { key, times: (0..vectors.len() as i64).collect(), vectors, visible }
    }

    fn add_to(&self, table: &mut VectorTable) {
        let dimension = self.vectors[0].len();
        table.create(self.key, self.vectors.len() as u32, dimension).unwrap();
        for (vectors, times) in self.vectors.chunks(1_500).zip(self.times.chunks(1_500)) {
            table
                .append(self.key, &CodedRows::encode(dimension, &vectors.concat(), times.into()).unwrap())
                .unwrap();
        }
        table.set_visible(self.key, self.visible.clone(), CommitIndex(5)).unwrap();
    }
}

fn random(rng: &mut StdRng, dimension: usize) -> Vec<f32> {
    (0..dimension).map(|_| rng.random_range(-1.0..1.0)).collect()
}

fn near(rng: &mut StdRng, centre: &[f32], spread: f32) -> Vec<f32> {
    centre.iter().map(|element| element + spread * rng.random_range(-1.0..1.0)).collect()
}

fn distance(left: &[f32], right: &[f32]) -> f32 {
    let mut sums = [0.0_f64; 3];
    for at in 0..left.len() {
        let (a, b) = (left[at] as f64, right[at] as f64);
        sums = [sums[0] + a * b, sums[1] + a * a, sums[2] + b * b];
    }
    (1.0 - sums[0] / (sums[1] * sums[2]).sqrt()).max(0.0) as f32
}

fn search_of(vector: &[f32], limit: u32, parts: &[&TestPart]) -> TableSearch {
    TableSearch {
        query: TableQuery::new(vector).unwrap(),
        limit,
        within: None,
        times: i64::MIN..=i64::MAX,
        version: CommitIndex(5),
        parts: parts.iter().map(|part| SearchedPart { key: part.key, filter: None }).collect(),
    }
}

fn search_all(table: &mut VectorTable, mut searches: &[TableSearch]) -> Vec<Shortlist> {
    let mut shortlists = Vec::new();
    while !searches.is_empty() {
        let mut joins = table.pass_admission();
        let pass = Vec::from_iter(searches.iter().take_while(|search| joins(search)));
        shortlists.extend(table.search(&pass).unwrap());
        searches = &searches[pass.len()..];
    }
    shortlists
}

/// The rows that a search may return, nearest first.
fn brute_force(parts: &[TestPart], vector: &[f32], search: &TableSearch) -> Vec<(f32, PartKey, u32)> {
    let has = |words: &[u64], row: usize| words.get(row / 64).is_some_and(|word| word >> (row % 64) & 1 == 1);
    let mut rows = Vec::new();
    for SearchedPart { key, filter } in &search.parts {
        let part = parts.iter().find(|part| part.key == *key).unwrap();
        for (row, time) in part.times.iter().enumerate() {
            if has(&part.visible, row)
                && filter.as_ref().is_none_or(|words| has(words, row))
                && search.times.contains(time)
            {
                rows.push((distance(vector, &part.vectors[row]), *key, row as u32));
            }
        }
    }
    rows.sort_by(|left, right| left.0.total_cmp(&right.0));
    rows
}

/// Checks that a shortlist has the nearest rows with their ties, and only rows that are almost as near.
fn check(shortlist: &Shortlist, search: &TableSearch, rows: &[(f32, PartKey, u32)]) {
    let candidates = shortlist.candidates.as_ref().unwrap();
    let last = rows.get((search.limit as usize).wrapping_sub(1)).map_or(2.0, |row| row.0);
    let last = if search.limit == 0 { -1.0 } else { last.min(search.within.unwrap_or(2.0)) };
    let found = BTreeSet::from_iter(candidates.iter().map(|found| (found.part, found.row)));
    assert_eq!((found.len(), shortlist.missing.len()), (candidates.len(), 0));
    for (distance, part, row) in rows.iter().take_while(|row| row.0 <= last) {
        assert!(found.contains(&(*part, *row)), "row {row} of {part:?} at {distance} is missing");
    }
    for found in candidates {
        let row = rows.iter().find(|row| (row.1, row.2) == (found.part, found.row));
        let distance = row.unwrap_or_else(|| panic!("NS-1: {found:?} is excluded")).0;
        assert!(found.distance_min <= distance + 1e-12, "{found:?} is at {distance}");
        assert!((2.0 * distance).sqrt() < (2.0 * last).sqrt() + 5e-4, "{found:?} is needless");
    }
}

#[test]
fn shortlists_have_the_nearest_rows_of_each_search_in_a_mixed_batch() {
    let mut rng = StdRng::seed_from_u64(1);
    let mut tables = tables();
    let cases: [(&[usize], usize, usize); 6] = [
        (&[1], 1, 3),
        (&[257, 31, 64], 65, 130),
        (&[2_049, 700, 33], 384, 17),
        (&[300, 100], 4_096, 2),
        (&[900, 1, 2_100, 40], 64, 50),
        (&[70_001, 5_000], 12, 16),
    ];
    for (sizes, dimension, batch) in cases {
        let centres = [(); 3].map(|()| random(&mut rng, dimension));
        let vector = |rng: &mut StdRng| {
            let spread = [0.02, 1.0, 50.0][rng.random_range(0..3)];
            let centre = &centres[rng.random_range(0..3)];
            near(rng, centre, spread)
        };
        let mut parts = Vec::new();
        for (number, rows) in (0..).zip(sizes) {
            let mut part = TestPart::new(number, (0..*rows).map(|_| vector(&mut rng)).collect());
            part.visible.iter_mut().for_each(|word| *word = rng.random::<u64>() | rng.random::<u64>());
            part.times.iter_mut().for_each(|time| *time += rng.random_range(-40..40));
            tables.iter_mut().for_each(|table| part.add_to(table));
            parts.push(part);
        }
        let mut searches = Vec::new();
        let mut expected = Vec::new();
        for number in 0..batch {
            let query = vector(&mut rng);
            let mut searched = Vec::from_iter(parts.iter().filter(|_| number % 2 == 0 || rng.random()));
            searched.rotate_left(usize::from(number % 4 == 0));
            let mut search = search_of(&query, [10, 1, 100, 0, 10][number % 5], &searched);
            search.within = (number % 7 == 1).then_some(0.3);
            if number % 3 == 1 {
                let start = rng.random_range(0..sizes[0] as i64);
                search.times = start..=start + rng.random_range(0..3_000);
            }
            for part in search.parts.iter_mut().filter(|_| number % 4 >= 2) {
                let words = rng.random_range(0..=sizes[0] / 40);
                part.filter = rng.random_bool(0.7).then(|| (0..words).map(|_| rng.random()).collect());
            }
            expected.push(brute_force(&parts, &query, &search));
            searches.push(search);
        }
        for table in &mut tables {
            for ((shortlist, search), rows) in
                search_all(table, &searches).iter().zip(&searches).zip(&expected)
            {
                check(shortlist, search, rows);
            }
            parts.iter().for_each(|part| table.remove(part.key));
        }
    }
}

/// The high bytes cannot tell these rows apart, and the emulated device has room for 8,192 matches.
#[test]
fn near_duplicates_give_a_short_list_and_ties_do_not_fail_other_searches() {
    let mut rng = StdRng::seed_from_u64(2);
    let centre = random(&mut rng, 16);
    let similar = TestPart::new(0, (0..12_000).map(|_| near(&mut rng, &centre, 0.02)).collect());
    let parts = [
        similar,
        TestPart::new(2, vec![centre.clone(); 70_000]),
        TestPart::new(4, vec![centre.clone(); 300]),
    ];
    let searches = parts.each_ref().map(|part| search_of(&centre, 5, &[part]));
    for mut table in tables() {
        parts.iter().for_each(|part| part.add_to(&mut table));
        let found = search_all(&mut table, &searches);
        for at in [0, 2] {
            check(&found[at], &searches[at], &brute_force(&parts, &centre, &searches[at]));
        }
        assert!(found[0].candidates.as_ref().unwrap().len() < 10);
        assert_eq!(found[1].candidates, None);
    }
}

#[test]
fn parts_that_cannot_serve_a_search_are_reported_as_missing() {
    let parts = [0, 1, 2].map(|number| TestPart::new(number, vec![vec![1.0, 2.0]; 3]));
    for mut table in tables() {
        parts[0].add_to(&mut table);
        table.create(parts[1].key, 3, 2).unwrap();
        assert!(table.set_visible(parts[1].key, vec![7], CommitIndex(0)).is_err());
        assert!(table.append(parts[1].key, &CodedRows::encode(2, &[1.0; 8], vec![0; 4]).unwrap()).is_err());
        assert_eq!(table.create(parts[2].key, u32::MAX, 384), Err(GpuError::OutOfMemory));

        let all = search_of(&[1.0, 0.0], 10, &parts.each_ref());
        let older = TableSearch { version: CommitIndex(4), ..all.clone() };
        let longer = search_of(&[1.0; 3], 10, &parts.each_ref());
        let mut foreign = all.clone();
        foreign.parts[0].key.namespace = NamespaceId(9);
        let found = search_all(&mut table, &[all, older, longer, foreign]);
        let found = Vec::from_iter(found.into_iter().map(|one| (one.candidates.unwrap().len(), one.missing)));
        assert_eq!(found[0], (3, vec![1, 2]));
        assert_eq!(found[1..], vec![(0, vec![0, 1, 2]); 3]);
    }
}

#[test]
fn a_missing_driver_is_an_error_that_names_it() {
    assert!(matches!(VectorTable::open_cuda("libcuda-absent.so", u32::MAX),
            Err(GpuError::Driver(reason)) if reason.contains("libcuda-absent.so")));
}
