//! Parses expressions. Precedence is `*`, `/` and `%`, then `+` and `-`, comparisons, `not`, `and` and `or`.
//!
//! In the condition of `where` or `count_if`, anything that is also valid in a filter keeps that meaning.

use super::arguments::{StageArguments, WrittenName, suggest};
use super::problem::StageProblem;
use super::{FIELDS_MAX, Failure};
use crate::expr::Number;
use crate::matcher::LineRegex;
use crate::number::is_long_integer;
use crate::parse::DEPTH_MAX;
use crate::parse::error::{ParseProblem, Span};
use crate::parse::terms::TermCompiler;
use crate::pipeline::EntryField;
use crate::scalar::{Operation, Operator, Scalar, ScalarFunction};
use crate::value::{Datum, Measure};

const REPLACE_REGEX: &str = "replace_regex";

/// The names that a stage can read and define: the fields of an entry, or the columns of a table.
pub(super) trait Scope {
    fn now_ns(&self) -> i64;

    /// Returns the number of automata in the query so far.
    fn matchers(&mut self) -> &mut usize;

    /// Returns the body, which a table does not have.
    fn body(&self) -> Option<Scalar>;

    /// Whether a stage has defined a name.
    fn is_defined(&self, name: &str) -> bool;

    /// Resolves a name. In a table, it may start a call that names a column.
    fn operand(&mut self, arguments: &mut StageArguments<'_>, name: WrittenName) -> Result<Operand, Failure>;

    /// Adds or replaces a field or a column.
    fn define(&mut self, name: String, value: Scalar, span: Span) -> Result<(), Failure>;

    /// Parses a part of the text as a filter. Returns `None` in a table.
    fn filter(&mut self, text: &str, span: Span) -> Option<Result<Scalar, Failure>>;

    fn regex(&mut self, pattern: &str, span: Span) -> Result<LineRegex, Failure> {
        let mut compiler = TermCompiler { matchers: *self.matchers() };
        *self.matchers() += 1;
        compiler.compile(|| LineRegex::new(pattern)).map_err(|problem| (problem, span))
    }
}

/// What an operand contains, which decides the literals it can be compared with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OperandType {
    Any,
    GroupKey,
    Count,
    Amount,
    Time,
    Severity,
}

impl OperandType {
    pub(super) const fn of_field(field: &EntryField, otherwise: Self) -> Self {
        match field {
            EntryField::Timestamp => Self::Time,
            EntryField::Severity => Self::Severity,
            _ => otherwise,
        }
    }
}

/// An expression, and what is known about its values.
pub(super) struct Operand {
    pub(super) scalar: Scalar,
    pub(super) kind: OperandType,
    /// The unit of time in its name.
    pub(super) unit_ns: Option<i64>,
    /// Whether it is written as a name alone.
    pub(super) is_name: bool,
}

impl From<Scalar> for Box<Operand> {
    fn from(scalar: Scalar) -> Self {
        Self::new(Operand { scalar, kind: OperandType::Any, unit_ns: None, is_name: false })
    }
}

/// Both sides are boxed, which keeps the frames of the recursion small.
pub(super) type Parsed = Result<Box<Operand>, Box<Failure>>;

pub(super) struct ExpressionParser<'a, 'text> {
    pub(super) arguments: &'a mut StageArguments<'text>,
    pub(super) scope: &'a mut dyn Scope,
    /// Whether the position is in a condition, and not in a call's arguments.
    pub(super) is_condition: bool,
    depth: usize,
}

impl<'a, 'text> ExpressionParser<'a, 'text> {
    pub(super) fn value(
        arguments: &'a mut StageArguments<'text>,
        scope: &'a mut dyn Scope,
    ) -> Result<Scalar, Failure> {
        Ok(Self { arguments, scope, is_condition: false, depth: 0 }
            .joined(true)
            .map_err(|failure| *failure)?
            .scalar)
    }

    pub(super) fn condition(
        arguments: &'a mut StageArguments<'text>,
        scope: &'a mut dyn Scope,
    ) -> Result<Scalar, Failure> {
        let start = arguments.start();
        let mut parser = Self { arguments, scope, is_condition: true, depth: 0 };
        let operand = parser.joined(true).map_err(|failure| *failure)?;
        parser.truth(operand.scalar, parser.arguments.span_from(start))
    }

    /// Checks an operand of a logical operator. On entries, what cannot be true or false is a search term.
    fn truth(&mut self, scalar: Scalar, span: Span) -> Result<Scalar, Failure> {
        match scalar.operation {
            Operation::Field(_) | Operation::Constant(_) | Operation::Arithmetic(_) if self.is_condition => {
                let term = self.scope.filter(self.arguments.cursor.text, span);
                term.unwrap_or_else(|| Err(self.arguments.expected("a comparison operator")))
            }
            _ => Ok(scalar),
        }
    }

    /// Parses operands that are joined by `or`, or else by `and`.
    fn joined(&mut self, is_or: bool) -> Parsed {
        let mut parts = Vec::new();
        loop {
            let start = self.arguments.start();
            let part = if is_or { self.joined(false) } else { self.negation() }?;
            let span = self.arguments.span_from(start);
            let has_more = self.arguments.keyword(if is_or { "or" } else { "and" });
            if parts.is_empty() && !has_more {
                return Ok(part);
            }
            parts.push(self.truth(part.scalar, span)?);
            if !has_more {
                return Ok(if is_or { Operation::Or } else { Operation::And }.of(parts).into());
            }
        }
    }

    fn nested(&mut self, start: usize, parse: impl FnOnce(&mut Self) -> Parsed) -> Parsed {
        if self.depth == DEPTH_MAX {
            return Err((ParseProblem::TooDeep, self.arguments.span_from(start)).into());
        }
        self.depth += 1;
        parse(self).inspect(|_| self.depth -= 1)
    }

    fn negation(&mut self) -> Parsed {
        let start = self.arguments.start();
        if !self.arguments.keyword("not") {
            let left = self.arithmetic(true)?;
            return self.comparison(left, start);
        }
        let operand_start = self.arguments.start();
        let operand = self.nested(start, Self::negation)?;
        Ok(Operation::Not.of([self.truth(operand.scalar, self.arguments.span_from(operand_start))?]).into())
    }

    /// Whether the position is in a condition on entries, where `-` and `*` may belong to a search term.
    pub(super) fn may_be_filter(&self) -> bool {
        self.is_condition && self.scope.body().is_some()
    }

    /// Returns the arithmetic operator that comes next, after skipping spaces.
    pub(super) fn operator(&mut self) -> Option<Operator> {
        let at = self.arguments.start();
        let (before, rest) = self.arguments.cursor.text.split_at(at);
        let operator = match rest.as_bytes().first()? {
            b'+' => Operator::Add,
            b'-' => Operator::Subtract,
            b'*' => Operator::Multiply,
            b'/' => Operator::Divide,
            b'%' => Operator::Remainder,
            _ => return None,
        };
        let ends_word = rest[1..].chars().next().is_none_or(|next| next.is_whitespace() || next == ')');
        let is_balanced = before.ends_with(char::is_whitespace) == ends_word;
        (is_balanced || !self.may_be_filter()).then_some(operator)
    }

    /// Parses a sum, or else a product.
    pub(super) fn arithmetic(&mut self, is_sum: bool) -> Parsed {
        let start = self.arguments.start();
        let operand = |parser: &mut Self| if is_sum { parser.arithmetic(false) } else { parser.primary() };
        let mut left = operand(self)?;
        while let Some(operator) =
            self.operator().filter(|next| matches!(next, Operator::Add | Operator::Subtract) == is_sum)
        {
            self.arguments.cursor.next();
            left = Operation::Arithmetic(operator).of([left.scalar, operand(self)?.scalar]).into();
            check_depth(&left.scalar, self.arguments.span_from(start))?;
        }
        Ok(left)
    }

    fn primary(&mut self) -> Parsed {
        let start = self.arguments.start();
        if self.arguments.eat("(") {
            let mut inner = self.nested(start, |parser| parser.joined(true))?;
            self.arguments.close()?;
            inner.is_name = false;
            return Ok(inner);
        }
        if let Some(value) = self.constant()? {
            return Ok(Operation::Constant(value).of([]).into());
        }
        if !self.may_be_filter() && self.arguments.eat("-") {
            let factor = Operation::Constant(Datum::number(Number::Int(-1))).of([]);
            return Ok(Operation::Arithmetic(Operator::Multiply)
                .of([factor, self.nested(start, Self::primary)?.scalar])
                .into());
        }
        self.name_or_call()
    }

    fn constant(&mut self) -> Result<Option<Datum<'static>>, Failure> {
        let start = self.arguments.start();
        let value = if self.arguments.peek() == Some('"') {
            let (text, _) = self.arguments.quoted("a text")?;
            // In a condition, a quoted text before an operator is a name.
            let end = self.arguments.cursor.at;
            let is_name = self.is_condition
                && (self.arguments.peek().is_some_and(|next| "=!<>:".contains(next))
                    || self.membership().is_some());
            self.arguments.cursor.at = end;
            (!is_name).then(|| Datum::Text(text.into()))
        } else {
            // A prepared query escapes the sign of a parameter.
            let sign = if self.arguments.eat("-") || self.arguments.eat("\\-") { "-" } else { "" };
            let mut word = sign.to_owned();
            for next in self.arguments.cursor.rest().chars() {
                let is_exponent = matches!(next, '+' | '-')
                    && word.strip_suffix(['e', 'E']).and_then(Number::from_text).is_some();
                if !(next.is_alphanumeric() || matches!(next, '.' | '_') || is_exponent) {
                    break;
                }
                word.extend(self.arguments.cursor.next());
            }
            match word.as_str() {
                "null" | "true" | "false" if self.is_condition => None,
                "null" => Some(Datum::Null),
                "true" | "false" => Some(Datum::Bool(word == "true")),
                _ if is_long_integer(&word) => Some(Datum::Text(word.into())),
                _ => Measure::from_text(&word).map(Datum::Measure),
            }
        };
        if value.is_none() {
            self.arguments.cursor.at = start;
        }
        Ok(value)
    }

    fn name_or_call(&mut self) -> Parsed {
        let mut name = self.arguments.name("a name or a value")?;
        // `bad/n` is a division, unless it is known to be a name.
        if let Some(end) =
            name.text.find(['-', '/']).filter(|_| !name.is_quoted && !self.scope.is_defined(&name.text))
            && (!self.is_condition || self.scope.is_defined(&name.text[..end]))
        {
            name.text.truncate(end);
            name.span.end = name.span.start + end;
            self.arguments.cursor.at = name.span.end;
        }
        let is_call = !name.is_quoted && self.arguments.cursor.peek() == Some('(');
        let function = name.text.to_lowercase();
        if is_call && self.arguments.opens(&name, "field") {
            let name = self.arguments.name("a field name")?;
            self.arguments.close()?;
            return Ok(Box::new(Operand { is_name: false, ..self.scope.operand(self.arguments, name)? }));
        }
        if is_call && (ScalarFunction::of_name(&function).is_some() || function == REPLACE_REGEX) {
            return self.nested(name.span.start, |parser| parser.call(function, name.span));
        }
        let span = name.span;
        match self.scope.operand(self.arguments, name) {
            Ok(operand) if !is_call || self.arguments.cursor.at > span.end => Ok(Box::new(operand)),
            Ok(_) | Err((ParseProblem::Stage(StageProblem::UnknownFunction { .. }), _)) => {
                let help =
                    suggest(&function, &Vec::from_iter(ScalarFunction::names().chain([REPLACE_REGEX])));
                Err(StageProblem::UnknownFunction { name: function, help }.at(span).into())
            }
            Err(failure) => Err(failure.into()),
        }
    }

    fn call(&mut self, name: String, span: Span) -> Parsed {
        let was_condition = std::mem::take(&mut self.is_condition);
        let mut operands = Vec::new();
        let mut has_more = self.arguments.eat("(") && self.arguments.peek() != Some(')');
        while has_more && operands.len() < FIELDS_MAX {
            operands.push(self.joined(true)?.scalar);
            has_more = self.arguments.eat(",");
        }
        self.arguments.close()?;
        self.is_condition = was_condition;
        let operation = match ScalarFunction::of_name(&name) {
            Some(function) if function.accepts(operands.len()) => Operation::Call(function),
            None if operands.len() == 3 => match operands.remove(1).operation {
                Operation::Constant(Datum::Text(pattern)) => {
                    Operation::ReplaceRegex(self.scope.regex(&pattern, span)?)
                }
                _ => {
                    return Err(self
                        .arguments
                        .expected("a pattern in double quotes as the second argument")
                        .into());
                }
            },
            _ => return Err(StageProblem::Arguments { function: name }.at(span).into()),
        };
        Ok(operation.of(operands).into())
    }
}

/// Chains of operators and of computed fields nest without parentheses.
pub(super) fn check_depth(scalar: &Scalar, span: Span) -> Result<(), Failure> {
    if scalar.depth() > DEPTH_MAX { Err((ParseProblem::TooDeep, span)) } else { Ok(()) }
}
