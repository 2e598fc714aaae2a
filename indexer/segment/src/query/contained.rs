//! Exact substring search in bodies.
//!
//! If a pattern contains the needle, all its rows match. Otherwise part of the needle is in a slot. The rows
//! that have every run of the needle name the chunks whose columns are searched. A needle that is one
//! word needs no search where the word is spelled as in the dictionary.

use super::candidates::Candidates;
use super::expansion::Expansion;
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::{
    FilterKey, ID_BYTES_MIN, ID_LENGTHS, LENGTHS_AFTER_LETTERS, PrecedingLetters, is_selective,
};
use crate::key;
use crate::needle::{NeedleFinder, NeedlePart, has_special};
use crate::pattern_tokens::is_slot_token;
use crate::source::Derived;
use memchr::memmem;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::{RowSet, RowSetBuilder};
use siltstone_format::pack::Substring;
use siltstone_query::{Expr, Needle, SpanWord};
use std::cell::{Cell, LazyCell};
use std::cmp::Reverse;
use std::sync::Arc;

/// Further runs of a needle exclude little.
const PARTS_MAX: usize = 16;

/// Returns the letters that precede a needle's last run in every match. They are unknown if the case is
/// ignored, and if the needle has bytes that take more room in a pattern.
fn letters_before(part: &NeedlePart, needle: &Needle) -> Option<PrecedingLetters> {
    if !part.is_first || part.is_last || needle.ignores_case || has_special(needle) {
        return None;
    }
    PrecedingLetters::of([needle.text.as_bytes().get(..needle.text.len().checked_sub(part.text.len())?)?])
}

impl Evaluator<'_> {
    pub(super) fn needle_candidates(&self, needle: &Needle) -> Result<Arc<Candidates>, SegmentError> {
        let key = Derived::Substring(None, needle.text.as_str().into(), needle.ignores_case);
        self.candidates(key, needle.text.len(), &|| {
            let (patterns, open) = self.find_text(needle)?;
            let rows = if open.rows.is_empty() { RowSet::new() } else { self.rows_with_spelling(needle)? };
            Ok((MatchSet { patterns, rows }, open))
        })
    }

    /// Returns rows that certainly contain a needle, because a value has it as a word in lower case.
    fn rows_with_spelling(&self, needle: &Needle) -> Result<RowSet, SegmentError> {
        let segment = &self.reader.segment;
        let word = if needle.ignores_case { &needle.text.to_ascii_lowercase() } else { &needle.text };
        if !segment.footer.summary.has_normalized_words || !word.bytes().all(|byte| byte.is_ascii_lowercase())
        {
            return Ok(RowSet::new());
        }
        let rows = self.rows_of_key(&key::text(word))?;
        if rows.is_empty() {
            return Ok(rows);
        }
        let uncertain = segment.ordinals_with(FilterKey::Normalized(word.as_bytes()))?;
        Ok(rows.and_not(&self.whole_chunks(&uncertain)?.rows))
    }

    /// Returns the rows whose bodies contain the needle. Rows outside `limits` may be omitted.
    pub(super) fn eval_substring(
        &self,
        needle: &Needle,
        candidates: &Candidates,
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let text = Arc::<str>::from(needle.text.as_str());
        let substring = LazyCell::new(|| Substring::new(text.as_bytes(), needle.ignores_case));
        let key =
            |ordinal| (Derived::Substring(Some(ordinal), Arc::clone(&text), needle.ignores_case), text.len());
        // If one chunk's parts were too large to copy, the next chunk's copy probably lacks them too.
        let fits_in_copy = Cell::new(true);
        let rows = self.search_chunks(&candidates.chunks, limits, &key, &|ordinal| {
            let open = self.block_of(&candidates.open, ordinal, &mut Vec::new())?.unwrap_or_default();
            let open = self.ranks_of(ordinal, &open);
            let searched = self.searched_columns(ordinal);
            if let Some(known) = searched.as_ref().filter(|_| fits_in_copy.get())
                && let Some(ranks) = known.rows_containing(&substring, &open)
            {
                return Ok(self.offsets_of(ordinal, &ranks));
            }
            // Some needles assemble lines, but counting them would reject queries of earlier releases.
            let stored = self.stored(ordinal, ChunkAccess::Columns)?;
            let ranks = stored.bodies().and_then(|bodies| bodies.rows_containing(&substring, &open));
            let ranks = ranks.map_err(SegmentError::of_chunk(stored.entry().chunk))?;
            fits_in_copy.set(self.cache_searched_columns(ordinal, &stored, searched.as_deref()));
            Ok(self.offsets_of(ordinal, &ranks))
        })?;
        Ok(MatchSet { patterns: candidates.found.patterns.clone(), rows: rows.or(&candidates.found.rows) })
    }

    /// Returns the patterns in which an escape or a control sequence precedes a slot.
    pub(super) fn context_patterns(&self) -> Result<Arc<PatternSet>, SegmentError> {
        self.reader.segment.file.cached(Derived::ContextPatterns, || {
            let listed = self.listed_patterns(key::CONTEXT_PATTERNS)?;
            let is_exact = self.reader.segment.footer.is_paged();
            Ok(if is_exact {
                listed
            } else {
                self.filter_patterns(&listed, |bytes| !SlotContexts::of(bytes).are_plain())?
            }
            .with_size())
        })
    }

    /// Returns the patterns of a list in the dictionary, or all patterns if the segment's version has no such
    /// lists.
    fn listed_patterns(&self, key: &[u8]) -> Result<PatternSet, SegmentError> {
        match self.reader.segment.footer.is_paged() {
            true => self.patterns_with(&self.reader.dictionary.get(key)?.unwrap_or_default()),
            false => Ok(PatternSet::full(self.reader.patterns.len())),
        }
    }

    pub(super) fn filter_patterns(
        &self,
        patterns: &PatternSet,
        mut accepts: impl FnMut(&[u8]) -> bool,
    ) -> Result<PatternSet, SegmentError> {
        let mut accepted = Vec::new();
        self.reader.patterns.scan(patterns.iter(), self.reader.row_count(), &mut |pattern, bytes| {
            accepted.extend(accepts(bytes).then_some(pattern))
        })?;
        Ok(PatternSet::from_sorted(accepted, patterns.universe()))
    }

    /// Returns the patterns that contain a needle, and the rows that may.
    fn find_text(&self, needle: &Needle) -> Result<(PatternSet, MatchSet), SegmentError> {
        let none = PatternSet::empty(self.reader.patterns.len());
        let mut parts = NeedlePart::all_of(needle);
        // Every masked value has a run, so the core overlaps a slot only with one of its own runs.
        let core = needle.text.trim_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let mut is_decided = (1..=PARTS_MAX).contains(&parts.len()) && needle.text.is_ascii();
        // A run that may start within a token needs a pass over the dictionary.
        parts.sort_by_key(|part| (!part.is_first, Reverse(part.text.len())));
        let (mut open, mut in_slots) = (self.all(), MatchSet::nothing(self.reader));
        // Version 4 has keys for the runs of these patterns.
        let special =
            if self.reader.is_masked() { none.clone() } else { self.listed_patterns(key::SPECIAL_PATTERNS)? };
        for part in parts.iter().take(PARTS_MAX) {
            let Some(numbers) = self.numbers_with(part, needle)? else {
                is_decided = false;
                continue;
            };
            let (literal, in_slot) = self.tokens_with(part, &special)?;
            let in_slot = in_slot.or(&self.whole_chunks(&numbers)?);
            open = open.and(&in_slot.or(&MatchSet::of_patterns(literal)), self.reader)?;
            if open.is_empty() {
                return Ok((none, open));
            }
            in_slots = in_slots.or(&in_slot);
        }
        if has_special(needle) || is_slot_token(&needle.text) {
            return Ok((none, open));
        }
        let mut finder = NeedleFinder::new(needle);
        let mut of_core = NeedleFinder::of(core.as_bytes(), needle.ignores_case);
        let (mut numbers, mut with_core) = (open.patterns.iter(), Vec::new());
        let found = self.filter_patterns(&open.patterns, |bytes| {
            let has_core = of_core.is_in(bytes);
            with_core.extend(numbers.next().filter(|_| has_core));
            has_core && finder.is_in(bytes)
        })?;
        drop(numbers);
        in_slots.patterns = in_slots.patterns.or(&PatternSet::from_sorted(with_core, found.universe()));
        Ok((found, if is_decided { open.and(&in_slots, self.reader)? } else { open }))
    }

    /// Returns the chunks in which a token that the dictionary lacks may contain a run, or `None` for all.
    fn numbers_with(&self, part: &NeedlePart, needle: &Needle) -> Result<Option<Vec<u32>>, SegmentError> {
        let (segment, text) = (&self.reader.segment, part.text.as_bytes());
        let is_token = segment.footer.is_in_columns(&part.text);
        let longer = match ID_LENGTHS.into_iter().rfind(|length| *length <= text.len()) {
            _ if !segment.may_have_ids_with(&part.text) || (part.is_whole() && !is_token) => {
                return Ok(Some(Vec::new()));
            }
            _ if !is_selective(text) => return Ok(None),
            _ if part.is_whole() => None,
            _ if !self.reader.is_masked() => return Ok(None),
            _ if segment.footer.summary.has_preceding_letters
                && text.len() + 1 < LENGTHS_AFTER_LETTERS.end
                && let Some(letters) = letters_before(part, needle) =>
            {
                let longer = (text.len() + 1..LENGTHS_AFTER_LETTERS.end)
                    .map(|length| FilterKey::AfterLetters(letters, length));
                return self.chunks_with_any(longer.chain([FilterKey::Token(text)])).map(Some);
            }
            Some(length) => Some(FilterKey::Longer(length)),
            None if part.is_before_dash && text.len() >= ID_BYTES_MIN => {
                Some(FilterKey::Token(&text[text.len() - ID_BYTES_MIN..]))
            }
            None => return Ok(None),
        };
        self.chunks_with_any(longer.into_iter().chain([FilterKey::Token(text)])).map(Some)
    }

    /// Returns the patterns whose text may contain a run, and the rows whose slots may.
    fn tokens_with(
        &self,
        part: &NeedlePart,
        special: &PatternSet,
    ) -> Result<(PatternSet, MatchSet), SegmentError> {
        let mut expansion = Expansion::new(*self);
        let finder = memmem::Finder::new(&part.text);
        for kind in [key::RUN, key::TEXT] {
            let fits = |key: &[u8]| key.len() > part.text.len() && part.is_in(&key[1..], &finder);
            if part.is_whole() {
                let entry = self.reader.dictionary.get(&[&[kind], part.text.as_bytes()].concat())?;
                entry.into_iter().try_for_each(|entry| expansion.push(entry))?;
            } else if part.is_first {
                expansion.push_words(kind, &SpanWord::Prefix(part.text.clone()), &fits)?;
            } else {
                self.reader.dictionary.containing(&[kind], part.text.as_bytes(), &mut |key, entry| {
                    if fits(key) { expansion.push(entry) } else { Ok(()) }
                })?;
            }
        }
        let MatchSet { mut patterns, rows } =
            self.eval(&expansion.into_node(&Expr::Nothing)?, RowRestriction::All)?;
        if !is_slot_token(&part.text) {
            let mut finder = part.finder();
            patterns =
                patterns.or(&self.filter_patterns(&special.and_not(&patterns), |bytes| finder.is_in(bytes))?);
        }
        let in_slots = match self.reader.is_masked() {
            true => MatchSet::of_rows(rows, self.reader),
            false => MatchSet {
                patterns: (*self.context_patterns()?).clone(),
                rows: rows.or(&self.reader.irregular()?.1),
            },
        };
        Ok((patterns, in_slots))
    }

    /// Returns the candidates whose bodies have a match. Rows outside `limits` may be omitted.
    pub(super) fn eval_bodies(
        &self,
        is_match: &dyn Fn(&[u8]) -> bool,
        candidates: &MatchSet,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let (mut rows, mut is_chosen) = (RowSetBuilder::new(), Vec::new());
        for ordinal in
            (0..self.reader.chunks().len() as u32).filter(|ordinal| self.is_wanted(*ordinal, limits))
        {
            let block = self.block_of(candidates, ordinal, &mut is_chosen)?.unwrap_or_default();
            rows.push_block(ordinal, &block)
                .map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
        }
        self.filter_rows(&rows.finish(), limits, |ordinal, ranks| {
            Ok(self.bodies(ordinal, ranks, ChunkAccess::Lines)?.iter().map(|body| is_match(body)).collect())
        })
    }
}
