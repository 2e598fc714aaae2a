//! Arithmetic on numbers, durations, sizes and times.

use crate::expr::Number;
use crate::value::{Datum, Measure, MeasureKind};
use serde::{Deserialize, Serialize};

/// An arithmetic operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operator {
    /// `+`
    Add,
    /// `-`
    Subtract,
    /// `*`
    Multiply,
    /// `/`, which keeps the fraction of integers too.
    Divide,
    /// `%`, with the sign of the dividend.
    Remainder,
}

impl Operator {
    /// Returns the kind of the result, or `None` if the operation has no meaning.
    fn kind(self, left: MeasureKind, right: MeasureKind) -> Option<MeasureKind> {
        use MeasureKind::{Duration, Number, Size, Time};
        Some(match (self, left, right) {
            (Self::Subtract, Time, Time) | (Self::Remainder, Time, Duration) => Duration,
            (Self::Add | Self::Subtract, Time, Duration) | (Self::Add, Duration, Time) => Time,
            (_, Time, _) | (_, _, Time) => return None,
            (Self::Multiply, Number, kind) | (Self::Multiply | Self::Divide, kind, Number) => kind,
            (Self::Multiply, ..) | (Self::Divide, Duration, Size) => return None,
            (Self::Divide, ..) => Number,
            (_, Size, Number) | (_, Number, Size) => Size,
            _ => return (left == right).then_some(left),
        })
    }

    pub(super) fn apply(self, left: Measure, right: Measure) -> Datum<'static> {
        let Some(kind) = self.kind(left.0, right.0) else { return Datum::Invalid };
        let is_rate = self == Self::Divide && left.0 != right.0;
        let (left, right) = (left.1, if is_rate { right.shown() } else { right.1 });
        let exact = match (self, left, right) {
            (Self::Add, Number::Int(left), Number::Int(right)) => left.checked_add(right),
            (Self::Subtract, Number::Int(left), Number::Int(right)) => left.checked_sub(right),
            (Self::Multiply, Number::Int(left), Number::Int(right)) => left.checked_mul(right),
            (Self::Remainder, Number::Int(left), Number::Int(right)) => left.checked_rem(right),
            _ => None,
        };
        if let Some(int) = exact {
            return Datum::Measure(Measure(kind, Number::Int(int)));
        }
        let (left, right) = (left.to_float(), right.to_float());
        let float = match self {
            Self::Add => left + right,
            Self::Subtract => left - right,
            Self::Multiply => left * right,
            Self::Divide => left / right,
            Self::Remainder => left % right,
        };
        Datum::of_float(kind, float)
    }
}
