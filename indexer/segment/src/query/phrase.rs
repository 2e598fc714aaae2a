//! Phrase matching in segments with positions: named indexes, and versions before 4.
//!
//! A token with an ASCII digit is stored in a slot; any other token is a pattern word. This holds because the
//! splitter turns every run with an ASCII digit into a variable, and most variables are a single token. The
//! pattern alone therefore determines where a phrase can match and which slots must hold its digit tokens.
//! Rows are then found cell by cell from the tokens' postings and slots, without being read. The exception is
//! irregular rows, which have other kinds of variables (color codes, scripts without spaces). Those that
//! contain all the tokens are read, unless their pattern's words already contain the phrase.

use super::alignment::Alignments;
use super::ids::LOOKUP_CHUNKS_MAX;
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::dictionary::KeyEntry;
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::pattern_tokens::is_slot_token;
use crate::postings::{TokenChunk, TokenRows};

use siltstone_query::Text;

use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::bitmap::{Block, RowSet};

/// A row that may contain the phrase, with one bit for each alignment of its pattern that is still possible.
#[derive(Clone, Copy)]
struct Candidate {
    offset: u16,
    pattern: u32,
    alive: u64,
}

impl Evaluator<'_> {
    pub(super) fn eval_phrase(
        &self,
        words: &[String],
        entries: &[KeyEntry],
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let slot_tokens: Vec<usize> =
            (0..words.len()).filter(|index| is_slot_token(&words[*index])).collect();
        let mut patterns = PatternSet::full(self.reader.patterns.len());
        for (_, entry) in words.iter().zip(entries).filter(|(word, _)| !is_slot_token(word)) {
            patterns = patterns.and(&self.patterns_with(entry)?);
        }
        let mut found = MatchSet::nothing(self.reader);
        if slot_tokens.is_empty() {
            found.patterns = self.patterns_with_phrase(&patterns, words)?;
        } else {
            let mut alignments = Alignments::new(words, patterns);
            // Patterns with more alignments than one pass handles need further passes. This is rare.
            while !alignments.is_done() {
                let rows = self.rows_with_slots(entries, &slot_tokens, &mut alignments, limits)?;
                found.rows = found.rows.or(&rows);
                alignments.next_pass();
            }
        }
        if !self.reader.irregular()?.1.is_empty() {
            let irregular = self.irregular_rows(words, entries, &found.patterns, limits)?;
            found.rows = found.rows.or(&irregular);
        }
        Ok(found)
    }

    pub(super) fn patterns_with(&self, entry: &KeyEntry) -> Result<PatternSet, SegmentError> {
        let patterns =
            self.reader.word_patterns(&entry.words)?.into_iter().map(|(pattern, _)| pattern).collect();
        Ok(PatternSet::from_sorted(patterns, self.reader.patterns.len()))
    }

    /// Returns the regular rows that contain a phrase with slot tokens.
    fn rows_with_slots(
        &self,
        entries: &[KeyEntry],
        slot_tokens: &[usize],
        alignments: &mut Alignments<'_>,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        // The rarest token produces the candidates; the others filter them.
        let mut order: Vec<(u64, usize)> = Vec::new();
        for (place, token) in slot_tokens.iter().enumerate() {
            order.push((self.reader.rows_len(&entries[*token].rows)?, place));
        }
        order.sort_unstable();
        // Intersecting rows is much cheaper than aligning their patterns.
        let mut common: Option<RowSet> = None;
        for (_, place) in order.iter().filter(|_| order.len() > 1) {
            let limits = common.as_ref().map_or(limits, RowRestriction::Rows);
            let rows = self.row_set(&entries[slot_tokens[*place]].rows, limits)?;
            let rows = common.map_or_else(|| rows.clone(), |common| common.and(&rows));
            if rows.is_empty() {
                return Ok(rows);
            }
            common = Some(rows);
        }
        let limits = common.as_ref().map_or(limits, RowRestriction::Rows);
        let mut tokens = Vec::new();
        for (_, place) in &order {
            tokens.push((*place, TokenRows::open(self.reader, &entries[slot_tokens[*place]].rows)?));
        }
        let Some(((first_place, first), others)) = tokens.split_first() else { return Ok(RowSet::new()) };
        let layout = &self.reader.layout;
        let mut token_chunk = TokenChunk::default();
        let mut candidates = Vec::new();
        let mut rows = Vec::new();
        for chunk in first.chunks() {
            if !self.is_wanted(chunk, limits)
                || !layout.cells.patterns(chunk).iter().any(|pattern| alignments.may_have(*pattern))
            {
                continue;
            }
            let among = match &common {
                Some(rows) => rows.offsets(chunk).map_or(Block::EMPTY, |offsets| offsets.to_block()),
                None => Block::FULL,
            };
            first.read(chunk, layout, &mut token_chunk)?;
            self.collect_phrase_candidates(
                (chunk, &among),
                &token_chunk,
                *first_place,
                alignments,
                &mut candidates,
            )?;
            for (place, token) in others {
                if !candidates.is_empty() {
                    token.read(chunk, layout, &mut token_chunk)?;
                    self.filter_phrase_candidates(chunk, &token_chunk, *place, alignments, &mut candidates)?;
                }
            }
            candidates.sort_unstable_by_key(|candidate| candidate.offset);
            let of_chunk =
                candidates.iter().map(|candidate| chunk << CHUNK_ROWS_BITS | u32::from(candidate.offset));
            let (irregular, _) = self.reader.irregular()?;
            rows.extend(of_chunk.filter(|row| !irregular.contains(*row)).map(u64::from));
        }
        RowSet::from_sorted(rows)
            .map_err(|_| SegmentError::corrupt("postings", "rows are not in ascending order"))
    }

    /// Collects the rows of a chunk in which the token at `place` is in a slot that fits an alignment.
    fn collect_phrase_candidates(
        &self,
        (chunk, among): (u32, &Block),
        token: &TokenChunk,
        place: usize,
        alignments: &mut Alignments<'_>,
        candidates: &mut Vec<Candidate>,
    ) -> Result<(), SegmentError> {
        candidates.clear();
        let patterns = self.reader.layout.cells.patterns(chunk);
        for cell in token.cells() {
            if !token.rows_of(cell).iter().any(|offset| among.contains(*offset)) {
                continue;
            }
            let pattern = patterns[cell];
            let places = alignments.of(pattern, self.reader)?;
            if places.is_empty() {
                continue;
            }
            let same = token.same_slots(cell).map(|slots| places.alive(u64::MAX, place, slots));
            if same == Some(0) {
                continue;
            }
            for (number, offset) in token.rows_of(cell).iter().enumerate() {
                let alive =
                    same.unwrap_or_else(|| places.alive(u64::MAX, place, token.slots_of(cell, number)));
                if alive != 0 {
                    candidates.push(Candidate { offset: *offset, pattern, alive });
                }
            }
        }
        Ok(())
    }

    /// Keeps the candidates in which the token at `place` also fits one of the remaining alignments.
    fn filter_phrase_candidates(
        &self,
        chunk: u32,
        token: &TokenChunk,
        place: usize,
        alignments: &mut Alignments<'_>,
        candidates: &mut Vec<Candidate>,
    ) -> Result<(), SegmentError> {
        let column = self.reader.layout.cell_of_offset(chunk)?;
        let mut kept = Vec::with_capacity(candidates.len());
        for candidate in candidates.iter() {
            let cell = usize::from(column[usize::from(candidate.offset)]);
            let Ok(number) = token.rows_of(cell).binary_search(&candidate.offset) else { continue };
            let alive = alignments.of(candidate.pattern, self.reader)?.alive(
                candidate.alive,
                place,
                token.slots_of(cell, number),
            );
            if alive != 0 {
                kept.push(Candidate { alive, ..*candidate });
            }
        }
        *candidates = kept;
        Ok(())
    }

    /// Returns the irregular rows that contain the phrase. Rows with all its tokens are read, except those of
    /// `match_set` patterns, which all match.
    fn irregular_rows(
        &self,
        words: &[String],
        entries: &[KeyEntry],
        found: &PatternSet,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let mut candidates = MatchSet::of_rows(self.reader.irregular()?.1.clone(), self.reader);
        if let RowRestriction::Rows(rows) = limits {
            candidates.rows = candidates.rows.and(rows);
        }
        for entry in entries {
            if candidates.is_empty() {
                return Ok(RowSet::new());
            }
            let with_token = MatchSet {
                patterns: self.patterns_with(entry)?,
                rows: self.row_set(&entry.rows, RowRestriction::Rows(&candidates.rows))?,
            };
            candidates = candidates.and(&with_token, self.reader)?;
        }
        if !found.is_empty() {
            candidates.rows = super::match_set::filter(&candidates.rows, found, false, self.reader)?;
        }
        let access = if candidates.rows.chunks().count() <= LOOKUP_CHUNKS_MAX {
            ChunkAccess::Lookup
        } else {
            ChunkAccess::Lines
        };
        self.verify(&candidates.rows, &Text::Phrase(words.to_vec()), access, limits)
    }
}
