//! Merges the postings of one key across segments.

use super::chunks::MergedChunks;
use crate::build::SegmentWriter;
use crate::dictionary::RowsRef;
use crate::error::SegmentError;
use crate::postings::{
    CellRows, GroupRef, Impact, Impacts, PostingForm, PostingWriter, SlotsView, put_cell_codes, put_code,
    skip_code,
};
use crate::reader::SegmentReader;
use crate::wire::Cursor;
use siltstone_core::CHUNK_ROWS_MAX;
use siltstone_core::address::CHUNK_ROWS_BITS;
use std::ops::Range;

/// Collects the rows of one key at a time, reusing its buffers.
#[derive(Default)]
pub(super) struct MergedRows {
    /// Rows from flat postings.
    singles: Vec<Single>,
    /// Whole chunks from grouped postings.
    groups: Vec<MergedChunkRows>,
    /// The encoded rows of the groups.
    lowers: Vec<u8>,
    codes: Vec<u8>,
    impacts: Vec<u8>,
    /// The number of rows that also have the token in their pattern, if every segment provides it.
    overlap: Option<u64>,
    /// The slot shared by all rows so far, if any.
    constant: Option<u32>,
    has_slots: bool,
    is_constant: bool,
    posting: PostingWriter,
    slots: Vec<u8>,
    cell_rows: CellRows,
    offsets: Vec<u16>,
}

#[derive(Clone)]
struct Single {
    row: u32,
    /// The source segment.
    segment: usize,
    chunk_there: u32,
    /// The token's frequency in the row's pattern.
    as_word: u32,
    codes: Range<usize>,
}

/// One chunk's rows.
#[derive(Clone)]
struct MergedChunkRows {
    chunk: u32,
    rows: u32,
    form: PostingForm,
    lower: Range<usize>,
    codes: Range<usize>,
    impacts: Range<usize>,
}

impl MergedRows {
    /// Starts the next key. `has_slots` specifies whether its rows have slots.
    pub(super) fn begin(&mut self, has_slots: bool) {
        self.singles.clear();
        self.groups.clear();
        self.lowers.clear();
        self.codes.clear();
        self.impacts.clear();
        self.overlap = has_slots.then_some(0);
        self.constant = None;
        self.has_slots = has_slots;
        self.is_constant = true;
    }

    /// Adds one segment's rows. `words` are the key's (pattern, frequency) pairs in that segment.
    pub(super) fn add(
        &mut self,
        segment: usize,
        reader: &SegmentReader,
        rows: &RowsRef,
        words: &[(u32, u32)],
        chunks: &MergedChunks,
    ) -> Result<(), SegmentError> {
        let first = self.singles.len();
        self.copy(segment, reader, rows, chunks)?;
        self.overlap = self.overlap.filter(|_| reader.is_masked());
        if let Some(overlap) = self.overlap.as_mut().filter(|_| !words.is_empty()) {
            for single in &mut self.singles[first..] {
                let offset = (single.row % CHUNK_ROWS_MAX as u32) as u16;
                single.as_word =
                    crate::words::frequency(words, reader.layout.pattern_of(single.chunk_there, offset)?);
                *overlap = overlap.saturating_add(u64::from(single.as_word > 0));
            }
        }
        Ok(())
    }

    fn copy(
        &mut self,
        segment: usize,
        reader: &SegmentReader,
        rows: &RowsRef,
        chunks: &MergedChunks,
    ) -> Result<(), SegmentError> {
        match *rows {
            RowsRef::None => Ok(()),
            RowsRef::One { row, slot } => {
                self.note_constant(Some(slot));
                let codes = self.put_slot(slot);
                self.push_single(segment, row, codes, chunks)
            }
            RowsRef::Many { at, bytes, slots_at, slots_bytes } => {
                let posting = reader.posting(at, bytes)?;
                let (mut impacts, slots) = SlotsView::split_impacts(reader.slots(slots_at, slots_bytes)?)?;
                if !posting.is_flat() {
                    self.overlap =
                        self.overlap.zip(impacts.overlap).map(|(sum, more)| sum.saturating_add(more));
                }
                let slots = if self.has_slots {
                    SlotsView::open(slots, posting.group_count())?
                } else {
                    SlotsView::Constant(0)
                };
                self.note_constant(slots.constant());
                match slots {
                    SlotsView::Constant(slot) => {
                        let codes = self.put_slot(slot);
                        for row in posting.flat() {
                            self.push_single(segment, row?, codes.clone(), chunks)?;
                        }
                        for group in posting.groups()? {
                            self.push_group(
                                chunks.ordinal(segment, group.chunk)?,
                                group,
                                codes.clone(),
                                &mut impacts.chunks,
                            )?;
                        }
                    }
                    SlotsView::Flat(mut codes) => {
                        for row in posting.flat() {
                            let start = self.codes.len();
                            self.copy_code(&mut codes)?;
                            self.push_single(segment, row?, start..self.codes.len(), chunks)?;
                        }
                    }
                    SlotsView::Chunks(codes) => {
                        for (group, codes) in posting.groups()?.into_iter().zip(codes) {
                            let start = self.codes.len();
                            self.codes.extend_from_slice(codes);
                            let range = start..self.codes.len();
                            self.push_group(
                                chunks.ordinal(segment, group.chunk)?,
                                group,
                                range,
                                &mut impacts.chunks,
                            )?;
                        }
                    }
                }
                Ok(())
            }
        }
    }

    fn note_constant(&mut self, constant: Option<u32>) {
        let is_first = self.singles.is_empty() && self.groups.is_empty();
        self.is_constant &= constant.is_some() && (is_first || constant == self.constant);
        self.constant = constant;
    }

    fn put_slot(&mut self, slot: u32) -> Range<usize> {
        let start = self.codes.len();
        put_code(&mut self.codes, &[slot]);
        start..self.codes.len()
    }

    fn copy_code(&mut self, codes: &mut Cursor<'_>) -> Result<(), SegmentError> {
        let before = codes.rest();
        skip_code(codes)?;
        self.codes.extend_from_slice(&before[..before.len() - codes.rest().len()]);
        Ok(())
    }

    fn push_single(
        &mut self,
        segment: usize,
        row: u32,
        codes: Range<usize>,
        chunks: &MergedChunks,
    ) -> Result<(), SegmentError> {
        self.singles.push(Single {
            row: chunks.row(segment, row)?,
            segment,
            chunk_there: row >> CHUNK_ROWS_BITS,
            as_word: 0,
            codes,
        });
        Ok(())
    }

    fn push_group(
        &mut self,
        chunk: u32,
        group: GroupRef<'_>,
        codes: Range<usize>,
        impacts: &mut Option<Cursor<'_>>,
    ) -> Result<(), SegmentError> {
        let (start, impacts_start) = (self.lowers.len(), self.impacts.len());
        self.lowers.extend_from_slice(group.bytes);
        if let Some(impacts) = impacts {
            let before = impacts.rest();
            Impact::read(impacts, drop)?;
            self.impacts.extend_from_slice(&before[..before.len() - impacts.rest().len()]);
        }
        let (lower, impacts) = (start..self.lowers.len(), impacts_start..self.impacts.len());
        self.groups.push(MergedChunkRows {
            chunk,
            rows: group.rows,
            form: group.form,
            lower,
            codes,
            impacts,
        });
        Ok(())
    }

    /// Writes the key's posting.
    pub(super) fn write(
        &mut self,
        segments: &[&SegmentReader],
        writer: &mut SegmentWriter,
    ) -> Result<RowsRef, SegmentError> {
        let constant = if self.is_constant { self.constant } else { None };
        if self.singles.is_empty() && self.groups.is_empty() {
            return Ok(RowsRef::None);
        }
        if let ([single], [], Some(slot)) = (self.singles.as_slice(), self.groups.as_slice(), constant) {
            return Ok(RowsRef::One { row: single.row, slot });
        }
        self.singles.sort_unstable_by_key(|single| single.row);
        if self.singles.windows(2).any(|pair| pair[0].row == pair[1].row) {
            return Err(SegmentError::corrupt("postings", "rows are not in ascending order"));
        }
        self.slots.clear();
        if self.groups.is_empty() && PostingWriter::is_flat(self.singles.len()) {
            self.posting.flat(self.singles.iter().map(|single| single.row), self.singles.len() as u64);
            match constant {
                Some(slot) => SlotsView::put_constant(&mut self.slots, slot),
                None => {
                    SlotsView::put_flat(&mut self.slots, &[]);
                    self.singles
                        .iter()
                        .for_each(|single| self.slots.extend_from_slice(&self.codes[single.codes.clone()]));
                }
            }
        } else {
            self.group_singles(segments)?;
            let (lowers, codes) = (&self.lowers, &self.codes);
            self.posting.grouped(
                self.groups
                    .iter()
                    .map(|group| (group.chunk, group.rows, group.form, &lowers[group.lower.clone()])),
            );
            if self.groups.iter().all(|group| !group.impacts.is_empty()) {
                SlotsView::put_impacts(
                    &mut self.slots,
                    self.overlap,
                    self.groups.iter().map(|group| &self.impacts[group.impacts.clone()]),
                );
            }
            match constant {
                Some(slot) => SlotsView::put_constant(&mut self.slots, slot),
                None => SlotsView::put_chunks(
                    &mut self.slots,
                    self.groups.iter().map(|group| &codes[group.codes.clone()]),
                ),
            }
        }
        Ok(writer.put_posting(self.posting.bytes(), if self.has_slots { &self.slots } else { &[] }))
    }

    /// Groups the single rows by chunk, and sorts all groups.
    fn group_singles(&mut self, segments: &[&SegmentReader]) -> Result<(), SegmentError> {
        let (mut in_cells, mut impacts) = (Vec::new(), Impacts::default());
        for of_chunk in
            self.singles.chunk_by(|left, right| left.row >> CHUNK_ROWS_BITS == right.row >> CHUNK_ROWS_BITS)
        {
            let first = &of_chunk[0];
            self.offsets.clear();
            self.offsets
                .extend(of_chunk.iter().map(|single| (single.row & (CHUNK_ROWS_MAX as u32 - 1)) as u16));
            let start = self.lowers.len();
            PostingWriter::list(self.offsets.iter().copied(), &mut self.lowers);
            in_cells.clear();
            if self.has_slots {
                // A chunk comes from one segment, and keeps its cells.
                let layout = &segments[first.segment].layout;
                let cells = (
                    layout.cell_of_offset(first.chunk_there)?,
                    layout.cells.patterns(first.chunk_there).len(),
                );
                put_cell_codes(&mut in_cells, &mut self.cell_rows, cells, &self.offsets, |place| {
                    &self.codes[of_chunk[place].codes.clone()]
                })?;
            }
            let (reader, impacts_start) = (segments[first.segment], self.impacts.len());
            if self.has_slots && reader.segment.footer.is_paged() {
                for (single, offset) in of_chunk.iter().zip(&self.offsets) {
                    impacts.insert(Impact {
                        length: reader.impact_length(first.chunk_there, *offset)?,
                        frequency: skip_code(&mut Cursor::new("slots", &self.codes[single.codes.clone()]))?
                            .saturating_add(single.as_word),
                    });
                }
                impacts.flush(&mut self.impacts);
            }
            let codes_start = self.codes.len();
            self.codes.extend_from_slice(&in_cells);
            self.groups.push(MergedChunkRows {
                chunk: first.row >> CHUNK_ROWS_BITS,
                rows: of_chunk.len() as u32,
                form: PostingForm::List,
                lower: start..self.lowers.len(),
                codes: codes_start..self.codes.len(),
                impacts: impacts_start..self.impacts.len(),
            });
        }
        self.groups.sort_unstable_by_key(|group| group.chunk);
        if self.groups.windows(2).any(|pair| pair[0].chunk == pair[1].chunk) {
            return Err(SegmentError::corrupt("postings", "chunks are not in ascending order"));
        }
        Ok(())
    }
}
