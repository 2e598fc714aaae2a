//! Tests set operations against a plain set of numbers, at every kernel level this CPU supports.

use super::sample::{Model, every_kernels, model, ordinal, row, rows, set};
use super::{BitmapError, Block, OFFSETS, RowSet, RowSetBuilder, Run};
use proptest::collection::vec;
use proptest::prelude::*;

fn union(sets: &[Model]) -> Model {
    sets.iter().flatten().copied().collect()
}

proptest! {
    #[test]
    fn binary_operations_match_reference_sets(a in rows(), b in rows()) {
        let (x, y) = (set(&a), set(&b));
        for kernels in every_kernels() {
            let (and, or, not) =
                (x.and_with(kernels, &y), x.or_with(kernels, &y), x.and_not_with(kernels, &y));
            prop_assert_eq!(model(&and), &a & &b);
            prop_assert_eq!(model(&or), &a | &b);
            prop_assert_eq!(model(&not), &a - &b);
            for out in [&and, &or, &not] {
                // Regardless of how a set was produced, it equals a set built from its rows and has the same
                // count.
                prop_assert_eq!(out, &set(&model(out)));
                prop_assert_eq!(out.count(), model(out).len() as u64);
            }
            prop_assert_eq!(x.and_count_with(kernels, &y), and.count());
        }
        prop_assert_eq!(x == y, a == b);
    }

    #[test]
    fn multiway_operations_match_reference_sets(models in vec(rows(), 0..7)) {
        let sets: Vec<_> = models.iter().map(set).collect();
        let sets: Vec<_> = sets.iter().collect();
        prop_assert_eq!(model(&RowSet::or_all(&sets)), union(&models));
    }

    #[test]
    fn pushed_rows_round_trip(rows in rows(), probes in vec((ordinal(), 0..2_100_u16), 20)) {
        let set = set(&rows);
        prop_assert_eq!(model(&set), rows.clone());
        prop_assert_eq!(set.count(), rows.len() as u64);
        prop_assert_eq!(set.is_empty(), rows.is_empty());
        for (ordinal, offset) in probes {
            prop_assert_eq!(
                set.contains(ordinal, offset),
                usize::from(offset) < OFFSETS && rows.contains(&row(ordinal, offset))
            );
        }
        for row in rows.iter().step_by(37) {
            prop_assert!(set.contains((row >> 11) as u32, (row & 2_047) as u16));
        }
        let mut again = RowSetBuilder::new();
        for (ordinal, offsets) in set.chunks() {
            prop_assert_eq!(set.offsets(ordinal).map(|found| found.count()), Some(offsets.count()));
            again.push_block(ordinal, &offsets.to_block()).unwrap();
        }
        prop_assert_eq!(again.finish(), set);
    }
}

#[test]
fn a_universe_holds_every_row_of_every_chunk() {
    let full = RowSet::full([2_048, 0, 3]).unwrap();
    assert_eq!(full.count(), 2_051);
    assert_eq!(full.ordinals().collect::<Vec<_>>(), [0, 2]);
    assert!(full.contains(2, 2) && !full.contains(2, 3) && !full.contains(1, 0));
    assert_eq!(RowSet::full([2_049]).unwrap_err(), BitmapError::OffsetTooLarge { offset: 2_049 });
    let none = RowSet::new();
    assert_eq!(full.and_not(&none), full);
    assert!(full.and_not(&full).is_empty());
}

#[test]
fn non_ascending_rows_are_rejected() {
    let mut builder = RowSetBuilder::new();
    builder.push(3, 7).unwrap();
    builder.push(3, 7).unwrap();
    assert_eq!(builder.push(3, 6).unwrap_err(), BitmapError::NotAscending { ordinal: 3, offset: 6 });
    assert_eq!(builder.push(2, 9).unwrap_err(), BitmapError::NotAscending { ordinal: 2, offset: 9 });
    assert_eq!(builder.push(4, 2_048).unwrap_err(), BitmapError::OffsetTooLarge { offset: 2_048 });
    assert_eq!(builder.push_row(1 << 43).unwrap_err(), BitmapError::RowTooLarge { row: 1 << 43 });
    assert_eq!(
        builder.push_run(9, Run { start: 5, last: 4 }).unwrap_err(),
        BitmapError::NotAscending { ordinal: 9, offset: 5 }
    );
    assert_eq!(
        builder.push_block(3, &Block::FULL).unwrap_err(),
        BitmapError::NotAscending { ordinal: 3, offset: 0 }
    );
    builder.push(3, 8).unwrap();
    builder.push_block(5, &Block::EMPTY).unwrap();
    builder.push_block(6, &Block::FULL).unwrap();
    assert_eq!(
        builder.push_block(6, &Block::FULL).unwrap_err(),
        BitmapError::NotAscending { ordinal: 6, offset: 0 }
    );
    builder.push(7, 0).unwrap();
    let set = builder.finish();
    assert_eq!(set.count(), 2 + 2_048 + 1);
    assert_eq!(set.ordinals().collect::<Vec<_>>(), [3, 6, 7]);
}

#[test]
fn a_block_has_the_offsets_of_accepted_items() {
    for length in [0, 2, 63, 64, 65, 2047, 2048, 2049, 2113_u16] {
        let block = Block::matching(&Vec::from_iter(0..length), |item| item % 3 == 2);
        let wanted = Vec::from_iter((2..length.min(2048)).step_by(3));
        assert_eq!(Vec::from_iter(&block), wanted, "{length}");
        assert_eq!(block.bounds(), wanted.first().copied().zip(wanted.last().copied()), "{length}");
    }
}
