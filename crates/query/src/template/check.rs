//! Checks the syntax of a template by parsing it with sample values.

use super::{ParameterType, Template, TemplateError};
use crate::expr::{Expr, StagedCondition};
use crate::parse::{ParseError, ParseOptions, ParseProblem, Span, parse};
use crate::question::question_words;
use crate::scalar::{Operation, Scalar};

/// The ends of the years 2199 and 1999. The time of execution is unknown, so a range such as
/// `[2026-01-02 TO now]` must be valid at either.
const REFERENCE_TIMES_NS: [i64; 2] = [7_258_118_399_000_000_000, 946_684_799_000_000_000];

const SAMPLE_TIME: &str = "1767355200";
const SAMPLE_PATTERN: &str = "\"00000000000000000000000000000000\"";
const SAMPLE_BOUND: &str = "*";

impl Template {
    /// Reports syntax errors, and marks the placeholders that are full-text terms or could match words.
    pub(super) fn check(&mut self) -> Result<(), TemplateError> {
        if self.text.trim().is_empty() || question_words(&self.text).is_some() {
            return Ok(());
        }
        let mut samples = self.valid_samples()?;
        for index in 0..samples.len() {
            if self.kind_at(index) == ParameterType::Number {
                let with_number = self.word_matches(&samples);
                let sample = std::mem::replace(&mut samples[index], "[9]");
                self.placeholders[index].needs_brackets = matches!(
                    (with_number, self.word_matches(&samples)),
                    (Some((before, all)), Some((after, remaining))) if after < before && remaining == all
                );
                samples[index] = sample;
            }
            if self.kind_at(index) != ParameterType::Text {
                continue;
            }
            // An empty prefix is valid for a field, but not for a full-text term.
            let probe = if self.text[self.placeholders[index].span.end..].starts_with('*') {
                "\"\""
            } else {
                "\"\"*"
            };
            let sample = std::mem::replace(&mut samples[index], probe);
            let error = error_of(&self.substitute(&samples).0);
            self.placeholders[index].needs_words =
                error.is_some_and(|error| matches!(error.problem(), ParseProblem::NoToken { .. }));
            samples[index] = sample;
        }
        Ok(())
    }

    /// Returns the numbers of clauses that match words within a value, and of all clauses.
    fn word_matches(&self, samples: &[&str]) -> Option<(usize, usize)> {
        let query =
            parse(&self.substitute(samples).0, &ParseOptions { now_ns: REFERENCE_TIMES_NS[0] }).ok()?;
        let queries = query.subqueries.iter().chain([&query]);
        let filters = queries
            .flat_map(|query| query.dedup.iter().map(|dedup| &dedup.later_filter).chain([&query.expr]));
        let clauses = Vec::from_iter(filters.flat_map(Expr::clauses).flat_map(|clause| match clause {
            Expr::Staged(StagedCondition::Computed(scalar)) => clauses_within(scalar),
            _ => vec![clause],
        }));
        Some((
            clauses.iter().filter(|clause| matches!(clause, Expr::FieldOrWords(..))).count(),
            clauses.len(),
        ))
    }

    fn kind_at(&self, placeholder: usize) -> ParameterType {
        self.parameters[self.placeholders[placeholder].parameter].1
    }

    /// Starts with samples that are also valid severities, and replaces those whose position needs another
    /// kind of value.
    fn valid_samples(&self) -> Result<Vec<&'static str>, TemplateError> {
        let first_sample = |index| match self.kind_at(index) {
            ParameterType::Number => "9",
            ParameterType::TimeRange => "(timestamp>=0)",
            ParameterType::Text | ParameterType::Vector => "\"info\"",
        };
        let mut samples: Vec<&str> = (0..self.placeholders.len()).map(first_sample).collect();
        loop {
            let (text, spans) = self.substitute(&samples);
            let Some(error) = error_of(&text) else { return Ok(samples) };
            let span = error.span();
            let overlaps = |index: &usize| spans[*index].start < span.end && span.start < spans[*index].end;
            let Some(index) = (0..spans.len()).filter(overlaps).find(|index| samples[*index] != SAMPLE_BOUND)
            else {
                return Err(self.syntax_error(&error, &spans));
            };
            // Each placeholder changes at most twice, so the loop ends.
            let is_first = samples[index] == first_sample(index);
            samples[index] = match error.problem() {
                ParseProblem::BadTime(_) if is_first => SAMPLE_TIME,
                ParseProblem::NotAPattern { .. }
                    if is_first && self.kind_at(index) == ParameterType::Text =>
                {
                    SAMPLE_PATTERN
                }
                ParseProblem::SwappedRange | ParseProblem::EmptyRange | ParseProblem::NoSeverity => {
                    SAMPLE_BOUND
                }
                _ if spans[index].start <= span.start && span.end <= spans[index].end => {
                    return Err(self.misplaced(index));
                }
                _ => return Err(self.syntax_error(&error, &spans)),
            };
        }
    }

    fn misplaced(&self, index: usize) -> TemplateError {
        let placeholder = &self.placeholders[index];
        let (name, kind) = self.parameters[placeholder.parameter].clone();
        TemplateError::Misplaced {
            name,
            kind,
            position: self.text[..placeholder.span.start].chars().count() + 1,
        }
    }

    /// Moves an error from the text with samples, which are at `spans`, to the template.
    fn syntax_error(&self, error: &ParseError, spans: &[Span]) -> TemplateError {
        let original =
            |at: usize| match spans.iter().zip(&self.placeholders).rfind(|(sample, _)| sample.start < at) {
                Some((sample, placeholder)) => placeholder.span.end + at.saturating_sub(sample.end),
                None => at,
            };
        let span = Span { start: original(error.span().start), end: original(error.span().end) };
        TemplateError::Syntax(Box::new(ParseError::new(&self.text, error.problem().clone(), span)))
    }
}

fn clauses_within(scalar: &Scalar) -> Vec<&Expr> {
    match &scalar.operation {
        Operation::Filter(expr) => expr.clauses(),
        _ => scalar.operands.iter().flat_map(clauses_within).collect(),
    }
}

fn error_of(text: &str) -> Option<ParseError> {
    let error_at = |now_ns| parse(text, &ParseOptions { now_ns }).err();
    let error = error_at(REFERENCE_TIMES_NS[0])?;
    if matches!(error.problem(), ParseProblem::SwappedRange | ParseProblem::EmptyRange) {
        error_at(REFERENCE_TIMES_NS[1])
    } else {
        Some(error)
    }
}
