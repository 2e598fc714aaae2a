//! 1-bit and 4-bit codes for rows that have no index yet. They have no centre, so rows can be appended.

use super::encode::{block_bytes, encode_levels, encode_signs, refinement_bytes};
use super::query::{CentreTerms, PreparedQuery};
use super::rotation::{Rotation, padded};
use crate::Metric;
use crate::kernels::{self, BLOCK_ROWS, ScanTerms, prefetch};

/// The bounds are this many standard errors wide, so that the result is in practice exact.
const DEVIATIONS: f32 = 5.0;

/// The error from rounding the query to 16 bits, which remains for a row that equals it.
const QUERY_ROUNDING: f32 = 1e-4;

const BLOCKS_AHEAD: usize = 3;

/// The codes of vectors of one dimension.
#[derive(Clone)]
pub struct FlatCodes {
    dimension: usize,
    count: usize,
    blocks: Vec<u8>,
    refinements: Vec<u8>,
    /// The range of the vectors' lengths.
    norms: [f32; 2],
}

/// A query vector that is prepared for any number of [`FlatCodes`].
pub struct FlatQuery(PreparedQuery);

impl FlatQuery {
    /// The vector must be finite and not zero.
    #[must_use]
    pub fn new(vector: &[f32], metric: Metric) -> Self {
        Self(PreparedQuery::new(vector, norm_of(vector), metric))
    }
}

impl FlatCodes {
    #[must_use]
    pub const fn new(dimension: usize) -> Self {
        Self { dimension, count: 0, blocks: Vec::new(), refinements: Vec::new(), norms: [f32::INFINITY, 0.0] }
    }

    /// Appends rows with their vectors, which must be finite, not zero and of its dimension.
    pub fn extend(&mut self, rows: &[(u32, &[f32])]) {
        let (rotation, origin) = (Rotation::new(self.dimension), vec![0.0; padded(self.dimension)]);
        let (mut buffer, mut rotated) = (origin.clone(), origin.clone());
        let (mut levels, size) = (vec![0; origin.len()], refinement_bytes(origin.len()));
        let count = self.count + rows.len();
        grow(&mut self.blocks, count.div_ceil(BLOCK_ROWS) * block_bytes(origin.len()));
        grow(&mut self.refinements, count * size);
        kernels::active().vectorized(
            #[inline(always)]
            || {
                for (row, vector) in rows {
                    let norm = norm_of(vector);
                    rotation.apply(vector, 1.0 / norm, &mut buffer, &mut rotated);
                    encode_signs(&rotated, &origin, [1.0, 0.0], *row, self.count, &mut self.blocks);
                    let refinement = &mut self.refinements[self.count * size..][..size];
                    encode_levels(&rotated, &origin, [1.0, 0.0], (&mut buffer, &mut levels), refinement);
                    self.norms = [self.norms[0].min(norm), self.norms[1].max(norm)];
                    self.count += 1;
                }
            },
        );
    }

    #[must_use]
    pub const fn memory_bytes(&self) -> usize {
        self.blocks.len() + self.refinements.len()
    }

    /// Visits the rows that may be within a distance of the query.
    pub fn within(&self, FlatQuery(query): &FlatQuery, distance: f32, visit: &mut dyn FnMut(u32)) {
        // Without rows, there is no range of lengths.
        if self.count == 0 {
            return;
        }
        // A NaN from extreme lengths must exclude nothing.
        let cosine = query.cosine_for(query.score_at(distance), self.norms).max(f32::MIN);
        // Only the part of the query that is orthogonal to a row causes an error, and it is small for the
        // rows that matter. This keeps the bounds narrow without a centre.
        let sine = (1.0 - cosine.clamp(0.0, 1.0).powi(2)).sqrt();
        let centre = CentreTerms { dot: 0.0, distance: sine };
        let offset = query.table_offset + DEVIATIONS * query.sign_error(centre);
        let terms = ScanTerms { base: 0.0, scale: query.table_scale, offset, threshold: cosine };
        let blocks = self.blocks.chunks_exact(block_bytes(query.padded()));
        let (mut ahead, mut bounds) = (blocks.clone(), [0.0; BLOCK_ROWS]);
        ahead.by_ref().take(BLOCKS_AHEAD).for_each(prefetch);
        let (mut candidates, size) = (Vec::new(), refinement_bytes(query.padded()));
        for (block, first) in blocks.zip((0..self.count).step_by(BLOCK_ROWS)) {
            prefetch(ahead.next().unwrap_or_default());
            let mut mask = query.kernels.scan_block(block, &query.tables, &terms, &mut bounds);
            mask &= u16::MAX >> BLOCK_ROWS.saturating_sub(self.count - first);
            let rows = block[block.len() - 4 * BLOCK_ROWS..].as_chunks::<4>().0;
            while let Some(row) = rows.get(mask.trailing_zeros() as usize) {
                let refinement = &self.refinements[(first + mask.trailing_zeros() as usize) * size..][..size];
                prefetch(refinement);
                candidates.push((u32::from_le_bytes(*row), refinement));
                mask &= mask - 1;
            }
        }
        for (row, refinement) in candidates {
            let (estimate, error) = query.refine(refinement, centre);
            if estimate + DEVIATIONS * error + QUERY_ROUNDING >= cosine {
                visit(row);
            }
        }
    }
}

fn grow(bytes: &mut Vec<u8>, length: usize) {
    bytes.reserve_exact(length - bytes.len());
    bytes.resize(length, 0);
}

fn norm_of(vector: &[f32]) -> f32 {
    vector.iter().map(|element| f64::from(*element).powi(2)).sum::<f64>().sqrt() as f32
}
