//! Parses the conditions of `where` and `count_if` on entries. Every part that the index can evaluate stays a
//! filter, and only the others become expressions.

use super::arguments::StageArguments;
use super::entries::{EntryBuilder, definition};
use super::expression::{ExpressionParser, Scope};
use super::problem::StageProblem;
use super::{Failure, distance};
use crate::expr::{Expr, Field, StagedCondition};
use crate::names::{NameSyntax, NameUse, StageName, read_into};
use crate::parse::error::{ParseProblem, Span};
use crate::parse::lower::{Lowered, lower};
use crate::parse::token::{Spanned, Token, Value};
use crate::parse::{Hint, lexer, parser};
use crate::pipeline::EntryField;
use crate::reserved::{ReservedField, is_name_start};
use crate::scalar::{Operation, Scalar};

impl EntryBuilder {
    pub(super) fn add_where(&mut self, arguments: &mut StageArguments<'_>) -> Result<(), Failure> {
        let end = arguments.cursor.text.len();
        let condition = self.condition(arguments, end, self.dedup.is_none())?;
        let filter = self.dedup.as_mut().map_or(&mut self.filter.expr, |dedup| &mut dedup.later_filter);
        *filter = Expr::And(vec![std::mem::replace(filter, Expr::All), as_filter(condition)]).simplify();
        Ok(())
    }

    /// Parses the condition that ends at `end`. `extends_filter` is set if it joins the query's filter.
    pub(super) fn condition(
        &mut self,
        arguments: &mut StageArguments<'_>,
        end: usize,
        extends_filter: bool,
    ) -> Result<Scalar, Failure> {
        let span = Span { start: arguments.start(), end };
        let text = arguments.cursor.text;
        if span.start == end {
            return Err(arguments.expected("a condition"));
        }
        let failure = match self.distances.is_none().then(|| self.expression(arguments, end)) {
            Some(Ok(Some(scalar))) => return Ok(scalar),
            other => other.and_then(Result::err),
        };
        arguments.cursor.at = end;
        match (self.filter_condition(text, span, extends_filter), failure) {
            (
                Err(_),
                Some(
                    failure @ (
                        ParseProblem::Stage(
                            StageProblem::UnknownFunction { .. } | StageProblem::Arguments { .. },
                        ),
                        _,
                    ),
                ),
            ) => Err(failure),
            (Ok(filter), Some((problem, place)))
                if looks_computed(&lexer::lex_where(&text[..end], span.start)?) =>
            {
                let text = format!(
                    "the condition is searched as words, because it is not a valid expression: {problem}"
                );
                self.filter.hints.insert(0, Hint { span: place, text });
                Ok(filter)
            }
            (filter, _) => filter,
        }
    }

    /// Returns `None` if the condition is only a filter. Nothing is recorded unless it is an expression.
    fn expression(
        &mut self,
        arguments: &mut StageArguments<'_>,
        end: usize,
    ) -> Result<Option<Scalar>, Failure> {
        let lengths = [self.stage_names.len(), self.filter.hints.len(), self.filter.subqueries.len()];
        let matchers = self.filter.matchers;
        let is_computed = |operation: &Operation| {
            !matches!(operation, Operation::Filter(_) | Operation::And | Operation::Or | Operation::Not)
        };
        let outcome = match ExpressionParser::condition(arguments, self) {
            Ok(_) if arguments.start() != end => {
                Err(arguments.expected("`and`, `or` or the end of the condition"))
            }
            Ok(scalar) if scalar.any(&is_computed) => return Ok(Some(scalar)),
            other => other.map(|_| None),
        };
        self.stage_names.truncate(lengths[0]);
        self.filter.hints.truncate(lengths[1]);
        self.filter.subqueries.truncate(lengths[2]);
        self.filter.matchers = matchers;
        outcome
    }

    /// Parses a condition in the syntax of filters.
    pub(super) fn filter_condition(
        &mut self,
        text: &str,
        span: Span,
        extends_filter: bool,
    ) -> Result<Scalar, Failure> {
        let mut tokens = lexer::lex_where(&text[..span.end], span.start)?;
        for Spanned { token, .. } in &mut tokens {
            if let Token::Field(name, _) = token
                && self.is_defined(&name.text)
            {
                // A computed field hides a built-in one, and a renamed one is still in the index.
                (name.is_quoted, name.written) = (true, NameSyntax::Quoted);
                if let Some(EntryField::Named(stored)) = definition(&self.definitions, &name.text)
                    && !self.is_defined(stored)
                {
                    name.text.clone_from(stored);
                }
            }
        }
        let values = Vec::from_iter(tokens.windows(2).filter_map(value_like_name));
        let mut lowered =
            lower(parser::parse_tokens(tokens, span.end)?, &self.options, self.filter.matchers)?;
        if let Some(distances) = &mut self.distances {
            *distances = distances.intersect(distance::take_range(&mut lowered)?);
        }
        let Lowered { expr, near, mut names, hints, subqueries, matchers } = lowered;
        let span = Span { end: text[..span.end].trim_end().len(), ..span };
        match near {
            Some(_) if !extends_filter => {
                return Err((ParseProblem::NearInside { place: "this condition" }, span));
            }
            Some(_) if self.filter.near.is_some() => return Err((ParseProblem::NearTwice, span)),
            near => self.filter.near = self.filter.near.take().or(near),
        }
        self.filter.matchers = matchers;
        self.filter.hints.extend(hints);
        self.filter.subqueries.extend(subqueries);
        names.retain(|used| !self.is_defined(&used.name));
        // A search term was first read as a name.
        self.stage_names.pop_if(|last| {
            last.name == text[span.start..span.end].trim_matches(['*', '(', ')', ' ']) && !last.is_column
        });
        self.filter.names.extend(values);
        if extends_filter {
            self.filter.names.extend(names);
        } else {
            self.stage_names.extend(names.into_iter().map(|used| StageName {
                name: used.name,
                is_quoted: true,
                is_column: false,
            }));
        }
        self.scalar_of(&expr, span)
    }

    fn scalar_of(&mut self, expr: &Expr, span: Span) -> Result<Scalar, Failure> {
        if !expr.clauses().into_iter().filter_map(name_of).any(|name| self.is_defined(name)) {
            return Ok(Operation::Filter(expr.clone().into()).of([]));
        }
        let alternatives = if let Expr::Or(parts) = expr { parts } else { std::slice::from_ref(expr) };
        if let Some(name) = name_of(&alternatives[0])
            && alternatives.iter().all(|part| name_of(part) == Some(name))
        {
            return Ok(
                Operation::Matches(expr.clone().into()).of(self.defined(name, span)?.map(Scalar::from))
            );
        }
        let operation = match expr {
            Expr::Or(_) => Operation::Or,
            Expr::Not(_) => Operation::Not,
            _ => Operation::And,
        };
        Ok(operation.of(expr
            .parts()
            .iter()
            .map(|part| self.scalar_of(part, span))
            .collect::<Result<Vec<_>, _>>()?))
    }
}

/// Returns the right side of `want != have`.
fn value_like_name(pair: &[Spanned]) -> Option<NameUse> {
    let (Token::Field(left, _), Token::Value(Value::Word(right))) = (&pair[0].token, &pair[1].token) else {
        return None;
    };
    // In `level = error`, the word is a severity.
    let is_built_in = ReservedField::from_name(&left.text).or(read_into(&left.text)).is_some();
    let is_name =
        left.has_equals_sign && !is_built_in && !right.is_quoted && right.text.starts_with(is_name_start);
    is_name.then(|| NameUse { name: right.text.clone(), written: NameSyntax::AsValue, span: pair[1].span })
}

fn name_of(clause: &Expr) -> Option<&str> {
    match clause {
        Expr::Field(Field::Attribute(name), _) | Expr::FieldOrWords(Field::Attribute(name), _) => Some(name),
        _ => None,
    }
}

fn as_filter(condition: Scalar) -> Expr {
    match condition.operation {
        Operation::Filter(expr) => *expr,
        Operation::And => Expr::And(condition.operands.into_iter().map(as_filter).collect()),
        _ => Expr::Staged(StagedCondition::Computed(condition.into())),
    }
}

/// Whether a filter has a call or an operator that it would take for words.
fn looks_computed(tokens: &[Spanned]) -> bool {
    tokens.windows(2).any(|pair| {
        let is_call = matches!(pair[1].token, Token::Open) && pair[0].span.end == pair[1].span.start;
        let Token::Value(Value::Word(word)) = &pair[0].token else { return false };
        // The text of a `*` is empty.
        !word.is_quoted && (is_call || ["=", "==", "+", "-", "", "/", "%"].contains(&word.text.as_str()))
    })
}
