//! The columns of numeric functions, and the tally of their kinds of values, from which a result gets its
//! unit and the number of skipped values.

use serde::{Deserialize, Serialize};
use siltstone_query::{Datum, Measure, MeasureKind, Number};
use siltstone_segment::{Column, ColumnBuilder};

const KINDS: [MeasureKind; 4] =
    [MeasureKind::Number, MeasureKind::Duration, MeasureKind::Size, MeasureKind::Time];

/// The text that marks each kind in a column. A plain number may also have its own text.
const LABELS: [&str; 4] = ["", "d", "s", "t"];

/// Times are aggregated in microseconds, which floats represent exactly.
pub(crate) const TIME_UNIT_NS: i64 = 1_000;

/// Adds a value to the column of a numeric function.
pub(crate) fn add_amount(builder: &mut ColumnBuilder, value: &Datum<'_>) -> u16 {
    let (kind, amount) = match *value {
        Datum::Null => return 0,
        Datum::Measure(Measure(MeasureKind::Number, Number::Int(int))) if int.unsigned_abs() >> 53 > 0 => {
            return builder.add_text(&int.to_string());
        }
        Datum::Measure(Measure(MeasureKind::Time, Number::Int(ns))) => {
            (MeasureKind::Time, (ns / TIME_UNIT_NS) as f64)
        }
        Datum::Measure(Measure(kind, amount)) => (kind, amount.to_float()),
        _ => (MeasureKind::Number, f64::NAN),
    };
    builder.add_labeled_number(LABELS[kind as usize], amount)
}

/// The number of values of each kind, and then of those that have none.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct KindCounts([u64; 5]);

impl KindCounts {
    pub(super) fn add(&mut self, column: &Column, rows: &[(u16, u32)]) {
        let index_of = |code: u16| match column.text(code) {
            _ if column.floats()[usize::from(code)].is_nan() => KINDS.len(),
            text => LABELS.iter().position(|label| Some(*label) == text).unwrap_or(0),
        };
        let codes = rows.iter().map(|(row, _)| column.code(*row)).filter(|code| *code != 0);
        if column.is_numeric() && !column.has_labels() {
            self.0[0] += codes.count() as u64;
        } else {
            codes.for_each(|code| self.0[index_of(code)] += 1);
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.0.iter_mut().zip(other.0).for_each(|(count, more)| *count = count.saturating_add(more));
    }

    /// Returns the most frequent kind, and the first of them in a tie.
    pub(crate) fn most_frequent(self) -> MeasureKind {
        KINDS.into_iter().rev().max_by_key(|kind| self.0[*kind as usize]).unwrap_or(MeasureKind::Number)
    }

    pub(crate) fn is_mixed(self) -> bool {
        self.0[..KINDS.len()].iter().filter(|count| **count > 0).count() > 1
    }

    pub(crate) const fn skipped(self) -> u64 {
        self.0[KINDS.len()]
    }

    pub(crate) fn total(self) -> u64 {
        self.0.into_iter().fold(0, u64::saturating_add)
    }
}
