//! Ranges of durations and sizes: `took>1s`, `size:[1MB TO 2GiB]`.

use crate::expr::Number;
use crate::value::{Measure, MeasureKind};
use serde::{Deserialize, Serialize};
use siltstone_core::units::parse_duration_ns;
use std::ops::{Bound, RangeBounds};

/// The last words of field names that specify a unit of time, with its nanoseconds.
const NAMED_UNITS: [(&[&str], i64); 4] = [
    (&["ns", "nanos", "nanoseconds"], 1),
    (&["us", "micros", "microseconds"], 1_000),
    (&["ms", "msec", "millis", "milliseconds"], 1_000_000),
    (&["s", "sec", "secs", "seconds"], 1_000_000_000),
];

/// What a [`QuantityRange`] measures.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum QuantityKind {
    /// Nanoseconds. A value without a unit matches only if the field's name specifies one, as `latency_ms`
    /// does.
    Duration {
        /// The unit in the field's name.
        named_unit_ns: Option<i64>,
    },
    /// Bytes, which are also the unit of a value without one.
    Size,
}

/// A bound of a [`QuantityRange`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Quantity {
    /// As it was written, without spaces.
    pub text: String,
    /// In nanoseconds or bytes.
    pub amount: i64,
}

/// A range of durations or sizes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct QuantityRange {
    /// What is measured.
    pub kind: QuantityKind,
    /// The lower bound.
    pub lower: Bound<Quantity>,
    /// The upper bound.
    pub upper: Bound<Quantity>,
}

impl QuantityRange {
    /// Parses the bounds for a field. Returns `None` unless both are durations or both are sizes. `5m` is
    /// five minutes, and `5M` five megabytes.
    #[must_use]
    pub fn parse(field: &str, lower: Bound<&str>, upper: Bound<&str>) -> Option<Self> {
        let is_duration = |bound| {
            matches!(bound, Bound::Included(text) | Bound::Excluded(text) if text != "0"
            && parse_duration_ns(text).is_some())
        };
        let kind = if is_duration(lower) || is_duration(upper) {
            QuantityKind::Duration { named_unit_ns: named_unit_ns(field) }
        } else {
            QuantityKind::Size
        };
        let parse = |text: &str| {
            let is_valid =
                text == "0" || (text.ends_with(char::is_alphabetic) && !text.contains(char::is_whitespace));
            kind.amount_with_unit(text)
                .filter(|_| is_valid)
                .map(|amount| Quantity { text: text.to_owned(), amount })
        };
        let bound = |bound| match bound {
            Bound::Included(text) => parse(text).map(Bound::Included),
            Bound::Excluded(text) => parse(text).map(Bound::Excluded),
            Bound::Unbounded => Some(Bound::Unbounded),
        };
        Some(Self { kind, lower: bound(lower)?, upper: bound(upper)? })
    }

    /// Whether a text such as `1.5s`, `250 ms` or `1024` is in the range. Only a text that starts with a
    /// digit, a sign or a point can be.
    #[must_use]
    pub fn contains_text(&self, text: &str) -> bool {
        match Number::from_text(text) {
            Some(number) => self.contains_number(number),
            None => self.kind.amount_with_unit(text).is_some_and(|amount| self.amounts().contains(&amount)),
        }
    }

    /// Whether a number without a unit is in the range.
    #[must_use]
    pub fn contains_number(&self, number: Number) -> bool {
        let (kind, unit_ns) = match self.kind {
            QuantityKind::Size => (MeasureKind::Size, None),
            QuantityKind::Duration { named_unit_ns } => (MeasureKind::Duration, named_unit_ns),
        };
        let amount = Measure(MeasureKind::Number, number).amount_as(kind, unit_ns);
        number.to_float().is_finite()
            && amount.is_some_and(|amount| self.amounts().contains(&(amount.to_float().round() as i64)))
    }

    pub(crate) fn amounts(&self) -> (Bound<i64>, Bound<i64>) {
        (self.lower.as_ref().map(|lower| lower.amount), self.upper.as_ref().map(|upper| upper.amount))
    }
}

impl QuantityKind {
    fn amount_with_unit(self, text: &str) -> Option<i64> {
        if self == Self::Size { MeasureKind::Size } else { MeasureKind::Duration }.parse(text)
    }
}

/// Returns the unit in `latency_ms`, `duration.seconds` or `elapsedMs`.
pub(crate) fn named_unit_ns(field: &str) -> Option<i64> {
    let start = field.rfind(['_', '.', '-']).map(|at| at + 1);
    let words = [start, field.rfind(|letter: char| letter.is_ascii_uppercase()), Some(0)]
        .into_iter()
        .flatten()
        .map(|start| &field[start..]);
    let unit = |word: &str| {
        NAMED_UNITS.iter().find(|(names, _)| names.iter().any(|name| name.eq_ignore_ascii_case(word)))
    };
    // The last letter of `RPS` is not a word.
    words.filter(|word| *word != "S").find_map(unit).map(|(_, unit_ns)| *unit_ns)
}
