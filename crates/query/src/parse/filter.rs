//! Parses the part of a query before its stages.

use super::error::{ParseProblem, Span};
use super::lower::{self, Lowered};
use super::{ParseOptions, container, hints, lexer, pairs, parser};
use crate::expr::Expr;

pub(super) fn parse_filter(text: &str, options: &ParseOptions) -> Result<Lowered, (ParseProblem, Span)> {
    let read = |text: &str| {
        let tokens = pairs::split(text, lexer::lex(text)?);
        let hint = hints::of_pasted_line(text, &tokens);
        let mut lowered = lower::lower(parser::parse_tokens(tokens, text.len())?, options, 0)?;
        lowered.hints.splice(..0, hint);
        Ok(lowered)
    };
    let pasted = container::prefix_of(text).and_then(|(length, prefix)| {
        // Replace the prefix with spaces, to preserve the spans of the rest.
        let line = read(&(" ".repeat(length) + &text[length..])).ok()?;
        Some(Lowered { expr: Expr::And(vec![prefix, line.expr]), ..line })
    });
    pasted.map_or_else(|| read(text), Ok)
}
