//! The phrases that every match has. Verifying one reads lines, so that waits until a chunk has a row that
//! would enter the result.

use crate::error::SegmentError;
use crate::query::candidates::Candidates;
use crate::query::{Evaluator, MatchSet, RowRestriction};
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_query::{Expr, Text};
use std::collections::hash_map::Entry;
use std::sync::Arc;

pub(super) struct RequiredPhrase<'e> {
    words: &'e [String],
    candidates: Arc<Candidates>,
    /// The open rows that have the phrase, by chunk.
    verified: FxHashMap<u32, Block>,
}

impl<'e> RequiredPhrase<'e> {
    /// Returns the words of a phrase that is verified in lines.
    pub(super) fn words_of(evaluator: Evaluator<'_>, expr: &'e Expr) -> Option<&'e [String]> {
        match expr {
            Expr::Text(text @ Text::Phrase(words)) if !text.may_span_escapes() => {
                evaluator.reader.is_masked().then_some(words)
            }
            _ => None,
        }
    }

    pub(super) fn new(evaluator: Evaluator<'_>, words: &'e [String]) -> Result<Self, SegmentError> {
        Ok(Self { words, candidates: evaluator.phrase_candidates(words)?, verified: FxHashMap::default() })
    }

    /// Returns the rows that may have the phrase.
    pub(super) fn possible(&self) -> MatchSet {
        MatchSet::of_patterns(self.candidates.found.clone()).or(&self.candidates.open)
    }

    /// Whether one of those rows has it.
    pub(super) fn is_in(
        &mut self,
        evaluator: Evaluator<'_>,
        chunk: u32,
        offset: u16,
        pattern: u32,
    ) -> Result<bool, SegmentError> {
        if self.candidates.found.contains(pattern) {
            return Ok(true);
        }
        let verified = match self.verified.entry(chunk) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let rows =
                    evaluator.verify_phrase(self.words, &self.candidates, &[chunk], RowRestriction::All)?;
                entry.insert(rows.offsets(chunk).map_or(Block::EMPTY, |offsets| offsets.to_block()))
            }
        };
        Ok(verified.contains(offset))
    }
}
