//! Times and time ranges in a query.
//!
//! A time covers the period of its precision: a date is a day, and `12:30` is a minute. `<=2026-01-02`
//! therefore includes January 2, and `>2026-01-02` starts on January 3.

use super::ast::Clause;
use super::error::{ParseProblem, Span};
use super::token::{Comparison, Edge, Value, Word};
use crate::expr::{Expr, TimeRange};
use crate::time::parse_time_span;

type Failure = (ParseProblem, Span);

pub(super) fn time(clause: &Clause, now_ns: i64) -> Result<Expr, Failure> {
    let range = match (&clause.value, clause.comparison) {
        (Value::Word(Word { is_prefix: true, text, is_quoted: false, .. }), Comparison::Match)
            if text.is_empty() =>
        {
            TimeRange::ALL
        }
        (Value::Word(Word { is_prefix: true, text, .. }), Comparison::Match) if is_whole_period(text) => {
            span_of(text.trim_end_matches(['-', 'T', ':']), now_ns, clause.span)?
        }
        (
            Value::Word(Word { is_prefix: true, .. }) | Value::Span(_) | Value::Subquery(_) | Value::Line(..),
            _,
        ) => {
            return Err((ParseProblem::NeedsExactValue, clause.span));
        }
        (Value::Word(word), comparison) => {
            let span = span_of(&word.text, now_ns, clause.span)?;
            match comparison {
                Comparison::Match => span,
                Comparison::AtLeast => TimeRange { start_ns: span.start_ns, ..TimeRange::ALL },
                Comparison::Above => TimeRange { start_ns: span.end_ns, ..TimeRange::ALL },
                Comparison::AtMost => TimeRange { end_ns: span.end_ns, ..TimeRange::ALL },
                Comparison::Below => TimeRange { end_ns: span.start_ns, ..TimeRange::ALL },
            }
        }
        (Value::Range(range), _) => {
            let (lower, upper) = (edge(&range.lower, now_ns)?, edge(&range.upper, now_ns)?);
            if let (Some(lower), Some(upper)) = (&lower, &upper)
                && lower.start_ns > upper.start_ns
            {
                return Err((ParseProblem::SwappedRange, clause.span));
            }
            let lower = lower
                .map_or(i64::MIN, |span| if range.lower.is_included { span.start_ns } else { span.end_ns });
            let upper = upper
                .map_or(i64::MAX, |span| if range.upper.is_included { span.end_ns } else { span.start_ns });
            TimeRange { start_ns: lower, end_ns: upper }
        }
    };
    if range.start_ns >= range.end_ns {
        Err((ParseProblem::EmptyRange, clause.span))
    } else {
        Ok(Expr::Time(range))
    }
}

/// Whether a prefix ends after the month, day, hour or minute, as in `2026-01*` and `2026-01-02T*`.
fn is_whole_period(prefix: &str) -> bool {
    prefix.as_bytes().get(4) == Some(&b'-')
        && matches!(prefix.trim_end_matches(['-', 'T', ':']).len(), 7 | 10 | 13 | 16)
}

fn edge(edge: &Edge, now_ns: i64) -> Result<Option<TimeRange>, Failure> {
    edge.text.as_deref().map(|text| span_of(text, now_ns, edge.span)).transpose()
}

fn span_of(text: &str, now_ns: i64, span: Span) -> Result<TimeRange, Failure> {
    parse_time_span(text, now_ns).map_err(|error| (ParseProblem::BadTime(error), span))
}
