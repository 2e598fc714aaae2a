//! Conditions on the positions of words. A *span* is a range of token positions within one text.

use crate::matcher::Matcher;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::ops::Range;

/// A condition on one token.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum SpanWord {
    /// It equals this token.
    Term(String),
    /// It starts with this.
    Prefix(String),
    /// It matches.
    Matching(Matcher),
}

/// A query that yields spans. A text matches if it has any.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum SpanQuery {
    /// One token.
    Word(SpanWord),
    /// The spans of any part.
    Or(#[serde(deserialize_with = "crate::serial::nested")] Vec<SpanQuery>),
    /// One span of each part, without overlaps, and with at most `slop` other tokens between them in total.
    Near {
        /// At least two. Without an order, at most [`UNORDERED_PARTS_MAX`].
        #[serde(deserialize_with = "crate::serial::nested")]
        parts: Vec<SpanQuery>,
        /// The most tokens between the parts.
        slop: u32,
        /// Whether the parts must occur in this order.
        is_ordered: bool,
    },
    /// The spans of a query that are within the first tokens of the text, this many.
    First(#[serde(deserialize_with = "crate::serial::nested")] Box<SpanQuery>, u32),
    /// The spans of the first query that overlap no span of the second.
    Not(
        #[serde(deserialize_with = "crate::serial::nested")] Box<SpanQuery>,
        #[serde(deserialize_with = "crate::serial::nested")] Box<SpanQuery>,
    ),
    /// A phrase with slop, as in Lucene: the words are at different positions, and their distances from their
    /// places in the phrase differ by at most the slop. A word in between costs 1, and swapping two neighbors
    /// costs 2.
    Sloppy(Vec<String>, u32),
}

/// The most parts of an unordered [`SpanQuery::Near`], whose cost doubles with each.
pub const UNORDERED_PARTS_MAX: usize = 6;

/// The largest slop that the parser accepts. The cost of a query grows with it.
pub const SLOP_MAX: u32 = 100;

impl SpanWord {
    /// Whether a token matches. An empty one never does, so it can stand for a token that is known not to
    /// match.
    #[must_use]
    pub fn is_match(&self, token: &str) -> bool {
        match self {
            _ if token.is_empty() => false,
            Self::Term(term) => token == term,
            Self::Prefix(prefix) => token.starts_with(prefix.as_str()),
            Self::Matching(matcher) => matcher.is_match(token),
        }
    }
}

impl SpanQuery {
    /// Returns the spans in a text's tokens, ordered by start and then by end.
    #[must_use]
    pub fn find<T: AsRef<str>>(&self, tokens: &[T]) -> Vec<Range<usize>> {
        let mut spans: Vec<Range<usize>> = match self {
            Self::Word(word) => (0..tokens.len())
                .filter(|at| word.is_match(tokens[*at].as_ref()))
                .map(|at| at..at + 1)
                .collect(),
            Self::Or(parts) => parts.iter().flat_map(|part| part.find(tokens)).collect(),
            Self::Near { parts, slop, is_ordered } => near(
                &parts.iter().map(|part| part.find(tokens)).collect::<Vec<_>>(),
                *slop as usize,
                *is_ordered,
            ),
            Self::First(part, end) => {
                part.find(tokens).into_iter().filter(|span| span.end <= *end as usize).collect()
            }
            Self::Not(include, exclude) => {
                let mut is_excluded = vec![false; tokens.len()];
                exclude.find(tokens).into_iter().for_each(|span| is_excluded[span].fill(true));
                include
                    .find(tokens)
                    .into_iter()
                    .filter(|span| !is_excluded[span.clone()].contains(&true))
                    .collect()
            }
            Self::Sloppy(words, slop) => sloppy(words, *slop as usize, tokens),
        };
        spans.sort_unstable_by_key(|span| (span.start, span.end));
        spans.dedup();
        spans
    }

    /// Returns `false` for most texts without a span, without tokenizing them.
    pub(crate) fn may_be_in(&self, text: &str) -> bool {
        let Self::Sloppy(words, _) = self else { return true };
        // Only the Kelvin sign is lowercased to an ASCII letter alone.
        let lowercase =
            if text.as_bytes().contains(&0xe2) { text.to_lowercase() } else { text.to_ascii_lowercase() };
        // An escape may stand for the first character.
        words.iter().all(|word| !word.is_ascii() || word.get(1..).is_none_or(|rest| lowercase.contains(rest)))
    }

    /// Returns lists of conditions such that a text with a span satisfies at least one of each list.
    #[must_use]
    pub fn required(&self) -> Vec<Vec<SpanWord>> {
        match self {
            Self::Or(parts) => {
                vec![parts.iter().flat_map(|part| part.required().into_iter().next()).flatten().collect()]
            }
            Self::Near { parts, .. } => parts.iter().flat_map(Self::required).collect(),
            Self::First(part, _) | Self::Not(part, _) => part.required(),
            Self::Word(_) | Self::Sloppy(..) => {
                self.words().into_iter().map(|(word, _)| vec![word]).collect()
            }
        }
    }

    /// Returns the conditions on tokens, each with whether it is part of an exclusion.
    #[must_use]
    pub fn words(&self) -> Vec<(SpanWord, bool)> {
        match self {
            Self::Word(word) => vec![(word.clone(), false)],
            Self::Or(parts) | Self::Near { parts, .. } => parts.iter().flat_map(Self::words).collect(),
            Self::First(part, _) => part.words(),
            Self::Not(include, exclude) => include
                .words()
                .into_iter()
                .chain(exclude.words().into_iter().map(|(word, _)| (word, true)))
                .collect(),
            Self::Sloppy(words, _) => {
                words.iter().map(|word| (SpanWord::Term(word.clone()), false)).collect()
            }
        }
    }
}

/// Extends the partial matches from each start by one part at a time.
fn near(parts: &[Vec<Range<usize>>], slop: usize, is_ordered: bool) -> Vec<Range<usize>> {
    if parts.iter().any(Vec::is_empty) {
        return Vec::new();
    }
    // Each of `used` is the bit of one part. Ordered parts need none, because the round identifies them.
    let choices = |round: usize, used: u64| {
        let numbers = if is_ordered { round..round + 1 } else { 0..parts.len().min(UNORDERED_PARTS_MAX) };
        numbers
            .map(move |number| (&parts[number], if is_ordered { 0 } else { 1 << number }))
            .filter(move |(_, bit)| used & bit == 0)
    };
    let (mut found, mut partial) = (Vec::new(), Vec::new());
    for (first, bit) in
        choices(0, 0).take(parts.len()).flat_map(|(spans, bit)| spans.iter().map(move |span| (span, bit)))
    {
        partial.push((bit, first.end, 0));
        for round in 1..parts.len() {
            for (used, end, gaps) in std::mem::take(&mut partial) {
                for (spans, bit) in choices(round, used) {
                    let following = spans[spans.partition_point(|span| span.start < end)..].iter();
                    partial.extend(
                        following
                            .map(|span| (used | bit, span.end, gaps + span.start - end))
                            .take_while(|(.., gaps)| *gaps <= slop),
                    );
                }
            }
            // Of the partial matches with the same parts and end, the one with the fewest gaps can do
            // whatever the others can.
            partial.sort_unstable();
            partial.dedup_by_key(|(used, end, _)| (*used, *end));
        }
        found.extend(partial.drain(..).map(|(_, end, _)| first.start..end));
    }
    found
}

/// Tries each position at which the phrase may start. Repeated words take their occurrences in order, which
/// never needs more slop.
fn sloppy<T: AsRef<str>>(words: &[String], slop: usize, tokens: &[T]) -> Vec<Range<usize>> {
    let mut positions: HashMap<&str, Vec<usize>> =
        words.iter().map(|word| (word.as_str(), Vec::new())).collect();
    for (at, token) in tokens.iter().enumerate() {
        positions.entry(token.as_ref()).and_modify(|positions| positions.push(at));
    }
    // Each word's positions, and the index of the same word's previous place in the phrase.
    let mut last = HashMap::new();
    let places: Vec<_> = words
        .iter()
        .enumerate()
        .map(|(index, word)| (&positions[word.as_str()], last.insert(word, index)))
        .collect();
    let mut taken = Vec::with_capacity(words.len());
    // Starts are shifted by the length of the phrase, because they may precede the text.
    let place = |start: usize| {
        taken.clear();
        for (index, (positions, previous)) in places.iter().enumerate() {
            let first = (start + index)
                .saturating_sub(words.len())
                .max(previous.map_or(0, |previous| taken[previous] + 1));
            taken.push(
                *positions
                    .get(positions.partition_point(|at| *at < first))
                    .filter(|at| **at + words.len() <= start + index + slop)?,
            );
        }
        Some(*taken.iter().min()?..taken.iter().max()? + 1)
    };
    if words.len() > tokens.len() {
        Vec::new()
    } else {
        (0..=tokens.len() + words.len()).filter_map(place).collect()
    }
}

#[cfg(test)]
#[path = "span_test.rs"]
mod tests;
