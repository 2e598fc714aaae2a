//! Wildcards, regular expressions and fuzzy words, which match a whole word or field value regardless of case
//! and accents.
//!
//! A matcher is also an automaton over ASCII bytes, so that a sorted dictionary can skip all keys with a
//! prefix that cannot match. Not handled here: their syntax in a query (`parse`).

mod characters;
mod fold;
mod fuzzy;
mod line;
mod regex;

pub use characters::CharacterSet;
pub use line::LineRegex;
pub(crate) use line::without_line_end;
pub(crate) use regex::has_separator;

use fold::fold;
use fuzzy::FuzzyAutomaton;
use regex::WholeRegex;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

/// The most edits of a fuzzy word.
pub const EDITS_MAX: u8 = 2;

/// Why a wildcard, a regular expression or a fuzzy word is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MatcherError {
    /// The regular expression does not parse.
    #[error("invalid regular expression: {reason}")]
    Syntax {
        /// The parser's description.
        reason: String,
    },
    /// The compiled expression exceeds its memory limit.
    #[error(
        "the wildcard or regular expression is too large; use shorter repetitions, or [a-z0-9] instead of \
         \\w"
    )]
    TooLarge,
    /// The expression would take too long to parse.
    #[error(
        "a regular expression can have {} bytes, and {} Unicode classes or ranges",
        regex::PATTERN_BYTES_MAX,
        regex::WIDE_CLASSES_MAX
    )]
    TooLong,
    /// The fuzzy word is too long or allows too many edits.
    #[error("a fuzzy word allows at most {EDITS_MAX} edits and {} characters", fuzzy::CHARS_MAX)]
    Fuzzy,
}

/// What a matcher was compiled from.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum MatcherSource {
    /// `*` matches any characters and `?` one. A backslash makes the next character literal.
    Wildcard(String),
    /// The syntax of the `regex` crate. An accented letter in it matches only that letter, in either case.
    Regex(String),
    /// A word, and the number of characters that may be inserted, removed, replaced or swapped with a
    /// neighbor.
    Fuzzy(String, u8),
}

/// A compiled [`MatcherSource`]. Cheap to clone, and compared by its source.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "MatcherSource", into = "MatcherSource")]
pub struct Matcher(Arc<Compiled>);

struct Compiled {
    source: MatcherSource,
    engine: Engine,
    /// Characters of every match, and how many of them edits may remove.
    required: (CharacterSet, u32),
    required_text: Vec<u8>,
    may_match_hexadecimal: OnceLock<bool>,
}

enum Engine {
    Regex(Box<WholeRegex>),
    Fuzzy(Box<FuzzyAutomaton>),
}

/// The state of a matcher after some ASCII bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct MatcherState([u64; 5]);

impl Matcher {
    /// Compiles a [wildcard](MatcherSource::Wildcard).
    pub fn wildcard(pattern: &str) -> Result<Self, MatcherError> {
        MatcherSource::Wildcard(pattern.to_owned()).try_into()
    }

    /// Compiles a [regular expression](MatcherSource::Regex).
    pub fn regex(pattern: &str) -> Result<Self, MatcherError> {
        MatcherSource::Regex(pattern.to_owned()).try_into()
    }

    /// Compiles a [fuzzy word](MatcherSource::Fuzzy).
    pub fn fuzzy(word: &str, edits: u8) -> Result<Self, MatcherError> {
        MatcherSource::Fuzzy(word.to_owned(), edits).try_into()
    }

    /// Returns what it was compiled from.
    #[must_use]
    pub fn source(&self) -> &MatcherSource {
        &self.0.source
    }

    /// Whether the whole text matches.
    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        match &self.0.engine {
            _ if text.is_ascii() => self.is_ascii_match(text.as_bytes()),
            Engine::Regex(regex) => regex.is_match(text.as_bytes()) || regex.is_match(fold(text).as_bytes()),
            Engine::Fuzzy(fuzzy) => fuzzy.is_match(fold(text).chars()),
        }
    }

    /// Whether the whole text matches. It must be ASCII.
    #[inline]
    #[must_use]
    pub fn is_ascii_match(&self, text: &[u8]) -> bool {
        let (required, edits) = self.0.required;
        text.len() + edits as usize >= required.0.count_ones() as usize
            && match &self.0.engine {
                Engine::Regex(regex) => regex.is_ascii_match(text),
                Engine::Fuzzy(fuzzy) => {
                    let mut characters = CharacterSet::default();
                    characters.extend(text);
                    self.may_match_characters(characters)
                        && fuzzy.is_match(text.iter().map(|byte| char::from(byte.to_ascii_lowercase())))
                }
            }
    }

    /// Returns the state before the first byte, or `None` if the automaton would be too large. Only
    /// [`is_match`](Self::is_match) works then.
    #[must_use]
    pub fn start(&self) -> Option<MatcherState> {
        match &self.0.engine {
            Engine::Regex(regex) => regex.start(),
            Engine::Fuzzy(fuzzy) => Some(fuzzy.start()),
        }
    }

    /// Returns the state after an ASCII byte, or `None` if no text that starts this way matches.
    #[inline]
    #[must_use]
    pub fn step(&self, state: &MatcherState, byte: u8) -> Option<MatcherState> {
        match &self.0.engine {
            Engine::Regex(regex) => regex.step(state, byte),
            Engine::Fuzzy(fuzzy) => fuzzy.step(state, char::from(byte.to_ascii_lowercase())),
        }
    }

    /// Whether the bytes so far match.
    #[inline]
    #[must_use]
    pub fn accepts(&self, state: &MatcherState) -> bool {
        match &self.0.engine {
            Engine::Regex(regex) => regex.accepts(state),
            Engine::Fuzzy(fuzzy) => fuzzy.accepts(state),
        }
    }

    /// Whether it may match a text that has only these letters and digits.
    #[inline]
    #[must_use]
    pub fn may_match_characters(&self, characters: CharacterSet) -> bool {
        let (required, edits) = self.0.required;
        (required.0 & !characters.0).count_ones() <= edits
    }

    /// Returns a text that every ASCII match contains, both in lower case. It may be empty.
    #[must_use]
    pub fn required_text(&self) -> &[u8] {
        &self.0.required_text
    }

    /// Returns bounds on the length of an ASCII match.
    #[must_use]
    pub fn ascii_lengths(&self) -> std::ops::RangeInclusive<usize> {
        match &self.0.engine {
            Engine::Regex(regex) => regex.lengths(),
            Engine::Fuzzy(fuzzy) => fuzzy.lengths(),
        }
    }

    /// Whether it may match a token that indexes store apart from their dictionary: digits with an optional
    /// `z`, or exactly 4 or at least 8 hexadecimal digits that are not all letters.
    #[must_use]
    pub fn may_match_hexadecimal(&self) -> bool {
        *self.0.may_match_hexadecimal.get_or_init(|| {
            if !self.may_match_characters(CharacterSet::of_ascii(b"0123456789abcdefz")) {
                return false;
            }
            let Some(start) = self.start() else { return true };
            let mut seen = HashSet::new();
            let mut waiting = vec![(start, 0_u8, false, false)];
            while let Some((state, length, has_digit, has_letter)) = waiting.pop() {
                let is_match = match has_letter {
                    true => matches!(length, 4 | 8) && self.accepts(&state),
                    false => {
                        self.accepts(&state)
                            || self.step(&state, b'z').is_some_and(|state| self.accepts(&state))
                    }
                };
                if has_digit && is_match {
                    return true;
                }
                let after = b"0123456789abcdef".iter().filter_map(|byte| {
                    let is_digit = byte.is_ascii_digit();
                    Some((
                        self.step(&state, *byte)?,
                        length.min(7) + 1,
                        has_digit || is_digit,
                        has_letter || !is_digit,
                    ))
                });
                waiting.extend(after.filter(|next| seen.insert(*next)));
            }
            false
        })
    }
}

impl TryFrom<MatcherSource> for Matcher {
    type Error = MatcherError;

    fn try_from(source: MatcherSource) -> Result<Self, MatcherError> {
        let engine = match &source {
            MatcherSource::Wildcard(pattern) => Engine::Regex(WholeRegex::wildcard(&fold(pattern))?.into()),
            MatcherSource::Regex(pattern) => Engine::Regex(WholeRegex::new(pattern)?.into()),
            MatcherSource::Fuzzy(word, edits) => {
                Engine::Fuzzy(FuzzyAutomaton::new(&fold(word), *edits).ok_or(MatcherError::Fuzzy)?.into())
            }
        };
        let required = match &engine {
            Engine::Regex(regex) => (regex.required(), 0),
            Engine::Fuzzy(fuzzy) => fuzzy.required(),
        };
        let required_text =
            if let Engine::Regex(regex) = &engine { regex.required_text() } else { Vec::new() };
        Ok(Self(Arc::new(Compiled {
            source,
            engine,
            required,
            required_text,
            may_match_hexadecimal: OnceLock::new(),
        })))
    }
}

impl From<Matcher> for MatcherSource {
    fn from(matcher: Matcher) -> Self {
        matcher.source().clone()
    }
}

impl PartialEq for Matcher {
    fn eq(&self, other: &Self) -> bool {
        self.source() == other.source()
    }
}

impl Eq for Matcher {}

impl Hash for Matcher {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.source().hash(state);
    }
}

impl std::fmt::Debug for Matcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.source().fmt(f)
    }
}

#[cfg(test)]
#[path = "matcher_test.rs"]
mod tests;
