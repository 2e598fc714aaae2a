//! The query parser.

mod ast;
mod call;
mod container;
mod error;
mod filter;
mod help;
mod hints;
mod lexer;
mod list;
mod lower;
mod near;
mod pairs;
mod parser;
mod render;
mod scan;
mod split;
mod stages;
mod stored;
mod strict;
mod terms;
mod time_range;
mod token;

pub use error::{ParseError, ParseProblem, Span};
pub use stages::{StageProblem, has_stages, split_stages};
pub use stored::{from_stored_text, to_stored_text};

pub(crate) use help::quote;
pub(crate) use split::{StageKind, StageText, boundaries, candidates, stage_at, unquote, unquoted};
pub(crate) use stages::{SplitQuery, split};

use crate::expr::Expr;
use crate::names::{NameUse, StageName};
use crate::pipeline::{Dedup, DistanceRange, EntryStages, Pipeline};
use crate::question::question_words;
use siltstone_core::IpRange;

/// Maximum query length in bytes. A longer, generated list should be split into several queries.
pub const TEXT_BYTES_MAX: usize = 64 * 1024;

/// Maximum nesting depth of parentheses and NOT. Folding, evaluation and dropping recurse as deep as the
/// query, so this bounds their stack use. Handwritten queries nest about three levels.
pub const DEPTH_MAX: usize = 128;

/// The largest boost. Its thousandths must fit in 32 bits.
const BOOST_MAX: u32 = 1_000_000;

/// Each subquery costs as much as a query.
const SUBQUERIES_MAX: usize = 4;

/// The context in which a query is parsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ParseOptions {
    /// The reference time for `now` and `15m ago`, in nanoseconds since the Unix epoch.
    pub now_ns: i64,
}

/// A parsed query.
#[derive(Clone, PartialEq, Debug)]
pub struct Query {
    /// The simplified filter. `NAME:VALUE` is a field match here; [`Query::where_missing`] interprets it as
    /// text.
    pub expr: Expr,
    /// The semantic search text. It affects only the ranking, not which entries match.
    pub near: Option<String>,
    /// The stages after the filter. A `where` before `stats`, `sort` and `limit` is part of `expr` instead.
    pub pipeline: Option<Pipeline>,
    /// Applied to the matches of `expr`, before the pipeline.
    pub dedup: Option<Dedup>,
    /// The queries within `in(…)`, whose results [`Query::bind`] needs.
    pub subqueries: Vec<Query>,
    /// The names that stages read, except those in `names`.
    pub stage_names: Vec<StageName>,
    /// The original text.
    pub text: String,
    /// The attribute and field names in the query, including words that only look like one.
    pub names: Vec<NameUse>,
    /// Hints about parts that are valid but may be unintended.
    pub hints: Vec<Hint>,
}

impl Query {
    /// Whether stages select entries in a way that the index cannot.
    #[must_use]
    pub fn is_staged(&self) -> bool {
        self.dedup.is_some() || self.expr.is_staged()
    }

    /// Returns the stages on entries, which are empty in an aggregation.
    #[must_use]
    pub fn entry_stages(&self) -> &EntryStages {
        static NONE: EntryStages =
            EntryStages { sort: Vec::new(), limit: None, fields: Vec::new(), attributes: Vec::new() };
        if let Some(Pipeline::Entries(stages)) = &self.pipeline { stages } else { &NONE }
    }

    /// Whether `expr` is all of the query, and a leaf can evaluate it.
    #[must_use]
    pub fn is_only_filter(&self) -> bool {
        self.pipeline.is_none() && self.subqueries.is_empty() && !self.is_staged()
    }
}

/// A hint about part of a valid query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hint {
    /// The part.
    pub span: Span,
    /// A sentence without a full stop.
    pub text: String,
}

/// Parses a query.
///
/// # Errors
/// Returns a [`ParseError`] with the position and a suggested fix. Never panics on any input.
pub fn parse(text: &str, options: &ParseOptions) -> Result<Query, ParseError> {
    parse_query(text, &mut None, options)
}

/// Parses the query of a vector search, whose stages also have the columns `distance` and `address`. Also
/// returns the distances that its `where` stages leave.
///
/// # Errors
/// As [`parse`].
pub fn parse_vector_query(text: &str, options: &ParseOptions) -> Result<(Query, DistanceRange), ParseError> {
    let mut distances = Some(DistanceRange::default());
    Ok((parse_query(text, &mut distances, options)?, distances.unwrap_or_default()))
}

fn parse_query(
    text: &str,
    distances: &mut Option<DistanceRange>,
    options: &ParseOptions,
) -> Result<Query, ParseError> {
    let failed = |(problem, span): (ParseProblem, Span)| ParseError::new(text, problem, span);
    if text.len() > TEXT_BYTES_MAX {
        return Err(failed((ParseProblem::TooLong { bytes: text.len() }, Span { start: 0, end: 0 })));
    }
    // A search ranks by a question instead of parsing it, so any other reading would make a count disagree
    // with the search.
    if let Some(before) = text.trim_end().strip_suffix('?')
        && question_words(text).is_some()
        && !before.rsplit(char::is_whitespace).next().is_some_and(|word| word.contains('/'))
    {
        return Err(failed((ParseProblem::Question, Span { start: before.len(), end: before.len() + 1 })));
    }
    let (mut query, subqueries) = stages::parse_with_stages(text, distances, options).map_err(failed)?;
    for span in subqueries {
        if query.subqueries.len() == SUBQUERIES_MAX {
            return Err(failed(StageProblem::TooMany { what: "subqueries", max: SUBQUERIES_MAX }.at(span)));
        }
        query.subqueries.push(parse_subquery(text, span, options).map_err(failed)?);
    }
    Ok(query)
}

fn parse_subquery(text: &str, span: Span, options: &ParseOptions) -> Result<Query, (ParseProblem, Span)> {
    let (query, nested) = stages::parse_with_stages(&text[span.start..span.end], &mut None, options)
        .map_err(|(problem, Span { start, end })| {
            (problem, Span { start: span.start + start, end: span.start + end })
        })?;
    match &query.pipeline {
        _ if query.near.is_some() => Err((ParseProblem::NearInside { place: "a subquery" }, span)),
        _ if !nested.is_empty() => {
            Err(StageProblem::Unsupported { what: "a subquery", place: "another subquery" }.at(span))
        }
        Some(Pipeline::Entries(stages)) if stages.fields.len() == 1 => Ok(query),
        Some(Pipeline::Stats(stats)) if stats.output.len() == 1 => Ok(query),
        _ => Err(StageProblem::SubqueryColumns.at(span)),
    }
}

/// Parses a network in CIDR notation.
fn network_of(text: &str) -> Option<IpRange> {
    IpRange::parse(text).filter(|_| text.contains('/') && !text.contains(char::is_whitespace))
}

#[cfg(test)]
#[path = "parse_test.rs"]
mod tests;
