//! Exact substring search in bodies.
//!
//! If a pattern's words contain the needle, all its rows match. The dictionary names the patterns that may. Otherwise part of the needle is in
//! variables: the tokens that contain that part produce candidates, which are verified against their bodies. Rows whose variables differ from
//! their tokens, as after escapes and color codes, are always verified.

use super::{Evaluator, MatchSet, PatternSet, RowRestriction, field, match_set};
use crate::dictionary::KeyEntry;
use crate::error::SegmentError;
use crate::key;
use crate::needle::{NeedleFinder, NeedlePart, NeedleParts, has_special};
use crate::source::Derived;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::RowSet;
use siltstone_query::Needle;
use std::sync::Arc;

/// The number of keys whose rows are unioned in one batch.
const UNION_BATCH_KEYS: usize = 1 << 13;

/// The rows that contain a needle.
#[derive(Debug)]
pub(crate) struct NeedleMatches {
    pub(super) found: MatchSet,
    /// The number of matching rows.
    pub(super) rows: u64,
}

impl Evaluator<'_> {
    /// Returns the rows whose bodies contain the needle.
    pub(super) fn containing(&self, needle: &Needle) -> Result<Arc<NeedleMatches>, SegmentError> {
        self.reader.segment.file.cached(Derived::Substring(needle.text.as_str().into(), needle.ignores_case), || {
            let found = self.find_text(needle)?;
            let bytes = needle.text.len() + found.patterns.universe() / 8 + found.rows.heap_bytes();
            Ok((NeedleMatches { rows: found.count(self.reader)?, found }, bytes))
        })
    }

    /// Returns the patterns in which an escape or a control sequence precedes a slot.
    pub(super) fn context_patterns(&self) -> Result<Arc<PatternSet>, SegmentError> {
        self.reader.segment.file.cached(Derived::ContextPatterns, || {
            let listed = self.listed_patterns(key::CONTEXT_PATTERNS)?;
            let is_exact = self.reader.segment.footer.is_paged();
            Ok(if is_exact { listed } else { self.filter_patterns(&listed, |bytes| !SlotContexts::of(bytes).are_plain())? }.with_size())
        })
    }

    /// Returns the patterns of a list in the dictionary, or all patterns if the segment's version has no such lists.
    fn listed_patterns(&self, key: &[u8]) -> Result<PatternSet, SegmentError> {
        match self.reader.segment.footer.is_paged() {
            true => self.patterns_with(&self.reader.dictionary.get(key)?.unwrap_or_default()),
            false => Ok(PatternSet::full(self.reader.patterns.len())),
        }
    }

    fn filter_patterns(&self, patterns: &PatternSet, mut accepts: impl FnMut(&[u8]) -> bool) -> Result<PatternSet, SegmentError> {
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
        let unsure = match_set::rows_of(&self.context_patterns()?.and_not(&whole), self.reader)?.or(&self.reader.irregular_set);
        let (sure, open) =
            if is_token_part(needle) { (by_tokens.rows.and_not(&unsure), unsure) } else { (RowSet::new(), by_tokens.rows.or(&unsure)) };
        let open = match_set::filter(&open, &whole, false, self.reader)?;
        Ok(MatchSet { patterns: whole, rows: sure.or(&self.with_text(&open, &mut finder)?) })
    }

    /// Returns the patterns that contain a needle without digits. `by_ends` are those with a word that fits its first or last run.
    fn patterns_containing(&self, needle: &Needle, by_ends: PatternSet, finder: &mut NeedleFinder) -> Result<PatternSet, SegmentError> {
        let (special, runs) = (self.listed_patterns(key::SPECIAL_PATTERNS)?, NeedlePart::all_of(needle));
        let mut whole_words = runs.iter().filter(|run| run.is_whole()).peekable();
        let candidates = if key::is_special(needle.text.as_bytes()) {
            PatternSet::empty(special.universe())
        } else if runs.is_empty() || whole_words.peek().is_some() {
            let with_word = |found: PatternSet, run: &NeedlePart| Ok(found.and(&self.patterns_with(&self.reader.word(&run.text)?)?));
            whole_words.try_fold(PatternSet::full(special.universe()), with_word).map_err(|error: SegmentError| error)?
        } else if is_token_part(needle) {
            return Ok(by_ends.and_not(&special).or(&self.filter_patterns(&special, |bytes| finder.is_in(bytes))?));
        } else {
            by_ends
        };
        self.filter_patterns(&candidates.or(&special), |bytes| finder.is_in(bytes))
    }

    /// Returns the rows whose variable tokens may contain the needle, and the patterns that have a word that fits one of the parts.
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
                // One part is enough. With two or more, the last is a prefix of its variable, so the matching tokens are adjacent in the dictionary.
                &parts[parts.len().saturating_sub(1)..]
            }
        };
        let (mut found, mut matching) = (MatchSet::nothing(self.reader), Vec::<KeyEntry>::new());
        let mut add = |entries: &mut Vec<KeyEntry>| -> Result<(), SegmentError> {
            let more = self.eval_keys(&std::mem::take(entries), RowRestriction::All)?;
            found = MatchSet { patterns: found.patterns.or(&more.patterns), rows: found.rows.or(&more.rows) };
            Ok(())
        };
        for part in parts {
            let (finder, texts) = (memmem::Finder::new(&part.text), [part.text.as_bytes()]);
            matching.extend(self.ids_containing(&part.text, &|token| part.is_in(token, &finder))?);
            if part.is_first {
                matching.extend(field::prefixed(&self.reader.dictionary, &key::text(&part.text))?);
                continue;
            }
            let mut entries = self.reader.dictionary.from(&[key::TEXT])?.containing(&texts);
            while let Some((token, entry)) = entries.next()?.and_then(|(key, entry)| Some((key.strip_prefix(&[key::TEXT])?, entry))) {
                if token.len() >= part.text.len() && part.is_in(token, &finder) {
                    matching.push(entry);
                    if matching.len() >= UNION_BATCH_KEYS {
                        add(&mut matching)?;
                    }
                }
            }
        }
        add(&mut matching)?;
        Ok(found)
    }

    /// Filters `rows` to those whose bodies contain the needle.
    fn with_text(&self, rows: &RowSet, finder: &mut NeedleFinder) -> Result<RowSet, SegmentError> {
        let mut found = Vec::new();
        for (ordinal, offsets) in rows.chunks() {
            let ranks: Vec<usize> = offsets.iter().map(|offset| self.reader.layout.chunks.rank_of_offset(ordinal, offset)).collect();
            let with_text = offsets.iter().zip(self.bodies(ordinal, &ranks)?).filter(|(_, body)| finder.is_in(body));
            found.extend(with_text.map(|(offset, _)| u64::from(ordinal) << CHUNK_ROWS_BITS | u64::from(offset)));
        }
        RowSet::from_sorted(found).map_err(|_| SegmentError::corrupt("postings", "rows are not in ascending order"))
    }
}

/// Returns whether a match in a token implies a match in the body, given that tokens are lowercased.
fn is_token_part(needle: &Needle) -> bool {
    needle.text.bytes().all(|byte| byte.is_ascii_digit() || (needle.ignores_case && byte.is_ascii_alphabetic()))
}
