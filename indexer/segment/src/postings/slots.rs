//! The slots of its row's pattern in which a token appears, one per occurrence in the row's variables.
//!
//! A *code* is one byte for a single slot below 127; otherwise `0x80 | n` followed by n slots. If all rows of
//! a posting have the same single slot, only that slot is stored. A flat posting has one code per row. A
//! grouped posting stores each chunk's codes by cell, because rows of one pattern usually have a token in the
//! same slot: either one code for all rows of the cell, or [`LISTED`] followed by one code per row. If a
//! chunk has only one code, it applies to the whole chunk.

use super::CellRows;
use crate::error::SegmentError;
use crate::wire::{Cursor, put_varint};

const BLOCK: &str = "slots";

const CONSTANT: u8 = 0;
const FLAT: u8 = 1;
const CHUNKS: u8 = 2;
/// Precedes the form in an entry that starts with the [impacts](super::Impact) of its chunks.
const IMPACTS: u8 = 3;
/// Like [`IMPACTS`], but an [overlap](StoredImpacts::overlap) comes first, and the frequencies include those
/// in patterns.
const TOTAL_IMPACTS: u8 = 4;

/// Marks a cell whose rows have individual codes.
pub(super) const LISTED: u8 = 0x7f;

/// From this count on, the number of slots follows as a varint.
const MANY: u8 = 0x7f;

/// Appends a code.
#[inline(always)]
pub(crate) fn put_code(out: &mut Vec<u8>, slots: &[u32]) {
    match slots {
        [slot] if *slot < u32::from(LISTED) => out.push(*slot as u8),
        _ => {
            if slots.len() < usize::from(MANY) {
                out.push(0x80 | slots.len() as u8);
            } else {
                out.push(0x80 | MANY);
                put_varint(out, slots.len() as u64);
            }
            slots.iter().for_each(|slot| put_varint(out, u64::from(*slot)));
        }
    }
}

/// Reads a code and appends its slots to `out`.
#[inline]
pub(super) fn take_code(codes: &mut Cursor<'_>, out: &mut Vec<u32>) -> Result<(), SegmentError> {
    let code = codes.u8()?;
    if code < LISTED {
        out.push(u32::from(code));
        return Ok(());
    }
    if code < 0x80 {
        return Err(codes.corrupt("unknown slot code"));
    }
    let count = if code & 0x7f == MANY { codes.count()? } else { usize::from(code & 0x7f) };
    if count == 0 {
        return Err(codes.corrupt("row has no slots"));
    }
    for _ in 0..count {
        out.push(codes.u32()?);
    }
    Ok(())
}

/// Skips a code, and returns its number of slots.
#[inline]
pub(crate) fn skip_code(codes: &mut Cursor<'_>) -> Result<u32, SegmentError> {
    let code = codes.u8()?;
    if code < LISTED {
        return Ok(1);
    }
    let count = if code & 0x7f == MANY { codes.count()? } else { usize::from(code & 0x7f) };
    (0..count).try_for_each(|_| codes.varint().map(drop)).map(|()| count as u32)
}

/// The start of a grouped posting's entry.
#[derive(Default)]
pub(crate) struct StoredImpacts<'a> {
    /// The impacts of each chunk.
    pub(crate) chunks: Option<Cursor<'a>>,
    /// The number of rows that also have the token in their pattern. If it is missing, as before version 4,
    /// the impacts may omit the frequencies in patterns.
    pub(crate) overlap: Option<u64>,
}

/// The slots of a posting's rows as stored in their stream.
#[derive(Clone, Debug)]
pub(crate) enum SlotsView<'a> {
    /// Each row has the token once, in this slot.
    Constant(u32),
    /// One code per row.
    Flat(Cursor<'a>),
    /// Per chunk: codes by cell.
    Chunks(Vec<&'a [u8]>),
}

impl<'a> SlotsView<'a> {
    /// Writes the entry for a posting in which every row has only `slot`.
    pub(crate) fn put_constant(out: &mut Vec<u8>, slot: u32) {
        out.push(CONSTANT);
        put_varint(out, u64::from(slot));
    }

    /// Writes the entry for a flat posting, with the codes of its rows in order.
    pub(crate) fn put_flat(out: &mut Vec<u8>, codes: &[u8]) {
        out.push(FLAT);
        out.extend_from_slice(codes);
    }

    /// Writes the entry for a grouped posting, with the codes of its chunks.
    pub(crate) fn put_chunks<'c, I>(out: &mut Vec<u8>, chunks: I)
    where
        I: Iterator<Item = &'c [u8]> + Clone,
    {
        out.push(CHUNKS);
        chunks.clone().for_each(|codes| put_varint(out, codes.len() as u64));
        chunks.for_each(|codes| out.extend_from_slice(codes));
    }

    /// Starts the entry for a grouped posting with the impacts of its chunks.
    pub(crate) fn put_impacts<'c>(
        out: &mut Vec<u8>,
        overlap: Option<u64>,
        chunks: impl Iterator<Item = &'c [u8]> + Clone,
    ) {
        out.push(if overlap.is_some() { TOTAL_IMPACTS } else { IMPACTS });
        overlap.into_iter().for_each(|overlap| put_varint(out, overlap));
        put_varint(out, chunks.clone().map(|impacts| impacts.len() as u64).sum());
        chunks.for_each(|impacts| out.extend_from_slice(impacts));
    }

    /// Splits an entry into its impacts, if it has any, and the rest.
    pub(crate) fn split_impacts(bytes: &'a [u8]) -> Result<(StoredImpacts<'a>, &'a [u8]), SegmentError> {
        let [marker @ (IMPACTS | TOTAL_IMPACTS), rest @ ..] = bytes else {
            return Ok((StoredImpacts::default(), bytes));
        };
        let mut cursor = Cursor::new(BLOCK, rest);
        let overlap = (*marker == TOTAL_IMPACTS).then(|| cursor.varint()).transpose()?;
        Ok((StoredImpacts { chunks: Some(Cursor::new(BLOCK, cursor.bytes()?)), overlap }, cursor.rest()))
    }

    /// Opens the entry of a posting with this many chunks (`None` for a flat posting).
    pub(crate) fn open(bytes: &'a [u8], chunks: Option<usize>) -> Result<Self, SegmentError> {
        let mut codes = Cursor::new(BLOCK, Self::split_impacts(bytes)?.1);
        match (codes.u8()?, chunks) {
            (CONSTANT, _) => Ok(Self::Constant(codes.u32()?)),
            (FLAT, None) => Ok(Self::Flat(codes)),
            (CHUNKS, Some(chunks)) => {
                let mut lengths = Vec::with_capacity(chunks.min(bytes.len()));
                for _ in 0..chunks {
                    lengths.push(codes.count()?);
                }
                Ok(Self::Chunks(
                    lengths.into_iter().map(|length| codes.take(length)).collect::<Result<_, _>>()?,
                ))
            }
            _ => Err(codes.corrupt("unknown form")),
        }
    }

    /// Returns the slot shared by all rows, if any.
    pub(crate) const fn constant(&self) -> Option<u32> {
        if let Self::Constant(slot) = self { Some(*slot) } else { None }
    }
}

/// Writes a chunk's codes by cell. `code_of` returns a row's code by its index among the posting's rows in
/// the chunk.
pub(crate) fn put_cell_codes<'c>(
    out: &mut Vec<u8>,
    cells: &mut CellRows,
    (column, cell_count): (&[u16], usize),
    offsets: &[u16],
    code_of: impl Fn(usize) -> &'c [u8],
) -> Result<(), SegmentError> {
    // Most codes are one byte, for which a call of `memcmp` is slower.
    let is_same = |one: usize, other: usize| code_of(one).iter().eq(code_of(other));
    let has_cell =
        |offset: &u16| column.get(usize::from(*offset)).is_some_and(|cell| usize::from(*cell) < cell_count);
    if offsets.iter().all(has_cell) && (1..offsets.len()).all(|place| is_same(0, place)) {
        out.extend_from_slice(code_of(0));
        return Ok(());
    }
    cells.fill(offsets, column, cell_count)?;
    for places in cells.cells().map(|(_, range)| &cells.places()[range]).filter(|places| !places.is_empty()) {
        if places[1..].iter().all(|place| is_same(places[0].into(), usize::from(*place))) {
            out.extend_from_slice(code_of(places[0].into()));
        } else {
            out.push(LISTED);
            places.iter().for_each(|place| out.extend_from_slice(code_of(usize::from(*place))));
        }
    }
    Ok(())
}

/// The slots of a chunk's rows, by cell.
#[derive(Default, Debug)]
pub(super) struct CellSlots {
    pool: Vec<u32>,
    /// The slots of each cell's rows.
    cells: Vec<CellCode>,
    /// The end of each listed row's slots in the pool.
    ends: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CellCode {
    None,
    /// Every row has this range of the pool.
    Same(u32, u32),
    /// The index of the first row's end in `ends`, and the start of its slots in the pool.
    Listed {
        ends: u32,
        start: u32,
    },
}

impl CellSlots {
    pub(super) fn clear(&mut self, cells: usize) {
        self.pool.clear();
        self.ends.clear();
        self.cells.clear();
        self.cells.resize(cells, CellCode::None);
    }

    /// Assigns this single slot to every row.
    pub(super) fn set_constant(&mut self, slot: u32) {
        self.pool.push(slot);
        self.cells.fill(CellCode::Same(0, 1));
    }

    /// Reads a chunk's codes.
    pub(super) fn read(&mut self, bytes: &[u8], rows: &CellRows) -> Result<(), SegmentError> {
        let mut codes = Cursor::new(BLOCK, bytes);
        if bytes.first() != Some(&LISTED) {
            take_code(&mut codes, &mut self.pool)?;
            if codes.is_empty() {
                self.cells.fill(CellCode::Same(0, self.pool.len() as u32));
                return Ok(());
            }
            self.pool.clear();
            codes = Cursor::new(BLOCK, bytes);
        }
        for (cell, range) in rows.cells() {
            if range.is_empty() {
                continue;
            }
            if codes.rest().first() == Some(&LISTED) {
                codes.u8()?;
                self.list(cell, range.len(), &mut codes)?;
            } else {
                let start = self.pool.len() as u32;
                take_code(&mut codes, &mut self.pool)?;
                self.cells[cell] = CellCode::Same(start, self.pool.len() as u32);
            }
        }
        codes.finish()
    }

    /// Reads a code for each of a cell's rows.
    pub(super) fn list(
        &mut self,
        cell: usize,
        rows: usize,
        codes: &mut Cursor<'_>,
    ) -> Result<(), SegmentError> {
        self.cells[cell] = CellCode::Listed { ends: self.ends.len() as u32, start: self.pool.len() as u32 };
        for _ in 0..rows {
            take_code(codes, &mut self.pool)?;
            self.ends.push(self.pool.len() as u32);
        }
        Ok(())
    }

    /// Returns the slots of a cell's rows if they are all the same.
    pub(super) fn same(&self, cell: usize) -> Option<&[u32]> {
        match self.cells[cell] {
            CellCode::Same(start, end) => Some(&self.pool[start as usize..end as usize]),
            _ => None,
        }
    }

    /// Returns the slots of a row by its index in the cell.
    pub(super) fn of(&self, cell: usize, place: usize) -> &[u32] {
        match self.cells[cell] {
            CellCode::None => &[],
            CellCode::Same(start, end) => &self.pool[start as usize..end as usize],
            CellCode::Listed { ends, start } => {
                let ends = &self.ends[ends as usize..];
                let start = if place == 0 { start } else { ends[place - 1] };
                &self.pool[start as usize..ends[place] as usize]
            }
        }
    }
}
