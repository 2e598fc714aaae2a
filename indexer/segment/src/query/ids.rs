//! Finds id tokens. The id filter names the chunks that may have a whole id; a part of an id is searched in
//! the long variables of all chunks.

use super::{Evaluator, RowRestriction};
use crate::build::RowSlots;
use crate::dictionary::{KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::{ID_BYTES_MIN, is_hexadecimal, is_id};
use crate::postings::PostingEncoder;
use crate::reader::{FoundPosting, Segment};
use crate::source::Derived;
use crate::wire::BlockKind;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::bitmap::{RowSet, RowSetBuilder};
use siltstone_core::pattern::{Split, split};
use siltstone_format::pack::VariableSearch;
use siltstone_query::SpanWord;

/// An id in more chunks than this is common, and its chunks are read like those of a scan.
pub(super) const LOOKUP_CHUNKS_MAX: usize = 16;

type RowVisitor<'a> = dyn FnMut(u32, &[u32]) -> Result<(), SegmentError> + 'a;

/// A condition on tokens that ids may satisfy.
#[derive(Debug)]
pub(crate) struct IdFilter {
    word: SpanWord,
    /// Every matching id contains this.
    text: String,
}

impl IdFilter {
    /// Returns `None` if no id of the segment can match.
    pub(super) fn of(word: &SpanWord, segment: &Segment) -> Option<Self> {
        let text = match word {
            SpanWord::Term(text) | SpanWord::Prefix(text) => {
                segment.may_have_ids_with(text).then_some(text.as_str())?
            }
            SpanWord::Matching(matcher) => (segment.file.table(BlockKind::Ids).len() > 0
                && matcher.may_match_hexadecimal())
            .then_some("")?,
        };
        Some(Self { word: word.clone(), text: text.to_owned() })
    }
}

impl Evaluator<'_> {
    /// Returns the patterns and rows that have a token.
    pub(super) fn token(&self, token: &str) -> Result<KeyEntry, SegmentError> {
        let segment = &self.reader.segment;
        if !segment.is_in_id_filter(token) {
            return self.reader.word(token);
        }
        let ordinals = segment.ordinals_with_id(token)?;
        if ordinals.is_empty() {
            return Ok(KeyEntry::default());
        }
        let access =
            if ordinals.len() <= LOOKUP_CHUNKS_MAX { ChunkAccess::Lookup } else { ChunkAccess::Columns };
        let find = || self.find_ids(&ordinals, access, token, &|other| other == token.as_bytes());
        let load = || {
            find()
                .map(|found| (found.posting.len() + found.slots.len(), found))
                .map(|(bytes, found)| (found, bytes))
        };
        Ok(entry_of(self.reader.found.add(&segment.file.cached(Derived::Id(token.into()), load)?)))
    }

    /// Returns the rows that have a matching id. Rows outside `limits` may be omitted.
    pub(super) fn eval_ids(
        &self,
        ids: &IdFilter,
        limits: RowRestriction<'_>,
    ) -> Result<RowSet, SegmentError> {
        let (file, key, chunks) =
            (&self.reader.segment.file, Derived::MatchingIds(ids.word.clone()), self.reader.chunks().len());
        if let Some(known) = file.get::<RowSet>(key.clone()) {
            return Ok((*known).clone());
        }
        let ordinals: Vec<u32> =
            (0..chunks as u32).filter(|ordinal| self.is_wanted(*ordinal, limits)).collect();
        let find = || {
            let (mut rows, accepts) =
                (RowSetBuilder::new(), |id: &[u8]| str::from_utf8(id).is_ok_and(|id| ids.word.is_match(id)));
            self.visit_ids(&ordinals, ChunkAccess::Columns, &ids.text, &accepts, &mut |row, _| {
                rows.push_row(u64::from(row))
                    .map_err(|_| SegmentError::corrupt("chunks", "rows are not in ascending order"))
            })?;
            Ok(rows.finish())
        };
        let load = || find().map(|rows: RowSet| (rows.heap_bytes(), rows)).map(|(bytes, rows)| (rows, bytes));
        if ordinals.len() < chunks { find() } else { Ok((*file.cached(key, load)?).clone()) }
    }

    /// Builds the posting of the accepted ids in some chunks. Each of them contains `text`.
    fn find_ids(
        &self,
        ordinals: &[u32],
        access: ChunkAccess,
        text: &str,
        accepts: &dyn Fn(&[u8]) -> bool,
    ) -> Result<FoundPosting, SegmentError> {
        let (mut rows, mut row_slots, mut found) = (Vec::new(), RowSlots::default(), FoundPosting::default());
        row_slots.clear();
        self.visit_ids(ordinals, access, text, accepts, &mut |row, slots| {
            rows.push(row);
            row_slots.push(slots);
            Ok(())
        })?;
        if !rows.is_empty() {
            let is_flat = PostingEncoder::default().encode(&rows, &self.reader.layout, &mut found.posting)?;
            found.slots = row_slots.entry(&rows, is_flat, &self.reader.layout)?;
        }
        Ok(found)
    }

    /// Visits the rows that have accepted ids, with the slots of those.
    fn visit_ids(
        &self,
        ordinals: &[u32],
        access: ChunkAccess,
        text: &str,
        accepts: &dyn Fn(&[u8]) -> bool,
        each: &mut RowVisitor<'_>,
    ) -> Result<(), SegmentError> {
        // A variable contains its token, except that an escape such as `\u0061` may stand for the first
        // character.
        let part = memmem::Finder::new(text.as_bytes().get(1..).unwrap_or_default());
        let may_have_id = |variable: &[u8]| {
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
        let search = VariableSearch { part, length_min: text.len().max(ID_BYTES_MIN), accepts: &may_have_id };
        let (mut line, mut parts, mut scratch, mut slots) =
            (Vec::new(), Split::default(), String::new(), Vec::new());
        for ordinal in ordinals.iter().copied() {
            self.reader.segment.file.check_cancelled()?;
            let stored = self.stored(ordinal, access)?;
            let failed = SegmentError::of_chunk(stored.entry().chunk);
            let bodies = stored.bodies().map_err(failed)?;
            for rank in bodies.rows_with_variable(&search).map_err(failed)?.iter().map(usize::from) {
                bodies.read(rank, &mut line).map_err(failed)?;
                split(&line, &mut parts);
                let contexts = SlotContexts::of(parts.pattern());
                let mut reader = contexts.reader();
                slots.clear();
                for (slot, variable) in (0..).zip(parts.variables(&line)) {
                    reader.tokens(variable, &mut scratch, |token| {
                        slots.extend((is_id(token) && accepts(token.as_bytes())).then_some(slot))
                    });
                }
                if !slots.is_empty() {
                    each(
                        ordinal << CHUNK_ROWS_BITS
                            | u32::from(self.reader.layout.chunks.offset_of_rank(ordinal, rank)),
                        &slots,
                    )?;
                }
            }
        }
        Ok(())
    }
}

const fn entry_of(rows: RowsRef) -> KeyEntry {
    KeyEntry { words: WordsRef::None, rows }
}
