//! Both backends against a plain loop. CUDA runs on `kernels/emulator.cpp`;
//! `SILTSTONE_CUDA_DRIVER=libcuda.so.1` runs it on a GPU.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use siltstone_core::NamespaceId;
use siltstone_vector::gpu::{Backend, CpuBackend, CudaBackend, GpuError};
use siltstone_vector::{CodeSet, Metric, Shortlist, VectorSpace};
use std::process::Command;
use std::sync::LazyLock;

/// Building the emulator also checks that the embedded PTX matches the source and assembles for common GPU
/// architectures.
static DRIVER: LazyLock<String> = LazyLock::new(|| {
    let emulator = concat!(env!("CARGO_TARGET_TMPDIR"), "/cuda-emulator.so");
    let built = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/cuda/build"))
        .args(["--check", "--emulator", emulator])
        .status();
    assert!(built.unwrap().success());
    std::env::var("SILTSTONE_CUDA_DRIVER").unwrap_or_else(|_| emulator.to_owned())
});

fn random(rng: &mut StdRng, count: usize, dimension: usize) -> Vec<Vec<f32>> {
    (0..count).map(|_| (0..dimension).map(|_| rng.random_range(-1.0..1.0)).collect()).collect()
}

fn coded(rows: &[Vec<f32>], dimension: usize) -> CodeSet {
    let mut set = CodeSet::new(
        VectorSpace::new(NamespaceId(1), "text", dimension, Metric::Cosine).unwrap(),
        rows.len(),
    );
    set.extend(&rows.concat()).unwrap();
    set
}

fn distance(left: &[f32], right: &[f32]) -> f32 {
    let dot = |left: &[f32], right: &[f32]| {
        left.iter().zip(right).map(|(left, right)| f64::from(*left) * f64::from(*right)).sum::<f64>()
    };
    (1.0 - dot(left, right) / (dot(left, left) * dot(right, right)).sqrt()) as f32
}

/// Returns the shortlists, on which both backends must agree.
fn search(cuda: &mut CudaBackend, key: u64, set: &CodeSet, queries: &[Shortlist]) -> Vec<Vec<u32>> {
    let [on_cuda, on_cpu] = [cuda as &mut dyn Backend, &mut CpuBackend].map(|backend| {
        let mut queries = queries.to_vec();
        backend.search(key, set.table(), &mut queries).unwrap();
        queries.into_iter().map(Shortlist::finish).collect::<Vec<_>>()
    });
    assert!(on_cuda == on_cpu, "the backends differ on table {key}");
    on_cuda.iter().map(|found| found.iter().map(|(row, _)| *row).collect()).collect()
}

#[test]
fn shortlists_are_short_and_contain_brute_force_nearest() {
    let (mut cuda, mut rng) = (CudaBackend::open(&DRIVER).unwrap(), StdRng::seed_from_u64(1));
    for (key, (count, dimension, batch)) in
        (0..).zip([(0, 8, 1), (1, 1, 3), (257, 65, 130), (5_003, 384, 17), (70_001, 12, 16)])
    {
        let rows = random(&mut rng, count, dimension);
        let set = coded(&rows, dimension);
        let (mut queries, mut expected) = (Vec::new(), Vec::new());
        for (number, vector) in random(&mut rng, batch, dimension).iter().enumerate() {
            let (limit, within) = ([10, 1, 100, 0, 10][number % 5], (number % 3 == 1).then_some(0.87));
            let filter = (number % 2 == 1)
                .then(|| (0..rng.random_range(0..=count / 6)).map(|_| rng.random()).collect::<Vec<u8>>());
            let is_left = |row: &usize| {
                filter
                    .as_ref()
                    .is_none_or(|bits| bits.get(row / 8).is_some_and(|byte| byte & (1 << (row % 8)) != 0))
            };
            let mut nearest: Vec<_> =
                (0..count).filter(is_left).map(|row| (distance(vector, &rows[row]), row as u32)).collect();
            nearest.sort_by(|left, right| left.0.total_cmp(&right.0));
            expected.push((nearest, limit, within.unwrap_or(f32::INFINITY)));
            queries.push(Shortlist::new(set.space(), vector, limit, within, filter).unwrap());
        }
        for (found, (nearest, limit, within)) in search(&mut cuda, key, &set, &queries).iter().zip(expected) {
            assert!(
                nearest.iter().take(limit).all(|(distance, row)| *distance >= within || found.contains(row)),
                "table {key}: a row is missing"
            );
            assert!(
                found.iter().all(|row| nearest.iter().take(4 * limit + 20).any(|near| near.1 == *row)),
                "table {key}: a row is needless"
            );
        }
    }
}

#[test]
fn equal_rows_are_kept_despite_match_buffer_overflow() {
    let set = coded(&vec![vec![1.0, 2.0, 3.0]; 6_000], 3);
    let queries = vec![Shortlist::new(set.space(), &[3.0, 2.0, 1.0], 5, None, None).unwrap(); 128];
    assert!(
        search(&mut CudaBackend::open(&DRIVER).unwrap(), 0, &set, &queries)
            .iter()
            .all(|found| found.iter().copied().eq(0..6_000))
    );
}

#[test]
fn tables_are_swapped_when_device_memory_is_short() {
    let (mut cuda, mut rng) = (CudaBackend::open(&DRIVER).unwrap(), StdRng::seed_from_u64(2));
    let rows = [(); 3].map(|()| random(&mut rng, 120_000, 8));
    let sets = rows.each_ref().map(|rows| coded(rows, 8));
    for key in [0, 1, 0, 2, 1, 0] {
        let set = &sets[key as usize];
        let query = Shortlist::new(set.space(), &rows[key as usize][77_777], 1, None, None).unwrap();
        assert!(search(&mut cuda, key, set, &[query])[0].contains(&77_777));
    }
}

#[test]
fn a_missing_driver_is_an_error_that_names_it() {
    assert!(matches!(CudaBackend::open("libcuda-absent.so"),
            Err(GpuError::Driver(reason)) if reason.contains("libcuda-absent.so")));
}
