//! The phrases that every match has. Verifying one reads lines, so that waits until a chunk has a row that
//! would enter the result.

use crate::column::{difference, union};
use crate::error::SegmentError;
use crate::query::candidates::Candidates;
use crate::query::ids::LOOKUP_CHUNKS_MAX;
use crate::query::{Evaluator, MatchSet, RowRestriction};
use rustc_hash::FxHashMap;
use siltstone_core::bitmap::Block;
use siltstone_query::{Expr, Text};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct RequiredPhrases<'e> {
    phrases: Vec<(&'e [String], Arc<Candidates>)>,
    /// For each verified chunk, the possible rows that lack a phrase.
    lacking: FxHashMap<u32, Block>,
    /// The number of chunks that were verified since a row was last accepted.
    rejected_chunks: usize,
}

impl<'e> RequiredPhrases<'e> {
    /// Returns the words of a phrase that is verified in lines.
    pub(super) fn words_of(evaluator: Evaluator<'_>, expr: &'e Expr) -> Option<&'e [String]> {
        match expr {
            Expr::Text(text @ Text::Phrase(words)) if !text.may_span_escapes() => {
                evaluator.reader.is_masked().then_some(words)
            }
            _ => None,
        }
    }

    /// Collects the phrases among a filter's parts, and restricts `found` to the rows that may have them.
    pub(super) fn new(
        evaluator: Evaluator<'_>,
        parts: &'e [Expr],
        found: &mut Option<MatchSet>,
    ) -> Result<Self, SegmentError> {
        let mut all = Vec::from_iter(parts.iter().filter_map(|part| Self::words_of(evaluator, part)));
        all.sort_unstable();
        all.dedup();
        let mut required = Self::default();
        for words in all {
            let found = found.get_or_insert_with(|| evaluator.all());
            if !found.is_empty() {
                let candidates = evaluator.phrase_candidates(words)?;
                let possible = candidates.found.or(&candidates.open);
                *found = found.and(&possible, evaluator.reader)?;
                required.phrases.extend((!candidates.chunks.is_empty()).then_some((words, candidates)));
            }
        }
        Ok(required)
    }

    /// Whether a possible row has all phrases.
    #[inline]
    pub(super) fn accepts(
        &mut self,
        evaluator: Evaluator<'_>,
        chunk: u32,
        offset: u16,
    ) -> Result<bool, SegmentError> {
        if self.phrases.is_empty() {
            return Ok(true);
        }
        if !self.lacking.contains_key(&chunk) {
            self.lacking.insert(chunk, self.verify(evaluator, chunk)?);
            self.rejected_chunks += 1;
        }
        let is_accepted = !self.lacking[&chunk].contains(offset);
        if is_accepted {
            self.rejected_chunks = 0;
        }
        Ok(is_accepted)
    }

    fn verify(&self, evaluator: Evaluator<'_>, chunk: u32) -> Result<Block, SegmentError> {
        let mut lacking = Block::EMPTY;
        for (words, candidates) in &self.phrases {
            if let Some(open) = evaluator.block_of(&candidates.open, chunk, &mut Vec::new())? {
                let rows = evaluator.verify_phrase(words, candidates, &[chunk], RowRestriction::All)?;
                let rows = rows.offsets(chunk).map_or(Block::EMPTY, |offsets| offsets.to_block());
                lacking = union(&lacking, &difference(&open, &rows));
            }
        }
        Ok(lacking)
    }

    /// Whether a scan would be cheaper, because it reads the chunks in order and ahead.
    pub(super) const fn are_rare(&self) -> bool {
        self.rejected_chunks > LOOKUP_CHUNKS_MAX
    }
}
