//! Lowers the syntax tree to an expression: words are analyzed, and fields and values are typed.

use super::ast::{Ast, Clause};
use super::error::{ParseProblem, Span, Unsupported};
use super::token::{Comparison, Edge, FieldName, RangeValue, Value, Word};
use super::{Hint, ParseOptions, hints, near, time_range};
use crate::expr::{Expr, Field, Literal, Number, Predicate, Text};
use crate::names::{NameSyntax, NameUse, read_into};
use crate::reserved::ReservedField;
use crate::words::{text_of, tokens_of};
use siltstone_core::pattern::PatternHash;
use siltstone_core::{Severity, analyze};
use std::cmp::Ordering;
use std::ops::Bound;

type Failure = (ParseProblem, Span);

/// The result of lowering: the filter, the semantic search text, the names used, and hints.
pub(super) struct Lowered {
    pub(super) expr: Expr,
    pub(super) near: Option<String>,
    pub(super) names: Vec<NameUse>,
    pub(super) hints: Vec<Hint>,
}

pub(super) fn lower(tree: Ast, options: &ParseOptions) -> Result<Lowered, Failure> {
    let (rest, near) = near::take(tree)?;
    let mut lowerer = Lowerer { options, names: Vec::new(), hints: Vec::new() };
    if let Some(Ast::Clause(clause)) = &rest {
        hints::of_only_word(clause, &mut lowerer.hints);
    }
    let expr = rest.map_or(Ok(Expr::All), |rest| lowerer.expr(rest))?;
    let Lowerer { names, hints, .. } = lowerer;
    Ok(Lowered { expr, near, names, hints })
}

struct Lowerer<'a> {
    options: &'a ParseOptions,
    names: Vec<NameUse>,
    hints: Vec<Hint>,
}

impl Lowerer<'_> {
    fn expr(&mut self, tree: Ast) -> Result<Expr, Failure> {
        Ok(match tree {
            Ast::And(parts) => {
                let parts = self.without_punctuation(parts);
                Expr::And(self.exprs(parts)?)
            }
            Ast::Or(parts) => Expr::Or(self.exprs(parts)?),
            Ast::Not(part) => Expr::Not(Box::new(self.expr(*part)?)),
            Ast::Clause(clause) => self.clause(&clause)?,
        })
    }

    fn exprs(&mut self, parts: Vec<Ast>) -> Result<Vec<Expr>, Failure> {
        parts.into_iter().map(|part| self.expr(part)).collect()
    }

    /// Removes punctuation-only words, unless nothing else would remain. They cannot be searched for, and pasted lines are full of them.
    fn without_punctuation(&mut self, parts: Vec<Ast>) -> Vec<Ast> {
        let is_left_out: Vec<bool> = parts.iter().map(is_punctuation).collect();
        if is_left_out.iter().all(|is_left_out| *is_left_out) {
            return parts;
        }
        let mut kept = Vec::with_capacity(parts.len());
        for (part, is_left_out) in parts.into_iter().zip(is_left_out) {
            match part {
                Ast::Clause(clause) if is_left_out => hints::of_punctuation(&clause, &mut self.hints),
                part => kept.push(part),
            }
        }
        kept
    }

    fn clause(&mut self, clause: &Clause) -> Result<Expr, Failure> {
        if let Value::Word(Word { refused: Some(refused), .. }) = &clause.value {
            return Err(refused.clone());
        }
        let Some(name) = clause.field.as_deref() else {
            return self.text(clause, false);
        };
        let reserved = if name.is_quoted { None } else { ReservedField::from_name(&name.text) };
        match reserved {
            Some(ReservedField::Body) => self.text(clause, true),
            Some(ReservedField::Near) => {
                Err((ParseProblem::NearInside { place: "OR, NOT or a group" }, Span { start: name.span.start, end: clause.span.end }))
            }
            Some(ReservedField::Pattern) => pattern(clause),
            Some(ReservedField::Deployment) => tag(clause, name).map(|predicate| Expr::Field(Field::Deployment, predicate)),
            Some(ReservedField::Pod) => tag(clause, name).map(|predicate| Expr::Field(Field::Pod, predicate)),
            Some(ReservedField::Container) => tag(clause, name).map(|predicate| Expr::Field(Field::Container, predicate)),
            Some(ReservedField::Namespace) => tag(clause, name).map(Expr::Namespace),
            Some(ReservedField::Severity) => severity(clause),
            Some(ReservedField::Timestamp) => time_range::time(clause, self.options.now_ns),
            None => {
                if let Some(expr) = self.read_or_left(clause, name) {
                    return Ok(expr);
                }
                let predicate = attribute(clause)?;
                hints::of_predicate(name, &predicate, clause.span, &mut self.hints);
                let written = if name.is_quoted { NameSyntax::Quoted } else { NameSyntax::Bare };
                self.names.push(NameUse { name: name.text.clone(), written, span: Span { start: name.span.start, end: clause.span.end } });
                Ok(Expr::Field(Field::Attribute(name.text.clone()), predicate))
            }
        }
    }

    /// `level:error` and `message:refused` match the severity or body if the line was parsed at ingestion, or else the original field.
    fn read_or_left(&mut self, clause: &Clause, name: &FieldName) -> Option<Expr> {
        let word = match &clause.value {
            Value::Word(word) if !(name.is_quoted || word.is_prefix && word.text.is_empty()) => word,
            _ => return None,
        };
        let read = match read_into(&name.text)? {
            ReservedField::Severity if Severity::range_of_name(&word.text).is_some() => severity(clause).ok()?,
            ReservedField::Body if clause.comparison == Comparison::Match => self.text(clause, true).ok()?,
            _ => return None,
        };
        // Attributes support ordering only for numbers.
        if clause.comparison != Comparison::Match {
            return Some(read);
        }
        Some(Expr::Or(vec![Expr::Field(Field::Attribute(name.text.clone()), equality(word)), read]))
    }

    /// Lowers a full-text clause.
    fn text(&mut self, clause: &Clause, is_named: bool) -> Result<Expr, Failure> {
        let word = match &clause.value {
            Value::Word(word) if clause.comparison == Comparison::Match => word,
            _ => return Err((ParseProblem::RangeOverText { field: "body".to_owned() }, clause.span)),
        };
        if word.text.is_empty() && word.is_prefix && !word.is_quoted {
            return Ok(Expr::All);
        }
        if !is_named {
            hints::of_word(word, clause.span, &mut self.names, &mut self.hints);
        }
        if !word.is_prefix {
            let text = text_of(&word.text).ok_or((ParseProblem::NoToken { is_quoted: word.is_quoted }, clause.span))?;
            return Ok(match message_of_object(word).filter(|message| *message != text) {
                Some(message) => Expr::Or(vec![Expr::Text(text), Expr::Text(message)]),
                None => Expr::Text(text),
            });
        }
        let mut tokens = tokens_of(&word.text);
        if !word.text.ends_with(analyze::continues_word) {
            return Err((ParseProblem::PrefixOfNothing { word: word.text.clone() }, clause.span));
        }
        match tokens.pop() {
            Some(only) if tokens.is_empty() => Ok(Expr::Text(Text::Prefix(only))),
            // `连接*` is the same as `连接`, because its last character is a whole token.
            Some(last) if last.starts_with(analyze::is_whole_word) => {
                tokens.push(last);
                Ok(Expr::Text(Text::Phrase(tokens)))
            }
            Some(_) if word.is_quoted => Err((ParseProblem::Unsupported(Unsupported::PhrasePrefix), clause.span)),
            last => {
                tokens.extend(last);
                Err((ParseProblem::PrefixOfPhrase { count: tokens.len(), parts: tokens }, clause.span))
            }
        }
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

/// Returns the message of a pasted JSON object. If the object was parsed at ingestion, only the message is the body.
fn message_of_object(word: &Word) -> Option<Text> {
    if word.is_quoted || !word.text.starts_with('{') {
        return None;
    }
    let outer = siltstone_line::message(word.text.as_bytes())?;
    // Docker wraps the application's object in its own.
    let inner = siltstone_line::message(outer.text.as_bytes()).filter(|_| outer.text.starts_with('{'));
    text_of(&inner.unwrap_or(outer).text)
}

/// Whether a part is a word without letters or digits. `&&`, `||` and `!` are excluded, so that they get an error that names the right operator.
fn is_punctuation(part: &Ast) -> bool {
    let Ast::Clause(Clause { field: None, value: Value::Word(word), .. }) = part else { return false };
    let is_operator = !word.is_quoted && matches!(word.text.as_str(), "&&" | "||" | "!");
    !is_operator && !word.is_prefix && word.refused.is_none() && tokens_of(&word.text).is_empty()
}

fn equality(word: &Word) -> Predicate {
    match (word.is_prefix, word.is_quoted) {
        (true, false) if word.text.is_empty() => Predicate::Exists,
        (true, _) => Predicate::Prefix(word.text.clone()),
        (false, true) => Predicate::Equals(Literal::quoted(&word.text)),
        (false, false) => Predicate::Equals(Literal::bare(&word.text)),
    }
}

fn tag(clause: &Clause, name: &FieldName) -> Result<Predicate, Failure> {
    match &clause.value {
        Value::Word(word) if clause.comparison == Comparison::Match => {
            if word.text.is_empty() && word.is_quoted {
                return Err((ParseProblem::EmptyTag { field: name.text.clone() }, clause.span));
            }
            Ok(equality(word))
        }
        _ => Err((ParseProblem::RangeOverText { field: name.text.clone() }, clause.span)),
    }
}

fn attribute(clause: &Clause) -> Result<Predicate, Failure> {
    let (lower, upper) = match (&clause.value, clause.comparison) {
        (Value::Word(word), Comparison::Match) => return Ok(equality(word)),
        (Value::Word(word), comparison) => {
            let number = number(&word_text(word), clause.span)?;
            match comparison {
                Comparison::Above => (Bound::Excluded(number), Bound::Unbounded),
                Comparison::Below => (Bound::Unbounded, Bound::Excluded(number)),
                Comparison::AtMost => (Bound::Unbounded, Bound::Included(number)),
                Comparison::AtLeast | Comparison::Match => (Bound::Included(number), Bound::Unbounded),
            }
        }
        (Value::Range(range), _) => (number_edge(&range.lower)?, number_edge(&range.upper)?),
    };
    let order = match (&lower, &upper) {
        (Bound::Included(lower) | Bound::Excluded(lower), Bound::Included(upper) | Bound::Excluded(upper)) => lower.compare(*upper),
        _ => Ordering::Less,
    };
    match (order, &lower, &upper) {
        (Ordering::Greater, ..) => Err((ParseProblem::SwappedRange, clause.span)),
        (Ordering::Equal, Bound::Excluded(_), _) | (Ordering::Equal, _, Bound::Excluded(_)) => Err((ParseProblem::EmptyRange, clause.span)),
        _ => Ok(Predicate::Range(lower, upper)),
    }
}

/// Returns the word as written, for values that cannot be prefixes.
fn word_text(word: &Word) -> String {
    if word.is_prefix { format!("{}*", word.text) } else { word.text.clone() }
}

fn number(text: &str, span: Span) -> Result<Number, Failure> {
    Number::from_text(text).ok_or_else(|| (ParseProblem::NotANumber { word: text.to_owned() }, span))
}

fn number_edge(edge: &Edge) -> Result<Bound<Number>, Failure> {
    match &edge.text {
        None => Ok(Bound::Unbounded),
        Some(text) => number(text, edge.span).map(if edge.is_included { Bound::Included } else { Bound::Excluded }),
    }
}

/// Entries without a severity match no comparison and no range, only `severity:unspecified` and `severity:0`.
fn severity(clause: &Clause) -> Result<Expr, Failure> {
    let least = Severity::TRACE.number();
    let (first, last) = match (&clause.value, clause.comparison) {
        (Value::Word(word), Comparison::Match) if word.is_prefix && word.text.is_empty() => (least, Severity::MAX),
        (Value::Word(word), Comparison::Match) if word.is_prefix => return Err((ParseProblem::Unsupported(Unsupported::TypedPrefix), clause.span)),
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
                    if upper.is_included { last } else { first.checked_sub(1).ok_or((ParseProblem::NoSeverity, clause.span))? }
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
        _ => Err((ParseProblem::UnknownSeverity { word: word.to_owned(), suggestion: hints::similar_severity(word) }, span)),
    }
}
