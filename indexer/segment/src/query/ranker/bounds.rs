//! Finds the candidates and their score bounds.

use super::{Candidate, Ranker};
use crate::error::SegmentError;
use crate::postings::{Impact, Impacts};
use crate::query::{PatternSet, match_set};
use std::ops::Range;

/// The impacts of the terms that occur in variables.
#[derive(Default)]
pub(super) struct ChunkBounds {
    /// For each chunk and each of those terms, its part of `impacts`.
    ranges: Vec<Range<u32>>,
    impacts: Vec<Impact>,
    terms: usize,
}

impl ChunkBounds {
    /// Returns the impacts of each term in a chunk.
    #[inline]
    pub(super) fn of(&self, chunk: u32) -> impl Iterator<Item = &[Impact]> + Clone {
        self.ranges[chunk as usize * self.terms..][..self.terms]
            .iter()
            .map(|range| &self.impacts[range.start as usize..range.end as usize])
    }
}

/// The patterns that may have matches.
pub(super) enum PossiblePatterns {
    All,
    Only(PatternSet),
}

impl Ranker<'_> {
    pub(super) fn chunk_bounds(&self) -> Result<ChunkBounds, SegmentError> {
        if !self.variables.iter().any(|variable| variable.is_scoring) {
            return Ok(ChunkBounds::default());
        }
        let (reader, terms) = (self.evaluator.reader, self.variables.len());
        let mut bounds =
            ChunkBounds { ranges: vec![0..0; reader.chunks().len() * terms], impacts: Vec::new(), terms };
        for (index, variable) in self.variables.iter().enumerate() {
            let words = reader.word_patterns(&self.filter.entries[variable.term].words)?;
            variable.rows.impacts(reader, &words, &mut bounds.impacts, |chunk, range| {
                bounds.ranges[chunk as usize * terms + index] = range
            })?;
        }
        // Before version 4, an impact has the length of a row's pattern.
        for (index, range) in bounds.ranges.iter().enumerate().filter(|_| !reader.is_masked()) {
            for impact in &mut bounds.impacts[range.start as usize..range.end as usize] {
                impact.length = self.lengths.shortest_in((index / terms) as u32, impact.length);
            }
        }
        Ok(bounds)
    }

    /// Returns the chunks that may have matches with a scoring term in a variable.
    pub(super) fn chunk_candidates(&mut self, bounds: &ChunkBounds) -> Vec<Candidate> {
        if bounds.terms == 0 {
            return Vec::new();
        }
        let mut words =
            vec![Impacts::default(); if self.words.patterns.is_empty() { 0 } else { self.counts.len() }];
        for (place, pattern) in (1..).zip(&self.words.patterns) {
            for (impacts, frequency) in
                words.iter_mut().zip(self.words.at(place)).filter(|(_, frequency)| **frequency > 0)
            {
                impacts.insert(Impact { length: self.lengths.shortest(*pattern), frequency: *frequency });
            }
        }
        // If only one scoring term occurs in variables, these rows have it there, so its impacts suffice.
        let mut scoring = self.variables.iter().filter(|variable| variable.is_scoring);
        if let (Some(only), None) = (scoring.next(), scoring.next())
            && let Some(impacts) = words.get_mut(only.term)
        {
            *impacts = Impacts::default();
        }
        let (none, mut candidates) =
            (vec![0; self.counts.len()], Vec::with_capacity(self.evaluator.reader.chunks().len()));
        let only_rows =
            self.filter.found.as_ref().filter(|found| found.patterns.is_empty()).map(|found| &found.rows);
        for (chunk, summary) in (0..).zip(self.evaluator.reader.chunks()) {
            let impacts = bounds.of(chunk);
            let scoring = impacts.clone().zip(&self.variables).filter(|(_, variable)| variable.is_scoring);
            let Some(shortest) = scoring.filter_map(|(impacts, _)| Some(impacts.first()?.length)).min()
            else {
                continue;
            };
            if only_rows.is_some_and(|rows| rows.offsets(chunk).is_none()) {
                continue;
            }
            // Between two of these lengths no frequency can rise, so the score only falls.
            let lengths = impacts
                .clone()
                .chain(words.iter().map(Impacts::as_slice))
                .flatten()
                .map(|impact| impact.length);
            let mut best = None;
            for length in lengths.filter(|length| *length > shortest).chain([shortest]) {
                self.counts.fill(0);
                self.counts
                    .iter_mut()
                    .zip(&words)
                    .for_each(|(count, impacts)| *count = Impact::frequency_max(impacts.as_slice(), length));
                for (impacts, variable) in impacts.clone().zip(&self.variables) {
                    self.counts[variable.term] =
                        self.counts[variable.term].max(Impact::frequency_max(impacts, length));
                }
                if self.filter.by_terms.may_match(&none, &self.counts) {
                    best = best.max(Some(self.scorer.score(&self.counts, length).to_bits()));
                }
            }
            if let Some(score) = best.filter(|score| self.can_enter(f32::from_bits(*score), summary.last_ns))
            {
                candidates.push(Candidate { score, last_ns: summary.last_ns, chunk, pattern: None });
            }
        }
        candidates
    }

    /// Returns `None` if every match has a scoring term in a variable.
    pub(super) fn possible_patterns(&self) -> Result<Option<PossiblePatterns>, SegmentError> {
        let reader = self.evaluator.reader;
        Ok(match &self.filter.found {
            _ if self.variables.iter().any(|variable| variable.is_scoring && variable.is_required) => None,
            None => Some(PossiblePatterns::All),
            Some(found) => {
                Some(PossiblePatterns::Only(found.patterns.or(&match_set::patterns_of(&found.rows, reader)?)))
            }
        })
    }

    /// Adds the patterns that score less than `below`. Without it, adds only the best patterns, and returns
    /// the score below which others remain.
    pub(super) fn pattern_candidates(
        &mut self,
        possible: &PossiblePatterns,
        below: Option<f32>,
        candidates: &mut Vec<Candidate>,
    ) -> Result<Option<f32>, SegmentError> {
        let (reader, mut floor) = (self.evaluator.reader, self.top.least().map_or(0.0, |least| least.score));
        let may_match = |words: &[u32], most: &mut Vec<u32>| {
            let mut filtering = self.variables.iter().filter(|variable| !variable.is_scoring).peekable();
            if filtering.peek().is_none() {
                return self.filter.by_terms.may_match(words, words);
            }
            most.copy_from_slice(words);
            filtering.for_each(|variable| most[variable.term] = 1);
            self.filter.by_terms.may_match(words, most)
        };
        let is_possible = |pattern: u32| match possible {
            PossiblePatterns::All => true,
            PossiblePatterns::Only(patterns) => patterns.contains(pattern),
        };
        let mut scored = Vec::with_capacity(64);
        for (place, pattern) in (1..).zip(self.words.patterns.iter().copied()) {
            let words = self.words.at(place);
            let score = self.scorer.score(words, self.lengths.shortest(pattern));
            if score >= floor
                && below.is_none_or(|below| score < below)
                && is_possible(pattern)
                && may_match(words, &mut self.counts)
            {
                scored.push((pattern, score));
                if below.is_none() && reader.pattern_rows[pattern as usize] as usize >= self.limit {
                    floor = score;
                }
            }
        }
        if floor == 0.0 && may_match(self.words.at(0), &mut self.counts) {
            let without_words = (0..reader.patterns.len() as u32)
                .filter(|pattern| is_possible(*pattern) && self.words.place(*pattern) == 0);
            scored.extend(without_words.map(|pattern| (pattern, 0.0)));
        }
        for (pattern, score) in scored.into_iter().filter(|(_, score)| *score >= floor) {
            candidates.extend(self.pattern_candidate(pattern, 0, score.to_bits())?);
        }
        Ok((floor > 0.0).then_some(floor))
    }
}
