//! The test oracle: evaluates an expression on whole entries, one by one, without patterns, postings or
//! chunks.

use super::generate::{Case, Row};
use siltstone_core::analyze::{AttributeTextPolicy, unescaped};
use siltstone_core::pattern::{PatternHash, Split, split};
use siltstone_core::{ChunkId, RowAddress, Value};
use siltstone_line::pattern_of_line;
use siltstone_query::{Expr, Field, Needle, Number, Predicate, Text};
use siltstone_segment::{PatternCount, RowPosition, ScoringTerms, TextStatistics};
use siltstone_testkit::words;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A matching row.
pub(crate) struct Match<'a> {
    pub position: RowPosition,
    pub row: &'a Row,
}

pub(crate) fn all(case: &Case) -> Vec<Match<'_>> {
    let mut all = Vec::new();
    for chunk in &case.chunks {
        for (offset, row) in &chunk.rows {
            let address = RowAddress::new(ChunkId(chunk.id), usize::from(*offset));
            if !case.deleted.contains(address) {
                all.push(Match { position: RowPosition { timestamp_ns: row.timestamp_ns, address }, row });
            }
        }
    }
    all
}

/// The rows that match, by address.
pub(crate) fn matching(case: &Case) -> Vec<Match<'_>> {
    all(case).into_iter().filter(|found| is_match(&case.expr, found.row)).collect()
}

/// Returns whether a text contains the wanted words.
fn has_text(text: &[u8], wanted: &Text) -> bool {
    let tokens = words(text);
    match wanted {
        Text::Term(term) => tokens.contains(term),
        Text::Prefix(prefix) => tokens.iter().any(|token| token.starts_with(prefix.as_str())),
        Text::Phrase(phrase) => tokens.windows(phrase.len()).any(|window| window == phrase),
        Text::Matching(matcher) => tokens.iter().any(|token| matcher.is_match(token)),
        Text::Span(span) => !span.find(&tokens).is_empty(),
    }
}

/// Returns an attribute's value; the last one if the name is repeated.
pub(crate) fn attribute<'a>(row: &'a Row, name: &str) -> Option<&'a Value> {
    row.attributes.iter().rev().find(|(other, _)| other == name).map(|(_, value)| value)
}

/// Returns whether an attribute is prose and contains the words.
fn has_text_within(row: &Row, name: &str, wanted: &Text) -> bool {
    matches!(attribute(row, name), Some(Value::Str(text)) if AttributeTextPolicy::of(name).has(text)
        && has_text(text.as_bytes(), wanted))
}

/// Returns the text search that an unquoted value implies for longer values.
pub(crate) fn text_of(predicate: &Predicate) -> Option<Text> {
    let (mut words, is_prefix) = match predicate {
        Predicate::Equals(literal) => (words(literal.text.as_bytes()), false),
        Predicate::Prefix(prefix) => (words(prefix.as_bytes()), true),
        Predicate::Network(network) => (words(network.as_str().as_bytes()), false),
        Predicate::Matches(matcher) => return Some(Text::Matching(matcher.clone())),
        _ => return None,
    };
    match words.len() {
        0 => None,
        1 if is_prefix => words.pop().map(Text::Prefix),
        1 => words.pop().map(Text::Term),
        _ if is_prefix => None,
        _ => Some(Text::Phrase(words)),
    }
}

pub(crate) fn pattern_of(body: &[u8]) -> PatternHash {
    let mut out = Split::default();
    split(body, &mut out);
    PatternHash::of(out.pattern())
}

pub(crate) fn is_match(expr: &Expr, row: &Row) -> bool {
    match expr {
        Expr::All => true,
        Expr::Nothing => false,
        Expr::And(parts) => parts.iter().all(|part| is_match(part, row)),
        Expr::Or(parts) => parts.iter().any(|part| is_match(part, row)),
        Expr::Not(part) => !is_match(part, row),
        Expr::Boost(part, _) => is_match(part, row),
        Expr::Regex(regex) => regex.is_match(&row.body),
        Expr::Text(text) => {
            let unescaped = unescaped(&row.body).filter(|_| text.may_span_escapes());
            has_text(&row.body, text)
                || unescaped.is_some_and(|body| has_text(&body, text))
                || row.attributes.iter().any(|(name, _)| has_text_within(row, name, text))
        }
        Expr::Contains(Needle { text, ignores_case }) => {
            // Simple case folding maps only these two letters to ASCII.
            let fold = |text: &str| match ignores_case {
                true => text.replace('ſ', "s").replace('\u{212a}', "k").to_ascii_lowercase(),
                false => text.to_owned(),
            };
            row.body.utf8_chunks().any(|part| fold(part.valid()).contains(&fold(text)))
        }
        Expr::Severity(first, last) => (first.number()..=last.number()).contains(&row.severity),
        Expr::Time(range) => range.contains(row.timestamp_ns),
        Expr::Field(field, predicate) => {
            let is_tag_match = |index: usize| {
                let tag =
                    Some(row.tags[index]).filter(|tag| !tag.is_empty()).map(|tag| Value::Str(tag.to_owned()));
                // A tag is never a number.
                !matches!(predicate, Predicate::Range(..) | Predicate::Quantity(_))
                    && tag.is_some_and(|tag| is_value_match(&tag, predicate))
            };
            match field {
                Field::Deployment => is_tag_match(0),
                Field::Pod => is_tag_match(1),
                Field::Container => is_tag_match(2),
                Field::Attribute(name) => {
                    values_of(row, name).iter().any(|value| is_value_match(value, predicate))
                }
            }
        }
        Expr::FieldOrWords(field, predicate) => {
            is_match(&Expr::Field(field.clone(), predicate.clone()), row)
                || matches!((field, text_of(predicate)), (Field::Attribute(name), Some(text))
                    if has_text_within(row, name, &text))
        }
        Expr::Patterns(hashes) => {
            hashes.contains(&pattern_of(&row.body)) || hashes.contains(&pattern_of_line(&row.body).0)
        }
        Expr::MaskedPatterns(hashes) => hashes.contains(&pattern_of_line(&row.body).0),
        Expr::Namespace(_) | Expr::Staged(_) => unreachable!("folded away before"),
    }
}

/// Returns the values of a field: the attribute, the body field, and the elements of all arrays.
pub(crate) fn values_of(row: &Row, name: &str) -> Vec<Value> {
    let mut values = Vec::new();
    for end in name.match_indices('.').map(|(at, _)| at).chain([name.len()]) {
        let (field, member) = (&name[..end], name.get(end + 1..).unwrap_or_default());
        for value in attribute(row, field).cloned().into_iter().chain(siltstone_line::field(&row.body, field))
        {
            if let Value::Str(text) = &value {
                values.extend(
                    siltstone_line::json_elements(text)
                        .into_iter()
                        .filter(|(key, _)| key == member)
                        .map(|(_, element)| element),
                );
            }
            values.extend((field == name).then_some(value));
        }
    }
    values
}

pub(crate) fn is_value_match(value: &Value, predicate: &Predicate) -> bool {
    let number = match value {
        Value::Int(int) => Some(Number::Int(*int)),
        Value::Float(float) if !float.is_nan() => Some(Number::Float(*float)),
        Value::Str(text) => Number::from_text(text),
        _ => None,
    };
    match predicate {
        Predicate::Exists => true,
        Predicate::Matches(matcher) => {
            matches!(value, Value::Str(_) | Value::Int(_)) && matcher.is_match(&value.to_string())
        }
        Predicate::Quantity(range) => range.contains_text(&value.to_string()),
        Predicate::OneOf(_) => unreachable!("the plan tests cover subqueries"),
        Predicate::Span(_) | Predicate::Network(_) | Predicate::TextRange(..) => {
            matches!(value, Value::Str(text) if predicate.matches_text(text))
        }
        Predicate::Prefix(prefix) => matches!(value, Value::Str(text) if text.starts_with(prefix.as_str())),
        Predicate::Equals(literal) => match value {
            Value::Str(text) => *text == literal.text,
            Value::Bool(truth) => literal.truth == Some(*truth),
            _ => number.zip(literal.number).is_some_and(|(value, wanted)| value.compare(wanted).is_eq()),
        },
        Predicate::Range(low, high) => number.is_some_and(|number| {
            (match low {
                Bound::Unbounded => true,
                Bound::Included(low) => number.compare(*low).is_ge(),
                Bound::Excluded(low) => number.compare(*low).is_gt(),
            }) && (match high {
                Bound::Unbounded => true,
                Bound::Included(high) => number.compare(*high).is_le(),
                Bound::Excluded(high) => number.compare(*high).is_lt(),
            })
        }),
    }
}

/// Returns the pattern counts, sorted by hash.
pub(crate) fn patterns(rows: &[Match<'_>]) -> Vec<PatternCount> {
    let mut all: BTreeMap<PatternHash, PatternCount> = BTreeMap::new();
    for Match { position, row } in rows {
        let (hash, bytes) = pattern_of_line(&row.body);
        let one = PatternCount {
            hash,
            bytes: bytes.into(),
            count: 1,
            first_ns: position.timestamp_ns,
            last_ns: position.timestamp_ns,
            example: position.address,
        };
        all.entry(hash).and_modify(|known| known.join(&one)).or_insert(one);
    }
    all.into_values().collect()
}

pub(crate) fn statistics(case: &Case, terms: &ScoringTerms) -> TextStatistics {
    let all: Vec<Vec<String>> = all(case).iter().map(|found| words(&found.row.body)).collect();
    TextStatistics {
        rows: all.len() as u64,
        tokens: all.iter().map(|tokens| tokens.len() as u64).sum(),
        row_frequencies: terms
            .terms()
            .iter()
            .map(|term| all.iter().filter(|tokens| tokens.contains(term)).count() as u64)
            .collect(),
    }
}

pub(crate) fn score(
    case: &Case,
    position: RowPosition,
    terms: &ScoringTerms,
    statistics: &TextStatistics,
) -> f64 {
    let all = all(case);
    let found = all.iter().find(|found| found.position == position).expect("a row that exists");
    let tokens = words(&found.row.body);
    let rows = statistics.rows as f64;
    let mean = (statistics.tokens as f64 / rows).max(f64::MIN_POSITIVE);
    let mut score = 0.0;
    for ((term, boost), frequency) in
        terms.terms().iter().zip(terms.boosts()).zip(&statistics.row_frequencies)
    {
        let count = tokens.iter().filter(|token| *token == term).count() as f64;
        let inverse = (1.0 + (rows - *frequency as f64 + 0.5) / (*frequency as f64 + 0.5)).ln();
        let norm = 1.2 * (1.0 - 0.75 + 0.75 * tokens.len() as f64 / mean);
        score += boost.factor() * inverse * 2.2 * count / (count + norm);
    }
    score
}
