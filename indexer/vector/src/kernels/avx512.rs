//! Kernels for AVX-512.

use super::avx2::{interleave_sums, panel_dots};
use super::blocks::{
    BLOCK_ROWS, GROUP_BYTES, GROUPS_PER_SUM, PANEL_CENTRES, PANEL_ROWS, PanelDots, PanelStep, ScanTerms,
    SignTable,
};
use super::{KernelLevel, Kernels, Lanes};
use std::arch::x86_64::*;

pub(super) static KERNELS: Kernels =
    Kernels { level: KernelLevel::Avx512, dot_codes, scan_block, panel_dots };

pub(super) static KERNELS_VNNI: Kernels = Kernels {
    level: KernelLevel::Avx512Vnni,
    dot_codes: dot_codes_vnni,
    scan_block,
    panel_dots: panel_dots_vnni,
};

/// Elements per register.
const WIDTH: usize = 16;

/// Moves the signs of `b` to `a`, like the kernel for AVX2.
#[target_feature(enable = "avx512f,avx512bw")]
fn dot_codes(a: &[Lanes], b: &[Lanes]) -> i32 {
    let mut sum = _mm512_setzero_si512();
    for (a, b) in a.iter().zip(b) {
        let (a, b) = (load_codes(a), load_codes(b));
        let signed = _mm512_mask_sub_epi8(a, _mm512_movepi8_mask(b), _mm512_setzero_si512(), a);
        let pairs = _mm512_maddubs_epi16(_mm512_abs_epi8(b), signed);
        sum = _mm512_add_epi32(sum, _mm512_madd_epi16(pairs, _mm512_set1_epi16(1)));
    }
    _mm512_reduce_add_epi32(sum)
}

#[target_feature(enable = "avx512f")]
fn load_codes(codes: &Lanes) -> __m512i {
    // SAFETY: 64 codes are 64 bytes, and aligned to 64.
    unsafe { _mm512_load_si512(codes.0.as_ptr().cast()) }
}

/// The instruction multiplies unsigned by signed bytes, so `a` is offset by 128, and 128 times the sum of `b`
/// is subtracted afterwards.
#[target_feature(enable = "avx512f,avx512bw,avx512vnni")]
fn dot_codes_vnni(a: &[Lanes], b: &[Lanes]) -> i32 {
    let shift = _mm512_set1_epi8(-128);
    let mut sum = _mm512_setzero_si512();
    let mut shifts = _mm512_setzero_si512();
    for (a, b) in a.iter().zip(b) {
        let (a, b) = (load_codes(a), load_codes(b));
        sum = _mm512_dpbusd_epi32(sum, _mm512_xor_si512(a, shift), b);
        shifts = _mm512_dpbusd_epi32(shifts, shift, b);
    }
    _mm512_reduce_add_epi32(_mm512_sub_epi32(sum, shifts))
}

/// Runs inlined code with these instructions enabled.
#[target_feature(enable = "avx512f,avx512bw")]
pub(super) fn vectorized<T>(work: impl FnOnce() -> T) -> T {
    work()
}

#[target_feature(enable = "avx512f")]
fn load_bytes(bytes: &[u8; 64]) -> __m512i {
    // SAFETY: the array has 64 bytes; the load needs no alignment.
    unsafe { _mm512_loadu_si512(bytes.as_ptr().cast()) }
}

#[target_feature(enable = "avx512f,avx512bw")]
#[inline]
fn sign_sums(groups: &[[u8; GROUP_BYTES]], tables: &[SignTable]) -> [u16; BLOCK_ROWS] {
    let (mask, mut pairs, mut odd) = (_mm512_set1_epi8(15), _mm512_setzero_si512(), _mm512_setzero_si512());
    for (group, SignTable([low, high])) in groups.iter().zip(tables) {
        let bits = load_bytes(group);
        let low = _mm512_shuffle_epi8(load_bytes(low), _mm512_and_si512(bits, mask));
        let high =
            _mm512_shuffle_epi8(load_bytes(high), _mm512_and_si512(_mm512_srli_epi16::<4>(bits), mask));
        pairs = _mm512_add_epi16(pairs, _mm512_add_epi16(low, high));
        odd = _mm512_add_epi16(
            odd,
            _mm512_add_epi16(_mm512_srli_epi16::<8>(low), _mm512_srli_epi16::<8>(high)),
        );
    }
    let fold =
        |sums: __m512i| _mm256_add_epi16(_mm512_castsi512_si256(sums), _mm512_extracti64x4_epi64::<1>(sums));
    interleave_sums(fold(pairs), fold(odd))
}

/// Like `scan_with`, whose arithmetic the compiler would split into narrow registers.
#[target_feature(enable = "avx512f,avx512bw")]
fn scan_block(block: &[u8], tables: &[SignTable], terms: &ScanTerms, bounds: &mut [f32; BLOCK_ROWS]) -> u16 {
    let Some((groups, [addends, factors, ..])) = block.as_chunks().0.split_at_checked(tables.len()) else {
        return 0;
    };
    let mut sums = _mm512_setzero_si512();
    for (groups, tables) in groups.chunks(GROUPS_PER_SUM).zip(tables.chunks(GROUPS_PER_SUM)) {
        let part = sign_sums(groups, tables);
        // SAFETY: the array has 32 bytes; the load needs no alignment.
        let part = unsafe { _mm256_loadu_si256(part.as_ptr().cast()) };
        sums = _mm512_add_epi32(sums, _mm512_cvtepu16_epi32(part));
    }
    let floats = |bytes| _mm512_castsi512_ps(load_bytes(bytes));
    let scaled = _mm512_mul_ps(_mm512_cvtepi32_ps(sums), _mm512_set1_ps(terms.scale));
    let products = _mm512_mul_ps(floats(factors), _mm512_add_ps(scaled, _mm512_set1_ps(terms.offset)));
    let all = _mm512_add_ps(_mm512_set1_ps(terms.base), _mm512_add_ps(floats(addends), products));
    // SAFETY: sixteen bounds are 64 bytes; the store needs no alignment.
    unsafe { _mm512_storeu_ps(bounds.as_mut_ptr(), all) };
    _mm512_cmp_ps_mask::<_CMP_GE_OQ>(all, _mm512_set1_ps(terms.threshold))
}

#[target_feature(enable = "avx512f,avx512bw,avx512vnni")]
fn panel_dots_vnni(rows: [&[[u8; 4]]; PANEL_ROWS], panel: &[PanelStep]) -> PanelDots {
    let (rows, mut sums) = (rows.map(|row| &row[..panel.len()]), [[_mm512_setzero_si512(); 2]; PANEL_ROWS]);
    for (at, step) in panel.iter().enumerate() {
        // SAFETY: a step has 128 bytes; the loads need no alignment.
        let (first, second) = unsafe {
            (_mm512_loadu_si512(step.as_ptr().cast()), _mm512_loadu_si512(step[64..].as_ptr().cast()))
        };
        for row in 0..PANEL_ROWS {
            let elements = _mm512_set1_epi32(i32::from_le_bytes(rows[row][at]));
            sums[row] = [
                _mm512_dpbusd_epi32(sums[row][0], elements, first),
                _mm512_dpbusd_epi32(sums[row][1], elements, second),
            ];
        }
    }
    let mut dots = [[0; PANEL_CENTRES]; PANEL_ROWS];
    for (sum, dots) in sums.as_flattened().iter().zip(dots.as_flattened_mut().as_chunks_mut::<WIDTH>().0) {
        // SAFETY: sixteen sums are 64 bytes; the store needs no alignment.
        unsafe { _mm512_storeu_si512(dots.as_mut_ptr().cast(), *sum) };
    }
    dots
}
