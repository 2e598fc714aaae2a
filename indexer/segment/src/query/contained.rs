//! Exact substring search in bodies.
//!
//! If a pattern's words contain the needle, all its rows match. The dictionary names the patterns that may.
//! Otherwise part of the needle is in variables, and the tokens that contain that part name the chunks whose
//! columns are searched. So are the chunks in which a token may lack the part, as after an escape.

use super::eval::within;
use super::expansion::Expansion;
use super::{Evaluator, MatchSet, PatternSet, RowRestriction};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::key;
use crate::needle::{NeedleFinder, NeedlePart, NeedleParts, has_special};
use crate::source::Derived;
use memchr::memmem;
use siltstone_format::pack::Substring;
use std::cell::LazyCell;

use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::{Block, RowSet, RowSetBuilder};
use siltstone_query::{Expr, Needle, SpanWord};
use std::sync::Arc;

/// What the index shows about a needle.
#[derive(Debug)]
pub(crate) struct NeedleCandidates {
    /// Rows that contain it.
    pub(super) found: MatchSet,
    /// The chunks in which others may, in ascending order.
    pub(super) chunks: Vec<u32>,
    /// An upper bound on the matching rows, which is exact without such chunks.
    pub(super) rows: u64,
}

impl Evaluator<'_> {
    pub(super) fn needle_candidates(&self, needle: &Needle) -> Result<Arc<NeedleCandidates>, SegmentError> {
        let key = Derived::Substring(None, needle.text.as_str().into(), needle.ignores_case);
        self.reader.segment.file.cached(key, || {
            let everywhere = || (MatchSet::nothing(self.reader), self.chunks_of(RowRestriction::All));
            let (found, chunks) = self.find_text(needle)?.unwrap_or_else(everywhere);
            let undecided: u64 =
                chunks.iter().map(|chunk| u64::from(self.reader.layout.chunks.rows(*chunk))).sum();
            let rows = (found.count(self.reader)? + undecided).min(self.reader.row_count());
            let bytes = needle.text.len()
                + found.patterns.universe() / 8
                + found.rows.heap_bytes()
                + 4 * chunks.len();
            Ok((NeedleCandidates { found, chunks, rows }, bytes))
        })
    }

    /// Returns the rows whose bodies contain the needle. Rows outside `limits` may be omitted.
    pub(super) fn eval_substring(
        &self,
        needle: &Needle,
        candidates: &NeedleCandidates,
        limits: RowRestriction<'_>,
    ) -> Result<MatchSet, SegmentError> {
        let (file, text) = (&self.reader.segment.file, Arc::<str>::from(needle.text.as_str()));
        let substring = LazyCell::new(|| Substring::new(text.as_bytes(), needle.ignores_case));
        let mut rows = RowSetBuilder::new();
        for ordinal in candidates.chunks.iter().copied().filter(|chunk| self.is_wanted(*chunk, limits)) {
            file.check_cancelled()?;
            let key = Derived::Substring(Some(ordinal), Arc::clone(&text), needle.ignores_case);
            let offsets = file.cached(key, || {
                // A long needle assembles lines, but counting them would reject queries of earlier releases.
                let stored = self.stored(ordinal, ChunkAccess::Columns)?;
                let ranks = stored
                    .bodies()
                    .and_then(|bodies| bodies.rows_containing(&substring))
                    .map_err(SegmentError::of_chunk(stored.entry().chunk))?;
                let offset = |rank: u16| self.reader.layout.chunks.offset_of_rank(ordinal, rank.into());
                Ok((ranks.iter().map(offset).collect::<Block>(), size_of::<Block>() + text.len()))
            })?;
            rows.push_block(ordinal, &offsets)
                .map_err(|_| SegmentError::corrupt("chunks", "chunks are not in ascending order"))?;
        }
        Ok(candidates.found.or(&MatchSet::of_rows(rows.finish(), self.reader)))
    }

    fn chunks_of(&self, rows: RowRestriction<'_>) -> Vec<u32> {
        (0..self.reader.chunks().len() as u32).filter(|chunk| self.is_wanted(*chunk, rows)).collect()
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
        for pattern in patterns.iter() {
            accepted.extend(accepts(self.reader.patterns.bytes(pattern)?).then_some(pattern));
        }
        Ok(PatternSet::from_sorted(accepted, patterns.universe()))
    }

    /// Returns matches and the chunks that may have others, or `None` if the index would exclude too few.
    fn find_text(&self, needle: &Needle) -> Result<Option<(MatchSet, Vec<u32>)>, SegmentError> {
        let (parts, mut unsure) = match NeedleParts::in_all_rows(needle) {
            Some(parts) => (parts, MatchSet::nothing(self.reader)),
            None => (
                NeedleParts::of(needle),
                MatchSet {
                    patterns: (*self.context_patterns()?).clone(),
                    rows: (*self.reader.irregular_set).clone(),
                },
            ),
        };
        let count_unsure = || self.chunks_of(RowRestriction::Found(&unsure)).len();
        if has_special(needle) || (!unsure.is_empty() && 2 * count_unsure() > self.reader.chunks().len()) {
            return Ok(None);
        }
        let Some(by_tokens) = self.match_tokens(needle, &parts)? else { return Ok(None) };
        let patterns = match parts {
            // Patterns have no digits.
            NeedleParts::All(_) => PatternSet::empty(self.reader.patterns.len()),
            NeedleParts::Any(_) => {
                self.patterns_containing(needle, by_tokens.patterns, &mut NeedleFinder::new(needle))?
            }
        };
        let mut rows = RowSet::new();
        if is_token_part(needle) {
            rows = MatchSet::of_rows(by_tokens.rows, self.reader).and_not(&unsure, self.reader)?.rows;
        } else {
            unsure.rows = unsure.rows.or(&by_tokens.rows);
        }
        let unsure = unsure.and_not(&MatchSet::of_patterns(patterns.clone()), self.reader)?;
        Ok(Some((MatchSet { patterns, rows }, self.chunks_of(within(&unsure)))))
    }

    /// Returns the patterns that contain a needle without digits. `by_ends` are those with a word that fits
    /// its first or last run.
    fn patterns_containing(
        &self,
        needle: &Needle,
        by_ends: PatternSet,
        finder: &mut NeedleFinder,
    ) -> Result<PatternSet, SegmentError> {
        let (special, runs) = (self.listed_patterns(key::SPECIAL_PATTERNS)?, NeedlePart::all_of(needle));
        let mut whole_words = runs.iter().filter(|run| run.is_whole()).peekable();
        let candidates = if key::is_special(needle.text.as_bytes()) {
            PatternSet::empty(special.universe())
        } else if runs.is_empty() || whole_words.peek().is_some() {
            let with_word = |found: PatternSet, run: &NeedlePart| {
                Ok(found.and(&self.patterns_with(&self.reader.word(&run.text)?)?))
            };
            whole_words
                .try_fold(PatternSet::full(special.universe()), with_word)
                .map_err(|error: SegmentError| error)?
        } else if is_token_part(needle) {
            return Ok(by_ends
                .and_not(&special)
                .or(&self.filter_patterns(&special, |bytes| finder.is_in(bytes))?));
        } else {
            by_ends
        };
        self.filter_patterns(&candidates.or(&special), |bytes| finder.is_in(bytes))
    }

    /// Returns the rows whose variable tokens may contain the needle, and the patterns that have a word that
    /// fits one of the parts. Returns `None` if ids may contain a part, because the dictionary lacks them.
    fn match_tokens(&self, needle: &Needle, parts: &NeedleParts) -> Result<Option<MatchSet>, SegmentError> {
        let parts = match parts {
            NeedleParts::Any(parts) => parts.as_slice(),
            NeedleParts::All(parts) => {
                let mut common: Option<RowSet> = None;
                for part in parts.iter().filter(|part| part.is_whole()) {
                    let rows = self.row_set(&self.token(&part.text)?.rows, RowRestriction::All)?;
                    common = Some(common.map_or_else(|| rows.clone(), |common| common.and(&rows)));
                }
                if let Some(common) = common {
                    return Ok(Some(MatchSet::of_rows(common, self.reader)));
                }
                // One part is enough. With two or more, the last is a prefix of its variable, so the matching
                // tokens are adjacent in the dictionary.
                &parts[parts.len().saturating_sub(1)..]
            }
        };
        // A part may lack the last letter of its run, which an id would have.
        let is_in_ids = |run: &NeedlePart| {
            self.reader.segment.may_have_ids_with(&run.text)
                && parts.iter().any(|part| run.text.starts_with(&part.text))
        };
        if NeedlePart::all_of(needle).iter().any(is_in_ids) {
            return Ok(None);
        }
        let mut expansion = Expansion::new(*self);
        for part in parts {
            let finder = memmem::Finder::new(&part.text);
            if part.is_first {
                expansion.push_words(key::TEXT, &SpanWord::Prefix(part.text.clone()), &|_| true)?;
                continue;
            }
            self.reader.dictionary.containing(&[key::TEXT], part.text.as_bytes(), &mut |key, entry| {
                if key.len() > part.text.len() && part.is_in(&key[1..], &finder) {
                    expansion.push(entry)
                } else {
                    Ok(())
                }
            })?;
        }
        self.eval(&expansion.into_node(&Expr::Nothing)?, RowRestriction::All).map(Some)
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

/// Returns whether a match in a token implies a match in the body, given that tokens are lowercased.
fn is_token_part(needle: &Needle) -> bool {
    needle
        .text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || (needle.ignores_case && byte.is_ascii_alphabetic()))
}
