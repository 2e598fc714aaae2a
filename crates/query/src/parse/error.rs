//! Query parse errors.

use super::stages::StageProblem;
use crate::time::TimeError;
use siltstone_core::ErrorKind;
use std::fmt;

/// Bytes `start..end` of the query's text, both on character boundaries.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Span {
    /// The first byte.
    pub start: usize,
    /// The byte after the last.
    pub end: usize,
}

/// An invalid query: the problem, its position, and how to fix it.
///
/// `Display` prints one line. [`ParseError::render`] prints the query with the position marked, followed by the help.
#[derive(Clone, PartialEq, Debug)]
pub struct ParseError {
    pub(super) problem: ParseProblem,
    pub(super) span: Span,
    pub(super) query: String,
}

impl ParseError {
    pub(crate) fn new(query: &str, problem: ParseProblem, span: Span) -> Self {
        Self { problem, span, query: query.to_owned() }
    }

    /// Returns the problem.
    #[must_use]
    pub fn problem(&self) -> &ParseProblem {
        &self.problem
    }

    /// Returns the span of the problem in the query. It is empty and at the end if something is missing there.
    #[must_use]
    pub fn span(&self) -> Span {
        self.span
    }

    /// Returns the 1-based character position of the problem.
    #[must_use]
    pub fn position(&self) -> usize {
        self.query[..self.span.start].chars().count() + 1
    }

    /// The query as it was written.
    #[must_use]
    pub fn query(&self) -> &str {
        &self.query
    }

    /// Returns the error kind.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        match self.problem {
            ParseProblem::Unsupported(_) => ErrorKind::Unsupported,
            _ => ErrorKind::InvalidInput,
        }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "failed to parse the query at character {}: {} ({})", self.position(), self.problem, self.help())
    }
}

impl std::error::Error for ParseError {}

/// The kind of problem in a query.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum ParseProblem {
    #[error("the query is empty")]
    Empty,
    #[error("the query is {bytes} bytes long, more than the limit of {max}", max = super::TEXT_BYTES_MAX)]
    TooLong { bytes: usize },
    #[error("parentheses and NOT are nested more than {max} levels deep", max = super::DEPTH_MAX)]
    TooDeep,
    #[error("unclosed quote")]
    OpenQuote,
    #[error("unclosed parenthesis")]
    OpenGroup,
    #[error("unmatched closing parenthesis")]
    StrayClose,
    #[error("empty parentheses")]
    EmptyGroup,
    #[error("missing operand before {operator}")]
    NothingLeft { operator: &'static str },
    #[error("missing operand after {operator}")]
    NothingRight { operator: &'static str },
    #[error("{field} has no value")]
    MissingValue { field: String },
    #[error("the comparison has no field")]
    MissingField,
    #[error("no letter or digit to search for")]
    NoToken { is_quoted: bool },
    #[error("the word is indexed as {count} tokens, but a prefix search needs exactly one")]
    PrefixOfPhrase { parts: Vec<String>, count: usize },
    #[error("the * must follow a letter or a digit")]
    PrefixOfNothing { word: String },
    #[error("{0} is not supported yet")]
    Unsupported(Unsupported),
    #[error("unknown severity {word:?}")]
    UnknownSeverity { word: String, suggestion: Option<&'static str> },
    #[error("no severity is in this range")]
    NoSeverity,
    #[error("a comparison needs a number, not {word:?}")]
    NotANumber { word: String },
    #[error("the range ends before it starts")]
    SwappedRange,
    #[error("the range is empty")]
    EmptyRange,
    #[error("the range is incomplete")]
    BrokenRange,
    #[error("{field} is a text field and does not support ranges")]
    RangeOverText { field: String },
    #[error("invalid time: {0}")]
    BadTime(TimeError),
    #[error("a comparison takes one value, not a group")]
    GroupAfterComparison,
    #[error("the group of {field} cannot contain another field")]
    FieldInGroup { field: String },
    #[error("a - before a digit in a group is ambiguous: it could be a minus or NOT")]
    MinusInGroup,
    #[error("near: is not allowed inside {place}")]
    NearInside { place: &'static str },
    #[error("near: appears more than once")]
    NearTwice,
    #[error("near: has no text to search for")]
    NearNothing,
    #[error("{word:?} is not a pattern id")]
    NotAPattern { word: String },
    #[error("{field} cannot be compared with an empty string")]
    EmptyTag { field: String },
    #[error("{0}")]
    Stage(StageProblem),
}

impl ParseProblem {
    /// Whether the problem is caused by query syntax that would be literal text in quotes.
    pub(super) const fn is_of_signs(&self) -> bool {
        matches!(
            self,
            Self::OpenQuote
                | Self::OpenGroup
                | Self::StrayClose
                | Self::EmptyGroup
                | Self::MissingValue { .. }
                | Self::MissingField
                | Self::NoToken { .. }
                | Self::PrefixOfNothing { .. }
                | Self::PrefixOfPhrase { .. }
                | Self::Unsupported(_)
                | Self::NotANumber { .. }
                | Self::BrokenRange
                | Self::FieldInGroup { .. }
                | Self::MinusInGroup
        )
    }
}

/// Syntax that is recognized but rejected until it is implemented (RQ-1: an error, never an empty result).
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unsupported {
    #[error("a wildcard inside or before a word")]
    Wildcard,
    #[error("a regular expression")]
    Regex,
    #[error("a fuzzy word or a phrase with slop (~)")]
    Fuzzy,
    #[error("a boost (^)")]
    Boost,
    #[error("a phrase that ends in a prefix")]
    PhrasePrefix,
    #[error("a comparison with !=")]
    NotEqual,
    #[error("a NOT written as !")]
    Bang,
    #[error("a prefix of a severity or a time")]
    TypedPrefix,
}
