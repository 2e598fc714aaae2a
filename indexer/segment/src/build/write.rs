//! Assembles the blocks of a segment. Shared by building and merging.

use super::row_slots::RowSlots;
use crate::dictionary::{DictionaryWriter, KeyEntry, RowsRef, WordsRef};
use crate::error::SegmentError;
use crate::footer::{SegmentBytes, SegmentSummary};
use crate::irregular::IrregularRows;
use crate::layout::{Cells, ChunkTable, Layout};
use crate::patterns::PatternTableWriter;
use crate::postings::PostingEncoder;
use crate::wire::{BLOCKS, BlockKind, Compression, PAGE_BYTES, POSITIONS_VERSION, PagedBlock, PagesWriter};
use crate::{ids, key};
use std::collections::BTreeSet;

/// The footer lists attribute names up to this total length.
const ATTRIBUTE_NAMES_BYTES_MAX: usize = 4 << 10;

/// Accepts keys in ascending order, then writes the segment.
pub(crate) struct SegmentWriter {
    dictionary: DictionaryWriter,
    words: PagesWriter,
    postings: PagesWriter,
    slots: PagesWriter,
    encoder: PostingEncoder,
    scratch: Vec<u8>,
    has_prose: bool,
    attribute_names: BTreeSet<String>,
    attribute_names_bytes: usize,
}

/// The parts of a segment other than its keys.
pub(crate) struct SegmentParts<'a> {
    /// The writer fills in what it learns from the keys.
    pub(crate) summary: SegmentSummary,
    pub(crate) chunks: &'a ChunkTable,
    pub(crate) cells: &'a Cells,
    /// The forward column.
    pub(crate) forward: PagesWriter,
    pub(crate) patterns: PatternTableWriter,
    pub(crate) irregular: &'a IrregularRows,
    /// The entries of the id filter, in any order.
    pub(crate) ids: Vec<u64>,
}

impl SegmentWriter {
    pub(crate) fn new(version: u32, compression: Compression) -> Self {
        let mut dictionary = DictionaryWriter::default();
        dictionary.is_version_4 = version > POSITIONS_VERSION;
        dictionary.compression = compression;
        Self {
            dictionary,
            words: PagesWriter::new(PAGE_BYTES, compression),
            postings: PagesWriter::new(PAGE_BYTES, compression),
            slots: PagesWriter::new(PAGE_BYTES, compression),
            encoder: PostingEncoder::default(),
            scratch: Vec::new(),
            has_prose: false,
            attribute_names: BTreeSet::new(),
            attribute_names_bytes: 0,
        }
    }

    /// Writes the patterns of a word as ascending (pattern, frequency) pairs.
    pub(crate) fn put_words(&mut self, patterns: &[(u32, u32)], pattern_rows: &[u32]) -> WordsRef {
        match patterns {
            [] => WordsRef::None,
            [(pattern, 1)] => WordsRef::One(*pattern),
            _ => {
                self.scratch.clear();
                let rows =
                    patterns.iter().map(|(pattern, _)| u64::from(pattern_rows[*pattern as usize])).sum();
                crate::words::encode(patterns, rows, &mut self.scratch);
                WordsRef::Many { at: self.words.append(&self.scratch), bytes: self.scratch.len() as u64 }
            }
        }
    }

    /// Writes the ascending, distinct rows of a key that has no slots.
    pub(crate) fn put_rows(&mut self, rows: &[u32], layout: &Layout) -> Result<RowsRef, SegmentError> {
        self.scratch.clear();
        self.encoder.encode(rows, layout, &mut self.scratch)?;
        let posting = std::mem::take(&mut self.scratch);
        let rows = self.put_posting(&posting, &[]);
        self.scratch = posting;
        Ok(rows)
    }

    /// Writes the ascending, distinct rows of a token, with the slots of each. If the posting is grouped
    /// by chunk, its slots entry starts with `impacts`.
    pub(crate) fn put_token_rows(
        &mut self,
        rows: &[u32],
        slots: &RowSlots,
        impacts: impl FnOnce() -> Result<Vec<u8>, SegmentError>,
        layout: &Layout,
    ) -> Result<RowsRef, SegmentError> {
        self.scratch.clear();
        let is_flat = self.encoder.encode(rows, layout, &mut self.scratch)?;
        let posting = std::mem::take(&mut self.scratch);
        let mut entry = if is_flat { Vec::new() } else { impacts()? };
        entry.append(&mut slots.entry(rows, is_flat, layout)?);
        let rows = self.put_posting(&posting, &entry);
        self.scratch = posting;
        Ok(rows)
    }

    /// Writes an already encoded posting and its slots.
    pub(crate) fn put_posting(&mut self, posting: &[u8], slots: &[u8]) -> RowsRef {
        let at = self.postings.append(posting);
        let slots_at = if slots.is_empty() { 0 } else { self.slots.append(slots) };
        RowsRef::Many { at, bytes: posting.len() as u64, slots_at, slots_bytes: slots.len() as u64 }
    }

    /// Adds a key, which must be greater than all previous ones.
    pub(crate) fn put_key(&mut self, key: &[u8], entry: &KeyEntry) {
        self.has_prose |= key.first() == Some(&key::PROSE);
        if let Some(name) =
            key::attribute_name(key).filter(|_| self.attribute_names_bytes <= ATTRIBUTE_NAMES_BYTES_MAX)
            && !self.attribute_names.contains(name)
        {
            self.attribute_names_bytes += name.len() + 1;
            self.attribute_names.insert(name.to_owned());
        }
        self.dictionary.push(key, entry);
    }

    pub(crate) fn finish(self, parts: SegmentParts<'_>) -> SegmentBytes {
        let attribute_names =
            (self.attribute_names_bytes <= ATTRIBUTE_NAMES_BYTES_MAX).then_some(self.attribute_names);
        let summary = SegmentSummary { may_have_prose: self.has_prose, attribute_names, ..parts.summary };
        let [patterns, pattern_meta, pattern_sizes] = parts.patterns.finish(summary.version);
        let ((dictionary, page_keys), mut blocks) =
            (self.dictionary.finish(), <[PagedBlock; BLOCKS]>::default());
        for (kind, block) in [
            (BlockKind::Cells, PagedBlock::of(parts.cells.encode())),
            (BlockKind::Forward, parts.forward.finish()),
            (BlockKind::Patterns, patterns),
            (BlockKind::PatternMeta, pattern_meta),
            (BlockKind::PatternSizes, pattern_sizes),
            (BlockKind::Irregular, PagedBlock::of(parts.irregular.encode(summary.version))),
            (BlockKind::Dictionary, dictionary),
            (BlockKind::Words, self.words.finish()),
            (BlockKind::Postings, self.postings.finish()),
            (BlockKind::Slots, self.slots.finish()),
            (BlockKind::Ids, ids::encode(parts.ids, parts.chunks.len(), summary.version)),
        ] {
            blocks[kind as usize] = block;
        }
        summary.encode(parts.chunks, blocks, &page_keys)
    }
}
