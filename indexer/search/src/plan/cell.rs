//! The values of result tables, and their order.

use serde::{Deserialize, Serialize};
use siltstone_core::Value;
use siltstone_core::units::{parse_bytes, parse_duration_ns};
use siltstone_query::Number;
use std::cmp::Ordering;

/// 2^63, the first float above every `i64`.
const ABOVE_INT: f64 = 9_223_372_036_854_775_808.0;

/// A value of a result table.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub enum Cell {
    /// No value.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A finite number.
    Float(f64),
    /// Text.
    Text(String),
    /// Nanoseconds since the Unix epoch.
    Time(i64),
}

/// A cell as it is compared.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SortValue<'a> {
    Null,
    Number(Number),
    /// Numeric text compares as a number.
    Text(&'a str),
}

impl Cell {
    /// Converts a float, as an integer if it is one. A result beyond the range of floats has no value.
    pub(crate) fn of_float(float: f64) -> Self {
        match float {
            _ if !float.is_finite() => Self::Null,
            _ if float.trunc() == float && float.abs() < ABOVE_INT => Self::Int(float as i64),
            _ => Self::Float(float),
        }
    }

    pub(crate) fn of_number(number: Number) -> Self {
        match number {
            Number::Int(int) => Self::Int(int),
            Number::Float(float) => Self::of_float(float),
        }
    }

    pub(crate) fn of_value(value: Value) -> Self {
        match value {
            Value::Str(text) => Self::Text(text),
            Value::Int(int) => Self::Int(int),
            // Adding zero turns -0.0 into 0.0, as segments store it.
            Value::Float(float) if float.is_finite() => Self::Float(float + 0.0),
            Value::Float(float) => Self::Text(float.to_string()),
            Value::Bool(truth) => Self::Bool(truth),
        }
    }

    pub(crate) const fn as_float(&self) -> Option<f64> {
        match self {
            Self::Int(int) => Some(*int as f64),
            Self::Float(float) => Some(*float),
            _ => None,
        }
    }

    pub(crate) fn sort_value(&self) -> SortValue<'_> {
        match self {
            Self::Null => SortValue::Null,
            Self::Bool(truth) => SortValue::Text(if *truth { "true" } else { "false" }),
            Self::Int(int) | Self::Time(int) => SortValue::Number(Number::Int(*int)),
            Self::Float(float) => SortValue::Number(Number::Float(*float)),
            Self::Text(text) => SortValue::Text(text),
        }
    }

    /// Returns the memory usage in bytes.
    pub(crate) const fn memory_bytes(&self) -> usize {
        size_of::<Self>() + if let Self::Text(text) = self { text.len() } else { 0 }
    }
}

impl<'a> SortValue<'a> {
    pub(crate) fn number(self) -> Option<Number> {
        match self {
            Self::Null => None,
            Self::Number(number) => Some(number),
            Self::Text(text) => Number::from_text(text),
        }
    }

    pub(crate) const fn text(self) -> Option<&'a str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Returns the rank of its kind, and its value unless it is plain text or missing.
    fn quantity(self) -> (u8, Option<Number>) {
        let (number, text) = (self.number(), self.text());
        if number.is_some() {
            return (0, number);
        }
        let measured = text
            .filter(|text| text.trim_start_matches('-').starts_with(|first: char| first.is_ascii_digit()));
        if let Some(ns) = measured.and_then(parse_duration_ns) {
            return (1, Some(Number::Int(ns)));
        }
        // Without the B, many hexadecimal ids would be sizes.
        match measured.filter(|text| text.ends_with('B')).and_then(parse_bytes) {
            Some(bytes) => (2, Some(Number::Float(bytes as f64))),
            None => (if text.is_some() { 3 } else { 4 }, None),
        }
    }

    /// In both directions, numbers come first, then durations, sizes, other text and missing values.
    #[inline]
    pub(crate) fn compare(self, other: Self, is_descending: bool) -> Ordering {
        let ascending = match (self, other) {
            (Self::Number(left), Self::Number(right)) => left.compare(right),
            _ => match (self.quantity(), other.quantity()) {
                ((left, _), (right, _)) if left != right => return left.cmp(&right),
                ((_, Some(left)), (_, Some(right))) => left.compare(right),
                _ => self.text().cmp(&other.text()),
            },
        };
        if is_descending { ascending.reverse() } else { ascending }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_sort_by_value_and_before_text_in_both_directions() {
        let sorted = |is_descending| {
            let mut texts = ["-", "900ms", "5", "2MB", "1m30s", "9000", "500KiB", "slow"];
            texts.sort_by(|left, right| SortValue::Text(left).compare(SortValue::Text(right), is_descending));
            texts.join(" ")
        };
        assert_eq!(sorted(false), "5 9000 900ms 1m30s 500KiB 2MB - slow");
        assert_eq!(sorted(true), "9000 5 1m30s 900ms 2MB 500KiB slow -");
    }
}
