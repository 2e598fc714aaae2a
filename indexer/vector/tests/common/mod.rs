//! Shared test helpers: synthetic vectors, and an oracle that compares every vector in f64.

pub(crate) mod clustered;

use siltstone_core::NamespaceId;
use siltstone_testkit::Rng;
use siltstone_vector::{Metric, VectorSpace};

pub(crate) fn space(dimension: usize, metric: Metric) -> VectorSpace {
    VectorSpace::new(NamespaceId(7), "test-model+p1", dimension, metric).expect("a space")
}

/// Generates clustered vectors, some equal and some nearly equal, as in real logs.
pub(crate) fn log_vectors(random: &mut Rng, count: usize, dimension: usize) -> Vec<Vec<f32>> {
    let centres: Vec<_> = (0..count.div_ceil(20)).map(|_| random.vector(dimension)).collect();
    (0..count)
        .map(|_| {
            let centre = random.choose(&centres);
            let noise = random.choose(&[0.0, 0.001, 0.1]);
            centre.iter().map(|element| element + noise * random.signed()).collect()
        })
        .collect()
}

/// The distance by its definition, in f64.
pub(crate) fn distance(metric: Metric, a: &[f32], b: &[f32]) -> f64 {
    let sum =
        |f: fn(f64, f64) -> f64| a.iter().zip(b).map(|(a, b)| f(f64::from(*a), f64::from(*b))).sum::<f64>();
    let length = |v: &[f32]| v.iter().map(|e| f64::from(*e) * f64::from(*e)).sum::<f64>().sqrt();
    match metric {
        Metric::Cosine => 1.0 - sum(|a, b| a * b) / (length(a) * length(b)),
        Metric::InnerProduct => -sum(|a, b| a * b),
        Metric::L2 => sum(|a, b| (a - b) * (a - b)).sqrt(),
    }
}

/// Returns the generator and the number of rounds for a fuzz test. Like property tests, it takes both from
/// the environment.
pub(crate) fn fuzzing(default_rounds: usize) -> (Rng, usize) {
    let number = |name| std::env::var(name).ok().map(|value| value.parse::<u64>().expect("a number"));
    (
        Rng::new(number("PROPTEST_RNG_SEED").unwrap_or(1)),
        number("PROPTEST_CASES").map_or(default_rounds, |rounds| rounds as usize),
    )
}
