//! Finds the tokens that the dictionary lacks: ids and, since version 4, all numbers. The id filter names the
//! chunks that may have a whole token, and their columns are searched. A part of one needs all chunks.

use super::hot_chunks::{ID_COST, NUMBER_COST};
use super::{Evaluator, RowRestriction};
use crate::build::RowSlots;
use crate::column::{difference, intersection};
use crate::dictionary::{KeyEntry, WordsRef};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::{ID_BYTES_MIN, is_hexadecimal, is_number};
use crate::key;
use crate::postings::{NumberPosting, NumberRows, PostingEncoder};
use crate::reader::{FoundPosting, Segment};
use crate::source::Derived;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::{Block, RowSet};
use siltstone_core::pattern::{Split, split};
use siltstone_format::pack::{StoredChunk, VariableSearch};
use siltstone_query::SpanWord;
use std::sync::Arc;

/// An id in more chunks than this is common, and its chunks are read like those of a scan.
pub(super) const LOOKUP_CHUNKS_MAX: usize = 16;

pub(super) const fn access_for(ordinals: &[u32]) -> ChunkAccess {
    if ordinals.len() <= LOOKUP_CHUNKS_MAX { ChunkAccess::Lookup } else { ChunkAccess::Columns }
}

/// A condition on tokens that ids may satisfy.
#[derive(Debug)]
pub(crate) struct IdFilter {
    word: SpanWord,
    /// The chunks that may have a match.
    pub(super) ordinals: Vec<u32>,
}

impl IdFilter {
    /// Returns `None` if no id of the segment can match.
    pub(super) fn of(word: &SpanWord, segment: &Segment) -> Result<Option<Self>, SegmentError> {
        let all = || (0..segment.footer.chunks().len() as u32).collect();
        let ordinals = match word {
            SpanWord::Term(token) => segment.ordinals_with_id(token)?,
            SpanWord::Prefix(text) if segment.may_have_ids_with(text) && text != "z" => all(),
            SpanWord::Matching(matcher)
                if segment.may_have_ids_with("") && matcher.may_match_hexadecimal() =>
            {
                all()
            }
            _ => Vec::new(),
        };
        Ok((!ordinals.is_empty()).then(|| Self { word: word.clone(), ordinals }))
    }
}

/// Returns a text that every matching token contains.
fn text_of(word: &SpanWord) -> &[u8] {
    match word {
        SpanWord::Term(text) | SpanWord::Prefix(text) => text.as_bytes(),
        SpanWord::Matching(matcher) => matcher.required_text(),
    }
}

impl Evaluator<'_> {
    /// Returns the posting of a token if it is a number of version 4.
    pub(super) fn number(&self, token: &str) -> Result<Option<Arc<NumberPosting>>, SegmentError> {
        let segment = &self.reader.segment;
        let find = || {
            let (ordinals, mut posting) = (segment.ordinals_with_id(token)?, Vec::new());
            for ordinal in ordinals.iter().copied() {
                segment.file.check_cancelled()?;
                let found = match self.token_index(ordinal) {
                    Some(index) => index.number(token),
                    None => Some(
                        self.scan_number(ordinal, &*self.stored(ordinal, access_for(&ordinals))?, token)?
                            .into(),
                    ),
                };
                posting.extend(found.filter(|found| !found.rows.is_empty()).map(|found| (ordinal, found)));
            }
            let posting = NumberPosting(posting);
            let bytes = posting.memory_bytes();
            Ok((posting, bytes + token.len()))
        };
        (self.reader.is_masked() && is_number(token.as_bytes()))
            .then(|| segment.file.cached(Derived::Number(token.into()), find))
            .transpose()
    }

    /// Returns the patterns and rows that have a token which is not such a [number](Self::number).
    pub(super) fn token(&self, token: &str) -> Result<KeyEntry, SegmentError> {
        let segment = &self.reader.segment;
        if !segment.footer.is_in_columns(token) {
            return self.reader.word(token);
        }
        let ordinals = segment.ordinals_with_id(token)?;
        if ordinals.is_empty() {
            return Ok(KeyEntry::default());
        }
        let found = segment.file.cached(Derived::Id(token.into()), || {
            let found = self.find_posting(&ordinals, token)?;
            let bytes = found.posting.len() + found.slots.len();
            Ok((found, bytes))
        })?;
        Ok(KeyEntry { words: WordsRef::None, rows: self.reader.found.add(&found) })
    }

    /// Returns the rows that have a matching id. Rows outside `limits` may be omitted.
    pub(super) fn eval_ids(
        &self,
        ids: &IdFilter,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let IdFilter { word, ordinals } = ids;
        let key = |ordinal| (Derived::MatchingIds(ordinal, word.clone()), text_of(word).len());
        self.search_chunks(ordinals, limits, &key, &|ordinal| {
            if let Some(index) = self.token_index(ordinal) {
                return Ok(index.rows_with_number(word));
            }
            let access =
                if matches!(word, SpanWord::Term(_)) { access_for(ordinals) } else { ChunkAccess::Columns };
            if let (SpanWord::Term(token), true) = (word, self.reader.is_masked()) {
                return self.rows_with_number(ordinal, || self.stored(ordinal, access), token);
            }
            let stored = self.stored(ordinal, access)?;
            let rows = self.rows_with_variable(ordinal, &stored, word)?;
            let unsure = if self.reader.is_masked() {
                self.record_scan(ordinal, &stored, NUMBER_COST * stored.entry().rows)?;
                intersection(&rows, &self.offsets_of_key(ordinal, key::IRREGULAR_NUMBERS)?)
            } else {
                rows
            };
            let verified =
                self.slots_with(ordinal, &stored, &unsure, word)?.into_iter().map(|(offset, _)| offset);
            Ok(difference(&rows, &unsure).iter().chain(verified).collect())
        })
    }

    fn find_posting(&self, ordinals: &[u32], token: &str) -> Result<FoundPosting, SegmentError> {
        let (mut rows, mut row_slots) = (Vec::new(), RowSlots::default());
        row_slots.clear();
        let word = SpanWord::Term(token.to_owned());
        for ordinal in ordinals.iter().copied() {
            self.reader.segment.file.check_cancelled()?;
            let stored = self.stored(ordinal, access_for(ordinals))?;
            let possible = self.rows_with_variable(ordinal, &stored, &word)?;
            for (offset, slots) in self.slots_with(ordinal, &stored, &possible, &word)? {
                rows.push(ordinal << CHUNK_ROWS_BITS | u32::from(offset));
                row_slots.push(&slots);
            }
        }
        let mut found = FoundPosting::default();
        if !rows.is_empty() {
            let is_flat = PostingEncoder::default().encode(&rows, &self.reader.layout, &mut found.posting)?;
            found.slots = row_slots.entry(&rows, is_flat, &self.reader.layout)?;
        }
        Ok(found)
    }

    /// Returns the offsets of a chunk's rows that have a number. Needs version 4.
    pub(super) fn rows_with_number<C: std::ops::Deref<Target = StoredChunk>>(
        &self,
        ordinal: u32,
        stored: impl FnOnce() -> Result<C, SegmentError>,
        number: &str,
    ) -> Result<Block, SegmentError> {
        // A ranked query has counted its terms before.
        Ok(match self.reader.segment.file.get::<NumberPosting>(Derived::Number(number.into())) {
            Some(posting) => posting.of_chunk(ordinal).map_or(Block::EMPTY, |found| found.rows),
            None => self.scan_number(ordinal, &*stored()?, number)?.rows,
        })
    }

    fn scan_number(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        number: &str,
    ) -> Result<NumberRows, SegmentError> {
        let cost = if number.len() < ID_BYTES_MIN { NUMBER_COST } else { ID_COST };
        self.record_scan(ordinal, stored, cost * stored.entry().rows)?;
        let chunks = &self.reader.layout.chunks;
        let counts = stored.bodies().and_then(|bodies| bodies.count_variables(number.as_bytes()));
        let mut counts = counts.map_err(SegmentError::of_chunk(stored.entry().chunk))?;
        let mut unsure = self.offsets_of_key(ordinal, key::IRREGULAR_NUMBERS)?;
        if !unsure.is_empty() {
            let posted = self.offsets_of_key(ordinal, &key::text(number))?;
            let is_possible = |offset: &u16| {
                std::mem::take(&mut counts[chunks.rank_of_offset(ordinal, *offset)]) > 0
                    || posted.contains(*offset)
            };
            unsure = unsure.iter().filter(is_possible).collect();
            for (offset, slots) in
                self.slots_with(ordinal, stored, &unsure, &SpanWord::Term(number.to_owned()))?
            {
                counts[chunks.rank_of_offset(ordinal, offset)] = slots.len() as u32;
            }
        }
        let found = |rank: u16| (chunks.offset_of_rank(ordinal, rank.into()), counts[usize::from(rank)]);
        Ok(NumberRows::new(Block::matching(&counts, |count| count > 0).iter().map(found), |_| 0))
    }

    fn offsets_of_key(&self, ordinal: u32, key: &[u8]) -> Result<Block, SegmentError> {
        let Some(entry) = self.reader.dictionary.get(key)? else { return Ok(Block::EMPTY) };
        let chunk = self.whole_chunks(&[ordinal])?.rows;
        let rows = self.row_set(&entry.rows, RowRestriction::Rows(&chunk))?.and(&chunk);
        Ok(rows.offsets(ordinal).map_or(Block::EMPTY, |offsets| offsets.to_block()))
    }

    /// Returns the offsets of the rows with a variable that is a matching number or, before version 4, may
    /// contain a matching id.
    fn rows_with_variable(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        word: &SpanWord,
    ) -> Result<Block, SegmentError> {
        let text = text_of(word);
        let accepts = |token: &[u8]| str::from_utf8(token).is_ok_and(|token| word.is_match(token));
        let is_match = |variable: &[u8]| match word {
            SpanWord::Matching(matcher) => {
                variable.is_ascii() && matcher.is_ascii_match(variable) && is_number(variable)
            }
            _ => variable.starts_with(text) && is_number(variable) && accepts(variable),
        };
        // An escape such as `\u0061` may stand for the first character.
        let id_part = memmem::Finder::new(text.get(1..).unwrap_or_default());
        let may_have_id = |variable: &[u8]| {
            if id_part.find(variable).is_none() {
                return false;
            }
            if !variable.is_ascii() {
                return true;
            }
            // An id ends its variable. After an escape or a control sequence, it starts within the leading
            // digits, or one character after them.
            let first = variable.iter().rposition(|byte| !byte.is_ascii_hexdigit()).map_or(0, |at| at + 1);
            let last = variable.iter().take_while(|byte| byte.is_ascii_digit()).count() + 1;
            let mut tokens = (first..=last)
                .filter_map(|start| variable.get(start..))
                .take_while(|token| token.len() >= ID_BYTES_MIN);
            let is_escape = matches!(variable.first(), Some(b'u' | b'U' | b'x'))
                && variable.len() - first >= ID_BYTES_MIN;
            is_escape
                || tokens.any(|token| {
                    if is_hexadecimal(token) { accepts(token) } else { accepts(&token.to_ascii_lowercase()) }
                })
        };
        let search = if self.reader.is_masked() {
            VariableSearch {
                part: memmem::Finder::new(text),
                lengths: match word {
                    SpanWord::Matching(matcher) => matcher.ascii_lengths(),
                    _ => text.len()..=usize::MAX,
                },
                accepts: &is_match,
            }
        } else {
            VariableSearch {
                part: id_part.as_ref(),
                lengths: text.len().max(ID_BYTES_MIN)..=usize::MAX,
                accepts: &may_have_id,
            }
        };
        let ranks = stored.bodies().and_then(|bodies| bodies.rows_with_variable(&search));
        Ok(self.offsets_of(ordinal, &ranks.map_err(SegmentError::of_chunk(stored.entry().chunk))?))
    }

    /// Tokenizes some rows, and returns those with matching tokens in variables, with the slots of those.
    fn slots_with(
        &self,
        ordinal: u32,
        stored: &StoredChunk,
        offsets: &Block,
        word: &SpanWord,
    ) -> Result<Vec<(u16, Vec<u32>)>, SegmentError> {
        let (mut line, mut parts, mut scratch) = (Vec::new(), Split::default(), String::new());
        let mut found = Vec::new();
        for offset in offsets {
            let rank = self.reader.layout.chunks.rank_of_offset(ordinal, offset);
            stored
                .bodies()
                .and_then(|bodies| bodies.read(rank, &mut line))
                .map_err(SegmentError::of_chunk(stored.entry().chunk))?;
            split(&line, &mut parts);
            let contexts = SlotContexts::of(parts.pattern());
            let mut reader = contexts.reader();
            let mut slots = Vec::new();
            for (slot, variable) in (0..).zip(parts.variables(&line)) {
                reader.tokens(variable, &mut scratch, |token| {
                    slots.extend(word.is_match(token).then_some(slot))
                });
            }
            found.extend((!slots.is_empty()).then_some((offset, slots)));
        }
        Ok(found)
    }
}
