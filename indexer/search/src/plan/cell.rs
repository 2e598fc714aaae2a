//! The values of result tables.

use serde::{Deserialize, Serialize};
use siltstone_core::Value;
use siltstone_query::{Datum, Measure, MeasureKind, Number};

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

    /// A duration or a size becomes text with its unit.
    pub(crate) fn of_datum(value: Datum<'_>) -> Self {
        match value {
            Datum::Measure(Measure(MeasureKind::Time, Number::Int(time_ns))) => Self::Time(time_ns),
            other => other.into_value().map_or(Self::Null, Self::of_value),
        }
    }

    /// A time becomes its number of nanoseconds, as in the column of timestamps.
    pub(crate) fn datum(&self) -> Datum<'_> {
        match self {
            Self::Null => Datum::Null,
            Self::Bool(truth) => Datum::Bool(*truth),
            Self::Int(int) | Self::Time(int) => Datum::number(Number::Int(*int)),
            Self::Float(float) => Datum::number(Number::Float(*float)),
            Self::Text(text) => Datum::Text(text.into()),
        }
    }

    /// Returns the memory usage in bytes.
    pub(crate) const fn memory_bytes(&self) -> usize {
        size_of::<Self>() + if let Self::Text(text) = self { text.len() } else { 0 }
    }
}
