//! Evaluates a [`Predicate`] on one value. Not handled here: words within prose.

use crate::expr::{Literal, Number, Predicate, Text};
use crate::words::{text_of, tokens_of};
use siltstone_core::Value;
use siltstone_line::json_elements;
use std::cmp::Ordering;
use std::ops::{Bound, RangeBounds};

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
                let bounds = (lower.as_ref().map(String::as_str), upper.as_ref().map(String::as_str));
                RangeBounds::<&str>::contains(&bounds, &text)
            }
            Self::Range(..) | Self::Quantity(_) => false,
        }
    }
}

/// Returns the text that a matching value has in its line, unless it is written with numeric escapes. A
/// number has many spellings, and after what looks like a drive letter the analyzer decodes no escapes.
pub fn verbatim_text(predicate: &Predicate) -> Option<&str> {
    let Predicate::Equals(literal) = predicate else { return None };
    let is_plain =
        literal.text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_./@+,=".contains(&byte));
    (is_plain && literal.number.is_none() && literal.truth.is_none()).then_some(&literal.text)
}

/// Objects are flattened only to this depth, so no array is further from the root.
const PARENTS_MAX: usize = 16;

/// Returns the fields whose arrays may have objects with a field, each with the rest of its name: `items` and
/// `sku` for `items.sku`.
pub fn parents(name: &str) -> impl Iterator<Item = (&str, &str)> {
    name.match_indices('.')
        .take(PARENTS_MAX)
        .map(|(at, _)| (&name[..at], &name[at + 1..]))
        .filter(|(_, member)| !member.is_empty())
}

/// Returns the numbers, texts and booleans in a JSON array. Returns `None` for other text, and for an array
/// that has only objects.
#[must_use]
pub fn array_elements(text: &str) -> Option<Vec<Value>> {
    text.starts_with('[').then_some(())?;
    let elements = json_elements(text).into_iter().filter(|(member, _)| member.is_empty());
    let elements = Vec::from_iter(elements.map(|(_, element)| element));
    let is_empty = || text.split(['[', ']', ',', ' ']).all(|part| matches!(part, "" | "null"));
    (!elements.is_empty() || is_empty()).then_some(elements)
}

/// Whether a text is a JSON array in which a member of an object matches or, if `member` is empty, an element
/// itself.
pub fn has_matching_element(text: &str, member: &str, predicate: &Predicate) -> bool {
    text.starts_with('[')
        && verbatim_text(predicate).is_none_or(|wanted| text.contains(wanted) || text.contains('\\'))
        && json_elements(text)
            .iter()
            .any(|(name, value)| name == member && is_scalar_matching(value, predicate))
}

/// Matches a string attribute or body field, which may contain a number or an array.
pub fn is_text_matching(text: &str, predicate: &Predicate) -> bool {
    is_whole_text_matching(text, predicate) || has_matching_element(text, "", predicate)
}

/// Like [`is_text_matching`], without looking into an array.
pub fn is_whole_text_matching(text: &str, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::Range(low, high) => {
            Number::from_text(text).is_some_and(|number| is_between(number, *low, *high))
        }
        Predicate::Quantity(range) => range.contains_text(text),
        _ => predicate.matches_text(text),
    }
}

/// Matches an attribute or body field.
#[must_use]
pub fn is_matching(value: &Value, predicate: &Predicate) -> bool {
    if let Value::Str(text) = value {
        is_text_matching(text, predicate)
    } else {
        is_scalar_matching(value, predicate)
    }
}

fn is_scalar_matching(value: &Value, predicate: &Predicate) -> bool {
    match (value, predicate) {
        (Value::Str(text), _) => is_whole_text_matching(text, predicate),
        (_, Predicate::Exists) => true,
        (Value::Int(number), Predicate::Matches(matcher)) => matcher.is_match(&number.to_string()),
        (Value::Bool(truth), Predicate::Equals(Literal { truth: wanted, .. })) => *wanted == Some(*truth),
        (Value::Bool(truth), Predicate::OneOf(values)) => values.texts.contains(&truth.to_string()),
        (Value::Bool(_), _) => false,
        (Value::Float(number), _) if number.is_nan() => false,
        (Value::Int(number), _) => is_number_matching(Number::Int(*number), predicate),
        (Value::Float(number), _) => is_number_matching(Number::Float(*number), predicate),
    }
}

/// Matches a number.
#[inline]
pub fn is_number_matching(value: Number, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::Equals(literal) => {
            literal.number.is_some_and(|number| number.compare(value) == Ordering::Equal)
        }
        Predicate::Range(low, high) => is_between(value, *low, *high),
        Predicate::Quantity(range) => range.contains_number(value),
        Predicate::OneOf(values) => values.numbers.binary_search_by(|other| other.compare(value)).is_ok(),
        _ => false,
    }
}

#[inline]
fn is_between(value: Number, low: Bound<Number>, high: Bound<Number>) -> bool {
    let is_above = match low {
        Bound::Unbounded => true,
        Bound::Included(low) => value.compare(low).is_ge(),
        Bound::Excluded(low) => value.compare(low).is_gt(),
    };
    is_above
        && match high {
            Bound::Unbounded => true,
            Bound::Included(high) => value.compare(high).is_le(),
            Bound::Excluded(high) => value.compare(high).is_lt(),
        }
}
