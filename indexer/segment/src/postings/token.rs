//! Reads the posting of a variable token: the rows that contain it, by chunk and cell, and their slots.

use super::slots::{CellSlots, SlotsView, StoredImpacts, take_code};
use super::{
    CellRows, GroupRef, Impact, Impacts, NumberPosting, NumberRows, PostingView, TokenFrequencies, skip_code,
};
use crate::dictionary::RowsRef;
use crate::error::SegmentError;
use crate::layout::Layout;
use crate::reader::SegmentReader;
use crate::wire::Cursor;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use std::ops::Range;
use std::sync::Arc;

/// The opened posting of a token.
#[derive(Default)]
pub(crate) struct TokenRows<'a> {
    /// The rows of a flat posting, each with the offset of its code.
    flat: Vec<(u32, u32)>,
    flat_codes: Vec<u8>,
    groups: Vec<(GroupRef<'a>, GroupSlots<'a>)>,
    impacts: StoredImpacts<'a>,
    /// Replaces the other fields. It has no slots.
    number: Option<Arc<NumberPosting>>,
}

#[derive(Clone, Copy)]
enum GroupSlots<'a> {
    Constant(u32),
    Codes(&'a [u8]),
}

impl<'a> TokenRows<'a> {
    pub(crate) fn of_number(posting: Arc<NumberPosting>) -> Self {
        Self { number: Some(posting), ..Self::default() }
    }

    fn number_in(&self, chunk: u32) -> Option<&Arc<NumberRows>> {
        self.number.as_ref()?.of_chunk(chunk)
    }

    pub(crate) fn open(reader: &'a SegmentReader, rows: &RowsRef) -> Result<Self, SegmentError> {
        let mut token = Self::default();
        match *rows {
            RowsRef::None => {}
            RowsRef::One { row, slot } => {
                token.flat.push((row, 0));
                super::put_code(&mut token.flat_codes, &[slot]);
            }
            RowsRef::Many { at, bytes, slots_at, slots_bytes } => {
                let posting = reader.posting(at, bytes)?;
                let (impacts, slots) = SlotsView::split_impacts(reader.slots(slots_at, slots_bytes)?)?;
                let slots = SlotsView::open(slots, posting.group_count())?;
                token.impacts = impacts;
                if posting.is_flat() {
                    token.open_flat(&posting, slots)?;
                } else {
                    let groups = posting.groups()?;
                    token.groups = match slots {
                        SlotsView::Constant(slot) => {
                            groups.into_iter().map(|group| (group, GroupSlots::Constant(slot))).collect()
                        }
                        SlotsView::Chunks(codes) => {
                            groups.into_iter().zip(codes.into_iter().map(GroupSlots::Codes)).collect()
                        }
                        SlotsView::Flat(codes) => {
                            return Err(codes.corrupt("form does not match its posting"));
                        }
                    };
                }
            }
        }
        Ok(token)
    }

    fn open_flat(&mut self, posting: &PostingView<'_>, slots: SlotsView<'_>) -> Result<(), SegmentError> {
        let mut codes = match slots {
            SlotsView::Flat(codes) => Some(codes),
            SlotsView::Constant(slot) => {
                super::put_code(&mut self.flat_codes, &[slot]);
                None
            }
            SlotsView::Chunks(_) => {
                return Err(SegmentError::corrupt("slots", "form does not match its posting"));
            }
        };
        let mut scratch = Vec::new();
        let before = codes.as_ref().map_or(0, |codes| codes.rest().len());
        if let Some(codes) = &codes {
            self.flat_codes.extend_from_slice(codes.rest());
        }
        for row in posting.flat() {
            let start = codes.as_ref().map_or(0, |codes| before - codes.rest().len());
            if let Some(codes) = &mut codes {
                scratch.clear();
                take_code(codes, &mut scratch)?;
            }
            self.flat.push((row?, start as u32));
        }
        Ok(())
    }

    /// Appends the impacts of each chunk that has rows to `out`, and calls `each` with the chunk and their
    /// range. They include the token's frequencies in patterns, which are given as `words`.
    pub(crate) fn impacts(
        &self,
        reader: &SegmentReader,
        words: &[(u32, u32)],
        out: &mut Vec<Impact>,
        mut each: impl FnMut(u32, Range<u32>),
    ) -> Result<(), SegmentError> {
        let (mut stored, mut impacts) = (self.impacts.chunks.clone(), Impacts::default());
        let omitted = match self.impacts.overlap {
            Some(_) => 0,
            None => words.iter().map(|(_, frequency)| *frequency).max().unwrap_or(0),
        };
        out.reserve(2 * self.groups.len() + self.flat.len());
        for (chunk, found) in self.number.iter().flat_map(|posting| &posting.0) {
            let start = out.len() as u32;
            out.extend_from_slice(found.impacts.as_slice());
            each(*chunk, start..out.len() as u32);
        }
        for (group, slots) in &self.groups {
            let start = out.len() as u32;
            let mut push = |impact: Impact| {
                out.push(Impact { frequency: impact.frequency.saturating_add(omitted), ..impact })
            };
            match (&mut stored, slots) {
                _ if group.chunk as usize >= reader.chunks().len() => {
                    return Err(SegmentError::corrupt("postings", "chunk out of range"));
                }
                (Some(stored), _) => Impact::read(stored, push)?,
                (None, GroupSlots::Constant(_)) => push(Impact { frequency: 1, ..Impact::ANY }),
                (None, GroupSlots::Codes(_)) => push(Impact::ANY),
            }
            each(group.chunk, start..out.len() as u32);
        }
        for rows in self.flat.chunk_by(|left, right| left.0 >> CHUNK_ROWS_BITS == right.0 >> CHUNK_ROWS_BITS)
        {
            let (chunk, start) = (rows[0].0 >> CHUNK_ROWS_BITS, out.len() as u32);
            for (offset, code) in self.codes_of(rows) {
                let length = reader.impact_length(chunk, offset)?;
                let as_word = crate::words::frequency(words, reader.layout.pattern_of(chunk, offset)?);
                let frequency = skip_code(&mut Cursor::new("slots", code))?.saturating_add(as_word);
                impacts.insert(Impact { length, frequency });
            }
            impacts.move_to(out);
            each(chunk, start..out.len() as u32);
        }
        Ok(())
    }

    /// Returns the offset of each of some flat rows, and the bytes from its code on.
    fn codes_of(&self, rows: &[(u32, u32)]) -> impl Iterator<Item = (u16, &[u8])> {
        rows.iter()
            .map(|(row, code)| ((row % CHUNK_ROWS_MAX as u32) as u16, &self.flat_codes[*code as usize..]))
    }

    fn group_of(&self, chunk: u32) -> Option<&(GroupRef<'a>, GroupSlots<'a>)> {
        self.groups
            .binary_search_by_key(&chunk, |(group, _)| group.chunk)
            .ok()
            .map(|place| &self.groups[place])
    }

    /// Returns the number of rows in a chunk.
    pub(crate) fn count_in(&self, chunk: u32) -> usize {
        if let Some(found) = self.number_in(chunk) {
            return found.rows.count() as usize;
        }
        self.group_of(chunk).map_or_else(|| self.flat_of(chunk).len(), |(group, _)| group.rows as usize)
    }

    /// Reads which rows of a chunk have the token.
    pub(crate) fn read_rows(
        &self,
        chunk: u32,
        layout: &Layout,
        out: &mut TokenFrequencies,
    ) -> Result<(), SegmentError> {
        if let Some(found) = self.number_in(chunk) {
            out.reset(found.rows, true);
            found.repeated.iter().for_each(|(offset, frequency)| out.set(*offset, *frequency));
            return Ok(());
        }
        match self.group_of(chunk) {
            Some((group, slots)) => out.reset(group.block(layout)?, matches!(slots, GroupSlots::Constant(_))),
            None => out.reset(self.codes_of(self.flat_of(chunk)).map(|(offset, _)| offset).collect(), false),
        }
        Ok(())
    }

    /// Reads the frequencies of the rows from [`read_rows`](Self::read_rows).
    pub(crate) fn read_frequencies(
        &self,
        chunk: u32,
        layout: &Layout,
        out: &mut TokenFrequencies,
    ) -> Result<(), SegmentError> {
        match self.group_of(chunk) {
            Some((_, GroupSlots::Codes(codes))) => {
                out.read_cells(codes, layout.cell_of_offset(chunk)?, layout.cells.patterns(chunk).len())
            }
            _ => out.read_flat(self.codes_of(self.flat_of(chunk))),
        }
    }

    /// Returns the flat rows of a chunk.
    fn flat_of(&self, chunk: u32) -> &[(u32, u32)] {
        let first = self.flat.partition_point(|(row, _)| row >> CHUNK_ROWS_BITS < chunk);
        &self.flat
            [first..first + self.flat[first..].partition_point(|(row, _)| row >> CHUNK_ROWS_BITS == chunk)]
    }

    /// The chunks that have rows, ascending.
    pub(crate) fn chunks(&self) -> Vec<u32> {
        let mut chunks: Vec<u32> = self.groups.iter().map(|(group, _)| group.chunk).collect();
        chunks.extend(self.flat.iter().map(|(row, _)| row >> CHUNK_ROWS_BITS));
        chunks.dedup();
        chunks
    }

    /// Reads a chunk's rows; empty if it has none.
    pub(crate) fn read(&self, chunk: u32, layout: &Layout, out: &mut TokenChunk) -> Result<(), SegmentError> {
        let cells = layout.cells.patterns(chunk).len();
        out.given.clear();
        let flat = self.flat_of(chunk);
        if !flat.is_empty() {
            out.slots.clear(cells);
            out.given.extend(flat.iter().map(|(row, _)| (row & (CHUNK_ROWS_MAX as u32 - 1)) as u16));
            out.rows.fill(&out.given, layout.cell_of_offset(chunk)?, cells)?;
            out.codes.clear();
            let mut of_cell = Vec::new();
            for (cell, range) in out.rows.cells().filter(|(_, range)| !range.is_empty()) {
                of_cell.clear();
                for place in &out.rows.places()[range.clone()] {
                    let mut codes =
                        Cursor::new("slots", &self.flat_codes[flat[usize::from(*place)].1 as usize..]);
                    out.codes.clear();
                    take_code(&mut codes, &mut out.codes)?;
                    super::put_code(&mut of_cell, &out.codes);
                }
                out.slots.list(cell, range.len(), &mut Cursor::new("slots", &of_cell))?;
            }
            return Ok(());
        }
        let Some((group, slots)) = self.group_of(chunk) else {
            out.rows.clear();
            return Ok(());
        };
        out.slots.clear(cells);
        group.for_each(layout, |offset| out.given.push(offset))?;
        out.rows.fill(&out.given, layout.cell_of_offset(chunk)?, cells)?;
        match slots {
            GroupSlots::Constant(slot) => out.slots.set_constant(*slot),
            GroupSlots::Codes(bytes) => out.slots.read(bytes, &out.rows)?,
        }
        Ok(())
    }
}

/// A token's rows in one chunk. Reuses its buffers.
#[derive(Default, Debug)]
pub(crate) struct TokenChunk {
    rows: CellRows,
    slots: CellSlots,
    /// The offsets, ascending.
    given: Vec<u16>,
    codes: Vec<u32>,
}

impl TokenChunk {
    /// The cells that have rows.
    pub(crate) fn cells(&self) -> impl Iterator<Item = usize> + '_ {
        self.rows.cells().filter(|(_, range)| !range.is_empty()).map(|(cell, _)| cell)
    }

    /// The offsets of a cell's rows, ascending.
    pub(crate) fn rows_of(&self, cell: usize) -> &[u16] {
        self.rows.of(cell)
    }

    /// Returns the slots of a cell's rows if they are all the same.
    pub(crate) fn same_slots(&self, cell: usize) -> Option<&[u32]> {
        self.slots.same(cell)
    }

    /// Returns the slots of a row by its index in the cell.
    pub(crate) fn slots_of(&self, cell: usize, place: usize) -> &[u32] {
        self.slots.of(cell, place)
    }
}
