//! The query vector and its distance function.

use siltstone_vector::{Metric, kernels};

/// A query vector and a metric. This is the only definition of distance, wherever a row is stored (RK-1).
#[derive(Clone, PartialEq, Debug)]
pub(super) struct VectorTarget {
    values: Vec<f32>,
    length: f64,
    metric: Metric,
}

/// The number of independent accumulators, which break the loop's dependency chain.
const LANES: usize = 8;

impl VectorTarget {
    /// Creates a target from a query vector.
    #[must_use]
    pub(super) fn new(values: Vec<f32>, metric: Metric) -> Self {
        let length = dot(&values, &values).sqrt();
        Self { values, length, metric }
    }

    /// The query vector.
    #[must_use]
    pub(super) fn values(&self) -> &[f32] {
        &self.values
    }

    /// The distance metric.
    #[must_use]
    pub(super) const fn metric(&self) -> Metric {
        self.metric
    }

    /// Returns the distance to a vector, where smaller is more similar: 1 − cosine, the Euclidean distance,
    /// or the negated inner product.
    #[must_use]
    pub(super) fn distance(&self, vector: &[f32]) -> f32 {
        kernels::active().vectorized(
            #[inline(always)]
            || self.portable_distance(vector),
        )
    }

    #[inline(always)]
    fn portable_distance(&self, vector: &[f32]) -> f32 {
        match self.metric {
            Metric::Cosine => {
                let lengths = self.length * dot(vector, vector).sqrt();
                // Clamp, so that rounding cannot rank another vector closer than an identical one.
                if lengths == 0.0 {
                    1.0
                } else {
                    (1.0 - dot(&self.values, vector) / lengths).clamp(0.0, 2.0) as f32
                }
            }
            Metric::InnerProduct => (0.0 - dot(&self.values, vector)) as f32,
            Metric::L2 => {
                sum_of(&self.values, vector, |left, right| (left - right) * (left - right)).sqrt() as f32
            }
        }
    }
}

#[inline(always)]
fn dot(left: &[f32], right: &[f32]) -> f64 {
    sum_of(left, right, |left, right| left * right)
}

#[inline(always)]
fn sum_of<F>(left: &[f32], right: &[f32], term: F) -> f64
where
    F: Fn(f64, f64) -> f64,
{
    let mut sums = [0.0; LANES];
    let ((left, left_rest), (right, right_rest)) = (left.as_chunks::<LANES>(), right.as_chunks::<LANES>());
    let rest = left_rest.iter().zip(right_rest);
    // Fixed lengths let the compiler vectorize the loop.
    for (left, right) in left.iter().zip(right) {
        for lane in 0..LANES {
            sums[lane] += term(f64::from(left[lane]), f64::from(right[lane]));
        }
    }
    for (sum, (left, right)) in sums.iter_mut().zip(rest) {
        *sum += term(f64::from(*left), f64::from(*right));
    }
    sums.iter().sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_match_their_definitions() {
        let vector = [3.0, 0.0, 4.0];
        let distance = |metric, other: [f32; 3]| VectorTarget::new(vector.to_vec(), metric).distance(&other);
        assert_eq!(distance(Metric::Cosine, [6.0, 0.0, 8.0]), 0.0);
        assert_eq!(distance(Metric::Cosine, [-3.0, 0.0, -4.0]), 2.0);
        assert_eq!(distance(Metric::Cosine, [0.0, 1.0, 0.0]), 1.0);
        assert_eq!(distance(Metric::L2, [3.0, 12.0, 9.0]), 13.0);
        assert_eq!(distance(Metric::InnerProduct, [1.0, 5.0, 2.0]), -11.0);
        let long: Vec<f32> = (0..1_001).map(|number| (number % 7) as f32).collect();
        let expected: f32 = long.iter().map(|number| number * number).sum();
        assert_eq!(VectorTarget::new(long.clone(), Metric::InnerProduct).distance(&long), -expected);
    }
}
