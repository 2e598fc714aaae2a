//! Parses the comparisons of an expression, and decides whether a word on their right is a value or a name.

use super::Failure;
use super::expression::{ExpressionParser, Operand, OperandType, Parsed};
use super::problem::StageProblem;
use crate::expr::{Literal, Number};
use crate::number::is_long_integer;
use crate::parse::error::{ParseProblem, Span};
use crate::parse::hints::similar_severity;
use crate::parse::split::closing;
use crate::scalar::{Comparison, LiteralTest, Operation, Scalar};
use crate::time::parse_time_span;
use crate::value::Measure;
use siltstone_core::Severity;

/// An operator comes before its prefixes.
const OPERATORS: [(&str, Comparison); 8] = [
    ("==", Comparison::Equal),
    ("!=", Comparison::NotEqual),
    ("<=", Comparison::LessOrEqual),
    (">=", Comparison::GreaterOrEqual),
    ("=", Comparison::Equal),
    (":", Comparison::Equal),
    ("<", Comparison::Less),
    (">", Comparison::Greater),
];

/// A word or a quoted text that may be a value.
struct WrittenValue {
    literal: Literal,
    is_quoted: bool,
    span: Span,
}

impl ExpressionParser<'_, '_> {
    /// Consumes the `in`, `:in` or `not in` before a list, and returns whether it is negated.
    pub(super) fn membership(&mut self) -> Option<bool> {
        let start = self.arguments.start();
        let is_negated = !self.arguments.eat(":") && self.arguments.keyword("not");
        if self.arguments.keyword("in") && self.arguments.peek() == Some('(') {
            return Some(is_negated);
        }
        self.arguments.cursor.at = start;
        None
    }

    /// Parses the comparison that follows an operand, if there is one.
    pub(super) fn comparison(&mut self, left: Box<Operand>, start: usize) -> Parsed {
        let is_field = left.is_name && self.may_be_filter();
        if let Some(is_negated) = self.membership() {
            return Ok(if is_field { self.filter_group(start) } else { self.list(&left, is_negated) }?.into());
        }
        let Some((sign, comparison)) = OPERATORS
            .into_iter()
            .find(|(sign, _)| (left.is_name || *sign != ":") && self.arguments.eat(sign))
        else {
            // The prefix `conn*` is a search term.
            if is_field && matches!(left.scalar.operation, Operation::Field(_)) {
                self.arguments.eat("*");
            }
            let is_alone = left.kind != OperandType::Any
                && self.is_condition
                && !is_field
                && self.arguments.peek() != Some(')');
            return if is_alone {
                Err(self.arguments.expected("a comparison operator").into())
            } else {
                Ok(left)
            };
        };
        if is_field && comparison.is_equality() && self.arguments.peek() == Some('(') {
            return Ok(self.filter_group(start)?.into());
        }
        let right_start = self.arguments.start();
        if let Some(test) = self.with_value(&left, (sign, comparison), start)? {
            return Ok(test.into());
        }
        self.arguments.cursor.at = right_start;
        if sign == ":" {
            return Err(self.arguments.expected("a value").into());
        }
        let right = self.arithmetic(true)?;
        Ok(Operation::Compare(comparison, left.unit_ns.or(right.unit_ns))
            .of([left.scalar, right.scalar])
            .into())
    }

    /// Parses the text from `start` to the end of the next parentheses as a filter.
    fn filter_group(&mut self, start: usize) -> Result<Scalar, Failure> {
        let text = self.arguments.cursor.text;
        self.arguments.cursor.at = closing(text, self.arguments.start())? + 1;
        self.scope
            .filter(text, self.arguments.span_from(start))
            .unwrap_or_else(|| Err(self.arguments.expected("a value")))
    }

    fn list(&mut self, left: &Operand, is_negated: bool) -> Result<Scalar, Failure> {
        let mut tests = Vec::new();
        while self.arguments.eat(if tests.is_empty() { "(" } else { "," }) {
            let value = self.written_value(true)?.ok_or_else(|| self.arguments.expected("a value"))?;
            tests.push(self.literal_test(left, Comparison::Equal, value)?);
        }
        self.arguments.close()?;
        let any = Operation::Test(LiteralTest::AnyOf(tests).into()).of([left.scalar.clone()]);
        Ok(if is_negated { Operation::Not.of([any]) } else { any })
    }

    fn written_value(&mut self, ends_at_comma: bool) -> Result<Option<WrittenValue>, Failure> {
        Ok(match self.arguments.peek() {
            Some('"') => {
                let (text, span) = self.arguments.quoted("a value")?;
                Some(WrittenValue { literal: Literal::quoted(text), is_quoted: true, span })
            }
            Some('[') if !self.may_be_filter() => None,
            None | Some('(' | ')' | '{' | '|' | '<' | '>' | '=' | '!' | '~' | '\'') => None,
            Some(_) => {
                let (text, span) = self.arguments.take(|next| {
                    !(next.is_whitespace() || "()\"|".contains(next) || (ends_at_comma && next == ','))
                });
                // A prepared query escapes the sign of a parameter.
                let text = text.strip_prefix('\\').filter(|rest| rest.starts_with('-')).unwrap_or(text);
                (!text.is_empty()).then(|| WrittenValue {
                    literal: Literal::bare(text),
                    is_quoted: false,
                    span,
                })
            }
        })
    }

    /// Parses the right side as a value. Returns `None` if it is an expression.
    fn with_value(
        &mut self,
        left: &Operand,
        (sign, comparison): (&str, Comparison),
        start: usize,
    ) -> Result<Option<Scalar>, Failure> {
        let Some(value) = self.written_value(!self.is_condition)? else { return Ok(None) };
        let text = value.literal.text.as_str();
        let names_operand = !value.is_quoted
            && sign != ":"
            && left.kind != OperandType::GroupKey
            && left.kind != OperandType::Severity
            && text
                .split(['*', '/', '+', '-'])
                .any(|name| (name == text || !comparison.is_equality()) && self.scope.is_defined(name));
        if self.arguments.cursor.peek() == Some('(') || self.operator().is_some() || names_operand {
            return Ok(None);
        }
        // Comparing a computed amount is faster and more exact without its text.
        let is_text = (comparison.is_equality() && Measure::from_text(text).is_none())
            || matches!(left.scalar.operation, Operation::Field(_) | Operation::Capture(..));
        // The index would round the bound.
        let is_rounded = !comparison.is_equality() && is_long_integer(text);
        if left.is_name && self.is_condition && is_text && !is_rounded {
            match self.scope.filter(self.arguments.cursor.text, Span { start, end: value.span.end }) {
                None | Some(Err((ParseProblem::NotANumber { .. }, _))) => {}
                Some(filter) => return filter.map(Some),
            }
        }
        if text == "null" && !value.is_quoted && !self.is_condition && comparison.is_equality() {
            let exists = Operation::Exists.of([left.scalar.clone()]);
            return Ok(Some(if comparison == Comparison::Equal {
                Operation::Not.of([exists])
            } else {
                exists
            }));
        }
        // `2026-03-02` and `now-1h` are not differences.
        let is_time = text.starts_with("now-")
            || text == "now"
            || matches!(text.as_bytes(), [b'1' | b'2', _, _, _, b'-', _, _, b'-', ..]);
        if is_time
            && !value.is_quoted
            && !comparison.is_equality()
            && matches!(left.kind, OperandType::Any | OperandType::Amount)
        {
            return self
                .test(
                    &Operand { scalar: left.scalar.clone(), kind: OperandType::Time, ..*left },
                    comparison,
                    value,
                )
                .map(Some);
        }
        let is_value = match left.kind {
            _ if value.is_quoted || sign == ":" || Measure::from_text(text).is_some() => true,
            OperandType::Severity => true,
            OperandType::Time => self.is_condition || parse_time_span(text, self.scope.now_ns()).is_ok(),
            OperandType::Any => self.is_condition && comparison.is_equality(),
            OperandType::GroupKey | OperandType::Count | OperandType::Amount => self.is_condition,
        };
        is_value.then(|| self.test(left, comparison, value)).transpose()
    }

    fn test(&self, left: &Operand, comparison: Comparison, value: WrittenValue) -> Result<Scalar, Failure> {
        let test = self.literal_test(left, comparison, value)?;
        let is_negated = matches!(test, LiteralTest::Prefix(_)) && comparison == Comparison::NotEqual;
        let scalar = Operation::Test(test.into()).of([left.scalar.clone()]);
        Ok(if is_negated { Operation::Not.of([scalar]) } else { scalar })
    }

    fn literal_test(
        &self,
        left: &Operand,
        comparison: Comparison,
        value: WrittenValue,
    ) -> Result<LiteralTest, Failure> {
        let WrittenValue { literal, is_quoted, span } = value;
        if !is_quoted && literal.text.contains('*') {
            let prefix = literal.text.strip_suffix('*').filter(|prefix| {
                !prefix.contains('*') && matches!(left.kind, OperandType::Any | OperandType::GroupKey)
            });
            let prefix =
                prefix.filter(|_| comparison.is_equality()).ok_or(StageProblem::Wildcard.at(span))?;
            return Ok(LiteralTest::Prefix(prefix.to_owned()));
        }
        let is_unsuitable = match left.kind {
            OperandType::Count => Number::from_text(&literal.text).is_none(),
            kind => kind == OperandType::Amount && Measure::from_text(&literal.text).is_none(),
        };
        // As in filters, a date stands for its whole day, and the unspecified severity is below no other.
        let (least, first, last) = match left.kind {
            _ if is_unsuitable => return Err((ParseProblem::NotANumber { word: literal.text }, span)),
            OperandType::Any | OperandType::GroupKey | OperandType::Count | OperandType::Amount => {
                return Ok(LiteralTest::Compare(comparison, literal, left.unit_ns));
            }
            OperandType::Time => {
                let period = parse_time_span(&literal.text, self.scope.now_ns())
                    .map_err(|error| (ParseProblem::BadTime(error), span))?;
                (i64::MIN, period.start_ns, period.end_ns.saturating_sub(1))
            }
            // Groups are whole ranges such as `warn`, so a single number such as `warn2` cannot be compared.
            OperandType::Severity => match Severity::range_of_name(&literal.text) {
                Some((first, last)) if first != last || first == Severity::UNSPECIFIED => {
                    (1, first.number().into(), last.number().into())
                }
                _ => {
                    return Err((
                        ParseProblem::UnknownSeverity {
                            suggestion: similar_severity(&literal.text),
                            word: literal.text,
                        },
                        span,
                    ));
                }
            },
        };
        let range = match comparison {
            Comparison::Equal | Comparison::NotEqual => first..=last,
            Comparison::Less => least..=first.saturating_sub(1),
            Comparison::LessOrEqual => least..=last,
            Comparison::Greater => last.saturating_add(1)..=i64::MAX,
            Comparison::GreaterOrEqual => first.max(least)..=i64::MAX,
        };
        Ok(LiteralTest::Within(comparison, literal, range))
    }
}
