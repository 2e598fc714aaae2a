//! Kernels for NEON. The compiler vectorizes portable code, because NEON is part of every 64-bit Arm CPU.

use super::blocks::{BLOCK_ROWS, GROUP_BYTES, ScanTerms, SignTable, scan_with};
use super::scalar::panel_dots;
use super::{KernelLevel, Kernels, Lanes};
use std::arch::aarch64::*;

pub(super) static KERNELS: Kernels = Kernels { level: KernelLevel::Neon, dot_codes, scan_block, panel_dots };

#[target_feature(enable = "neon")]
fn load(bytes: &[u8; 16]) -> uint8x16_t {
    // SAFETY: the array has 16 bytes; the load needs no alignment.
    unsafe { vld1q_u8(bytes.as_ptr()) }
}

#[target_feature(enable = "neon")]
fn dot_codes(a: &[Lanes], b: &[Lanes]) -> i32 {
    let mut sums = [vdupq_n_s32(0); 4];
    for (a, b) in a.iter().zip(b) {
        for (sum, (a, b)) in sums.iter_mut().zip(a.0.as_chunks::<16>().0.iter().zip(b.0.as_chunks::<16>().0))
        {
            // SAFETY: both arrays have 16 bytes; the loads need no alignment.
            let (a, b) = unsafe { (vld1q_s8(a.as_ptr()), vld1q_s8(b.as_ptr())) };
            *sum =
                vpadalq_s16(vpadalq_s16(*sum, vmull_s8(vget_low_s8(a), vget_low_s8(b))), vmull_high_s8(a, b));
        }
    }
    vaddvq_s32(vaddq_s32(vaddq_s32(sums[0], sums[1]), vaddq_s32(sums[2], sums[3])))
}

#[target_feature(enable = "neon")]
fn sign_sums(groups: &[[u8; GROUP_BYTES]], tables: &[SignTable]) -> [u16; BLOCK_ROWS] {
    let (mut first, mut second) = (vdupq_n_u16(0), vdupq_n_u16(0));
    for (group, SignTable([low, high])) in groups.iter().zip(tables) {
        for ((bits, low), high) in
            group.as_chunks::<16>().0.iter().zip(low.as_chunks::<16>().0).zip(high.as_chunks::<16>().0)
        {
            let bits = load(bits);
            let (low, high) = (
                vqtbl1q_u8(load(low), vandq_u8(bits, vdupq_n_u8(15))),
                vqtbl1q_u8(load(high), vshrq_n_u8::<4>(bits)),
            );
            first = vaddq_u16(first, vaddl_u8(vget_low_u8(low), vget_low_u8(high)));
            second = vaddq_u16(second, vaddl_high_u8(low, high));
        }
    }
    let mut sums = [0; BLOCK_ROWS];
    // SAFETY: the array has 16 elements; the store needs no alignment.
    unsafe { vst1q_u16_x2(sums.as_mut_ptr(), uint16x8x2_t(first, second)) };
    sums
}

#[target_feature(enable = "neon")]
fn scan_block(block: &[u8], tables: &[SignTable], terms: &ScanTerms, bounds: &mut [f32; BLOCK_ROWS]) -> u16 {
    scan_with(block, tables, terms, bounds, |groups, tables| sign_sums(groups, tables))
}
