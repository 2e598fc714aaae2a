//! The functions of expressions. A new one needs only a line at the end of the table.

use super::{Operands, Outcome};
use crate::expr::Number;
use crate::time::SECOND_NS;
use crate::value::{Datum, Measure, MeasureKind};
use serde::{Deserialize, Serialize};
use std::ops::{Range, RangeInclusive};

/// A text can be this much longer than the longest operand, so that nested calls cannot multiply its size.
const GROWTH_BYTES_MAX: usize = 4 << 10;

type Implementation = for<'a> fn(&Operands<'_, 'a>) -> Outcome<'a>;

/// The name and the number of operands of each function. Peers identify it by its position.
const FUNCTIONS: &[(&str, RangeInclusive<usize>, Implementation)] = &[
    ("if", 2..=3, |given| Ok(given.get(if given.get(0).is_true() { 1 } else { 2 }))),
    ("coalesce", 1..=usize::MAX, |given| given.all().find(|value| !value.is_missing()).ok_or(Datum::Null)),
    ("round", 1..=2, |given| Ok(rounded(given.measure(0)?, integer(given, 1, 0)?, f64::round))),
    ("floor", 1..=1, |given| Ok(rounded(given.measure(0)?, 0, f64::floor))),
    ("ceil", 1..=1, |given| Ok(rounded(given.measure(0)?, 0, f64::ceil))),
    ("abs", 1..=1, |given| Ok(absolute(given.measure(0)?))),
    ("number", 1..=1, |given| Ok(Datum::number(given.measure(0)?.shown()))),
    ("len", 1..=1, |given| Ok(Datum::number(Number::Int(given.text(0)?.chars().count() as i64)))),
    ("lower", 1..=1, |given| text(given.text(0)?.to_lowercase())),
    ("upper", 1..=1, |given| text(given.text(0)?.to_uppercase())),
    ("trim", 1..=1, |given| text(given.text(0)?.trim().to_owned())),
    ("concat", 1..=usize::MAX, concat),
    ("substr", 2..=3, substr),
    ("split_part", 3..=3, split_part),
    ("replace", 3..=3, replace),
    ("contains", 2..=2, |given| test(given, |text, part| text.contains(part))),
    ("starts_with", 2..=2, |given| test(given, |text, part| text.starts_with(part))),
    ("ends_with", 2..=2, |given| test(given, |text, part| text.ends_with(part))),
];

/// A function of an expression.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "usize")]
pub struct ScalarFunction(usize);

impl TryFrom<usize> for ScalarFunction {
    type Error = &'static str;

    fn try_from(index: usize) -> Result<Self, Self::Error> {
        FUNCTIONS.get(index).map(|_| Self(index)).ok_or("unknown function")
    }
}

impl ScalarFunction {
    pub(crate) const IF: Self = Self(0);
    pub(crate) const COALESCE: Self = Self(1);

    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        FUNCTIONS.iter().map(|(name, ..)| *name)
    }

    pub(crate) fn of_name(name: &str) -> Option<Self> {
        Self::names().position(|other| other == name).map(Self)
    }

    pub(crate) fn accepts(self, operands: usize) -> bool {
        FUNCTIONS[self.0].1.contains(&operands)
    }

    pub(super) fn apply<'a>(self, operands: &Operands<'_, 'a>) -> Outcome<'a> {
        FUNCTIONS[self.0].2(operands)
    }
}

fn text(text: String) -> Outcome<'static> {
    Ok(Datum::Text(text.into()))
}

fn integer<'a>(given: &Operands<'_, 'a>, index: usize, default: i64) -> Outcome<'a, i64> {
    if index >= given.scalars.len() {
        return Ok(default);
    }
    match given.measure(index)? {
        Measure(MeasureKind::Number, Number::Int(int)) => Ok(int),
        _ => Err(Datum::Invalid),
    }
}

fn test<'a>(given: &Operands<'_, 'a>, holds: fn(&str, &str) -> bool) -> Outcome<'a> {
    Ok(Datum::Bool(holds(&given.text(0)?, &given.text(1)?)))
}

fn absolute(Measure(kind, amount): Measure) -> Datum<'static> {
    match amount {
        Number::Int(int) if int != i64::MIN => Datum::Measure(Measure(kind, Number::Int(int.abs()))),
        _ => Datum::of_float(kind, amount.to_float().abs()),
    }
}

fn rounded(measure: Measure, decimals: i64, round: fn(f64) -> f64) -> Datum<'static> {
    let scale = 10_f64.powi(decimals.unsigned_abs().min(22) as i32);
    let shown = match measure.shown() {
        number if decimals < 0 => round(number.to_float() / scale) * scale,
        Number::Int(_) => return Datum::Measure(measure),
        Number::Float(float) => round(float * scale) / scale,
    };
    match measure.0 {
        MeasureKind::Number | MeasureKind::Size => Datum::of_float(measure.0, shown),
        kind => Datum::of_float(kind, (shown * SECOND_NS as f64).round()),
    }
}

fn concat<'a>(given: &Operands<'_, 'a>) -> Outcome<'a> {
    let (mut joined, mut longest) = (String::new(), 0);
    for part in given.all().filter_map(Datum::into_text) {
        joined.push_str(&part);
        longest = longest.max(part.len());
        if joined.len() > longest + GROWTH_BYTES_MAX {
            return Err(Datum::Invalid);
        }
    }
    text(joined)
}

fn substr<'a>(given: &Operands<'_, 'a>) -> Outcome<'a> {
    let whole = given.text(0)?;
    let skipped = match integer(given, 1, 1)? {
        start @ ..0 => whole.chars().count().saturating_sub(start.unsigned_abs() as usize),
        start => (start as usize).saturating_sub(1),
    };
    let length = usize::try_from(integer(given, 2, i64::MAX)?).or(Err(Datum::Invalid))?;
    text(whole.chars().skip(skipped).take(length).collect())
}

fn split_part<'a>(given: &Operands<'_, 'a>) -> Outcome<'a> {
    let (whole, separator) = (given.text(0)?, given.text(1)?);
    let part = match integer(given, 2, 1)? {
        0 => return Err(Datum::Invalid),
        number @ ..0 => whole.rsplit(&*separator).nth(number.unsigned_abs() as usize - 1),
        number => whole.split(&*separator).nth(number as usize - 1),
    };
    text(part.unwrap_or_default().to_owned())
}

fn replace<'a>(given: &Operands<'_, 'a>) -> Outcome<'a> {
    let (whole, old) = (given.text(0)?, given.text(1)?);
    let places = whole.match_indices(&*old).take_while(|_| !old.is_empty());
    replaced(&whole, places.map(|(at, _)| at..at + old.len()), &given.text(2)?)
}

/// Replaces ascending ranges of a text.
pub(super) fn replaced(
    whole: &str,
    places: impl Iterator<Item = Range<usize>>,
    new: &str,
) -> Outcome<'static> {
    let (mut result, mut copied) = (String::new(), 0);
    for place in places {
        result.extend([whole.get(copied..place.start).ok_or(Datum::Invalid)?, new]);
        copied = place.end;
        if result.len() > copied + GROWTH_BYTES_MAX {
            return Err(Datum::Invalid);
        }
    }
    text(result + whole.get(copied..).ok_or(Datum::Invalid)?)
}
