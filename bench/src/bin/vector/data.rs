//! The benchmark vectors: the real ones, plus synthetic ones with the same distribution.
//!
//! A synthetic vector is a real one moved up to 30 % of the way towards another (a line that shares some words), plus noise of about 3 % of its
//! length (different variables), normalized and rounded to half precision like the real ones. This makes each real line's neighbourhood denser,
//! as more of the same logs would.

use siltstone_bench::shared_data;
use siltstone_core::NamespaceId;
use siltstone_testkit::halves;
use siltstone_vector::{Metric, VectorSpace, Vectors};

pub(crate) const DIMENSION: usize = 384;

/// The maximum fraction by which a synthetic vector moves towards another vector.
const BLEND_MAX: f32 = 0.3;

/// The maximum noise per element.
const NOISE: f32 = 0.003;

/// The indexed vectors and the queries.
pub(crate) struct Data {
    pub(crate) vectors: Vec<Vec<f32>>,
    pub(crate) queries: Vec<Vec<f32>>,
    pub(crate) set: Vectors,
}

impl Data {
    /// Loads the real vectors and adds synthetic ones, up to `times` the real count in total.
    pub(crate) fn new(times: usize) -> anyhow::Result<Self> {
        let folder = shared_data()?;
        let mut vectors = halves(&folder.join("vectors.npy"), DIMENSION);
        let queries = halves(&folder.join("queries.npy"), DIMENSION);
        let real = vectors.len();
        let mut random = Random(1);
        for _ in 1..times {
            for row in 0..real {
                let other = random.next() as usize % real;
                let blend = BLEND_MAX * random.unit();
                let parts = vectors[row].iter().zip(&vectors[other]);
                let made: Vec<f32> = parts.map(|(own, other)| own * (1.0 - blend) + other * blend + NOISE * (2.0 * random.unit() - 1.0)).collect();
                vectors.push(unit(&made).into_iter().map(to_half).collect());
            }
        }
        let set = set(&vectors)?;
        Ok(Self { vectors, queries, set })
    }
}

/// A set of vectors.
pub(crate) fn set(vectors: &[Vec<f32>]) -> anyhow::Result<Vectors> {
    let mut set = Vectors::new(VectorSpace::new(NamespaceId(1), "all-minilm-l6-v2", DIMENSION, Metric::Cosine)?);
    for vector in vectors {
        set.push(vector)?;
    }
    Ok(set)
}

/// The vector at unit length.
pub(crate) fn unit(vector: &[f32]) -> Vec<f32> {
    let length = vector.iter().map(|element| element * element).sum::<f32>().sqrt();
    vector.iter().map(|element| element / length).collect()
}

/// Rounds a value of magnitude below 1 to half precision: 11 significant bits for normal values, multiples of 2^-24 for subnormals.
fn to_half(element: f32) -> f32 {
    let exponent = ((element.to_bits() >> 23 & 0xff) as i32 - 127).max(-14);
    let step = 2.0_f32.powi(exponent - 10);
    (element / step).round() * step
}

/// A seeded pseudorandom generator (SplitMix64).
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ z >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ z >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ z >> 31
    }

    fn unit(&mut self) -> f32 {
        (self.next() >> 40) as f32 / (1_u64 << 24) as f32
    }
}
