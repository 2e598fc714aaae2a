//! The terms of a ranked query in one segment, and the part of its filter that their frequencies decide.

use super::phrases::RequiredPhrases;
use crate::dictionary::{KeyEntry, RowsRef};
use crate::error::SegmentError;
use crate::postings::{NumberPosting, TokenRows};
use crate::query::{Evaluator, MatchSet};
use siltstone_query::{Expr, Field, Text};
use std::sync::Arc;

/// The limit for the postings of a ranking's numbers, which are in memory together.
const NUMBERS_BYTES_MAX: usize = 64 << 20;

/// A condition on the terms of a row, by their indexes.
pub(super) enum TermFilter {
    Term(usize),
    And(Vec<TermFilter>),
    Or(Vec<TermFilter>),
    Not(Box<TermFilter>),
}

impl TermFilter {
    /// Whether a row can match if it has the terms counted in `least`, and only terms counted in `most`.
    /// Exact if both are the same.
    #[inline]
    pub(super) fn may_match(&self, least: &[u32], most: &[u32]) -> bool {
        match self {
            Self::Term(term) => most[*term] > 0,
            Self::And(parts) => parts.iter().all(|part| part.may_match(least, most)),
            Self::Or(parts) => parts.iter().any(|part| part.may_match(least, most)),
            Self::Not(part) => !part.may_match(most, least),
        }
    }

    /// Whether every match has a term.
    pub(super) fn requires(&self, term: usize) -> bool {
        match self {
            Self::Term(other) => *other == term,
            Self::And(parts) => parts.iter().any(|part| part.requires(term)),
            _ => false,
        }
    }

    /// Translates an expression that has only terms, and adds the new ones to `terms`.
    fn of<'e>(expr: &'e Expr, terms: &mut Vec<&'e str>) -> Option<Self> {
        let mut all =
            |parts: &'e [Expr]| parts.iter().map(|part| Self::of(part, terms)).collect::<Option<Vec<_>>>();
        Some(match expr {
            Expr::And(parts) => Self::And(all(parts)?),
            Expr::Or(parts) => Self::Or(all(parts)?),
            Expr::Not(part) => Self::Not(Box::new(Self::of(part, terms)?)),
            Expr::Boost(part, _) => Self::of(part, terms)?,
            Expr::Text(Text::Term(term)) => Self::term(term, terms),
            _ => return None,
        })
    }

    fn term<'e>(term: &'e str, terms: &mut Vec<&'e str>) -> Self {
        Self::Term(terms.iter().position(|other| *other == term).unwrap_or_else(|| {
            terms.push(term);
            terms.len() - 1
        }))
    }
}

/// A filter, divided into what is checked only for the rows that are scored, what is evaluated in advance,
/// and its phrases. Matches satisfy all three.
pub(super) struct RankedFilter<'e> {
    pub(super) by_terms: TermFilter,
    pub(super) found: Option<MatchSet>,
    pub(super) phrases: RequiredPhrases<'e>,
    /// The scoring terms, followed by those that only filter.
    pub(super) entries: Vec<KeyEntry>,
    /// For each of them, the posting that replaces its entry.
    numbers: Vec<Option<Arc<NumberPosting>>>,
}

impl<'e> RankedFilter<'e> {
    /// Returns `None` if the postings of the numbers are too large.
    pub(super) fn new(
        evaluator: Evaluator<'_>,
        expr: &'e Expr,
        scoring: &[String],
    ) -> Result<Option<Self>, SegmentError> {
        let parts = if let Expr::And(parts) = expr { parts.as_slice() } else { std::slice::from_ref(expr) };
        let is_indexed = |part: &&Expr| {
            matches!(
                part,
                Expr::Time(_)
                    | Expr::Severity(..)
                    | Expr::Patterns(_)
                    | Expr::MaskedPatterns(_)
                    | Expr::Field(Field::Deployment | Field::Pod | Field::Container, _)
            )
        };
        let mut terms: Vec<&str> = scoring.iter().map(String::as_str).collect();
        let mut by_terms = parts
            .iter()
            .filter(|part| !is_indexed(part))
            .map(|part| match RequiredPhrases::words_of(evaluator, part) {
                Some(words) => Some(TermFilter::And(
                    words.iter().map(|word| TermFilter::term(word, &mut terms)).collect(),
                )),
                None => TermFilter::of(part, &mut terms),
            })
            .collect::<Option<Vec<_>>>();
        for term in &terms {
            // A term in an attribute or with escapes matches without being counted.
            if by_terms.is_some()
                && (evaluator.reader.segment.has_prose(&evaluator.reader.dictionary, term)?
                    || (!term.is_ascii() && evaluator.escaped_rows()?.rows > 0))
            {
                by_terms = None;
            }
        }
        let mut phrases = RequiredPhrases::default();
        let found = if by_terms.is_some() {
            let rest: Vec<Expr> = parts.iter().filter(is_indexed).cloned().collect();
            let mut found = (!rest.is_empty() || evaluator.within.is_some())
                .then(|| evaluator.found(&Expr::And(rest)))
                .transpose()?;
            phrases = RequiredPhrases::new(evaluator, parts, &mut found)?;
            found
        } else {
            terms.truncate(scoring.len());
            Some(evaluator.found(expr)?)
        };
        let terms = if found.as_ref().is_some_and(MatchSet::is_empty) { &[] } else { terms.as_slice() };
        let (mut entries, mut numbers) = (Vec::new(), Vec::new());
        let mut numbers_bytes = 0;
        for term in terms {
            let number = evaluator.number(term)?;
            numbers_bytes += number.as_ref().map_or(0, |posting| posting.memory_bytes());
            if numbers_bytes > NUMBERS_BYTES_MAX {
                return Ok(None);
            }
            entries.push(if number.is_some() { KeyEntry::default() } else { evaluator.token(term)? });
            numbers.push(number.filter(|posting| !posting.0.is_empty()));
        }
        let mut by_terms = by_terms.unwrap_or_default();
        Ok(Some(Self {
            by_terms: if by_terms.len() == 1 { by_terms.swap_remove(0) } else { TermFilter::And(by_terms) },
            found,
            phrases,
            entries,
            numbers,
        }))
    }
}

/// The frequencies of all terms among the words of each pattern that has any.
pub(super) struct WordFrequencies {
    terms: usize,
    pub(super) patterns: Vec<u32>,
    /// One frequency per term for "no words", and then for each of `patterns`.
    frequencies: Vec<u32>,
    /// For each pattern of the segment, its index in `patterns` plus one. Empty if `patterns` is sorted and
    /// rarely searched.
    places: Vec<u32>,
}

impl WordFrequencies {
    pub(super) fn new(evaluator: Evaluator<'_>, entries: &[KeyEntry]) -> Result<Self, SegmentError> {
        let (reader, terms) = (evaluator.reader, entries.len());
        let mut words = Self { terms, patterns: Vec::new(), frequencies: vec![0; terms], places: Vec::new() };
        for (term, entry) in entries.iter().enumerate() {
            let patterns = reader.word_patterns(&entry.words)?;
            if terms == 1 {
                words.patterns.extend(patterns.iter().map(|(pattern, _)| *pattern));
                words.frequencies.extend(patterns.iter().map(|(_, frequency)| *frequency));
                break;
            }
            if words.places.is_empty() && !patterns.is_empty() {
                words.places = vec![0; reader.patterns.len()];
            }
            words.patterns.reserve(patterns.len());
            words.frequencies.resize((words.patterns.len() + patterns.len() + 1) * terms, 0);
            for (pattern, frequency) in patterns {
                let place = &mut words.places[pattern as usize];
                if *place == 0 {
                    words.patterns.push(pattern);
                    *place = words.patterns.len() as u32;
                }
                words.frequencies[*place as usize * terms + term] = frequency;
            }
        }
        Ok(words)
    }

    /// Returns the index of a pattern in `patterns` plus one, or 0 if it has none of the words.
    #[inline]
    pub(super) fn place(&self, pattern: u32) -> usize {
        match self.places.get(pattern as usize) {
            Some(place) => *place as usize,
            None => self.patterns.binary_search(&pattern).map_or(0, |index| index + 1),
        }
    }

    #[inline]
    pub(super) fn at(&self, place: usize) -> &[u32] {
        &self.frequencies[place * self.terms..][..self.terms]
    }
}

/// A term that occurs in variables.
pub(super) struct VariableTerm<'a> {
    /// Its index among all terms.
    pub(super) term: usize,
    pub(super) is_scoring: bool,
    /// Whether every match has it in a variable.
    pub(super) is_required: bool,
    pub(super) rows: TokenRows<'a>,
}

impl<'a> VariableTerm<'a> {
    pub(super) fn all_of(
        evaluator: Evaluator<'a>,
        filter: &RankedFilter<'_>,
        scoring: usize,
    ) -> Result<Vec<Self>, SegmentError> {
        let open = |(term, entry): (usize, &KeyEntry)| {
            let is_required =
                entry.words == crate::dictionary::WordsRef::None && filter.by_terms.requires(term);
            Ok(Self {
                term,
                is_scoring: term < scoring,
                is_required,
                rows: match &filter.numbers[term] {
                    Some(posting) => TokenRows::of_number(Arc::clone(posting)),
                    None => TokenRows::open(evaluator.reader, &entry.rows)?,
                },
            })
        };
        filter
            .entries
            .iter()
            .enumerate()
            .filter(|(term, entry)| entry.rows != RowsRef::None || filter.numbers[*term].is_some())
            .map(open)
            .collect()
    }
}
