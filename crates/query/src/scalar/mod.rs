//! Expressions that compute one value from an entry or a table row. `extract`, `regexp`, `eval` and
//! conditions are all parsed to these. Not handled here: reading their inputs, which belongs to the indexer.

mod arithmetic;
mod comparison;
mod extractor;
mod functions;

pub use arithmetic::Operator;
pub use comparison::{Comparison, LiteralTest};
pub use extractor::{Delimiter, Extractor};
pub use functions::ScalarFunction;

use crate::expr::Expr;
use crate::matcher::LineRegex;
use crate::pipeline::EntryField;
use crate::predicate::array_elements;
use crate::value::{Datum, Measure, MeasureKind};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// An operation and its operands.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Scalar {
    /// The operation.
    pub operation: Operation,
    /// A missing one is null.
    #[serde(deserialize_with = "crate::serial::nested")]
    pub operands: Vec<Scalar>,
}

/// A node of a [`Scalar`]. The first four are inputs, whose values the caller provides.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// A stored field.
    Field(EntryField),
    /// A column, by its index.
    Column(usize),
    /// True if the entry matches a filter, and otherwise null.
    Filter(Box<Expr>),
    /// Whether the operand satisfies the predicate of any clause of a filter.
    Matches(Box<Expr>),
    /// A literal.
    Constant(Datum<'static>),
    /// Every operand is true.
    And,
    /// At least one operand is true.
    Or,
    /// The operand is not true.
    Not,
    /// The operand is not missing.
    Exists,
    /// Compares the operand with a literal.
    Test(Box<LiteralTest>),
    /// Compares two operands. A plain number has this unit of time, in nanoseconds.
    Compare(Comparison, Option<i64>),
    /// Combines two operands.
    Arithmetic(Operator),
    /// Applies a function.
    Call(ScalarFunction),
    /// A part of the operand's text, by its index among the extractor's names.
    Capture(Extractor, usize),
    /// Replaces the matches in the first operand with the second.
    ReplaceRegex(LineRegex),
    /// The input of a numeric aggregation. An array stays as it is, and any other value is invalid.
    Amount {
        /// The kind to convert to, if any.
        kind: Option<MeasureKind>,
        /// The unit of time in the field's name.
        unit_ns: Option<i64>,
        /// Whether a time is valid.
        accepts_time: bool,
    },
}

/// The operands of one evaluation, which are computed on demand.
struct Operands<'i, 'a> {
    scalars: &'a [Scalar],
    input: &'i dyn Fn(&Operation) -> Datum<'a>,
}

/// An error is the missing value that becomes the operation's result.
type Outcome<'a, T = Datum<'a>> = Result<T, Datum<'a>>;

impl<'a> Operands<'_, 'a> {
    fn get(&self, index: usize) -> Datum<'a> {
        self.scalars.get(index).map_or(Datum::Null, |scalar| scalar.evaluate(self.input))
    }

    fn all(&self) -> impl Iterator<Item = Datum<'a>> {
        self.scalars.iter().map(|scalar| scalar.evaluate(self.input))
    }

    fn present(&self, index: usize) -> Outcome<'a> {
        let value = self.get(index);
        if value.is_missing() { Err(value) } else { Ok(value) }
    }

    fn text(&self, index: usize) -> Outcome<'a, Cow<'a, str>> {
        self.present(index)?.into_text().ok_or(Datum::Invalid)
    }

    fn measure(&self, index: usize) -> Outcome<'a, Measure> {
        self.present(index)?.measure().ok_or(Datum::Invalid)
    }
}

impl Operation {
    /// Applies the operation to operands.
    #[must_use]
    pub fn of(self, operands: impl IntoIterator<Item = Scalar>) -> Scalar {
        Scalar { operation: self, operands: operands.into_iter().collect() }
    }
}

impl Scalar {
    /// Computes the value. `input` returns those of the inputs.
    pub fn evaluate<'a>(&'a self, input: &dyn Fn(&Operation) -> Datum<'a>) -> Datum<'a> {
        self.apply(&Operands { scalars: &self.operands, input }).unwrap_or_else(|missing| missing)
    }

    fn apply<'a>(&'a self, operands: &Operands<'_, 'a>) -> Outcome<'a> {
        Ok(match &self.operation {
            Operation::Field(_) | Operation::Column(_) | Operation::Filter(_) | Operation::Matches(_) => {
                (operands.input)(&self.operation)
            }
            Operation::Constant(value) => value.borrowed(),
            Operation::And => match operands.all().find(|value| !value.is_true()) {
                Some(Datum::Invalid) => Datum::Invalid,
                failed => Datum::Bool(failed.is_none()),
            },
            Operation::Or => {
                let mut has_invalid = false;
                let mut values = operands.all().inspect(|value| has_invalid |= *value == Datum::Invalid);
                let is_true = values.any(|value| value.is_true());
                if has_invalid && !is_true { Datum::Invalid } else { Datum::Bool(is_true) }
            }
            Operation::Not => Datum::Bool(!operands.get(0).is_true()),
            Operation::Exists => Datum::Bool(!operands.get(0).is_missing()),
            Operation::Test(test) => test.apply(&operands.get(0)),
            Operation::Compare(comparison, unit_ns) => {
                comparison.apply(operands.get(0), operands.get(1), *unit_ns)
            }
            Operation::Arithmetic(operator) => operator.apply(operands.measure(0)?, operands.measure(1)?),
            Operation::Call(function) => function.apply(operands)?,
            Operation::Capture(extractor, wanted) => {
                let mut found = Datum::Null;
                extractor.captures(&operands.text(0)?, &mut |index, text| {
                    if index == *wanted {
                        found = Datum::Text(text.to_owned().into());
                    }
                });
                found
            }
            Operation::ReplaceRegex(regex) => {
                let text = operands.text(0)?;
                functions::replaced(&text, regex.find_iter(text.as_bytes()), &operands.text(1)?)?
            }
            Operation::Amount { kind, unit_ns, accepts_time } => {
                let value = operands.present(0)?;
                let Some(measure) = value.measure() else {
                    let is_array = matches!(&value, Datum::Text(text) if array_elements(text).is_some());
                    return Ok(if is_array { value } else { Datum::Invalid });
                };
                let kind = kind.unwrap_or(measure.0);
                let amount =
                    measure.amount_as(kind, *unit_ns).filter(|_| *accepts_time || kind != MeasureKind::Time);
                Datum::Measure(Measure(kind, amount.ok_or(Datum::Invalid)?))
            }
        })
    }

    /// Whether the operation of any node is accepted.
    pub fn any(&self, accepts: &dyn Fn(&Operation) -> bool) -> bool {
        accepts(&self.operation) || self.operands.iter().any(|operand| operand.any(accepts))
    }

    pub(crate) fn depth(&self) -> usize {
        1 + self.operands.iter().map(Self::depth).max().unwrap_or(0)
    }

    /// Returns the number of nodes, with one more for every 64 bytes of literal text.
    pub(crate) fn size(&self) -> usize {
        let text_bytes = match &self.operation {
            Operation::Constant(Datum::Text(text)) => text.len(),
            Operation::Field(EntryField::Named(name)) => name.len(),
            Operation::Test(test) => test.to_string().len(),
            Operation::Filter(expr) | Operation::Matches(expr) => expr.to_string().len(),
            // A peer compiles each copy.
            Operation::Capture(..) | Operation::ReplaceRegex(_) => 1 << 10,
            _ => 0,
        };
        1 + text_bytes / 64 + self.operands.iter().map(Self::size).sum::<usize>()
    }
}

impl EntryField {
    /// Returns the value of an attribute that `rename` has removed.
    #[must_use]
    pub fn null() -> Self {
        Operation::Constant(Datum::Null).of([]).into()
    }

    /// Returns the field that has another's value where this one is null.
    #[must_use]
    pub fn or_else(self, other: Self) -> Self {
        Operation::Call(ScalarFunction::COALESCE).of([self.into(), other.into()]).into()
    }
}

impl From<EntryField> for Scalar {
    fn from(field: EntryField) -> Self {
        if let EntryField::Computed(scalar) = field { *scalar } else { Operation::Field(field).of([]) }
    }
}

impl From<Scalar> for EntryField {
    fn from(scalar: Scalar) -> Self {
        if let Operation::Field(field) = scalar.operation { field } else { Self::Computed(Box::new(scalar)) }
    }
}
