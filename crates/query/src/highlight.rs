//! Finds the parts of a body that make an expression match.
//!
//! Only the body is examined, so matches in tags and attributes are not reported. Not handled here: whether
//! the entry matches at all.

use crate::expr::{Expr, Field, Predicate, Text};
use crate::needle::Needle;
use crate::span::SpanQuery;
use siltstone_core::{Value, analyze};
use std::cell::OnceCell;
use std::ops::Range;

/// The most ranges per body. More than a screen shows of one entry, and small compared with a row in a
/// response.
pub const HIGHLIGHTS_MAX: usize = 64;

/// Evaluates a predicate on the value of a field, as the engine does.
pub type ValueTest = fn(&Value, &Predicate) -> bool;

/// Returns the first byte ranges of the body of a matching entry that contribute to the match. They are
/// ascending, neither touch nor overlap, and never split a UTF-8 character.
#[must_use]
pub fn highlight(expr: &Expr, body: &[u8], is_matching: ValueTest) -> Vec<Range<usize>> {
    let highlighter = Highlighter { body, is_matching, tokens: OnceCell::new(), folded: OnceCell::new() };
    let mut ranges = Vec::new();
    highlighter.collect(expr, true, &mut ranges);
    merge(&mut ranges);
    ranges
}

struct Highlighter<'b> {
    body: &'b [u8],
    is_matching: ValueTest,
    /// The tokens, and the bytes of each.
    tokens: OnceCell<(Vec<String>, Vec<Range<usize>>)>,
    /// The body with its case folded as [`Needle`] defines, and the original offset of each byte and of the
    /// end.
    folded: OnceCell<(Vec<u8>, Vec<usize>)>,
}

impl Highlighter<'_> {
    /// Adds the ranges of an expression, and returns whether it holds for the body, or `None` if that depends
    /// on the rest of the entry.
    ///
    /// A required expression is known to hold, possibly because of an attribute. Any other adds ranges only
    /// if the body does not contradict it.
    fn collect(&self, expr: &Expr, is_required: bool, ranges: &mut Vec<Range<usize>>) -> Option<bool> {
        let mut found = Vec::new();
        let holds = match expr {
            Expr::And(parts) => self.collect_all(parts, is_required, &mut found, false),
            Expr::Or(parts) => self.collect_all(parts, false, &mut found, true),
            Expr::Not(_) if is_required => Some(true),
            Expr::Not(part) => self.collect(part, false, &mut Vec::new()).map(|holds| !holds),
            Expr::Boost(part, _) => self.collect(part, is_required, &mut found),
            Expr::Field(Field::Attribute(name), predicate)
            | Expr::FieldOrWords(Field::Attribute(name), predicate) => {
                found.extend(self.of_field(name, predicate));
                (!found.is_empty()).then_some(true)
            }
            Expr::Text(text) => {
                found = self.of_text(text);
                Some(!found.is_empty())
            }
            Expr::Contains(needle) => {
                found = self.of_needle(needle);
                Some(!found.is_empty())
            }
            Expr::Regex(regex) => {
                let matches =
                    regex.find_iter(self.body).filter(|range| !range.is_empty()).take(HIGHLIGHTS_MAX);
                found.extend(matches.map(|range| whole_characters(self.body, range)));
                Some(!found.is_empty() || regex.is_match(self.body))
            }
            Expr::All => Some(true),
            Expr::Nothing => Some(false),
            _ => None,
        };
        if is_required || holds != Some(false) {
            ranges.append(&mut found);
            merge(ranges);
        }
        holds
    }

    /// Collects every part. One part with the value `decisive` decides the result: false for AND, true for
    /// OR.
    fn collect_all(
        &self,
        parts: &[Expr],
        is_required: bool,
        ranges: &mut Vec<Range<usize>>,
        decisive: bool,
    ) -> Option<bool> {
        let values: Vec<Option<bool>> =
            parts.iter().map(|part| self.collect(part, is_required, ranges)).collect();
        if values.contains(&Some(decisive)) {
            Some(decisive)
        } else {
            (!values.contains(&None)).then_some(!decisive)
        }
    }

    fn of_text(&self, text: &Text) -> Vec<Range<usize>> {
        let (words, offsets) = self.tokens.get_or_init(|| {
            let mut tokens = (Vec::new(), Vec::new());
            analyze::tokens_with_offsets(self.body, &mut String::new(), |word, bytes| {
                tokens.extend([(word.to_owned(), bytes)])
            });
            tokens
        });
        let sequences = |length: usize, is_match: &dyn Fn(&[String]) -> bool| {
            let starts = words.windows(length).enumerate().filter(|(_, window)| is_match(window));
            starts
                .map(|(at, _)| offsets[at].start..offsets[at + length - 1].end)
                .take(HIGHLIGHTS_MAX)
                .collect()
        };
        match text {
            Text::Term(term) => sequences(1, &|window| window[0] == *term),
            Text::Prefix(prefix) => sequences(1, &|window| window[0].starts_with(prefix.as_str())),
            Text::Matching(matcher) => sequences(1, &|window| matcher.is_match(&window[0])),
            Text::Phrase(phrase) => sequences(phrase.len().max(1), &|window| window == phrase),
            Text::Span(query) => {
                positions_in_spans(query, words).into_iter().map(|at| offsets[at].clone()).collect()
            }
        }
    }

    fn of_needle(&self, needle: &Needle) -> Vec<Range<usize>> {
        let find = |text: &[u8], wanted: &[u8]| -> Vec<Range<usize>> {
            memchr::memmem::find_iter(text, wanted)
                .map(|start| start..start + wanted.len())
                .take(HIGHLIGHTS_MAX)
                .collect()
        };
        if !needle.ignores_case {
            return find(self.body, needle.text.as_bytes());
        }
        let (text, offsets) = self.folded.get_or_init(|| fold(self.body));
        find(text, &fold(needle.text.as_bytes()).0)
            .into_iter()
            .map(|range| offsets[range.start]..offsets[range.end])
            .collect()
    }

    /// Returns the value of a field of the body, if it matches.
    fn of_field(&self, name: &str, predicate: &Predicate) -> Option<Range<usize>> {
        let (value, range) = siltstone_line::field_with_range(self.body, name)?;
        (self.is_matching)(&value, predicate).then_some(range)
    }
}

/// Returns the first positions within the spans of a query that have one of its words. The words in between
/// are not part of the match.
fn positions_in_spans(query: &SpanQuery, words: &[String]) -> Vec<usize> {
    let (wanted, mut next) = (query.words(), 0);
    let positions = query.find(words).into_iter().flat_map(|span| {
        let unseen = span.start.max(next)..span.end;
        next = next.max(span.end);
        unseen
    });
    positions
        .filter(|at| wanted.iter().any(|(word, is_excluded)| !is_excluded && word.is_match(&words[*at])))
        .take(HIGHLIGHTS_MAX)
        .collect()
}

fn fold(text: &[u8]) -> (Vec<u8>, Vec<usize>) {
    let (mut folded, mut offsets, mut at) = (Vec::new(), vec![0], 0);
    loop {
        let (byte, length) = match text[at..] {
            [] => return (folded, offsets),
            // The long s and the Kelvin sign.
            [0xc5, 0xbf, ..] => (b's', 2),
            [0xe2, 0x84, 0xaa, ..] => (b'k', 3),
            [byte, ..] => (byte.to_ascii_lowercase(), 1),
        };
        at += length;
        folded.push(byte);
        offsets.push(at);
    }
}

/// Widens a range to character boundaries, because a regular expression can match single bytes.
fn whole_characters(body: &[u8], range: Range<usize>) -> Range<usize> {
    let split_at = |offset: usize| {
        (offset.saturating_sub(3)..offset).find_map(|start| {
            let first =
                body[start..body.len().min(start + 4)].utf8_chunks().next()?.valid().chars().next()?;
            Some(start..start + first.len_utf8()).filter(|character| character.end > offset)
        })
    };
    split_at(range.start).map_or(range.start, |character| character.start)
        ..split_at(range.end).map_or(range.end, |character| character.end)
}

fn merge(ranges: &mut Vec<Range<usize>>) {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
    ranges.truncate(HIGHLIGHTS_MAX);
}

#[cfg(test)]
#[path = "highlight_test.rs"]
mod tests;
