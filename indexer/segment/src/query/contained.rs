//! Exact substring search in bodies.
//!
//! If a pattern's words contain the needle, all its rows match. The dictionary names the patterns that may.
//! Otherwise part of the needle is in variables: the tokens that contain that part produce candidates, which
//! are verified against their bodies. Rows whose variables differ from their tokens, as after escapes and
//! color codes, are always verified.

use super::expansion::Expansion;
use super::{Evaluator, MatchSet, PatternSet, RowRestriction, match_set};
use crate::error::SegmentError;
use crate::key;
use crate::needle::{NeedleFinder, NeedlePart, NeedleParts, has_special};
use crate::source::Derived;
use memchr::memmem;

use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::{RowSet, RowSetBuilder};
use siltstone_query::{Expr, Needle, SpanWord};
use std::sync::Arc;

/// The rows that contain a needle.
#[derive(Debug)]
pub(crate) struct NeedleMatches {
    pub(super) found: Arc<MatchSet>,
    /// The number of matching rows.
    pub(super) rows: u64,
}

impl Evaluator<'_> {
    /// Returns the rows whose bodies contain the needle.
    pub(super) fn containing(&self, needle: &Needle) -> Result<Arc<NeedleMatches>, SegmentError> {
        self.reader.segment.file.cached(
            Derived::Substring(needle.text.as_str().into(), needle.ignores_case),
            || {
                let found = self.find_text(needle)?;
                let bytes = needle.text.len() + found.patterns.universe() / 8 + found.rows.heap_bytes();
                Ok((NeedleMatches { rows: found.count(self.reader)?, found: found.into() }, bytes))
            },
        )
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

    fn find_text(&self, needle: &Needle) -> Result<MatchSet, SegmentError> {
        let (mut finder, universe) = (NeedleFinder::new(needle), self.reader.patterns.len());
        if has_special(needle) {
            let all = match_set::rows_of(&PatternSet::full(universe), self.reader)?;
            return Ok(MatchSet::of_rows(self.with_text(&all, &mut finder)?, self.reader));
        }
        let parts = NeedleParts::of(needle);
        let by_tokens = self.match_tokens(&parts)?;
        let whole = match parts {
            // Patterns have no digits.
            NeedleParts::All(_) => PatternSet::empty(universe),
            NeedleParts::Any(_) => self.patterns_containing(needle, by_tokens.patterns, &mut finder)?,
        };
        let unsure = match_set::rows_of(&self.context_patterns()?.and_not(&whole), self.reader)?
            .or(&self.reader.irregular_set);
        let (sure, open) = if is_token_part(needle) {
            (by_tokens.rows.and_not(&unsure), unsure)
        } else {
            (RowSet::new(), by_tokens.rows.or(&unsure))
        };
        let open = match_set::filter(&open, &whole, false, self.reader)?;
        Ok(MatchSet { patterns: whole, rows: sure.or(&self.with_text(&open, &mut finder)?) })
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
    /// fits one of the parts.
    fn match_tokens(&self, parts: &NeedleParts) -> Result<MatchSet, SegmentError> {
        let parts = match parts {
            NeedleParts::Any(parts) => parts.as_slice(),
            NeedleParts::All(parts) => {
                let mut common: Option<RowSet> = None;
                for part in parts.iter().filter(|part| part.is_whole()) {
                    let rows = self.row_set(&self.token(&part.text)?.rows, RowRestriction::All)?;
                    common = Some(common.map_or_else(|| rows.clone(), |common| common.and(&rows)));
                }
                if let Some(common) = common {
                    return Ok(MatchSet::of_rows(common, self.reader));
                }
                // One part is enough. With two or more, the last is a prefix of its variable, so the matching
                // tokens are adjacent in the dictionary.
                &parts[parts.len().saturating_sub(1)..]
            }
        };
        let (mut expansion, mut ids) = (Expansion::new(*self), Vec::new());
        for part in parts {
            let finder = memmem::Finder::new(&part.text);
            ids.extend(self.ids_containing(&part.text, &|token| part.is_in(token, &finder))?);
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
        Ok(self
            .eval(&expansion.into_node(&Expr::Nothing)?, RowRestriction::All)?
            .or(&self.eval_keys(&ids, RowRestriction::All)?))
    }

    /// Filters `rows` to those whose bodies contain the needle.
    fn with_text(&self, rows: &RowSet, finder: &mut NeedleFinder) -> Result<RowSet, SegmentError> {
        self.filter_rows(rows, RowRestriction::All, |ordinal, ranks| {
            Ok(self.bodies(ordinal, ranks)?.iter().map(|body| finder.is_in(body)).collect())
        })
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
            Ok(self.bodies(ordinal, ranks)?.iter().map(|body| is_match(body)).collect())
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
