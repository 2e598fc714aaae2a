//! Phrases in segments without positions. If a pattern's words contain the phrase, all its rows match. The
//! other rows are searched if they have all its tokens, and one of them in a slot.

use super::candidates::Candidates;
use super::hot_chunks::{LINE_COST, NUMBER_COST};
use super::ids::access_for;
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::column::intersection;
use crate::error::SegmentError;
use crate::ids::{FilterKey, is_number, is_selective, octet};
use crate::key;
use crate::pattern_tokens::is_slot_token;
use crate::source::Derived;
use siltstone_core::analyze::PhraseFinder;
use siltstone_core::bitmap::{Block, RowSet};
use siltstone_format::pack::{RowMatches, StoredChunk};
use std::cmp::Reverse;
use std::sync::Arc;

/// Reading this many lines costs about as much as searching the columns for a number.
const UNFILTERED_ROWS_MAX: u32 = 16;

/// Further numbers of a phrase exclude few lines.
const NUMBERS_MAX: usize = 4;

fn size_of_words(words: &[String]) -> usize {
    words.iter().map(|word| size_of::<String>() + word.len()).sum()
}

impl Evaluator<'_> {
    pub(super) fn phrase_candidates(&self, words: &[String]) -> Result<Arc<Candidates>, SegmentError> {
        self.candidates(Derived::Phrase(None, words.into()), size_of_words(words), &|| {
            self.find_phrase(words).map(|(found, open)| (MatchSet::of_patterns(found), open))
        })
    }

    pub(super) fn patterns_with_phrase(
        &self,
        among: &PatternSet,
        words: &[String],
    ) -> Result<PatternSet, SegmentError> {
        let mut finder = PhraseFinder::new(words);
        self.filter_patterns(among, |pattern| finder.is_in_pattern(pattern))
    }

    fn find_phrase(&self, words: &[String]) -> Result<(PatternSet, MatchSet), SegmentError> {
        let address = |four: &[String]| {
            four.iter().try_fold(0, |all, word| Some(all << 8 | u32::from(octet(word.as_bytes())?)))
        };
        let numbers = words.iter().map(String::as_bytes).filter(|word| is_number(word) && is_selective(word));
        let mut open = self.all();
        for key in
            numbers.map(FilterKey::Token).chain(words.windows(4).filter_map(address).map(FilterKey::Address))
        {
            open = open.and(&self.whole_chunks(&self.reader.segment.ordinals_with(key)?)?, self.reader)?;
        }
        let mut entries = Vec::new();
        for word in words.iter().filter(|word| !is_number(word.as_bytes())) {
            let entry = self.reader.word(word)?;
            entries.push((self.count_entry(&entry)?.0, entry));
        }
        entries.sort_by_key(|(rows, _)| *rows);
        let mut in_slots = MatchSet::nothing(self.reader);
        for (_, entry) in entries {
            let with_word = self.eval_keys(&[entry], super::eval::within(&open))?;
            open = open.and(&with_word, self.reader)?;
            in_slots.rows = in_slots.rows.or(&with_word.rows);
        }
        if open.is_empty() || words.iter().any(|word| is_slot_token(word)) {
            return Ok((in_slots.patterns, open));
        }
        let found = self.patterns_with_phrase(&open.patterns, words)?;
        in_slots.rows = in_slots.rows.or(&self.rows_of_key(key::EMPTY_SLOTS)?);
        open.patterns = open.patterns.and_not(&found);
        Ok((found, open.and(&in_slots, self.reader)?))
    }

    /// Returns the open rows of some chunks that contain a phrase. Rows outside `limits` may be omitted.
    pub(super) fn verify_phrase(
        &self,
        words: &[String],
        candidates: &Candidates,
        ordinals: &[u32],
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let shared = Arc::<[String]>::from(words);
        let mut numbers = Vec::from_iter(words.iter().filter(|word| is_number(word.as_bytes())));
        numbers.sort_by_key(|number| (Reverse(number.len()), *number));
        numbers.dedup();
        numbers.truncate(NUMBERS_MAX);
        let has_word = !words.iter().all(|word| is_slot_token(word));
        let key = |ordinal| (Derived::Phrase(Some(ordinal), Arc::clone(&shared)), size_of_words(words));
        self.search_chunks(ordinals, limits, &key, &|ordinal| {
            if let Some(index) = self.token_index(ordinal) {
                return Ok(index.rows_with_phrase(words).unwrap_or_default());
            }
            let open = self.block_of(&candidates.open, ordinal, &mut Vec::new())?.unwrap_or_default();
            let searched = has_word.then(|| self.searched_columns(ordinal)).flatten();
            if let Some(known) = &searched
                && let Some(ranks) = known.rows_with_phrase(words, &self.ranks_of(ordinal, &open))
            {
                return Ok(self.offsets_of(ordinal, &ranks));
            }
            let stored = self.stored(ordinal, access_for(&candidates.chunks))?;
            let failed = SegmentError::of_chunk(stored.entry().chunk);
            // If every word has a digit, every variable is a window.
            let open = if has_word { open } else { self.with_numbers(ordinal, &stored, &numbers, open)? };
            let bodies = stored.bodies().map_err(failed)?;
            let RowMatches { found, undecided } =
                bodies.rows_with_phrase(words, &self.ranks_of(ordinal, &open)).map_err(failed)?;
            if has_word && undecided.is_empty() {
                self.cache_searched_columns(ordinal, &stored, searched.as_deref());
            }
            let [mut found, undecided] = [found, undecided].map(|ranks| self.offsets_of(ordinal, &ranks));
            let undecided =
                if has_word { self.with_numbers(ordinal, &stored, &numbers, undecided)? } else { undecided };
            self.record_scan(ordinal, &stored, NUMBER_COST * open.count() + LINE_COST * undecided.count())?;
            let (mut line, mut finder) = (Vec::new(), PhraseFinder::new(words));
            for offset in &undecided {
                let rank = self.reader.layout.chunks.rank_of_offset(ordinal, offset);
                bodies.read(rank, &mut line).map_err(failed)?;
                if finder.is_in_line(&line) {
                    found.insert(offset);
                }
            }
            Ok(found)
        })
    }

    /// Removes rows that lack one of the numbers, until few are left.
    fn with_numbers(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        numbers: &[&String],
        mut rows: Block,
    ) -> Result<Block, SegmentError> {
        for number in numbers {
            if rows.count() > UNFILTERED_ROWS_MAX {
                rows = intersection(&rows, &self.rows_with_number(ordinal, || Ok(stored), number)?);
            }
        }
        Ok(rows)
    }
}
