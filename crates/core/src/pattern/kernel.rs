//! Splits 64 bytes at a time with AVX-512 VBMI2, without a branch for each variable.

use super::{ESCAPE_BYTE, SLOT_BYTE, SplitColumns};
use crate::bitmap::kernels::{SimdLevel, active};
use std::arch::x86_64::*;

const BLOCK_BYTES: usize = 64;

/// Appends the start of a body, and returns its length. The rest does not start within a run. It is left to
/// the caller if it has an escape or a run as long as a block, or if the processor lacks the instructions.
#[inline]
pub(super) fn push_start(body: &[u8], out: &mut SplitColumns<'_>) -> usize {
    // SAFETY: the active level is available, and this one has all features of `push_blocks`.
    if active().level() == SimdLevel::Avx512Popcnt { unsafe { push_blocks(body, out) } } else { 0 }
}

#[target_feature(enable = "avx512f,avx512bw,avx512vbmi2,popcnt")]
fn push_blocks(body: &[u8], out: &mut SplitColumns<'_>) -> usize {
    let all = |byte: u8| _mm512_set1_epi8(byte as i8);
    let is_in =
        |bytes, first: u8, count: u8| _mm512_cmplt_epu8_mask(_mm512_sub_epi8(bytes, all(first)), all(count));
    let low_bits = |count: usize| u64::MAX >> (BLOCK_BYTES - count);
    let counts: [u8; BLOCK_BYTES] = const {
        let (mut counts, mut at) = ([0; BLOCK_BYTES], 0);
        while at < BLOCK_BYTES {
            counts[at] = at as u8 + 1;
            at += 1;
        }
        counts
    };
    // SAFETY: the array is as long as a register, and the load needs no alignment.
    let counts = unsafe { _mm512_loadu_si512(counts.as_ptr().cast()) };
    let mut rest = body;
    while !rest.is_empty() {
        let loaded = rest.len().min(BLOCK_BYTES);
        // SAFETY: the mask keeps the load within `rest`.
        let bytes = unsafe { _mm512_maskz_loadu_epi8(low_bits(loaded), rest.as_ptr().cast()) };
        let digits = is_in(bytes, b'0', 10);
        let runs = digits | is_in(_mm512_or_si512(bytes, all(0x20)), b'a', 26) | _mm512_movepi8_mask(bytes);
        // A run at the end of the block starts the next one.
        let length = if loaded < rest.len() { BLOCK_BYTES - runs.leading_ones() as usize } else { loaded };
        if length == 0 || is_in(bytes, ESCAPE_BYTE, 2) != 0 {
            break;
        }
        let from_first_digit = |runs: u64, digits: u64| (runs.wrapping_add(digits) ^ runs) & runs | digits;
        let until_last_digit = from_first_digit(runs.reverse_bits(), digits.reverse_bits()).reverse_bits();
        let variables = (from_first_digit(runs, digits) | until_last_digit) & low_bits(length);
        let lasts = variables & !(variables >> 1);
        let kept = (!variables | lasts) & low_bits(length);
        append(_mm512_mask_mov_epi8(bytes, lasts, all(SLOT_BYTE)), kept, out.patterns);
        let packed_lasts =
            _mm512_movepi8_mask(_mm512_maskz_compress_epi8(variables, _mm512_movm_epi8(lasts)));
        let ends = _mm512_maskz_compress_epi8(packed_lasts, counts);
        let base = _mm512_set1_epi32(out.variables.len() as i32);
        out.ends.reserve(BLOCK_BYTES / 2);
        // SAFETY: there is room for both halves. Variables are not adjacent, so a block has at most 32.
        unsafe {
            let to = out.ends.as_mut_ptr().add(out.ends.len()).cast::<__m512i>();
            let halves = [_mm512_castsi512_si128(ends), _mm512_extracti32x4_epi32::<1>(ends)];
            for (index, half) in halves.into_iter().enumerate() {
                _mm512_storeu_si512(to.add(index), _mm512_add_epi32(_mm512_cvtepu8_epi32(half), base));
            }
            out.ends.set_len(out.ends.len() + lasts.count_ones() as usize);
        }
        append(bytes, variables, out.variables);
        rest = &rest[length..];
    }
    body.len() - rest.len()
}

/// Appends the selected bytes.
#[inline]
#[target_feature(enable = "avx512f,avx512bw,avx512vbmi2,popcnt")]
fn append(bytes: __m512i, selected: u64, out: &mut Vec<u8>) {
    out.reserve(BLOCK_BYTES);
    // SAFETY: there is room for a whole register, and the new length covers no more than that.
    unsafe {
        _mm512_storeu_si512(
            out.as_mut_ptr().add(out.len()).cast(),
            _mm512_maskz_compress_epi8(selected, bytes),
        );
        out.set_len(out.len() + selected.count_ones() as usize);
    }
}
