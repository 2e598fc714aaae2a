//! The rotation that the format fixes. It spreads a vector evenly over all elements, which the error bounds
//! assume. Because every index uses the same rotation, a query is prepared once.

use crate::random::split_mix;

/// Rotated vectors are padded to a multiple of the size of one Hadamard transform.
pub(super) const PART: usize = 64;

/// The number of accumulators of a sum. Their order is fixed, so a sum is the same on every CPU.
pub(super) const SUM_LANES: usize = 16;

const SEED: u64 = 0x5115_7057_0E00_0002;

pub(super) const fn padded(dimension: usize) -> usize {
    dimension.next_multiple_of(PART)
}

/// Random signs and Hadamard transforms of each part, twice, with a transposition in between that mixes the
/// parts.
#[derive(Clone, Debug)]
pub(super) struct Rotation {
    /// They include the factor that makes the transforms orthonormal.
    signs: [Vec<f32>; 2],
}

impl Rotation {
    pub(super) fn new(dimension: usize) -> Self {
        let signs = |round: u64| {
            let mut signs = Vec::with_capacity(padded(dimension));
            for word in (0..padded(dimension) / PART).map(|part| split_mix(SEED + round, part as u64)) {
                signs.extend((0..PART).map(|bit| if word >> bit & 1 == 1 { 0.125 } else { -0.125 }));
            }
            signs
        };
        Self { signs: [signs(0), signs(1)] }
    }

    /// Writes the rotation of `vector × scale` to `rotated`. Both buffers must have the padded length.
    #[inline(always)]
    pub(super) fn apply(&self, vector: &[f32], scale: f32, buffer: &mut [f32], rotated: &mut [f32]) {
        buffer[vector.len()..].fill(0.0);
        for (place, element) in buffer.iter_mut().zip(vector) {
            *place = element * scale;
        }
        transform(buffer, &self.signs[0]);
        let parts = buffer.as_chunks::<PART>().0;
        for (element, column) in rotated.chunks_exact_mut(parts.len()).enumerate() {
            for (place, part) in column.iter_mut().zip(parts) {
                *place = part[element % PART];
            }
        }
        transform(rotated, &self.signs[1]);
    }
}

#[inline(always)]
fn transform(vector: &mut [f32], signs: &[f32]) {
    for (part, signs) in vector.as_chunks_mut::<PART>().0.iter_mut().zip(signs.as_chunks::<PART>().0) {
        let mut values = [0.0; PART];
        for at in 0..PART {
            values[at] = part[at] * signs[at];
        }
        *part = butterflies(&butterflies(&butterflies(&butterflies(&butterflies(&butterflies(&values))))));
    }
}

/// One stage of the transform, in the form whose stages are all alike.
#[inline(always)]
fn butterflies(values: &[f32; PART]) -> [f32; PART] {
    let mut next = [0.0; PART];
    for at in 0..PART / 2 {
        next[at] = values[2 * at] + values[2 * at + 1];
        next[at + PART / 2] = values[2 * at] - values[2 * at + 1];
    }
    next
}

/// Sums a term over the elements of two vectors of the same padded length.
#[inline(always)]
pub(crate) fn sum_of(left: &[f32], right: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
    let mut sums = [0.0; SUM_LANES];
    for (left, right) in left.as_chunks::<SUM_LANES>().0.iter().zip(right.as_chunks::<SUM_LANES>().0) {
        for lane in 0..SUM_LANES {
            sums[lane] += term(left[lane], right[lane]);
        }
    }
    sums.iter().sum()
}

/// Rounds to the nearest integer within a range. Unlike a cast, this is vectorized: adding 1.5 × 2²³ leaves
/// the integer in the low bits.
#[inline(always)]
pub(crate) fn round_within(value: f32, min: f32, max: f32) -> i32 {
    const SHIFT: f32 = 12_582_912.0;
    let value = if value > min { value } else { min };
    let value = if value < max { value } else { max };
    ((value + SHIFT).to_bits().wrapping_sub(SHIFT.to_bits())).cast_signed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_keeps_dot_products_and_spreads_an_axis() {
        for dimension in [1, 63, 384, 1_000, 4_096] {
            let rotate = |vector: &[f32]| {
                let (mut buffer, mut rotated) = (vec![0.0; padded(dimension)], vec![0.0; padded(dimension)]);
                Rotation::new(dimension).apply(vector, 1.0, &mut buffer, &mut rotated);
                rotated
            };
            let random = |seed| {
                (0..dimension)
                    .map(|at| (split_mix(seed, at as u64) >> 40) as f32 / (1 << 24) as f32)
                    .collect::<Vec<_>>()
            };
            let (left, right) = (random(1), random(2));
            let expected: f32 = left.iter().zip(&right).map(|(a, b)| a * b).sum();
            assert!(
                (sum_of(&rotate(&left), &rotate(&right), |a, b| a * b) - expected).abs() <= 1e-4 * expected,
                "{dimension}"
            );
            let axis: Vec<f32> = (0..dimension).map(|at| f32::from(at == dimension / 2)).collect();
            assert!(
                rotate(&axis).iter().all(|element| element.abs() * (padded(dimension) as f32).sqrt() < 4.5),
                "{dimension}"
            );
        }
    }
}
