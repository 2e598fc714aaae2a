//! The values of stages: what a text stands for, and how values are ordered.

use crate::expr::Number;
use crate::number::is_long_integer;
use crate::time::SECOND_NS;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use siltstone_core::units::{parse_bytes, parse_duration_ns};
use siltstone_core::{Severity, Value};
use std::borrow::Cow;
use std::cmp::Ordering;

/// The length of an RFC 3339 time with nanoseconds and an offset. No quantity needs more.
const MEASURE_BYTES_MAX: usize = 35;

/// What an amount measures, in the order in which the kinds are sorted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum MeasureKind {
    /// A number without a unit.
    Number,
    /// Nanoseconds.
    Duration,
    /// Bytes.
    Size,
    /// Nanoseconds since the Unix epoch.
    Time,
}

/// A number, a duration, a size or a time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Measure(pub MeasureKind, pub Number);

/// The value of a field, a column or an expression.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Datum<'a> {
    /// A missing value.
    #[default]
    Null,
    /// The result of an operation on unsuitable values. It is like `Null`, but is reported as skipped.
    Invalid,
    /// A boolean.
    Bool(bool),
    /// A finite amount.
    Measure(Measure),
    /// It is ordered by its level and written as its name.
    Severity(Severity),
    /// Text, which may spell a measure.
    Text(Cow<'a, str>),
}

impl MeasureKind {
    /// Parses a text that is expected to be a duration or a size.
    pub(crate) fn parse(self, text: &str) -> Option<i64> {
        match self {
            _ if !matches!(text.as_bytes().first()?, b'0'..=b'9' | b'+' | b'-' | b'.') => None,
            Self::Duration if text.contains(' ') => parse_duration_ns(&text.replace(' ', "")),
            Self::Duration => parse_duration_ns(text),
            Self::Size => parse_bytes(text)?.try_into().ok(),
            Self::Number | Self::Time => None,
        }
    }
}

impl Measure {
    /// Parses `502`, `1m30s`, `2MB` or an RFC 3339 time.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        if let Some(number) = Number::from_text(text) {
            return Some(Self(MeasureKind::Number, number));
        }
        let (kind, amount) = match text.as_bytes() {
            _ if text.len() > MEASURE_BYTES_MAX => return None,
            [b'1' | b'2', _, _, _, b'-', _, _, b'-', _, _, b'T', ..] => {
                (MeasureKind::Time, text.parse::<Timestamp>().ok()?.as_nanosecond().try_into().ok()?)
            }
            // With other endings, many hexadecimal ids would be sizes.
            [b'-', .., b'B'] => (MeasureKind::Size, -MeasureKind::Size.parse(&text[1..])?),
            [.., b'B' | b'i'] | [.., b'k' | b'K' | b'm' | b'M' | b'g' | b'G', b'b'] => {
                (MeasureKind::Size, MeasureKind::Size.parse(text)?)
            }
            _ => (MeasureKind::Duration, MeasureKind::Duration.parse(text)?),
        };
        Some(Self(kind, Number::Int(amount)))
    }

    /// Returns its amount as another kind. As in filters, a number is also a size, and a duration if it is
    /// zero or has a known unit.
    #[must_use]
    pub fn amount_as(self, kind: MeasureKind, unit_ns: Option<i64>) -> Option<Number> {
        match (self.0, kind) {
            _ if self.0 == kind => Some(self.1),
            (MeasureKind::Number, MeasureKind::Size) => Some(self.1),
            (MeasureKind::Number, MeasureKind::Duration) => {
                let number = self.1.to_float();
                let unit_ns = unit_ns.or((number == 0.0).then_some(1))?;
                Some(Number::Int((number * unit_ns as f64).round() as i64))
            }
            _ => None,
        }
    }

    pub(crate) fn compare(self, other: Self, unit_ns: Option<i64>) -> Option<Ordering> {
        let kind = self.0.max(other.0);
        Some(self.amount_as(kind, unit_ns)?.compare(other.amount_as(kind, unit_ns)?))
    }

    /// Returns the amount that users see, which is in seconds instead of nanoseconds.
    #[must_use]
    pub fn shown(self) -> Number {
        match (self.0, self.1) {
            (MeasureKind::Number | MeasureKind::Size, amount) => amount,
            (_, Number::Int(ns)) if ns % SECOND_NS == 0 => Number::Int(ns / SECOND_NS),
            (_, ns) => Number::Float(ns.to_float() / SECOND_NS as f64),
        }
    }

    /// Returns a text that [`from_text`](Self::from_text) accepts.
    pub(crate) fn text(self) -> String {
        let unit = match (self.0, self.1) {
            (MeasureKind::Time, Number::Int(ns)) => {
                return Timestamp::from_nanosecond(ns.into()).unwrap_or_default().to_string();
            }
            (MeasureKind::Number | MeasureKind::Time, _) => "",
            (MeasureKind::Duration, _) => "s",
            (MeasureKind::Size, _) => "B",
        };
        match self.shown() {
            Number::Int(int) => format!("{int}{unit}"),
            Number::Float(float) => format!("{}{unit}", float + 0.0),
        }
    }
}

impl<'a> Datum<'a> {
    /// Creates a number without a unit.
    #[must_use]
    pub const fn number(number: Number) -> Self {
        Self::Measure(Measure(MeasureKind::Number, number))
    }

    /// Creates a time.
    #[must_use]
    pub const fn time(time_ns: i64) -> Self {
        Self::Measure(Measure(MeasureKind::Time, Number::Int(time_ns)))
    }

    /// Creates a measure from the result of a calculation, as an integer if it is one.
    #[must_use]
    pub fn of_float(kind: MeasureKind, float: f64) -> Self {
        let is_time = kind == MeasureKind::Time;
        if float.abs() < i64::MAX as f64 && (is_time || float as i64 as f64 == float) {
            Self::Measure(Measure(kind, Number::Int(float as i64)))
        } else if float.is_finite() && !is_time {
            Self::Measure(Measure(kind, Number::Float(float)))
        } else {
            Self::Invalid
        }
    }

    /// Converts the value of an attribute or a body field.
    #[must_use]
    pub fn of_value(value: Value) -> Self {
        match value {
            Value::Str(text) => Self::Text(text.into()),
            Value::Int(int) => Self::number(Number::Int(int)),
            Value::Float(float) if float.is_finite() => Self::of_float(MeasureKind::Number, float),
            Value::Float(float) => Self::Text(float.to_string().into()),
            Value::Bool(truth) => Self::Bool(truth),
        }
    }

    /// Returns the value of an attribute that has the same meaning.
    #[must_use]
    pub fn into_value(self) -> Option<Value> {
        Some(match self {
            Self::Bool(truth) => Value::Bool(truth),
            Self::Measure(Measure(MeasureKind::Number, Number::Int(int))) => Value::Int(int),
            Self::Measure(Measure(MeasureKind::Number, Number::Float(float))) => Value::Float(float),
            other => Value::Str(other.into_text()?.into_owned()),
        })
    }

    /// Whether it is null or invalid.
    #[must_use]
    pub const fn is_missing(&self) -> bool {
        matches!(self, Self::Null | Self::Invalid)
    }

    /// Whether it satisfies a condition. Group keys and logfmt have booleans as text.
    #[must_use]
    pub fn is_true(&self) -> bool {
        matches!(self, Self::Bool(true)) || matches!(self, Self::Text(text) if text == "true")
    }

    /// Returns the measure that it is or spells.
    #[inline]
    #[must_use]
    pub fn measure(&self) -> Option<Measure> {
        match self {
            Self::Measure(measure) => Some(*measure),
            Self::Text(text) => Measure::from_text(text),
            _ => None,
        }
    }

    /// Returns its text, unless it is missing.
    #[must_use]
    pub fn into_text(self) -> Option<Cow<'a, str>> {
        match self {
            Self::Null | Self::Invalid => None,
            Self::Bool(truth) => Some(if truth { "true" } else { "false" }.into()),
            Self::Measure(measure) => Some(measure.text().into()),
            Self::Severity(severity) => Some(severity.name().into()),
            Self::Text(text) => Some(text),
        }
    }

    /// Returns a copy that borrows its text.
    #[inline]
    #[must_use]
    pub fn borrowed(&self) -> Datum<'_> {
        if let Self::Text(text) = self { Datum::Text(Cow::Borrowed(text)) } else { self.clone() }
    }

    /// Returns a value that owns its text.
    #[must_use]
    pub fn into_owned(self) -> Datum<'static> {
        match self {
            Self::Null => Datum::Null,
            Self::Invalid => Datum::Invalid,
            Self::Bool(truth) => Datum::Bool(truth),
            Self::Measure(measure) => Datum::Measure(measure),
            Self::Severity(severity) => Datum::Severity(severity),
            Self::Text(text) => Datum::Text(text.into_owned().into()),
        }
    }

    /// Like [`measure`](Self::measure), with a severity as its number.
    #[inline]
    pub(crate) fn rank(&self) -> Option<Measure> {
        match self {
            Self::Severity(severity) => {
                Some(Measure(MeasureKind::Number, Number::Int(severity.number().into())))
            }
            _ => self.measure(),
        }
    }

    /// Orders two values that are equal as measures, of which one is given, by the digits that rounding has
    /// removed.
    #[inline]
    pub(crate) fn order_of_digits(&self, other: &Datum<'_>, Measure(kind, amount): Measure) -> Ordering {
        if kind != MeasureKind::Number || !amount.is_beyond_integers() {
            return Ordering::Equal;
        }
        let digits = |value: &Datum<'_>| {
            let digits = match value {
                Datum::Text(text) if is_long_integer(text) => text.trim_start_matches(['-', '0']).to_owned(),
                _ => format!("{:.0}", amount.to_float().abs()),
            };
            (digits.len(), digits)
        };
        let order = digits(self).cmp(&digits(other));
        if amount.to_float() < 0.0 { order.reverse() } else { order }
    }

    /// In both directions, the kinds of measures come first, then other text and missing values.
    #[inline]
    #[must_use]
    pub fn order(&self, other: &Datum<'_>, is_descending: bool) -> Ordering {
        let ascending = match (self.rank(), other.rank()) {
            (Some(left), Some(right)) if left.0 == right.0 => {
                left.1.compare(right.1).then_with(|| self.order_of_digits(other, left))
            }
            (Some(left), Some(right)) => return left.0.cmp(&right.0),
            (None, None) if self.is_missing() == other.is_missing() => {
                self.borrowed().into_text().cmp(&other.borrowed().into_text())
            }
            (left, right) => {
                return (left.is_none(), self.is_missing()).cmp(&(right.is_none(), other.is_missing()));
            }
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
            let mut texts = ["-", "900ms", "5", "2MB", "1m30s", "9000", "500KiB", "slow", "1Mi", "2 s"];
            texts.sort_by(|left, right| {
                Datum::Text((*left).into()).order(&Datum::Text((*right).into()), is_descending)
            });
            texts.join(",")
        };
        assert_eq!(sorted(false), "5,9000,900ms,2 s,1m30s,500KiB,1Mi,2MB,-,slow");
        assert_eq!(sorted(true), "9000,5,1m30s,2 s,900ms,2MB,1Mi,500KiB,slow,-");
    }
}
