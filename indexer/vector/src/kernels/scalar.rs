//! Kernels in plain Rust. Every other level must match them bit for bit.

use super::blocks::{
    BLOCK_ROWS, GROUP_BYTES, PANEL_CENTRES, PANEL_ROWS, PanelDots, PanelStep, ScanTerms, SignTable, scan_with,
};
use super::{KernelLevel, Kernels, Lanes};

pub(super) static KERNELS: Kernels =
    Kernels { level: KernelLevel::Scalar, dot_codes, scan_block, panel_dots };

pub(super) fn dot_codes(a: &[Lanes], b: &[Lanes]) -> i32 {
    a.iter().zip(b).flat_map(|(a, b)| a.0.iter().zip(&b.0)).map(|(a, b)| i32::from(*a) * i32::from(*b)).sum()
}

fn scan_block(block: &[u8], tables: &[SignTable], terms: &ScanTerms, bounds: &mut [f32; BLOCK_ROWS]) -> u16 {
    scan_with(block, tables, terms, bounds, |groups, tables| {
        let mut sums = [0; BLOCK_ROWS];
        for (group, SignTable([low, high])) in groups.iter().zip(tables) {
            for at in 0..GROUP_BYTES {
                let (table, bits) = (at / BLOCK_ROWS * BLOCK_ROWS, usize::from(group[at]));
                sums[at % BLOCK_ROWS] +=
                    u16::from(low[table + (bits & 15)]) + u16::from(high[table + (bits >> 4)]);
            }
        }
        sums
    })
}

pub(super) fn panel_dots(rows: [&[[u8; 4]]; PANEL_ROWS], panel: &[PanelStep]) -> PanelDots {
    rows.map(|row| {
        let mut dots = [0; PANEL_CENTRES];
        for (elements, step) in row.iter().zip(panel) {
            for (dot, centre) in dots.iter_mut().zip(step.as_chunks::<4>().0) {
                *dot += elements.iter().zip(centre).map(|(a, b)| i32::from(*a) * i32::from(*b)).sum::<i32>();
            }
        }
        dots
    })
}
