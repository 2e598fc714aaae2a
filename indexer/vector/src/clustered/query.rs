//! A query vector in the forms that centres, 1-bit codes and 4-bit codes are compared with, and the
//! conversion of cosines to its metric.

use super::encode::{LEVEL_ERROR, LEVEL_MIDDLE, SIGN_ERROR, byte_scale};
use super::rotation::{Rotation, padded, round_within};
use crate::codes::Codes;
use crate::kernels::{self, BLOCK_ROWS, CODE_LANES, GROUP_BYTES, Kernels, Lanes, SignTable};
use crate::space::Metric;

/// The magnitude of the largest precise element. Its products with a centre or a code then sum within 32
/// bits.
const PRECISE_MAX: f32 = 16_000.0;

/// The standard error that rounding adds to any estimate.
const ROUNDING_ERROR: f32 = 5e-7;

/// A prepared query.
pub(super) struct PreparedQuery {
    pub(super) kernels: &'static Kernels,
    metric: Metric,
    norm: f32,
    /// The rotated unit vector as bytes, for ranking centres.
    coarse: Vec<Lanes>,
    coarse_scale: f32,
    precise: Vec<i16>,
    precise_scale: f32,
    precise_sum: i32,
    centre_scale: f32,
    pub(super) tables: Vec<SignTable>,
    /// A sum of table entries, times the scale plus the offset, is the dot product with the signs.
    pub(super) table_scale: f32,
    pub(super) table_offset: f32,
    table_error: f32,
}

/// The relation of the query to the centre of one list.
#[derive(Clone, Copy, Debug)]
pub(super) struct CentreTerms {
    pub(super) dot: f32,
    pub(super) distance: f32,
}

impl PreparedQuery {
    pub(super) fn new(vector: &[f32], norm: f32, metric: Metric) -> Self {
        let (kernels, padded) = (kernels::active(), padded(vector.len()));
        kernels.vectorized(
            #[inline(always)]
            || {
                let (mut buffer, mut rotated) = (vec![0.0; padded], vec![0.0; padded]);
                Rotation::new(vector.len()).apply(vector, 1.0 / norm, &mut buffer, &mut rotated);
                let largest =
                    rotated.iter().fold(f32::MIN_POSITIVE, |largest, element| largest.max(element.abs()));
                let quantize = |element: &f32, max: f32| round_within(element * (max / largest), -max, max);
                let precise: Vec<i16> =
                    rotated.iter().map(|element| quantize(element, PRECISE_MAX) as i16).collect();
                let coarse = rotated
                    .as_chunks::<CODE_LANES>()
                    .0
                    .iter()
                    .map(|part| Lanes(part.each_ref().map(|element| quantize(element, 127.0) as i8)));
                let (tables, table_scale, table_offset) = sign_tables(&rotated);
                Self {
                    kernels,
                    metric,
                    norm,
                    coarse: coarse.collect(),
                    coarse_scale: largest / 127.0 / byte_scale(padded),
                    precise_sum: precise.iter().map(|element| i32::from(*element)).sum(),
                    precise,
                    precise_scale: largest / PRECISE_MAX,
                    centre_scale: 1.0 / byte_scale(padded),
                    tables,
                    table_scale,
                    table_offset,
                    table_error: table_scale * (padded as f32 / 4.0 / 12.0).sqrt(),
                }
            },
        )
    }

    pub(super) const fn padded(&self) -> usize {
        self.precise.len()
    }

    /// Half the squared distance to a centre. This ranks lists far better than the dot product does.
    #[inline]
    pub(super) fn centre_key(&self, centres: &Codes, list: u32) -> f32 {
        let length = centres.term(list).length;
        (0.5 + 0.5 * length * length
            - self.kernels.dot_codes(&self.coarse, centres.row(list)) as f32 * self.coarse_scale)
            .max(0.0)
    }

    #[inline]
    pub(super) fn centre_terms(&self, centre: &[Lanes], length: f32) -> CentreTerms {
        let sum = self.kernels.vectorized(
            #[inline(always)]
            || {
                let mut sum = 0_i32;
                for (query, centre) in self.precise.as_chunks::<CODE_LANES>().0.iter().zip(centre) {
                    sum = query
                        .iter()
                        .zip(&centre.0)
                        .fold(sum, |sum, (a, b)| sum.wrapping_add(i32::from(*a) * i32::from(*b)));
                }
                sum
            },
        );
        let dot = (f64::from(sum) * f64::from(self.precise_scale) * f64::from(self.centre_scale)) as f32;
        CentreTerms { dot, distance: (1.0 + length * length - 2.0 * dot).max(1e-5).sqrt() }
    }

    /// The standard error of a 1-bit estimate, as a multiple of the row's factor.
    #[inline]
    pub(super) fn sign_error(&self, centre: CentreTerms) -> f32 {
        ((SIGN_ERROR * centre.distance).powi(2) + self.table_error.powi(2)).sqrt()
    }

    /// Returns the cosine by a row's 4-bit code, and its standard error.
    #[inline]
    pub(super) fn refine(&self, refinement: &[u8], centre: CentreTerms) -> (f32, f32) {
        let ([addend, factor, ..], Some(levels)) = (refinement.as_chunks::<4>().0, refinement.get(8..))
        else {
            return (f32::NAN, 0.0);
        };
        let (low, high) = self.precise.split_at(self.precise.len() / 2);
        let sum = self.kernels.vectorized(
            #[inline(always)]
            || {
                let mut sum = 0_i32;
                for ((levels, low), high) in levels
                    .as_chunks::<32>()
                    .0
                    .iter()
                    .zip(low.as_chunks::<32>().0)
                    .zip(high.as_chunks::<32>().0)
                {
                    sum = levels.iter().zip(low).fold(sum, |sum, (byte, query)| {
                        sum.wrapping_add(i32::from(byte & 15) * i32::from(*query))
                    });
                    sum = levels.iter().zip(high).fold(sum, |sum, (byte, query)| {
                        sum.wrapping_add(i32::from(byte >> 4) * i32::from(*query))
                    });
                }
                sum
            },
        );
        let along_code = (f64::from(sum) - f64::from(LEVEL_MIDDLE) * f64::from(self.precise_sum)) as f32
            * self.precise_scale;
        let (addend, factor) = (f32::from_le_bytes(*addend), f32::from_le_bytes(*factor));
        (
            centre.dot + (addend + factor * along_code),
            (LEVEL_ERROR * factor + 2e-5) * centre.distance + ROUNDING_ERROR,
        )
    }

    /// Returns the range of a row's score, where larger is nearer, given the ranges of its cosine and its
    /// length.
    #[inline]
    pub(super) fn scores(&self, [low, high]: [f32; 2], norms: impl FnOnce() -> [f32; 2]) -> [f32; 2] {
        if self.metric == Metric::Cosine {
            return [low, high];
        }
        let (norms, is_l2) = (norms(), self.metric == Metric::L2);
        let score = |cosine: f32, norm: f32| {
            if is_l2 { (2.0 * self.norm * cosine - norm) * norm } else { self.norm * cosine * norm }
        };
        [score(low, norms[0]).min(score(low, norms[1])), score(high, norms[0]).max(score(high, norms[1]))]
    }

    /// The score of a row at this distance.
    pub(super) fn score_at(&self, distance: f32) -> f32 {
        match self.metric {
            Metric::Cosine => 1.0 - distance,
            Metric::InnerProduct => -distance,
            Metric::L2 => self.norm * self.norm - distance.max(0.0).powi(2),
        }
    }

    /// The smallest cosine with which a row of a length in this range reaches a score.
    #[inline]
    pub(super) fn cosine_for(&self, score: f32, [min, max]: [f32; 2]) -> f32 {
        match self.metric {
            Metric::Cosine => score,
            Metric::InnerProduct => (score / (self.norm * min)).min(score / (self.norm * max)),
            Metric::L2 => {
                let best = score.max(0.0).sqrt().clamp(min, max);
                (score + best * best) / (2.0 * self.norm * best)
            }
        }
    }
}

/// Returns, for each group of four elements, the sums of all its subsets as bytes, and the scale and offset
/// that undo the rounding.
#[inline(always)]
fn sign_tables(rotated: &[f32]) -> (Vec<SignTable>, f32, f32) {
    let width = rotated.len() / 8;
    let elements = |byte: usize, half: usize| -> [f32; 4] {
        std::array::from_fn(|bit| rotated[(4 * half + bit) * width + byte])
    };
    let all = || (0..width).flat_map(|byte| [(byte, 0), (byte, 1)]);
    let range = all()
        .map(|(byte, half)| elements(byte, half).iter().map(|element| element.abs()).sum())
        .fold(f32::MIN_POSITIVE, f32::max);
    let (per_unit, mut tables, mut total) =
        (255.0 / range, vec![SignTable([[0; GROUP_BYTES]; 2]); width / 4], 0);
    for (byte, half) in all() {
        let elements = elements(byte, half).map(|element| element * per_unit);
        let mut sums = [-elements.iter().map(|element| element.min(0.0)).sum::<f32>(); BLOCK_ROWS];
        for (bit, element) in elements.into_iter().enumerate() {
            for (subset, sum) in sums.iter_mut().enumerate() {
                *sum += if subset >> bit & 1 == 1 { element } else { 0.0 };
            }
        }
        let entries = &mut tables[byte / 4].0[half].as_chunks_mut::<BLOCK_ROWS>().0[byte % 4];
        for subset in 0..BLOCK_ROWS {
            entries[subset] = round_within(sums[subset], 0.0, 255.0) as u8;
            total += u32::from(entries[subset]);
        }
    }
    // Over all signs the mean dot product is zero, so subtracting the mean sum also removes the bias of
    // rounding.
    (tables, 2.0 / per_unit, -2.0 / per_unit * (total as f32 / BLOCK_ROWS as f32))
}
