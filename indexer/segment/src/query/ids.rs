//! Finds id tokens. The id filter names the chunks that may have a whole id; a part of an id is searched in the long variables of all chunks.

use super::Evaluator;
use crate::build::RowSlots;
use crate::dictionary::{KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::fetch::ChunkAccess;
use crate::ids::{ID_BYTES_MIN, is_hexadecimal, is_id};
use crate::postings::PostingEncoder;
use crate::reader::FoundPosting;
use crate::source::Derived;
use memchr::memmem;
use siltstone_core::address::CHUNK_ROWS_BITS;
use siltstone_core::analyze::SlotContexts;
use siltstone_core::pattern::{Split, split};
use siltstone_format::pack::VariableSearch;

/// An id in more chunks than this is common, and its chunks are read like those of a scan.
const LOOKUP_CHUNKS_MAX: usize = 16;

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
        let access = if ordinals.len() <= LOOKUP_CHUNKS_MAX { ChunkAccess::Lookup } else { ChunkAccess::Columns };
        self.cached_ids(Derived::Ids(token.into(), false), || self.find_ids(&ordinals, access, token, &|other| other == token.as_bytes()))
    }

    /// Returns the rows that have an id with a prefix, or `None` if no id can have it.
    pub(super) fn ids_with_prefix(&self, prefix: &str) -> Result<Option<KeyEntry>, SegmentError> {
        let find = || self.find_in_all_ids(prefix, &|token| token.starts_with(prefix.as_bytes()));
        self.reader.segment.may_have_ids_with(prefix).then(|| self.cached_ids(Derived::Ids(prefix.into(), true), find)).transpose()
    }

    /// Returns the rows that have an id that contains `text` and is accepted, or `None` if no id can contain it.
    pub(super) fn ids_containing(&self, text: &str, accepts: &dyn Fn(&[u8]) -> bool) -> Result<Option<KeyEntry>, SegmentError> {
        let found = self.reader.segment.may_have_ids_with(text).then(|| self.find_in_all_ids(text, accepts)).transpose()?;
        Ok(found.map(|found| entry_of(self.reader.found.add(&found.into()))))
    }

    fn cached_ids(&self, key: Derived, find: impl Fn() -> Result<FoundPosting, SegmentError>) -> Result<KeyEntry, SegmentError> {
        let load = || find().map(|found| (found.posting.len() + found.slots.len(), found)).map(|(bytes, found)| (found, bytes));
        Ok(entry_of(self.reader.found.add(&self.reader.segment.file.cached(key, load)?)))
    }

    fn find_in_all_ids(&self, text: &str, accepts: &dyn Fn(&[u8]) -> bool) -> Result<FoundPosting, SegmentError> {
        self.find_ids(&Vec::from_iter(0..self.reader.chunks().len() as u32), ChunkAccess::Columns, text, accepts)
    }

    /// Builds the posting of the accepted ids in some chunks. Each of them contains `text`.
    fn find_ids(&self, ordinals: &[u32], access: ChunkAccess, text: &str, accepts: &dyn Fn(&[u8]) -> bool) -> Result<FoundPosting, SegmentError> {
        // A variable contains its token, except that an escape such as `\u0061` may stand for the first character.
        let part = memmem::Finder::new(text.as_bytes().get(1..).unwrap_or_default());
        let may_have_id = |variable: &[u8]| {
            // After an escape or a control sequence, the token starts within the leading digits, or one character after them.
            let starts = 0..=variable.iter().take_while(|byte| byte.is_ascii_digit()).count() + 1;
            !is_hexadecimal(variable) || starts.filter_map(|start| variable.get(start..)).any(accepts)
        };
        let search = VariableSearch { part, length_min: text.len().max(ID_BYTES_MIN), accepts: &may_have_id };
        let (mut rows, mut row_slots, mut slots) = (Vec::new(), RowSlots::default(), Vec::new());
        let (mut line, mut parts, mut scratch) = (Vec::new(), Split::default(), String::new());
        row_slots.clear();
        for ordinal in ordinals.iter().copied() {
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
                    reader.tokens(variable, &mut scratch, |token| slots.extend((is_id(token) && accepts(token.as_bytes())).then_some(slot)));
                }
                if !slots.is_empty() {
                    rows.push(ordinal << CHUNK_ROWS_BITS | u32::from(self.reader.layout.chunks.offset_of_rank(ordinal, rank)));
                    row_slots.push(&slots);
                }
            }
        }
        let mut found = FoundPosting::default();
        if !rows.is_empty() {
            let is_flat = PostingEncoder::default().encode(&rows, &self.reader.layout, &mut found.posting)?;
            found.slots = row_slots.entry(&rows, is_flat, &self.reader.layout)?;
        }
        Ok(found)
    }
}

const fn entry_of(rows: RowsRef) -> KeyEntry {
    KeyEntry { words: WordsRef::None, rows }
}
