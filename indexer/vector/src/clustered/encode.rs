//! Codes the rows of a list as their residuals r = x − c from its centre.
//!
//! A code is a vector u that points roughly along r: its signs, or 16 levels per element. With the factor f
//! = |r|² / ⟨u, r⟩ and the addend a = ⟨c, r⟩ − f⟨u, c⟩, the cosine is about ⟨q, c⟩ + a + f⟨u, q⟩. The error
//! is proportional to |r| and to |q − c|.

use super::rotation::{round_within, sum_of};
use crate::kernels::{BLOCK_ROWS, BLOCK_TAIL_BYTES, prefetch};

/// The standard errors of a cosine from 1-bit and from 4-bit codes, as multiples of f × |q − c|.
pub(super) const SIGN_ERROR: f32 = 0.6;
pub(super) const LEVEL_ERROR: f32 = 0.32;

/// The distance between two levels as a multiple of the residual's standard deviation. It is optimal for a
/// normal distribution.
const LEVEL_STEP: f32 = 0.335;

/// The level that stands for zero lies between the two middle ones.
pub(super) const LEVEL_MIDDLE: f32 = 7.5;

/// Rows and centres are bytes of this many steps per unit. They then cover 4.5 standard deviations of an
/// element.
pub(super) fn byte_scale(padded: usize) -> f32 {
    28.0 * (padded as f32).sqrt()
}

pub(super) const fn block_bytes(padded: usize) -> usize {
    BLOCK_ROWS * padded / 8 + BLOCK_TAIL_BYTES
}

/// The size of a row's refinement: its factor, its addend, and four bits per element.
pub(super) const fn refinement_bytes(padded: usize) -> usize {
    8 + padded / 2
}

/// Writes the 1-bit code of a residual at position `at` of some blocks. `squared` is its squared length, and
/// `known` the part of its score that does not depend on the query.
#[inline(always)]
pub(super) fn encode_signs(
    residual: &[f32],
    centre: &[f32],
    [squared, known]: [f32; 2],
    row: u32,
    at: usize,
    blocks: &mut [u8],
) {
    let (size, width) = (block_bytes(centre.len()), centre.len() / 8);
    let factor = squared / sum_of(residual, residual, |element, _| element.abs()).max(f32::MIN_POSITIVE);
    let addend = known
        - factor * sum_of(residual, centre, |element, centre| if element >= 0.0 { centre } else { -centre });
    let (bits, tail) = blocks[at / BLOCK_ROWS * size..][..size].split_at_mut(BLOCK_ROWS * width);
    // The padded dimension is a multiple of 64, so the width is a multiple of eight.
    for (part, bytes) in bits.as_chunks_mut::<BLOCK_ROWS>().0.as_chunks_mut::<8>().0.iter_mut().enumerate() {
        let mut signs = [0_u8; 8];
        for bit in 0..8 {
            let elements = &residual[bit * width + 8 * part..][..8];
            signs
                .iter_mut()
                .zip(elements)
                .for_each(|(byte, element)| *byte |= u8::from(*element >= 0.0) << bit);
        }
        bytes.iter_mut().zip(signs).for_each(|(bytes, byte)| bytes[at % BLOCK_ROWS] = byte);
    }
    for (column, value) in
        [addend.to_le_bytes(), factor.to_le_bytes(), row.to_le_bytes()].into_iter().enumerate()
    {
        tail.as_chunks_mut::<4>().0[column * BLOCK_ROWS + at % BLOCK_ROWS] = value;
    }
}

/// Codes some rows of `vectors`. `blocks` must be zeroed, and both outputs must have exactly the size for
/// these rows.
#[inline(always)]
pub(super) fn encode_list(
    vectors: &[i16],
    rows: &[u32],
    centre: &[i8],
    blocks: &mut [u8],
    refinements: &mut [u8],
) {
    let padded = centre.len();
    let centre: Vec<f32> = centre.iter().map(|element| f32::from(*element) / byte_scale(padded)).collect();
    let (mut residual, mut code, mut levels) = (vec![0.0; padded], vec![0.0; padded], vec![0_u8; padded]);
    let vector_of = |row: u32| &vectors[row as usize * padded..][..padded];
    for (at, (row, refinement)) in
        rows.iter().zip(refinements.chunks_exact_mut(refinement_bytes(padded))).enumerate()
    {
        prefetch(rows.get(at + 2).map_or(&[], |ahead| vector_of(*ahead)));
        residual.iter_mut().zip(vector_of(*row)).for_each(|(place, element)| *place = f32::from(*element));
        // Normalizing again removes the part of the rounding error that would reorder near-duplicates.
        let unit = 1.0 / sum_of(&residual, &residual, |a, b| a * b).sqrt();
        residual.iter_mut().zip(&centre).for_each(|(element, centre)| *element = *element * unit - centre);
        let (squared, along_centre) =
            (sum_of(&residual, &residual, |a, b| a * b), sum_of(&residual, &centre, |a, b| a * b));

        encode_signs(&residual, &centre, [squared, along_centre], *row, at, blocks);

        encode_levels(&residual, &centre, [squared, along_centre], (&mut code, &mut levels), refinement);
    }
}

/// Writes the 4-bit code of a residual. `code` and `levels` are buffers of its length.
#[inline(always)]
pub(super) fn encode_levels(
    residual: &[f32],
    centre: &[f32],
    [squared, along_centre]: [f32; 2],
    (code, levels): (&mut [f32], &mut [u8]),
    refinement: &mut [u8],
) {
    let padded = centre.len();
    let per_step = 1.0 / (LEVEL_STEP * (squared / padded as f32).sqrt()).max(1e-20);
    for ((level, code), element) in levels.iter_mut().zip(&mut *code).zip(residual) {
        let rounded = round_within(element * per_step + LEVEL_MIDDLE, 0.0, 15.0);
        (*level, *code) = (rounded as u8, rounded as f32 - LEVEL_MIDDLE);
    }
    let factor = squared / sum_of(code, residual, |a, b| a * b).max(f32::MIN_POSITIVE);
    let addend = along_centre - factor * sum_of(code, centre, |a, b| a * b);
    let ((terms, packed), (low, high)) = (refinement.split_at_mut(8), levels.split_at(padded / 2));
    terms.copy_from_slice([addend.to_le_bytes(), factor.to_le_bytes()].as_flattened());
    packed.iter_mut().zip(low.iter().zip(high)).for_each(|(byte, (low, high))| *byte = low | high << 4);
}
