//! Evaluates a predicate on a single value. See [`siltstone_query::Predicate`] for the semantics.

use siltstone_core::Value;
use siltstone_query::{Literal, Number, Predicate};
use std::cmp::Ordering;
use std::ops::Bound;

/// Returns the text that a matching value has in its line, unless it is written with numeric escapes. A number has many spellings, and after
/// what looks like a drive letter the analyzer decodes no escapes.
pub(crate) fn verbatim_text(predicate: &Predicate) -> Option<&str> {
    let Predicate::Equals(literal) = predicate else { return None };
    let is_plain = literal.text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_./@+,=".contains(&byte));
    (is_plain && literal.number.is_none() && literal.truth.is_none()).then_some(&literal.text)
}

/// Matches a tag, which is never treated as a number.
pub(crate) fn is_tag_matching(text: &str, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::Exists => true,
        Predicate::Equals(literal) => literal.text == text,
        Predicate::Prefix(prefix) => text.starts_with(prefix),
        Predicate::Range(..) => false,
    }
}

/// Matches a string attribute or body field, which may contain a number.
pub(crate) fn is_text_matching(text: &str, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::Range(low, high) => Number::from_text(text).is_some_and(|number| is_between(number, *low, *high)),
        _ => is_tag_matching(text, predicate),
    }
}

/// Matches an attribute or body field.
pub(crate) fn is_matching(value: &Value, predicate: &Predicate) -> bool {
    match (value, predicate) {
        (Value::Str(text), _) => is_text_matching(text, predicate),
        (_, Predicate::Exists) => true,
        (_, Predicate::Prefix(_)) => false,
        (Value::Bool(truth), Predicate::Equals(Literal { truth: wanted, .. })) => *wanted == Some(*truth),
        (Value::Bool(_), Predicate::Range(..)) => false,
        (Value::Float(number), _) if number.is_nan() => false,
        (Value::Int(number), _) => is_number_matching(Number::Int(*number), predicate),
        (Value::Float(number), _) => is_number_matching(Number::Float(*number), predicate),
    }
}

#[inline]
pub(crate) fn is_number_matching(value: Number, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::Equals(literal) => literal.number.is_some_and(|number| number.compare(value) == Ordering::Equal),
        Predicate::Range(low, high) => is_between(value, *low, *high),
        Predicate::Exists | Predicate::Prefix(_) => false,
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
