//! The reference semantics of values and aggregation functions. It shares no code with the engine.

use super::data::Record;
use super::filter::TERMS;
use siltstone_core::{Severity, Value};
use siltstone_search::native::Cell;
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// The relative error allowed in results that are rounded more than once.
pub(super) const ROUNDING_ERROR: f64 = 1e-9;

/// The relative error allowed in results from sketches.
pub(super) const SKETCH_ERROR: f64 = 0.01;

pub(super) fn number_of(value: &Value) -> Option<f64> {
    match value {
        Value::Int(number) => Some(*number as f64),
        Value::Float(number) => Some(*number),
        Value::Str(text) => text.parse().ok(),
        Value::Bool(_) => None,
    }
}

pub(super) fn text_of(value: &Value) -> String {
    if *value == Value::Float(0.0) { "0".to_owned() } else { value.to_string() }
}

/// The kinds of values that have a magnitude, in their sort order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Number,
    Duration,
    Size,
}

/// In seconds or bytes.
pub(super) const QUANTITIES: &[(&str, Kind, f64)] = &[
    ("250ms", Kind::Duration, 0.25),
    ("1.5s", Kind::Duration, 1.5),
    ("12s", Kind::Duration, 12.0),
    ("1m30s", Kind::Duration, 90.0),
    ("900B", Kind::Size, 900.0),
    ("1KiB", Kind::Size, 1_024.0),
    ("12kB", Kind::Size, 12e3),
    ("1.5MB", Kind::Size, 1.5e6),
];

pub(super) fn quantity_of(value: &Value) -> Option<(Kind, f64)> {
    let known = QUANTITIES.iter().find(|known| matches!(value, Value::Str(text) if text == known.0));
    known.map(|(_, kind, number)| (*kind, *number)).or_else(|| Some((Kind::Number, number_of(value)?)))
}

/// Returns `None` for a tie, whose outcome is not specified.
pub(super) fn most_frequent_kind(entries: &[Record], field: &str) -> Option<Kind> {
    let values: Vec<_> = entries.iter().filter_map(|record| quantity_of(&record.value(field)?)).collect();
    let mut counts = [Kind::Number, Kind::Duration, Kind::Size]
        .map(|kind| (values.iter().filter(|value| value.0 == kind).count(), kind));
    counts.sort();
    (values.is_empty() || counts[2].0 > counts[1].0).then_some(counts[2].1)
}

/// In both directions, the kinds come first, then other text and missing values.
pub(super) fn compare(left: Option<&Value>, right: Option<&Value>, is_descending: bool) -> Ordering {
    let (Some(left), Some(right)) = (left, right) else { return left.is_none().cmp(&right.is_none()) };
    let order = match (left, right, quantity_of(left), quantity_of(right)) {
        // Different timestamps can convert to the same float.
        (Value::Int(left), Value::Int(right), ..) => left.cmp(right),
        (.., Some((left, _)), Some((right, _))) if left != right => return left.cmp(&right),
        (.., Some(left), Some(right)) => left.partial_cmp(&right).unwrap(),
        (.., None, None) => text_of(left).cmp(&text_of(right)),
        (.., left, right) => return left.is_none().cmp(&right.is_none()),
    };
    if is_descending { order.reverse() } else { order }
}

/// The correctly rounded sum. Every generated number is a multiple of 2^-56, and every sum fits in 128 bits
/// at that scale.
fn exact_sum(numbers: &[f64]) -> f64 {
    const SCALE: f64 = (1_u64 << 56) as f64;
    numbers.iter().map(|number| (number * SCALE) as i128).sum::<i128>() as f64 / SCALE
}

/// The expected value of a table cell.
#[derive(Clone, Debug)]
pub(super) enum Expected {
    Null,
    Text(String),
    Time(i64),
    Severity(Severity),
    Exact(f64),
    /// A number, and the magnitude to which its error is relative.
    Rounded(f64, f64),
}

impl Expected {
    pub(super) fn value(&self) -> Option<Value> {
        match self {
            Self::Null => None,
            Self::Text(text) => Some(Value::Str(text.clone())),
            Self::Time(time_ns) => Some(Value::Int(*time_ns)),
            Self::Severity(severity) => Some(Value::Int(severity.number().into())),
            Self::Exact(number) | Self::Rounded(number, _) => Some(Value::Float(*number)),
        }
    }

    /// Whether rounding could change the order of the two values.
    pub(super) fn is_close_to(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Rounded(left, scale), Self::Rounded(right, _)) => {
                (left - right).abs() <= 4.0 * ROUNDING_ERROR * scale.max(1.0)
            }
            // The engine may distinguish integers that convert to the same float.
            (Self::Exact(left), Self::Exact(right)) => left == right && left.abs() >= (1_u64 << 53) as f64,
            _ => false,
        }
    }

    pub(super) fn accepts(&self, cell: &Cell, is_approximate: bool) -> bool {
        let found = match (self, cell) {
            (Self::Null, Cell::Null) => return true,
            (Self::Text(text), Cell::Text(found)) => return text == found,
            (Self::Text(text), Cell::Bool(found)) => return *text == found.to_string(),
            (Self::Time(time_ns), Cell::Time(found_ns)) => return time_ns == found_ns,
            (Self::Severity(severity), Cell::Text(found)) => return severity.name() == found,
            (_, Cell::Int(found)) => *found as f64,
            (_, Cell::Float(found)) => *found,
            _ => return false,
        };
        match (self, is_approximate) {
            (Self::Exact(number), false) => found == *number,
            (Self::Exact(number), true) => (found - number).abs() <= (SKETCH_ERROR * number.abs()).ceil(),
            (Self::Rounded(number, scale), false) => {
                (found - number).abs() <= ROUNDING_ERROR * scale.max(1.0)
            }
            (Self::Rounded(number, scale), true) => {
                (found - number).abs() <= (SKETCH_ERROR + ROUNDING_ERROR) * scale
            }
            _ => false,
        }
    }
}

/// A call of an aggregation function. The field is empty in `count()`, and a term in `count_if`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) function: &'static str,
    pub(super) field: &'static str,
}

impl Call {
    pub(super) fn text(self) -> String {
        let argument = if self.function == "percentile" { ", 99.9" } else { "" };
        format!("{}({}{argument})", self.function, self.field)
    }

    fn quantile(self) -> Option<f64> {
        match self.function {
            "median" => Some(0.5),
            "percentile" => Some(0.999),
            function => Some(function.strip_prefix('p')?.parse::<f64>().ok()? / 100.0),
        }
    }

    pub(super) fn may_use_sketch(self) -> bool {
        self.function == "count_distinct" || self.quantile().is_some()
    }

    /// Aggregates a group, whose entries are ordered oldest first and span `seconds`. Numeric functions use
    /// the values of `kind`. A number is also a size, and zero a duration.
    pub(super) fn evaluate(self, group: &[&Record], kind: Kind, seconds: f64) -> Expected {
        let values: Vec<_> = group.iter().filter_map(|record| record.value(self.field)).collect();
        let mut numbers: Vec<_> = values
            .iter()
            .filter_map(quantity_of)
            .filter(|&(own, number)| {
                own == kind || (own == Kind::Number && (kind == Kind::Size || number == 0.0))
            })
            .map(|value| value.1)
            .collect();
        let count = numbers.len() as f64;
        let variance = || {
            let mean = exact_sum(&numbers) / count;
            numbers.iter().map(|number| (number - mean).powi(2)).sum::<f64>() / count
        };
        let rounded = |number: f64| Expected::Rounded(number, number.abs());
        match (self.function, self.field) {
            ("count", "") => Expected::Exact(group.len() as f64),
            ("count", _) => Expected::Exact(values.len() as f64),
            ("count_distinct", _) => {
                Expected::Exact(values.iter().map(text_of).collect::<BTreeSet<_>>().len() as f64)
            }
            ("count_if", term) => {
                let (_, test) = TERMS.iter().find(|(text, _)| *text == term).unwrap();
                Expected::Exact(group.iter().filter(|record| test(record)).count() as f64)
            }
            ("rate", "") => rounded(group.len() as f64 / seconds),
            ("first" | "last", _) => {
                let value = if self.function == "first" { values.first() } else { values.last() };
                value.map_or(Expected::Null, |value| match value {
                    Value::Int(number) => Expected::Exact(*number as f64),
                    Value::Float(number) => Expected::Exact(*number),
                    _ => Expected::Text(text_of(value)),
                })
            }
            _ if numbers.is_empty() => Expected::Null,
            ("range", "timestamp") => {
                rounded((group[group.len() - 1].time_ns() - group[0].time_ns()) as f64 / 1e9)
            }
            ("min", "timestamp") => Expected::Time(group[0].time_ns()),
            ("max", "timestamp") => Expected::Time(group[group.len() - 1].time_ns()),
            ("min", _) => Expected::Exact(numbers.iter().copied().fold(f64::MAX, f64::min)),
            ("max", _) => Expected::Exact(numbers.iter().copied().fold(f64::MIN, f64::max)),
            ("range", _) => rounded(
                numbers.iter().copied().fold(f64::MIN, f64::max)
                    - numbers.iter().copied().fold(f64::MAX, f64::min),
            ),
            ("rate", _) => rounded(exact_sum(&numbers) / seconds),
            ("sum", _) => Expected::Exact(exact_sum(&numbers)),
            ("avg", _) => rounded(exact_sum(&numbers) / count),
            ("variance", _) => rounded(variance()),
            ("stddev", _) => rounded(variance().sqrt()),
            _ => {
                numbers.sort_by(f64::total_cmp);
                let rank = self.quantile().unwrap() * (count - 1.0);
                let (lower, upper) = (numbers[rank.floor() as usize], numbers[rank.ceil() as usize]);
                Expected::Rounded(lower + (upper - lower) * rank.fract(), lower.abs().max(upper.abs()))
            }
        }
    }
}
