//! Exact substring search in bodies.
//!
//! If a pattern's words contain the needle, all its rows match. Otherwise part of the needle is in variables: the tokens that contain that part
//! produce candidates, which are verified against their bodies. Rows whose variables differ from their tokens, as after escapes and color codes,
//! are always verified.

use super::{Evaluator, MatchSet, PatternSet, RowRestriction, field, match_set};
use crate::dictionary::{KeyEntry, RowsRef};
use crate::error::SegmentError;
use crate::key;
use crate::needle::{NeedleFinder, NeedlePart, NeedleParts, has_special};
use crate::needle_cache::NeedleMatches;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::RowSet;
use siltstone_query::Needle;
use std::sync::{Arc, PoisonError};

/// The number of keys whose rows are unioned in one batch.
const UNION_BATCH_KEYS: usize = 1 << 13;

impl Evaluator<'_> {
    /// Returns the rows whose bodies contain the needle.
    pub(super) fn containing(&self, needle: &Needle) -> Result<Arc<NeedleMatches>, SegmentError> {
        // The parts of a segment are searched concurrently, and each needs the same result.
        let turn = self.reader.texts.turn(needle);
        let _turn = turn.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = self.reader.texts.get(needle) {
            return Ok(known);
        }
        let found = self.find_text(needle)?;
        let text = Arc::new(NeedleMatches { needle: needle.clone(), rows: found.count(self.reader)?, found });
        self.reader.texts.keep(&text);
        Ok(text)
    }

    fn find_text(&self, needle: &Needle) -> Result<MatchSet, SegmentError> {
        let (mut finder, is_readable) = (NeedleFinder::new(needle), !has_special(needle));
        let universe = self.reader.patterns.len();
        let (mut whole, mut unsure) = (Vec::new(), Vec::new());
        for pattern in 0..universe as u32 {
            let bytes = self.reader.patterns.bytes(pattern)?;
            if is_readable && finder.is_in(bytes) {
                whole.push(pattern);
            } else if !is_readable || !SlotContexts::of(bytes).are_plain() {
                unsure.push(pattern);
            }
        }
        let whole = PatternSet::from_sorted(whole, universe);
        let unsure = match_set::rows_of(&PatternSet::from_sorted(unsure, universe), self.reader)?.or(&self.reader.irregular_set);
        let by_tokens = if is_readable { self.rows_by_tokens(&NeedleParts::of(needle))? } else { RowSet::new() };
        let (sure, open) = if is_token_part(needle) { (by_tokens.and_not(&unsure), unsure) } else { (RowSet::new(), by_tokens.or(&unsure)) };
        let open = match_set::filter(&open, &whole, false, self.reader)?;
        Ok(MatchSet { patterns: whole, rows: sure.or(&self.with_text(&open, &mut finder)?) })
    }

    /// Returns the rows whose variable tokens may contain the needle.
    fn rows_by_tokens(&self, parts: &NeedleParts) -> Result<RowSet, SegmentError> {
        let parts = match parts {
            NeedleParts::Any(parts) => parts.as_slice(),
            NeedleParts::All(parts) => {
                let mut common: Option<RowSet> = None;
                for part in parts.iter().filter(|part| part.is_whole()) {
                    let rows = self.row_set(&self.reader.token(&part.text)?.rows, RowRestriction::All)?;
                    common = Some(common.map_or_else(|| rows.clone(), |common| common.and(&rows)));
                }
                if let Some(common) = common {
                    return Ok(common);
                }
                // One part is enough. With two or more, the last is a prefix of its variable, so the matching tokens are adjacent in the dictionary.
                &parts[parts.len().saturating_sub(1)..]
            }
        };
        if parts.iter().all(|part| part.is_first) {
            let mut rows = RowSet::new();
            for part in parts {
                rows = rows.or(&self.unite_many(&field::prefixed(&self.reader.dictionary, &key::text(&part.text))?)?);
            }
            return Ok(rows);
        }
        self.rows_of_matching_tokens(parts)
    }

    fn rows_of_matching_tokens(&self, parts: &[NeedlePart]) -> Result<RowSet, SegmentError> {
        let finders: Vec<_> = parts.iter().map(|part| (part, memmem::Finder::new(&part.text))).collect();
        let (mut rows, mut matching): (RowSet, Vec<KeyEntry>) = (RowSet::new(), Vec::new());
        let mut entries = self.reader.dictionary.from(&[key::TEXT])?;
        while let Some((key, entry)) = entries.next()? {
            let Some(token) = key.strip_prefix(&[key::TEXT]) else { break };
            if entry.rows != RowsRef::None && finders.iter().any(|(part, finder)| part.is_in(token, finder)) {
                matching.push(entry);
                if matching.len() == UNION_BATCH_KEYS {
                    rows = rows.or(&self.unite_many(&matching)?);
                    matching.clear();
                }
            }
        }
        Ok(rows.or(&self.unite_many(&matching)?))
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
