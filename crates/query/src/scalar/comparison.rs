//! Comparisons of values. A missing value satisfies only `!=`. So does a value of another kind, for which the
//! ordering operators give an invalid result.

use crate::expr::{Literal, Number};
use crate::number::is_long_integer;
use crate::time::SECOND_NS;
use crate::value::{Datum, Measure, MeasureKind};
use serde::{Deserialize, Serialize};
use siltstone_core::Severity;
use siltstone_line::json_elements;
use std::cmp::Ordering;
use std::fmt::{self, Display, Formatter};
use std::ops::RangeInclusive;

/// A comparison operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Comparison {
    /// `=`, `==` or `:`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
}

/// A comparison with a literal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum LiteralTest {
    /// As in filters, an array satisfies it if one of its elements does. The last item is the unit of time in
    /// the field's name.
    Compare(Comparison, Literal, Option<i64>),
    /// For times and severities. `=` and the ordering operators hold for the nanoseconds or severity numbers
    /// in the range, and `!=` for everything else.
    Within(Comparison, Literal, RangeInclusive<i64>),
    /// The value's text starts with this.
    Prefix(String),
    /// One of some tests holds.
    AnyOf(#[serde(deserialize_with = "crate::serial::nested")] Vec<LiteralTest>),
}

impl Comparison {
    pub(crate) const fn is_equality(self) -> bool {
        matches!(self, Self::Equal | Self::NotEqual)
    }

    /// As in filters, the texts `007` and `7` are different values.
    fn compares_spelling(self, left: Measure, right: Measure) -> bool {
        self.is_equality() && [left.0, right.0] == [MeasureKind::Number; 2]
    }

    fn decide(self, order: Option<Ordering>, is_null: bool) -> Datum<'static> {
        Datum::Bool(match (self, order) {
            (_, None) if is_null || self.is_equality() => self == Self::NotEqual,
            (_, None) => return Datum::Invalid,
            (Self::Equal, Some(order)) => order.is_eq(),
            (Self::NotEqual, Some(order)) => order.is_ne(),
            (Self::Less, Some(order)) => order.is_lt(),
            (Self::LessOrEqual, Some(order)) => order.is_le(),
            (Self::Greater, Some(order)) => order.is_gt(),
            (Self::GreaterOrEqual, Some(order)) => order.is_ge(),
        })
    }

    pub(super) fn apply(self, left: Datum<'_>, right: Datum<'_>, unit_ns: Option<i64>) -> Datum<'static> {
        let is_null = left == Datum::Null || right == Datum::Null;
        let order = match (left.rank(), right.rank()) {
            (Some(own), Some(other)) => own.compare(other, unit_ns).map(|order| {
                order.then_with(|| match (&left, &right) {
                    (Datum::Text(left), Datum::Text(right)) if self.compares_spelling(own, other) => {
                        left.cmp(right)
                    }
                    _ => left.order_of_digits(&right, own),
                })
            }),
            (Some(_), None) | (None, Some(_)) if !self.is_equality() => None,
            _ => left.into_text().zip(right.into_text()).map(|(left, right)| left.cmp(&right)),
        };
        self.decide(order, is_null)
    }

    fn apply_literal(self, value: &Datum<'_>, literal: &Literal, unit_ns: Option<i64>) -> Datum<'static> {
        let wanted = match (literal.number, value) {
            (Some(number), _) => Some(Measure(MeasureKind::Number, number)),
            (None, Datum::Measure(_)) => Measure::from_text(&literal.text),
            _ if self.is_equality() => None,
            // A quoted number is text.
            _ => Measure::from_text(&literal.text).filter(|measure| measure.0 != MeasureKind::Number),
        };
        let order = match (wanted, value) {
            // An alias such as `lvl` becomes the severity only after parsing.
            (None, Datum::Severity(own)) => Severity::range_of_name(&literal.text)
                .filter(|_| self.is_equality() || *own != Severity::UNSPECIFIED)
                .map(|(first, _)| own.cmp(&first)),
            // A computed duration is shown in seconds.
            (Some(wanted), Datum::Measure(own @ Measure(MeasureKind::Duration, _))) => {
                own.compare(wanted, Some(SECOND_NS))
            }
            (Some(wanted), _) => value.measure().and_then(|own| {
                Some(own.compare(wanted, unit_ns)?.then_with(|| match value {
                    // The group key of a number is its shortest text, and equals any spelling of it.
                    Datum::Text(text) if self.compares_spelling(own, wanted) && **text != *literal.text => {
                        let is_shortest = !is_long_integer(text) && own.text() == **text;
                        if is_shortest && !is_long_integer(&literal.text) {
                            Ordering::Equal
                        } else {
                            Ordering::Less
                        }
                    }
                    _ => value.order_of_digits(&Datum::Text(literal.text.as_str().into()), own),
                }))
            }),
            (None, Datum::Measure(Measure(kind, _))) if *kind != MeasureKind::Time => None,
            (None, _) => value.borrowed().into_text().map(|text| (*text).cmp(&literal.text)),
        };
        self.decide(order, matches!(value, Datum::Null))
    }
}

impl LiteralTest {
    pub(super) fn apply(&self, value: &Datum<'_>) -> Datum<'static> {
        match self {
            Self::Prefix(prefix) => {
                Datum::Bool(value.borrowed().into_text().is_some_and(|text| text.starts_with(prefix)))
            }
            Self::AnyOf(tests) => Datum::Bool(tests.iter().any(|test| test.apply(value).is_true())),
            Self::Within(comparison, _, range) => {
                let is_within =
                    matches!(value.rank(), Some(Measure(_, Number::Int(int))) if range.contains(&int));
                Datum::Bool(is_within != (*comparison == Comparison::NotEqual))
            }
            Self::Compare(comparison, literal, unit_ns) => {
                let test = |value: &Datum<'_>| comparison.apply_literal(value, literal, *unit_ns);
                let decisive = Datum::Bool(*comparison != Comparison::NotEqual);
                if let Datum::Text(text) = value
                    && text.starts_with('[')
                    && json_elements(text).into_iter().any(|(member, element)| {
                        member.is_empty() && test(&Datum::of_value(element)) == decisive
                    })
                {
                    return decisive;
                }
                test(value)
            }
        }
    }
}

impl Display for LiteralTest {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Compare(comparison, literal, _) | Self::Within(comparison, literal, _) => {
                write!(f, "{comparison} {literal}")
            }
            Self::Prefix(prefix) => write!(f, "= {prefix}*"),
            Self::AnyOf(tests) => {
                let values = Vec::from_iter(tests.iter().map(|test| test.to_string().replacen("= ", "", 1)));
                write!(f, "in ({})", values.join(", "))
            }
        }
    }
}

impl Display for Comparison {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "=",
            Self::NotEqual => "!=",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
        })
    }
}
