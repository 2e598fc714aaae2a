//! Lowers the syntax tree to an expression: words are analyzed, and fields and values are typed.

use super::ast::{Ast, Clause};
use super::error::{ParseProblem, Span};
use super::terms::TermCompiler;
use super::token::{Comparison, Edge, FieldName, LineFunction, RangeValue, Value, Word, WordForm};
use super::{Hint, ParseOptions, hints, near, network_of, time_range};
use crate::display::has_words;
use crate::expr::{Expr, Field, Literal, Number, Predicate, Text, ValueSet};
use crate::names::{NameSyntax, NameUse, read_into};
use crate::reserved::ReservedField;
use crate::words::{text_of, tokens_of};
use crate::{Needle, QuantityRange};
use siltstone_core::Severity;
use siltstone_core::pattern::PatternHash;
use std::cmp::Ordering;
use std::ops::Bound;

type Failure = (ParseProblem, Span);

/// The result of lowering: the filter, the semantic search text, the names used, and hints.
pub(super) struct Lowered {
    pub(super) expr: Expr,
    pub(super) near: Option<String>,
    pub(super) names: Vec<NameUse>,
    pub(super) hints: Vec<Hint>,
    pub(super) subqueries: Vec<Span>,
    /// The number of automata in the query so far.
    pub(super) matchers: usize,
}

impl Lowered {
    /// The empty filter.
    pub(super) const ALL: Self = Self {
        expr: Expr::All,
        near: None,
        names: Vec::new(),
        hints: Vec::new(),
        subqueries: Vec::new(),
        matchers: 0,
    };
}

pub(super) fn lower(tree: Ast, options: &ParseOptions, matchers: usize) -> Result<Lowered, Failure> {
    let (rest, near) = near::take(tree)?;
    let mut lowerer = Lowerer {
        options,
        terms: TermCompiler { matchers },
        names: Vec::new(),
        hints: Vec::new(),
        subqueries: Vec::new(),
    };
    if let Some(Ast::Clause(clause)) = &rest {
        hints::of_only_word(clause, &mut lowerer.hints);
    }
    let expr = rest.map_or(Ok(Expr::All), |rest| lowerer.expr(rest))?;
    let Lowerer { names, hints, terms, subqueries, .. } = lowerer;
    Ok(Lowered { expr, near, names, hints, subqueries, matchers: terms.matchers })
}

struct Lowerer<'a> {
    options: &'a ParseOptions,
    terms: TermCompiler,
    names: Vec<NameUse>,
    hints: Vec<Hint>,
    subqueries: Vec<Span>,
}

impl Lowerer<'_> {
    fn expr(&mut self, tree: Ast) -> Result<Expr, Failure> {
        Ok(match tree {
            Ast::And(parts) => {
                hints::of_conjunction(&parts, &mut self.hints);
                hints::of_loose_signs(&parts, &mut self.names);
                let parts = self.without_punctuation(parts);
                Expr::And(self.exprs(parts)?)
            }
            Ast::Or(parts) => Expr::Or(self.exprs(parts)?),
            Ast::Not(part) => Expr::Not(Box::new(self.expr(*part)?)),
            Ast::Boost(part, boost) => Expr::Boost(Box::new(self.expr(*part)?), boost),
            Ast::Clause(clause) => self.clause(&clause)?,
        })
    }

    fn exprs(&mut self, parts: Vec<Ast>) -> Result<Vec<Expr>, Failure> {
        parts.into_iter().map(|part| self.expr(part)).collect()
    }

    /// Removes punctuation-only words, unless nothing else would remain. They are not indexed, and pasted
    /// lines are full of them.
    fn without_punctuation(&mut self, parts: Vec<Ast>) -> Vec<Ast> {
        let is_left_out: Vec<bool> = parts.iter().map(is_punctuation).collect();
        if is_left_out.iter().all(|is_left_out| *is_left_out) {
            return parts;
        }
        let mut kept = Vec::with_capacity(parts.len());
        for (part, is_left_out) in parts.into_iter().zip(is_left_out) {
            match part {
                Ast::Clause(clause) if is_left_out => hints::of_punctuation(&clause, &mut self.hints),
                _ if is_left_out => {}
                part => kept.push(part),
            }
        }
        kept
    }

    fn clause(&mut self, clause: &Clause) -> Result<Expr, Failure> {
        let Some(name) = clause.field.as_deref() else {
            return self.text(clause, false);
        };
        let reserved = if name.is_quoted { None } else { ReservedField::from_name(&name.text) };
        if reserved.is_none() || name.written != NameSyntax::Pair {
            return self.field(clause, name, reserved);
        }
        // Lines have `pod=web-1` and `severity=NOTICE` too, and must match themselves when pasted.
        match self.field(clause, name, reserved) {
            Ok(built_in) => {
                let in_line = attribute_condition(clause, name, self.attribute(clause, name)?);
                Ok(Expr::Or(vec![built_in, in_line]))
            }
            Err(_) => self.field(clause, name, None),
        }
    }

    fn field(
        &mut self,
        clause: &Clause,
        name: &FieldName,
        reserved: Option<ReservedField>,
    ) -> Result<Expr, Failure> {
        let is_typed = matches!(
            reserved,
            Some(ReservedField::Severity | ReservedField::Timestamp | ReservedField::Pattern)
        );
        if !clause.value.is_exact() && (is_typed || clause.comparison != Comparison::Match) {
            return Err((ParseProblem::NeedsExactValue, clause.span));
        }
        match reserved {
            Some(ReservedField::Body) => self.body(clause, name),
            Some(ReservedField::Near) => Err((
                ParseProblem::NearInside { place: "OR, NOT or a group" },
                Span { start: name.span.start, end: clause.span.end },
            )),
            Some(ReservedField::Pattern) => pattern(clause),
            Some(ReservedField::Deployment) => {
                self.tag(clause, name, |predicate| Expr::Field(Field::Deployment, predicate))
            }
            Some(ReservedField::Pod) => {
                self.tag(clause, name, |predicate| Expr::Field(Field::Pod, predicate))
            }
            Some(ReservedField::Container) => {
                self.tag(clause, name, |predicate| Expr::Field(Field::Container, predicate))
            }
            Some(ReservedField::Namespace) => self.tag(clause, name, Expr::Namespace),
            Some(ReservedField::Severity) => severity(clause),
            Some(ReservedField::Timestamp) => time_range::time(clause, self.options.now_ns),
            None => {
                if let Some(expr) = self.read_or_left(clause, name)? {
                    return Ok(expr);
                }
                let predicate = self.attribute(clause, name)?;
                if !matches!(clause.value, Value::Word(Word { is_quoted: true, .. })) {
                    hints::of_predicate(name, &predicate, clause.span, &mut self.hints);
                }
                let written = name.written;
                self.names.push(NameUse {
                    name: name.text.clone(),
                    written,
                    span: Span { start: name.span.start, end: clause.span.end },
                });
                Ok(attribute_condition(clause, name, predicate))
            }
        }
    }

    /// `level:error` and `message:predicate` match the severity or body if the line was parsed at ingestion,
    /// or else the original field.
    fn read_or_left(&mut self, clause: &Clause, name: &FieldName) -> Result<Option<Expr>, Failure> {
        if name.is_quoted
            || matches!(&clause.value, Value::Word(word) if word.is_prefix && word.text.is_empty())
        {
            return Ok(None);
        }
        let read = match (read_into(&name.text), &clause.value) {
            (Some(ReservedField::Severity), Value::Word(word))
                if clause.value.is_exact() && !word.is_prefix =>
            {
                Severity::range_of_name(&word.text).and_then(|_| severity(clause).ok())
            }
            (Some(ReservedField::Body), _) if clause.comparison == Comparison::Match => {
                self.body(clause, name).ok()
            }
            _ => None,
        };
        Ok(match read {
            Some(read) if clause.comparison == Comparison::Match => {
                Some(Expr::Or(vec![attribute_condition(clause, name, self.attribute(clause, name)?), read]))
            }
            // Attributes support ordering only for numbers.
            read => read,
        })
    }

    /// `msg:ok` searches the words of the body, and `msg=ok` compares all of it, as with any field.
    fn body(&mut self, clause: &Clause, name: &FieldName) -> Result<Expr, Failure> {
        match &clause.value {
            Value::Word(word) if name.written == NameSyntax::Pair && clause.value.is_exact() => {
                let end = if word.is_prefix { "" } else { "$" };
                let whole = format!("^{}{end}", regex_syntax::escape(&word.text));
                self.terms.line(LineFunction::Regex, &whole).map_err(|problem| (problem, clause.span))
            }
            _ if name.written == NameSyntax::Pair => Err((ParseProblem::NeedsExactValue, clause.span)),
            _ => self.text(clause, true),
        }
    }

    /// Lowers a full-text clause.
    fn text(&mut self, clause: &Clause, is_named: bool) -> Result<Expr, Failure> {
        let word = match (&clause.value, clause.comparison) {
            (Value::Word(word), Comparison::Match) => word,
            (Value::Span(tree), Comparison::Match) => {
                return Ok(Expr::Text(Text::Span(self.terms.span(tree)?)));
            }
            (Value::Line(function, text), _) => {
                return self.terms.line(*function, text).map_err(|problem| (problem, clause.span));
            }
            _ => return Err((ParseProblem::RangeOverText { field: "body".to_owned() }, clause.span)),
        };
        if word.text.is_empty() && word.is_prefix && !word.is_quoted {
            return Ok(Expr::All);
        }
        if word.form == WordForm::Regex {
            hints::of_word_regex(&word.text, clause.span, &mut self.hints);
        } else if !is_named {
            hints::of_word(word, clause.span, &mut self.names, &mut self.hints);
        }
        match self.terms.text(word) {
            Ok(text) => Ok(match message_of_object(word).filter(|message| *message != text) {
                Some(message) => Expr::Or(vec![Expr::Text(text), Expr::Text(message)]),
                None => Expr::Text(text),
            }),
            // `---` has no words, so it can only be a substring. A single sign is more likely a misplaced
            // operator.
            Err(ParseProblem::NoToken { .. })
                if !is_named && word.text.chars().count() > usize::from(!word.is_quoted) =>
            {
                let text = if word.is_quoted { word.text.clone() } else { word_text(word) };
                Ok(Expr::Contains(Needle { text, ignores_case: false }))
            }
            Err(problem) => Err((problem, clause.span)),
        }
    }

    /// Lowers the value after a field's colon, unless it is a range.
    fn equality(&mut self, clause: &Clause) -> Result<Option<Predicate>, Failure> {
        match (&clause.value, clause.comparison) {
            (Value::Word(word), Comparison::Match) => {
                hints::of_value(word, clause.span, &mut self.hints);
                self.terms.value(word).map(Some).map_err(|problem| (problem, clause.span))
            }
            (Value::Span(tree), Comparison::Match) => Ok(Some(Predicate::Span(self.terms.span(tree)?))),
            (Value::Subquery(query), _) => {
                self.subqueries.push(clause.span);
                Ok(Some(Predicate::OneOf(ValueSet { query: query.clone(), ..ValueSet::default() }.into())))
            }
            _ => Ok(None),
        }
    }

    fn tag(
        &mut self,
        clause: &Clause,
        name: &FieldName,
        expr: fn(Predicate) -> Expr,
    ) -> Result<Expr, Failure> {
        Ok(match (self.equality(clause)?, &clause.value) {
            // An empty tag counts as absent.
            (Some(Predicate::Equals(literal)), _) if literal.text.is_empty() => {
                Expr::Not(Box::new(expr(Predicate::Exists)))
            }
            (Some(Predicate::Prefix(prefix)), _) if prefix.is_empty() => expr(Predicate::Exists),
            (Some(predicate), _) => expr(predicate),
            (None, Value::Range(range)) => {
                let (lower, upper) = (bound(&range.lower), bound(&range.upper));
                check_order(lower, upper, Ord::cmp, clause.span)?;
                expr(Predicate::TextRange(lower.map(str::to_owned), upper.map(str::to_owned)))
            }
            (None, _) => return Err((ParseProblem::RangeOverText { field: name.text.clone() }, clause.span)),
        })
    }

    fn attribute(&mut self, clause: &Clause, name: &FieldName) -> Result<Predicate, Failure> {
        let written = if let Value::Word(word) = &clause.value { word_text(word) } else { String::new() };
        let (lower, upper) = match (self.equality(clause)?, &clause.value, clause.comparison) {
            (Some(equals @ Predicate::Equals(_)), Value::Word(Word { is_quoted: false, .. }), _) => {
                return Ok(network_of(&written).map_or(equals, Predicate::Network));
            }
            (Some(predicate), ..) => return Ok(predicate),
            (None, Value::Range(range), _) => match range.only_number() {
                Some(number) => return Ok(Predicate::Equals(Literal::bare(number))),
                None => (bound(&range.lower), bound(&range.upper)),
            },
            (None, _, Comparison::Above) => (Bound::Excluded(written.as_str()), Bound::Unbounded),
            (None, _, Comparison::Below) => (Bound::Unbounded, Bound::Excluded(written.as_str())),
            (None, _, Comparison::AtMost) => (Bound::Unbounded, Bound::Included(written.as_str())),
            (None, _, Comparison::AtLeast | Comparison::Match) => {
                (Bound::Included(written.as_str()), Bound::Unbounded)
            }
        };
        hints::of_bounds(name, [lower, upper], clause.span, &mut self.hints);
        let (lower_span, upper_span) = if let Value::Range(range) = &clause.value {
            (range.lower.span, range.upper.span)
        } else {
            (clause.span, clause.span)
        };
        match (number(lower, lower_span), number(upper, upper_span)) {
            (Ok(lower), Ok(upper)) => {
                check_order(lower, upper, |lower, upper| lower.compare(*upper), clause.span)
                    .map(|()| Predicate::Range(lower, upper))
            }
            (Err(failure), _) | (_, Err(failure)) => {
                let range = QuantityRange::parse(&name.text, lower, upper).ok_or(failure)?;
                let (lower, upper) = range.amounts();
                check_order(lower, upper, Ord::cmp, clause.span).map(|()| Predicate::Quantity(range))
            }
        }
    }
}

/// Only an unquoted value after a colon also matches words.
fn attribute_condition(clause: &Clause, name: &FieldName, predicate: Predicate) -> Expr {
    let field = Field::Attribute(name.text.clone());
    let is_unquoted = matches!(clause.value, Value::Word(Word { is_quoted: false, .. }));
    if is_unquoted && !name.has_equals_sign && has_words(&field, &predicate) {
        Expr::FieldOrWords(field, predicate)
    } else {
        Expr::Field(field, predicate)
    }
}

fn pattern(clause: &Clause) -> Result<Expr, Failure> {
    let word = match &clause.value {
        Value::Word(word) if clause.comparison == Comparison::Match => word_text(word),
        _ => return Err((ParseProblem::RangeOverText { field: "pattern".to_owned() }, clause.span)),
    };
    let is_whole = word.len() == 32 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    match u128::from_str_radix(&word, 16) {
        Ok(hash) if is_whole => Ok(Expr::Patterns([PatternHash(hash)].into())),
        _ => Err((ParseProblem::NotAPattern { word }, clause.span)),
    }
}

/// Returns the message of a pasted JSON object. If the object was parsed at ingestion, only the message is
/// the body.
fn message_of_object(word: &Word) -> Option<Text> {
    if word.is_quoted || !word.text.starts_with('{') {
        return None;
    }
    let outer = siltstone_line::message(word.text.as_bytes())?;
    // Docker wraps the application's object in its own.
    let inner = siltstone_line::message(outer.text.as_bytes()).filter(|_| outer.text.starts_with('{'));
    text_of(&inner.unwrap_or(outer).text)
}

/// Whether a part has no letters or digits. `!` is excluded, so that `! retry` gets an error and does not
/// find the opposite.
fn is_punctuation(part: &Ast) -> bool {
    // `IN (?, ?)`
    if let Ast::And(parts) = part {
        return parts.iter().all(is_punctuation);
    }
    let Ast::Clause(Clause { field: None, value: Value::Word(word), .. }) = part else { return false };
    let is_operator = if word.is_quoted {
        word.is_prefix
    } else {
        word.text == "!" || word.text.is_empty() || word.form == WordForm::Regex
    };
    !is_operator && tokens_of(&word.text).is_empty()
}

fn bound(edge: &Edge) -> Bound<&str> {
    edge.text
        .as_deref()
        .map_or(Bound::Unbounded, if edge.is_included { Bound::Included } else { Bound::Excluded })
}

fn check_order<T>(
    lower: Bound<T>,
    upper: Bound<T>,
    compare: fn(&T, &T) -> Ordering,
    span: Span,
) -> Result<(), Failure> {
    let order = match (&lower, &upper) {
        (
            Bound::Included(lower) | Bound::Excluded(lower),
            Bound::Included(upper) | Bound::Excluded(upper),
        ) => compare(lower, upper),
        _ => Ordering::Less,
    };
    match (order, &lower, &upper) {
        (Ordering::Greater, ..) => Err((ParseProblem::SwappedRange, span)),
        (Ordering::Equal, Bound::Excluded(_), _) | (Ordering::Equal, _, Bound::Excluded(_)) => {
            Err((ParseProblem::EmptyRange, span))
        }
        _ => Ok(()),
    }
}

/// Returns the word as written, for values that cannot be prefixes.
fn word_text(word: &Word) -> String {
    if word.is_prefix { format!("{}*", word.text) } else { word.text.clone() }
}

fn number(bound: Bound<&str>, span: Span) -> Result<Bound<Number>, Failure> {
    let parse = |text: &str| {
        Number::from_text(text).ok_or_else(|| (ParseProblem::NotANumber { word: text.to_owned() }, span))
    };
    match bound {
        Bound::Included(text) => parse(text).map(Bound::Included),
        Bound::Excluded(text) => parse(text).map(Bound::Excluded),
        Bound::Unbounded => Ok(Bound::Unbounded),
    }
}

/// Entries without a severity match no comparison and no range, only `severity:unspecified` and `severity:0`.
fn severity(clause: &Clause) -> Result<Expr, Failure> {
    let least = Severity::TRACE.number();
    let (first, last) = match (&clause.value, clause.comparison) {
        (Value::Word(word), Comparison::Match) if word.is_prefix && word.text.is_empty() => {
            (least, Severity::MAX)
        }
        (Value::Word(word), Comparison::Match) if word.is_prefix => {
            // The names start with different letters, so a prefix has at most one.
            let name =
                hints::SEVERITY_NAMES.into_iter().find(|name| name.starts_with(&word.text.to_lowercase()));
            severity_range(name.unwrap_or(&word.text), clause.span)?
        }
        (Value::Span(_) | Value::Line(..) | Value::Subquery(_), _) => {
            return Err((ParseProblem::NeedsExactValue, clause.span));
        }
        (Value::Word(word), comparison) => {
            let (first, last) = severity_range(&word_text(word), clause.span)?;
            match comparison {
                Comparison::Match => (first, last),
                Comparison::AtLeast => (first, Severity::MAX),
                Comparison::Above => (last + 1, Severity::MAX),
                Comparison::AtMost => (least, last),
                // No severity is below 0 or 1, so the range is then empty.
                Comparison::Below => (least, first.saturating_sub(1)),
            }
        }
        (Value::Range(RangeValue { lower, upper }), _) => {
            let first = match &lower.text {
                None => least,
                Some(text) => {
                    let (first, last) = severity_range(text, lower.span)?;
                    if lower.is_included { first } else { last + 1 }
                }
            };
            let last = match &upper.text {
                None => Severity::MAX,
                Some(text) => {
                    let (first, last) = severity_range(text, upper.span)?;
                    if upper.is_included {
                        last
                    } else {
                        first.checked_sub(1).ok_or((ParseProblem::NoSeverity, clause.span))?
                    }
                }
            };
            (first, last)
        }
    };
    let is_exact = matches!((&clause.value, clause.comparison), (Value::Word(_), Comparison::Match));
    let first = if is_exact { first } else { first.max(least) };
    if first > last {
        return Err((ParseProblem::NoSeverity, clause.span));
    }
    Ok(Expr::Severity(Severity::from_number(first), Severity::from_number(last)))
}

/// Returns the inclusive range of severity numbers for a name or a number.
fn severity_range(word: &str, span: Span) -> Result<(u8, u8), Failure> {
    if let Some((first, last)) = Severity::range_of_name(word) {
        return Ok((first.number(), last.number()));
    }
    match word.parse() {
        Ok(number) if number <= Severity::MAX => Ok((number, number)),
        _ => Err((
            ParseProblem::UnknownSeverity {
                word: word.to_owned(),
                suggestion: hints::similar_severity(word),
            },
            span,
        )),
    }
}
