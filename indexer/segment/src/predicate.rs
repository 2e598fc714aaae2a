//! Evaluates a predicate on a single value. See [`siltstone_query::Predicate`] for the semantics.

use siltstone_core::Value;
use siltstone_line::json_elements;
use siltstone_query::{Literal, Number, Predicate};
use std::cmp::Ordering;
use std::ops::Bound;

/// Returns the text that a matching value has in its line, unless it is written with numeric escapes. A
/// number has many spellings, and after what looks like a drive letter the analyzer decodes no escapes.
pub(crate) fn verbatim_text(predicate: &Predicate) -> Option<&str> {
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

/// Whether a text is a JSON array in which a member of an object matches or, if `member` is empty, an element
/// itself.
pub(crate) fn has_matching_element(text: &str, member: &str, predicate: &Predicate) -> bool {
    text.starts_with('[')
        && verbatim_text(predicate).is_none_or(|wanted| text.contains(wanted) || text.contains('\\'))
        && json_elements(text)
            .iter()
            .any(|(name, value)| name == member && is_scalar_matching(value, predicate))
}

/// Matches a string attribute or body field, which may contain a number or an array.
pub(crate) fn is_text_matching(text: &str, predicate: &Predicate) -> bool {
    is_whole_text_matching(text, predicate) || has_matching_element(text, "", predicate)
}

pub(crate) fn is_whole_text_matching(text: &str, predicate: &Predicate) -> bool {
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

#[inline]
pub(crate) fn is_number_matching(value: Number, predicate: &Predicate) -> bool {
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
