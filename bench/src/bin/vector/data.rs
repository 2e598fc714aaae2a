//! The vectors, queries and exact results that `bench/peers/vector.py` writes.

use anyhow::Context;
use half::f16;
use half::slice::HalfFloatSliceExt;
use std::path::Path;

// These must match `bench/peers/vector.py`.
pub(crate) const DIMENSION: usize = 384;
pub(crate) const LIMIT: usize = 10;
pub(crate) const RECALL: f64 = 0.98;
pub(crate) const ROUNDS: usize = 3;
pub(crate) const KINDS: [&str; 3] = ["shards", "lines", "questions"];
/// The fraction of the rows that each filter keeps.
pub(crate) const SHARES: [f32; 5] = [1.0, 0.5, 0.1, 0.01, 0.001];

/// A vector as little-endian half-precision numbers.
pub(crate) type HalfVector = [u8; 2 * DIMENSION];

/// The queries of one kind.
pub(crate) struct Workload {
    pub(crate) kind: &'static str,
    /// Concatenated unit vectors.
    queries: Vec<f32>,
    /// For each filter and query, the largest cosine distance that counts as a true neighbour.
    bounds: Vec<f32>,
}

impl Workload {
    pub(crate) fn query_count(&self) -> usize {
        self.queries.len() / DIMENSION
    }

    /// Returns each query with its distance bound under a filter, which is a position in [`SHARES`].
    pub(crate) fn queries(&self, filter: usize) -> impl Iterator<Item = (&[f32; DIMENSION], &f32)> {
        self.queries.as_chunks().0.iter().zip(&self.bounds[filter * self.query_count()..])
    }
}

/// The input of the benchmark.
pub(crate) struct Data {
    vectors: Vec<u8>,
    pub(crate) inverse_norms: Vec<f32>,
    /// A random number from 0 to 1 for each row.
    draws: Vec<f32>,
    pub(crate) workloads: Vec<Workload>,
}

impl Data {
    pub(crate) fn read(directory: &Path) -> anyhow::Result<Self> {
        let read = |name: &str| {
            std::fs::read(directory.join(name)).with_context(|| format!("failed to read {name}"))
        };
        let floats = |name: &str| {
            anyhow::Ok(read(name)?.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect::<Vec<_>>())
        };
        let workload = |kind| {
            anyhow::Ok(Workload {
                kind,
                queries: floats(&format!("{kind}.f32"))?,
                bounds: floats(&format!("{kind}-bounds.f32"))?,
            })
        };
        let vectors = read("vectors.f16")?;
        let inverse_norm =
            |vector: &HalfVector| dot(&to_floats(std::slice::from_ref(vector)), vector).sqrt().recip();
        Ok(Self {
            inverse_norms: vectors.as_chunks().0.iter().map(inverse_norm).collect(),
            vectors,
            draws: floats("draws.f32")?,
            workloads: KINDS.into_iter().map(workload).collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn vectors(&self) -> &[HalfVector] {
        self.vectors.as_chunks().0
    }

    /// Returns the bitmap of a filter, or `None` if it keeps all rows.
    pub(crate) fn bitmap(&self, filter: usize) -> Option<Vec<u64>> {
        let word = |draws: &[f32]| {
            draws.iter().rev().fold(0, |word, draw| word << 1 | u64::from(*draw < SHARES[filter]))
        };
        (SHARES[filter] < 1.0).then(|| self.draws.chunks(64).map(word).collect())
    }
}

/// Converts vectors to concatenated single-precision numbers.
pub(crate) fn to_floats(vectors: &[HalfVector]) -> Vec<f32> {
    vectors
        .as_flattened()
        .as_chunks()
        .0
        .iter()
        .copied()
        .map(f16::from_le_bytes)
        .collect::<Vec<_>>()
        .to_f32_vec()
}

/// The dot product, summed in lanes so that it vectorizes.
pub(crate) fn dot(query: &[f32], vector: &HalfVector) -> f32 {
    let mut sums = [0.0; 16];
    let mut row = [0.0; DIMENSION];
    let halves: [f16; DIMENSION] = std::array::from_fn(|at| f16::from_le_bytes(vector.as_chunks().0[at]));
    halves.convert_to_f32_slice(&mut row);
    for (left, right) in query.as_chunks::<16>().0.iter().zip(row.as_chunks::<16>().0) {
        sums = std::array::from_fn(|lane| sums[lane] + left[lane] * right[lane]);
    }
    sums.iter().sum()
}
