//! Finds the dictionary keys that match a field predicate or a prefix.

use crate::dictionary::{Dictionary, KeyEntry};
use crate::error::SegmentError;
use crate::key;
use siltstone_core::Severity;
use siltstone_query::predicate::{has_matching_element, is_matching, is_whole_text_matching, parents};
use siltstone_query::{Field, Literal, Number, Predicate};
use std::cmp::Ordering;
use std::ops::{Bound, RangeInclusive};

/// 2^63 as a float: the smallest one above every `i64`.
const ABOVE_INT: f64 = 9_223_372_036_854_775_808.0;

/// A number starts with a digit, a sign or a decimal point.
const NUMBER_STARTS: RangeInclusive<u8> = b'+'..=b'9';

/// Returns the entries of all keys with a prefix.
pub(super) fn prefixed(dictionary: &Dictionary, prefix: &[u8]) -> Result<Vec<KeyEntry>, SegmentError> {
    between(dictionary, prefix, key::after_prefix(prefix).as_deref())
}

/// Returns the entries of all keys from `first` (inclusive) to `after` (exclusive).
fn between(
    dictionary: &Dictionary,
    first: &[u8],
    after: Option<&[u8]>,
) -> Result<Vec<KeyEntry>, SegmentError> {
    let mut found = Vec::new();
    let mut entries = dictionary.from(first)?;
    while let Some((key, entry)) = entries.next()? {
        if after.is_some_and(|after| key >= after) {
            break;
        }
        found.push(entry);
    }
    Ok(found)
}

/// Returns the entries for a range of severities.
pub(super) fn severities(
    dictionary: &Dictionary,
    first: Severity,
    last: Severity,
) -> Result<Vec<KeyEntry>, SegmentError> {
    if first > last {
        return Ok(Vec::new());
    }
    let after = [key::SEVERITY, last.number() + 1];
    between(dictionary, &key::severity(first.number()), Some(&after))
}

/// Returns the entries for the field values that match a predicate. For a tag, their row sets are disjoint.
pub(super) fn entries(
    dictionary: &Dictionary,
    field: &Field,
    predicate: &Predicate,
) -> Result<Vec<KeyEntry>, SegmentError> {
    let mut found = whole_values(dictionary, field, predicate)?;
    let Field::Attribute(name) = field else { return Ok(found) };
    let own = (*predicate != Predicate::Exists).then_some((name.as_str(), ""));
    for (name, member) in own.into_iter().chain(parents(name)) {
        let is_match = |text: &str| has_matching_element(text, member, predicate);
        add_texts(dictionary, &key::attribute(name), b'['..=b'[', &is_match, &mut found)?;
    }
    Ok(found)
}

fn whole_values(
    dictionary: &Dictionary,
    field: &Field,
    predicate: &Predicate,
) -> Result<Vec<KeyEntry>, SegmentError> {
    let is_text_match = |text: &str| is_whole_text_matching(text, predicate);
    let prefix = key::field(field);
    let with = |push: &dyn Fn(&mut Vec<u8>)| {
        let mut key = prefix.clone();
        push(&mut key);
        key
    };
    match predicate {
        Predicate::Exists => Ok(dictionary.get(&with(&|key| key.push(key::EXISTS)))?.into_iter().collect()),
        Predicate::Prefix(text) => prefixed(dictionary, &with(&|key| key::push_str(key, text))),
        Predicate::Equals(literal) => {
            let mut keys = vec![with(&|key| key::push_str(key, &literal.text))];
            if let Some(number) = literal.number {
                keys.extend(equal_int(number).map(|int| with(&|key| key::push_int(key, int))));
                keys.extend(equal_float(number).map(|float| with(&|key| key::push_float(key, float))));
            }
            keys.extend(
                literal.truth.map(|truth| with(&|key| key.extend_from_slice(&[key::BOOL, u8::from(truth)]))),
            );
            let found = keys.iter().map(|key| dictionary.get(key)).collect::<Result<Vec<_>, _>>()?;
            Ok(found.into_iter().flatten().collect())
        }
        Predicate::Range(low, high) => {
            let mut found = Vec::new();
            if let Some((first, last)) = int_range(*low, *high) {
                let after = with(&|key| key::push_int(key, last));
                found = between(dictionary, &with(&|key| key::push_int(key, first)), Some(&next_key(after)))?;
            }
            let low = match float_bound(*low, true) {
                Bound::Unbounded => with(&|key| key.push(key::FLOAT)),
                Bound::Included(float) => with(&|key| key::push_float(key, float)),
                Bound::Excluded(float) => next_key(with(&|key| key::push_float(key, float))),
            };
            let high = match float_bound(*high, false) {
                Bound::Unbounded => with(&|key| key.push(key::FLOAT + 1)),
                Bound::Included(float) => next_key(with(&|key| key::push_float(key, float))),
                Bound::Excluded(float) => with(&|key| key::push_float(key, float)),
            };
            if low < high {
                found.extend(between(dictionary, &low, Some(&high))?);
            }
            if let Field::Attribute(_) = field {
                add_texts(dictionary, &prefix, NUMBER_STARTS, &is_text_match, &mut found)?;
            }
            Ok(found)
        }
        Predicate::Matches(matcher) => {
            let mut found = numbers(dictionary, &prefix, key::INT..=key::INT, predicate)?;
            dictionary.matching(&with(&|key| key.push(key::STR)), matcher, &mut |entry| {
                found.push(entry);
                Ok(())
            })?;
            Ok(found)
        }
        Predicate::Quantity(_) => {
            let mut found = numbers(dictionary, &prefix, key::INT..=key::FLOAT, predicate)?;
            if let Field::Attribute(_) = field {
                add_texts(dictionary, &prefix, NUMBER_STARTS, &is_text_match, &mut found)?;
            }
            Ok(found)
        }
        Predicate::OneOf(values) => {
            let mut found = Vec::new();
            // Most fields are in bodies, and then have no keys at all.
            if !whole_values(dictionary, field, &Predicate::Exists)?.is_empty() {
                for text in &values.texts {
                    found.extend(whole_values(dictionary, field, &Predicate::Equals(Literal::bare(text)))?);
                }
            }
            Ok(found)
        }
        Predicate::Span(_) | Predicate::Network(_) | Predicate::TextRange(..) => {
            let mut found = Vec::new();
            add_texts(dictionary, &prefix, 0..=u8::MAX, &is_text_match, &mut found)?;
            Ok(found)
        }
    }
}

/// Adds the entries of a field's string values that start with one of some bytes and are accepted. The empty
/// string counts as starting with 0.
fn add_texts(
    dictionary: &Dictionary,
    field: &[u8],
    starts: RangeInclusive<u8>,
    accepts: &dyn Fn(&str) -> bool,
    found: &mut Vec<KeyEntry>,
) -> Result<(), SegmentError> {
    let mut first = [field, &[key::STR]].concat();
    let length = first.len();
    first.extend(Some(*starts.start()).filter(|start| *start > 0));
    let mut entries = dictionary.from(&first)?;
    while let Some((key, entry)) = entries.next()? {
        let Some(text) =
            key.strip_prefix(&first[..length]).filter(|text| starts.contains(text.first().unwrap_or(&0)))
        else {
            break;
        };
        found.extend(str::from_utf8(text).is_ok_and(accepts).then_some(entry));
    }
    Ok(())
}

/// Returns the entries of a field's values that have one of some numeric types and match.
fn numbers(
    dictionary: &Dictionary,
    field: &[u8],
    types: RangeInclusive<u8>,
    predicate: &Predicate,
) -> Result<Vec<KeyEntry>, SegmentError> {
    let (mut entries, mut found) = (dictionary.from(&[field, &[*types.start()]].concat())?, Vec::new());
    while let Some((key, entry)) = entries.next()? {
        let Some(value) =
            key.strip_prefix(field).filter(|value| value.first().is_some_and(|kind| types.contains(kind)))
        else {
            break;
        };
        found.extend(key::value(value).is_some_and(|value| is_matching(&value, predicate)).then_some(entry));
    }
    Ok(found)
}

/// Returns the smallest key greater than this one.
fn next_key(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

pub(crate) fn equal_int(number: Number) -> Option<i64> {
    match number {
        Number::Int(int) => Some(int),
        Number::Float(float) => {
            ((-ABOVE_INT..ABOVE_INT).contains(&float) && float.trunc() == float).then_some(float as i64)
        }
    }
}

fn equal_float(number: Number) -> Option<f64> {
    let float = match number {
        Number::Int(int) => int as f64,
        Number::Float(float) => float,
    };
    (number.compare(Number::Float(float)) == Ordering::Equal).then_some(float)
}

/// Returns the inclusive integer range within the bounds, or `None` if it is empty.
pub(crate) fn int_range(low: Bound<Number>, high: Bound<Number>) -> Option<(i64, i64)> {
    let first = match low {
        Bound::Unbounded => i64::MIN,
        Bound::Included(Number::Int(int)) => int,
        Bound::Excluded(Number::Int(int)) => int.checked_add(1)?,
        Bound::Included(Number::Float(float)) | Bound::Excluded(Number::Float(float))
            if float < -ABOVE_INT =>
        {
            i64::MIN
        }
        Bound::Included(Number::Float(float)) | Bound::Excluded(Number::Float(float))
            if float >= ABOVE_INT =>
        {
            return None;
        }
        // The next two conversions are exact, because the result is an integer in range. (`ceil` cannot reach
        // 2^63 from below: floats that large are already integers.)
        Bound::Included(Number::Float(float)) => float.ceil() as i64,
        Bound::Excluded(Number::Float(float)) => (float.floor() as i64).checked_add(1)?,
    };
    let last = match high {
        Bound::Unbounded => i64::MAX,
        Bound::Included(Number::Int(int)) => int,
        Bound::Excluded(Number::Int(int)) => int.checked_sub(1)?,
        Bound::Included(Number::Float(float)) | Bound::Excluded(Number::Float(float))
            if float < -ABOVE_INT =>
        {
            return None;
        }
        Bound::Included(Number::Float(float)) | Bound::Excluded(Number::Float(float))
            if float >= ABOVE_INT =>
        {
            i64::MAX
        }
        Bound::Included(Number::Float(float)) => float.floor() as i64,
        Bound::Excluded(Number::Float(float)) => (float.ceil() as i64).checked_sub(1)?,
    };
    (first <= last).then_some((first, last))
}

/// Converts a bound to the equivalent float bound. An integer that no float equals falls between two adjacent
/// floats.
fn float_bound(bound: Bound<Number>, is_low: bool) -> Bound<f64> {
    let (number, is_included) = match bound {
        Bound::Unbounded => return Bound::Unbounded,
        Bound::Included(number) => (number, true),
        Bound::Excluded(number) => (number, false),
    };
    let float = match number {
        Number::Int(int) => int as f64,
        Number::Float(float) => float,
    };
    let is_included = match number.compare(Number::Float(float)) {
        Ordering::Equal => is_included,
        // Rounded up: the float is inside a lower bound and outside an upper bound.
        Ordering::Less => is_low,
        // Rounded down: the reverse.
        Ordering::Greater => !is_low,
    };
    if is_included { Bound::Included(float) } else { Bound::Excluded(float) }
}

#[cfg(test)]
#[path = "field_test.rs"]
mod tests;
