//! Codes of unit vectors with 16 bits per element, and bounds on the distances between them.
//!
//! A pass reads only the high bytes. Their error is about 0.008, more than the distance between many
//! near-duplicates, so the rows that may be near enough are then compared with both bytes.
//!
//! Distances here are Euclidean, and order unit vectors like the cosine. Unlike it they obey the triangle
//! inequality, which makes the bounds tightest for the nearest rows.

use super::GpuError;
use crate::clustered::{round_within, sum_of};
use crate::codes::lanes;
use crate::kernels::{self, CODE_LANES, Lanes};
use zerocopy::{Immutable, IntoBytes};

/// The largest code. Its high byte is 127, so no high byte is −128.
const CODE_MAX: f32 = 127.0 * 256.0;

/// Bounds the rounding of a cosine that is computed from high bytes. The kernel has the same.
const COSINE_ROUNDING: f32 = 4e-6;

/// What turns the codes of a row into its vector.
#[derive(Clone, Copy, Debug, Immutable, IntoBytes)]
#[repr(C)]
pub(super) struct RowTerms {
    /// The high bytes times this are a unit vector.
    pub(super) scale: f32,
    /// Its distance from the row's.
    pub(super) error: f32,
    /// A whole code times this is the element.
    pub(super) step: f32,
}

/// Consecutive rows with their timestamps.
#[derive(Debug)]
pub struct CodedRows {
    pub(super) dimension: usize,
    pub(super) high: Vec<Lanes>,
    pub(super) low: Vec<Lanes>,
    pub(super) terms: Vec<RowTerms>,
    pub(super) times: Vec<i64>,
}

impl CodedRows {
    /// Encodes concatenated vectors, one for each timestamp.
    pub fn encode(dimension: usize, vectors: &[f32], times: Vec<i64>) -> Result<Self, GpuError> {
        if dimension == 0 || vectors.len() != times.len() * dimension {
            return Err(GpuError::Vector);
        }
        let lanes = lanes(dimension);
        let mut high = vec![Lanes::ZERO; times.len() * lanes];
        let mut low = high.clone();
        let mut terms = Vec::with_capacity(times.len());
        let mut buffers = Buffers::new(dimension);
        let outputs = high.chunks_mut(lanes).zip(low.chunks_mut(lanes));
        for (vector, (high, low)) in vectors.chunks(dimension).zip(outputs) {
            terms.push(buffers.encode(vector, high, low)?);
        }
        Ok(Self { dimension, high, low, terms, times })
    }

    /// The memory of one row.
    pub(super) const fn row_bytes(dimension: usize) -> usize {
        2 * lanes(dimension) * CODE_LANES + size_of::<RowTerms>() + size_of::<i64>()
    }
}

/// The padded unit vector, and its high bytes as numbers.
struct Buffers {
    unit: Vec<f32>,
    rounded: Vec<f32>,
}

impl Buffers {
    fn new(dimension: usize) -> Self {
        let unit = vec![0.0; lanes(dimension) * CODE_LANES];
        Self { rounded: unit.clone(), unit }
    }

    fn encode(
        &mut self,
        vector: &[f32],
        high: &mut [Lanes],
        low: &mut [Lanes],
    ) -> Result<RowTerms, GpuError> {
        let Self { unit, rounded } = self;
        kernels::active().vectorized(
            #[inline(always)]
            || {
                // The bits of magnitudes order like their values, and those of a NaN are the largest.
                let largest = vector.iter().fold(0, |bits, element| element.abs().to_bits().max(bits));
                let largest = f32::from_bits(largest);
                if !(1e-30..1e30).contains(&largest) {
                    return Err(GpuError::Vector);
                }
                let per_largest = 1.0 / largest;
                unit.iter_mut().zip(vector).for_each(|(place, element)| *place = element * per_largest);
                let per_length = 1.0 / sum_of(unit, unit, |a, b| a * b).sqrt();
                let numbers = unit.as_chunks_mut::<CODE_LANES>().0.iter_mut();
                let numbers = numbers.zip(rounded.as_chunks_mut::<CODE_LANES>().0);
                for ((unit, rounded), (high, low)) in numbers.zip(high.iter_mut().zip(low)) {
                    for at in 0..CODE_LANES {
                        let code = round_within(unit[at] * CODE_MAX, -CODE_MAX, CODE_MAX);
                        let upper = (code + 128) >> 8;
                        high.0[at] = upper as i8;
                        low.0[at] = code as i8;
                        rounded[at] = upper as f32;
                        unit[at] *= per_length;
                    }
                }
                let scale = 1.0 / sum_of(rounded, rounded, |a, b| a * b).sqrt();
                let error = sum_of(unit, rounded, |a, b| (a - b * scale).powi(2)).sqrt();
                let error = error + Precision::of(vector.len()).sum_error;
                Ok(RowTerms { scale, error, step: per_length / CODE_MAX })
            },
        )
    }
}

/// The error of a distance that is computed from both bytes.
#[derive(Clone, Copy)]
pub(super) struct Precision {
    /// As a multiple of the row's step. Each element is off by at most half a step.
    pub(super) step_error: f32,
    /// The rounding of lengths and sums, as a multiple of 1 + the distance. Sums have 16 accumulators, or
    /// add 16 elements at a time.
    pub(super) sum_error: f32,
}

impl Precision {
    #[inline(always)]
    pub(super) fn of(dimension: usize) -> Self {
        let dimension = dimension as f32;
        Self { step_error: 0.52 * dimension.sqrt(), sum_error: (dimension / 8.0 + 32.0) * f32::EPSILON }
    }
}

/// A query vector.
#[derive(Clone, Debug)]
pub struct TableQuery {
    pub(super) dimension: usize,
    /// Padded like the codes.
    pub(super) unit: Vec<f32>,
    pub(super) high: Vec<Lanes>,
    pub(super) terms: RowTerms,
}

impl TableQuery {
    /// Encodes a query vector.
    pub fn new(vector: &[f32]) -> Result<Self, GpuError> {
        let mut buffers = Buffers::new(vector.len());
        let mut high = vec![Lanes::ZERO; lanes(vector.len())];
        let mut low = high.clone();
        let terms = buffers.encode(vector, &mut high, &mut low)?;
        Ok(Self { dimension: vector.len(), unit: buffers.unit, high, terms })
    }

    /// Whether the high bytes of a row allow it to be within a radius.
    #[inline]
    pub(super) fn may_reach(&self, high: &[Lanes], row: RowTerms, radius: f32) -> bool {
        let cosine = kernels::active().dot_codes(&self.high, high) as f32 * row.scale * self.terms.scale;
        let reach = radius + self.terms.error + row.error;
        cosine >= 1.0 - COSINE_ROUNDING - 0.5 * reach * reach
    }

    /// Returns a lower and an upper bound on the distance of a row.
    pub(super) fn bounds(&self, high: &[Lanes], low: &[Lanes], row: RowTerms) -> [f32; 2] {
        let codes = high.iter().zip(low).flat_map(|(high, low)| high.0.iter().zip(&low.0));
        let elements = codes.map(|(high, low)| (256.0 * f32::from(*high) + f32::from(*low)) * row.step);
        let squares = elements.zip(&self.unit).map(|(element, own)| f64::from(own - element).powi(2));
        let distance = squares.sum::<f64>().sqrt() as f32;
        let Precision { step_error, sum_error } = Precision::of(self.dimension);
        let error = row.step * step_error + (1.0 + distance) * sum_error;
        [distance - error, distance + error]
    }
}

/// Returns a radius that contains all rows within a cosine distance.
pub(super) fn radius_of(cosine_distance: f32) -> f32 {
    (2.0 * cosine_distance.clamp(0.0, 2.0)).sqrt() * (1.0 + 4.0 * f32::EPSILON) + f32::EPSILON
}

/// Returns a lower bound on the cosine distance of a row, given one on its distance here.
pub(super) fn cosine_distance_of(low: f32) -> f32 {
    0.5 * low.max(0.0).powi(2) * (1.0 - 4.0 * f32::EPSILON)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn unit(vector: &[f32]) -> Vec<f64> {
        let length = vector.iter().map(|x| f64::from(*x).powi(2)).sum::<f64>().sqrt();
        vector.iter().map(|x| f64::from(*x) / length).collect()
    }

    proptest! {
        #[test]
        fn bounds_contain_the_distance_at_any_scale(
            pairs in prop_oneof![vec((-1.0..1.0_f32, -1.0..1.0_f32), 1..9),
                vec((-1.0..1.0_f32, -1.0..1.0_f32), 1..4_097)],
            peak in prop_oneof![Just(1.0_f32), 1.0..1e4_f32],
            spread in prop_oneof![Just(0.0_f32), Just(1e-5), Just(1e-2), Just(1.0), Just(-30.0)],
            exponent in -18..14,
        ) {
            let mut row = Vec::from_iter(pairs.iter().map(|pair| pair.0));
            row[0] *= peak;
            let query = Vec::from_iter(row.iter().zip(&pairs).map(|(x, pair)| x + spread * pair.1));
            row.iter_mut().for_each(|x| *x *= 10_f32.powi(exponent));
            let squares = unit(&row).into_iter().zip(unit(&query)).map(|(a, b)| (a - b).powi(2));
            let distance = squares.sum::<f64>().sqrt();

            let coded = CodedRows::encode(row.len(), &row, vec![0]).unwrap();
            let query = TableQuery::new(&query).unwrap();
            let [low, high] = query.bounds(&coded.high, &coded.low, coded.terms[0]);
            prop_assert!(f64::from(low) < distance && distance < f64::from(high) && high - low < 3e-3);
            prop_assert!(query.may_reach(&coded.high, coded.terms[0], distance as f32));
            let cosine_distance = (0.5 * distance * distance) as f32;
            prop_assert!(cosine_distance_of(low) <= cosine_distance && low <= radius_of(cosine_distance));
        }
    }

    #[test]
    fn vectors_without_a_direction_are_rejected() {
        for vector in [&[][..], &[0.0, -0.0], &[1.0, f32::NAN], &[f32::INFINITY]] {
            assert_eq!(TableQuery::new(vector).err(), Some(GpuError::Vector));
        }
    }
}
