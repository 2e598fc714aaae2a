//! Tests every SIMD kernel against its scalar counterpart.

use super::{
    BLOCK_ROWS, CODE_LANES, GROUP_BYTES, KernelLevel, Kernels, Lanes, PANEL_CENTRES, PANEL_ROWS, PanelStep,
    ScanTerms, SignTable, force_level,
};
use crate::random::split_mix;
use proptest::collection::vec;
use proptest::prelude::*;

fn plain() -> &'static Kernels {
    Kernels::at(KernelLevel::Scalar).expect("plain kernels run anywhere")
}

fn every() -> impl Iterator<Item = &'static Kernels> {
    KernelLevel::available().filter_map(Kernels::at)
}

fn dimension() -> impl Strategy<Value = usize> {
    prop_oneof![1..200_usize, Just(384), Just(64), Just(63), Just(65)]
}

fn pair() -> impl Strategy<Value = (Vec<f32>, Vec<f32>)> {
    let element = || (-2_000..2_000_i32).prop_map(|step| step as f32 / 1_024.0);
    dimension().prop_flat_map(move |dimension| (vec(element(), dimension), vec(element(), dimension)))
}

#[test]
fn every_available_simd_level_has_its_own_kernels() {
    let tested: Vec<_> = every().map(Kernels::level).collect();
    assert_eq!(tested, KernelLevel::available().collect::<Vec<_>>());
    assert!(tested.contains(&KernelLevel::Scalar));
    // The gate shows this line.
    let absent: Vec<_> = KernelLevel::ALL.into_iter().filter(|level| !level.is_available()).collect();
    println!("vector kernels: tested {tested:?}, absent on this CPU {absent:?}");
}

#[test]
fn unsupported_simd_level_is_rejected() {
    for level in KernelLevel::ALL {
        assert_eq!(force_level(Some(level)).is_ok(), level.is_available());
    }
    force_level(None).unwrap();
}

#[test]
fn the_largest_codes_do_not_overflow() {
    let row = [Lanes([127; CODE_LANES]); crate::DIMENSION_MAX / CODE_LANES];
    let negative = [Lanes([-127; CODE_LANES]); crate::DIMENSION_MAX / CODE_LANES];
    for kernels in every() {
        assert_eq!(kernels.dot_codes(&row, &row), 127 * 127 * crate::DIMENSION_MAX as i32);
        assert_eq!(kernels.dot_codes(&negative, &row), -127 * 127 * crate::DIMENSION_MAX as i32);
        assert_eq!(kernels.dot_codes(&negative, &negative), 127 * 127 * crate::DIMENSION_MAX as i32);
    }
}

/// Returns bytes that depend only on the seed. Generating each byte with a strategy would be slow.
fn random_bytes(seed: u64) -> impl FnMut() -> u8 {
    let mut count = 0;
    move || {
        count += 1;
        split_mix(seed, count) as u8
    }
}

/// A block with these sign bits, addends and factors. Its row numbers are not read by a kernel.
fn block(signs: &[u8], addends: [f32; BLOCK_ROWS], factors: [f32; BLOCK_ROWS]) -> Vec<u8> {
    [
        signs,
        addends.map(f32::to_le_bytes).as_flattened(),
        factors.map(f32::to_le_bytes).as_flattened(),
        &[0xff; 4 * BLOCK_ROWS],
    ]
    .concat()
}

#[test]
fn the_largest_table_sums_do_not_overflow() {
    for dimension in [1_024, 1_088, 4_096, crate::DIMENSION_MAX] {
        let tables = vec![SignTable([[255; GROUP_BYTES]; 2]); dimension / 32];
        let block = block(&vec![0xff; tables.len() * GROUP_BYTES], [0.0; BLOCK_ROWS], [1.0; BLOCK_ROWS]);
        let sum = (255 * dimension / 4) as f32;
        for kernels in every() {
            let mut bounds = [0.0; BLOCK_ROWS];
            let mask = kernels.scan_block(
                &block,
                &tables,
                &ScanTerms { base: 0.0, scale: 1.0, offset: 0.0, threshold: sum },
                &mut bounds,
            );
            assert_eq!(
                (mask, bounds),
                (u16::MAX, [sum; BLOCK_ROWS]),
                "{dimension} dimensions at {:?}",
                kernels.level()
            );
        }
    }
}

#[test]
fn a_block_without_its_factors_has_no_rows() {
    let (tables, terms) = (
        [SignTable([[1; GROUP_BYTES]; 2]); 2],
        ScanTerms { base: 0.0, scale: 1.0, offset: 0.0, threshold: -1.0 },
    );
    for kernels in every() {
        assert!((0..4 * GROUP_BYTES).all(|length| kernels.scan_block(
            &vec![0; length],
            &tables,
            &terms,
            &mut [0.0; BLOCK_ROWS]
        ) == 0));
    }
}

#[test]
fn the_largest_panel_products_do_not_overflow() {
    for (dimension, element) in [(4_096, 127), (4_096, -128), (crate::DIMENSION_MAX, -128)] {
        let (row, panel) = (vec![[255; 4]; dimension / 4], vec![[element; 4 * PANEL_CENTRES]; dimension / 4]);
        let expected = [[255 * i32::from(element) * dimension as i32; PANEL_CENTRES]; PANEL_ROWS];
        for kernels in every() {
            assert_eq!(
                kernels.panel_dots([&row; PANEL_ROWS], &panel),
                expected,
                "{dimension} dimensions at {:?}",
                kernels.level()
            );
        }
    }
}

proptest! {
    #[test]
    fn a_block_has_the_same_bounds_at_every_level(
        groups in prop_oneof![4 => 1..40_usize, 1 => Just(4_096 / 32)],
        seed: u64,
        addends in prop::array::uniform16(-1.0..1.0_f32),
        factors in prop::array::uniform16(0.0..1.0_f32),
        (base, scale, offset) in (-1.0..1.0_f32, 0.0..0.01_f32, -9.0..9.0_f32),
        last in 0..=BLOCK_ROWS,
    ) {
        let mut byte = random_bytes(seed);
        let signs: Vec<u8> = (0..groups * GROUP_BYTES).map(|_| byte()).collect();
        let tables: Vec<_> =
            (0..groups).map(|_| SignTable([(); 2].map(|()| std::array::from_fn(|_| byte())))).collect();
        let expected: [f32; BLOCK_ROWS] = std::array::from_fn(|row| {
            let entries = signs.iter().skip(row).step_by(BLOCK_ROWS).enumerate().map(|(at, bits)| {
                let (SignTable([low, high]), start) = (&tables[at / 4], at % 4 * 16);
                u32::from(low[start + usize::from(bits & 15)])
                    + u32::from(high[start + usize::from(bits >> 4)])
            });
            base + (addends[row] + factors[row] * (entries.sum::<u32>() as f32 * scale + offset))
        });
        // A threshold that equals a bound checks that the comparison includes it.
        let terms = ScanTerms {
            base,
            scale,
            offset,
            threshold: expected.get(last).copied().unwrap_or(f32::INFINITY),
        };
        let mask: u16 =
            (0..BLOCK_ROWS).filter(|row| expected[*row] >= terms.threshold).map(|row| 1 << row).sum();
        let block = block(&signs, addends, factors);
        for kernels in every() {
            let mut bounds = [0.0; BLOCK_ROWS];
            prop_assert_eq!(
                kernels.scan_block(&block, &tables, &terms, &mut bounds),
                mask,
                "{:?}",
                kernels.level()
            );
            prop_assert_eq!(bounds.map(f32::to_bits), expected.map(f32::to_bits), "{:?}", kernels.level());
        }
    }

    #[test]
    fn a_panel_has_the_same_products_at_every_level(
        steps in prop_oneof![50 => 0..20_usize, 1 => Just(4_096 / 4)],
        seed: u64,
    ) {
        let mut byte = random_bytes(seed);
        let rows = [(); PANEL_ROWS]
            .map(|()| (0..steps).map(|_| [byte(), byte(), byte(), byte()]).collect::<Vec<_>>());
        let panel: Vec<PanelStep> =
            (0..steps).map(|_| std::array::from_fn(|_| byte().cast_signed())).collect();
        let rows = rows.each_ref().map(Vec::as_slice);
        let expected = plain().panel_dots(rows, &panel);
        for kernels in every().skip(1) {
            prop_assert_eq!(kernels.panel_dots(rows, &panel), expected, "{:?}", kernels.level());
        }
        let (row, centre) = (usize::from(byte()) % PANEL_ROWS, usize::from(byte()) % PANEL_CENTRES);
        let products = (0..4 * steps)
            .map(|at| i32::from(rows[row][at / 4][at % 4]) * i32::from(panel[at / 4][4 * centre + at % 4]));
        prop_assert_eq!(expected[row][centre], products.sum::<i32>());
    }

    #[test]
    fn vectorized_code_has_the_same_bits_at_every_level((a, b) in pair()) {
        let sum = || a.iter().zip(&b).fold(0.0_f32, |sum, (a, b)| sum + a / 3.0 * b).to_bits();
        for kernels in every() {
            prop_assert_eq!(kernels.vectorized(sum), sum(), "{:?}", kernels.level());
        }
    }

    #[test]
    fn code_dot_products_agree_across_simd_levels(
        a in vec(-127..=127_i8, 0..700),
        b in vec(-127..=127_i8, 0..700),
    ) {
        let lanes =
            |codes: Vec<i8>| codes.as_chunks::<CODE_LANES>().0.iter().copied().map(Lanes).collect::<Vec<_>>();
        let (a, b) = (lanes(a), lanes(b));
        for kernels in every() {
            prop_assert_eq!(
                kernels.dot_codes(&a, &b),
                plain().dot_codes(&a, &b),
                "dot_codes at {:?}",
                kernels.level()
            );
        }
    }
}
