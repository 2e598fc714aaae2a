//! Evaluates a predicate on one text. Not handled here: numbers, arrays and words within prose, which the
//! indexer adds for attributes.

use crate::expr::{Predicate, Text};
use crate::words::{text_of, tokens_of};
use std::ops::RangeBounds;

impl Predicate {
    /// Returns what [`Expr::FieldOrWords`](crate::Expr::FieldOrWords) searches for within a longer value.
    #[must_use]
    pub fn words(&self) -> Option<Text> {
        match self {
            Self::Equals(literal) => text_of(&literal.text),
            Self::Network(network) => text_of(network.as_str()),
            Self::Prefix(prefix) => match text_of(prefix)? {
                Text::Term(word) => Some(Text::Prefix(word)),
                _ => None,
            },
            Self::Matches(matcher) => Some(Text::Matching(matcher.clone())),
            Self::Exists
            | Self::Range(..)
            | Self::Span(_)
            | Self::Quantity(_)
            | Self::TextRange(..)
            | Self::OneOf(_) => None,
        }
    }

    /// Whether a tag or a namespace name matches. It is never treated as a number.
    #[must_use]
    pub fn matches_text(&self, text: &str) -> bool {
        match self {
            Self::Exists => true,
            Self::Equals(literal) => literal.text == text,
            Self::OneOf(values) => values.texts.contains(text),
            Self::Prefix(prefix) => text.starts_with(prefix),
            Self::Matches(matcher) => matcher.is_match(text),
            Self::Span(query) => query.may_be_in(text) && !query.find(&tokens_of(text)).is_empty(),
            Self::Network(network) => network.contains_text(text) || network.as_str() == text,
            Self::TextRange(lower, upper) => {
                (lower.as_ref().map(String::as_str), upper.as_ref().map(String::as_str)).contains(&text)
            }
            Self::Range(..) | Self::Quantity(_) => false,
        }
    }
}
