//! Kernels for AVX2 with FMA and F16C.

use super::blocks::{
    BLOCK_ROWS, GROUP_BYTES, PANEL_CENTRES, PANEL_ROWS, PanelDots, PanelStep, ScanTerms, SignTable, scan_with,
};
use super::{KernelLevel, Kernels, Lanes};
use std::arch::x86_64::*;

pub(super) static KERNELS: Kernels = Kernels { level: KernelLevel::Avx2, dot_codes, scan_block, panel_dots };

/// Elements per register.
const WIDTH: usize = 8;

#[target_feature(enable = "avx2")]
fn load_i16(codes: &[i8; 16]) -> __m256i {
    // SAFETY: sixteen codes are 16 bytes; the load needs no alignment.
    _mm256_cvtepi8_epi16(unsafe { _mm_loadu_si128(codes.as_ptr().cast()) })
}

/// The instruction multiplies unsigned by signed bytes, so the signs of `b` move to `a`. Two such products
/// cannot saturate 16 bits.
#[target_feature(enable = "avx2")]
fn dot_codes(a: &[Lanes], b: &[Lanes]) -> i32 {
    let mut sum = _mm256_setzero_si256();
    for (a, b) in a.iter().zip(b) {
        for (a, b) in a.0.as_chunks::<32>().0.iter().zip(b.0.as_chunks::<32>().0) {
            // SAFETY: both arrays have 32 bytes; the loads need no alignment.
            let (a, b) =
                unsafe { (_mm256_loadu_si256(a.as_ptr().cast()), _mm256_loadu_si256(b.as_ptr().cast())) };
            let pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(b), _mm256_sign_epi8(a, b));
            sum = _mm256_add_epi32(sum, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
        }
    }
    let halves = _mm_add_epi32(_mm256_castsi256_si128(sum), _mm256_extracti128_si256::<1>(sum));
    let quarters = _mm_add_epi32(halves, _mm_unpackhi_epi64(halves, halves));
    _mm_cvtsi128_si32(quarters).wrapping_add(_mm_extract_epi32::<1>(quarters))
}

/// Runs inlined code with these instructions enabled.
#[target_feature(enable = "avx2,fma,f16c")]
pub(super) fn vectorized<T>(work: impl FnOnce() -> T) -> T {
    work()
}

#[target_feature(enable = "avx2")]
fn load_bytes(bytes: &[u8; 32]) -> __m256i {
    // SAFETY: the array has 32 bytes; the load needs no alignment.
    unsafe { _mm256_loadu_si256(bytes.as_ptr().cast()) }
}

/// Returns each row's sum. Bytes were added in pairs: `pairs` has the sums of even rows plus 256 times those
/// of odd rows, which `odd` has alone.
#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn interleave_sums(pairs: __m256i, odd: __m256i) -> [u16; BLOCK_ROWS] {
    let fold =
        |sums: __m256i| _mm_add_epi16(_mm256_castsi256_si128(sums), _mm256_extracti128_si256::<1>(sums));
    let (pairs, odd) = (fold(pairs), fold(odd));
    let even = _mm_sub_epi16(pairs, _mm_slli_epi16::<8>(odd));
    let mut sums = [0; BLOCK_ROWS];
    // SAFETY: sixteen sums are 32 bytes; the store needs no alignment.
    unsafe {
        _mm256_storeu_si256(
            sums.as_mut_ptr().cast(),
            _mm256_set_m128i(_mm_unpackhi_epi16(even, odd), _mm_unpacklo_epi16(even, odd)),
        )
    };
    sums
}

#[target_feature(enable = "avx2")]
#[inline]
fn sign_sums(groups: &[[u8; GROUP_BYTES]], tables: &[SignTable]) -> [u16; BLOCK_ROWS] {
    let (mask, mut pairs, mut odd) = (_mm256_set1_epi8(15), _mm256_setzero_si256(), _mm256_setzero_si256());
    for (group, SignTable([low, high])) in groups.iter().zip(tables) {
        for ((bits, low), high) in
            group.as_chunks::<32>().0.iter().zip(low.as_chunks::<32>().0).zip(high.as_chunks::<32>().0)
        {
            let bits = load_bytes(bits);
            let low = _mm256_shuffle_epi8(load_bytes(low), _mm256_and_si256(bits, mask));
            let high =
                _mm256_shuffle_epi8(load_bytes(high), _mm256_and_si256(_mm256_srli_epi16::<4>(bits), mask));
            pairs = _mm256_add_epi16(pairs, _mm256_add_epi16(low, high));
            odd = _mm256_add_epi16(
                odd,
                _mm256_add_epi16(_mm256_srli_epi16::<8>(low), _mm256_srli_epi16::<8>(high)),
            );
        }
    }
    interleave_sums(pairs, odd)
}

#[target_feature(enable = "avx2")]
fn scan_block(block: &[u8], tables: &[SignTable], terms: &ScanTerms, bounds: &mut [f32; BLOCK_ROWS]) -> u16 {
    scan_with(block, tables, terms, bounds, |groups, tables| sign_sums(groups, tables))
}

/// Bytes are widened to 16 bits, because the instruction that multiplies bytes saturates.
#[target_feature(enable = "avx2")]
pub(super) fn panel_dots(rows: [&[[u8; 4]]; PANEL_ROWS], panel: &[PanelStep]) -> PanelDots {
    let (rows, mut dots) = (rows.map(|row| &row[..panel.len()]), [[0; PANEL_CENTRES]; PANEL_ROWS]);
    for part in 0..PANEL_CENTRES / WIDTH {
        let mut sums = [[_mm256_setzero_si256(); 2]; PANEL_ROWS];
        for (at, step) in panel.iter().enumerate() {
            let quarters = step.as_chunks::<16>().0;
            let (first, second) = (load_i16(&quarters[2 * part]), load_i16(&quarters[2 * part + 1]));
            for row in 0..PANEL_ROWS {
                let elements = _mm256_cvtepu8_epi16(_mm_set1_epi32(i32::from_le_bytes(rows[row][at])));
                sums[row][0] = _mm256_add_epi32(sums[row][0], _mm256_madd_epi16(elements, first));
                sums[row][1] = _mm256_add_epi32(sums[row][1], _mm256_madd_epi16(elements, second));
            }
        }
        for ([first, second], dots) in sums.into_iter().zip(&mut dots) {
            let ordered = _mm256_permute4x64_epi64::<0b11_01_10_00>(_mm256_hadd_epi32(first, second));
            // SAFETY: eight sums are 32 bytes; the store needs no alignment.
            unsafe {
                _mm256_storeu_si256(dots.as_chunks_mut::<WIDTH>().0[part].as_mut_ptr().cast(), ordered)
            };
        }
    }
    dots
}
